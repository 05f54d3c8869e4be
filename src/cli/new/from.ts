/** `meshwire new --from`: writes a lab around a user's files. */

import { existsSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, relative, sep } from "node:path";
import { CALLS_ASSUMPTION } from "../../generate/calls.ts";
import { readManifests } from "../../generate/manifests/read.ts";
import { nodesText, parametersOf } from "../../generate/moves.ts";
import type { Input, LabPlan } from "../../generate/plan.ts";
import { oneLine, renderPlan } from "../../generate/render.ts";
import type { Design } from "../../generate/sites/clusters.ts";
import { designOf, type SitesOptions } from "../../generate/sites/lab-text.ts";
import { isStackText, readStack } from "../../generate/stack/read.ts";
import { loadWithGivenKeys } from "../../lab/file/given-keys.ts";
import { type Doubt, formatCaveats, judge, skipped } from "../../lab/verdict.ts";
import { printNote } from "../../questions/output.ts";
import { settledTrial } from "../../repair/gate/baseline.ts";
import type { Trial } from "../../repair/trial/trial.ts";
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
import { loadHint } from "./load-hint.ts";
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

/** Runs a lab whose file does not exist yet. Returns null if it stops with an error. */
function trialOf(file: string, text: string): Trial | null {
  const { readImport, readAdjacent } = labReaders(file);
  try {
    return settledTrial(loadWithGivenKeys(file, text, null, readImport, readAdjacent));
  } catch (error) {
    if (!(error instanceof ScenarioError || error instanceof UsageError)) throw error;
    return null;
  }
}

/** Returns what the proxies have found in their options. */
function proxyDoubts(trial: Trial | null): Doubt[] {
  if (trial !== null) return [...trial.lab.machines.values()].flatMap((one) => [...one.proxyDoubts.values()]);
  return [
    skipped(
      "the lab stopped before Traefik had shown its options",
      "run the lab, correct its error, and create it again",
    ),
  ];
}

function placementText(file: string, plan: LabPlan): string {
  const placed = [...plan.placed!];
  const rows = placed.map(([name, place]) => [oneLine(name), nodesText(place, plan)]);
  const guessed = placed.flatMap(([name, { isGuess }]) => (isGuess ? oneLine(name) : []));
  const example = [...parametersOf(plan).values()][0];
  const sentences = [
    ...(guessed.length === 0 ? [] : [`The nodes of ${shortList(guessed)} are a guess.`]),
    `To move a workload, give it a site or a node under \`parameters\`, at the top of ${file}.`,
    `\`meshwire load\` compares two sites with --set ${example}=a,b, and loses each with --sites.`,
  ];
  return `\n${aligned([["WORKLOAD", "NODES"], ...rows]).join("\n")}\n\n${wrap(sentences.join(" "), "")}\n`;
}

/** The options of `--site`, with the cluster only if the user has named it. */
type GivenSites = Omit<SitesOptions, "cluster"> & { readonly cluster: SitesOptions["cluster"] | undefined };

/** Throws UsageError. */
function designFor(sites: GivenSites, isStack: boolean): Design {
  const [cluster, files] = isStack ? (["swarm", "a stack file"] as const) : (["k3s", "manifests"] as const);
  if ((sites.cluster ?? cluster) !== cluster)
    throw new UsageError(`--cluster ${sites.cluster} cannot run ${files}; remove the option`, 2);
  return designOf({ ...sites, cluster }, false);
}

/** Returns the exit status. Throws FileError if the input is invalid, or if the lab file exists or cannot be written. */
export function createLabFrom(
  file: string,
  from: readonly string[],
  terminal: Terminal,
  unfiltered = false,
  sites?: GivenSites,
): number {
  const { captures, others } = splitCaptures(from);
  const { path, text, overrides } = readSources(others, terminal);
  const isStack = text !== null && [{ text }, ...overrides].some((one) => isStackText(one.text));
  const hasDumps = text === null && captures.length === 0 && hasRecordings(path);
  if (sites !== undefined && hasDumps)
    throw new UsageError("--site needs a stack file or manifests, because dumps have their own sites", 2);
  const directory = withFileErrors(file, () => realpathSync(dirname(file)));
  const nameInLab = (other: string): string | null => {
    if (other === PIPE_NAME || !existsSync(other)) return null;
    const name = relative(directory, realpathSync(other));
    return name.split(sep)[0] === ".." || isAbsolute(name) ? null : name.replaceAll(sep, "/") || ".";
  };
  if (hasDumps) return createLabFromDumps(file, path, directory, terminal, { unfiltered });
  if (unfiltered) throw new FileError(`${path}: --unfiltered needs a directory of dumps and captures`);
  const input = {
    path,
    text,
    overrides,
    directory,
    nameInLab,
    readText: readProjectFile,
    sites: sites && designFor(sites, isStack),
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
  const suggestsLoad = sites !== undefined && Boolean(plan.settings.calls?.length);
  const trial = plan.hasTraefik || suggestsLoad ? trialOf(file, render([])) : null;
  const found = plan.hasTraefik ? proxyDoubts(trial) : [];
  const doubts = judge(false, [...plan.doubts, ...found]).doubts.map((doubt) => ({
    ...doubt,
    what: oneLine(doubt.what),
    remedy: oneLine(doubt.remedy),
  }));
  createFile(file, render(doubts));
  terminal.out(
    `Created ${file}. Check its assumptions.\nTo send its requests, and to list the exposed ports:\n\n  npx meshwire run ${userWord(file)}\n  npx meshwire reach ${userWord(file)} --from client\n`,
  );
  if (suggestsLoad && trial !== null) terminal.out(loadHint(file, trial));
  if (plan.placed?.size) terminal.out(placementText(file, plan));
  terminal.out(figures);
  for (const note of warnings) terminal.out(`\n${wrap(oneLine(note), "")}\n`);
  if (doubts.length > 0) terminal.out(`\n${formatCaveats(doubts)}`);
  return OK;
}
