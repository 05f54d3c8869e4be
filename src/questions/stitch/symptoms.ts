/** Lists the signs that a request failed in the programs, although the network delivered it. */
import { DNS_NOERROR, DNS_NXDOMAIN, DNS_QR, DNS_RCODES, dnsRcode } from "../../engine/wire/dns.ts";
import { ALERTS } from "../../host/tls/connection.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Packet } from "./connections.ts";
import { CONTENT_WORDS, DATAGRAM, type Frames } from "./frames.ts";
import { isHttpStatus, TLS_ALERT, TLS_HELLO } from "./messages.ts";
import type { Exchange } from "./outcome.ts";
import { unfinishedOf } from "./unfinished.ts";
import { UNFINISHED_TEXTS } from "./wording.ts";

/** Other 4xx statuses are everyday answers. This one often means that a proxy and its server disagree on the protocol. */
const BAD_REQUEST = 400;
const FIRST_SERVER_ERROR = 500;
const DNS_PORT = 53;

export interface Symptom {
  readonly text: string;
  /** The frame that shows it. */
  readonly frame: number;
  /** False if it only deserves a note. */
  readonly isDoubt: boolean;
}

export function symptomsOf(frames: Frames, exchange: Exchange): Symptom[] {
  const { ending, packets, request } = exchange;
  if (ending.outcome !== "answered") return [];
  if (request !== undefined && frames.kind[request.first] === DATAGRAM)
    return frames.formOf(request.first).dport === DNS_PORT ? dnsSymptoms(frames, packets) : [];
  const messages = packets.filter(({ first, isRepeat }) => frames.message[first] !== 0 && !isRepeat);
  const failure = tlsFailure(frames, messages);
  if (failure !== null) return [failure];
  const errors = messages.flatMap(({ first }) => httpError(frames, first) ?? []);
  const unfinished = unfinishedOf(frames, exchange);
  return unfinished === null
    ? errors
    : [...errors, { ...unfinished, text: UNFINISHED_TEXTS[unfinished.kind] }];
}

const errorReply = (error: string, frame: number): Symptom => ({
  text: `the server answered with ${error}`,
  frame,
  isDoubt: false,
});

function httpError(frames: Frames, frame: number): Symptom | null {
  const status = frames.message[frame];
  const isError = status === BAD_REQUEST || (isHttpStatus(status) && status >= FIRST_SERVER_ERROR);
  return isError ? errorReply(`HTTP ${status}`, frame) : null;
}

function alertText(description: number): string {
  const name = Object.entries(ALERTS).find(([, value]) => value === description)?.[0];
  const words = name?.replace(/[A-Z]/g, "_$&").toLowerCase();
  return `the fatal TLS alert ${words ?? description}`;
}

function tlsFailure({ message }: Frames, messages: readonly Packet[]): Symptom | null {
  // Later binary data, such as an upload, can resemble a hello.
  if (messages.length === 0 || message[messages[0].first] !== TLS_HELLO) return null;
  for (const { first: frame, isReply } of messages) {
    if (isReply && isHttpStatus(message[frame]))
      return { text: "the server answered TLS with plain HTTP", frame, isDoubt: true };
    if (message[frame] < TLS_ALERT) continue;
    const text = `the ${isReply ? "server" : "client"} sent ${alertText(message[frame] - TLS_ALERT)}`;
    return { text, frame, isDoubt: true };
  }
  return null;
}

/** A resolver sends its A and AAAA queries from one port, so one response does not answer the whole connection. */
function dnsSymptoms(frames: Frames, packets: readonly Packet[]): Symptom[] {
  const idAndFlags = ({ first }: Packet): number => frames.content[first * CONTENT_WORDS];
  const datagrams = packets.filter(({ first }) => frames.kind[first] === DATAGRAM);
  const isDns = datagrams.every((one) => one.isReply === ((idAndFlags(one) & DNS_QR) !== 0));
  if (!isDns) return [];
  return groupBy(datagrams, (one) => `${idAndFlags(one) >>> 16}`).flatMap((group) => {
    const response = group.findLast(({ isReply }) => isReply);
    if (response === undefined)
      return group.length > 1
        ? { text: "a repeated DNS query got no response", frame: group[0].last, isDoubt: true }
        : [];
    const rcode = dnsRcode(idAndFlags(response));
    // Search domains make NXDOMAIN a part of successful lookups.
    if (rcode === DNS_NOERROR || rcode === DNS_NXDOMAIN) return [];
    return errorReply(`DNS ${DNS_RCODES[rcode] ?? `error ${rcode}`}`, response.first);
  });
}
