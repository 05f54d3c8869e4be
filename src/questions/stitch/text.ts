/** Prints the result for people: the clocks, the links, and then the failures by the place of their last sighting. */
import { formatIp } from "../../engine/wire/ip-address.ts";
import { formatDoubts } from "../../lab/verdict.ts";
import { aligned } from "../../util/aligned.ts";
import { durationText } from "../../util/duration-text.ts";
import { groupBy } from "../../util/group-by.ts";
import { plural } from "../../util/plural.ts";
import { COLUMNS, wrap } from "../../util/wrap.ts";
import type { Packet } from "./connections.ts";
import { dstText, type Form, type Frames, REJECTION, srcText } from "./frames.ts";
import { outerHeader } from "./outer.ts";
import { PROTOCOL_NAMES } from "./results.ts";
import { servicePort } from "./routes.ts";
import type { Stitched } from "./stitch.ts";
import type { ConnectionResult } from "./types.ts";
import { connectionText, evidenceTexts, failureHeadline, interfaceText, isForgedReset } from "./wording.ts";

/** The connections that the text names in one group. */
const MAX_LISTED = 5;
const OFFSET_DIGITS = 7;

const indented = (text: string, indent = "  "): string => wrap(indent + text, indent);

function clockLines({ files }: Stitched): string[] {
  if (files.length === 1) return [];
  const rows = files.map(({ name, frames, offsetNs, driftPpm, uncertaintyNs }, file) => {
    if (file === 0 || offsetNs === null)
      return [name, `${frames}`, file === 0 ? "reference" : "unknown", "", ""];
    const offset = `${offsetNs > 0 ? "+" : ""}${durationText(offsetNs, OFFSET_DIGITS)}`;
    const uncertainty = uncertaintyNs === null ? "one direction" : durationText(uncertaintyNs);
    return [name, `${frames}`, offset, uncertainty, driftPpm === 0 ? "" : `${driftPpm} ppm`];
  });
  return aligned([["Clock", "Frames", "Offset", "Uncertainty", "Drift"], ...rows]);
}

function linkLines({ links, files }: Stitched): string[] {
  if (links.length === 0) return [];
  const rows = links.map(({ from, to, packets, lost, delayNs }) => [
    `${from} > ${to}`,
    `${packets}`,
    `${lost}`,
    ...(["min", "p50", "p99"] as const).map((key) => (delayNs === null ? "-" : durationText(delayNs[key]))),
  ]);
  const hasOneWay = files.some(({ offsetNs, uncertaintyNs }) => offsetNs !== null && uncertaintyNs === null);
  const header = ["Link", "Packets", "Lost", "Min delay", "Median", "p99"];
  let table = aligned([header, ...rows]);
  if (table.some(({ length }) => length > COLUMNS)) {
    const figures = aligned([header, ...rows.map((row) => row.with(0, ""))]);
    table = figures.flatMap((line, i) => (i === 0 ? line : [wrap(rows[i - 1][0]), line]));
  }
  return [
    ...table,
    "One-way delays assume that both directions are equally fast.",
    ...(hasOneWay ? ["A clock that was fitted in one direction assumes no delay."] : []),
  ];
}

function formText(form: Form): string {
  const tunnel = form.tunnel === null ? "" : ` in ${form.tunnel}${form.vni === null ? "" : ` ${form.vni}`}`;
  return `${srcText(form)} > ${dstText(form)}${tunnel}`;
}

function outerText(form: Form): string {
  const { src, dst, port } = outerHeader(form);
  return `outer ${src} > ${dst}${port === null ? "" : ` port ${port}`}`;
}

/** Shows the headers only where they change, and on a line of their own if they are too long. */
function hopLines(frames: Frames, { path, first }: Packet): string[] {
  const rows = path.flatMap((frame, i) => {
    const place = frames.placeOf(frame);
    const isSame = i > 0 && frames.form[frame] === frames.form[path[i - 1]];
    const form = frames.formOf(frame);
    const row = [
      `  ${frames.fileName(place.file)}:${frames.numberOf(frame)}`,
      `${place.direction ?? ""} ${interfaceText(place)}`.trim(),
      durationText(Math.max(0, frames.timeNs[frame] - frames.timeNs[first])),
      isSame ? "" : formText(form),
    ];
    return isSame || form.tunnel === null ? [row] : [row, ["", "", "", outerText(form)]];
  });
  rows.unshift(["  Frame", "At", "Time", "Packet"]);
  const wide = aligned(rows);
  if (wide.every(({ length }) => length <= COLUMNS)) return wide;
  const narrow = aligned(rows.map((row) => row.slice(0, -1)));
  return narrow.flatMap((line, i) =>
    i === 0 || rows[i][3] === ""
      ? line
      : [...(rows[i][0] === "" ? [] : [line]), indented(rows[i][3], "    ")],
  );
}

/** Names the capture that would locate the failure more exactly. */
function nextStepLines(frames: Frames, { last, isReply, missingAt }: Packet): string[] {
  const form = frames.formOf(last);
  const name = frames.fileName(frames.fileOf(last));
  const advice = (where: string, filter: string): string[] => [
    indented(`To narrow it down, also capture ${where}:`),
    `    tcpdump -i any -s 256 -w next.pcap '${filter}'`,
  ];
  // Inside a machine, NAT may change the destination, and a tunnel ends.
  if (frames.directionOf(last) === "in")
    return [
      indented(`Check the firewall, the routes and rp_filter of ${name}.`),
      ...advice("in its containers, if it has any", `host ${formatIp(form.saddr)}`),
    ];
  const target = formatIp(form.outerDaddr);
  const port = servicePort(form, isReply);
  // A port filter would hide a later fragment.
  const service =
    port === 0 || frames.fragmentStarts.has(last)
      ? `proto ${form.outerProto}`
      : `${PROTOCOL_NAMES[form.outerProto]} port ${port}`;
  const where =
    missingAt < 0
      ? `on the path from ${name} to ${target}`
      : `on a router between ${name} and ${frames.fileName(missingAt)}`;
  return advice(where, `host ${target} and ${service}`);
}

function connectionLines(connections: readonly ConnectionResult[]): string[] {
  // One connection of each kind goes first, so that a rare sign is not cut off.
  const kinds = groupBy(
    connections,
    ({ outcome, signal, signs, prediction }) =>
      `${outcome} ${signal?.icmp} ${Object.keys(signs)} ${prediction?.message}`,
  );
  const listed = [...new Set([...kinds.map(([one]) => one), ...connections])].slice(0, MAX_LISTED);
  const lines = listed.flatMap((one) => [
    indented(`${one.outcome}: ${connectionText(one)}`),
    ...evidenceTexts(one).map((text) => indented(text, "    ")),
  ]);
  const more = connections.length - listed.length;
  return more === 0 ? lines : [...lines, `  and ${more} more, which --json lists`];
}

/** Another capture adds nothing if the sender of the RST or error is known, or if the stop inside a machine is explained. */
function isLocated(connection: ConnectionResult): boolean {
  const { outcome, reason, loss, stop, signal, signs, prediction } = connection;
  if (isForgedReset(connection) || loss?.kind === "checksum" || signs.wrongMac) return true;
  // The packets arrived, so the cause lies in the programs.
  if (reason !== null && outcome !== "stalled" && stop!.missingAt === null) return true;
  if (loss !== null && stop!.direction === "in")
    return loss.kind === "fragment" || prediction?.rule !== undefined;
  if (signal?.file === stop!.file && stop!.direction === null) return signal.from !== null;
  if (stop!.direction !== "in") return false;
  return signal?.file === stop!.file || (signs.mtu ?? signs.wrongSource ?? prediction?.rule) !== undefined;
}

/** Returns three paragraphs for each kind of failure: its connections, its path, and the next step. */
function failureParagraphs({ frames, connections, exchanges }: Stitched): string[][][] {
  const failed = [...connections.keys()].filter((i) => connections[i].stop !== null);
  return groupBy(failed, (i) => failureHeadline(connections[i])).map((group) => {
    const { ending, culprit } = exchanges[group[0]];
    const key = culprit?.packet ?? ending.key!;
    return [
      [wrap(failureHeadline(connections[group[0]])), ...connectionLines(group.map((i) => connections[i]))],
      frames.kind[key.first] === REJECTION
        ? []
        : hopLines(frames, culprit?.loss.kind === "checksum" ? ending.key! : key),
      group.every((i) => isLocated(connections[i])) ? [] : nextStepLines(frames, key),
    ];
  });
}

function remappedLines({ connections }: Stitched): string[] {
  const remapped = connections.filter(({ stop, signs }) => stop === null && signs.remapped !== undefined);
  return remapped.length === 0 ? [] : ["Changed NAT mappings", ...connectionLines(remapped)];
}

const noteLines = ({ notes }: Stitched): string[] => notes.map((note) => wrap(`Note: ${note}`));

const joined = (paragraphs: readonly string[][]): string =>
  paragraphs.flatMap((lines) => (lines.length === 0 ? [] : `${lines.join("\n")}\n`)).join("\n");

/** Returns the parts of the text that the report does not show in another form. */
export const measurementsText = (stitched: Stitched): string =>
  joined([clockLines(stitched), linkLines(stitched), remappedLines(stitched)]);

export const nextStepsText = (stitched: Stitched): string =>
  joined(failureParagraphs(stitched).map(([, , next]) => next));

/** Returns ` (2 with HTTP 503)`, or "". */
function symptomCounts(connections: readonly ConnectionResult[]): string {
  const labels = groupBy(
    connections.flatMap(({ symptoms }) => symptoms),
    (label) => label,
  );
  return labels.length === 0 ? "" : ` (${labels.map((same) => `${same.length} with ${same[0]}`).join(", ")})`;
}

/** Returns the count of each outcome, and what a result without failures cannot show. */
export function summaryOf({ connections }: Stitched): { summary: string; scope: string[] } {
  const counts = groupBy(connections, ({ outcome }) => outcome).map(
    (group) => `${group.length} ${group[0].outcome}${symptomCounts(group)}`,
  );
  const summary =
    counts.length === 0
      ? "No connections."
      : `${plural(connections.length, "connection")}: ${counts.join(", ")}.`;
  const isAnswered = connections.some(({ outcome }) => outcome === "answered");
  const isQuiet = isAnswered && connections.every(({ stop }) => stop === null);
  const scope = isQuiet ? ["An error reply counts as an answer, and errors inside TLS are not visible."] : [];
  return { summary, scope };
}

export function stitchText(stitched: Stitched): string {
  const { summary, scope } = summaryOf(stitched);
  const paragraphs = [
    clockLines(stitched),
    linkLines(stitched),
    ...failureParagraphs(stitched).flat(),
    remappedLines(stitched),
    [...noteLines(stitched), ...scope, wrap(summary)],
  ];
  return joined(paragraphs) + formatDoubts(stitched.doubts);
}
