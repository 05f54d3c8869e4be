/**
 * Selects the frames of each HTTPS connection on one interface: the first that its ClientHello passes. Wireshark restarts
 * decryption at each copy of a ServerHello, so it can lose the responses in a file with all interfaces.
 */
import { viewOf } from "../../engine/packet/decode.ts";
import type { Sighting } from "../../engine/pcap/packet-index.ts";
import { endpointsAt, innermostIp } from "../../engine/trace/inner-packet.ts";
import { asciiText } from "../../host/ascii.ts";
import { HANDSHAKE, HEADER_BYTES } from "../../host/tls/connection.ts";
import { CLIENT_HELLO, PADDED_BYTES } from "../../host/tls/messages.ts";

const HELLO_START = [HANDSHAKE, 3, 1, PADDED_BYTES >> 8, PADDED_BYTES & 255, CLIENT_HELLO];
/** This many bytes of the record include the client's random number. */
const UNIQUE_BYTES = 43;

/** Identifies the ClientHello of a lab's HTTPS client at the end of a frame, or returns null. */
function helloIn(frame: Uint8Array): string | null {
  const at = frame.length - HEADER_BYTES - PADDED_BYTES;
  if (at < 0) return null;
  for (let i = 0; i < HELLO_START.length; i++) if (frame[at + i] !== HELLO_START[i]) return null;
  return asciiText(frame.subarray(at, at + UNIQUE_BYTES));
}

export class HttpsFrames {
  private readonly hellos = new Set<string>();
  /** Both directions of the selected connections, by interface number. */
  private readonly flows: (Set<string> | undefined)[] = [];

  /** Must see all frames in order. */
  selects({ bytes, interfaceId }: Sighting, linkType: number): boolean {
    const hello = helloIn(bytes);
    const isNew = hello !== null && !this.hellos.has(hello);
    if (isNew) this.flows[interfaceId] ??= new Set();
    const flows = this.flows[interfaceId];
    if (flows === undefined) return false;
    const view = viewOf(bytes);
    const ip = innermostIp(view, linkType);
    if (ip < 0) return false;
    const { saddr, sport, daddr, dport } = endpointsAt(view, ip);
    const flow = `${saddr} ${sport} ${daddr} ${dport}`;
    if (isNew) {
      this.hellos.add(hello);
      flows.add(flow).add(`${daddr} ${dport} ${saddr} ${sport}`);
    }
    return flows.has(flow);
  }
}
