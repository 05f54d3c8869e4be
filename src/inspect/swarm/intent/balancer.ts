/** Reads a node's load balancer for one overlay network: the marks of VIPs and ports, and the IPVS service of each. */

import { type DestInfo, serviceList } from "../../../engine/ctl/ipvs.ts";
import { onlyValue } from "../../../lab/rules/conditions.ts";
import { type RuleView, rulesOf } from "../../../lab/rules/view.ts";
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
  readonly dests: readonly DestInfo[];
}

export function meshPortOf(rule: RuleView): MeshPort[] {
  const [proto, port] = [onlyValue(rule, "protocol"), onlyValue(rule, "dport")];
  return proto === undefined || port === undefined ? [] : [{ proto, port }];
}

export const keyOf = (frontend: Frontend): string =>
  typeof frontend === "number" ? `${frontend}` : `${frontend.proto} ${frontend.port}`;

export const isForFrontend = (rule: RuleView, frontend: Frontend): boolean =>
  typeof frontend === "number"
    ? onlyValue(rule, "dst") === frontend
    : onlyValue(rule, "protocol") === frontend.proto && onlyValue(rule, "dport") === frontend.port;

export class Balancer {
  readonly endpoint: Endpoint;
  readonly services: readonly MarkService[];
  /** MARK does not end a chain, so the last rule for a frontend counts. */
  private readonly marks = new Map<string, { frontend: Frontend; mark: number }>();

  constructor(endpoint: Endpoint) {
    this.endpoint = endpoint;
    this.services = serviceList(endpoint.ns).map(({ key, dests }) => ({ mark: key.fwmark, dests }));
    for (const rule of rulesOf(endpoint.ns, "mangle")) {
      const target = rule.origin.tool === "iptables" ? rule.origin.rule?.spec.target : undefined;
      const frontend = onlyValue(rule, "dst") ?? meshPortOf(rule).at(0);
      if (target?.name === "MARK" && frontend !== undefined)
        this.marks.set(keyOf(frontend), { frontend, mark: target.mark });
    }
  }

  /** Returns the rules that mark the packets for a frontend, or keep them from being marked. */
  rulesFor(frontend: Frontend): RuleView[] {
    return rulesOf(this.endpoint.ns, "mangle").filter(
      (rule) => isForFrontend(rule, frontend) && ["MARK", "DROP", "ACCEPT", "RETURN"].includes(rule.action),
    );
  }

  markOf(frontend: Frontend): number | undefined {
    return this.marks.get(keyOf(frontend))?.mark;
  }

  portsWith(wanted: number | undefined): MeshPort[] {
    return [...this.marks.values()].flatMap(({ frontend, mark }) =>
      typeof frontend !== "number" && mark === wanted ? frontend : [],
    );
  }

  serviceOf(frontend: Frontend): MarkService | undefined {
    const wanted = this.markOf(frontend);
    return this.services.find(({ mark }) => mark === wanted);
  }

  markedVips(): number[] {
    return [...this.marks.values()].flatMap(({ frontend }) => (typeof frontend === "number" ? frontend : []));
  }

  /** Returns the IPVS services that no VIP leads to. */
  unmarked(): MarkService[] {
    const used = this.markedVips().map((vip) => this.markOf(vip));
    return this.services.filter(({ mark }) => !used.includes(mark));
  }
}
