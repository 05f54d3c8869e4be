/**
 * Lets virtual time pass in a loop that polls without `sleep`. Builtins and text utilities take no time, so such a
 * loop would never see a job finish or a deadline arrive. Loops that compute or copy text still take no time.
 */

import { MS } from "../../../engine/sim/sim.ts";
import { type Coroutine, sleep } from "../../../host/process.ts";
import { exceededIterations, type RunningLoop } from "../runtime/activity.ts";
import type { RunningShell } from "../runtime/context.ts";
import { Pipe } from "../runtime/pipe.ts";
import type { ShellState } from "../runtime/state.ts";
import { type Io, underlyingSink } from "../runtime/streams.ts";
import type { Script, Word } from "../syntax/ast.ts";

/** A loop is examined after this many iterations at one instant. */
const STALLED_ITERATIONS = 1000;
/** The pause is 1% of the time polled so far, within these bounds, so that a long wait needs few iterations. */
const MIN_PAUSE_NS = MS;
const MAX_PAUSE_NS = 5 * MS;

/** Words that read the clock, files or processes. */
const PROBE =
  /\b(?:date|SECONDS|EPOCH\w+|kill|jobs|pgrep|pidof|ps|cat|grep|ls|stat|mkdir|flock)\b|"-[defsrS]"/;
const LEAVES = /"(?:break|exit|return)"/;

/** Matches the syntax tree as JSON, without the text of the whole script that each command refers to. */
const mentions = (syntax: object, words: RegExp): boolean =>
  words.test(
    JSON.stringify(syntax, (key, value) => (key === "source" || key === "document" ? undefined : value)),
  );

const snapshot = ({ variables, positional }: ShellState): string =>
  JSON.stringify([variables, positional], (_, value) => (value instanceof Map ? [...value] : value));

/** Returns the coroutine that a loop runs before each iteration. */
export function pollingPause(
  shell: RunningShell,
  condition: Script | Word,
  body: Script,
  io: Io,
  loop: RunningLoop,
): () => Coroutine<void> {
  const { sim } = shell.context.machine.kernel;
  let sinceNs = sim.now;
  let stalled = 0;
  let before = "";
  let isPolling = false;
  const polls = (): boolean => {
    if (mentions(condition, /"read"/)) return false;
    if (mentions(condition, PROBE) || (mentions(body, LEAVES) && mentions(body, PROBE))) return true;
    // An endless writer ends when its reader closes the pipe.
    return !(underlyingSink(io.out) instanceof Pipe) && snapshot(shell.state) === before;
  };
  // The lab can stop a script's loop only if time passes.
  const isRunaway = (): boolean =>
    shell.state.position.isInScript &&
    !(underlyingSink(io.out) instanceof Pipe) &&
    exceededIterations(loop) !== null;
  return function* () {
    if (isPolling)
      yield* sleep(Math.min(MAX_PAUSE_NS, Math.max(MIN_PAUSE_NS, Math.floor((sim.now - sinceNs) / 100))));
    else if (sim.now !== sinceNs) {
      sinceNs = sim.now;
      stalled = 0;
    } else if (++stalled === STALLED_ITERATIONS) before = snapshot(shell.state);
    else if (stalled === STALLED_ITERATIONS + 1) isPolling = polls();
    else if (stalled % STALLED_ITERATIONS === 0) isPolling = isRunaway();
  };
}
