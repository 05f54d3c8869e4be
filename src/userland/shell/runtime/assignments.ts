/** Assignments to scalars, array elements and whole arrays (POSIX XCU 2.9.1, bash arrays). */

import { SEC } from "../../../engine/sim/sim.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { UsageError } from "../../../util/errors.ts";
import type { Assignment } from "../syntax/ast.ts";
import type { RunningShell } from "./context.ts";
import type { Expander } from "./expand.ts";
import { copyValue, type ShellState } from "./state.ts";
import { quotedWord } from "./tracing.ts";

export interface AssignmentHost {
  readonly process: Process;
  readonly state: ShellState;
  readonly expander: Expander;
  /** Traces a command for `set -x`. */
  trace(text: string): void;
}

export function* assign(assignment: Assignment, host: AssignmentHost): Coroutine<void> {
  const { state, expander, process } = host;
  const { name, index, append, value, elements } = assignment;
  if (elements === null) {
    const key = index === null ? null : yield* expander.text(index);
    const text = yield* expander.assigned(value);
    if (key !== null && state.isBadKey(name, key))
      throw new UsageError(`bash: ${assignment.target}: bad array subscript`, 1);
    host.trace(
      `${name}${key === null ? "" : `[${key}]`}${append ? "+=" : "="}${text === "" ? "" : quotedWord(text)}`,
    );
    state.set(name, text, key, append);
    if (name === "SECONDS") {
      const from = append ? state.secondsFromNs : process.machine.kernel.sim.now;
      state.secondsFromNs = from - (Number(text) || 0) * SEC;
    }
    return;
  }
  const array = new Map<string, string>();
  let next = append ? state.nextIndex(name) : 0;
  for (const element of elements) {
    if (element.index !== null) {
      const key = yield* expander.text(element.index);
      const text = yield* expander.text(element.value);
      if (state.associative.has(name)) array.set(key, text);
      else {
        next = Number(state.number(key));
        array.set(String(next++), text);
      }
    } else for (const text of yield* expander.words([element.value])) array.set(String(next++), text);
  }
  host.trace(`${name}${append ? "+=" : "="}(${[...array.values()].map(quotedWord).join(" ")})`);
  if (append) state.extendArray(name, array);
  else state.setArray(name, array);
}

/**
 * Expands an assignment argument of `local` or a similar builtin; `words` are the preceding arguments.
 * Assigns arrays immediately and returns their name. For scalars, returns `NAME=VALUE` for the builtin to
 * assign.
 */
export function* assignmentWord(
  assignment: Assignment,
  words: readonly string[],
  host: AssignmentHost,
): Coroutine<string> {
  const { name, index, append, value, elements } = assignment;
  if (elements !== null) {
    if (words[0] !== "export" && words[0] !== "readonly") host.state.makeLocal(name);
    if (words.some((word) => /^-[a-z]*A/.test(word))) host.state.associative.add(name);
    yield* assign(assignment, host);
    return name;
  }
  const key = index === null ? "" : `[${yield* host.expander.text(index)}]`;
  return `${name}${key}${append ? "+=" : "="}${yield* host.expander.assigned(value)}`;
}

/** Runs `program` with variables temporarily set and exported. */
export function* withVariables(
  shell: RunningShell,
  pairs: readonly (readonly [string, string])[],
  program: (shell: RunningShell) => Coroutine<number>,
): Coroutine<number> {
  const { variables, exported } = shell.state;
  const before = pairs.map(([name]) => ({
    name,
    value: copyValue(variables.get(name)),
    exported: exported.has(name),
  }));
  for (const [name, value] of pairs) {
    shell.state.set(name, value);
    exported.add(name);
  }
  try {
    return yield* program(shell);
  } finally {
    for (const old of before) {
      if (old.value === undefined) variables.delete(old.name);
      else variables.set(old.name, old.value);
      if (!old.exported) exported.delete(old.name);
    }
  }
}
