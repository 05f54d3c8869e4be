/** Turns an edit that has cured exchanges into a cause with its fixes. The edit itself may open more than it must. */

import { formatIp } from "../engine/wire/ip-address.ts";
import { detourDoubt } from "../inspect/choices/detour.ts";
import { type Fault, forRealHosts, isSameCause, joinedCause } from "../inspect/failure/failure.ts";
import { isSameRule } from "../inspect/failure/object.ts";
import { distinctSteps, type Remedy, type Step, stepsKey } from "../inspect/fix/remedy.ts";
import { blanking, insertion } from "../inspect/fix/rule-edits.ts";
import type { Traffic } from "../inspect/fix/traffic.ts";
import { precedes } from "../inspect/state/rule-aim.ts";
import { lists, SELECTORS, tests, testsOnly } from "../lab/rules/conditions.ts";
import { everyRule, type RuleView, specText } from "../lab/rules/view.ts";
import { distinct } from "../util/group-by.ts";
import { plural } from "../util/plural.ts";
import { branchesText } from "./exchange/branches.ts";
import type { Exchange } from "./exchange/exchange.ts";
import { INTERNET_ADDRESSES, isInternet } from "./exchange/internet.ts";
import { type Loss, lossText, trailsAfter } from "./exchange/loss.ts";
import { isForKernel } from "./exchange/testbed.ts";
import { type Edit, stepsOfEdits } from "./listers/edit.ts";
import { sampleOf } from "./listers/listing.ts";
import { isDefaultDeny, isDrop, mayBeBan } from "./listers/rules.ts";
import type { CauseSearch } from "./search.ts";

/** One exception can reveal the need for another, such as that for the replies. */
const MAX_ROUNDS = 4;
/** Each exception that may be needless costs a trial. */
const MAX_PRUNED = 16;
const MAX_OBSERVED = 40;

/** Says that the operator's own exceptions come after a rule that drops everything, or returns "". */
function unreachedText(rule: RuleView): string {
  const later = everyRule(rule.ns).filter(
    (one) => precedes(rule, one) && one.action === "ACCEPT" && tests(one, "protocol"),
  );
  if (rule.number === 0 || rule.conditions.length > 0 || later.length === 0) return "";
  return `. No packet reaches the ${plural(later.length, "ACCEPT rule")} after it, from ${specText(later[0])} on`;
}

export interface CauseOptions<E extends Exchange> {
  /** What other instruments have found. */
  readonly known?: readonly Fault[];
  /** Returns the traffic that an exception must admit for an exchange, if that is more than its packets show. */
  readonly trafficOf?: (loss: Loss<E>) => Traffic | undefined;
}

/** A fix for a stand-in's address would help no real host. */
const isForAnyHost = ({ steps }: Remedy): boolean =>
  !steps.some(
    ({ operands, machine }) =>
      isInternet(machine) || INTERNET_ADDRESSES.some((one) => operands?.includes(formatIp(one))),
  );

class Proof<E extends Exchange> {
  private readonly search: CauseSearch<E>;
  private readonly edit: Edit;
  private readonly options: CauseOptions<E>;
  /** The steps against all other causes, and the losses that remain after them. */
  private readonly others: readonly Step[];
  readonly losses: readonly Loss<E>[];

  constructor(search: CauseSearch<E>, edit: Edit, all: readonly Edit[], options: CauseOptions<E>) {
    this.search = search;
    this.edit = edit;
    this.options = options;
    // The cause and its fix have the number of a rule, which the deletion of an earlier one would change.
    const isInChain = ({ ns, chain, number }: RuleView): boolean =>
      number > 0 && ns === edit.rule?.ns && chain === edit.rule.chain;
    this.others = all
      .filter((one) => one !== edit)
      .flatMap(({ rule, steps }) => (rule && isInChain(rule) ? blanking(rule) : steps));
    const cured = search.cures.flatMap(({ losses }) => losses);
    this.losses =
      this.others.length === 0
        ? cured
        : search.observe(
            cured.map(({ exchange }) => exchange),
            this.others,
          );
  }

  /** Returns null if the other edits have made this one needless. */
  cause(): Fault | null {
    const { edit, losses } = this;
    const { lab, branches } = this.search.testbed;
    if (losses.length === 0) return null;
    const suspicions = [...(this.options.known ?? []), ...losses.map(({ suspicion }) => suspicion)];
    const agreeing = suspicions.filter((one) => isSameCause(edit.fault, one));

    const found =
      edit.isSuggested || edit.fault.correction
        ? edit.fault
        : edit.rule !== undefined && isDrop(edit.rule)
          ? this.dropCause(edit.rule, agreeing)
          : this.objectCause(agreeing);
    const paths = branchesText(
      [...new Set(losses.map(({ exchange }) => exchange.branch ?? branches[0]))],
      branches,
    );
    const proof = edit.fault.correction
      ? "With the correction, the connections work"
      : `${edit.fault.message}. With that changed, the connections work`;
    const [{ suspicion }] = losses;
    const detour = this.detour();
    const message = paths === "" ? found.message : `${found.message}. Connections fail on ${paths}`;
    return forRealHosts(lab, {
      ...found,
      message: detour === undefined ? message : `${message}; ${detour}`,
      ...(detour && { isDetour: true as const, doubt: detour }),
      trails: found.trails ?? suspicion.trails ?? [],
      evidence: [...found.evidence, proof],
      remedies: found.remedies.filter(isForAnyHost),
      proof,
      ...(found.correction && {
        symptom: { ...suspicion, remedies: suspicion.remedies.filter(isForAnyHost) },
      }),
    });
  }

  /** Says that the edit adds an uninvolved machine to the path. */
  private detour(): string | undefined {
    const { testbed } = this.search;
    const working = trailsAfter(testbed, this.losses[0].exchange, [...this.others, ...this.edit.steps]);
    testbed.reset();
    return detourDoubt(testbed.lab, this.edit.steps, working);
  }

  private mustStay(rule: RuleView): boolean {
    return isDefaultDeny(rule) || mayBeBan(this.search.testbed.lab, rule);
  }

  private failingAfter(steps: readonly Step[]): E[] {
    return this.search.testbed.failing(
      this.losses.map(({ exchange }) => exchange),
      [...this.others, ...steps],
    );
  }

  /** The diagnosis of the packets has better words for an object that it knows, and may have a narrower fix. */
  private objectCause([agreeing]: readonly Fault[]): Fault {
    const { fault: own, rule } = this.edit;
    const [loss] = this.losses;
    const [removal] = rule !== undefined && this.mustStay(rule) ? [] : own.remedies;
    // A diagnosis with another code describes only the effect, such as a silent neighbour or a lost fragment.
    if (
      agreeing === undefined ||
      (agreeing.code !== own.code && (own.object.kind === "route" || agreeing.code === "mtu"))
    ) {
      const code = loss.suspicion.code === "mtu" ? "mtu" : own.code;
      const effect =
        (code === "mtu" && rule !== undefined) || loss.suspicion.drop !== undefined
          ? loss.suspicion.message
          : `The result: ${loss.isAtStart ? "request " : ""}${lossText(loss)}`;
      const isPlain = isSameRule(rule, loss.rule);
      return {
        ...own,
        code,
        message: isPlain ? own.message : `${own.message}. ${effect}`,
        remedies: removal ? [removal] : [],
      };
    }
    const tried = agreeing.remedies.filter(
      ({ steps }) => isForKernel(steps) && this.failingAfter(steps).length === 0,
    );
    const untried = agreeing.remedies.filter(({ steps }) => !isForKernel(steps));
    const remedies = distinct([...tried, ...(removal ? [removal] : []), ...untried], ({ steps }) =>
      stepsKey(...steps),
    );
    return { ...agreeing, remedies };
  }

  /** One rule is one cause, whatever it drops. Its fix is a set of exceptions, or else its removal. */
  private dropCause(rule: RuleView, agreeing: readonly Fault[]): Fault {
    const drops = agreeing.filter(({ drop }) => drop !== undefined);
    if (drops.length === 0) return this.objectCause(agreeing);
    const first = joinedCause(drops);
    const isOfSyns = this.losses.every(({ isAtStart }) => isAtStart);
    // An exception can pass a rule that selects connections. Any other breaks them midway.
    const selects =
      testsOnly(rule, ...SELECTORS, "family", "tcp") &&
      (isOfSyns || !tests(rule, "tcp")) &&
      !lists(rule, { state: "ESTABLISHED" });
    this.search.testbed.reset();
    const [isNeeded, unreached] = [this.mustStay(rule), unreachedText(rule)];
    const exceptions = selects || isNeeded ? this.exceptions() : null;

    return {
      ...first,
      message: first.message + unreached,
      remedies: [
        ...(exceptions === null ? [] : [{ steps: exceptions, effect: "admits" as const }]),
        ...(isNeeded ? [] : this.edit.fault.remedies),
      ],
    };
  }

  /** Returns the exceptions after which all exchanges pass the rule, or null. */
  private exceptions(): Step[] | null {
    const { edit, options, search } = this;
    const narrowest = (found: Fault, used: readonly string[]): readonly Step[] =>
      found.remedies.find(
        (one) =>
          one.effect !== "removes" &&
          isForAnyHost(one) &&
          !one.steps.every((step) => used.includes(stepsKey(step))),
      )?.steps ?? [];
    let steps = distinctSteps(
      (options.known ?? [])
        .filter((one) => isSameCause(edit.fault, one))
        .flatMap((one) => narrowest(one, [])),
    );
    const required = steps.length;

    for (let round = 0; round <= MAX_ROUNDS; round++) {
      const failing = steps.length === 0 ? null : this.failingAfter(steps);
      // A later exception may cover an earlier one, and one for established connections has no effect without conntrack.
      if (failing?.length === 0)
        return steps.slice(required, steps.length > 1 ? required + MAX_PRUNED : 0).reduce((needed, spare) => {
          const rest = needed.filter((one) => one !== spare);
          return this.failingAfter(rest).length === 0 ? rest : needed;
        }, steps);

      const losses =
        failing === null
          ? this.losses
          : search.observe(sampleOf(failing, MAX_OBSERVED), [...this.others, ...steps]);
      const used = steps.map((one) => stepsKey(one));
      const added = losses
        .filter(({ suspicion }) => isSameCause(edit.fault, suspicion))
        .flatMap((loss) => {
          const traffic = options.trafficOf?.(loss);
          return traffic && loss.rule
            ? insertion(loss.rule, traffic, "ACCEPT")
            : narrowest(loss.suspicion, used);
        });
      if (added.length === 0) return null;
      steps = distinctSteps([...steps, ...added]);
    }
    return null;
  }
}

/** An interface that goes down, loses its address or leaves its bridge also loses its routes, entries and flags, so their edits belong to its own. */
function withConsequences(edits: readonly Edit[]): Edit[] {
  const follows = ({ steps: [step], rule }: Edit, { steps: [link], fault, device }: Edit): boolean =>
    (fault.code === "link-down" || device !== undefined) &&
    rule === undefined &&
    step.machine === link.machine &&
    step.netns === link.netns &&
    step.operands?.includes(device ?? link.object) === true;
  const rootOf = (edit: Edit): Edit => edits.find((other) => other === edit || follows(edit, other))!;
  return [...Map.groupBy(edits, rootOf)].map(([root, group]) => {
    const steps = stepsOfEdits(group);
    return group.length === 1 ? root : { ...root, steps, fault: { ...root.fault, remedies: [{ steps }] } };
  });
}

export interface ProvenCause<E extends Exchange> {
  readonly edit: Edit;
  readonly cause: Fault;
  readonly losses: readonly Loss<E>[];
}

/** Returns one cause for each edit that a search has found. */
export const provenCauses = <E extends Exchange>(
  search: CauseSearch<E>,
  options: CauseOptions<E> = {},
): ProvenCause<E>[] =>
  withConsequences(search.edits).flatMap((edit, _, all) => {
    const proof = new Proof(search, edit, all, options);
    const cause = proof.cause();
    return cause === null ? [] : { edit, cause, losses: proof.losses };
  });
