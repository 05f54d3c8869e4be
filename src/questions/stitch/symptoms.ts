/** Lists the signs that a request failed in the programs, although the network delivered it. */
import { DNS_NOERROR, DNS_QR, DNS_RCODES, dnsRcode } from "../../engine/wire/dns.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Packet } from "./connections.ts";
import { CONTENT_WORDS, DATAGRAM, type Frames } from "./frames.ts";
import { DNS_PORT, isHttpStatus } from "./messages.ts";
import type { Exchange } from "./outcome.ts";

/** Other 4xx statuses are everyday answers. This one often means that a proxy and its server disagree on the protocol. */
const BAD_REQUEST = 400;
const FIRST_SERVER_ERROR = 500;

export interface Symptom {
  readonly text: string;
  /** A few words for the summary, to follow "with". */
  readonly label: string;
  /** The frame that shows it. */
  readonly frame: number;
  /** False if it only deserves a note. */
  readonly isDoubt: boolean;
}

export function symptomsOf(frames: Frames, exchange: Exchange): Symptom[] {
  const { ending, packets, request, suspicion } = exchange;
  if (ending.outcome !== "answered") return [];
  if (suspicion === null && request !== undefined && frames.kind[request.first] === DATAGRAM)
    return frames.formOf(request.first).dport === DNS_PORT ? dnsSymptoms(frames, packets) : [];
  const messages = packets.filter(({ first, isRepeat }) => frames.message[first] !== 0 && !isRepeat);
  const errors = messages.flatMap(({ first }) => httpError(frames, first) ?? []);
  return suspicion === null ? errors : [...errors, suspicion];
}

const errorReply = (error: string, frame: number): Symptom => ({
  text: `the server answered with ${error}`,
  label: error,
  frame,
  isDoubt: false,
});

function httpError(frames: Frames, frame: number): Symptom | null {
  const status = frames.message[frame];
  const isError = status === BAD_REQUEST || (isHttpStatus(status) && status >= FIRST_SERVER_ERROR);
  return isError ? errorReply(`HTTP ${status}`, frame) : null;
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
        ? {
            text: "a repeated DNS query got no response",
            label: "no response",
            frame: group[0].last,
            isDoubt: true,
          }
        : [];
    const rcode = dnsRcode(idAndFlags(response));
    if (rcode === DNS_NOERROR) return [];
    return errorReply(`DNS ${DNS_RCODES[rcode] ?? `error ${rcode}`}`, response.first);
  });
}
