/** Judges the figures of a load by `maxOutage`, `maxFailed`, `maxP95` and `maxP99`. */

import type { UnknownReaction } from "../../check/orchestrator.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import type { CauseCode } from "../../inspect/types.ts";
import type { Lab } from "../../lab/lab.ts";
import { type Doubt, hasDoubt, judge, skipped } from "../../lab/verdict.ts";
import { plural } from "../../util/plural.ts";
import { linksOf } from "../conditions/links.ts";
import { endsTooSoon, mayLastUntil } from "./chance.ts";
import { labDoubts } from "./lab-doubts.ts";
import { judgePercentile } from "./latency-limit.ts";
import { hasAssertion, type LoadPlan, serverText } from "./plan.ts";
import type { Schedule } from "./schedule.ts";
import { type Figures, failedOf } from "./tally.ts";
import type { Exhaustion, LoadResult, Outage } from "./types.ts";
import { lengthMs, poolText, secondsText, slowText } from "./wording.ts";

export const NO_DAEMONS: Doubt = {
  kind: "not-modelled",
  what: "imported nodes run no daemons, so nothing reacts to a failure",
  remedy: "build the cluster in a lab file",
};

/** A real cluster might have ended an outage that imported nodes do not. */
function missedByDumps(lab: Lab, outage: Outage): UnknownReaction | null {
  const imported = lab.spec.machines.flatMap(({ name, imported }) => (imported ? name : []));
  const isMissed = !outage.recovered && lab.orchestrators.nodes().some(({ name }) => imported.includes(name));
  return isMissed ? { afterNs: 0, doubt: NO_DAEMONS } : null;
}

/** A detached command ends at once, but the rest of its update may still lose requests. */
function updateDoubts({ orchestrators }: Lab): Doubt[] {
  return [...new Set(orchestrators.collect((one) => one.updatingWorkloads?.()))].map((name) =>
    skipped(`the update of ${name} was still running when the load ended`, "use a longer duration"),
  );
}

const SPLIT_OUTAGE = skipped(
  "several outages may be one that exceeds the limit, because the few requests between them may have succeeded by chance",
  "use a higher rate",
);

/** Finds outages within the limit that would exceed it together, and that only a few lucky requests separate. */
function splitDoubts(
  outages: readonly Outage[],
  { commands, timeoutNs, maxOutageNs = Infinity }: LoadPlan,
): Doubt[] {
  let first = outages[0];
  for (const [i, next] of outages.slice(1).entries()) {
    const previous = outages[i];
    const hasOwnCommand = commands.some(
      ({ atNs }) => previous.endMs * MS < atNs && atNs <= next.startMs * MS + timeoutNs,
    );
    if (hasOwnCommand || !mayLastUntil(previous, next.startMs)) first = next;
    else if ((next.endMs - first.startMs) * MS > maxOutageNs) return [SPLIT_OUTAGE];
  }
  return [];
}

/** An outage can fit between two requests. Below a second, that is the resolution of every load. */
function gapDoubts({ commands, rate, maxOutageNs = Infinity }: LoadPlan): Doubt[] {
  if (commands.length === 0 || SEC / rate <= Math.max(maxOutageNs, SEC)) return [];
  const what = `a request starts only every ${secondsText(SEC / rate / MS)}, which is longer than the limit for an outage`;
  return [skipped(what, "use a higher rate")];
}

const lacksOnlyServer = ({ causes }: Outage): boolean =>
  causes.length > 0 && causes.every(({ code }) => code === "no-listener" || code === "no-backend");

const OWN_PORTS: Doubt = {
  kind: "skipped",
  what: "some requests were not sent, because the client had no free source port",
  remedy: "widen its net.ipv4.ip_local_port_range, or lower the rate or the timeout",
};

const lacksOnlyPorts = ({ kinds, failed }: Outage): boolean => kinds["no source port"] === failed;

/** The time of an exhaustion is an estimate, so the suggested duration is longer by this factor. */
const DURATION_MARGIN = 1.5;

/** Returns a doubt about the first of some exhaustions, if there is one. */
export function fillingDoubts(exhaustions: readonly Exhaustion[]): Doubt[] {
  return exhaustions.slice(0, 1).map((first) => ({
    kind: "skipped",
    what: `the load ended before ${poolText(first)} ran out${first.isRepeated ? " again" : ""}`,
    remedy: `use a duration of ${Math.ceil((first.atMs * DURATION_MARGIN) / 60_000)}m, or that of the real load`,
  }));
}

/** With a duration of the user's own, the assertions are only about that time. */
export const exhaustionDoubts = (plan: LoadPlan, exhaustions: readonly Exhaustion[]): Doubt[] =>
  plan.isOpenEnded && hasAssertion(plan) ? fillingDoubts(exhaustions) : [];

/** `earlier` are the lab's doubts before the load, `since` marks its start, and `uncovered` is what it left open. */
export function judgeLoad(
  lab: Lab,
  plan: LoadPlan,
  figures: Figures,
  schedule: ReturnType<Schedule["finish"]>,
  earlier: readonly Doubt[],
  since: number,
  uncovered: readonly Doubt[],
  unknown: UnknownReaction | null,
  hasPassed = true,
): Pick<LoadResult, "ok" | "verdict" | "violations" | "doubts"> {
  const { maxOutageNs, maxFailed, commands } = plan;
  const { outages, failed } = figures;
  const ofLab = labDoubts(lab, "timely", since, hasPassed);
  // What an update brought and the lab ignores, such as a probe, might have kept requests from a broken server.
  const isPartlyModelled = labDoubts(lab, "delivered", lab.notes.mark()).some(
    ({ kind, what }) => kind === "not-modelled" && !earlier.some((one) => one.what === what),
  );
  const unproven = labDoubts(lab, "failed", since, hasPassed);
  // The real proxy's outage could be longer or shorter.
  const isLengthKnown = ofLab.length === labDoubts(lab, "delivered", since, hasPassed).length;
  const certain = outages
    .filter((outage) => !lacksOnlyPorts(outage))
    .filter(
      (outage) => unproven.length === 0 && isLengthKnown && !(isPartlyModelled && lacksOnlyServer(outage)),
    );
  const unfinished = schedule.unfinished.length > 0 ? schedule.unfinished : updateDoubts(lab);
  const doubts = [...schedule.failed, ...unfinished, ...ofLab];
  doubts.push(...uncovered, ...(outages.some(lacksOnlyPorts) ? [OWN_PORTS] : []));
  if (unknown !== null) doubts.push(unknown.doubt);
  const links = linksOf(lab).map(({ condition }) => condition);
  const latencies = ([95, 99] as const).map((rank) =>
    judgePercentile(rank, plan, figures, failedOf(outages) - failedOf(certain), links),
  );
  const violations = latencies.flatMap((one) => one.violations);
  doubts.push(...latencies.flatMap((one) => one.doubts));
  const lost = unproven.length === 0 ? (figures.lostAtRandom ?? 0) : 0;
  if (maxFailed !== undefined && failedOf(certain) + lost > maxFailed)
    violations.push(`${plural(failed, "request")} failed, and the limit is ${maxFailed}`);
  for (const outage of certain) {
    const ofDumps = commands.some(({ machine }) => machine === "lab") ? missedByDumps(lab, outage) : null;
    if (ofDumps !== null) doubts.push(ofDumps.doubt);
    const missed = ofDumps ?? unknown;
    if (maxOutageNs === undefined || (missed !== null && missed.afterNs < maxOutageNs)) continue;
    // The real command might have ended the outage in time.
    if (schedule.skippedNs < outage.startMs * MS + maxOutageNs) continue;
    const subject = `the outage at ${secondsText(outage.startMs)}`;
    if (!outage.recovered)
      violations.push(
        `${subject} did not recover${endsTooSoon(figures) ? ": the load ended less than 5 s after it; try a longer duration" : ""}`,
      );
    else if (Math.round(lengthMs(outage) * MS) > maxOutageNs)
      violations.push(
        `${subject} lasted ${secondsText(lengthMs(outage))}, and the limit is ${secondsText(maxOutageNs / MS)}`,
      );
  }
  if (violations.length === 0) doubts.push(...splitDoubts(outages, plan), ...gapDoubts(plan));
  else if (hasPassed)
    return judgeLoad(lab, plan, figures, schedule, earlier, since, uncovered, unknown, false);
  const judgement = judge(violations.length > 0, doubts);
  const unmet = labDoubts(lab, "timely", since).filter((one) => !hasDoubt(ofLab, one));
  const failedSteps = [
    ...earlier.filter((one) => one.kind === "failed" && !hasDoubt(unmet, one)),
    ...schedule.failed,
  ];
  const { verdict } = hasAssertion(plan) ? judgement : judge(false, [...failedSteps, ...unproven]);
  return { ok: verdict === "true", verdict, violations, doubts: judgement.doubts };
}

const OTHER_PROTOCOL: Doubt = {
  kind: "guessed",
  what: "the server accepts connections, but --to assumes that it serves / over HTTP",
  remedy: "give a URL, or use `check --to` for another protocol",
};

const NEEDS_REPLY =
  "a UDP load needs a server that replies, such as an image with `udp-echo`, or `whoami --udp PORT`";

/** The causes that a server leaves if it is absent or never replies. */
const SILENT_SERVER: readonly CauseCode[] = ["unknown", "no-listener"];

/** Judges a load in which no request succeeded. That fails even without an assertion. */
export function judgeDeadUrl(
  lab: Lab,
  plan: LoadPlan,
  { outages: [outage] }: Figures,
  since: number,
  responseMs: number | null = null,
  { failed, unfinished }: Record<"failed" | "unfinished", readonly Doubt[]> = { failed: [], unfinished: [] },
  redirect?: Doubt,
): Pick<LoadResult, "ok" | "verdict" | "violations" | "doubts"> {
  const kinds = Object.keys(outage.kinds);
  const isGuess =
    plan.assumesHttp &&
    responseMs === null &&
    outage.causes.every(
      ({ code }) => code === "unknown" || code === "tls" || kinds[0].startsWith("status 4"),
    ) &&
    kinds.every((kind) => /^(status 4|invalid response|closed|reset|response timeout|tls)/.test(kind));
  const unproven = [...failed, ...labDoubts(lab, "failed", since), ...(isGuess ? [OTHER_PROTOCOL] : [])];
  if (redirect !== undefined) unproven.push(redirect);
  const judgement = judge(unproven.length === 0, [
    ...unproven,
    ...unfinished,
    ...labDoubts(lab, "delivered", since),
  ]);
  const mayLackServer = kinds[0] !== "dns" && outage.causes.every(({ code }) => SILENT_SERVER.includes(code));
  const advice = plan.protocol === "udp" && responseMs === null && mayLackServer ? NEEDS_REPLY : null;
  if (advice !== null && unproven.length > 0) lab.notes.add(advice);
  const reason = responseMs !== null ? `: ${slowText(responseMs)}` : advice === null ? "" : `; ${advice}`;
  const violations =
    unproven.length === 0 ? [`${serverText(plan)} fails from the start (${kinds.join(", ")})${reason}`] : [];
  return { ok: false, ...judgement, violations };
}
