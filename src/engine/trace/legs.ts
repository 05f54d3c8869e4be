/**
 * Divides the frames of one packet into legs. A leg is the part of the path on which the packet has the same innermost
 * addresses and ports. An encrypted frame belongs to the leg of its cleartext.
 */
import type { PacketSnapshot } from "../core/trace.ts";
import { ByteRange } from "../pcap/byte-range.ts";
import { LINKTYPE_RAW } from "../pcap/link-type.ts";
import type { IndexedFrame } from "../pcap/packet-index.ts";
import type { RecordedInterface } from "../pcap/recorder.ts";
import { IP_HLEN } from "../wire/ipv4.ts";
import { eventOf } from "./events.ts";
import { type FrameForm, formOf, keepsForm } from "./frame-form.ts";
import { leadsTo } from "./frame-path.ts";
import { encryptionStep, type TunnelType } from "./tunnels.ts";

/** An IP packet just before a tunnel encrypted it. */
export interface Cleartext {
  readonly snapshot: PacketSnapshot;
  readonly data: ByteRange;
  readonly type: TunnelType;
}

/** A frame in the tree of a packet's copies, fragments and segments. */
export interface LegFrame {
  readonly frame: IndexedFrame;
  readonly parent: LegFrame | null;
  /** The number of encryptions around the packet. */
  readonly encryptions: number;
  /** Only the first frame after an encryption has it. */
  readonly cleartext: Cleartext | null;
  /** That of the cleartext, if there is one. Null for the other encrypted frames. */
  readonly form: FrameForm | null;
  leg: Leg | null;
}

export interface Leg {
  readonly key: string;
  /** In capture order. The first has a form. */
  readonly frames: LegFrame[];
}

const isSamePlace = ({ frame: a }: LegFrame, { frame: b }: LegFrame): boolean =>
  a.sighting.interfaceId === b.sighting.interfaceId && a.sighting.type === b.sighting.type;

/** Returns the legs of consecutive frames of a packet. ARP and WireGuard's own messages have none. */
export function legsOf(frames: readonly IndexedFrame[], interfaces: readonly RecordedInterface[]): Leg[] {
  const legs: Leg[] = [];
  const earlier: LegFrame[] = [];
  for (let i = 0; i < frames.length; i++) {
    const next = readFrame(frames[i], earlier, interfaces[frames[i].sighting.interfaceId].linkType);
    next.leg = legOf(next, earlier, legs);
    if (next.leg === null && i === 0) break;
    next.leg?.frames.push(next);
    earlier.push(next);
  }
  return legs;
}

/** Finds the leg of a frame in `legs`, or adds it. */
function legOf(next: LegFrame, earlier: readonly LegFrame[], legs: Leg[]): Leg | null {
  const { form, parent } = next;
  if (parent !== null && form === parent.form && !form?.isLaterFragment) return parent.leg;
  if (form === null || form.isLaterFragment) {
    // An earlier fragment at this place has shown whether NAT has changed the packet.
    const known = earlier.findLast((other) => isSamePlace(other, next)) ?? parent;
    if (known !== null || form === null) return known?.leg ?? null;
  }
  for (let i = 0; i < legs.length; i++) if (legs[i].key === form.key) return legs[i];
  return legs[legs.push({ key: form.key, frames: [] }) - 1];
}

function readFrame(frame: IndexedFrame, earlier: readonly LegFrame[], linkType: number): LegFrame {
  const { data, traceCount } = frame.sighting;
  const { records } = frame.copy!;
  let at = earlier.length - 1;
  while (at >= 0 && !leadsTo(earlier[at].frame, frame)) at--;
  const parent = at < 0 ? null : earlier[at];
  let encryptions = parent?.encryptions ?? 0;
  let encryptedAt = -1;
  for (let i = parent?.frame.sighting.traceCount ?? 0; i < traceCount; i++) {
    const step = encryptionStep(records[i]);
    if (step > 0 && encryptions === 0) encryptedAt = i;
    // A packet from outside the lab is decrypted without having been encrypted in it.
    if (step > 0 || encryptions > 0) encryptions += step;
  }
  const cleartext = encryptions > 0 && encryptedAt >= 0 ? cleartextAt(frame, encryptedAt, earlier) : null;
  let form: FrameForm | null;
  if (encryptions > 0) form = cleartext && formOf(cleartext.data, LINKTYPE_RAW);
  else form = inheritedForm(parent, frame) ?? formOf(data, linkType);
  return { frame, parent, encryptions, cleartext, form, leg: null };
}

function inheritedForm(parent: LegFrame | null, { copy, sighting }: IndexedFrame): FrameForm | null {
  if (parent?.form == null || parent.encryptions > 0 || parent.frame.copy !== copy) return null;
  const before = parent.frame.sighting;
  // A link changes no header. Only GRO changes a frame without a record.
  if (before.traceCount === sighting.traceCount && before.data.length === sighting.data.length)
    return parent.form;
  return keepsForm(parent.form, before.data, sighting.data) ? parent.form : null;
}

/** Returns what the record at `index` has encrypted; null if that was no IP packet, or if an earlier fragment has it. */
function cleartextAt(frame: IndexedFrame, index: number, earlier: readonly LegFrame[]): Cleartext | null {
  const trace = frame.sighting.trace!;
  let { snapshot } = trace;
  while (snapshot !== null && snapshot.count !== index) snapshot = snapshot.previous;
  if (snapshot === null || earlier.some(({ cleartext }) => cleartext?.snapshot === snapshot)) return null;
  const { type, esp } = eventOf(trace.records[index], "tunnel")!;
  // IPsec's tunnel mode has already added its outer header.
  const bytes = esp?.state.isTunnel ? snapshot.bytes.subarray(IP_HLEN) : snapshot.bytes;
  return { snapshot, type, data: ByteRange.of(bytes) };
}

/** Returns the frames that show the packet at the place of `one`: that frame, or all its fragments or segments. */
export function piecesAt(one: LegFrame): LegFrame[] {
  const pieces: LegFrame[] = [];
  for (const other of one.leg!.frames) {
    if (!isSamePlace(one, other) || other.encryptions !== one.encryptions) continue;
    // VXLAN floods a copy to each VTEP, and a packet in a loop comes back.
    if (other.form?.outerDaddr !== one.form!.outerDaddr) continue;
    if (other.form.showsTunnel !== one.form!.showsTunnel && !other.form.isLaterFragment) continue;
    if (!pieces.some(({ frame }) => leadsTo(frame, other.frame))) pieces.push(other);
  }
  return pieces;
}

const tcpBytesOf = (pieces: readonly LegFrame[]): number =>
  pieces.reduce((sum, { form }) => sum + form!.tcpBytes, 0);

/** Reports whether two places show the same TCP data. Between them, GRO can merge packets, and a segment can be lost. */
export const haveSameData = (a: readonly LegFrame[], b: readonly LegFrame[]): boolean =>
  a[0].form!.seq === b[0].form!.seq && tcpBytesOf(a) === tcpBytesOf(b);
