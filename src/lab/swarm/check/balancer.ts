/** Reads a node's load balancer for one overlay network: the marks of VIPs and ports, and the IPVS service of each. */

import { serviceList } from "../../../engine/ctl/ipvs.ts";
import { onlyValue } from "../../rules/conditions.ts";
import { type RuleView, rulesOf } from "../../rules/view.ts";
import type { Endpoint } from "./overlays.ts";

export interface MeshPort {
  /** IPPROTO_* */
  readonly proto: number;
  readonly port: number;
}

/** What clients call: an int32 VIP, or a published port. */
export type Frontend = number | MeshPort;

export interface MarkService {
  readonly mark: number;
  /** The int32 addresses of the real servers that get new connections. */
  readonly servers: readonly number[];
  /** Those with the weight 0. */
  readonly disabled: readonly number[];
}

const selects = (rule: RuleView, frontend: Frontend): boolean =>
  typeof frontend === "number"
    ? onlyValue(rule, "dst") === frontend
    : onlyValue(rule, "protocol") === frontend.proto && onlyValue(rule, "dport") === frontend.port;

export class Balancer {
  readonly endpoint: Endpoint;
  private readonly marks: readonly { rule: RuleView; mark: number }[];
  private readonly services: readonly MarkService[];

  constructor(endpoint: Endpoint) {
    this.endpoint = endpoint;
    this.marks = rulesOf(endpoint.ns, "mangle").flatMap((rule) => {
      const target = rule.origin.tool === "iptables" ? rule.origin.rule?.spec.target : undefined;
      return target?.name === "MARK" ? { rule, mark: target.mark } : [];
    });
    this.services = serviceList(endpoint.ns).map(({ key, dests }) => ({
      mark: key.fwmark,
      servers: dests.filter(({ weight }) => weight > 0).map(({ addr }) => addr),
      disabled: dests.filter(({ weight }) => weight === 0).map(({ addr }) => addr),
    }));
  }

  /** MARK does not end a chain, so the last rule counts. */
  markOf(frontend: Frontend): number | undefined {
    return this.marks.findLast(({ rule }) => selects(rule, frontend))?.mark;
  }

  serviceOf(frontend: Frontend): MarkService | undefined {
    const wanted = this.markOf(frontend);
    return this.services.find(({ mark }) => mark === wanted);
  }

  markedVips(): number[] {
    return this.marks.flatMap(({ rule }) => onlyValue(rule, "dst") ?? []);
  }

  /** Returns the IPVS services that no VIP leads to. */
  unmarked(): MarkService[] {
    const used = this.markedVips().map((vip) => this.markOf(vip));
    return this.services.filter(({ mark }) => !used.includes(mark));
  }
}
