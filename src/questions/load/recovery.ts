/** Judges whether everything has returned after a failure, by comparing its run with one without a failure. It runs nothing. */

import { SEC } from "../../engine/sim/sim.ts";
import { shortList } from "../../inspect/reach/wording.ts";
import { type Doubt, hasDoubt, judge, skipped } from "../../lab/verdict.ts";
import { distinct } from "../../util/group-by.ts";
import { newFaults, type Remainder } from "../repair/end-state.ts";
import { type Aftermath, answersFrom, LAST_MS } from "./aftermath.ts";
import { endsTooSoon, RECOVERY_MS } from "./chance.ts";
import type { LoadPlan } from "./plan.ts";
import type { LoadResult, Recovery } from "./types.ts";
import type { RunningUnit } from "./units.ts";
import { linesText } from "./wording.ts";

/** One run with a failure that has ended. */
export interface Ended {
  readonly plan: LoadPlan;
  readonly run: LoadResult;
  readonly end: Aftermath;
  readonly endMs: number;
  readonly retyped: readonly number[];
  /** Why the lab cannot prove any outcome, such as a setting that is not modelled. */
  readonly unproven: readonly Doubt[];
}

const stoppedUnit = ({ name, machine, isEnabled }: RunningUnit): Remainder => ({
  code: "no-listener",
  machine,
  message: `the unit ${name} of ${machine} no longer runs${isEnabled ? ", because it failed to start" : `, and is not enabled (\`systemctl enable ${name}\`)`}`,
});

/** Tasks and addresses may move, so only a lower number counts. */
function fewer(now: readonly string[], before: readonly string[], phrase: string): string | undefined {
  const missing = shortList(before.filter((one) => !now.includes(one)));
  return now.length < before.length
    ? `${now.length} of ${before.length} ${phrase} (missing: ${missing})`
    : undefined;
}

/** A backend that gets so few requests can be silent by chance. */
const isSparse = ({ silenceMs }: Aftermath): boolean => silenceMs > LAST_MS / 2;

function remainsOf(end: Aftermath, control: Aftermath): Remainder[] {
  const { lasting, isDown } = end;
  const stopped = control.units.filter(
    ({ name, machine }) => !end.units.some((one) => one.name === name && one.machine === machine),
  );
  const backends = isSparse(control) ? undefined : fewer(end.backends, control.backends, "backends answer");
  const requests = isDown ? "requests still fail" : backends;
  const containers = fewer(end.containers, control.containers, "containers run");
  const effects = [
    ...newFaults(end.faults, control.faults),
    ...end.obstacles.filter((one) => !control.obstacles.includes(one)).map((message) => ({ message })),
    ...(requests ? [{ ...lasting, message: lasting ? `${requests}: ${lasting.message}` : requests }] : []),
    ...(containers ? [{ message: containers }] : []),
  ];
  const units = stopped.filter(({ isLocal }) => !isLocal || effects.length > 0).map(stoppedUnit);
  return distinct([...units, ...effects], ({ message }) => message);
}

/** Returns what keeps a run without any remainder from being `back`. */
function openQuestions({ run, end }: Ended, control: Aftermath): Doubt[] {
  const doubts = [...end.doubts, ...run.doubts].filter((one) => !hasDoubt(control.doubts, one));
  if (end.backends.length < control.backends.length)
    doubts.push(
      skipped("a backend was silent at the end, but each gets few requests", "use a higher --rate"),
    );
  if (!control.isNoisy && endsTooSoon(run))
    doubts.push(skipped("a request failed just before the end", "use a longer --duration"));
  return doubts;
}

/** Returns what keeps a remainder from being certain. */
function excuses({ retyped, unproven }: Ended, control: Aftermath, [first]: readonly Remainder[]): Doubt[] {
  if (control.isDown) return [skipped("requests fail without any failure", "repair that first")];
  if (first === undefined || retyped.length === 0) return [...unproven];
  const what = `after a boot that repeated ${linesText(retyped)} of the lab file: ${first.message}`;
  return [skipped(what, "put those commands into an enabled unit, as the real machine must"), ...unproven];
}

/** Returns the time from which no request fails, and as many backends answer as in the control. */
function returnMs({ run, endMs }: Ended, control: Aftermath): number {
  const outage = run.outages.findLast(({ startMs }) => !control.isNoisy || startMs <= endMs + RECOVERY_MS);
  const workingMs = Math.max(endMs, outage?.endMs ?? 0);
  // A task can still answer in the second in which its daemon is told to restart.
  const fromMs = Math.max(workingMs, endMs + 1);
  const firsts = answersFrom(run, fromMs)
    .map(({ atMs }) => atMs)
    .sort((a, b) => a - b);
  const allMs = firsts[control.backends.length - 1] ?? 0;
  return allMs > fromMs + control.silenceMs ? allMs : workingMs;
}

function labLines({ commands, durationNs }: LoadPlan): string[] {
  return commands.flatMap(({ atNs, machine, text }, i) => {
    const pauseNs = (commands[i + 1]?.atNs ?? durationNs) - atNs;
    return [`${machine}$ ${text}`, ...(pauseNs > 0 ? [`lab$ wait ${pauseNs / SEC}s`] : [])];
  });
}

/** Adds `recovery` to a run, and makes a lasting fault fail it. */
export function withRecovery(ended: Ended, control: Aftermath): LoadResult & { recovery: Recovery } {
  const { plan, run, end, endMs, retyped } = ended;
  const remains = remainsOf(end, control);
  const added = [
    ...excuses(ended, control, remains),
    ...(remains.length > 0 ? [] : openQuestions(ended, control)),
  ];
  const state = added.length > 0 ? "undecided" : remains.length > 0 ? "lost" : "back";
  const { code, machine } = remains.find((one) => one.code !== undefined) ?? {};
  const recovery: Recovery = {
    state,
    endMs,
    afterMs: state === "back" ? returnMs(ended, control) - endMs : null,
    remains: remains.map(({ message }) => message),
    cause: code === undefined ? null : { code, machine: machine! },
    retyped,
    lines: labLines(plan),
  };
  // A unit that fails to start is the finding, and no mistake in a command of the user.
  const own = run.doubts.filter(
    (one) => state !== "lost" || one.kind !== "failed" || hasDoubt(control.doubts, one),
  );
  const { verdict } = judge(run.verdict === "false" || state === "lost", [...(run.ok ? [] : own), ...added]);
  return {
    ...run,
    recovery,
    verdict,
    doubts: judge(false, [...own, ...added]).doubts,
    ok: verdict === "true",
  };
}
