/** The state that a shell keeps between command lines: variables, functions, options, traps and jobs. */

import type { Passage } from "../../../engine/core/provenance.ts";
import { HOME } from "../../../host/fs/paths.ts";
import type { Process } from "../../../host/process.ts";
import { UsageError } from "../../../util/errors.ts";
import type { Dialect } from "../../command/dialect.ts";
import { checkText } from "../../command/limits.ts";
import type { ShellFunction } from "../syntax/ast.ts";
import { arithmetic } from "./arithmetic.ts";
import type { LoopProgress } from "./loop-progress.ts";
import { ShellPosition } from "./position.ts";
import type { Limits } from "./ulimit.ts";

/** A variable's value: a string, or an indexed or associative array. */
export type Value = string | Map<string, string>;

/** Returns an indexed array of the given strings. */
const arrayOf = (...texts: string[]): Value => new Map(texts.map((text, i) => [String(i), text]));

/** Returns a copy that later changes do not affect. */
export const copyValue = (value: Value | undefined): Value | undefined =>
  typeof value === "object" ? new Map(value) : value;

const SETS = [
  "exported",
  "readonly",
  "integers",
  "associative",
  "exportedFunctions",
  "options",
  "shellOptions",
] as const;

interface Saved {
  readonly definition: Passage | null | undefined;
  readonly value: Value | undefined;
  readonly exported: boolean;
  readonly integer: boolean;
  readonly associative: boolean;
}

/** Reports whether `NAME` or `NAME[INDEX]` is set (`-v`). */
export function isSet(state: ShellState, text: string): boolean {
  const [, name = text, index = null] = /^(\w+)\[(.*)\]$/.exec(text) ?? [];
  return state.get(name, index) !== undefined;
}

export class ShellState {
  position = new ShellPosition();
  readonly variables = new Map<string, Value>();
  /** Names of exported variables. */
  readonly exported = new Set<string>();
  readonly readonly = new Set<string>();
  readonly integers = new Set<string>();
  readonly associative = new Set<string>();
  readonly functions = new Map<string, ShellFunction>();
  /** Names of exported functions. */
  readonly exportedFunctions = new Set<string>();
  /** Enabled `set` options by letter, and `pipefail`. */
  readonly options = new Set<string>();
  /** The `shopt` options that differ from their default. */
  readonly shellOptions = new Set<string>();
  readonly aliases = new Map<string, string>();
  /** Aliases that are currently being expanded. */
  readonly expandingAliases = new Set<string>();
  /** Signals received during a command. Their traps run when it finishes. */
  readonly caught: number[] = [];
  /** True while the `wait` builtin runs. */
  isWaiting = false;
  /** The innermost `while`, `until` or `for ((...))` loop that is running. */
  loop: LoopProgress | null = null;
  /** Trap commands by signal or pseudo-signal name. */
  readonly traps = new Map<string, string>();
  /** `$0`, `$1`, … */
  positional: readonly string[] = ["bash"];
  /** `$?` */
  status = 0;
  /** Background jobs that `wait` has not reaped, with their numbers; NaN for one that was freed. */
  readonly jobs = new Map<Process, number>();
  /** Jobs of the parent shell, which `$(jobs -p)` lists. */
  private outerJobs: ReadonlyMap<Process, number> = this.jobs;
  /** Exit statuses of the jobs that `wait` has reaped, by PID. */
  readonly reaped = new Map<number, number>();
  /** `$!` */
  lastJob = 0;
  /** `$$`: the shell's PID, which subshells inherit. */
  pid = 0;
  /** The virtual time at which `$SECONDS` was 0. */
  secondsFromNs = 0;
  /** Number of active function calls and sourced files. */
  depth = 0;
  /** The number of shells that it descends from, including those that have exited. */
  level = 0;
  /**
   * If true, a feature that is not modelled prints an error and execution continues, as for a missing
   * command. Set for scripts.
   */
  lenient = false;
  /** True in a background job of a shell that is not lenient. Nothing waits for its exceptions. */
  isJob = false;
  /** True in any background job. */
  isInBackground = false;
  line = 0;
  /**
   * The kind of trap that is running. `$BASH_COMMAND` is frozen during any trap, and the line number during
   * an ERR trap.
   */
  trapped: "no" | "error" | "other" = "no";
  /** `$?` before the running EXIT trap, which `exit` without a number keeps. Null outside that trap. */
  exitStatus: number | null = null;
  /** `$BASH_COMMAND` */
  command = "";
  /** `$_`: the last word of the previous command. */
  lastWord = "";
  dialect: Dialect = "bash";
  /** True if the shell is not interactive. Its error messages then include a line number. */
  isScript = false;
  /** `$BASH_SUBSHELL` */
  subshells = 0;
  /** Nesting depth of command substitutions, shown by `set -x`. */
  substitutions = 0;
  /** The working directory. */
  cwd: string;
  umask = 0o022;
  limits: Limits = new Map();
  /** Returns a special parameter, or undefined if `name` is not one. */
  computed: (name: string) => string | undefined = () => undefined;
  /** The position of `getopts` within a cluster of option letters. */
  optionAt = 0;
  /** For each active function, the values that its local variables shadow. */
  private readonly frames: Map<string, Saved>[] = [];
  /** The function call stack, innermost first. */
  private readonly callStack: { readonly name: string; readonly line: number }[] = [];
  /** The file in which each function was defined. */
  private readonly functionFiles = new Map<string, string>();
  private random = 1;

  /** All of `variables` are exported. */
  constructor(variables: Iterable<readonly [string, Value]> = [], cwd = HOME) {
    this.cwd = cwd;
    this.variables.set("OPTIND", "1");
    this.variables.set("IFS", " \t\n");
    this.variables.set("BASH_VERSINFO", arrayOf("5", "2", "15", "1", "release", "x86_64-pc-linux-gnu"));
    this.variables.set("GROUPS", arrayOf("0"));
    for (const [name, value] of variables) {
      this.variables.set(name, value);
      this.exported.add(name);
    }
  }

  /** Records the PID and start time of the first shell that uses this state. Later ones are its subshells. */
  begin(pid: number, nowNs: number): void {
    if (this.pid !== 0) return;
    this.pid = pid;
    this.secondsFromNs = nowNs;
  }

  /**
   * Returns the state of a new shell, as started by `sh -c`. It inherits only exported variables and
   * functions.
   */
  program(): ShellState {
    const exported = [...this.variables].filter(([name]) => this.exported.has(name));
    const state = new ShellState(exported, this.cwd);
    for (const name of this.exportedFunctions) {
      state.exportedFunctions.add(name);
      state.functions.set(name, this.functions.get(name)!);
    }
    state.position = this.position.copy();
    state.level = this.level + 1;
    state.lenient = this.lenient;
    state.isInBackground = this.isInBackground;
    state.umask = this.umask;
    state.limits = this.limits;
    return state;
  }

  /** Returns the environment for other programs. */
  environment(): Map<string, string> {
    const texts = new Map<string, string>();
    for (const name of this.exported) {
      const value = this.variables.get(name);
      if (typeof value === "string") texts.set(name, value);
    }
    return texts;
  }

  get shownJobs(): ReadonlyMap<Process, number> {
    return this.jobs.size > 0 ? this.jobs : this.outerJobs;
  }

  /** An ended job frees its number when bash reports it, which a script does only after a signal. */
  addJob(job: Process): void {
    let highest = 0;
    for (const [old, number] of this.jobs)
      if (old.exitStatus === null || ((this.isScript || this.lenient) && old.killedBy === 0))
        highest = number;
      else this.jobs.set(old, Number.NaN);
    this.jobs.set(job, highest + 1);
  }

  /** True if execution continues after a feature that is not modelled. */
  get continuesIfNotModelled(): boolean {
    return this.lenient || this.depth > 0 || this.isJob;
  }

  /** Returns a copy for a subshell. Its changes do not affect this state. */
  fork(isJob = this.isJob): ShellState {
    const copy = new ShellState();
    for (const [name, value] of this.variables)
      copy.variables.set(name, typeof value === "string" ? value : new Map(value));
    for (const set of SETS) for (const name of this[set]) copy[set].add(name);
    for (const [name, body] of this.functions) copy.functions.set(name, body);
    for (const [name, text] of this.aliases) copy.aliases.set(name, text);
    for (const name of this.expandingAliases) copy.expandingAliases.add(name);
    for (const [name, file] of this.functionFiles) copy.functionFiles.set(name, file);
    copy.positional = this.positional;
    copy.position = this.position.copy();
    copy.cwd = this.cwd;
    copy.umask = this.umask;
    copy.limits = this.limits;
    copy.status = this.status;
    copy.lastJob = this.lastJob;
    copy.pid = this.pid;
    copy.secondsFromNs = this.secondsFromNs;
    copy.level = this.level;
    copy.depth = this.depth;
    copy.lenient = this.lenient;
    copy.isInBackground = isJob || this.isInBackground;
    copy.isJob = isJob && !this.lenient;
    copy.line = this.line;
    copy.trapped = this.trapped;
    copy.command = this.command;
    copy.lastWord = this.lastWord;
    copy.dialect = this.dialect;
    copy.isScript = this.isScript;
    copy.substitutions = this.substitutions;
    copy.subshells = this.subshells + 1;
    copy.outerJobs = this.shownJobs;
    if (this.frames.length > 0) copy.frames.push(new Map());
    return copy;
  }

  /** Returns the value of a variable or array element, or undefined if it is unset. */
  get(name: string, index: string | null = null): string | undefined {
    this.position.read(name);
    const value = this.variables.get(name);
    if (typeof value !== "object") return index === null || index === "0" ? value : undefined;
    return value.get(this.key(name, index ?? "0", value));
  }

  /** Assigns a variable or array element. Throws UsageError if it is read-only. */
  set(name: string, text: string, index: string | null = null, append = false): void {
    if (this.readonly.has(name)) throw new UsageError(`bash: ${name}: readonly variable`, 1);
    if (name === "OPTIND") this.optionAt = 0;
    if (name === "RANDOM") this.random = Number(text) || 0;
    let value = text;
    if (this.integers.has(name))
      value = String(this.number(append ? `(${this.get(name, index) || 0})+(${text})` : text));
    else if (append) value = (this.get(name, index) ?? "") + text;
    checkText(name, value.length);
    if (index !== null) this.position.read(name);
    this.position.define(name, value);
    const old = this.variables.get(name);
    if (index === null && typeof old !== "object") this.variables.set(name, value);
    else {
      const elements = typeof old === "object" ? old : new Map(old === undefined ? [] : [["0", old]]);
      elements.set(this.key(name, index ?? "0", elements), value);
      nextIndexes.delete(elements);
      this.variables.set(name, elements);
    }
    if (this.options.has("a")) this.exported.add(name);
  }

  setArray(name: string, elements: Map<string, string>): void {
    if (this.readonly.has(name)) throw new UsageError(`bash: ${name}: readonly variable`, 1);
    this.position.define(name);
    this.variables.set(name, elements);
  }

  /** Returns the index after the highest one of an array. */
  nextIndex(name: string): number {
    const value = this.variables.get(name);
    if (typeof value === "object") return nextIndexOf(value);
    return value === undefined ? 0 : 1;
  }

  /** Adds elements to an array, in place. */
  extendArray(name: string, added: Map<string, string>): void {
    this.position.read(name);
    const old = this.variables.get(name);
    const elements = typeof old === "object" ? old : new Map(this.elements(name));
    this.setArray(name, elements);
    nextIndexes.set(elements, Math.max(nextIndexOf(elements), nextIndexOf(added)));
    for (const [key, text] of added) elements.set(key, text);
  }

  /** Removes a variable, or one element. */
  unset(name: string, index: string | null = null): void {
    if (this.readonly.has(name))
      throw new UsageError(`bash: unset: ${name}: cannot unset: readonly variable`, 1);
    const value = this.variables.get(name);
    if (index !== null && typeof value === "object") {
      value.delete(this.key(name, index, value));
      nextIndexes.delete(value);
    } else {
      this.variables.delete(name);
      this.exported.delete(name);
      this.integers.delete(name);
      this.associative.delete(name);
    }
  }

  /** Returns the keys and values of an array in index order. */
  elements(name: string): [string, string][] {
    this.position.read(name);
    const value = this.variables.get(name);
    if (value === undefined) return [];
    if (typeof value === "string") return [["0", value]];
    const all = [...value];
    return this.associative.has(name) ? all : all.sort(([a], [b]) => Number(a) - Number(b));
  }

  number(text: string): bigint {
    return arithmetic(text, {
      get: (name, index) => (index === null ? this.computed(name) : undefined) ?? this.get(name, index) ?? "",
      isPosix: this.dialect === "dash",
      isAssociative: (name) => this.associative.has(name),
      set: (name, index, value) => this.set(name, value, index),
      onCompare: (operator, difference) => this.noteComparison(operator, difference),
    });
  }

  /** Reports a comparison of two integers to the running loop. */
  noteComparison(operator: string, difference: bigint): void {
    this.loop?.compare(this.line, operator, difference);
  }

  /** Returns the next `$RANDOM`, using bash's generator (lib/sh/random.c) with a fixed seed. */
  nextRandom(): number {
    this.random = (16807 * this.random) % 0x7fffffff;
    return (this.random ^ (this.random >>> 16)) & 0x7fff;
  }

  /** Adds the file whose commands now run to BASH_SOURCE, until {@link leaveFile}. */
  enterFile(file: string): void {
    if (this.dialect === "bash") this.variables.set("BASH_SOURCE", arrayOf(file, ...this.runningFiles()));
  }

  leaveFile(): void {
    if (this.dialect === "bash") this.variables.set("BASH_SOURCE", arrayOf(...this.runningFiles().slice(1)));
  }

  private runningFiles(): string[] {
    const files = this.variables.get("BASH_SOURCE");
    return typeof files === "object" ? [...files.values()] : [];
  }

  defineFunction(name: string, body: ShellFunction): void {
    this.functions.set(name, body);
    const [file] = this.runningFiles();
    if (file !== undefined) this.functionFiles.set(name, file);
  }

  enterFunction(name: string): void {
    this.enterFile(this.functionFiles.get(name) ?? (this.isScript ? "environment" : "main"));
    this.frames.push(new Map());
    this.callStack.unshift({ name, line: this.line });
    this.updateCallStackVariables();
  }

  /** Updates FUNCNAME and BASH_LINENO from the call stack. Both are unset outside functions. */
  private updateCallStackVariables(): void {
    for (const name of ["FUNCNAME", "BASH_LINENO"]) this.variables.delete(name);
    if (this.callStack.length === 0) return;
    this.variables.set("FUNCNAME", arrayOf(...this.callStack.map(({ name }) => name)));
    this.variables.set("BASH_LINENO", arrayOf(...this.callStack.map(({ line }) => String(line))));
  }

  leaveFunction(): void {
    this.leaveFile();
    this.callStack.shift();
    this.updateCallStackVariables();
    for (const [name, saved] of this.frames.pop()!) {
      this.readonly.delete(name);
      this.position.definitions.set(name, saved.definition);
      if (saved.value === undefined) this.variables.delete(name);
      else this.variables.set(name, saved.value);
      if (saved.exported) this.exported.add(name);
      else this.exported.delete(name);
      if (saved.integer) this.integers.add(name);
      else this.integers.delete(name);
      if (saved.associative) this.associative.add(name);
      else this.associative.delete(name);
    }
  }

  get inFunction(): boolean {
    return this.frames.length > 0;
  }

  /** Makes a variable local to the running function. It starts out unset. */
  makeLocal(name: string): void {
    const frame = this.frames.at(-1);
    if (frame === undefined || frame.has(name)) return;
    frame.set(name, {
      definition: this.position.definitions.get(name),
      value: this.variables.get(name),
      exported: this.exported.has(name),
      integer: this.integers.has(name),
      associative: this.associative.has(name),
    });
    this.variables.delete(name);
    this.integers.delete(name);
    this.associative.delete(name);
  }

  /** Reports whether an index is invalid: an empty key, or a negative index before the first element. */
  isBadKey(name: string, index: string): boolean {
    if (this.associative.has(name)) return index === "";
    const value = this.variables.get(name);
    const elements = typeof value === "object" ? value : new Map(value === undefined ? [] : [["0", value]]);
    return Number(this.key(name, index, elements)) < 0;
  }

  /**
   * Converts an index to a map key. Indexed arrays evaluate it arithmetically, and negative values count from
   * the end.
   */
  private key(name: string, index: string, elements: Map<string, string>): string {
    if (this.associative.has(name)) return index;
    let number = Number(/^\d+$/.test(index) ? index : this.number(index));
    if (number < 0) number += nextIndexOf(elements);
    return String(number);
  }
}

/** Caches {@link nextIndexOf} between appends, so that a loop of them takes linear time. */
const nextIndexes = new WeakMap<Map<string, string>, number>();

function nextIndexOf(elements: Map<string, string>): number {
  const cached = nextIndexes.get(elements);
  if (cached !== undefined) return cached;
  let next = 0;
  for (const key of elements.keys()) next = Math.max(next, (Number(key) || 0) + 1);
  return next;
}
