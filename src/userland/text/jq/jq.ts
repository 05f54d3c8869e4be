/** jq 1.6: option parsing, the input loop and output formatting. */

import { NotModelledError, UsageError, withSysError } from "../../../util/errors.ts";
import { output, type Streaming, type StreamUtility, type Utility, type UtilityContext } from "../utility.ts";
import { ALLOCATION_STEPS } from "../work.ts";
import type { Ast } from "./ast.ts";
import { FUNCTIONS } from "./functions.ts";
import { dump, type Json, JsonReader, parseJson, type Style } from "./json.ts";
import { Parser } from "./parser.ts";
import { prelude } from "./prelude.ts";
import { type Native, Runner } from "./run.ts";
import { computed, type Result } from "./scope.ts";
import { fail, isTrue, JqError } from "./values.ts";

const HELP =
  "Use jq --help for help with command-line options,\nor see the jq manpage, or online docs  at https://stedolan.github.io/jq";

/** Short letters of the boolean options, by long name. */
const FLAGS: Readonly<Record<string, string>> = {
  "compact-output": "c",
  "raw-output": "r",
  "join-output": "j",
  "ascii-output": "a",
  "sort-keys": "S",
  "null-input": "n",
  "raw-input": "R",
  "exit-status": "e",
  "monochrome-output": "M",
  slurp: "s",
  tab: "t",
  unbuffered: "u",
};

interface Options {
  readonly flags: ReadonlySet<string>;
  readonly style: Style;
  readonly program: string;
  readonly files: readonly string[];
  readonly variables: ReadonlyMap<string, Json>;
}

class ArgumentParser {
  readonly flags = new Set<string>();
  readonly operands: string[] = [];
  readonly variables = new Map<string, Json>();
  readonly positional: Json[] = [];
  indent = "  ";
  programFile: string | null = null;
  private readonly context: UtilityContext;
  private readonly argv: string[];
  private rest: "files" | "args" | "jsonargs" = "files";

  constructor(argv: readonly string[], context: UtilityContext) {
    this.argv = [...argv];
    this.context = context;
    while (this.argv.length > 0) this.word(this.argv.shift()!);
  }

  private word(word: string): void {
    if (word.startsWith("--")) this.long(word.slice(2));
    else if (/^-[A-Za-z]+$/.test(word)) for (const letter of word.slice(1)) this.letter(letter, word);
    else if (this.rest === "files" || (this.operands.length === 0 && this.programFile === null))
      this.operands.push(word);
    else
      this.positional.push(
        this.rest === "args" ? word : this.json(word, `invalid JSON text passed to --jsonargs`),
      );
  }

  private letter(letter: string, word: string): void {
    if (letter === "f") this.programFile = this.argv.shift() ?? null;
    else if (letter === "C" || letter === "L" || letter === "h" || letter === "V")
      throw new NotModelledError(`jq -${letter}`);
    else if (Object.values(FLAGS).includes(letter) && letter !== "t" && letter !== "u")
      this.flags.add(letter);
    else throw new UsageError(`jq: Unknown option ${word}\n${HELP}`, 2);
  }

  private long(name: string): void {
    if (Object.hasOwn(FLAGS, name)) this.flags.add(FLAGS[name]);
    else if (name === "args" || name === "jsonargs") this.rest = name;
    else if (name === "from-file") this.programFile = this.argv.shift() ?? null;
    else if (name === "indent") this.indent = " ".repeat(Number(this.argv.shift() ?? 2));
    else if (/^(?:arg|argjson|slurpfile|rawfile)$/.test(name)) this.variable(name);
    else if (
      /^(?:seq|stream|color-output|help|version|argfile|run-tests|debug-trace|debug-dump-disasm)$/.test(name)
    )
      throw new NotModelledError(`jq --${name}`);
    else throw new UsageError(`jq: Unknown option --${name}\n${HELP}`, 2);
  }

  private variable(kind: string): void {
    const [name, value] = this.argv.splice(0, 2);
    if (value === undefined)
      throw new UsageError(
        `jq: --${kind} takes two parameters (e.g. --${kind} varname ${kind === "arg" ? "value" : "text"})\n${HELP}`,
        2,
      );
    if (kind === "arg") this.variables.set(name, value);
    else if (kind === "argjson")
      this.variables.set(name, this.json(value, `invalid JSON text passed to --argjson`));
    else {
      const text = read(this.context, value);
      this.variables.set(name, kind === "rawfile" ? text : valuesOf(text));
    }
  }

  private json(text: string, message: string): Json {
    try {
      return parseJson(text);
    } catch {
      throw new UsageError(`jq: ${message}\n${HELP}`, 2);
    }
  }
}

function read(context: UtilityContext, path: string): string {
  const errorOf = (reason: string) => new UsageError(`jq: error: Could not open file ${path}: ${reason}`, 2);
  return withSysError(() => context.read(path), errorOf);
}

function valuesOf(text: string): Json[] {
  const reader = new JsonReader();
  reader.feed(text);
  const values: Json[] = [];
  for (let value = reader.next(true); value !== undefined; value = reader.next(true)) values.push(value);
  return values;
}

function optionsOf(argv: readonly string[], context: UtilityContext): Options {
  const parsed = new ArgumentParser(argv, context);
  const { flags, operands, programFile, variables, positional } = parsed;
  const program = programFile === null ? (operands.shift() ?? ".") : read(context, programFile);
  const named = new Map([
    ...variables,
    [
      "ARGS",
      new Map<string, Json>([
        ["positional", positional],
        ["named", new Map(variables)],
      ]),
    ],
  ]);
  const indent = flags.has("t") ? "\t" : parsed.indent;
  const style = { indent: flags.has("c") ? "" : indent, sorted: flags.has("S"), ascii: flags.has("a") };
  return { flags, style, program, files: operands, variables: named };
}

/** Thrown by `halt` and `halt_error`. */
class Halt {
  readonly status: number;
  constructor(status: number) {
    this.status = status;
  }
}

/** A running jq process, which applies the program to each input value. */
class Jq implements Streaming {
  done = false;
  private readonly options: Options;
  private readonly reader = new JsonReader();
  private readonly ast: Ast;
  private readonly runner: Runner;
  private raw = "";
  private ended = false;
  private status = 0;
  private last: Json | undefined;
  private printed = "";
  private errors = "";

  constructor(options: Options, context: UtilityContext) {
    this.options = options;
    const definitions = prelude();
    const natives = new Map([...FUNCTIONS, ...this.ioFunctions(context)]);
    const globals = new Map([...options.variables, ["ENV", new Map(context.env)] as const]);
    const isKnown = (name: string) => natives.has(name) || definitions.has(name);
    this.ast = new Parser(options.program, [...globals.keys()], isKnown).program();
    this.runner = new Runner(natives, definitions, globals);
  }

  feed(text: string): string {
    this.runner.work.addInput(text.length);
    if (this.options.flags.has("R")) this.raw += text;
    else this.reader.feed(text);
    if (!this.options.flags.has("s") && !this.options.flags.has("n")) this.processInputs();
    return this.takeOutput();
  }

  end(): { stdout: string; stderr: string; status: number } {
    this.ended = true;
    if (!this.done) this.finish();
    const stderr = this.errors;
    const status = this.status || this.exitStatus();
    return { stdout: this.takeOutput(), stderr, status };
  }

  /** With -e, the exit status depends on the last output. */
  private exitStatus(): number {
    if (!this.options.flags.has("e")) return 0;
    return this.last === undefined ? 4 : Number(!isTrue(this.last));
  }

  private finish(): void {
    const { flags } = this.options;
    if (flags.has("n")) this.run(null, "<unknown>");
    else if (flags.has("s")) {
      const all: Json[] = [];
      const whole = flags.has("R") ? this.raw : all;
      this.guarded(() => {
        for (let one = this.next(); one !== undefined && !flags.has("R"); one = this.next()) all.push(one);
        this.run(whole, "<stdin>:0");
      });
    } else this.processInputs();
  }

  private takeOutput(): string {
    const text = this.printed;
    this.printed = "";
    return text;
  }

  /** Returns the next input, or undefined if no complete value is available. */
  private next(): Json | undefined {
    if (!this.options.flags.has("R")) return this.reader.next(this.ended);
    const end = this.raw.indexOf("\n");
    if (end < 0 && (!this.ended || this.raw === "")) return undefined;
    const line = end < 0 ? this.raw : this.raw.slice(0, end);
    this.raw = end < 0 ? "" : this.raw.slice(end + 1);
    return line;
  }

  private processInputs(): void {
    this.guarded(() => {
      for (let value = this.next(); value !== undefined && !this.done; value = this.next()) this.run(value);
    });
  }

  /** Calls `run` and stops jq if the input is not valid JSON. */
  private guarded(run: () => void): void {
    try {
      run();
    } catch (error) {
      if (!(error instanceof UsageError) || !error.message.startsWith("parse error")) throw error;
      this.errors += `${error.message}\n`;
      this.status = 4;
      this.done = true;
    }
  }

  private run(input: Json, location = `<stdin>:${this.reader.line}`): void {
    this.status = 0;
    try {
      for (const value of this.runner.values(this.ast, null, { value: input, path: null })) this.print(value);
    } catch (error) {
      if (error instanceof Halt) {
        this.status = error.status;
        this.done = true;
        return;
      }
      if (!(error instanceof JqError)) throw error;
      if (error.value === null) return;
      const kind = typeof error.value === "string" ? "" : " (not a string)";
      this.errors += `jq: error (at ${location})${kind}: ${error.message}\n`;
      this.status = 5;
    }
  }

  private print(value: Json): void {
    const { flags, style } = this.options;
    this.last = value;
    const raw = (flags.has("r") || flags.has("j")) && typeof value === "string";
    const { work } = this.runner;
    work.spend(ALLOCATION_STEPS);
    this.printed += work.scanned(raw ? value : dump(value, style)) + (flags.has("j") ? "" : "\n");
    work.checkLength(this.printed.length);
  }

  /** Returns the functions that access input, output and the clock. */
  private ioFunctions(context: UtilityContext): [string, Native][] {
    const nullary = (name: string, value: () => Json): [string, Native] => [
      `${name}/0`,
      (_run, _args, _scope, input) => [computed(value(), input)],
    ];
    return [
      nullary("input", () => this.next() ?? fail("break")),
      nullary("input_line_number", () => this.reader.line),
      nullary("input_filename", () => this.options.files.at(-1) ?? null),
      nullary("now", () => context.epochSeconds),
      ["inputs/0", (_run, _args, _scope, input) => this.inputs(input)],
      ["debug/0", (_run, _args, _scope, input) => this.note(`${dump(["DEBUG:", input.value])}\n`, input)],
      ["stderr/0", (_run, _args, _scope, input) => this.note(dump(input.value), input)],
      [
        "halt/0",
        () => {
          throw new Halt(0);
        },
      ],
      [
        "halt_error/1",
        (run, [status], scope, input) => {
          const { value } = input;
          this.errors += typeof value === "string" ? value : value === null ? "" : `${dump(value)}\n`;
          throw new Halt(run.values(status, scope, input).next().value as number);
        },
      ],
    ];
  }

  private *inputs(input: Result): Generator<Result, void> {
    for (let one = this.next(); one !== undefined; one = this.next()) yield computed(one, input);
  }

  private note(text: string, input: Result): Result[] {
    this.errors += text;
    return [input];
  }
}

export const jq: Utility = (argv, context) => {
  const options = optionsOf(argv, context);
  const work = new Jq(options, context);
  let stdout = "";
  if (!options.flags.has("n") || options.files.length > 0 || /\binputs?\b/.test(options.program))
    for (const path of options.files.length === 0 ? ["-"] : options.files)
      stdout += work.feed(read(context, path));
  const { stdout: rest, stderr, status } = work.end();
  return output(stdout + rest, status, stderr);
};

/** Streams standard input. */
export const jqStream: StreamUtility = (argv, context) => {
  const options = optionsOf(argv, context);
  return options.files.length > 0 || options.flags.has("n") ? null : new Jq(options, context);
};
