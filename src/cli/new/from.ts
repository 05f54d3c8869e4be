/** `meshwire new --from`: writes a lab around a user's files. */

import { existsSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, relative, sep } from "node:path";
import { CALLS_ASSUMPTION } from "../../generate/calls.ts";
import { readManifests } from "../../generate/manifests/read.ts";
import type { Input, LabPlan, Network } from "../../generate/plan.ts";
import { oneLine, renderPlan } from "../../generate/render.ts";
import { designOf, type SitesOptions } from "../../generate/sites/lab-text.ts";
import { isStackText, readStack } from "../../generate/stack/read.ts";
import { loadWithGivenKeys } from "../../lab/file/given-keys.ts";
import { type Doubt, formatCaveats, judge, skipped } from "../../lab/verdict.ts";
import { printNote } from "../../questions/output.ts";
import { settledTrial } from "../../repair/gate/baseline.ts";
import { aligned } from "../../util/aligned.ts";
import { ScenarioError, UsageError } from "../../util/errors.ts";
import { FileError, withFileErrors } from "../../util/file-error.ts";
import { firstResult } from "../../util/first-result.ts";
import { distinct } from "../../util/group-by.ts";
import { shortList } from "../../util/list-text.ts";
import { userWord } from "../../util/user-shell.ts";
import { wrap } from "../../util/wrap.ts";
import { OK } from "../failure.ts";
import { createFile, labReaders, readProjectFile, readStdin, readText, STDIN } from "../io/files.ts";
import type { Terminal } from "../io/terminal.ts";
import { splitCaptures, withCaptures } from "./captures.ts";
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

/** Only the files of a stack add up. Of other inputs the last one applies, as for any option. */
function readSources(
  paths: readonly string[],
  terminal: Terminal,
): Pick<Input, "path" | "text" | "overrides"> {
  const sources = distinct(paths).map(readSource);
  const files = sources.flatMap(({ path, text }) => (text === null ? [] : { path, text }));
  if (files.length === sources.length && files.some(({ text }) => isStackText(text)))
    return { ...files[0], overrides: files.slice(1) };
  if (sources.length > 1) printNote("--from merges only stack files; the last value applies", terminal);
  return { ...sources.at(-1)!, overrides: [] };
}

/** Runs a lab whose file does not exist yet, and returns what its proxies have found in their options. */
function proxyDoubts(file: string, text: string): Doubt[] {
  const { readImport, readAdjacent } = labReaders(file);
  try {
    const { machines } = settledTrial(loadWithGivenKeys(file, text, null, readImport, readAdjacent)).lab;
    return [...machines.values()].flatMap((machine) => [...machine.proxyDoubts.values()]);
  } catch (error) {
    if (!(error instanceof ScenarioError || error instanceof UsageError)) throw error;
    return [
      skipped(
        "the lab stopped before Traefik had shown its options",
        "run the lab, correct its error, and create it again",
      ),
    ];
  }
}

function placementText(placed: NonNullable<LabPlan["placed"]>, { addresses }: Network): string {
  const nodesText = (nodes: readonly string[]): string =>
    nodes.length === addresses.size ? "any" : shortList(nodes) || "none";
  const rows = [...placed].map(([service, nodes]) => [oneLine(service), nodesText(nodes)]);
  const advice =
    'This placement is a guess. To move a service, edit the lines under "Set-up", or give it a constraint such as `node.hostname == b1`.';
  return `\n${aligned([["SERVICE", "NODES"], ...rows]).join("\n")}\n\n${wrap(advice, "")}\n`;
}

/** Returns the exit status. Throws FileError if the input is invalid, or if the lab file exists or cannot be written. */
export function createLabFrom(
  file: string,
  from: readonly string[],
  terminal: Terminal,
  unfiltered = false,
  sites?: SitesOptions,
): number {
  const { captures, others } = splitCaptures(from);
  const { path, text, overrides } = readSources(others, terminal);
  const isStack = text !== null && [{ text }, ...overrides].some((one) => isStackText(one.text));
  if (sites !== undefined && (!isStack || sites.cluster !== "swarm"))
    throw new UsageError("--site with --from needs a stack file, and builds only a swarm", 2);
  const directory = withFileErrors(file, () => realpathSync(dirname(file)));
  const nameInLab = (other: string): string | null => {
    if (other === PIPE_NAME || !existsSync(other)) return null;
    const name = relative(directory, realpathSync(other));
    return name.split(sep)[0] === ".." || isAbsolute(name) ? null : name.replaceAll(sep, "/") || ".";
  };
  if (text === null && captures.length === 0 && hasRecordings(path))
    return createLabFromDumps(file, path, directory, terminal, { unfiltered });
  if (unfiltered) throw new FileError(`${path}: --unfiltered needs a directory of dumps and captures`);
  const input = {
    path,
    text,
    overrides,
    directory,
    nameInLab,
    readText: readProjectFile,
    sites: sites && designOf(sites),
  };
  const declared = firstResult(READERS, (read) => read(input));
  if (declared === null)
    throw new FileError(
      `${path}: expected one stack file with \`services\`, a file or directory of Kubernetes manifests, or a directory of node dumps`,
    );
  const { plan, figures } = withCaptures(declared, captures);
  const assumptions = [
    ...new Set(plan.assumptions),
    ...(plan.settings.calls?.length ? [CALLS_ASSUMPTION] : []),
  ];
  const warnings = [...new Set(plan.warnings)].map((one) => `Warning: ${one}.`);
  const title = basename(file).replace(/\.[^.]*$/, "");
  const render = (doubts: readonly Doubt[]): string =>
    renderPlan(title, { ...plan, doubts, assumptions, warnings });
  const found = plan.hasTraefik ? proxyDoubts(file, render([])) : [];
  const doubts = judge(false, [...plan.doubts, ...found]).doubts.map((doubt) => ({
    ...doubt,
    what: oneLine(doubt.what),
    remedy: oneLine(doubt.remedy),
  }));
  createFile(file, render(doubts));
  terminal.out(
    `Created ${file}. Check its assumptions.\nTo send its requests, and to list the exposed ports:\n\n  npx meshwire run ${userWord(file)}\n  npx meshwire reach ${userWord(file)} --from client\n`,
  );
  if (plan.placed !== undefined) terminal.out(placementText(plan.placed, plan.network));
  terminal.out(figures);
  for (const note of warnings) terminal.out(`\n${wrap(oneLine(note), "")}\n`);
  if (doubts.length > 0) terminal.out(`\n${formatCaveats(doubts)}`);
  return OK;
}
