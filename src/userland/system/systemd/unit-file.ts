/** The syntax of unit files (systemd.syntax(7)) and of their command lines (systemd.service(5)). */

import { MS, SEC } from "../../../engine/sim/sim.ts";

export interface Assignment {
  /** `Section.Key`. The section is empty before the first header. */
  readonly key: string;
  readonly value: string;
  /** The user's file, or null in the text of a package. */
  readonly path: string | null;
}

/** The key that stands for a section header with which systemd rejects the whole file. */
export const BAD_HEADER = "[";

/** Joins continued lines, and drops comments, which may also stand between the parts of a line. */
function logicalLines(text: string): string[] {
  const lines = [""];
  for (const raw of text.split(/\r?\n/)) {
    if (/^\s*[#;]/.test(raw)) continue;
    const isContinued = /(?<!\\)(?:\\\\)*\\$/.test(raw);
    lines[lines.length - 1] += isContinued ? `${raw.slice(0, -1)} ` : raw;
    if (!isContinued) lines.push("");
  }
  return lines.map((line) => line.trim());
}

/** Returns the assignments of a file. Like systemd, it skips other lines, and names that start with `X-`. */
export function parseUnitFile(text: string, path: string | null): Assignment[] {
  let section = "";
  return logicalLines(text).flatMap((line) => {
    if (/^\[.*[^\]]$/.test(line)) return { key: BAD_HEADER, value: line, path };
    section = /^\[(.*)\]$/.exec(line)?.[1] ?? section;
    const [, name, value] = /^([^=\s]+)\s*=\s*(.*)$/.exec(line) ?? [];
    if (name === undefined || name.startsWith("X-") || section.startsWith("X-")) return [];
    return { key: `${section}.${name}`, value, path };
  });
}

export interface CommandLine {
  readonly argv: readonly string[];
  /** The prefix `-`. */
  readonly mayFail: boolean;
  /** False after the prefix `:`. */
  readonly hasVariables: boolean;
}

const ESCAPES: Readonly<Record<string, string>> = { n: "\n", t: "\t", r: "\r", s: " " };
const WORD = /(?:\\.|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[^\s"'\\])+/g;

const unescaped = (text: string): string =>
  text.replace(/\\(?:x([\da-f]{2})|([ntrs\\"']))/g, (_, hex, letter) =>
    hex === undefined ? (ESCAPES[letter] ?? letter) : String.fromCharCode(Number.parseInt(hex, 16)),
  );

const unquoted = (word: string): string =>
  word === "\\;"
    ? ";"
    : unescaped(word.replace(/\\.|"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'/g, (all, a, b) => a ?? b ?? all));

const splitWords = (text: string): string[] => (text.match(WORD) ?? []).map(unquoted);

/** Parses the value of `Environment=`. Like systemd, it skips a word that is no assignment. */
export const parseVariables = (value: string): [name: string, value: string][] =>
  splitWords(value).flatMap((word) => {
    const [, name, text] = /^([a-z_]\w*)=(.*)$/is.exec(word) ?? [];
    return name === undefined ? [] : [[name, text]];
  });

const QUOTED = /"((?:\\.|[^"\\])*)"[ \t]*|'([^']*)'[ \t]*/gs;
const FILE_VARIABLE = new RegExp(
  String.raw`^[ \t]*(?<name>[a-z_]\w*)[ \t]*=[ \t]*(?<quoted>(?:${QUOTED.source})*)(?<rest>(?:\\.|[^\n\\])*)`,
  "gims",
);

/** Parses the file of `EnvironmentFile=`. It has a shell's quotes at the start of a value, but no expansions. */
export function parseVariableFile(text: string): [name: string, value: string][] {
  const plain = (part: string, escapes: RegExp): string =>
    part.replace(escapes, (_, letter) => (letter === "\n" ? "" : letter));
  return [...text.matchAll(FILE_VARIABLE)].map(({ groups }) => {
    const { name, quoted, rest } = groups!;
    const start = quoted.replace(QUOTED, (_, double, single) => single ?? plain(double, /\\(["\\`$\n])/g));
    return [name, start + plain(rest.trimEnd(), /\\(.)/gs)];
  });
}

/** Splits the value of a key such as `ExecStart` into its commands. Returns the error if systemd rejects it. */
export function parseCommands(value: string): CommandLine[] | string {
  // systemd only skips a line whose first word is unbalanced.
  if (value.replace(WORD, "").trim() !== "")
    return /^\S*["']/.test(value) && !/^(["']).*?\1\s/.test(value) ? [] : "a command has unbalanced quotes";
  const groups: string[][] = [[]];
  for (const word of value.match(WORD) ?? [])
    if (word === ";") groups.push([]);
    else groups.at(-1)!.push(unquoted(word));
  const commands = groups
    .filter((words) => words.length > 0)
    .map(([first, ...args]) => {
      const [, prefix, program] = /^([-@:+!]*)(.*)$/s.exec(first)!;
      // After `@`, the second word is only the name of the process.
      const argv = [program, ...args.slice(prefix.includes("@") ? 1 : 0)];
      return { argv, mayFail: prefix.includes("-"), hasVariables: !prefix.includes(":") };
    });
  const relative = commands.find(({ argv: [program] }) => !/^(?:\/.*[^/]|[^/]+)$/.test(program));
  return relative === undefined ? commands : `${relative.argv[0]} is neither a name nor an absolute path`;
}

/** Replaces `${NAME}` in each argument, and an argument `$NAME` by the words of its value. */
export function expandedWords(
  { argv: [program, ...args], hasVariables }: CommandLine,
  env: ReadonlyMap<string, string>,
): string[] {
  const expand = (word: string): string[] =>
    /^\$\w+$/.test(word)
      ? splitWords(env.get(word.slice(1)) ?? "")
      : [
          word.replace(/\$\$|\$\{([^}:]*)\}/g, (_, name) =>
            name === undefined ? "$" : (env.get(name) ?? ""),
          ),
        ];
  return [program, ...(hasVariables ? args.flatMap(expand) : args)];
}

/** Returns undefined for a value that is no boolean, which systemd ignores. */
export function parseFlag(value = ""): boolean | undefined {
  if (/^(?:1|y|yes|t|true|on)$/i.test(value)) return true;
  return /^(?:0|n|no|f|false|off)$/i.test(value) ? false : undefined;
}

const SPANS = [
  [/^(?:ms|msec)$/, MS],
  [/^(?:|s|sec|seconds?)$/, SEC],
  [/^(?:m|min|minutes?)$/, 60 * SEC],
  [/^(?:h|hr|hours?)$/, 3600 * SEC],
] as const;

/** Parses a time limit such as `1min 30s` into ns. 0 and other units mean no limit. */
export function parseLimit(value: string): number {
  const parts = [...value.matchAll(/([\d.]+)\s*([a-z]*)/g)].map(
    ([, count, unit]) => Number(count) * (SPANS.find(([name]) => name.test(unit))?.[1] ?? Infinity),
  );
  return parts.reduce((sum, ns) => sum + ns, 0) || Infinity;
}
