/** Decides which checks the dumps have the data for, so that no finding rests on a section that is missing. */

import { dumpOf } from "../../../lab/dumped-netns.ts";
import { type Gap, gapsOf, gapText, type Section } from "../../../lab/import/gaps.ts";
import type { Lab } from "../../../lab/lab.ts";
import type { ClusterNode } from "../../../lab/orchestrator.ts";
import { type Doubt, RECOLLECT, skipped } from "../../../lab/verdict.ts";

/** The sections that each check reads, and its name in notes. */
const CHECKS = {
  reach: { name: "swarm ports and MTU", needs: ["route", "rule", "fdb"] },
  entries: { name: "overlay entries", needs: ["neigh", "fdb"] },
  backends: { name: "IPVS real servers", needs: ["ipvs", "neigh", "fdb"] },
  /** The node that receives a request to a published port. */
  publishing: { name: "published ports", needs: ["ipvs"] },
  /** Any node that such a request can pass. */
  forwarding: { name: "published ports", needs: ["route", "rule", "neigh", "fdb", "iptables", "sysctl"] },
} as const satisfies Record<string, { name: string; needs: readonly Section[] }>;

export class Coverage {
  private readonly gaps: ReadonlyMap<ClusterNode, readonly Gap[]>;

  constructor(lab: Lab, nodes: readonly ClusterNode[]) {
    const gapsOfNode = ({ name }: ClusterNode) => {
      const dump = dumpOf(lab, name);
      return dump === undefined ? [] : gapsOf(dump);
    };
    this.gaps = new Map(nodes.map((node) => [node, gapsOfNode(node)]));
  }

  /** Returns the nodes that have all the data for a check. */
  nodesFor(check: keyof typeof CHECKS): ClusterNode[] {
    return [...this.gaps]
      .filter(([, gaps]) => !gaps.some(({ section }) => CHECKS[check].needs.some((one) => one === section)))
      .map(([node]) => node);
  }

  /** Returns a doubt for each missing section: the nodes that lack it, and what was not checked. */
  doubts(): Doubt[] {
    const all = [...this.gaps].flatMap(([{ name }, gaps]) => gaps.map((gap) => ({ name, gap })));
    return [...Map.groupBy(all, ({ gap }) => gapText(gap))].map(([text, group]) => {
      const { section } = group[0].gap;
      const nodes = group.map(({ name }) => name);
      const checks = Object.values(CHECKS).filter(({ needs }) => needs.some((one) => one === section));
      const names = checks.map(({ name }) => name).join(", ");
      const dumps = `${nodes.length === 1 ? "dump" : "dumps"} of ${nodes.join(", ")}`;
      const more = names === "" ? "" : `; not checked either: ${names}`;
      return skipped(
        `${text} are not in the ${dumps}, so they were not examined${more}`,
        section === "xfrm" ? "build the encrypted network in a lab file" : RECOLLECT,
      );
    });
  }
}
