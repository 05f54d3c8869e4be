/** `meshwire new --from`: writes a lab around a user's files. */

import { existsSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, relative, sep } from "node:path";
import { hasReplacedPattern } from "../../generate/allowlist/patterns.ts";
import { CALLS_ASSUMPTION } from "../../generate/calls.ts";
import { readManifests } from "../../generate/manifests/read.ts";
import type { Input, LabPlan } from "../../generate/plan.ts";
import { privateCopies } from "../../generate/private-copies.ts";
import { oneLine, renderPlan } from "../../generate/render.ts";
import { readStack } from "../../generate/stack/read.ts";
import { formatDoubts, judge } from "../../lab/verdict.ts";
import { FileError, withFileErrors } from "../../util/file-error.ts";
import { firstResult } from "../../util/first-result.ts";
import { userWord } from "../../util/user-shell.ts";
import { wrap } from "../../util/wrap.ts";
import { OK } from "../failure.ts";
import { createFile, readStdin, readText, STDIN } from "../io/files.ts";
import type { Terminal } from "../io/terminal.ts";
import { createLabFromDumps } from "./from-dumps.ts";
import { hasRecordings } from "./recordings.ts";

/** A reader returns null if the input is not of its kind. */
const READERS: readonly ((input: Input) => LabPlan | null)[] = [readStack, readManifests];

const PIPE_NAME = "standard input";

/** Reads the input once, because a pipe cannot be read again. */
function readSource(path: string): Pick<Input, "path" | "text"> {
  if (path === STDIN || path === "/dev/stdin") return { path: PIPE_NAME, text: readStdin() };
  const found = withFileErrors(path, () => statSync(path));
  if (found.isDirectory()) return { path, text: null };
  return { path: found.isFile() ? path : PIPE_NAME, text: readText(path) };
}

function patternNotes(files: ReadonlyMap<string, string>): string[] {
  const names = [...files].filter(([, text]) => hasReplacedPattern(text)).map(([name]) => name);
  if (names.length === 0) return [];
  return [
    `A placeholder replaces a pattern of grep in the lab's copy of ${names.join(", ")}. Restore the pattern if a container needs it and it is not a secret.`,
  ];
}

/** Returns the exit status. Throws FileError if the input is invalid, or if the lab file exists or cannot be written. */
export function createLabFrom(file: string, from: string, terminal: Terminal, unfiltered = false): number {
  const { path, text } = readSource(from);
  const directory = withFileErrors(file, () => realpathSync(dirname(file)));
  const nameInLab = (other: string): string | null => {
    if (other === PIPE_NAME || !existsSync(other)) return null;
    const name = relative(directory, realpathSync(other));
    return name.split(sep)[0] === ".." || isAbsolute(name) ? null : name.replaceAll(sep, "/") || ".";
  };
  if (text === null && hasRecordings(path))
    return createLabFromDumps(file, path, directory, terminal, { unfiltered });
  if (unfiltered) throw new FileError(`${from}: --unfiltered needs a directory of dumps and captures`);
  const input = { path, text, directory, nameInLab, readText };
  const plan = firstResult(READERS, (read) => read(input));
  if (plan === null)
    throw new FileError(
      `${path}: expected one stack file with \`services\`, a file or directory of Kubernetes manifests, or a directory of node dumps`,
    );
  const doubts = judge(false, plan.doubts).doubts.map((doubt) => ({
    ...doubt,
    what: oneLine(doubt.what),
    remedy: oneLine(doubt.remedy),
  }));
  const copies = privateCopies(plan, input);
  const files = new Map([...plan.files, ...copies.files]);
  const notes = [...copies.notes, ...patternNotes(files)];
  const assumptions = [
    ...new Set(plan.assumptions),
    ...(plan.settings.calls?.length ? [CALLS_ASSUMPTION] : []),
    ...notes,
  ];
  const warnings = [...new Set(plan.warnings)].map((one) => `Warning: ${one}.`);
  createFile(
    file,
    renderPlan(basename(file).replace(/\.[^.]*$/, ""), { ...plan, doubts, files, assumptions, warnings }),
  );
  terminal.out(
    `Created ${file}. Check its assumptions.\nTo send its requests, and to list the exposed ports:\n\n  npx meshwire run ${userWord(file)}\n  npx meshwire reach ${userWord(file)} --from client\n`,
  );
  for (const note of [...notes, ...warnings]) terminal.out(`\n${wrap(oneLine(note), "")}\n`);
  if (doubts.length > 0) terminal.out(`\n${formatDoubts(doubts)}`);
  return OK;
}
