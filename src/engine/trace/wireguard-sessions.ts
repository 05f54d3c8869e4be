/**
 * Supplies the WireGuard handshakes that a file lacks. Wireshark decrypts a message only after a handshake in which the
 * receiver had the same index, address and port (wg_sessions_lookup in epan/dissectors/packet-wireguard.c). So a session
 * that is older than the capture needs its handshake for each side of a NAT, and any session again after a peer has roamed.
 */
import { distinct } from "../../util/group-by.ts";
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
import type { RecordedInterface } from "../pcap/recorder.ts";
import { formatIp, isIp6 } from "../wire/ip-address.ts";
import { eventsOf } from "./events.ts";
import { type Endpoints, flowKey, reversed } from "./inner-packet.ts";
import type { Tunnel } from "./tunnels.ts";

const MAC_BYTES = 6;

/** A session as one interface sees it, in the direction from the initiator to the responder. */
interface View {
  readonly ends: Endpoints;
  readonly interfaceId: number;
  readonly isOutgoing: boolean;
  /** The destination and source MAC addresses, if the interface has any. */
  readonly macs: Uint8Array;
}

interface Session {
  readonly handshake: Handshake;
  readonly responderIndex: number;
  /** By their endpoints. */
  readonly views: Map<string, View>;
  isInserted: boolean;
}

export interface MissingHandshake {
  readonly handshake: Handshake;
  /** The first data message that needs it. */
  readonly frame: IndexedFrame;
  readonly views: readonly View[];
}

/** Both handshake messages start with their sender's index, and a response then has that of the initiator. */
const senderIndex = (view: DataView, off: number): number => view.getUint32(off + 4, true);
const initiatorIndex = (response: DataView, off: number): number => response.getUint32(off + 8, true);

const swapped = (macs: Uint8Array): Uint8Array =>
  Uint8Array.of(...macs.subarray(MAC_BYTES), ...macs.subarray(0, MAC_BYTES));

export class WireguardSessions {
  /** By the indexes of both ends. */
  private readonly sessions = new Map<number, Session>();
  private readonly noted = new WeakSet<Handshake>();
  /** The index and the endpoints of each initiation that the file has with its keys. */
  private readonly initiations = new Set<string>();
  /** By the responder's index: the endpoints of each frame that has completed such a handshake. */
  private readonly captured = new Map<number, string[]>();
  private readonly missing = new Map<Session, IndexedFrame>();

  note({ handshake }: Tunnel): void {
    if (handshake === undefined || this.noted.has(handshake)) return;
    this.noted.add(handshake);
    const response = viewOf(handshake.response);
    const responderIndex = senderIndex(response, 0);
    // Each end has its own record of the handshake.
    if (this.sessions.get(responderIndex)?.handshake.response.join() === handshake.response.join()) return;
    const session = { handshake, responderIndex, views: new Map<string, View>(), isInserted: false };
    this.sessions.set(responderIndex, session).set(initiatorIndex(response, 0), session);
  }

  /** Reports whether a UDP payload of at least 8 bytes is a handshake, or the data of a noted session. */
  isMessage(view: DataView, off: number, end: number): boolean {
    const type = messageType(view, off);
    if (type === MESSAGE_DATA) return this.sessions.has(dataReceiverIndex(view, off));
    if (type === MESSAGE_HANDSHAKE_INITIATION) return end - off === INITIATION_LEN;
    return type === MESSAGE_HANDSHAKE_RESPONSE && end - off === RESPONSE_LEN;
  }

  /** Reads the message at `off` of the frame's view. */
  read(frame: IndexedFrame, off: number, ends: Endpoints): void {
    const { view } = frame.sighting.data;
    const type = messageType(view, off);
    if (type === MESSAGE_DATA) this.readData(frame, dataReceiverIndex(view, off), ends);
    else if (type === MESSAGE_HANDSHAKE_RESPONSE) {
      const [index, key] = [senderIndex(view, off), flowKey(0, reversed(ends))];
      if (this.initiations.has(initiatorIndex(view, off) + key))
        this.captured.set(index, [...(this.captured.get(index) ?? []), key]);
    } else if (eventsOf(frame.copy!.records, "tunnel").some(({ keys }) => keys !== undefined))
      this.initiations.add(senderIndex(view, off) + flowKey(0, ends));
  }

  /** Returns the handshakes that the frames since the previous call need, in their order. The caller must write them. */
  takeMissing(): MissingHandshake[] {
    const all = [...this.missing].map(([{ handshake, views }, frame]) => ({
      handshake,
      frame,
      views: [...views.values()],
    }));
    this.missing.clear();
    return all;
  }

  private readData(frame: IndexedFrame, index: number, own: Endpoints): void {
    const session = this.sessions.get(index)!;
    const isAlong = index === session.responderIndex;
    const ends = isAlong ? own : reversed(own);
    const key = flowKey(0, ends);
    if (session.views.has(key)) return;
    const { interfaceId, type, data } = frame.sighting;
    const macs = data.bytes.slice(0, 2 * MAC_BYTES);
    const isOutgoing = isAlong === (type === PACKET_OUTGOING);
    session.views.set(key, { ends, interfaceId, isOutgoing, macs: isAlong ? macs : swapped(macs) });
    // Beside a NAT, each direction needs a copy of its own. A capture of both ends of a link has two.
    const captured = this.captured.get(session.responderIndex) ?? [];
    session.isInserted ||= captured.filter((other) => other === key).length < (captured.length === 1 ? 1 : 2);
    if (session.isInserted && !this.missing.has(session)) this.missing.set(session, frame);
  }
}

/**
 * Returns the frames of a handshake. Wireshark gives a message to the copy with its destination, and then stores the source
 * in that copy, as if the peer had roamed. So the two directions must not share a copy beside a NAT. Messages to the initiator
 * prefer the latest initiation, and the others the latest response, which this order uses to keep them apart.
 */
export function handshakeFrames(
  { handshake, frame, views }: MissingHandshake,
  interfaces: readonly RecordedInterface[],
): Sighting[] {
  const toResponder = distinct(views, ({ ends }) => `${ends.daddr} ${ends.dport}`);
  const toInitiator = views.length === 1 ? [] : distinct(views, ({ ends }) => `${ends.saddr} ${ends.sport}`);
  const frameOf = ({ ends, interfaceId, isOutgoing, macs }: View, isInitiation: boolean): Sighting => {
    const { saddr, daddr, sport, dport } = isInitiation ? ends : reversed(ends);
    const datagram = udp({ sport, dport }, isInitiation ? handshake.initiation : handshake.response);
    const packet = encode(
      (isIp6(daddr) ? ip6 : ip)({ src: formatIp(saddr), dst: formatIp(daddr) }, datagram),
    );
    const bytes = withLinkHeader(
      packet,
      interfaces[interfaceId].linkType,
      isInitiation ? macs : swapped(macs),
    );
    const type = isOutgoing === isInitiation ? PACKET_OUTGOING : PACKET_HOST;
    return { ...frame.sighting, interfaceId, type, data: ByteRange.of(bytes), bulkBytes: 0 };
  };
  return [
    ...[...toResponder, ...toInitiator].map((view) => frameOf(view, true)),
    ...[...toInitiator, ...toResponder].map((view) => frameOf(view, false)),
  ];
}
