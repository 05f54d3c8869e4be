/** The datagram of a UDP request: its payload, a command that sends it, and its packets in a capture. */

import type { Recorder } from "../../engine/pcap/recorder.ts";
import { SEC } from "../../engine/sim/sim.ts";
import {
  DNS_A,
  DNS_CLASS_IN,
  DNS_QR,
  DNS_RD,
  decodeDns,
  dnsRcode,
  encodeDns,
} from "../../engine/wire/dns.ts";
import { asciiBytes, asciiText } from "../../host/ascii.ts";
import { loadMark, markedRequest } from "../../host/observer.ts";
import { type Observed, observe } from "../../inspect/diagnosis/diagnoser.ts";
import { withStrayReplies } from "../../inspect/diagnosis/udp-replies.ts";
import { connectionOf } from "../../inspect/failure/connections.ts";
import { wasLost } from "../../inspect/failure/outcome.ts";
import type { Lab } from "../../lab/lab.ts";
import { quotedWord } from "../../userland/shell/runtime/tracing.ts";
import type { LoadPlan } from "./plan.ts";

const OLD_PORT = 40_000;

/** A name server ignores anything but a query. These ports end as its own does, such as 5353 and the NodePort 30053. */
const mayBeDns = (port: number): boolean => port % 100 === 53;

/** A forwarder passes such a name on. It may answer for `local` itself, also when its upstream server is down. */
export const PUBLIC_DOMAIN = "example.net";

const queryOf = (id: number, label: string, domain: string): Uint8Array => {
  const questions = [{ name: `${label}.${domain}.`, type: DNS_A, class: DNS_CLASS_IN }];
  return encodeDns({ id, flags: DNS_RD, questions, answers: [], authorities: [], additionals: [] }, false);
};

export const payloadOf = (port: number, request: number, domain: string): Uint8Array =>
  mayBeDns(port)
    ? queryOf(request & 0xffff, loadMark(request), domain)
    : asciiBytes(`${loadMark(request)}\n`);

/** Returns the result code of a name server's reply from a port; null for any other reply, such as an echo. */
export function rcodeOf(port: number, reply: Uint8Array): number | null {
  const flags = (mayBeDns(port) && decodeDns(reply)?.flags) || 0;
  return (flags & DNS_QR) === 0 ? null : dnsRcode(flags);
}

/** Returns a command that sends such a datagram, with `isOld` always from one port. It fails without a reply. */
export function datagramCommand({ url, timeoutNs, domain }: LoadPlan, isOld: boolean): string {
  const escaped = (bytes: Uint8Array): string =>
    asciiText(bytes).replace(/[^a-z]/g, (char) => `\\${char.charCodeAt(0).toString(8)}`);
  const writer = mayBeDns(url.port) ? `printf '${escaped(queryOf(1, "test", domain))}'` : "echo test";
  const options = `-u -w ${Math.ceil(timeoutNs / SEC)}${isOld ? ` -p ${OLD_PORT}` : ""}`;
  return `${writer} | nc ${options} ${quotedWord(url.host.replace(/[[\]]/g, ""))} ${url.port} | grep -q .`;
}

/** An old flow also carries other requests. This removes their packets from the connections of a capture. */
export function withOwnDatagrams(
  lab: Lab,
  recorder: Recorder,
  all: readonly Observed[],
  request: number,
): Observed[] {
  const narrowed = all.flatMap((one) => {
    if (one.connection.protocol !== "udp") return one;
    // A reply without the mark belongs to the request before it.
    let latest: number | null = null;
    const own = one.packets.filter((packet) => {
      latest = markedRequest(packet.path.bytes) ?? latest;
      // A lost ICMP error only hides why the request has failed.
      return latest === request && !(packet.mark === "icmp error" && wasLost(packet));
    });
    if (latest === null) return one;
    // The capture may have started with the reply to an earlier request.
    const packets = own.map((packet) => ({ ...packet, isReply: packet.isReply !== own[0].isReply }));
    return packets.length === 0 ? [] : observe(lab, recorder, connectionOf(packets));
  });
  return withStrayReplies(narrowed);
}
