/** The interface of a question, and `answer`, through which every front end asks one. */

import { noteAbsentInterfaces } from "../lab/absent-interfaces.ts";
import type { Claim } from "../lab/claims.ts";
import type { CommandResult } from "../lab/file/command-result.ts";
import type { LoadedLabFile } from "../lab/file/load.ts";
import type { Lab } from "../lab/lab.ts";
import type { LiveLab } from "../lab/live/live-lab.ts";
import { mayNameHost, namedHost } from "../lab/network/named-hosts.ts";
import { senderOf } from "../lab/sender.ts";
import { type Doubt, type Judgement, judge } from "../lab/verdict.ts";
import { checkOptions, flagOf, type Given, type OptionTable, type Values } from "./options.ts";
import type { Output } from "./output.ts";
import type { Column } from "./set-ups.ts";

/** The lab that a question examines. */
export interface Subject {
  /** The running lab. The program starts it when a question first reads this. */
  readonly live: LiveLab;
  /** The file from which fresh runs start. The prompt has one only for `check --to`. */
  readonly loaded?: LoadedLabFile;
  /** The results of that file's commands in `live`. */
  readonly results?: readonly CommandResult[];
  /** A program may have changed `live` since that file ran. */
  readonly mayDiffer?: true;
  /** The default of `--from`, if it is not the lab's only client. */
  readonly client?: string | undefined;
  /** With `--captures`, it has been called for `live`. A question that starts its own lab calls it for that. */
  readonly watchSamples?: ((lab: Lab) => void) | undefined;
  /** Returns a paragraph with a command line that checks one path, in the syntax of the front end. */
  suggestPath?(): string;
}

/** The front end that asks. */
export interface Caller {
  /** Shows what a slow question is doing. */
  progress(text: string): void;
  /** Reports a note of a lab that the question has started itself. */
  note(text: string): void;
  /** Returns the name by which the user knows an option, for errors. */
  nameOf(key: string): string;
  /** Takes the start of the text before a long search, so that it is on the screen if the user interrupts. */
  readonly early?: Output;
}

export interface Findings<Result> {
  readonly result: Result;
  /** A failure was observed. */
  readonly isRefuted: boolean;
  /** What the question could not examine. `answer` adds the lab's own doubts. */
  readonly doubts: readonly Doubt[];
}

/** The keys that every JSON result has. */
export interface CommonKeys extends Judgement {
  readonly version: 1;
  readonly ok: boolean;
  readonly notes: readonly string[];
}

export type Answer<Result> = CommonKeys & Result;

export interface Question<Table extends OptionTable = OptionTable, Result = object, About = Subject> {
  /** The name of its command, and of its method in the library. */
  readonly name: string;
  readonly help: {
    /** The group in which `meshwire --help` lists it. */
    readonly group: "find" | "servers" | "measure" | "captures";
    readonly summary: string;
    readonly description: string;
    /** The arguments of one typical command line. */
    readonly example: string;
    /** Describes its files. Default: a lab file or node dumps. */
    readonly files?: string;
    /** Makes it a command of the prompt, with this line in `help`. */
    readonly prompt?: { readonly usage: string; readonly summary: string };
  };
  readonly options: Table;
  /** The option that a command line gives after the files, in place of `--to`. */
  readonly operand?: string;
  /** It lets no time pass, so the prompt and the library do not first wait for tasks that are starting. */
  readonly isInstant?: true;
  /** It marks the traffic behind its answer (`lab/samples.ts`), so the program offers `--captures`. */
  readonly hasSamples?: true;
  /** Selects the lab's omissions that leave a pass undecided. Null if `ask` has weighed them. */
  readonly claim: Claim | null;
  /** Adds to dumps what the question needs around them. Default: the client `outside`. */
  prepare?(loaded: LoadedLabFile, options: Values<Table>): LoadedLabFile;
  /** Throws UsageError for bad input. A request that fails is a finding, and no error. */
  ask(subject: About, options: Values<Table>, caller: Caller): Findings<Result>;
  /** Absent if the program prints the answers of several runs together. */
  print?(answer: Answer<Result>, output: Output, options: Values<Table>, subject: About): void;
  /** Returns the answer as a column of the table that compares set-ups. Null prints them one after another. */
  column?(answer: Answer<Result>, output: Output): Column | null;
  /** Returns the JSON, if the answer is not plain data. */
  json?(answer: Answer<Result>): CommonKeys;
}

export const commonKeys = ({ verdict, doubts }: Judgement, notes: readonly string[]): CommonKeys => ({
  version: 1,
  ok: verdict === "true",
  verdict,
  doubts,
  notes,
});

/** Returns the findings of an instrument that judges by itself. */
export const findingsOf = <Result extends Judgement>(result: Result): Findings<Result> => ({
  result,
  isRefuted: result.verdict === "false",
  doubts: result.doubts,
});

/** Returns the common keys of several runs. One that fails decides. */
export function combined(runs: readonly Judgement[], notes: readonly string[]): CommonKeys {
  const judgement = judge(
    runs.some(({ verdict }) => verdict === "false"),
    runs.flatMap(({ verdict, doubts }) => (verdict === "true" ? [] : doubts)),
  );
  return commonKeys(judgement, [...new Set(notes)]);
}

/** Writes a `--from` that names only a namespace as `MACHINE/NETNS`. */
function withFullSender<Options extends object>(subject: Partial<Subject>, options: Options): Options {
  const from = "from" in options ? options.from : undefined;
  const spec = from === undefined ? undefined : (subject.loaded ?? subject.live?.lab)?.spec;
  if (spec === undefined || !mayNameHost(spec, from) || subject.live === undefined) return options;
  const ns = namedHost(subject.live.lab, from) ?? senderOf(subject.live.lab, from);
  return { ...options, from: `${ns.kernel.name}/${ns.name}` };
}

/** Asks with checked options, and gives the verdict. The notes are those of the lab, unless the result has its own. */
export function judged<Table extends OptionTable, Result extends object, About extends object>(
  question: Omit<Question<Table, Result, About>, "help">,
  subject: About,
  options: Values<Table>,
  caller: Caller,
): Answer<Result> {
  const { claim } = question;
  const lab = claim === null ? null : (subject as Subject).live.lab;
  if (lab !== null) noteAbsentInterfaces(lab);
  const since = lab?.notes.mark();
  const { result, isRefuted, doubts } = question.ask(subject, withFullSender(subject, options), caller);
  // A failure proves nothing if the traffic met a setting that could have done anything.
  const isProven = lab === null || lab.doubts("failed", since).length === 0;
  const judgement = judge(isRefuted && isProven, [
    ...(lab?.doubts(claim!, since, !isRefuted) ?? []),
    ...doubts,
  ]);
  const common = commonKeys(judgement, [...(lab?.notes.lines ?? [])]);
  return { ...common, ...result, ok: common.ok, verdict: common.verdict };
}

/** Checks the options, asks, and gives the verdict. Throws UsageError for bad input, and NotModelledError. */
export function answer<Table extends OptionTable, Result extends object, About extends object>(
  question: Omit<Question<Table, Result, About>, "help">,
  subject: About,
  given: Given,
  { progress = () => {}, note = () => {}, nameOf = flagOf }: Partial<Caller> = {},
): Answer<Result> {
  return judged(question, subject, checkOptions(question.options, given, nameOf), { progress, note, nameOf });
}
