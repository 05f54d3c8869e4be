/** Finds the smallest set of objects whose change makes failing exchanges work, and breaks no other. */

import { type Fault, isSameCause } from "../inspect/failure/failure.ts";
import { isSameRule } from "../inspect/failure/object.ts";
import { defeatsFailover } from "../inspect/fix/floating.ts";
import { type Step, stepsKey } from "../inspect/fix/remedy.ts";
import type { WrittenRules } from "../inspect/state/missing-rules.ts";
import type { CauseCode } from "../inspect/types.ts";
import { isInvented, namespaceOf, ownerOf } from "../lab/network/underlay.ts";
import { everyRule, type RuleView, specText } from "../lab/rules/view.ts";
import { distinct } from "../util/group-by.ts";
import { COSTS } from "./corrections/correction.ts";
import { bestCorrection, correctionsOf } from "./corrections/index.ts";
import type { Exchange } from "./exchange/exchange.ts";
import { type Loss, lossesOf } from "./exchange/loss.ts";
import { isForKernel, type Testbed } from "./exchange/testbed.ts";
import { type Edit, RANKS, type Rank, stepsOfEdits } from "./listers/edit.ts";
import { Listing, MAX_PEERS, sampleOf } from "./listers/listing.ts";
import { isDrop, removalOf } from "./listers/rules.ts";
import { Vicinity } from "./settings/vicinity.ts";

/** The most faults that hide each other on the path of one exchange. */
const MAX_DEPTH = 5;
/** The most edits of one rank that are tried for one loss. */
const MAX_PER_RANK = 24;
/** The most exchanges that compare two cures, and the most that show whether one breaks something. */
const MAX_COMPARED = 30;
/** Only another design removes these causes, so a remedy for one connection proves nothing. */
const OF_DESIGN: readonly CauseCode[] = ["node-address", "nat-no-mapping", "subnet-overlap", "mtu"];

export interface SearchOptions<E extends Exchange> {
  /** The exchanges that work, and must go on working. */
  readonly working: readonly E[];
  /** Each client stands for others like it. */
  readonly isProbe: boolean;
  readonly maxTrials: number;
  /** It tries only the corrections of the operator's own objects. */
  readonly onlyCorrects?: boolean;
  readonly writtenOn?: (machine: string) => readonly WrittenRules[];
  /** The differences from an orchestrator's intended state. */
  readonly differences?: readonly Fault[];
  /** Reports whether a loss that an edit reveals is a fault too. Default: each is. */
  readonly isWanted?: (loss: Loss<E>) => boolean;
  /** A failed search stands only for the exchanges of its class, because another class may lack its further obstacle. */
  readonly classOf?: (exchange: E) => string;
  /** Reports whether an edit would count as the cause of a loss. Default: each does. */
  readonly counts?: (edit: Edit, loss: Loss<E>) => boolean;
}

/** Edits that are all needed for some exchanges. */
export interface Cure<E extends Exchange> {
  readonly edits: readonly Edit[];
  readonly losses: readonly Loss<E>[];
}

const keyOf = ({ steps }: Edit): string => stepsKey(...steps);

function suggestedBy(fault: Fault, rank: Rank): Edit[] {
  const steps = fault.remedies.map((one) => one.steps).find(isForKernel);
  return steps === undefined ? [] : [{ fault, steps, rank, isSuggested: true }];
}

export class CauseSearch<E extends Exchange> {
  readonly cures: Cure<E>[] = [];
  readonly testbed: Testbed;
  private readonly options: SearchOptions<E>;
  private readonly listed = new Map<string, readonly Edit[]>();
  private readonly listing: Listing;
  /** The suspicions for which a search has failed. */
  private readonly hopeless = new Set<string>();
  /** The suspicions that appeared only after other edits. Without those edits, the lab does not have them. */
  private readonly revealed = new Set<Fault>();
  private readonly lastTrial: number;
  /** It has left out candidates, or the faults behind too many others. */
  hasSkipped = false;

  constructor(testbed: Testbed, options: SearchOptions<E>) {
    this.testbed = testbed;
    this.options = options;
    this.lastTrial = testbed.trials + options.maxTrials;
    this.listing = new Listing(testbed.lab);
  }

  /** It has used all its trials. */
  get isAtLimit(): boolean {
    return this.testbed.trials >= this.lastTrial;
  }

  get edits(): Edit[] {
    return this.cures.flatMap(({ edits }) => edits);
  }

  /** Returns the losses of the exchanges that fail after `steps`. */
  observe(exchanges: readonly E[], steps: readonly Step[]): Loss<E>[] {
    return lossesOf(this.testbed, exchanges, steps, this.options.isProbe);
  }

  /** Adds to `cures`, and returns the losses that remain. */
  run(losses: readonly Loss<E>[]): Loss<E>[] {
    const kindOf = ({ suspicion: { code, machine, object, drop }, exchange }: Loss<E>): string =>
      `${code} ${machine} ${drop && object.key} ${this.options.classOf?.(exchange)}`;
    let open = [...losses];
    while (!this.isAtLimit) {
      const next = open.find((one) => !this.hopeless.has(kindOf(one)));
      if (next === undefined) break;
      const exchanges = open.map(({ exchange }) => exchange);
      const edits = this.cureOf(next, sampleOf(exchanges, MAX_COMPARED));
      if (edits === null) {
        this.hopeless.add(kindOf(next));
        continue;
      }
      const left = this.failing(
        exchanges.filter((one) => one !== next.exchange),
        edits,
      );
      if (edits.length > 0)
        this.cures.push({ edits, losses: open.filter(({ exchange }) => !left.includes(exchange)) });
      open = this.observe(left, stepsOfEdits(this.edits)).filter(
        (loss) => this.options.isWanted?.(loss) ?? true,
      );
    }
    return open;
  }

  private failing(exchanges: readonly E[], added: readonly Edit[]): E[] {
    return this.testbed.failing(exchanges, stepsOfEdits([...this.edits, ...added]));
  }

  /** Returns no edit if the exchange fails only among the others, and null if the search fails. */
  private cureOf(first: Loss<E>, others: readonly E[]): Edit[] | null {
    const { exchange } = first;
    const base: Edit[] = [];
    const postponed: Edit[][] = [];
    for (let depth = 0; depth < MAX_DEPTH; depth++) {
      const [loss] = this.observe([exchange], stepsOfEdits([...this.edits, ...base]));
      if (loss === undefined) return depth === 0 ? [] : this.bestOf(exchange, [base], others);
      // The real host may pass what the lab drops at an object that is not modelled.
      if (loss.cause === "NOT_MODELLED" || this.options.isWanted?.(loss) === false) break;
      if (
        depth > 0 &&
        (loss.suspicion.code !== first.suspicion.code || !isSameCause(loss.suspicion, first.suspicion))
      )
        this.revealed.add(loss.suspicion);
      // A removal can leave a loose end that the lab never had, or make a right line look wrong.
      const isAltered = base.some(({ cost }) => cost === undefined);
      const corrections = this.correctionsFor(loss, base).filter(
        ({ rank }) => !isAltered || rank === "unusual",
      );
      const correction = bestCorrection(corrections, (one) => {
        const needed = this.bestOf(exchange, [[...base, one]], []);
        return needed?.includes(one) === true && (!isAltered || needed.length > 1);
      });
      if (correction !== undefined)
        return base.length === 0 ? [correction] : this.bestOf(exchange, [[...base, correction]], others);
      if (this.extend(base, this.advancing(loss, base, corrections))) continue;
      if (this.options.onlyCorrects) break;
      const candidates = this.candidatesFor(loss, base).filter(
        (one) => !defeatsFailover(this.testbed.lab, one),
      );
      const ranked = (rank: Rank): Edit[] =>
        candidates.filter((one) => one.rank === rank).slice(0, MAX_PER_RANK);
      this.hasSkipped ||= depth === MAX_DEPTH - 1 || RANKS.flatMap(ranked).length < candidates.length;
      const onBase = (rank: Rank): Edit[][] => ranked(rank).map((one) => [...base, one]);
      for (const rank of RANKS.slice(0, -1)) {
        const found = this.bestOf(exchange, onBase(rank), others);
        if (found !== null) return found;
      }
      if (depth === 0) postponed.push(...onBase("ordinary"));
      // One fault can hide another, so the search goes on behind all that are likely.
      const dropping = candidates.filter(({ rule }) => isSameRule(rule, loss.rule));
      const likely = [
        ranked("unusual"),
        ranked("intended"),
        dropping,
        candidates.filter(({ isSuggested }) => isSuggested),
      ];
      if (!likely.some((edits) => this.extend(base, edits))) break;
    }
    return this.bestOf(exchange, postponed, others);
  }

  /** The testbed must be as the loss has left it. */
  private correctionsFor(loss: Loss<E>, base: readonly Edit[]): Edit[] {
    const { counts = () => true, isProbe } = this.options;
    const { lab } = this.testbed;
    // No gate follows that could show what a rule still serves.
    const all = correctionsOf(lab, loss.suspicion).filter(
      (one) => (one.rank !== "ordinary" || !isProbe) && counts(one, loss),
    );
    const suggested = [...this.edits, ...base].filter(({ isSuggested }) => isSuggested);
    if (suggested.length === 0) return all;
    // A rule that only a detector's remedy has added is no mistake of the operator.
    const isListed = ({ fault: { object, correction } }: Edit): boolean => {
      const ns = namespaceOf(lab, object.machine, object.netns);
      return ns !== undefined && everyRule(ns).some((rule) => specText(rule) === correction?.present);
    };
    const listed = all.filter(isListed);
    if (listed.length > 0)
      this.testbed.reset(stepsOfEdits([...this.edits, ...base].filter((one) => !one.isSuggested)));
    return all.filter((one) => !listed.includes(one) || isListed(one));
  }

  /** Returns a correction of a useless object that takes a packet past the fault that has stopped it, if there is one. */
  private advancing(loss: Loss<E>, base: readonly Edit[], corrections: readonly Edit[]): Edit[] {
    const found = corrections.find((one) => {
      if (one.cost! >= COSTS.omitted || this.isAtLimit) return false;
      const [next] = this.observe([loss.exchange], stepsOfEdits([...this.edits, ...base, one]));
      return (
        next !== undefined &&
        next.request.length >= loss.request.length &&
        !isSameCause(next.suspicion, loss.suspicion)
      );
    });
    return found === undefined ? [] : [found];
  }

  /** Adds those edits to `base` whose commands still succeed after it. Reports whether there was one. */
  private extend(base: Edit[], edits: readonly Edit[]): boolean {
    const { length } = base;
    for (const one of edits)
      if (this.testbed.reset(stepsOfEdits([...this.edits, ...base, one]))) base.push(one);
    return base.length > length;
  }

  /** Returns the set that cures an exchange and the most of the `others`, without its needless edits. */
  private bestOf(exchange: E, sets: readonly Edit[][], others: readonly E[]): Edit[] | null {
    const cures = (edits: readonly Edit[]): boolean => this.failing([exchange], edits).length === 0;
    const working = sampleOf(this.options.working, MAX_COMPARED);
    let best: { edits: Edit[]; left: number } | null = null;
    for (const set of sets) {
      if (best?.left === 0 || this.isAtLimit) break;
      if (!cures(set)) continue;
      const edits = set.reduceRight((needed, spare) => {
        const rest = needed.filter((one) => one !== spare);
        return rest.length > 0 && cures(rest) ? rest : needed;
      }, set);
      if (edits.every(({ fault }) => this.revealed.has(fault))) continue;
      const left = this.failing([...others, ...working], edits);
      const broken = this.failing(
        left.filter((one) => working.includes(one)),
        edits,
      );
      // An exchange that another fault hits by chance can fail without the edits too.
      const isHarmless = this.failing(broken, []).length === broken.length;
      if (isHarmless && left.length < (best?.left ?? Infinity)) best = { edits, left: left.length };
    }
    return best?.edits ?? null;
  }

  /** Returns the edits that may concern a loss, those nearest to it first. */
  private candidatesFor(loss: Loss<E>, base: readonly Edit[]): Edit[] {
    const { suspicion, rule, matched, exchange } = loss;
    const { differences = [], counts = () => true } = this.options;
    // A machine that does not answer ARP is on no packet's path.
    const unseen = [...(this.listing.roles.get("router") ?? []), ...exchange.servers.slice(0, MAX_PEERS)].map(
      ({ kernel }) => kernel.name,
    );
    const called = ownerOf(this.testbed.lab, exchange.address)?.machine ?? [];
    const machines = [
      ...new Set([loss.place.machine, suspicion.machine, loss.machines, called, unseen].flat()),
    ];
    const mayBeMet = ({ rule: one }: Edit): boolean =>
      one === undefined ||
      (one.origin.tool === "nft"
        ? !isDrop(one) || rule === undefined || isDropping(one)
        : matched.has(one.origin.rule!));
    const isDropping = (one: RuleView | undefined): boolean => isSameRule(one, rule);
    const { lab } = this.testbed;
    const passed = [loss.place, ...loss.request].map(({ machine, netns }) =>
      namespaceOf(lab, machine, netns),
    );
    const vicinity = new Vicinity(lab, [exchange.from, ...passed], loss.addresses);
    const objects = machines
      .flatMap((name) => this.editsOn(name, vicinity))
      .filter((one) => mayBeMet(one) && vicinity.has(one));
    const isIntended = suspicion.isFromCluster === true && suspicion.drop === undefined;
    const all = [
      ...objects.filter((one) => isDropping(one.rule)),
      ...(rule?.number === 0 ? [removalOf(rule, "plausible")] : []),
      ...differences
        .filter(({ machine }) => machines.includes(machine))
        .flatMap((one) => suggestedBy(one, "intended")),
      ...objects,
      ...(isIntended || !OF_DESIGN.includes(suspicion.code)
        ? suggestedBy(suspicion, isIntended ? "intended" : "plausible")
        : []),
    ];
    // Where the packets show a fault of the cluster's state or design, a likely object can still be its root. Others only avoid it.
    const isExplained =
      isIntended || suspicion.code === "node-address" || suspicion.code === "subnet-overlap";
    const used = [...this.edits, ...base].map(keyOf);
    return distinct(
      all.filter(({ rank }) => !isExplained || rank === "unusual" || rank === "intended"),
      keyOf,
    ).filter(
      (one) =>
        one.steps.length > 0 &&
        !used.includes(keyOf(one)) &&
        !isInvented(this.testbed.lab, one.steps[0].machine) &&
        counts(one, loss),
    );
  }

  private editsOn(machine: string, vicinity: Vicinity): readonly Edit[] {
    const met = this.testbed.lab.machine(machine).kernel.namespaces.filter((ns) => vicinity.has({ ns }));
    return this.listed.getOrInsertComputed(`${machine} ${met.map(({ name }) => name)}`, () => {
      this.testbed.reset();
      return this.listing.editsIn(met, this.options.writtenOn?.(machine) ?? []);
    });
  }
}
