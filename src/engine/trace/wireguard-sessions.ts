/**
 * Supplies the WireGuard handshakes that a file lacks. Wireshark decrypts a message only after a handshake in which the
 * receiver had the same index, address and port (wg_sessions_lookup in epan/dissectors/packet-wireguard.c). So a session
 * that is older than the capture needs its handshake once for each side of a NAT, and any session again after a peer has roamed.
 */
import { PACKET_HOST, PACKET_OUTGOING } from "../core/skb.ts";
import {
  dataReceiverIndex,
  INITIATION_LEN,
  MESSAGE_DATA,
  MESSAGE_HANDSHAKE_INITIATION,
  MESSAGE_HANDSHAKE_RESPONSE,
  messageType,
  RESPONSE_LEN,
} from "../drivers/wireguard/messages.ts";
import type { Handshake } from "../drivers/wireguard/noise.ts";
import { ip, ip6, udp } from "../packet/build.ts";
import { viewOf } from "../packet/decode.ts";
import { encode } from "../packet/encode.ts";
import { ByteRange } from "../pcap/byte-range.ts";
import { withLinkHeader } from "../pcap/link-header.ts";
import type { IndexedFrame, Sighting } from "../pcap/packet-index.ts";
import { formatIp, isIp6 } from "../wire/ip-address.ts";
import { eventsOf } from "./events.ts";
import { type Endpoints, reversed } from "./inner-packet.ts";
import type { Tunnel } from "./tunnels.ts";

const MAC_BYTES = 6;

export interface MissingHandshake {
  readonly handshake: Handshake;
  /** The data message that needs it, and its endpoints. */
  readonly frame: IndexedFrame;
  readonly ends: Endpoints;
  readonly isFromInitiator: boolean;
}

/** Both handshake messages start with their sender's index, and a response then has that of the initiator. */
const senderIndex = (view: DataView, off: number): number => view.getUint32(off + 4, true);
const initiatorIndex = (response: DataView, off: number): number => response.getUint32(off + 8, true);

const receiverKey = (index: number, { daddr, dport }: Endpoints): string =>
  String.fromCharCode(index >>> 16, index, daddr >> 16, daddr, dport);

export class WireguardSessions {
  /** By the indexes of both ends. */
  private readonly handshakes = new Map<number, Handshake>();
  private readonly noted = new WeakSet<Handshake>();
  /** The senders of the initiations that the file has with their keys. */
  private readonly initiators = new Set<string>();
  /** The receivers whose messages Wireshark can decrypt. */
  private readonly receivers = new Set<string>();

  note({ handshake }: Tunnel): void {
    if (handshake === undefined || this.noted.has(handshake)) return;
    this.noted.add(handshake);
    const response = viewOf(handshake.response);
    this.handshakes.set(senderIndex(response, 0), handshake).set(initiatorIndex(response, 0), handshake);
  }

  /** Reports whether a UDP payload of at least 8 bytes is a handshake, or the data of a noted session. */
  isMessage(view: DataView, off: number, end: number): boolean {
    const type = messageType(view, off);
    if (type === MESSAGE_DATA) return this.handshakes.has(dataReceiverIndex(view, off));
    if (type === MESSAGE_HANDSHAKE_INITIATION) return end - off === INITIATION_LEN;
    return type === MESSAGE_HANDSHAKE_RESPONSE && end - off === RESPONSE_LEN;
  }

  /** Reads the message at `off` of the frame's view. The caller must write the handshake that it returns. */
  read(frame: IndexedFrame, off: number, ends: Endpoints): MissingHandshake | null {
    const { view } = frame.sighting.data;
    const type = messageType(view, off);
    if (type === MESSAGE_DATA) return this.readData(frame, dataReceiverIndex(view, off), ends);
    if (type === MESSAGE_HANDSHAKE_RESPONSE) {
      if (this.initiators.has(receiverKey(initiatorIndex(view, off), ends)))
        this.addResponse(view, off, ends);
    } else if (eventsOf(frame.copy!.records, "tunnel").some(({ keys }) => keys !== undefined))
      this.initiators.add(receiverKey(senderIndex(view, off), reversed(ends)));
    return null;
  }

  private readData(frame: IndexedFrame, index: number, ends: Endpoints): MissingHandshake | null {
    if (this.receivers.has(receiverKey(index, ends))) return null;
    const handshake = this.handshakes.get(index)!;
    const response = viewOf(handshake.response);
    const isFromInitiator = index === senderIndex(response, 0);
    this.addResponse(response, 0, isFromInitiator ? reversed(ends) : ends);
    return { handshake, frame, ends, isFromInitiator };
  }

  private addResponse(view: DataView, off: number, ends: Endpoints): void {
    this.receivers.add(receiverKey(initiatorIndex(view, off), ends));
    this.receivers.add(receiverKey(senderIndex(view, off), reversed(ends)));
  }
}

/** Returns the initiation and the response, on the interface and with the addresses of the frame that needs them. */
export function handshakeFrames(missing: MissingHandshake, linkType: number): Sighting[] {
  const { handshake, frame, ends, isFromInitiator } = missing;
  const { sighting } = frame;
  const own = sighting.data.bytes;
  const swapped = Uint8Array.of(...own.subarray(MAC_BYTES, 2 * MAC_BYTES), ...own.subarray(0, MAC_BYTES));
  return [handshake.initiation, handshake.response].map((message, i) => {
    const isAlong = (i === 0) === isFromInitiator;
    const { saddr, daddr, sport, dport } = isAlong ? ends : reversed(ends);
    const addresses = { src: formatIp(saddr), dst: formatIp(daddr) };
    const packet = encode((isIp6(daddr) ? ip6 : ip)(addresses, udp({ sport, dport }, message)));
    return {
      ...sighting,
      type: isAlong === (sighting.type === PACKET_OUTGOING) ? PACKET_OUTGOING : PACKET_HOST,
      data: ByteRange.of(withLinkHeader(packet, linkType, isAlong ? own : swapped)),
    };
  });
}
