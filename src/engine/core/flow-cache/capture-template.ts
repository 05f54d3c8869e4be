/**
 * Captures and traces of replayed packets. They get the same frames at the same devices, and the same trace
 * records, as on the slow path. The headers are rewritten for each tap in the packet's own buffer, from the
 * values saved in `Skb.replayChecksums` and `Skb.replayIdent`.
 */
import { ethSrcHi, ethSrcLo } from "../../wire/ethernet.ts";
import type { NetDevice } from "../net-device.ts";
import type { Skb } from "../skb.ts";
import { TRACE_NFT_RULE, type TraceRecord } from "../trace.ts";
import type { FlowActions, TapPoint } from "./actions.ts";
import { type FrameShape, H_WORDS, type Headers, writeHeaders } from "./headers.ts";

/** A trace record and its position on the path: after `effects` effects and `taps` taps, in leg `leg`. */
export interface TraceNote {
  readonly record: TraceRecord;
  readonly effects: number;
  readonly taps: number;
  readonly leg: number;
}

/** A stored note. A replay reads only this object unless the record has counters. */
export interface StoredNote extends TraceNote {
  readonly isCounted: boolean;
}

function copyRecord({ kind, a, b, ref, mark }: TraceRecord, packets: number, bytes: number): TraceRecord {
  return { kind, a, b, ref, packets, bytes, mark };
}

/** Copies a note with its record. Replayed packets share that, so it must not be the recorded packet's own. */
function copyNote({ record, effects, taps, leg }: TraceNote): StoredNote {
  const isCounted = record.packets !== 0 || counterOf(record) !== undefined;
  return { record: copyRecord(record, record.packets, record.bytes), effects, taps, leg, isCounted };
}

/**
 * Copies the notes of a flow, but reuses those that another flow of its path has too. Only translations differ, so the
 * notes of many flows stay in the processor's cache.
 */
export function copyNotes(notes: readonly TraceNote[], others: readonly StoredNote[]): StoredNote[] {
  return notes.map((note, i) =>
    i < others.length && isSameNote(note, others[i]) ? others[i] : copyNote(note),
  );
}

/** A replay reads the current counters, so it matters only whether a record has any. */
function isSameNote({ record, effects, taps, leg }: TraceNote, other: TraceNote): boolean {
  const { kind, a, b, ref, packets, mark } = other.record;
  if (effects !== other.effects || taps !== other.taps || leg !== other.leg) return false;
  return (
    record.kind === kind &&
    record.a === a &&
    record.b === b &&
    record.ref === ref &&
    record.mark === mark &&
    (record.packets === 0) === (packets === 0)
  );
}

/**
 * The per-flow data needed to reproduce captures and traces. `headers` has the H_* words for each tap, then
 * those for the end of the path.
 */
export interface CaptureTemplate {
  readonly headers: Int32Array;
  readonly taps: readonly TapPoint[];
  /** The buffer offset of the IP header at the lookup point. */
  readonly start: number;
  /** The number assigned by the `BatchTap`, or -1 before its first use. */
  number: number;
  readonly notes: readonly StoredNote[];
}

/** The `ref` of a TRACE_NFT_RULE. It names its counter, which may be anywhere in the rule. */
interface CountedStep {
  readonly counter: { readonly packets: number; readonly bytes: number } | undefined;
}

const counterOf = ({ kind, ref }: TraceRecord): CountedStep["counter"] =>
  kind === TRACE_NFT_RULE ? (ref as CountedStep).counter : undefined;

/** An iptables table. A trace record that includes counters directly follows the effect that updates them. */
interface RuleCounters {
  /** The packet and byte counters of each rule, interleaved. */
  readonly counters: ArrayLike<number>;
}

/**
 * Passes the packet to the taps of its current leg. A traced packet also updates the rule counters here, one by
 * one, because its trace records include them.
 */
export function replayTaps(actions: FlowActions, template: CaptureTemplate, skb: Skb): void {
  const { headers, notes } = template;
  const { taps } = actions;
  const leg = skb.replayLeg;
  const from = actions.firstTap(leg);
  const to = actions.firstTap(leg + 1);
  if (actions.batchTap !== null) {
    if (from < to) actions.batchTap.packet(template, from, to, skb);
    return;
  }
  const { trace } = skb;
  let next = leg === 0 || !actions.isTraced ? 0 : trace!.nextNote;
  let counted = actions.firstEffect(leg);
  for (let i = from; i < to; i++) {
    const { dev, tap, outgoing, pktType, shape } = taps[i];
    for (; next < notes.length && notes[next].taps <= i; next++)
      counted = replayNote(actions, notes[next], counted, skb);
    writeTapHeaders(shape, headers, i, skb, skb.replayChecksums, skb.replayIdent);
    skb.pktType = pktType;
    tap.frame(dev, skb, shape.start, outgoing);
  }
  for (; next < notes.length && notes[next].leg === leg; next++)
    counted = replayNote(actions, notes[next], counted, skb);
  if (!actions.isTraced) return;
  trace!.nextNote = next;
  actions.applyNow(counted, actions.firstEffect(leg + 1), skb);
}

/**
 * Adds a note's record to the packet's trace, and returns the index of the first effect that has not been applied.
 * A copy of a packet gets a new record, because captures compare records to find where it was made.
 */
function replayNote(
  actions: FlowActions,
  { record, effects, isCounted }: StoredNote,
  counted: number,
  skb: Skb,
): number {
  const trace = skb.trace!;
  if (!isCounted) {
    trace.records.push(trace.parent === null ? record : copyRecord(record, 0, 0));
    return counted;
  }
  // The counters include this packet.
  actions.applyNow(counted, effects, skb);
  const counter = counterOf(record);
  if (counter !== undefined) trace.records.push(copyRecord(record, counter.packets, counter.bytes));
  else {
    const { counters } = actions.effects.targets[effects - 1] as RuleCounters;
    const slot = actions.effects.args[effects - 1];
    trace.records.push(copyRecord(record, counters[2 * slot], counters[2 * slot + 1]));
  }
  return effects;
}

/**
 * Reports whether the frame at `data` has the source address that a capture on its NIC would get from a replay.
 * The flow's key omits that address, because nothing else depends on it.
 */
export function hasRecordedSender({ taps }: FlowActions, nic: NetDevice, { view, data }: Skb): boolean {
  if (taps.length === 0 || taps[0].dev !== nic || taps[0].outgoing) return true;
  const { shape } = taps[0];
  return (
    ethSrcHi(view, data) === ethSrcHi(shape.view, shape.first) &&
    ethSrcLo(view, data) === ethSrcLo(shape.view, shape.first)
  );
}

/** Writes the headers that the packet has at the end of the path. */
export function writeFinalHeaders(
  { taps, shape }: FlowActions,
  { headers }: CaptureTemplate,
  skb: Skb,
): void {
  writeTapHeaders(shape, headers, taps.length, skb, skb.replayChecksums, skb.replayIdent);
}

/**
 * Writes the headers that the packet has at tap number `index`. `checks` and `id` are its `replayChecksums`
 * and `replayIdent`.
 */
export function writeTapHeaders(
  shape: FrameShape,
  headers: Int32Array,
  index: number,
  packet: Headers,
  checks: number,
  id: number,
): void {
  writeHeaders(shape, headers, index * H_WORDS, packet, checks & 0xffff, checks >>> 16, id);
}
