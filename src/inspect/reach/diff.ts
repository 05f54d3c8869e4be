/** `diff`: the connections whose outcome differs between two labs. */

import type { Omission } from "../../engine/core/notes.ts";
import { ALL_ADDRESSES, ipNumber, prefixSpan } from "../../engine/wire/ip-number.ts";
import { NO_TRAFFIC, omissionDoubt, threatens } from "../../lab/claims.ts";
import type { Lab } from "../../lab/lab.ts";
import { addressesIn } from "../../lab/network/underlay.ts";
import { conditionsOn } from "../../lab/rules/conditions.ts";
import {
  addressTexts,
  type Box,
  DESTINATION,
  intersect,
  isSingle,
  overlaps,
  type Range,
  type Ranges,
  rangesOf,
  SOURCE,
  SOURCE_PORT,
  sizeOf,
  subtract,
  union,
} from "../../lab/rules/ranges.ts";
import { everyRule } from "../../lab/rules/view.ts";
import { type Doubt, guessed, hasDoubt, judge } from "../../lab/verdict.ts";
import { holesIn, mayBeServed, withoutStrays } from "./defaults.ts";
import { causesOf, NEUTRAL, rowDoubts } from "./doubts.ts";
import { UNEXPLORED, usedPorts } from "./explore.ts";
import { type Fold, sampleOf, unfolded } from "./folds.ts";
import { coverageDoubts, coverageOf } from "./hosts/coverage.ts";
import { ipv6ChangeDoubts } from "./hosts/ipv6.ts";
import { withOtherAddresses } from "./hosts/other-addresses.ts";
import { ruleHostOf } from "./hosts/rule-host.ts";
import { type Survey, search } from "./hosts/search.ts";
import { type Cause, type Facts, markListeners } from "./listeners.ts";
import { missedTargets } from "./missed-targets.ts";
import { coverageNotes, ftpDataNotes, proxyNotes } from "./notes.ts";
import type { Details } from "./prober.ts";
import type { Scope } from "./query.ts";
import { mergeRows, type Row, rangeKeys, within } from "./rows.ts";
import { scopeOf } from "./scope.ts";
import type { DiffOptions, ReachChange, ReachDiff, ReachOutcome, ReachRanges, WithHoles } from "./types.ts";
import {
  DISCOVERY,
  essenceOf,
  INCOMPLETE_NOTE,
  isOpen,
  isUnknown,
  portsText,
  RATE_LIMITS,
  reachesSocket,
} from "./wording.ts";

/** ARP fails only because the lab lacks a host. With that host, the connection may work, unlike one that a rule drops. */
const keyOfOutcomes = (outcomes: readonly ReachOutcome[]): string =>
  [
    essenceOf(outcomes),
    ...outcomes.flatMap(({ farEnd }) => (farEnd ? JSON.stringify(farEnd) : [])),
    outcomes.some(({ reason }) => reason === "NEIGH_FAILED"),
    ...new Set(outcomes.flatMap(({ replyEnd, reason }) => (replyEnd ? `${replyEnd} ${reason}` : [])).sort()),
  ].join(" ");

function sideOf(lab: Lab, scope: Scope, options: Parameters<typeof search>[2] & WithHoles, survey?: Survey) {
  const { classes, isComplete } = search(lab, scope, options, survey);
  const explored = classes.filter(({ facts }) => !facts.outcomes.every(isUnknown));
  const all = explored.map((row) => ({
    ...row,
    facts: { outcomes: row.facts.outcomes, isServed: mayBeServed(row) },
  }));
  const rows: (Row<(typeof all)[number]["facts"]> & { fold?: Fold })[] = [
    ...mergeRows(all.filter(({ fold }) => fold === undefined)),
    ...all.filter(({ fold }) => fold !== undefined),
  ];
  const served = withoutStrays(scope, classes, mayBeServed);
  const judged = [
    ...within(served, SOURCE_PORT, scope.sourcePorts),
    ...(options.withHoles ? holesIn(scope, served) : []),
  ];
  return {
    rows: rows.map((row) => ({ ...row, essence: keyOfOutcomes(row.facts.outcomes) })),
    isComplete,
    causes: judged.flatMap(({ facts }) => facts.approximate),
    lab,
    marked: mergeRows(markListeners(lab, judged)),
    classes,
  };
}

type Side = ReturnType<typeof sideOf>;

/** Returns the packets that two rows share, or null. By default the sender's address may differ between the sides. */
function sharedBox(old: Row<unknown>, { protocol, box }: Row<unknown>, scope: Scope): Box | null {
  const isFree = (variable: number): boolean =>
    variable === SOURCE && scope.sources === null && scope.hosts === null;
  if (protocol !== old.protocol || !box.every((set, i) => isFree(i) || overlaps(set, old.box[i])))
    return null;
  return box.map((set, i) => (isFree(i) ? set : intersect(set, old.box[i])));
}

function hidingCauses(own: Facts, other: Facts, isSameDump: boolean): Cause[] {
  const neutral = [
    ...NEUTRAL,
    ...(own.branches?.key === other.branches?.key ? (own.branches?.causes ?? []) : []),
    ...(isSameDump ? ["missing sockets"] : []),
    ...(own.outcomes.every(reachesSocket) ? [DISCOVERY] : []),
    // Like a rate limit, these only turn away a client that is already connected.
    ...(own.outcomes.every(isOpen) ? ["connlimit", "quota"] : []),
    ...(own.outcomes.some((outcome) => reachesSocket(outcome) || outcome.verdict === "leaves")
      ? []
      : (own.harmless ?? [])),
  ];
  return causesOf(own).filter((cause) => !neutral.includes(cause.name) || !hasDoubt(causesOf(other), cause));
}

const dumpTexts = ({ spec }: Lab): string =>
  spec.machines
    .flatMap(({ imported }) => imported?.dump.namespaces ?? [])
    .flatMap(({ sections }) => [...sections.values()].map(({ text }) => text))
    .join();

/** Returns the doubts about one side that could hide a difference from the other. */
function doubtsOf(side: Side, other: Side, scope: Scope): Doubt[] {
  const isSameDump = dumpTexts(side.lab) === dumpTexts(other.lab);
  const approximate = side.marked.filter(({ facts }) => causesOf(facts).length > 0);
  // Only all classes together have a counterpart for each row.
  const counterparts = approximate.length === 0 ? [] : mergeRows(markListeners(other.lab, other.classes));
  const hiding = approximate.flatMap((row) =>
    counterparts.flatMap((counterpart) => {
      const box = sharedBox(row, counterpart, scope);
      return box === null
        ? []
        : [{ ...row, box, facts: hidingCauses(row.facts, counterpart.facts, isSameDump) }];
    }),
  );
  const identity = ({ what, definition }: Omission): string => JSON.stringify([what, definition]);
  // A filter that both sides have hides no difference.
  const shared = new Set(other.lab.omissions(NO_TRAFFIC).map(identity));
  const omissions = side.lab
    .omissions(NO_TRAFFIC)
    .filter((omission) => threatens(omission, shared.has(identity(omission)) ? "closed" : "delivered"));
  return [...omissions.map(omissionDoubt), ...rowDoubts(hiding)];
}

function changeOf(before: readonly ReachOutcome[], after: readonly ReachOutcome[]): ReachChange["change"] {
  if (before.some(isOpen) === after.some(isOpen)) return "changed";
  return after.some(isOpen) ? "opened" : "lost";
}

/** Returns the subnets of containers and pods. The rules of a cluster name each pod, and the whole range as an exception. */
const clusterSubnets = ({ machines, orchestrators }: Lab): Range[] =>
  [...machines.values()].flatMap(({ hostNs }) => [
    ...addressesIn(hostNs)
      .filter(({ dev }) => orchestrators.isContainerBridge(dev))
      .map(({ addr, prefixLen }) => prefixSpan(ipNumber(addr), prefixLen)),
    ...everyRule(hostNs)
      .filter(({ table, chain }) => [table, chain].some((name) => orchestrators.managesRules(name)))
      .flatMap((rule) => conditionsOn(rule, "src"))
      .flatMap(({ isNegated, ranges = [] }) => (isNegated ? ranges : [])),
  ]);

/** Returns the doubts about a host that may differ only for sources that the rules name. */
function sourceDoubts(before: Lab, after: Lab, scope: Scope, options: DiffOptions): readonly Doubt[] {
  if (scope.hosts === null || scope.sources !== null) return [];
  const isCluster = after.spec.machines.some(({ imported }) => imported?.isNode);
  const own = rangesOf(isCluster ? [before, after].flatMap(clusterSubnets) : []);
  const others = subtract(union(scope.families.map((family) => ALL_ADDRESSES[family])), own);
  const wide = diffReach(
    before,
    after,
    { ...options, source: isCluster ? addressTexts(others).join() : "any" },
    {},
  );
  const changes = wide.changes.filter((change) =>
    [...change.before, ...change.after].some((outcome) => reachesSocket(outcome) || outcome.translated),
  );
  if (changes.length === 0)
    return ruleHostOf(after) !== undefined || wide.notes.includes(INCOMPLETE_NOTE) ? wide.doubts : [];
  return [guessed(`${portsText(changes)} changed for sources that the rules name`, "add --source any")];
}

export interface ChangedRow extends Row<Omit<ReachChange, keyof ReachRanges>> {
  /** Something serves these packets on one side. */
  readonly isServed: boolean;
}

type SideRow = Side["rows"][number];

/** Returns the rows of both sides for a sample of `box`, in which the hosts behind a folding NETMAP are apart. */
function unfoldedRows(pair: readonly SideRow[], box: Box): SideRow[][] {
  const sample = sampleOf(
    box[DESTINATION],
    pair.flatMap(({ fold }) => fold ?? []),
  );
  return pair.map(({ fold, ...row }) =>
    (fold === undefined ? [{ hosts: sample, facts: row.facts }] : unfolded(fold, sample)).map(
      ({ hosts, facts: { outcomes } }) => ({
        ...row,
        box: box.with(DESTINATION, hosts),
        facts: { ...row.facts, outcomes },
        essence: keyOfOutcomes(outcomes),
      }),
    ),
  );
}

/** Returns a function that lists, in their order, the rows that may have some destinations. Most rows have only one. */
function byDestination(rows: readonly SideRow[]): (destinations: Ranges) => readonly SideRow[] {
  const keyOf = (set: Ranges): string => (isSingle(set) ? String(set[0]) : "");
  const index = Map.groupBy([...rows.keys()], (i) => keyOf(rows[i].box[DESTINATION]));
  return (set) =>
    isSingle(set)
      ? [keyOf(set), ""]
          .flatMap((key) => index.get(key) ?? [])
          .sort((a, b) => a - b)
          .map((i) => rows[i])
      : rows;
}

function changesBetween([before, after]: readonly SideRow[][], scope: Scope): ChangedRow[] {
  const changes: ChangedRow[] = [];
  const rowsNear = byDestination(after);
  for (const old of before)
    for (const row of rowsNear(old.box[DESTINATION])) {
      const isFolded = old.fold !== undefined || row.fold !== undefined;
      const box = row.essence === old.essence && !isFolded ? null : sharedBox(old, row, scope);
      if (box === null) continue;
      const exact = isFolded ? changesBetween(unfoldedRows([old, row], box), scope) : null;
      const [was, is] = [old.facts, row.facts];
      const change = changeOf(was.outcomes, is.outcomes);
      // The outcomes of all hosts together do not show that one of them has opened.
      if (exact !== null && (change === "changed" || exact.length === 0)) changes.push(...exact);
      else
        changes.push({
          protocol: row.protocol,
          box,
          facts: { before: was.outcomes, after: is.outcomes, change },
          isServed: was.isServed || is.isServed,
        });
    }
  return changes;
}

/** More sockets make it too slow to try each open port from the ports of all others, which their replies meet in the rules. */
const MAX_CROSSED_PORTS = 32;

function crossedPorts(labs: readonly Lab[], { otherSourcePorts }: Scope): Ranges {
  const used = intersect(union(labs.map(usedPorts)), otherSourcePorts);
  return sizeOf(used) > MAX_CROSSED_PORTS ? used : [];
}

/**
 * Compares two running labs from one place, and leaves both as they were. By default it covers the addresses of both.
 * Without `withHoles`, the changes for unusual source ports are apart, in `holes`. Throws UsageError for a bad query.
 */
export function diffReach(
  before: Lab,
  after: Lab,
  options: DiffOptions & WithHoles & Details,
  survey?: Survey,
): ReachDiff & { readonly holes?: readonly ChangedRow[] } {
  const scope = withOtherAddresses(scopeOf(options, [before, after]), options, [before, after]);
  const query = options.withHoles
    ? { ...options, fallbackPorts: crossedPorts([before, after], scope) }
    : options;
  const sides = [before, after].map((lab) => sideOf(lab, scope, query, survey));
  const all = changesBetween([sides[0].rows, sides[1].rows], scope);
  const served = withoutStrays(scope, all, ({ isServed }) => isServed);
  const usual = within(served, SOURCE_PORT, scope.sourcePorts);
  const atSockets = served.filter(({ facts }) => [...facts.before, ...facts.after].some(reachesSocket));
  const holes = holesIn(scope, atSockets, within(atSockets, SOURCE_PORT, scope.sourcePorts));
  const counted = options.withHoles ? holes : [];
  const changes = [...usual, ...counted];
  const merged = mergeRows(
    options.all === true ? [...within(all, SOURCE_PORT, scope.sourcePorts), ...counted] : changes,
  );
  const isComplete = sides.every((side) => side.isComplete);
  const causes = [...new Set(sides.flatMap((side) => side.causes))].filter(
    (cause) => cause !== UNEXPLORED && !RATE_LIMITS.includes(cause),
  );
  const missed = sides.map(({ lab, marked }) => missedTargets(lab, options, marked, [before, after]));
  const { verdict, doubts } = judge(changes.length > 0, [
    ...doubtsOf(sides[0], sides[1], scope),
    ...doubtsOf(sides[1], sides[0], scope),
    ...(scope.hosts === null
      ? missed[0].filter((doubt) => hasDoubt(missed[1], doubt))
      : coverageDoubts(scope.hosts, options)),
    ...ipv6ChangeDoubts([before, after], scope, options),
    ...(changes.length === 0 ? sourceDoubts(before, after, scope, options) : []),
  ]);
  return {
    version: 1,
    from: options.from,
    ok: verdict === "true",
    verdict,
    doubts,
    notes: [
      ...(merged.length > 0 && sides.some(({ rows }) => rows.some(({ fold }) => fold !== undefined))
        ? [
            "NETMAP maps many prefixes to the same hosts. A change of one host is listed for the first prefix only.",
          ]
        : []),
      ...(causes.length === 0 || verdict === "true"
        ? []
        : [`Some changes were not examined (${causes.join(", ")}).`]),
      ...new Set([before, after].flatMap((lab) => coverageNotes(lab, options.from))),
      ...proxyNotes(sides.map(({ lab, marked }) => ({ lab, rows: marked }))),
      ...ftpDataNotes([before, after], merged),
      ...(isComplete ? [] : [INCOMPLETE_NOTE]),
    ],
    ...coverageOf(scope, options),
    changes: merged.map((row) => ({ ...rangeKeys(row), ...row.facts })),
    ...(!options.withHoles && holes.length > 0 && { holes }),
  };
}
