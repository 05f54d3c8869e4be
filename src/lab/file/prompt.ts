/**
 * Recognizes prompts: meshwire's own (`n1$ `), those of Debian and CentOS (`root@n1:~# `, `[root@n1 ~]# `),
 * container prompts (`/ # `) and bare prompts (`$ `, `# `).
 */

import { TOOLS } from "../../userland/registry.ts";
import { isKnownCommand } from "./check-commands.ts";

export type Prompt =
  | { readonly kind: "machine"; readonly name: string }
  | { readonly kind: "host"; readonly name: string; readonly user: string }
  | { readonly kind: "inner" }
  /** `mark` is "" for a command without a prompt, and `>` for a prompt that may also be a quotation. */
  | { readonly kind: "bare"; readonly mark: "$" | "#" | ">" | "" };

export interface CommandLine {
  readonly prompt: Prompt;
  readonly text: string;
  /** The offset of the text in the line. */
  readonly at: number;
}

/** Spaces of any width. Blog software often puts Unicode spaces after a prompt. */
const BLANK = "[ \\t\\u00a0\\u2000-\\u200a\\u202f\\u3000]";
const REST = `(?:${BLANK}+(.*))?$`;
const MACHINE = new RegExp(`^([A-Za-z0-9][A-Za-z0-9_.-]*)\\$${REST}`);
const DIRECTORY = "[:\\s]\\s?[~/]?[\\w./~-]*";
const HOST = new RegExp(
  `^(?:\\([\\w.-]+\\) ?)?\\[?([\\w.-]+)@([\\w-][\\w.-]*)(?:${DIRECTORY})?\\]?\\s?[$#%]${REST}`,
);
const CONTAINER_ID = "[0-9a-f]{12}";
const INNER = new RegExp(
  `^(?:(?:~|/[\\w./-]*) [#$]|(?:ba|a|z|)sh-[\\d.]+[#$]|\\[?\\w+@${CONTAINER_ID}(?:${DIRECTORY})?\\]?[#$])${REST}`,
);
const BARE = new RegExp(`^([$#])(${BLANK}*)(.*)$`);

/** Parses a line with a machine, host or container prompt. Returns null for any other line. */
export function namedPrompt(line: string): CommandLine | null {
  const inner = INNER.exec(line);
  if (inner !== null) return typed({ kind: "inner" }, line, inner[1]);
  const machine = MACHINE.exec(line);
  if (machine !== null) return typed({ kind: "machine", name: machine[1] }, line, machine[2]);
  const host = HOST.exec(line);
  return host === null ? null : typed({ kind: "host", user: host[1], name: host[2] }, line, host[3]);
}

function typed(prompt: Prompt, line: string, text: string | undefined): CommandLine {
  const at = text === undefined ? line.length + 1 : line.length - text.length;
  return { prompt, text: text ?? "", at };
}

/**
 * Parses a line with a bare `$` or `#` prompt. `#`, and `$` without a following space, count as prompts only
 * before a known command.
 */
export function barePrompt(line: string, mark: "$" | "#"): CommandLine | null {
  const found = BARE.exec(line);
  if (found === null || found[1] !== mark) return null;
  const [, , blank, text] = found;
  if (text !== "" && (mark === "#" || blank === "") && !startsCommand(text)) return null;
  return typed({ kind: "bare", mark }, line, text);
}

/** Parses a known command after `> ` or an indented `$ `. */
export function quotedPrompt(line: string): CommandLine | null {
  const text = /^(?:\s*[>%❯]|\s+\$)\s+(\S.*)$/.exec(line)?.[1];
  return text !== undefined && startsCommand(text) ? typed({ kind: "bare", mark: ">" }, line, text) : null;
}

const HISTORY = /^(?:\s*\d+[ *]\s+(?:\[?\d{4}-\d\d-\d\d[ T]\d\d:\d\d(?::\d\d)?\]?\s+)?|: \d+:\d+;)(\S.*)$/;

/**
 * Parses a line of `history` output, with an optional timestamp, or of a zsh history file. Returns null for
 * any other line.
 */
export function historyLine(line: string): CommandLine | null {
  const found = HISTORY.exec(line);
  return found === null ? null : typed({ kind: "bare", mark: "" }, line, found[1]);
}

const KEYWORDS: ReadonlySet<string> = new Set("for while until if case function { ( (( [[ !".split(" "));

/** These lines of `brctl show`, `traceroute` and `ip link` only look like commands. */
const LISTING = /^(?:bridge name\s|traceroute to |\s+link\/|\s+bridge forward_delay )/;
/** Matches the start of a command that no table of names has: a script, a function's definition, or a variable. */
const OWN_COMMAND =
  /^\s*(?:(?:\.\.?\/[\w./-]+|[\w.~/-]*\/[\w.-]+\.sh)(?:[\s;]|$)|[\w-]+ ?\(\)\s*(?:\{|$)|\$\{?[A-Za-z_]\w*\}? )/;

/** Reports whether the text starts with a known program, a script, a shell keyword or a variable assignment. */
export function startsCommand(text: string): boolean {
  if (LISTING.test(text)) return false;
  if (/^\(\w+ .*[;&|]/.test(text)) return startsCommand(text.slice(1));
  const word = /^[^\s;]+/.exec(text.trimStart())?.[0] ?? "";
  return /^[A-Za-z_]\w*=/.test(word) || KEYWORDS.has(word) || OWN_COMMAND.test(text) || isKnownCommand(word);
}

/** Reports whether a line is certainly a command: a known tool with an option, `sudo`, or a change with `ip`. */
export const isToolInvocation = (line: string): boolean =>
  (TOOLS.has(/^\S+/.exec(line)?.[0] ?? "") && /\s--?[A-Za-z]/.test(line)) ||
  /^\s*(?:[^\s#]\S* ?[#$>] +)?(?:sudo \w|ip \w+ (?:add|set|exec) )/.test(line);

/**
 * Returns the command after an unsupported prompt (`PS C:\> docker ps`, `# ip route`), or null if the line is
 * not a command.
 */
export function commandAfterUnknownPrompt(line: string): string | null {
  const found = /^\s*(?:[#$%❯]|[➜»]\s+\S+|\S+(?: \S+)?[$%#❯]|PS \S+>)\s+(\S.*)$/.exec(line);
  return found !== null && startsCommand(found[1]) ? found[1] : null;
}

/** Reports whether a command starts an interactive shell. */
export function opensShell(text: string): boolean {
  return (
    /(?:^|\s|\/)(?:ba|a|da|z|)sh\s*$/.test(text) ||
    /^(?:sudo\s+)*(?:su\b(?!.*\s-c\b)|sudo\s+-[is]\s*$)/.test(text) ||
    /\brun\b.*\s(?:-it|-ti)\b/.test(text) ||
    /^(?:docker-machine\s+)?ssh\s+(?:-[a-zA-Z]\s+\S+\s+)*[^\s-]\S*\s*$/.test(text)
  );
}
