/**
 * The gate's invariant: traffic that got through before a repair gets through after it, by the same path, and with the same
 * addresses at its far end. What failed before is no harm. Most labs start few servers, so every host listens on every port.
 */

import { parseIp } from "../../engine/wire/ip-address.ts";
import { ipNumber } from "../../engine/wire/ip-number.ts";
import { diffReach } from "../../inspect/reach/diff.ts";
import type { ReachChange, ReachOutcome } from "../../inspect/reach/types.ts";
import { DIALLED_PORT, endText, isOpen } from "../../inspect/reach/wording.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceAt } from "../../lab/network/underlay.ts";
import { has, type Ranges } from "../../lab/rules/ranges.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { listText, SHORT_LIST } from "../../util/list-text.ts";
import { type Note, note } from "../trial/goal.ts";
import { hostOf, onProgress } from "./absent-access.ts";
import { rangeText } from "./correction-gate.ts";
import {
  areMany,
  type ChangedTraffic,
  Circumstances,
  type Exemption,
  isForInternet,
  isServed,
  sourceOf,
} from "./exemptions.ts";
import { type Exposure, setsOf, sharesTarget } from "./exposure.ts";
import type { Gate } from "./gate.ts";
import { type TrafficSender, trafficSenders } from "./senders.ts";

const isInContainer = (one: ReachOutcome): boolean => hostOf(one) !== one.at;

/** An assumed socket stands in for a server only if that has exited. */
function follows(change: ReachChange, was: ReachOutcome, now: ReachOutcome): boolean {
  if (!isOpen(now)) return now.verdict === "leaves" && was.verdict === "leaves";
  if (!isServed(was) || isServed(now)) return true;
  return (
    now.at === was.at &&
    (now.port === DIALLED_PORT ? has(setsOf(change)[1], was.port!) : now.port === was.port)
  );
}

function isSameAddress(
  was: ReachOutcome,
  now: ReachOutcome,
  end: "source" | "destination",
  inner: Ranges,
): boolean {
  const [a, b] = [was.farEnd?.[end], now.farEnd?.[end]];
  if (!a || !b) return !a && !b;
  const areInner = [a, b].every(({ address }) => has(inner, ipNumber(parseIp(address)!)));
  return a.address === b.address || (a.shift === b.shift && a.shift !== "0") || areInner;
}

/** Returns the greatest difference between two outcomes that get through, or undefined. A task may move to another node. */
function differenceOf(
  was: ReachOutcome,
  now: ReachOutcome,
  inner: Ranges,
): ChangedTraffic["how"] | undefined {
  const isTask = isInContainer(was) && isInContainer(now);
  const isSameHost =
    was.at === now.at && was.interface === now.interface && isSameAddress(was, now, "destination", inner);
  if (!(isTask || isSameHost) || (isServed(was) && isServed(now) && was.port !== now.port)) return "end";
  if (!isSameAddress(was, now, "source", inner)) return "source";
  return isTask || was.farEnd?.exits.join() === now.farEnd?.exits.join() ? undefined : "path";
}

function changedTraffic(
  before: Lab,
  after: Lab,
  { from, query, survey = {} }: TrafficSender,
  inner: Ranges,
): ChangedTraffic[] {
  const { changes } = diffReach(
    before,
    after,
    { ...query, all: true, tellsFarEnd: true, onProgress },
    survey,
  );
  // A class without outcomes lies beyond the limit of the search.
  return changes.flatMap((change) =>
    (change.after.length === 0 ? [] : change.before)
      .filter((was) => isOpen(was) || was.verdict === "leaves")
      .flatMap((was): ChangedTraffic | [] => {
        const working = change.after.filter((now) => follows(change, was, now));
        const differences = working.map((now) => differenceOf(was, now, inner));
        if (differences.includes(undefined)) return [];
        const how = (["path", "source", "end"] as const).find((one) => differences.includes(one)) ?? "cut";
        return { from, change, was, how, now: working[differences.indexOf(how)] };
      }),
  );
}

/** Returns what happens to the traffic, as a predicate. */
function effectText({ change, was, how, now = was }: ChangedTraffic): string {
  if (how === "cut") return "then fail";
  if (how === "source")
    return `then arrive from ${sourceOf(change, now)} instead of ${sourceOf(change, was)}`;
  const endOf = (one: ReachOutcome): string =>
    one.verdict === "leaves" ? `${one.interface} of ${one.at}` : endText({ ...one, at: hostOf(one) });
  if (how === "end") return `then end at ${endOf(now)} instead of ${endOf(was)}`;
  const [old, exits] = [was, now].map(({ farEnd }) => farEnd?.exits ?? []);
  const added = exits.find((one) => !old.includes(one));
  return added
    ? `then leave by ${added}`
    : `then no longer leave by ${old.find((one) => !exits.includes(one))}`;
}

const senderOf = ({ from, change }: ChangedTraffic): string => from ?? change.sources[0];

function targetsIn(all: readonly ChangedTraffic[]): string[] {
  const targetsOf = (change: ReachChange) => (isForInternet(change) ? ["the internet"] : change.destinations);
  const whole = all.flatMap(({ change }) => (areMany(change.ports) ? targetsOf(change) : []));
  return all.flatMap(({ change }) =>
    targetsOf(change).map((to) =>
      whole.includes(to) ? to : `${change.ports[0]}/${change.protocol} of ${to}`,
    ),
  );
}

/** Words changes with the same effect as a clause. */
function trafficText(all: readonly ChangedTraffic[]): string {
  const [from, to] = [all.map(senderOf), targetsIn(all)].map((names) =>
    listText(distinct(names), SHORT_LIST),
  );
  return `connections from ${from} to ${to} ${effectText(all[0])}`;
}

function harmText(one: ChangedTraffic): string {
  if (one.how !== "cut" || !isServed(one.was)) return trafficText([one]);
  return `it closes ${rangeText(one.change)}${one.from === null ? ", which may be a client" : ""}`;
}

const MAX_EFFECTS = 2;

function noteOn(all: readonly ChangedTraffic[]): Note | undefined {
  const effects = groupBy(all, effectText);
  const texts = effects.slice(0, MAX_EFFECTS).map(trafficText);
  const rest = effects.length > MAX_EFFECTS ? "; and other connections change too" : "";
  return texts.length === 0
    ? undefined
    : note("traffic", `The fix changes working traffic: ${texts.join("; ")}${rest}.`);
}

interface JudgedTraffic extends ChangedTraffic {
  readonly exemption: Exemption | undefined;
}

/** Returns a clause for each set of senders with equal changes. The lost connections come first. */
export function trafficRows(all: readonly JudgedTraffic[]): string[] {
  const told = all
    .filter(({ exemption }) => exemption?.[1] !== "silent")
    .sort((a, b) => Number(b.how === "cut") - Number(a.how === "cut"));
  const bySender = groupBy(told, (one) => `${senderOf(one)} ${effectText(one)}`);
  return groupBy(bySender, (own) => `${distinct(targetsIn(own)).sort()} ${effectText(own[0])}`).map((equal) =>
    trafficText(equal.flat()),
  );
}

export interface WorkingTraffic {
  readonly changes: readonly JudgedTraffic[];
  /** Describes, as a clause, the first change that no exemption explains. */
  readonly harm?: string;
  /** Says which traffic changes under an exemption, and how. */
  readonly note?: Note | undefined;
}

/** Call it before either lab changes. A change counts only if the traffic also differs from the gate's reference. */
export function workingTraffic(exposure: Exposure, gate: Gate): WorkingTraffic {
  const { before, after } = exposure;
  const facts = new Circumstances(exposure);
  const inReference = new Map<TrafficSender, ChangedTraffic[]>();
  const lasts = (sender: TrafficSender, { change }: ChangedTraffic): boolean =>
    namespaceAt(gate.reference, sender.query.from) !== undefined &&
    inReference
      .getOrInsertComputed(sender, () => changedTraffic(gate.reference, after, sender, facts.inner))
      .some((other) => other.how !== "path" && sharesTarget(other.change, change));
  const all = trafficSenders(exposure)
    .flatMap((sender) =>
      changedTraffic(before, after, sender, facts.inner).map((one) => ({
        ...one,
        sender,
        exemption: facts.exemptionOf(one),
      })),
    )
    // A server that runs in the lab makes the best example.
    .sort((a, b) => Number(isServed(b.was)) - Number(isServed(a.was)));
  const harm = all.find((one) => one.exemption === undefined && lasts(one.sender, one));
  if (harm !== undefined) return { changes: all, harm: harmText(harm) };
  const isTold = ({ exemption, from, was }: (typeof all)[number]): boolean =>
    (exemption?.[1] === "tells" || (exemption === undefined && gate.failing.earlier !== undefined)) &&
    (isServed(was) || !facts.isRouter(from));
  return { changes: all, note: noteOn(all.filter(isTold)) };
}
