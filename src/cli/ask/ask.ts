/** Asks a question about a lab file or dumps: starts the lab, prints the answer, and writes its JSON. */

import { BusyError } from "../../lab/experiment-wait.ts";
import { runsScript } from "../../lab/file/check-commands.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import { mayNameHost } from "../../lab/network/named-hosts.ts";
import { formatDoubts, judge, VERDICT_STATUS, type Verdict } from "../../lab/verdict.ts";
import { pathHint } from "../../prompt/example/text.ts";
import { withClient } from "../../questions/dump-request.ts";
import { clientOf } from "../../questions/ends.ts";
import { checkOptions, flagOf, type Given, type OptionTable, type Values } from "../../questions/options.ts";
import { printNote } from "../../questions/output.ts";
import {
  type Caller,
  type CommonKeys,
  combined,
  commonKeys,
  judged,
  type Question,
  type Subject,
} from "../../questions/question.ts";
import { type Column, columnsText } from "../../questions/set-ups.ts";
import { subjectOf } from "../../questions/start.ts";
import { afterVerdict } from "../../util/after-verdict.ts";
import { wrap } from "../../util/wrap.ts";
import { SampleFiles, type SampleFlags, sampleDirectories, samplesText } from "../capture/sample-files.ts";
import { JsonFile } from "../io/json-file.ts";
import type { Terminal } from "../io/terminal.ts";
import { withLateBugs } from "../late-bugs.ts";
import { type LabFlags, type LoadedSetUp, readSetUps, splitRequest } from "../setup.ts";
import { skippingCiphers } from "../skip-ciphers.ts";
import { commandWords } from "../typed-line.ts";

/** Adds what a question needs around dumps, and reports a wrong client before the lab runs. Throws UsageError. */
export function prepared<Table extends OptionTable>(
  question: Pick<Question<Table>, "prepare" | "options">,
  plain: LoadedLabFile,
  options: Values<Table>,
): LoadedLabFile {
  const { source, commands } = plain.labFile;
  const makesNamespaces = source.text.includes("netns") || commands.some(({ text }) => runsScript(text));
  if (makesNamespaces && mayNameHost(plain.spec, options["from"])) return plain;
  if (question.prepare) return question.prepare(plain, options);
  if (!("from" in question.options)) return plain;
  const from = options["from"] as string | undefined;
  const loaded = withClient(plain, from);
  clientOf(loaded.spec, from);
  return loaded;
}

const callerAt = (terminal: Terminal): Caller => ({
  progress: terminal.progress,
  note: (text) => printNote(text, terminal),
  nameOf: flagOf,
  early: terminal,
});

/** Asks with checked options, and prints the answer. */
export function askAndPrint<Table extends OptionTable, Result extends object, About extends object>(
  question: Question<Table, Result, About>,
  subject: About,
  options: Values<Table>,
  terminal: Terminal,
): CommonKeys & Result {
  const found = judged(question, subject, options, callerAt(terminal));
  question.print?.(found, terminal, options, subject);
  return found;
}

/**
 * Asks for one of several set-ups. It prints the answer under `label`, unless that becomes a column of their table.
 * `printed` has the label of each text so far, so that an equal answer takes one line.
 */
function askOneOfSeveral(
  question: Question,
  subject: Subject,
  options: Values<OptionTable>,
  label: string,
  printed: Map<string, string>,
  terminal: Terminal,
): { found: CommonKeys; column: Column | null } {
  const parts: string[] = [];
  const buffered = { ...terminal, out: (text: string) => void parts.push(text) };
  const found = judged(question, subject, options, callerAt(buffered));
  const column = question.column?.(found, terminal) ?? null;
  // The suggestion names the set-up, so no two answers would be equal.
  delete subject.suggestPath;
  if (column === null) question.print?.(found, buffered, options, subject);
  const text = parts.join("");
  const equal = printed.get(text);
  if (equal !== undefined) terminal.out(`\n${wrap(`With ${label}: the same as with ${equal}.`)}\n`);
  else if (text !== "") {
    terminal.out(`${printed.size > 0 ? "\n" : ""}With ${label}:\n${text}`);
    printed.set(text, label);
  }
  return { found, column };
}

/** Prints the table of the set-ups, if their answers are columns, and names those that decide the verdict. */
function printTogether(
  runs: readonly (Omit<LoadedSetUp, "loaded"> & { verdict: Verdict; column: Column | null })[],
  verdict: Verdict,
  terminal: Terminal,
): void {
  const columns = runs.flatMap(({ column, parameters }) =>
    column === null ? [] : { ...column, parameters },
  );
  if (columns.length > 0) terminal.out(columnsText(columns));
  const worst = runs.filter((run) => run.verdict === verdict).map(({ label }) => label);
  const word = { true: "Passed", false: "Failed", undecided: "Undecided" }[verdict];
  terminal.out(`\n${wrap(`${word} with ${worst.join("; ")}.`)}\n`);
}

/** Drops repeated notes, because every set-up and every fresh run has the same ones. */
export function withoutRepeatedNotes(terminal: Terminal): Terminal {
  const printed = new Set<string>();
  return {
    ...terminal,
    err(text) {
      // A thread hands over all its notes at once.
      for (const part of text.split(/^(?=note: )/m)) {
        if (!printed.has(part)) terminal.err(part);
        if (part.startsWith("note: ")) printed.add(part);
      }
    },
  };
}

/** Prints the answer of a question that the lab's traffic has stopped before it had a result. Throws any other error. */
function tooBusy(error: unknown, terminal: Terminal): CommonKeys {
  if (!(error instanceof BusyError)) throw error;
  terminal.out(formatDoubts([error.doubt]));
  return commonKeys(judge(false, [error.doubt]), []);
}

/** Returns the words that ask the same question about one set-up. */
function commandFor(
  name: string,
  paths: readonly string[],
  flags: LabFlags,
  parameters: LoadedSetUp["parameters"],
): (readonly string[])[] {
  const values = Object.entries(parameters).filter(([key]) => key in (flags.set ?? {}));
  return [
    commandWords(name),
    ...paths.map((path) => [path]),
    ...values.map(([key, value]) => ["--set", `${key}=${value}`]),
    ...(flags.seed === undefined ? [] : [["--seed", `${flags.seed}`]]),
  ];
}

function askSetUps(
  question: Question,
  operands: readonly string[],
  flags: LabFlags & SampleFlags & Given,
  plainTerminal: Terminal,
  read: typeof readSetUps = readSetUps,
  write?: (answer: object, subject: Subject) => string,
): number {
  const { name, operand } = question;
  const { paths, request } =
    operand === undefined ? { paths: operands, request: undefined } : splitRequest(name, operands);
  const options = checkOptions(
    question.options,
    operand === undefined ? flags : { ...flags, [operand]: request },
  );
  const setUps = read(name, paths, flags).map(
    (setUp): LoadedSetUp => ({ ...setUp, loaded: prepared(question, setUp.loaded, options) }),
  );
  const samples = sampleDirectories(
    flags,
    setUps.map(({ label }) => label),
  )?.map((one) => new SampleFiles(one, flags));
  const json = new JsonFile(flags.json, plainTerminal);
  const terminal = withoutRepeatedNotes(json.terminal);
  const typed = [request, ...Object.values(flags).flat()].filter((one) => typeof one === "string").join("\n");
  const printed = new Map<string, string>();
  const runs = setUps.map(({ loaded, parameters, label }, i) => {
    const command = commandFor(name, paths, flags, parameters);
    const { found, column, isWhole } = skippingCiphers(terminal, (skip, own) => {
      const subject = subjectOf(samples ? loaded : skip(loaded, typed), own, samples?.[i].watch);
      subject.suggestPath = () =>
        pathHint(subject.live.lab, command, subject.run.results, {
          words: command.with(0, commandWords("load")),
          live: subject.live,
        });
      try {
        const asked =
          setUps.length > 1
            ? askOneOfSeveral(question, subject, options, label, printed, own)
            : { found: askAndPrint(question, subject, options, own), column: null };
        if (write !== undefined)
          own.out(
            afterVerdict(
              () => write(asked.found, subject),
              () => "",
            ),
          );
        return { ...asked, isWhole: true };
      } catch (error) {
        return { found: tooBusy(error, own), column: null, isWhole: false };
      }
    });
    // An answer can hold its whole lab, so only what is written is kept.
    const { verdict, doubts, notes } = found;
    const document = flags.json === undefined ? null : (isWhole && question.json?.(found)) || found;
    return { verdict, doubts, notes, parameters, label, column, document };
  });
  const all = combined(
    runs,
    runs.flatMap(({ notes }) => notes),
  );
  if (runs.length > 1) printTogether(runs, all.verdict, terminal);
  json.write(() =>
    runs.length === 1
      ? runs[0].document!
      : { ...all, runs: runs.map(({ parameters, document }) => ({ parameters, ...document })) },
  );
  if (samples) terminal.out(samplesText(samples.map(({ written }) => written)));
  return VERDICT_STATUS[all.verdict];
}

/**
 * `operands` are the files, and the question's own operand if it has one. `write` stores an answer, and returns a line
 * that says where. Returns the exit status. A bug after the verdict is thrown after the answer.
 */
export const askFiles: typeof askSetUps = (...args) => withLateBugs(() => askSetUps(...args));
