/** Runs compound commands (POSIX XCU 2.9.4 and bash's extensions): loops, branches and groups. */

import type { Coroutine } from "../../../host/process.ts";
import { UsageError } from "../../../util/errors.ts";
import { CountError, LimitError } from "../../command/limits.ts";
import { patternMatches } from "../../text/pattern.ts";
import { during, type LoopKind, type RunningLoop } from "../runtime/activity.ts";
import { ShellFlow } from "../runtime/context.ts";
import { LoopProgress, MAX_ITERATIONS } from "../runtime/loop-progress.ts";
import { FileSink, type Io } from "../runtime/streams.ts";
import { followedBy } from "../runtime/upcoming.ts";
import type { Command, Script, SimpleCommand, Word } from "../syntax/ast.ts";
import { evaluateCondition } from "./conditions.ts";
import { loopKind, type OpenLoop } from "./loop-kind.ts";
import { pollingPause } from "./polling.ts";
import type { Shell } from "./shell.ts";

type Compound = Exclude<Command, SimpleCommand>;

export function* runCompound(shell: Shell, command: Compound, io: Io): Coroutine<number> {
  switch (command.kind) {
    case "for":
      return yield* forLoop(shell, command, io);
    case "select":
      return yield* selectLoop(shell, command, io);
    case "cfor":
    case "while":
      return yield* openLoop(shell, command, io);
    case "if":
      for (const branch of command.branches)
        if (yield* followedBy(shell, branch.body.lists, shell.test(branch.condition, io)))
          return yield* shell.script(branch.body, io);
      // In the else branch, `$?` is the status of the condition.
      if (command.otherwise !== null) return yield* shell.script(command.otherwise, io);
      shell.state.status = 0;
      return 0;
    case "case":
      return yield* caseCommand(shell, command, io);
    case "group":
      return yield* command.subshell ? inSubshell(shell, command.body, io) : shell.script(command.body, io);
    case "function":
      shell.state.defineFunction(command.name, command);
      return 0;
    case "condition":
      return (yield* evaluateCondition(shell, command.test)) ? 0 : 1;
    case "arithmetic":
      return (yield* arithmeticCommand(shell, command.text)) === 0n ? 1 : 0;
  }
}

/** Evaluates `((…))`. Errors are attributed to the `((` command. */
function* arithmeticCommand(shell: Shell, word: Word): Coroutine<bigint> {
  const text = yield* shell.expander.text(word);
  shell.trace(`((${text}))`.replace(/^\(\((?! )(.*)\)\)$/s, "(( $1 ))"));
  try {
    const value = shell.state.number(text);
    shell.state.noteComparison("((", value);
    return value;
  } catch (error) {
    if (!(error instanceof UsageError) || error instanceof LimitError) throw error;
    throw new UsageError(error.message.replace(/^bash: /, "bash: ((: "), error.status);
  }
}

type Loop<Kind> = Extract<Compound, { kind: Kind }>;

function* wordsOf(
  { state, expander }: Shell,
  { words }: Loop<"for" | "select">,
): Coroutine<readonly string[]> {
  return words === null ? state.positional.slice(1) : yield* expander.words(words);
}

function* forLoop(shell: Shell, command: Loop<"for">, io: Io): Coroutine<number> {
  const { state } = shell;
  const words = yield* wordsOf(shell, command);
  const head = state.position.command;
  state.status = 0;
  for (const [at, word] of words.entries()) {
    state.position.command = head;
    shell.trace(command.head);
    state.set(command.name, word);
    const repeated = at < words.length - 1 ? command.body.lists : [];
    if (!(yield* followedBy(shell, repeated, runIteration(shell, command.body, io)))) break;
  }
  return state.status;
}

/** Prints a menu on standard error and runs the body for each line of input. */
function* selectLoop(shell: Shell, command: Loop<"select">, io: Io): Coroutine<number> {
  const { state } = shell;
  const words = yield* wordsOf(shell, command);
  if (words.length === 0) return 0;
  const menu = words
    .map((word, i) => `${String(i + 1).padStart(String(words.length).length)}) ${word}\n`)
    .join("");
  state.status = 0;
  for (let isNew = true; ;) {
    io.err.write((isNew ? menu : "") + (state.get("PS3") ?? "#? "));
    const line = yield* io.input.until("\n");
    if (line === null) {
      io.out.write("\n");
      return 1;
    }
    state.set("REPLY", line.text);
    isNew = line.text.trim() === "";
    if (isNew) continue;
    state.set(command.name, words[Number(line.text) - 1] ?? "");
    if (!(yield* runIteration(shell, command.body, io))) return state.status;
  }
}

function* openLoop(shell: Shell, command: OpenLoop, io: Io): Coroutine<number> {
  const { state, process } = shell;
  let kind: LoopKind | undefined;
  const loop: RunningLoop = {
    kind: "loop",
    passage: state.position.command,
    isInJob: state.isJob,
    progress: new LoopProgress(),
    classify: () => (kind ??= loopKind(command, state)),
  };
  const outer = state.loop;
  state.loop = loop.progress;
  try {
    return yield* during(
      process,
      loop,
      command.kind === "cfor" ? cFor(shell, command, io, loop) : whileLoop(shell, command, io, loop),
    );
  } finally {
    state.loop = outer;
  }
}

function* cFor(shell: Shell, command: Loop<"cfor">, io: Io, loop: RunningLoop): Coroutine<number> {
  const { state } = shell;
  const value = function* (word: Word): Coroutine<bigint> {
    const isEmpty = word.parts.every((part) => part.kind === "text" && part.text.trim() === "");
    return isEmpty ? 1n : yield* arithmeticCommand(shell, word);
  };
  yield* value(command.start);
  state.status = 0;
  const pause = pollingPause(shell, command.test, command.body, io, loop);
  while ((yield* value(command.test)) !== 0n) {
    countIteration(shell, loop);
    yield* pause();
    if (!(yield* runIteration(shell, command.body, io))) break;
    yield* value(command.step);
  }
  return state.status;
}

function* whileLoop(shell: Shell, command: Loop<"while">, io: Io, loop: RunningLoop): Coroutine<number> {
  let status = 0;
  const pause = pollingPause(shell, command.condition, command.body, io, loop);
  for (;;) {
    countIteration(shell, loop);
    yield* pause();
    let continues: boolean;
    try {
      continues = (yield* shell.test(command.condition, io)) !== command.until;
    } catch (flow) {
      if (endsLoop(shell, flow)) return 0;
      continue;
    }
    if (!continues) return status;
    if (!(yield* runIteration(shell, command.body, io))) return 0;
    status = shell.state.status;
  }
}

function countIteration({ state }: Shell, loop: RunningLoop): void {
  loop.progress.startIteration();
  if (loop.progress.iterations <= MAX_ITERATIONS) return;
  state.position.command = loop.passage;
  const what = `a loop of more than ${MAX_ITERATIONS} iterations`;
  throw new CountError(what, `bash: ${what} was stopped`);
}

/** Runs one iteration. Returns false after `break`. */
function* runIteration(shell: Shell, body: Script, io: Io): Coroutine<boolean> {
  try {
    yield* shell.script(body, io);
  } catch (flow) {
    return !endsLoop(shell, flow);
  }
  return true;
}

/**
 * Handles `break` and `continue`, and reports whether this loop ends. Rethrows those that target an outer
 * loop.
 */
function endsLoop(shell: Shell, flow: unknown): boolean {
  if (!(flow instanceof ShellFlow) || flow.kind === "exit" || flow.kind === "return") throw flow;
  shell.state.status = 0;
  if (flow.levels > 1) throw new ShellFlow(flow.kind, 0, flow.levels - 1);
  return flow.kind === "break";
}

function* caseCommand(shell: Shell, command: Loop<"case">, io: Io): Coroutine<number> {
  shell.trace(command.head);
  const text = yield* shell.expander.text(command.word);
  let status = 0;
  let falls = false;
  for (const { patterns, body, end } of command.branches) {
    let chosen = falls;
    const ignoresCase = shell.state.shellOptions.has("nocasematch");
    for (const pattern of patterns)
      chosen ||= patternMatches(yield* shell.expander.pattern(pattern), text, ignoresCase);
    if (!chosen) continue;
    shell.state.status = 0;
    status = yield* shell.script(body, io);
    if (end === ";;") return status;
    falls = end === ";&";
  }
  return status;
}

/** Runs a subshell and then closes the files that it opened with `exec`. */
function* inSubshell(shell: Shell, body: Script, io: Io): Coroutine<number> {
  const own = { ...io };
  try {
    return yield* shell.subshell().run(body, own);
  } finally {
    for (const [fd, stream] of own.more ?? [])
      if (stream instanceof FileSink && io.more?.get(fd) !== stream) stream.isClosed = true;
  }
}
