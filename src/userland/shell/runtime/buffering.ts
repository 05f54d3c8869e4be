/** Selects the output buffering of programs (setvbuf(3), stdbuf(1)). */
import type { Buffering } from "../../command/stdio.ts";
import type { ToolContext } from "../../command/tool.ts";
import { isUnbuffered } from "../../text/streams.ts";
import type { RunningShell } from "./context.ts";
import { Pipe } from "./pipe.ts";
import { FileSink, NULL_SINK, type Sink, TextSink, underlyingSink } from "./streams.ts";

/** Returns a utility's buffering mode. `stdbuf` can override it through the environment. */
export function bufferingOf(
  shell: RunningShell,
  name: string,
  argv: readonly string[],
  out: Sink,
): Buffering {
  if (isTerminal(out) || isUnbuffered(name, argv)) return "none";
  return requestedBuffering(shell) ?? "block";
}

/** Returns the mode that `stdbuf` requested, if any. */
export function requestedBuffering({ state }: RunningShell): Buffering | undefined {
  const mode = state.get("_STDBUF_O");
  return mode === "0" ? "none" : mode === "L" ? "line" : undefined;
}

/** Reports whether a sink is a terminal rather than a pipe or file. */
export function isTerminal(sink: Sink): boolean {
  const out = underlyingSink(sink);
  return !(out === NULL_SINK || out instanceof Pipe || out instanceof TextSink || out instanceof FileSink);
}

/** A listener, such as the log of a container, keeps even what goes to /dev/null. */
export function outputKindOf(sink: Sink): ToolContext["outputKind"] {
  if (sink === NULL_SINK) return "null";
  const out = underlyingSink(sink);
  return out === NULL_SINK || out instanceof FileSink ? "file" : undefined;
}
