/** Runs source text one line at a time, as the shell reads it (POSIX XCU 2.10, bash's reader_loop). */

import type { Coroutine } from "../../../host/process.ts";
import type { Script } from "../syntax/ast.ts";
import { parseProgram } from "../syntax/parser.ts";
import { syntaxErrorText } from "../syntax/syntax-error.ts";
import type { OpenDocument } from "../syntax/word-reader.ts";
import { type RunningShell, ShellFlow } from "./context.ts";
import type { Io } from "./streams.ts";
import { pushUpcoming } from "./upcoming.ts";

/**
 * Runs a script line by line. A failed expansion aborts only its own line. `text` is the source for `set -v`.
 */
export function* runLines(shell: RunningShell, { lists }: Script, io: Io, text = ""): Coroutine<number> {
  const { state } = shell;
  let shownTo = 0;
  const show = (to: number): void => {
    if (state.options.has("v")) io.err.write(text.slice(shownTo, to).replace(/[^\n]$/, "$&\n"));
    shownTo = to;
  };
  for (let at = 0; at < lists.length;) {
    let end = at + 1;
    while (end < lists.length && !lists[end - 1].endsLine) end++;
    // Errors of a compound command report the last line read (bash's line_number).
    if (state.dialect === "bash" && state.trapped !== "error") state.line = lists[end - 1].line;
    show(lists[end - 1].readTo ?? text.length);
    const upcoming = pushUpcoming(shell, () => lists.slice(end));
    try {
      yield* shell.script({ lists: lists.slice(at, end) }, io);
    } catch (flow) {
      if (!(flow instanceof ShellFlow) || flow.kind !== "discard") throw flow;
      state.status = flow.status;
    } finally {
      upcoming.pop();
    }
    at = end;
  }
  show(text.length);
  return state.status;
}

/** Runs source text up to its end or its first syntax error. `name` prefixes the error message. */
export function* runText(shell: RunningShell, text: string, io: Io, name: string): Coroutine<number> {
  const { state } = shell;
  const { script, error, openDocument } = parseProgram(text, state.dialect);
  if (openDocument !== null) io.err.write(warning(openDocument, text, name));
  const endCall = state.position.call();
  try {
    if (script.lists.length > 0) yield* runLines(shell, script, io, text);
  } finally {
    endCall();
  }
  if (error === null) return script.lists.length === 0 ? 0 : state.status;
  io.err.write(syntaxErrorText(error, text, name, state));
  state.status = error.status;
  return error.status;
}

function warning({ line, end }: OpenDocument, text: string, name: string): string {
  const last = text.replace(/\n$/, "").split("\n").length;
  const what = `here-document at line ${line} delimited by end-of-file (wanted \`${end}')`;
  return `${name}: line ${last}: warning: ${what}\n`;
}
