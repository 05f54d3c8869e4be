/** Finds the lines of a tutorial that change the network, but stand in a form of block that is not read as commands. */

import { TOOLS } from "../../userland/registry.ts";
import { plannedInText } from "../../userland/shell/runtime/planned-programs.ts";
import { roleOf } from "../../userland/shell/runtime/program-roles.ts";
import { NETWORK_TOOLS } from "../live/failed-step.ts";
import type { LabFile } from "./parse.ts";
import { commandAfterUnknownPrompt, namedPrompt, startsCommand } from "./prompt.ts";

/** The marks of quotes and lists, and the tags of HTML, Jekyll and Hugo. */
const MARKS = /^(?:[\s>]|(?:[-*+]|\d+[.)])\s)+|<\/?\w[^<>]*>|\{[{%][^{}]*[%}]\}/g;
/** A command can stand by mistake in the place of a block's language and its attributes. */
const OPENING_FENCE = /^`{3,}(?=[^`=]*$)/;
/** Code in backticks, if no sentence goes on after it. */
const SPAN = /^(`+)([^`]+)\1\W*$/;
/** Many tools are named by a word, with which a line of prose can start too. Prose lacks these arguments. */
const ARGUMENT = /^--?[A-Za-z]|\w=/;
const VERB =
  /^(?:add|addbr|addif|del|delete|set|insert|replace|flush|up|down|allow|deny|reject|enable|start|stop)$/;
const ENDS_SENTENCE = /[a-z][.:,?!]$/;
const WRITES_SYSCTL = /(?:>|\btee) *\/proc\/sys\/net\//;
/** A command shows what it is within this many characters. A line can hold a whole image. */
const MAX_CHARACTERS = 1000;
/** In code, so many words can precede a command: a wrapper with its options, a line number, or an unknown prompt. */
const MAX_LEADING_WORDS = 4;
/** Any program can stand behind a variable, so it is judged as `ip` would be. */
const VARIABLE = /^"?\$\{?[A-Za-z_]\w*\}?"?(?= )/;
/** A tool's name can also start a heading of its output, or its version. */
const HAS_OPERANDS = /^\S+ (?:\S+ )*<|^\S+(?: [^\s(]\S*){2,}$/;

const changesIn = (typed: string) =>
  // One line of a longer command need not be valid by itself.
  [typed, typed.replace(/[^\w .=/-].*/, "")]
    .flatMap(plannedInText)
    .filter((program) => ["change", "removal"].includes(roleOf(program)));

function changesNetwork(line: string): boolean {
  const bare = line.slice(0, MAX_CHARACTERS).replace(MARKS, "").replace(OPENING_FENCE, "").trim();
  const code = SPAN.exec(bare)?.[2] ?? bare;
  const typed = namedPrompt(code)?.text ?? commandAfterUnknownPrompt(code) ?? code;
  if (!startsCommand(typed)) return false;
  if (WRITES_SYSCTL.test(typed)) return true;
  return changesIn(typed).some(
    ({ name, args }) =>
      (TOOLS.has(name) || /tables$|^firewall-cmd$/.test(name)) &&
      (args.some((arg) => ARGUMENT.test(arg)) ||
        (args.slice(0, 2).some((arg) => VERB.test(arg)) && !ENDS_SENTENCE.test(typed))),
  );
}

/** A line of code is no prose, so its command needs no telling argument, and need not come first. */
function codeChangesNetwork(line: string): boolean {
  const code = line
    .normalize("NFKC")
    .replace(/\p{Cf}/gu, "")
    .replace(MARKS, "")
    .trim();
  const words = code.split(/\s+/);
  const starts = words.slice(0, MAX_LEADING_WORDS + 1).map((_, i) => words.slice(i).join(" "));
  if (starts.some((text) => changesNetwork(text.replace(VARIABLE, "ip")))) return true;
  return HAS_OPERANDS.test(code) && changesIn(code).some(({ name }) => NETWORK_TOOLS.test(name));
}

/** Returns a line with those that continue it. */
function joinedLine(lines: readonly string[], first: number): string {
  let text = lines[first];
  for (let i = first + 1; text.endsWith("\\") && i < lines.length && text.length < MAX_CHARACTERS; i++)
    text = `${text.slice(0, -1)} ${lines[i].replace(/^[\s>]+/, "")}`;
  return text.slice(0, MAX_CHARACTERS);
}

/** Returns the number of the first line in each run of such lines. */
export function strayLines({ source: { lines }, isRead, isCode }: LabFile): number[] {
  const isStray = lines.map((line, i) => {
    if (isRead[i]) return false;
    const joined = joinedLine(lines, i);
    return (
      changesNetwork(joined) || (isCode[i] && !/^\s*(?:#|\/\/)/.test(line) && codeChangesNetwork(joined))
    );
  });
  return [...isStray.keys()].filter((i) => isStray[i] && !isStray[i - 1]).map((i) => i + 1);
}
