/**
 * Formats a conversation in at most 80 columns: the first packet and its reply hop by hop, then one line for
 * each later packet.
 */

import type { Conversation } from "../../engine/trace/conversations.ts";
import { eventsOf } from "../../engine/trace/events.ts";
import { changedBy, headerPhrases, wrapped } from "../../engine/trace/hop-text.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import { type Endpoints, endText, PROTO_ARP } from "../../engine/trace/inner-packet.ts";
import { summaryOf } from "../../engine/trace/journey-of.ts";
import type { PacketPath, Stop } from "../../engine/trace/packet-paths.ts";
import { COLUMNS, clip, endLines, pathLines, titleLine } from "../../engine/trace/path-text.ts";
import { TUNNEL_TYPES } from "../../engine/trace/tunnels.ts";
import { ICMP_REDIRECT } from "../../engine/wire/icmp.ts";
import { placeText } from "../../util/place-text.ts";
import { packetText, payloadBytes } from "./packet-text.ts";

export interface TextStyles {
  /** Colour functions for secondary text and for errors. */
  readonly dim: (text: string) => string;
  readonly bad: (text: string) => string;
}

const isArp = ({ stops }: PacketPath): boolean => stops[0].ends.proto === PROTO_ARP;
const textOf = (path: PacketPath): string => (isArp(path) ? "ARP" : packetText(path.bytes));
const dataBytes = (path: PacketPath): number => (isArp(path) ? 0 : payloadBytes(path.bytes));

/** Describes the packet as it was sent: `client 192.168.200.1:40000 -> 192.168.200.10:8080  SYN`. */
function titleOf(path: PacketPath): string {
  const { before, machine, netns } = hopsOf(path)[0];
  const from = endText(before.saddr, before.sport, before.proto);
  const to = endText(before.daddr, before.dport, before.proto);
  return titleLine(placeText({ machine, netns }), `${from} -> ${to}  ${textOf(path)}`);
}

/** Returns a packet's title, its hops and its drop. `bad` colours the drop. */
export const packetLines = (path: PacketPath, bad: TextStyles["bad"] = String): string[] => [
  clip(titleOf(path)),
  ...pathLines(path),
  ...(path.end === null ? [] : endLines(path.end, "  ").map(bad)),
];

/** Returns the changes of a packet's header fields, each with its machine. */
function headerChanges(path: PacketPath): string[] {
  const { records } = path.trace;
  if (eventsOf(records, "header").length === 0) return [];
  let end = 0;
  return hopsOf(path).flatMap((hop) => {
    end += hop.records.length;
    return headerPhrases(records, end - hop.records.length, end).map((text) => `${text} on ${hop.machine}`);
  });
}

/**
 * Lists the later packets. Consecutive packets of one kind share a line. Each drop reason and each change of a header
 * appears once.
 */
function laterLines({ packets }: Conversation, shown: ReadonlySet<PacketPath>, styles: TextStyles): string[] {
  const startNs = packets[0].path.stops[0].timeNs;
  const lines: string[] = [];
  const explained = new Set([...shown].flatMap(headerChanges));
  const rest = packets.filter(({ path: way }) => !shown.has(way));
  const kind = ({ path: way, isReply: back }: (typeof rest)[number]) =>
    `${back} ${dataBytes(way) > 0 ? "data" : textOf(way)} ${way.end?.reason}`;
  for (let i = 0; i < rest.length;) {
    const { path: way, isReply: back } = rest[i];
    let next = i + 1;
    while (next < rest.length && kind(rest[next]) === kind(rest[i])) next++;
    const bytes = rest.slice(i, next).reduce((sum, { path }) => sum + dataBytes(path), 0);
    const time = `+${((way.stops[0].timeNs - startNs) / 1e6).toFixed(1)} ms`.padStart(12);
    const more = next - i > 1 ? ` (${next - i} packets${bytes > 0 ? `, ${bytes} bytes` : ""})` : "";
    const again = way.end !== null && explained.has(way.end.reason) ? ": dropped again" : "";
    const room = COLUMNS - 21 - more.length - again.length;
    lines.push(`${time}  ${back ? "reply" : "sent "}  ${clip(textOf(way), room)}${more}${again}`);
    const changes = new Set(rest.slice(i, next).flatMap(({ path }) => headerChanges(path)));
    const unexplained = [...changes].filter((change) => !explained.has(change));
    lines.push(...wrapped(unexplained, COLUMNS - 21).map((line) => " ".repeat(21) + line));
    for (const change of changes) explained.add(change);
    if (way.end !== null && again === "") lines.push(...endLines(way.end, " ".repeat(21)).map(styles.bad));
    if (way.end !== null) explained.add(way.end.reason);
    i = next;
  }
  return lines;
}

/**
 * Returns the first reply. An ICMP redirect is none: it only accompanies a packet that was forwarded. Nor is an ICMP error
 * that starts its own conversation, as one about a tunnel's outer packet does.
 */
const replyOf = ({ packets }: Conversation) =>
  packets.find(({ isReply, path }, i) => i > 0 && isReply && summaryOf(path).icmp?.type !== ICMP_REDIRECT)
    ?.path;

export function conversationLines(conversation: Conversation, styles: TextStyles): string[] {
  const { packets } = conversation;
  const first = packets[0].path;
  const reply = replyOf(conversation);
  const lines = packetLines(first, styles.bad);
  if (reply !== undefined) lines.push(...packetLines(reply, styles.bad));
  const shown = new Set(reply === undefined ? [first] : [first, reply]);
  const later = laterLines(conversation, shown, styles);
  if (later.length > 0) lines.push("Later packets:", ...later);
  else if (reply === undefined && !packets[0].isReply) lines.push("No reply.");
  return lines;
}

/**
 * Formats the first request and its reply as a table with one row per interface, grouped by namespace. Lines
 * between the rows name what rewrote the packet.
 */
export function tableLines(conversation: Conversation): string[] {
  const { packets } = conversation;
  const reply = replyOf(conversation);
  const paths = reply === undefined ? [packets[0].path] : [packets[0].path, reply];
  const rows = paths.map(tableRows);
  const head = ["DEVICE", "SOURCE", "DESTINATION", "TTL"];
  const cells = [head, ...rows.flat().filter((row) => typeof row !== "string")];
  const widths = head.map((_, i) => Math.max(...cells.map((row) => row[i].length)));
  const text = (row: Row): string =>
    typeof row === "string"
      ? clip(row)
      : `${INDENT}${row.map((cell, i) => cell.padEnd(widths[i])).join("  ")}`.trimEnd();
  return [
    `HOP${text(head).slice(3)}`,
    ...rows.flatMap((own, i) => [...(i === 0 ? [] : [""]), ...own.map(text)]),
  ];
}

/** The cells of an interface, or a line that spans the table. */
type Row = readonly string[] | string;
const INDENT = "     ";

/** Describes the outer packet at a stop inside a tunnel. */
function carrierText({ trace }: PacketPath, { tunnel, count }: Stop): string {
  const { proto, saddr, sport, daddr, dport } = tunnel!;
  const open: string[] = [];
  for (const { type, isEncap } of eventsOf(trace.records.slice(0, count), "tunnel"))
    if (isEncap) open.push(TUNNEL_TYPES[type].label);
    else open.pop();
  return `in ${open.at(-1) ?? "a tunnel"} from ${endText(saddr, sport, proto)} to ${endText(daddr, dport, proto)}`;
}

function tableRows(path: PacketPath): Row[] {
  const rows: Row[] = [];
  const hops = hopsOf(path);
  let carrier = "";
  let count = 0;
  const addHeaderChanges = (until: number): void => {
    for (const text of headerPhrases(path.trace.records, count, until)) rows.push(`${INDENT}  ${text}`);
    count = until;
  };
  for (const [i, { machine, netns, stops, records, before, after, tunnel }] of hops.entries()) {
    let last = before;
    rows.push(`${String(i + 1).padEnd(INDENT.length)}${machine}/${netns}`);
    const add = (device: string, ends: Endpoints) => {
      const changed = changedBy(records, last, ends);
      if (changed !== "") rows.push(`${INDENT}  by ${changed}`);
      const source = endText(ends.saddr, ends.sport, ends.proto);
      rows.push([device, source, endText(ends.daddr, ends.dport, ends.proto), String(ends.ttl)]);
      last = ends;
    };
    let outer = tunnel?.before ?? null;
    let outerCount = stops[0].count;
    for (const stop of stops) {
      addHeaderChanges(stop.count);
      const text = stop.tunnel === null ? "" : carrierText(path, stop);
      const isSameTunnel = eventsOf(path.trace.records.slice(outerCount, stop.count), "tunnel").length === 0;
      // The table has no column for the outer TTL.
      const changed =
        outer === null || stop.tunnel === null || !isSameTunnel
          ? ""
          : changedBy(records, { ...outer, ttl: stop.tunnel.ttl }, stop.tunnel);
      if (changed !== "") rows.push(`${INDENT}  by ${changed}`);
      if (text !== carrier && text !== "") rows.push(`${INDENT}  ${text}`);
      carrier = text;
      outer = stop.tunnel;
      outerCount = stop.count;
      add(stop.at.name, stop.ends);
    }
    if (i === hops.length - 1) addHeaderChanges(path.trace.records.length);
    if (i === hops.length - 1 && path.end === null && path.arrived && after !== last) add("(socket)", after);
  }
  if (path.end !== null) rows.push(...endLines(path.end, INDENT));
  return rows;
}
