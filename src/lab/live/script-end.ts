/** Decides whether a script that is still running has finished its work, or will never end. */

import type { Passage } from "../../engine/core/provenance.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { Process } from "../../host/process.ts";
import { LimitError } from "../../userland/command/limits.ts";
import {
  type Activity,
  activitiesOf,
  exceededIterations,
  type RunningLoop,
} from "../../userland/shell/runtime/activity.ts";
import { type Invocation, roleOf } from "../../userland/shell/runtime/program-roles.ts";
import { shellStateOf, sleepers, upcomingPrograms } from "../../userland/shell/runtime/upcoming.ts";
import type { Lab } from "../lab.ts";
import { SCRIPT_HOST } from "../sender.ts";
import { type Doubt, skipped } from "../verdict.ts";
import { IDLE_NS, isPassive } from "./endless.ts";
import { NETWORK_TOOLS } from "./failed-step.ts";
import { precedesTeardown } from "./teardown.ts";
import { COMMAND_LIMIT_HOURS, COMMAND_LIMIT_NS, type Watcher } from "./terminal.ts";

const loopsOf = (process: Process): RunningLoop[] =>
  activitiesOf(process).filter((one) => one.kind === "loop");

const childrenOf = (process: Process): Process[] =>
  process.machine.processes.filter(({ parent, exitStatus }) => parent === process && exitStatus === null);

const isYoung = ({ machine, startedNs }: Process): boolean => machine.kernel.sim.now - startedNs < IDLE_NS;

function sleepsForever(one: Activity): boolean {
  if (one.kind === "loop") return one.classify() === "idle";
  if (one.kind !== "pipeline") return one.kind === "sleep" && one.durationNs >= COMMAND_LIMIT_NS;
  // A reader such as `head` soon ends even a `ping`.
  const [source] = one.writers;
  return (
    source?.exitStatus === null && !isYoung(source) && awaitedLoops(source).length === 0 && isSettled(source)
  );
}

/** Reports whether a job has no end, and nothing left to set up. */
function isSettled(process: Process): boolean {
  if (process.comm === "timeout") return false;
  const repeats = loopsOf(process).some(
    (loop) => loop.progress.iterations > 1 && loop.classify() === "endless",
  );
  if (repeats || activitiesOf(process).some(sleepsForever)) return true;
  if (sleepers.has(process)) return false;
  const children = childrenOf(process);
  return children.length > 0 ? children.every(isSettled) : isPassive(process);
}

/** Returns the loops for which a process waits, including those in its pipelines. */
const awaitedLoops = (process: Process): RunningLoop[] =>
  process.comm === "timeout"
    ? []
    : [...loopsOf(process).filter(({ isInJob }) => !isInJob), ...childrenOf(process).flatMap(awaitedLoops)];

function stop(what: string, activity: Activity | undefined): never {
  throw Object.assign(new LimitError(what), { passage: activity?.passage ?? null });
}

function checkLoop(loop: RunningLoop): void {
  const limit = exceededIterations(loop);
  if (limit !== null) stop(`this loop has not ended after ${limit} iterations`, loop);
}

/** Returns the wait from which the foreground will not return. */
function finalWait(foreground: readonly Process[], isLast: boolean): Activity | undefined {
  if (foreground.some(({ comm }) => comm === "timeout")) return undefined;
  const activities = foreground.flatMap(activitiesOf);
  const forever = activities.find(sleepsForever);
  const wait = forever ?? activities.find(({ kind }) => kind === "wait");
  if (wait === undefined) return undefined;
  if (isLast) return forever ?? (activities.length === 1 ? wait : undefined);
  const own = wait.kind === "pipeline" ? [...foreground, ...wait.writers] : foreground;
  const jobs = foreground.flatMap(childrenOf).filter((one) => !own.includes(one));
  // A server can have a timeout of its own, after which the script goes on.
  const mayGoOn = forever === undefined && foreground.flatMap(upcomingPrograms).length > 0;
  const isOwnSleep = (job: Process): boolean => wait.kind === "loop" && job.argv?.[0] === "sleep";
  return jobs.every((job) => isOwnSleep(job) || (isSettled(job) && !(mayGoOn && isYoung(job))))
    ? wait
    : undefined;
}

const placeText = (passage?: Passage | null): string => (passage ? `${passage.file}:${passage.first}: ` : "");

/** What follows a final wait should only clean up. */
function unreachedDoubts(foreground: readonly Process[], { passage }: Activity): Doubt[] {
  const setsUp = (one: Invocation): boolean =>
    NETWORK_TOOLS.test(one.name) && roleOf(one) === "change" && !one.args.includes("down");
  const next = foreground.flatMap(upcomingPrograms).find((one) => roleOf(one) === "client" || setsUp(one));
  if (next === undefined || precedesTeardown(foreground, "Ctrl-D")) return [];
  return [
    skipped(
      `${placeText(passage)}the script waits here forever, so a later \`${next.name}\` does not run`,
      "move the wait to the end of the script",
    ),
  ];
}

const passageOf = (foreground: readonly Process[]): Passage | undefined =>
  foreground.flatMap((one) => shellStateOf(one)?.position.command ?? []).at(-1);

/** A server such as `nc -l` ends with its first client, and the real script then goes on. */
function serverDoubts(foreground: readonly Process[]): Doubt[] {
  const next = foreground
    .flatMap(upcomingPrograms)
    .find((one) => NETWORK_TOOLS.test(one.name) && ["change", "removal"].includes(roleOf(one)));
  if (next === undefined || precedesTeardown(foreground, "Enter")) return [];
  const what = `${placeText(passageOf(foreground))}a server runs in the foreground, so a later \`${next.name}\` has not run`;
  return [skipped(what, "append `&` to the server, or remove what follows it")];
}

/** Returns the watcher of a script. It throws LimitError for a script that keeps working without an end. */
export const scriptWatcher = ({ notes }: Lab): Watcher => ({
  withholds(foreground, key) {
    if (foreground.flatMap(loopsOf).length > 0 || !precedesTeardown(foreground, key)) return false;
    notes.add(
      `${placeText(passageOf(foreground))}the script waits here for ${key}, so its teardown has not run`,
    );
    return true;
  },
  onServer: (foreground) => notes.failSteps(serverDoubts(foreground)),
  onlyWaits(foreground, isLast) {
    const wait = finalWait(foreground, isLast);
    if (wait !== undefined) {
      notes.failSteps(unreachedDoubts(foreground, wait));
      return true;
    }
    const loops = foreground.slice(0, 1).flatMap(awaitedLoops);
    for (const loop of loops) checkLoop(loop);
    if (isLast)
      stop(
        `the script has not ended after ${COMMAND_LIMIT_HOURS} hours of virtual time`,
        loops.toSorted((a, b) => b.progress.iterations - a.progress.iterations)[0] ??
          foreground.flatMap(activitiesOf).at(-1),
      );
    return false;
  },
});

/** Duplicate address detection takes up to 2 s after a link has its carrier. */
const DETECTION_NS = 3 * SEC;

/** Waits until the IPv6 addresses of a script are usable, as they are when its user types the next command. */
export function awaitAddresses(lab: Lab): void {
  if (lab.machine(SCRIPT_HOST).hostNs.ipv6 !== null) lab.wait(DETECTION_NS);
}
