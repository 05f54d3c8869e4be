/** xargs of findutils 4.9: runs a command with arguments read from the input, in parallel with -P. */
import type { Coroutine } from "../../../host/process.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { Builtin } from "../runtime/builtin.ts";
import { type Child, waitChild } from "../runtime/context.ts";
import { Input } from "../runtime/streams.ts";
import { execProgram } from "./wrappers.ts";

class XargsArgs {
  perRun: number = Number.POSITIVE_INFINITY;
  /** Input lines per invocation, or 0 to count arguments instead. */
  lines: number = 0;
  placeholder: string = "";
  always: boolean = true;
  /** Item separator. "" splits at blanks and removes quotes. */
  separator: string = "";
  parallel: number = 1;
  isShown: boolean = false;
  file: string | null = null;
  readonly words: string[];

  constructor(words: string[]) {
    this.words = words;
  }
}

const SEPARATORS: Readonly<Record<string, string>> = { "\\n": "\n", "\\t": "\t", "\\0": "\0" };

function count(letter: string, text: string): number {
  if (!/^\d+$/.test(text)) throw new UsageError(`xargs: invalid number "${text}" for -${letter} option`, 1);
  if (Number(text) === 0 && letter !== "P")
    throw new UsageError(`xargs: value ${text} for -${letter} option should be >= 1`, 1);
  return Number(text);
}

function parse(argv: readonly string[]): XargsArgs {
  const words = [...argv];
  const args = new XargsArgs(words);
  while (/^-./.test(words[0] ?? "")) {
    const option = words.shift()!;
    if (option === "--") break;
    const [, letter, own] = /^-([nLPdIas])(.*)$/s.exec(option) ?? [];
    const value = () => own || (words.shift() ?? "");
    if (letter === "n") args.perRun = count(letter, value());
    else if (letter === "L") args.lines = count(letter, value());
    else if (letter === "P") args.parallel = count(letter, value()) || Number.POSITIVE_INFINITY;
    else if (letter === "d") args.separator = readSeparator(value());
    else if (letter === "I") args.placeholder = value() || "{}";
    else if (letter === "a") args.file = value();
    else if (option === "-i") args.placeholder = "{}";
    else if (option === "-0" || option === "--null") args.separator = "\0";
    else if (option === "-r" || option === "--no-run-if-empty") args.always = false;
    else if (option === "-t" || option === "--verbose") args.isShown = true;
    else if (/^-[r0t]{2,}$/.test(option)) words.unshift(...[...option.slice(1)].map((one) => `-${one}`));
    else throw new NotModelledError(`xargs ${option}`);
  }
  if (words.length === 0) words.push("echo");
  return args;
}

const readSeparator = (text: string): string => SEPARATORS[text] ?? text[0] ?? "\n";

const QUOTED = /"([^"\n]*)"|'([^'\n]*)'|\\(.)|["']/gs;

/** Removes quotes and backslashes. */
const unquoted = (word: string): string =>
  word.replace(QUOTED, (found, a?: string, b?: string, c?: string) => {
    const text = a ?? b ?? c;
    if (text !== undefined) return text;
    const kind = found === '"' ? "double" : "single";
    throw new UsageError(
      `xargs: unmatched ${kind} quote; by default quotes are special to xargs unless you use the -0 option`,
      1,
    );
  });

/** Splits at blanks, except those that are quoted or escaped. */
const quotedWords = (text: string): string[] =>
  (text.match(/(?:"[^"\n]*"|'[^'\n]*'|\\.|[^ \t\n"'\\])+|["']/gs) ?? []).map(unquoted);

/** Returns the command lines to run. */
function linesOf(args: XargsArgs, text: string): string[][] {
  const { words, placeholder, separator, perRun, lines } = args;
  if (placeholder !== "") {
    const items = text.split(separator || "\n").filter((item) => item !== "");
    return items.map((item) =>
      words.map((word) => word.replaceAll(placeholder, separator === "" ? unquoted(item.trimStart()) : item)),
    );
  }
  if (lines > 0) {
    const rows = text.split("\n").filter((row) => row.trim() !== "");
    const runs: string[][] = [];
    for (let i = 0; i < rows.length; i += lines)
      runs.push([...words, ...quotedWords(rows.slice(i, i + lines).join("\n"))]);
    return runs;
  }
  const items = separator === "" ? quotedWords(text) : text.split(separator);
  if (separator !== "" && items.at(-1) === "") items.pop();
  if (items.length === 0) return args.always ? [words] : [];
  const runs: string[][] = [];
  for (let i = 0; i < items.length; i += perRun) runs.push([...words, ...items.slice(i, i + perRun)]);
  return runs;
}

export const xargs: Builtin = function* (shell, argv, io) {
  const args = parse(argv);
  const text = args.file === null ? yield* io.input.rest() : shell.fileView.read(args.file);
  const inner = { ...io, input: new Input("") };
  const running: Child[] = [];
  let status = 0;
  const ended = (result: number): void => {
    if (result !== 0) status = 123;
  };
  const waitFirst = function* (): Coroutine<void> {
    const queues = running.map(({ process }) => process.exited);
    while (running.every(({ process }) => process.exitStatus === null)) yield { queues };
    const at = running.findIndex(({ process }) => process.exitStatus !== null);
    const [child] = running.splice(at, 1);
    yield* waitChild(child);
    ended(child.process.exitStatus!);
  };
  for (const line of linesOf(args, text)) {
    if (args.isShown) io.err.write(`${line.join(" ")}\n`);
    if (args.parallel === 1) {
      const result = yield* execProgram(shell, "xargs", line, inner);
      if (result === 127) return 127;
      ended(result);
      continue;
    }
    if (running.length >= args.parallel) yield* waitFirst();
    const { process, context, state } = shell;
    running.push(
      shell.spawn(process.comm, context.ns, state.fork(), (one) => execProgram(one, "xargs", line, inner)),
    );
  }
  while (running.length > 0) yield* waitFirst();
  return status;
};
