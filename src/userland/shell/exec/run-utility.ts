/** Runs a text utility, either on its complete input or incrementally as input arrives. */

import { unixSeconds } from "../../../engine/sim/wall-clock.ts";
import type { Coroutine } from "../../../host/process.ts";
import { SysError, strerror, UsageError } from "../../../util/errors.ts";
import { CHUNK_BYTES, CountError, INFINITE_FILE_BYTES, LimitError } from "../../command/limits.ts";
import { Stdio } from "../../command/stdio.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { STREAMS, writesEndlessly } from "../../text/streams.ts";
import type { Streaming, Utility, UtilityContext } from "../../text/utility.ts";
import { bufferingOf } from "../runtime/buffering.ts";
import { isBusybox, type RunningShell } from "../runtime/context.ts";
import { isOwnInput, writeNamed } from "../runtime/descriptor-files.ts";
import { drained, Pipe } from "../runtime/pipe.ts";
import { isSet } from "../runtime/state.ts";
import { InputPending, type Io, underlyingSink, WholeInput } from "../runtime/streams.ts";
import { CalledCommands, CommandPending } from "./called-commands.ts";

/** Runs a utility and returns its exit status. */
export function* runUtility(
  shell: RunningShell,
  name: string,
  utility: Utility,
  argv: readonly string[],
  io: Io,
): Coroutine<number> {
  const whole = new WholeInput(io.input);
  const commands = new CalledCommands(shell, io.err);
  const stdio = new Stdio(bufferingOf(shell, name, argv, io.out), (text) => io.out.write(text));
  let result: ToolOutput;
  try {
    const context = utilityContext(shell, io, whole, commands);
    const piped = writesEndlessly(name, argv)
      ? underlyingSink(io.out) instanceof Pipe
      : io.input.readable !== null || io.input.isInfinite;
    const stream = piped ? STREAMS.get(name)?.(argv, context) : undefined;
    result = stream
      ? yield* streamed(stream, io, stdio)
      : yield* withInput(whole, commands, () => utility(argv, context));
  } catch (error) {
    result = errorOutput(shell, name, error);
  }
  stdio.print(result.stdout);
  stdio.flush();
  io.err.write(result.stderr);
  return result.status;
}

function utilityContext(
  shell: RunningShell,
  io: Io,
  whole: WholeInput,
  commands: CalledCommands,
): UtilityContext {
  return {
    run: (command, input) => commands.result(command, input),
    contentsOf: (path) => commands.contentsOf(path),
    get stdin() {
      return whole.get();
    },
    read: (path) =>
      path === "-" || isOwnInput(path) ? whole.get() : commands.once(() => shell.fileView.read(path)),
    write: (path, text) => commands.once(() => writeNamed(path, text, io, shell)),
    kind: (path) => shell.fileView.kind(path),
    mtimeNs: (path) => shell.fileView.mtimeNs(path),
    mode: (path) => shell.fileView.mode(path),
    linkTo: (path) => shell.fileView.linkTo(path),
    filesUnder: (dir) => filesBelow(shell, dir),
    isBusybox: isBusybox(shell.context),
    dialect: shell.state.dialect,
    onCompare: (operator, difference) => shell.state.noteComparison(operator, difference),
    isSet: (name) => isSet(shell.state, name),
    get env() {
      return shell.state.environment();
    },
    get epochSeconds() {
      return unixSeconds(shell.context.machine.kernel.sim);
    },
  };
}

function filesBelow({ fileView }: RunningShell, dir: string): string[] {
  const start = dir.replace(/(?!^)\/$/, "");
  return fileView
    .glob(`${start}/*`.replace("//", "/"))
    .flatMap((name) =>
      fileView.kind(name) === "directory" ? filesBelow({ fileView } as RunningShell, name) : [name],
    );
}

/** Converts a usage or system error to the utility's output. Rethrows other errors. */
function errorOutput(shell: RunningShell, name: string, error: unknown): ToolOutput {
  if (error instanceof LimitError || error instanceof CountError) throw error;
  if (error instanceof UsageError) {
    shell.context.onUsageError?.(error.message);
    const stderr = `${error.message.replace(/^bash: /, shell.prefix())}\n`;
    return { stdout: "", stderr, status: error.status };
  }
  if (!(error instanceof SysError)) throw error;
  const stderr = `${name}: ${error.detail}: ${strerror(error.code)}\n`;
  return { stdout: "", stderr, status: name.endsWith("grep") ? 2 : 1 };
}

/** Splits an infinite file into chunks, because the utility or its reader may need only the start. */
function* chunksOf(text: string): Generator<string> {
  if (text.length !== INFINITE_FILE_BYTES) yield text;
  else for (let at = 0; at < INFINITE_FILE_BYTES; at += CHUNK_BYTES) yield text.slice(at, at + CHUNK_BYTES);
}

/** Feeds input to a streaming utility until end of file or until the utility is done. */
function* streamed(stream: Streaming, { input, out }: Io, stdio: Stdio): Coroutine<ToolOutput> {
  while (!stream.done) {
    const text = stream.infinite === true ? "" : yield* input.chunk();
    if (text === null) break;
    for (const part of chunksOf(text)) {
      if (stream.done) break;
      stdio.print(stream.feed(part));
      yield* drained(out);
    }
  }
  return stream.end();
}

/**
 * Runs a utility that needs its complete input or the output of other commands. If those are not ready, waits
 * for them and restarts the utility.
 */
function* withInput(
  whole: WholeInput,
  commands: CalledCommands,
  run: () => ToolOutput,
): Coroutine<ToolOutput> {
  for (;;)
    try {
      commands.rewind();
      return run();
    } catch (error) {
      if (error instanceof InputPending) yield* whole.fill();
      else if (error instanceof CommandPending) yield* commands.call(error);
      else throw error;
    }
}
