/**
 * Traces what a step has changed in the headers of a packet, by comparing them before and after it. A target or
 * statement therefore need not report its own effect. Only traced packets come here.
 */

import { isIpEtherType } from "../wire/ethernet.ts";
import {
  ipDaddr,
  ipFragOff,
  ipHeaderLen,
  ipProtocol,
  ipSaddr,
  ipTos,
  ipTtl,
  isIp6Header,
} from "../wire/inet.ts";
import { formatIp } from "../wire/ip-address.ts";
import { IP_HLEN, IP_OFFSET, IPPROTO_TCP, IPPROTO_UDP } from "../wire/ipv4.ts";
import { TCP_HLEN, tcpDoff, tcpFlags } from "../wire/tcp.ts";
import {
  TCPOPT_EOL,
  TCPOPT_MSS,
  TCPOPT_NOP,
  TCPOPT_SACK,
  TCPOPT_SACK_PERM,
  TCPOPT_TIMESTAMP,
  TCPOPT_WINDOW,
} from "../wire/tcp-options.ts";
import { UDP_HLEN, udpDport, udpSport } from "../wire/udp.ts";
import type { Skb } from "./skb.ts";
import { TRACE_HEADER } from "./trace.ts";

export interface HeaderField {
  readonly name: string;
  /** Whether it is an address or a port. */
  readonly isEndpoint?: boolean;
  /** Words a change of its value, such as `1460 -> 1300`. */
  changeText(from: number, to: number): string;
}

/** The value of a TCP option that the segment lacks. */
const ABSENT = -1;
const ECN_NAMES = ["Not-ECT", "ECT(1)", "ECT(0)", "CE"];
const FLAG_NAMES = ["FIN", "SYN", "RST", "PSH", "ACK", "URG", "ECE", "CWR"];

const field = (name: string, text: (value: number) => string = String): HeaderField => ({
  name,
  changeText: (from, to) => `${text(from)} -> ${text(to)}`,
});

const DSCP = field("DSCP");
const ECN = field("ECN", (value) => ECN_NAMES[value]);
const TTL = field("TTL");
const HOP_LIMIT = field("hop limit");
const SOURCE = { ...field("source", formatIp), isEndpoint: true };
const DESTINATION = { ...field("destination", formatIp), isEndpoint: true };
const SOURCE_PORT = { ...field("source port"), isEndpoint: true };
const DESTINATION_PORT = { ...field("destination port"), isEndpoint: true };
const FLAGS = field(
  "TCP flags",
  (value) => FLAG_NAMES.filter((_, bit) => (value >> bit) & 1).join("|") || "none",
);

const OPTION_NAMES: Readonly<Record<number, string>> = {
  [TCPOPT_MSS]: "MSS",
  [TCPOPT_WINDOW]: "window scale",
  [TCPOPT_SACK_PERM]: "SACK permitted",
  [TCPOPT_SACK]: "SACK",
  [TCPOPT_TIMESTAMP]: "timestamps",
};

function optionText(from: number, to: number): string {
  if (to === ABSENT) return "removed";
  return from === ABSENT ? `${to} added` : `${from} -> ${to}`;
}

/** By kind. Frame comments are cached by the identity of a field. */
const OPTIONS: readonly HeaderField[] = Array.from({ length: 256 }, (_, kind) => ({
  name: OPTION_NAMES[kind] ?? `TCP option ${kind}`,
  changeText: optionText,
}));

type Values = Map<HeaderField, number>;

/** An option with more than two bytes of data gets the value 0, so that only its presence counts. */
function readOptions(view: DataView, from: number, values: Values): void {
  for (let at = from; at + 1 < view.byteLength && view.getUint8(at) !== TCPOPT_EOL;) {
    const kind = view.getUint8(at);
    const length = kind === TCPOPT_NOP ? 1 : view.getUint8(at + 1);
    if (length === 0 || at + length > view.byteLength) return;
    if (length > 1)
      values.set(
        OPTIONS[kind],
        length === 4 ? view.getUint16(at + 2) : length === 3 ? view.getUint8(at + 2) : 0,
      );
    at += length;
  }
}

/** Reads the fields that a rule can write. Lengths and checksums only follow from those. */
function valuesOf(headers: Uint8Array): Values {
  const view = new DataView(headers.buffer);
  const values: Values = new Map();
  values.set(DSCP, ipTos(view, 0) >> 2).set(ECN, ipTos(view, 0) & 3);
  values.set(isIp6Header(view, 0) ? HOP_LIMIT : TTL, ipTtl(view, 0));
  values.set(SOURCE, ipSaddr(view, 0)).set(DESTINATION, ipDaddr(view, 0));
  const l4 = ipHeaderLen(view, 0);
  if (headers.length < l4 + UDP_HLEN) return values;
  values.set(SOURCE_PORT, udpSport(view, l4)).set(DESTINATION_PORT, udpDport(view, l4));
  if (headers.length < l4 + TCP_HLEN) return values;
  values.set(FLAGS, tcpFlags(view, l4));
  readOptions(view, l4 + TCP_HLEN, values);
  return values;
}

/** Returns the offset after the TCP or UDP header, or after the IP header if there is neither. */
function headersEnd({ view, tail }: Skb, ip: number): number {
  const l4 = ip + ipHeaderLen(view, ip);
  const proto = (ipFragOff(view, ip) & IP_OFFSET) === 0 ? ipProtocol(view, ip) : 0;
  if (proto === IPPROTO_TCP && l4 + TCP_HLEN <= tail) return Math.min(tail, l4 + tcpDoff(view, l4));
  return proto === IPPROTO_UDP && l4 + UDP_HLEN <= tail ? l4 + UDP_HLEN : l4;
}

/** Copies the headers from the offset `ip` for {@link traceHeaderChanges}. Returns null without a trace or without IP. */
export function tracedHeaders(skb: Skb, ip: number): Uint8Array | null {
  if (skb.trace === null || !isIpEtherType(skb.protocol) || ipHeaderLen(skb.view, ip) < IP_HLEN) return null;
  return skb.bytes.slice(ip, headersEnd(skb, ip));
}

/** Adds a record for each field that differs from `before`. The caller must still own the packet. */
export function traceHeaderChanges(skb: Skb, ip: number, before: Uint8Array): void {
  let same = 0;
  while (same < before.length && before[same] === skb.bytes[ip + same]) same++;
  const after = same === before.length ? null : tracedHeaders(skb, ip);
  if (after === null) return;
  const [old, now] = [valuesOf(before), valuesOf(after)];
  for (const one of new Set([...old.keys(), ...now.keys()])) {
    const [from, to] = [old.get(one) ?? ABSENT, now.get(one) ?? ABSENT];
    if (from !== to) skb.trace!.add(TRACE_HEADER, from, to, one);
  }
}
