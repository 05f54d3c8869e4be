/** awk (mawk 1.3.4): runs a program over files or piped input. */

import { NotModelledError, UsageError, withSysError } from "../../../util/errors.ts";
import { LimitError } from "../../command/limits.ts";
import {
  ByLine,
  getopt,
  lastValue,
  type Options,
  output,
  type StreamUtility,
  type Utility,
  type UtilityContext,
} from "../utility.ts";
import { unquoteText } from "./expressions.ts";
import { type Flow, Interpreter } from "./interpreter.ts";
import { AwkState, cannotOpen } from "./machine.ts";
import { parseAwk } from "./parser.ts";
import { Records } from "./records.ts";
import { AwkRegexes } from "./regexes.ts";
import type { AwkProgram, AwkRule } from "./syntax.ts";
import { StrNum, toNumber } from "./values.ts";

const USAGE = "Usage: mawk [Options] [Program] [file ...]";
const SETTING = /^([A-Za-z_]\w*)=([\s\S]*)$/;

/** Parses the options, with mawk's own error messages. */
function awkOptions(argv: readonly string[]): Options {
  const at = argv.findIndex((word) => !/^-./.test(word) || word === "--");
  const own = at < 0 ? argv : argv.slice(0, at);
  const bad = own.find((word, i) => !/^-[FvWf]/.test(word) && !/^-[FvWf]$/.test(own[i - 1] ?? ""));
  if (bad !== undefined) throw new UsageError(`awk: not an option: ${bad}`, 2);
  const last = argv.at(-1) ?? "";
  if (at < 0 && /^-[FvWf]$/.test(last)) throw new UsageError(`awk: option ${last} lacks argument`, 2);
  return getopt("awk", argv, "", "FvWf");
}

function programOf(name: string, context: UtilityContext): string {
  return withSysError(() => context.read(name), cannotOpen(name));
}

class AwkRun {
  readonly machine: AwkState;
  readonly program: AwkProgram;
  private readonly interpreter: Interpreter;
  /** Remaining file names and variable assignments. */
  private readonly operands: string[];
  private readonly hasFiles: boolean;
  private records: Records | null = null;
  private flow: Flow = "on";

  constructor(argv: readonly string[], context: UtilityContext, isMawk: boolean) {
    const options = awkOptions(argv);
    const operands = [...options.operands];
    const files = options.values.get("f");
    const source =
      files === undefined ? operands.shift() : files.map((name) => programOf(name, context)).join("\n");
    if (source === undefined) throw new UsageError(USAGE, 2);
    if (options.values.get("W")?.some((word) => word !== "interactive"))
      throw new NotModelledError(`awk -W ${lastValue(options, "W")}`);
    const regexes = new AwkRegexes(isMawk && !context.isBusybox);
    this.machine = new AwkState(context, regexes);
    this.program = parseAwk(source, regexes);
    this.operands = operands;
    this.hasFiles = operands.some((word) => !SETTING.test(word));
    this.interpreter = new Interpreter(this.machine, this.program.functions, () => this.next());
    const separator = lastValue(options, "F");
    if (separator !== undefined) this.machine.set("FS", unquoteText(separator));
    for (const setting of options.values.get("v") ?? []) this.setting(setting);
    this.machine.set("ARGC", operands.length + 1);
    this.machine.setList("ARGV", ["awk", ...operands]);
  }

  /** True if the program can process its input line by line. */
  get isStream(): boolean {
    return !this.program.needsWholeInput && this.operands.length === 0;
  }

  private setting(text: string): void {
    const [, name, value] = SETTING.exec(text) ?? [];
    if (name === undefined) throw new UsageError(`awk: improper assignment: -v ${text}`, 2);
    this.machine.set(name, new StrNum(unquoteText(value)));
  }

  /** Returns the next record and advances NR and FNR, or returns null at the end of input. */
  private next(): string | null {
    const { machine } = this;
    for (;;) {
      const record = this.records?.next(machine.text("RS")) ?? null;
      if (record !== null) {
        this.count(record);
        return record;
      }
      if (!this.open()) return null;
    }
  }

  private count(record: string): void {
    this.machine.work.addInput(record.length + 1);
    for (const name of ["NR", "FNR"]) this.machine.set(name, toNumber(this.machine.get(name)) + 1);
  }

  /** Opens the next file, or standard input if no file is named. Returns false if none is left. */
  private open(): boolean {
    const { machine, operands } = this;
    for (let word = operands.shift(); word !== undefined; word = operands.shift()) {
      if (SETTING.test(word)) this.setting(word);
      else {
        this.records = new Records(machine.open(word), machine.regexes);
        machine.set("FILENAME", word);
        machine.set("FNR", 0);
        return true;
      }
    }
    if (this.hasFiles || this.records !== null) return false;
    this.records = new Records(machine.context.stdin, machine.regexes);
    return true;
  }

  begin(): void {
    this.flow = this.stage("begin");
  }

  get wantsInput(): boolean {
    return this.flow !== "exit" && this.program.rules.some(({ when }) => when !== "begin");
  }

  /** Processes all remaining input. */
  processAll(): void {
    for (let record = this.wantsInput ? this.next() : null; record !== null; record = this.next()) {
      this.machine.setRecord(record);
      this.flow = this.stage("line");
      if (this.flow === "nextfile") this.records = new Records("", this.machine.regexes);
      if (this.flow === "exit") return;
    }
  }

  line(record: string): void {
    this.count(record);
    this.machine.setRecord(record);
    this.flow = this.stage("line");
  }

  end(): void {
    this.stage("end");
    this.machine.finish();
  }

  /** Returns the output since the last call, and the exit status. */
  printed() {
    const { out, err, status } = this.machine;
    this.machine.out = "";
    this.machine.err = "";
    return output(out, status, err);
  }

  private stage(when: AwkRule["when"]): Flow {
    for (const rule of this.program.rules) {
      if (rule.when !== when || (when === "line" && !this.interpreter.matches(rule))) continue;
      const flow = this.interpreter.run(rule.action ?? { kind: "print", format: false, args: [], to: null });
      if (flow !== "on") return flow;
    }
    return "on";
  }
}

const awkOf =
  (isMawk: boolean): Utility =>
  (argv, context) => {
    const run = new AwkRun(argv, context, isMawk);
    try {
      run.begin();
      run.processAll();
      run.end();
    } catch (error) {
      if (!(error instanceof UsageError) || error instanceof LimitError) throw error;
      const { stdout, stderr } = run.printed();
      return { stdout, stderr: `${stderr}${error.message}\n`, status: error.status };
    }
    return run.printed();
  };

export const awk = awkOf(true);
export const gawk = awkOf(false);

/** Processes input line by line, unless the program needs all of it or runs other commands. */
const streamOf =
  (isMawk: boolean): StreamUtility =>
  (argv, context) => {
    const run = new AwkRun(argv, context, isMawk);
    if (!run.isStream) return null;
    run.begin();
    if (!run.wantsInput || run.machine.text("RS") !== "\n") return null;
    return new ByLine(
      (line, stream) => {
        run.line(line);
        stream.done = !run.wantsInput;
        return run.printed().stdout;
      },
      () => {
        run.end();
        return run.printed();
      },
    );
  };

export const awkStream = streamOf(true);
export const gawkStream = streamOf(false);
