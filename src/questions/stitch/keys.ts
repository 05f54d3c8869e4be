/** Groups the frames that agree in everything that NAT and tunnels keep. */
import { isIp6 } from "../../engine/wire/ip-address.ts";
import { CONTENT_WORDS, DATAGRAM, type Frames, IGNORED, REJECTION, SEGMENT } from "./frames.ts";
import { WordTable } from "./word-table.ts";

/** Returns the groups, each in the order of the files. A group is one packet, or several equal ones. */
export function equalFrames(frames: Frames): number[][] {
  const keys = new WordTable(3 + CONTENT_WORDS, frames.count);
  const keyOf = new Int32Array(frames.count).fill(-1);
  const sizes = new Int32Array(frames.count);
  for (let frame = 0; frame < frames.count; frame++) {
    if (frames.kind[frame] === IGNORED) continue;
    writeKey(frames, frame, keys.row);
    keyOf[frame] = keys.intern();
    sizes[keyOf[frame]]++;
  }
  // Arrays that grow by `push` would take three times the memory.
  const groups = Array.from({ length: keys.size }, (_, key) => new Array<number>(sizes[key]));
  for (let frame = frames.count - 1; frame >= 0; frame--) {
    const key = keyOf[frame];
    if (key >= 0) groups[key][--sizes[key]] = frame;
  }
  for (let key = 0; key < keys.size; key++) {
    if (!hasEcho(frames, groups[key])) continue;
    const [one, ...other] = splitEcho(frames, groups[key]);
    groups[key] = one;
    groups.push(...other);
  }
  return groups;
}

function writeKey(frames: Frames, frame: number, row: Int32Array): void {
  const kind = frames.kind[frame];
  let words = kind >= REJECTION ? CONTENT_WORDS : frames.commonBytes >> 2;
  // IPv6 has no ID, so only the timestamps tell a retransmission from the original.
  if (kind === SEGMENT)
    words = isIp6(frames.formOf(frame).saddr) && !frames.hasCutTimestamps ? CONTENT_WORDS : 2;
  for (let i = 0; i < CONTENT_WORDS; i++) row[i] = i < words ? frames.content[frame * CONTENT_WORDS + i] : 0;
  row[CONTENT_WORDS] = (kind << 8) | frames.flags[frame];
  row[CONTENT_WORDS + 1] = frames.id[frame];
  row[CONTENT_WORDS + 2] = frames.detail[frame];
}

/** Without an ID or a flow label of its own, an echoed datagram has the key of the request. */
function hasEcho(frames: Frames, group: readonly number[]): boolean {
  if (frames.kind[group[0]] !== DATAGRAM) return false;
  const sources = new Set(group.map((frame) => frames.formOf(frame).src));
  return group.some((frame) => sources.has(frames.formOf(frame).dst));
}

/** Separates the two directions. Where NAT has changed both endpoints, the higher port counts as the client's. */
function splitEcho(frames: Frames, group: readonly number[]): number[][] {
  const isClient = new Map<number, boolean>();
  const sides = Map.groupBy(group, (frame) => {
    const { src, dst, sport, dport } = frames.formOf(frame);
    const isRequest = isClient.get(src) ?? !(isClient.get(dst) ?? dport > sport);
    isClient.set(src, isRequest).set(dst, !isRequest);
    return isRequest;
  });
  return [...sides.values()];
}
