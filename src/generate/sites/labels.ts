/** Guesses which nodes of the sites have the labels and host names that an application's workloads select. */

import type { Constraint } from "../../swarm/manager/scheduler/constraint.ts";
import { FileError } from "../../util/file-error.ts";
import { distinct } from "../../util/group-by.ts";
import type { Place } from "../plan.ts";
import type { Design } from "./clusters.ts";
import type { SiteNode } from "./layout.ts";

export const [HOSTNAME, ROLE, LABEL] = ["node.hostname", "node.role", "node.labels."];
/** Has a site's letter if the application gives the usual label other values. */
const LETTER = `${LABEL}site-letter`;

/** What a workload asks of the nodes, in the terms of a swarm's constraints. */
export interface Demand {
  readonly name: string;
  readonly needs: readonly Constraint[];
  /** Further needs that the guess meets if it can. No scheduler enforces them. */
  readonly wishes: readonly Constraint[];
  /** The number of nodes that its replicas need. */
  readonly nodes: number;
  /** The keys over whose values it spreads its replicas. */
  readonly spreads: readonly string[];
}

/** The value of each key of a constraint on one node. A missing label or host name is still free. */
type Facts = Map<string, string>;

const holds = (facts: Facts, { key, isEqual, wanted }: Constraint): boolean =>
  (facts.get(key)?.toLowerCase() === wanted.toLowerCase()) === isEqual;

/** Gives the first nodes that can take them the facts that they lack, until `count` nodes fit. Returns the last one. */
function satisfy(needs: readonly Constraint[], count: number, nodes: readonly Facts[]): Facts | undefined {
  const lacking = (facts: Facts): Constraint[] => needs.filter((need) => !holds(facts, need));
  const changed = nodes
    .filter((facts) => lacking(facts).every(({ key }) => !facts.has(key)))
    .toSorted((a, b) => lacking(a).length - lacking(b).length)
    .slice(0, count)
    .filter((facts) => lacking(facts).length > 0);
  for (const facts of changed) for (const { key, wanted } of lacking(facts)) facts.set(key, wanted);
  return changed.at(-1);
}

export class SiteLabels {
  readonly design: Design;
  /** The label that has the letter of each node's site. */
  readonly letterLabel: string;
  private readonly demands: readonly Demand[];
  private readonly facts: ReadonlyMap<SiteNode, Facts>;
  private readonly wanted: readonly Constraint[];

  /** `siteLabel` names a node's site. Throws FileError if a key has more values than the sites have nodes. */
  constructor(design: Design, demands: readonly Demand[], siteLabel: string) {
    const { sites, nodes, managers } = design;
    this.design = design;
    this.demands = demands;
    this.wanted = demands.flatMap(({ needs }) => needs).filter(({ key, isEqual }) => isEqual && key !== ROLE);
    const siteKey = LABEL + siteLabel;
    const usesLetters = this.valuesOf(siteKey).every((value) => sites.some(({ letter }) => letter === value));
    const letterKey = usesLetters ? siteKey : LETTER;
    this.letterLabel = letterKey.slice(LABEL.length);
    const given = (node: SiteNode): Facts =>
      new Map([
        [ROLE, managers.includes(node) ? "manager" : "worker"],
        [letterKey, node.site.letter],
      ]);
    this.facts = new Map(nodes.map((node) => [node, given(node)]));
    const keys = distinct(this.wanted.map(({ key }) => key)).filter((key) => key !== letterKey);
    for (const key of keys) this.shareOut(key);
    this.meetDemands(distinct([HOSTNAME, ...keys]));
    for (const key of distinct([siteKey, ...demands.flatMap(({ spreads }) => spreads)])) this.fillSites(key);
    // A node that no constraint has named keeps its own name.
    for (const [{ name }, facts] of this.facts) facts.getOrInsert(HOSTNAME, name);
  }

  /** Returns the host name that the application knows a node by. */
  hostnameOf(node: SiteNode): string {
    return this.facts.get(node)!.get(HOSTNAME)!;
  }

  labelsOf(node: SiteNode): [key: string, value: string][] {
    return [...this.facts.get(node)!].flatMap(([key, value]) =>
      key.startsWith(LABEL) ? [[key.slice(LABEL.length), value]] : [],
    );
  }

  /** Returns the names of the nodes that may run a workload. */
  nodesOf({ needs }: Demand): string[] {
    return [...this.facts].flatMap(([{ name }, facts]) =>
      needs.every((need) => holds(facts, need)) ? name : [],
    );
  }

  placeOf(demand: Demand): Place {
    const isGiven = ({ key, wanted }: Constraint): boolean =>
      key === LABEL + this.letterLabel ||
      (key === HOSTNAME && this.design.nodes.some(({ name }) => name === wanted));
    const isGuess = demand.needs.some((need) => this.valuesOf(need.key).length > 0 && !isGiven(need));
    return { nodes: this.nodesOf(demand), isGuess };
  }

  /** The workloads that have too few nodes. */
  get crowded(): Demand[] {
    return this.demands.filter((demand) => this.nodesOf(demand).length < demand.nodes);
  }

  private valuesOf(key: string): string[] {
    return distinct(this.wanted.flatMap((one) => (one.key === key ? one.wanted : []))).sort();
  }

  /** A label with a few values most likely names the sites. */
  private shareOut(key: string): void {
    const { sites, nodes } = this.design;
    const values = this.valuesOf(key);
    if (values.length > nodes.length)
      throw new FileError(
        `the constraints need ${values.length} nodes for ${key} (${values.join(", ")}), but the sites have ${nodes.length}; add nodes to --site`,
      );
    if (key === HOSTNAME)
      for (const node of nodes.filter(({ name }) => values.includes(name)))
        this.facts.get(node)!.set(key, node.name);
    else if (values.length > 1 && values.length <= sites.length)
      for (const [i, value] of values.entries())
        for (const node of sites[i].nodes) this.facts.get(node)!.set(key, value);
  }

  /** A role leaves few nodes to choose from, so the workloads that ask for one come first. */
  private meetDemands(keys: readonly string[]): void {
    // The sites take turns: a1, b1, a2, b2.
    const turns = this.design.nodes
      .toSorted((a, b) => a.site.nodes.indexOf(a) - b.site.nodes.indexOf(b))
      .map((node) => this.facts.get(node)!);
    const withRole = this.demands
      .map((demand) => ({ ...demand, needs: [...demand.needs, ...demand.wishes] }))
      .filter(({ needs }) => needs.some(({ key }) => key === ROLE));
    let next = 0;
    for (const demands of [withRole, this.demands])
      for (const key of keys)
        for (const value of this.valuesOf(key))
          for (const { needs, nodes } of demands) {
            if (!needs.some((one) => one.key === key && one.wanted === value)) continue;
            const node = satisfy(needs, nodes, [...turns.slice(next), ...turns.slice(0, next)]);
            if (node !== undefined && key !== HOSTNAME) next = turns.indexOf(node) + 1;
          }
  }

  /** Gives each site a value of its own for a key, unless one of its nodes has one. */
  private fillSites(key: string): void {
    for (const { letter, nodes } of this.design.sites) {
      const all = nodes.map((node) => this.facts.get(node)!);
      const own = this.valuesOf(key).includes(letter) ? `site-${letter}` : letter;
      const value = all.find((facts) => facts.has(key))?.get(key) ?? own;
      for (const facts of all) facts.getOrInsert(key, value);
    }
  }
}

/**
 * Returns the guess for a design. An application that needs the managers' nodes as workers gets only one manager.
 * Throws FileError if the sites have too few nodes.
 */
export function guessLabels(design: Design, demands: readonly Demand[], siteLabel: string): SiteLabels {
  const [labels] = [design.managers, [design.manager]]
    .map((managers) => new SiteLabels({ ...design, managers }, demands, siteLabel))
    .sort((a, b) => a.crowded.length - b.crowded.length);
  // Constraints that no node meets get a doubt instead, because the user can correct the labels.
  const short = labels.crowded.find((demand) => labels.nodesOf(demand).length > 0);
  if (short !== undefined)
    throw new FileError(
      `the replicas of ${short.name} need ${short.nodes} nodes, but only ${labels.nodesOf(short).join(", ")} can run them; add nodes or sites to --site`,
    );
  return labels;
}
