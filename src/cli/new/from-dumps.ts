/** `meshwire new --from DIRECTORY` for dumps and captures: builds the lab, repeats the failed requests, and reports. */

import { existsSync } from "node:fs";
import { basename } from "node:path";
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { labText, type MissingInput } from "../../generate/dumps/lab-text.ts";
import { Losses } from "../../generate/dumps/losses.ts";
import {
  endsAtHandshake,
  hostCommand,
  idleSecOf,
  type LabRequest,
  type Replay,
  replay,
  requestOf,
  transferCommand,
} from "../../generate/dumps/request.ts";
import { type Flow, type Place, Traffic } from "../../generate/dumps/traffic.ts";
import type { Section } from "../../generate/plan.ts";
import { type Network, prefixText } from "../../lab/file/around/network.ts";
import { buildNetwork } from "../../lab/file/around/sites.ts";
import { type LoadedLabFile, loadLabFile } from "../../lab/file/load.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import { type Doubt, formatCaveats } from "../../lab/verdict.ts";
import { type StitchOptions, stitch } from "../../questions/stitch/stitch.ts";
import { UNRECORDED } from "../../repair/trial/settle.ts";
import { ScenarioError } from "../../util/errors.ts";
import { FileError } from "../../util/file-error.ts";
import { groupBy } from "../../util/group-by.ts";
import { userWord } from "../../util/user-shell.ts";
import { wrap } from "../../util/wrap.ts";
import { OK } from "../failure.ts";
import { createFile, labReaders } from "../io/files.ts";
import type { Terminal } from "../io/terminal.ts";
import { readRecordings } from "./recordings.ts";

/** A failed connection of the captures. `lab` is null if no machine of the lab can send it. */
interface Comparison {
  readonly flow: Flow;
  readonly lab: (LabRequest & Replay) | null;
  /** The captures that can locate its end. */
  readonly files: readonly string[];
}

const flowText = ({ connection: { protocol, src, dst } }: Flow): string =>
  `${protocol} ${src.replace(/(?<=\.\d+|\]):\d+$/, "")} > ${dst}`;

function placeText({ isReply, file, hasLeft }: Place): string {
  const where =
    file === null ? "between the captured hosts" : hasLeft ? `after leaving ${file}` : `in ${file}`;
  return `the ${isReply ? "reply" : "request"} ends ${where}`;
}

/** Names the captures further along the path that are no evidence, with what would make them so. */
function blindText({ flow, lab, files }: Comparison): string {
  const hops = (flow.place.isReply ? lab?.trail?.reply : lab?.trail?.request)?.hops ?? [];
  const ahead = hops.slice(hops.findLastIndex(({ machine }) => machine === flow.place.file) + 1);
  return [...flow.blind]
    .filter(
      ([name, why]) =>
        ahead.some(({ machine }) => machine === name) && (why === "time" || !files.includes(name)),
    )
    .map(([name, why]) =>
      why === "time"
        ? ` The capture of ${name} is no evidence, because it has no frames both before and after that packet.`
        : ` The capture of ${name} is no evidence, because a filter could hide that packet; if it had none, add --unfiltered.`,
    )
    .join("");
}

function comparisonText(comparison: Comparison): string {
  const { flow, lab } = comparison;
  const real = `${flowText(flow)} (${flow.connection.outcome}): ${placeText(flow.place)}.${blindText(comparison)}`;
  if (lab === null) return `${real} The lab cannot repeat it, because no dump has its client.`;
  if (lab.isSame) return `${real} In the lab, it fails at the same place.`;
  if (lab.place === null) return `${real} The lab does not reproduce this: the request works there.`;
  const other = placeText(lab.place);
  return `${real} The lab fails differently: ${other === placeText(flow.place) ? "it has another outcome" : other}.`;
}

function sectionOf(comparison: Comparison): Section {
  const { lab } = comparison;
  const steps = lab && [
    { machine: lab.machine.name, command: hostCommand(lab), expected: ["...", `[${lab.status}]`] },
  ];
  return { text: comparisonText(comparison), steps: steps ?? [] };
}

/** A pass proves nothing where the real request failed and the lab's does not. */
function doubtOf({ flow, lab }: Comparison, network: Network): MissingInput[] {
  if (lab === null || lab.place !== null) return [];
  const { name } = network.named(flow.place.file ?? "") ?? lab.machine;
  const what = `${flowText(flow)} works in the lab, but in the captures ${placeText(flow.place)}`;
  const remedy = "collect the dumps while the fault occurs, and capture on every machine of the path";
  return [{ machine: name, what, remedy }];
}

/** Throws FileError if the dumps do not fit into one lab. */
function load(file: string, from: string, network: Network): LoadedLabFile {
  try {
    return loadLabFile(file, labText("", network), null, labReaders(file).readImport);
  } catch (error) {
    if (!(error instanceof ScenarioError) || error.file !== file) throw error;
    const problem = error.message.slice(`${error.file}:${error.line}:${error.col}: `.length);
    throw new FileError(`${from}: the dumps do not fit into one lab: ${problem}`);
  }
}

/** Adds the captured losses that the dumps do not explain to the network, and repeats the failed requests. */
function compare(network: Network, traffic: Traffic, loadLab: () => LoadedLabFile): Comparison[] {
  const run = (loaded: LoadedLabFile, flow: Flow, files: readonly string[]): Comparison => {
    const request = requestOf(flow, network);
    return { flow, files, lab: request && { ...request, ...replay(loaded, request, files) } };
  };
  const plain = loadLab();
  const losses = new Losses(network, traffic);
  const before = labText("", network);
  const first = [...traffic.failures, ...traffic.narrowed].map((flow) => {
    const proven = run(plain, flow, traffic.filesFor(flow, false));
    // A capture that only seems unfiltered counts if the dumps do not explain the failure.
    return proven.lab?.place === null ? { ...proven, files: traffic.filesFor(flow, true) } : proven;
  });
  for (const { flow, lab, files } of first) if (lab !== null) losses.add(flow, lab, files);
  const isUnchanged = labText("", network) === before;
  const changed = isUnchanged ? null : loadLab();
  const last = first
    .slice(0, traffic.failures.length)
    .map((one) => (changed === null ? one : run(changed, one.flow, one.files)));
  for (const comparison of last) noteSilence(comparison, network);
  const loaded = loadLab();
  // The handshake alone finds the place, but a repair must also carry what follows it.
  return last.map(({ flow, lab, files }) => {
    if (!lab?.place || !endsAtHandshake(flow) || lab.isControl) return { flow, lab, files };
    const whole = { ...lab, command: transferCommand(flow) };
    return { flow, files, lab: { ...whole, status: replay(loaded, whole, files).status } };
  });
}

/** Dumps alone leave open whether keepalives prevent an idle timeout. The captures show that none did. */
function noteSilence({ flow, lab }: Comparison, network: Network): void {
  const machine = lab?.isSame ? network.named(lab.trail?.lost?.fate.machine ?? "") : undefined;
  if (machine?.dumped !== undefined && idleSecOf(flow) !== null) machine.observed.add("nat-expired");
}

function summaryOf(file: string, { machines, segments }: Network): string[] {
  const names = (isDumped: boolean): string =>
    machines
      .filter(({ dumped }) => (dumped !== undefined) === isDumped)
      .map(({ name }) => name)
      .join(", ");
  const guessed =
    names(false) === "" ? "" : ` Guessed: ${names(false)}. A pass through a guess is undecided.`;
  const facts = [
    ...machines.flatMap(({ name, facts, isRouter, isBridge }) =>
      isRouter || isBridge ? [...facts].map((fact) => `${name}: ${fact}`) : [],
    ),
    ...segments.flatMap(({ name, fact }) => (fact === undefined ? [] : `${name}: ${fact}`)),
  ];
  const sites = groupBy(segments, ({ subnet }) => JSON.stringify(subnet))
    .filter((group) => group.some(({ isRepeated }) => isRepeated))
    .map((group) => {
      const members = group.map((segment) =>
        machines
          .flatMap(({ name, nics }) => (nics.some((nic) => nic.segment === segment) ? name : []))
          .join(", "),
      );
      return `The MAC addresses in the dumps show that ${prefixText(group[0].subnet!)} is not one link, so the lab separates: ${members.join("; ")}.`;
    });
  const shown =
    facts.length === 0 ? [] : ["", "From the captures:", ...facts.map((fact) => wrap(`- ${fact}`))];
  return [
    wrap(`Created ${file}. Imported: ${names(true)}.${guessed}`, ""),
    ...sites.map((text) => wrap(text, "")),
    ...shown,
  ];
}

/** Says what a command leaves out of the client's real traffic. */
function coverageOf({ flow, isControl }: LabRequest & Replay): string[] {
  if (flow.connection.protocol !== "tcp")
    return ["The command repeats only the packet that failed. Larger or later ones can meet other faults."];
  if (!endsAtHandshake(flow)) return [];
  return [
    isControl
      ? "The command only connects, because the lab lacks the real server. The data can meet other faults."
      : "The captures end at the handshake, so the command sends and fetches test data. It does not cover idle times or the client's own protocol.",
  ];
}

function nextCommand(file: string, comparisons: readonly Comparison[]): string[] {
  // A repair for TCP is tried with more traffic than one for a ping.
  const rank = ({ isSame, flow }: LabRequest & Replay): number =>
    2 * Number(isSame) + Number(flow.connection.protocol === "tcp");
  const [lab] = comparisons.flatMap(({ lab }) => (lab?.place ? lab : [])).sort((a, b) => rank(b) - rank(a));
  if (lab === undefined) return ["To check the machines:", "", `  npx meshwire check ${userWord(file)}`];
  const from = lab.namespace === undefined ? lab.machine.name : `${lab.machine.name}/${lab.namespace.name}`;
  const lines = [
    "To find the cause and try a repair:",
    "",
    `  npx meshwire explain ${userWord(file)} --from ${userWord(from)} ${userWord(lab.command)}`,
    ...coverageOf(lab).flatMap((text) => ["", wrap(text, "")]),
  ];
  if (lab.flow.connection.protocol !== "tcp" || lab.isControl) return lines;
  const { daddr, dport } = lab.flow.form;
  const idleSec = idleSecOf(lab.flow);
  const check = `  npx meshwire check ${userWord(file)} --from ${userWord(from)} --to ${userWord(formatIpPort(daddr, dport))}`;
  return [
    ...lines,
    "",
    `After you add the repair to the lab, check the ${idleSec === null ? "limits of the path" : "recorded idle time"}:`,
    "",
    idleSec === null ? check : `${check} --min-idle ${idleSec}s`,
  ];
}

function noFailureText(doubts: readonly Doubt[]): string {
  if (doubts.length === 0) return "The captures have no failed request.";
  const advice =
    "The lab repeats no request, because the captures prove no failure. If one failed, give its command to `meshwire explain`.";
  return `${formatCaveats(doubts)}${wrap(advice, "")}`;
}

/** `labDirectory` is the real path of the lab file's directory. Returns the exit status. Throws for invalid input. */
export function createLabFromDumps(
  file: string,
  from: string,
  labDirectory: string,
  terminal: Terminal,
  options: StitchOptions,
): number {
  if (existsSync(file)) throw new FileError(`${file} already exists; choose another name`);
  const { hosts, sources } = readRecordings(from, labDirectory);
  const stitched = sources.length === 0 ? null : stitch(sources, options);
  const traffic = stitched && new Traffic(stitched, hosts);
  const network = buildNetwork(hosts, traffic);
  const loadLab = (): LoadedLabFile => load(file, from, network);
  const comparisons = traffic === null ? [] : compare(network, traffic, loadLab);
  // An invalid section shows only when its dump is imported.
  if (comparisons.length === 0) new LabFileRun(loadLab(), UNRECORDED).finish();
  const title = basename(file).replace(/\.[^.]*$/, "");
  const doubts = comparisons.flatMap((comparison) => doubtOf(comparison, network));
  createFile(file, labText(title, network, comparisons.map(sectionOf), doubts));

  const lines = summaryOf(file, network);
  if (comparisons.length > 0)
    lines.push("", "Failed requests:", ...comparisons.map((one) => wrap(`- ${comparisonText(one)}`)));
  else if (stitched !== null) lines.push("", noFailureText(stitched.doubts));
  if (traffic !== null && traffic.omitted > 0)
    lines.push(`- ${traffic.omitted} more are not repeated; \`meshwire stitch\` lists them.`);
  terminal.out(`${[...lines, "", ...nextCommand(file, comparisons)].join("\n")}\n`);
  return OK;
}
