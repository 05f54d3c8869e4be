/** Replays the packets that stopped in a dumped machine, to predict the rule that dropped them. */

import { NamespaceContext } from "../../engine/api/context.ts";
import { inject, send } from "../../engine/api/send.ts";
import type { SendOptions } from "../../engine/api/types.ts";
import { RTN_LOCAL } from "../../engine/core/dst.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { inetAddrType } from "../../engine/ipv4/route/route.ts";
import { decode, viewOf } from "../../engine/packet/decode.ts";
import { walkCaptured } from "../../engine/packet/headers.ts";
import { LINKTYPE_ETHERNET } from "../../engine/pcap/link-type.ts";
import { MS } from "../../engine/sim/sim.ts";
import type { Fate, Journey } from "../../engine/trace/journey.ts";
import { ETH_HLEN, ethDstHi, ethDstLo, ethType } from "../../engine/wire/ethernet.ts";
import { ipIsFragment, ipSealHeader, ipTotLen, l4ChecksumSet } from "../../engine/wire/inet.ts";
import { formatIp, isIp6 } from "../../engine/wire/ip-address.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import { DumpEvidence } from "../../lab/import/evidence.ts";
import { routeTo } from "../../lab/network/underlay.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { withSurroundings } from "../dump-request.ts";
import { isSyn } from "./connections.ts";
import { type Frames, type Place, REJECTION, SEGMENT } from "./frames.ts";
import type { Exchange } from "./outcome.ts";
import { asEthernet, type Reread, reread } from "./read.ts";
import type { Stitched } from "./stitch.ts";
import type { ConnectionResult } from "./types.ts";
import { andOthers, connectionText } from "./wording.ts";

/** Each prediction builds a lab of its own, so that no packet meets the conntrack entries of another. */
const MAX_PREDICTIONS = 50;
/** The stand-in listeners start within this time. */
const STARTUP_NS = 100 * MS;
/** A packet passes a machine within this time, long before ARP gives up. */
const PASSAGE_NS = 20 * MS;
const MAX_FRAME_BYTES = ETH_HLEN + 0xffff;
/** A locally administered address, for a frame whose capture has no Ethernet header. */
const SENDER_MAC = [2, 0, 0, 0, 0, 1];

const NO_STATE = "dumps have no conntrack entries, which a packet in the middle of a connection needs";

interface Candidate {
  readonly connection: ConnectionResult;
  /** The first frame of the packet's last stay in the machine. */
  readonly frame: number;
  /** For a reply outside a tunnel: the request in the same machine, which creates the conntrack entry. */
  readonly request?: { readonly first: number; readonly last: number };
  /** Only the outer packet of a UDP tunnel needs no conntrack entry, so the replay counts up to the tunnel's end. */
  readonly isOuterOnly?: boolean;
}

const isRefused = ({ connection }: Candidate): boolean => connection.outcome === "refused";

/** Returns the reason if the failure cannot be replayed, and null if no rule can explain it. */
function candidateOf(
  frames: Frames,
  exchange: Exchange,
  connection: ConnectionResult,
): Candidate | string | null {
  const { outcome, loss, stop } = connection;
  if (stop === null || outcome === "aborted" || loss?.kind === "checksum") return null;
  const key = exchange.culprit?.packet ?? exchange.ending.key!;
  if (connection.reason !== null && !exchange.hasStopped(key)) return null;
  if (stop.missingAt !== null)
    return `the loss lies between ${stop.file} and ${stop.missingAt}, and not in a machine`;
  if (loss?.kind === "fragment") return "fragments are not replayed";
  const file = frames.fileOf(key.last);
  const frame = key.path[key.path.findLastIndex((one) => frames.fileOf(one) !== file) + 1];
  if (frames.directionOf(frame) === "out" || frames.kind[frame] >= REJECTION)
    return `the packet did not enter ${stop.file} from outside`;
  const isOpening = loss === null && (outcome === "unanswered" || outcome === "refused");
  if (isOpening && !key.isReply && (frames.kind[frame] !== SEGMENT || isSyn(frames, frame)))
    return { connection, frame };
  if (frames.formOf(frame).tunnelPort !== 0) return { connection, frame, isOuterOnly: true };
  if (!isOpening || !key.isReply) return NO_STATE;
  const stay = exchange.request!.path.filter((one) => frames.fileOf(one) === file);
  if (stay.length === 0)
    return `${stop.file} does not show the request, from which its conntrack entry would come`;
  return { connection, frame, request: { first: stay[0], last: stay.at(-1)! } };
}

/** Sets the `prediction` of the connections, and adds a note for those that it cannot make. Each dump is in one of `labs`. */
export function predict(stitched: Stitched, ...labs: readonly LoadedLabFile[]): void {
  const { frames, files, notes, exchanges, connections } = stitched;
  const labOf = new Map(
    labs.flatMap((lab) => lab.spec.machines.flatMap(({ name, imported }) => (imported ? [[name, lab]] : []))),
  );
  const machines = [...labOf.keys()];
  for (const machine of machines)
    if (!files.some(({ name }) => name === machine))
      notes.push(`No capture matches the dump of ${machine}. Name one with ${machine}=FILE.`);
  const all: Candidate[] = [];
  const obstacles: { connection: ConnectionResult; why: string }[] = [];
  for (const [i, connection] of connections.entries()) {
    const found = candidateOf(frames, exchanges[i], connection);
    if (found === null) continue;
    const { file } = connection.stop!;
    if (typeof found === "string") obstacles.push({ connection, why: found });
    else if (machines.includes(file)) all.push(found);
    else obstacles.push({ connection, why: `there is no dump of ${file}` });
  }
  const firsts = distinct(all, ({ connection }) => `${connection.stop!.file} ${connection.dst}`);
  const chosen = [...new Set([...firsts, ...all])]
    .sort((a, b) => Number(isRefused(a)) - Number(isRefused(b)))
    .slice(0, MAX_PREDICTIONS);
  if (all.length > chosen.length)
    notes.push(`Only ${chosen.length} of ${all.length} packets were replayed. Select others with --filter.`);
  const wanted = new Set(chosen.flatMap(({ frame, request }) => (request ? [request.first, frame] : frame)));
  const packets = new Map(
    Array.from(reread(frames, [...wanted]), (read) => [read.frame, restoredFrame(read)]),
  );
  for (const candidate of chosen) {
    const { connection } = candidate;
    const result = replay(frames, labOf.get(connection.stop!.file)!, candidate, packets);
    if (typeof result === "string") obstacles.push({ connection, why: result });
    // A closed port refuses without a rule, which leaves nothing to predict.
    else if (connection.outcome !== "refused" || connection.loss !== null || result.rule !== undefined)
      connection.prediction = result;
  }
  for (const group of groupBy(obstacles, ({ why }) => why))
    notes.push(
      `No prediction for ${connectionText(group[0].connection)}${andOthers(group)}: ${group[0].why}.`,
    );
}

/** Returns the fate of a frame, or the reason why the dump cannot tell it. */
function replay(
  frames: Frames,
  dumps: LoadedLabFile,
  { connection, frame, request, isOuterOnly }: Candidate,
  packets: ReadonlyMap<number, Uint8Array | null>,
): Fate | string {
  const machine = frames.fileName(frames.fileOf(frame));
  const loaded = withSurroundings(dumps, machine, "");
  const { lab } = new LabFileRun(loaded, { traces: true, recordRun: false }).live;
  lab.wait(STARTUP_NS);
  const ns = lab.machine(machine).hostNs;
  const enter = (one: number, options: SendOptions): Journey | string => {
    const bytes = packets.get(one)!;
    if (bytes === null) return "the packet is fragmented or malformed";
    const view = viewOf(bytes);
    const { outerSaddr } = frames.formOf(one);
    if (one !== frame && frames.directionOf(one) !== "in" && inetAddrType(ns, outerSaddr) === RTN_LOCAL) {
      const ip = bytes.subarray(ETH_HLEN);
      return send(
        new NamespaceContext(lab, machine, ns.name),
        isIp6(outerSaddr) ? decode(ip, "ip6") : decode(ip, "ip"),
        options,
      );
    }
    const dev = entranceOf(ns, frames.placeOf(one), view, outerSaddr);
    if (dev === undefined || !dev.isUp || dev.hardHeaderLen === 0)
      return `the dump of ${machine} has no Ethernet interface that is up and matches the frame`;
    if (one === frame && connection.signs.wrongMac && dev.master === null)
      return `${dev.name} of ${machine} is no bridge port, so it discards the frame before any rule`;
    view.setUint16(0, dev.addrHi);
    view.setUint32(2, dev.addrLo);
    return inject(lab, dev, bytes, options);
  };
  const since = lab.notes.mark();
  if (request !== undefined) {
    // The invented neighbours would reject the request, which ends its conntrack entry.
    const others = loaded.spec.machines
      .filter(({ name }) => name !== machine)
      .map(({ name }) => lab.machine(name).hostNs.kernel);
    for (const { sim, owner } of others) sim.freeze(owner);
    const sent = enter(request.first, { timeoutNs: PASSAGE_NS });
    if (typeof sent === "string") return sent;
    const { saddr, sport } = frames.formOf(request.last);
    const left = sent.hops.at(-1)?.after;
    if (sent.fate.kind === "dropped" || left?.src !== formatIp(saddr) || (left.sport ?? sport) !== sport)
      return `the replayed request does not leave ${machine} as the captured one did, so the reply has no conntrack entry`;
  }
  const journey = enter(frame, request === undefined ? {} : { timeoutNs: PASSAGE_NS });
  if (typeof journey === "string") return journey;
  const { hops, fate } = journey;
  const isUnpacked = hops.some(({ decisions }) => decisions.some((one) => one.kind === "tunnel"));
  if (isOuterOnly && isUnpacked)
    return `the dump of ${machine} accepts the tunnel's packet; for the one inside, ${NO_STATE}`;
  if (
    hops.some((hop) => hop.machine !== machine) ||
    fate.nextHop !== undefined ||
    (fate.kind === "pending" && request !== undefined)
  )
    return `the dump does not explain the loss, because ${machine} forwards the packet`;
  // The client's socket is not in the dump.
  if (request !== undefined && fate.reason === "NO_SOCKET")
    return `the dump does not explain the loss, because ${machine} accepts the reply`;
  const [doubt] = lab.doubts(fate.kind === "arrived" ? "delivered" : "failed", since);
  const gap = new DumpEvidence(lab, loaded.spec.surroundings).missingSection(hops);
  return (doubt ?? gap)?.what ?? fate;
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
  const isEthernet = linkType === LINKTYPE_ETHERNET;
  return ns.device(name) ?? (isEthernet ? ns.devices().find(isAddressed) : routeTo(ns, sender)?.dst.dev);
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
