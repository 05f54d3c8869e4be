/** Finds the line of a script after which a patch adds commands. They must not run for the script's other subcommands. */

import type { Passage } from "../../engine/core/provenance.ts";
import type { AndOr, Command, Script } from "../../userland/shell/syntax/ast.ts";
import { parseProgram } from "../../userland/shell/syntax/parser.ts";

const commandAt = ({ lists }: Script, line: number): Command | undefined =>
  lists.find((one) => one.line >= line)?.items[0].pipeline.commands[0];

const listEnding = (script: Script | undefined, line: number): AndOr | undefined =>
  script?.lists.find((one) => one.endsLine && one.line >= line);

/** Returns the body of the function around a line, or else the script. */
function bodyAt(script: Script, line: number): Script {
  const command = commandAt(script, line);
  return command?.kind === "function" && command.body.kind === "group" ? command.body.body : script;
}

function branchAt(command: Command | undefined, line: number): Script | undefined {
  if (command?.kind !== "case" && command?.kind !== "if") return undefined;
  const bodies = command.branches.map(({ body }) => body);
  if (command.kind === "if" && command.otherwise !== null) bodies.push(command.otherwise);
  return bodies.find((body) => commandAt(body, line) !== undefined);
}

/** `calls` has the line at the top level, and then that in each called function. */
function lastList(script: Script, calls: readonly number[]): AndOr | undefined {
  const commands = calls.map((line) => commandAt(bodyAt(script, line), line));
  // A script chooses its subcommand at the top level, or with a `case` in its main function.
  const depth = commands[0]?.kind === "simple" && commands[1]?.kind === "case" ? 1 : 0;
  const [line, called] = calls.slice(depth);
  const inBranch = listEnding(branchAt(commands[depth], line), line);
  if (inBranch !== undefined) return inBranch;
  if (commands[depth]?.kind !== "case") return listEnding(script, line);
  // A branch such as `up) set_up ;;` has no room for a line.
  return called === undefined ? undefined : listEnding(bodyAt(script, called), called);
}

/** Returns a line from 1 that follows the command `latest`, or undefined if none is safe. `text` has LF line ends. */
export function lineAfter(file: string, text: string, latest: Passage): number | undefined {
  const calls: number[] = [];
  for (let call: Passage | null = latest; call !== null; call = call.caller)
    if (call.file === file) calls.unshift(call.last);
  const list = lastList(parseProgram(`${text}\n`, "bash").script, calls);
  return (
    list &&
    text
      .slice(0, list.readTo ?? undefined)
      .trimEnd()
      .split("\n").length
  );
}
