/** Reads a node's load balancer for one overlay network: the marks of VIPs and ports, and the IPVS service of each. */

import { type ServiceInfo, serviceList } from "../../../engine/ctl/ipvs.ts";
import { onlyValue } from "../../../lab/rules/conditions.ts";
import { type RuleView, rulesOf } from "../../../lab/rules/view.ts";
import type { PortConfig } from "../../../swarm/api/objects.ts";
import { portOfRule } from "../mesh-rules.ts";
import type { Endpoint } from "./overlays.ts";

/** What clients call: an int32 VIP, or a published port. */
export type Frontend = number | PortConfig;

export const keyOf = (frontend: Frontend): string =>
  typeof frontend === "number" ? `${frontend}` : `${frontend.protocol} ${frontend.publishedPort}`;

export const isForFrontend = (rule: RuleView, frontend: Frontend): boolean =>
  typeof frontend === "number"
    ? onlyValue(rule, "dst") === frontend
    : portOfRule(rule).some((port) => keyOf(port) === keyOf(frontend));

export class Balancer {
  readonly endpoint: Endpoint;
  readonly services: readonly ServiceInfo[];
  /** MARK does not end a chain, so the last rule for a frontend counts. */
  private readonly marks = new Map<string, { frontend: Frontend; mark: number }>();

  constructor(endpoint: Endpoint) {
    this.endpoint = endpoint;
    this.services = serviceList(endpoint.ns);
    for (const rule of rulesOf(endpoint.ns, "mangle")) {
      const target = rule.origin.tool === "iptables" ? rule.origin.rule?.spec.target : undefined;
      const frontend = onlyValue(rule, "dst") ?? portOfRule(rule).at(0);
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

  portsWith(wanted: number | undefined): PortConfig[] {
    return [...this.marks.values()].flatMap(({ frontend, mark }) =>
      typeof frontend !== "number" && mark === wanted ? frontend : [],
    );
  }

  serviceOf(frontend: Frontend): ServiceInfo | undefined {
    const wanted = this.markOf(frontend);
    return this.services.find(({ key }) => key.fwmark === wanted);
  }

  markedVips(): number[] {
    return [...this.marks.values()].flatMap(({ frontend }) => (typeof frontend === "number" ? frontend : []));
  }

  /** Returns the IPVS services that no VIP leads to. */
  unmarked(): ServiceInfo[] {
    const used = this.markedVips().map((vip) => this.markOf(vip));
    return this.services.filter(({ key }) => !used.includes(key.fwmark));
  }
}
