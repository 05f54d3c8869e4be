/** Replays the unanswered and refused requests that stopped in a dumped machine, to predict the rule that dropped them. */
import { inject } from "../../engine/api/send.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { EMPTY_ROUTE_QUERY, routeGet } from "../../engine/ctl/route-get.ts";
import { viewOf } from "../../engine/packet/decode.ts";
import { walkCaptured } from "../../engine/packet/headers.ts";
import { LINKTYPE_ETHERNET } from "../../engine/pcap/link-type.ts";
import { MS } from "../../engine/sim/sim.ts";
import type { Fate } from "../../engine/trace/journey.ts";
import { ETH_HLEN, ethDstHi, ethDstLo, ethType } from "../../engine/wire/ethernet.ts";
import { ipIsFragment, ipSealHeader, ipTotLen, l4ChecksumSet } from "../../engine/wire/inet.ts";
import { LabFileRun, type LoadedLabFile } from "../../lab/file/run.ts";
import { DumpEvidence } from "../../lab/import/evidence.ts";
import { SysError } from "../../util/errors.ts";
import { groupBy } from "../../util/group-by.ts";
import { withSurroundings } from "../dump-request.ts";
import { isSyn } from "./connections.ts";
import { type Frames, type Place, SEGMENT } from "./frames.ts";
import { asEthernet, type Reread, reread } from "./read.ts";
import type { Stitched } from "./stitch.ts";
import type { ConnectionResult } from "./types.ts";
import { connectionText } from "./wording.ts";

/** Each prediction builds a lab of its own, so that no packet meets the conntrack entries of another. */
const MAX_PREDICTIONS = 50;
/** The stand-in listeners start within this time. */
const STARTUP_NS = 100 * MS;
const MAX_FRAME_BYTES = ETH_HLEN + 0xffff;
/** A locally administered address, for a frame whose capture has no Ethernet header. */
const SENDER_MAC = [2, 0, 0, 0, 0, 1];

interface Candidate {
  readonly connection: ConnectionResult;
  /** The first frame of the request's last stay in the machine. */
  readonly frame: number;
}

const isRefused = ({ connection }: Candidate): boolean => connection.outcome === "refused";

function candidatesOf({ frames, exchanges, connections }: Stitched): Candidate[] {
  return connections.flatMap((connection, i) => {
    const { outcome, key } = exchanges[i].ending;
    if (outcome !== "unanswered" && outcome !== "refused") return [];
    if (key === null || key.isReply || key.missingAt >= 0) return [];
    const frame =
      key.path[key.path.findLastIndex((one) => frames.fileOf(one) !== frames.fileOf(key.last)) + 1];
    // Dumps lack conntrack entries, which a later segment needs.
    const isOpening = frames.kind[frame] !== SEGMENT || isSyn(frames, frame);
    return isOpening && frames.directionOf(frame) !== "out" ? [{ connection, frame }] : [];
  });
}

/** Sets the `prediction` of the connections, and adds a note for each that it cannot make. */
export function predict(stitched: Stitched, dumps: LoadedLabFile): void {
  const { frames, files, notes } = stitched;
  const machines = dumps.spec.machines
    .filter(({ imported }) => imported !== undefined)
    .map(({ name }) => name);
  for (const machine of machines)
    if (!files.some(({ name }) => name === machine))
      notes.push(`No capture matches the dump of ${machine}. Name one with ${machine}=FILE.`);
  const all = candidatesOf(stitched).filter(({ connection }) => machines.includes(connection.stop!.file));
  const firsts = groupBy(all, ({ connection }) => `${connection.stop!.file} ${connection.dst}`).map(
    ([one]) => one,
  );
  const chosen = [...new Set([...firsts, ...all])]
    .sort((a, b) => Number(isRefused(a)) - Number(isRefused(b)))
    .slice(0, MAX_PREDICTIONS);
  if (all.length > chosen.length)
    notes.push(`Only ${chosen.length} of ${all.length} requests were replayed. Select others with --filter.`);
  const byFrame = new Map(chosen.map(({ frame, connection }) => [frame, connection]));
  for (const read of reread(frames, [...byFrame.keys()])) {
    const connection = byFrame.get(read.frame)!;
    const result = replay(frames, dumps, read);
    if (typeof result === "string") notes.push(`No prediction for ${connectionText(connection)}: ${result}.`);
    // A closed port refuses without a rule, which leaves nothing to predict.
    else if (connection.outcome !== "refused" || result.rule !== undefined) connection.prediction = result;
  }
}

/** Returns the fate of a frame, or the reason why the dump cannot tell it. */
function replay(frames: Frames, dumps: LoadedLabFile, read: Reread): Fate | string {
  const place = frames.placeOf(read.frame);
  const machine = frames.fileName(place.file);
  const bytes = restoredFrame(read);
  if (bytes === null) return "the request is fragmented or malformed";
  const loaded = withSurroundings(dumps, machine, "");
  const { lab } = new LabFileRun(loaded, { traces: true, recordRun: false }).live;
  lab.wait(STARTUP_NS);
  const view = viewOf(bytes);
  const dev = entranceOf(lab.machine(machine).hostNs, place, view, frames.formOf(read.frame).outerSaddr);
  if (dev === undefined || !dev.isUp || dev.hardHeaderLen === 0)
    return `the dump of ${machine} has no Ethernet interface that is up and matches the frame`;
  view.setUint16(0, dev.addrHi);
  view.setUint32(2, dev.addrLo);
  const since = lab.notes.mark();
  const request = inject(lab, dev, bytes, {});
  if (request.hops.some((hop) => hop.machine !== machine) || request.fate.nextHop !== undefined)
    return `the dump does not explain the loss, because ${machine} forwards the packet`;
  const [doubt] = lab.doubts(request.fate.kind === "arrived" ? "delivered" : "failed", since);
  const gap = new DumpEvidence(lab, loaded.spec.surroundings).missingSection(request.hops);
  return (doubt ?? gap)?.what ?? request.fate;
}

/** Finds the interface by its index, its name or its MAC address. A file with none of them leaves the route to the sender. */
function entranceOf(
  ns: NetNs,
  { ifindex, name, linkType }: Place,
  frame: DataView,
  sender: number,
): NetDevice | undefined {
  if (ifindex !== 0) return ns.deviceByIndex(ifindex);
  const isAddressed = ({ addrHi, addrLo }: NetDevice): boolean =>
    addrHi === ethDstHi(frame, 0) && addrLo === ethDstLo(frame, 0);
  return (
    ns.device(name) ?? (linkType === LINKTYPE_ETHERNET ? ns.devices().find(isAddressed) : routeTo(ns, sender))
  );
}

function routeTo(ns: NetNs, daddr: number): NetDevice | undefined {
  try {
    return routeGet(ns, { ...EMPTY_ROUTE_QUERY, daddr }).dst.dev;
  } catch (error) {
    if (error instanceof SysError) return undefined;
    throw error;
  }
}

/** Fills in what the snap length cut off, and the checksums that were offloaded. Returns null if the packet is not whole. */
function restoredFrame(read: Reread): Uint8Array | null {
  const captured = asEthernet(read);
  const lenBytes = captured.length + Math.max(0, read.record.origLen - read.record.bytes.length);
  if (lenBytes > MAX_FRAME_BYTES) return null;
  const bytes = new Uint8Array(lenBytes);
  bytes.set(captured);
  const view = viewOf(bytes);
  const headers = walkCaptured(view, ethType(view, 0), ETH_HLEN, lenBytes);
  for (const { name, off, length } of headers.toReversed()) {
    if (length === 0) return null;
    if (name !== "ip" && name !== "ip6") continue;
    const totalBytes = ipTotLen(view, off);
    if (ipIsFragment(view, off) || totalBytes <= length || off + totalBytes > lenBytes) return null;
    ipSealHeader(view, off, totalBytes);
    l4ChecksumSet(view, off);
  }
  if (bytes.subarray(SENDER_MAC.length, 2 * SENDER_MAC.length).every((byte) => byte === 0))
    bytes.set(SENDER_MAC, SENDER_MAC.length);
  return bytes;
}
