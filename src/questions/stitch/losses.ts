/** Tells the packets that the network lost from those that a capture missed. */
import { groupBy } from "../../util/group-by.ts";
import { type Connection, isSignal, type Packet, passesFile, sentBy } from "./connections.ts";
import { DATAGRAM, type Frames, PING, PONG, SEGMENT } from "./frames.ts";
import { hasInitialTtl, type Routes } from "./routes.ts";

/** The numbers of packets that each file lacks, and that do not count as lost. */
export interface Shortfalls {
  /** They are known to have gone on. */
  readonly missed: readonly number[];
  /** Either the network lost them, or the capture missed them. */
  readonly unproven: readonly number[];
}

/** A packet that a witness lacks. */
interface Absence {
  readonly packet: Packet;
  readonly file: number;
  /** The witness shows other packets of the connection in this direction. */
  readonly isOccasional: boolean;
  /** Its connection has retransmissions. */
  readonly hasRepeats: boolean;
}

/** Sets `missingAt` of the lost packets. */
export function findLosses(frames: Frames, routes: Routes, connections: readonly Connection[]): Shortfalls {
  const finder = new LossFinder(frames, routes);
  const suspects = connections.flatMap((connection) =>
    connection.isRewritten ? [] : finder.suspectsOf(connection),
  );
  const { missed, gaps } = finder;
  const isInGap = ({ packet, file }: Absence): boolean =>
    !packet.isRepeated && gaps.has(routes.pauseOf(file, packet.last, 1));
  // Nothing repeats or confirms a bare acknowledgement, so its absence alone could be the capture's fault.
  const isEvidence = ({ packet, file, isOccasional, hasRepeats }: Absence): boolean => {
    const isBare = frames.kind[packet.first] === SEGMENT && packet.end === packet.start;
    return packet.isRepeated || !isOccasional || (missed[file] === 0 && (!isBare || hasRepeats));
  };
  const unproven = frames.files.map(() => 0);
  for (const onLink of groupBy(
    suspects,
    ({ packet, file }) => `${[file, frames.fileOf(packet.last)].sort()}`,
  )) {
    const isLossy = onLink.some((absence) => isEvidence(absence) && !isInGap(absence));
    for (const absence of onLink)
      if (isLossy && !isInGap(absence)) absence.packet.missingAt = absence.file;
      else unproven[absence.file]++;
  }
  return { missed, unproven };
}

/** Sets `isConfirmed` of the requests that a reply other than an acknowledgement proves to have arrived. */
function confirmRequests(frames: Frames, packets: readonly Packet[]): void {
  const datagrams = packets.filter(({ first }) => frames.kind[first] === DATAGRAM);
  const isEachAnswered = 2 * datagrams.filter(({ isReply }) => isReply).length >= datagrams.length;
  if (isEachAnswered) {
    const lastReply = datagrams.findLastIndex(({ isReply }) => isReply);
    for (const [i, packet] of datagrams.entries()) packet.isConfirmed = !packet.isReply && i < lastReply;
  }
  const pings = new Map<number, Packet>();
  for (const packet of packets) {
    const { first } = packet;
    if (frames.kind[first] === PING) pings.set(frames.detail[first], packet);
    const ping = frames.kind[first] === PONG ? pings.get(frames.detail[first]) : undefined;
    if (ping !== undefined) ping.isConfirmed = true;
  }
}

class LossFinder {
  readonly missed: number[];
  /** The pauses between frames in which a capture is known to have missed a packet. */
  readonly gaps = new Set<number>();
  private readonly frames: Frames;
  private readonly routes: Routes;

  constructor(frames: Frames, routes: Routes) {
    this.frames = frames;
    this.routes = routes;
    this.missed = frames.files.map(() => 0);
  }

  /** Returns the absences that nothing in the connection excuses. */
  suspectsOf({ packets }: Connection): Absence[] {
    const { frames, routes } = this;
    confirmRequests(frames, packets);
    const seenBySide = [new Set<number>(), new Set<number>()];
    for (const { path, isReply } of packets)
      for (const frame of path) seenBySide[Number(isReply)].add(frames.fileOf(frame));
    const seen = new Set([...seenBySide[0], ...seenBySide[1]]);
    const unreliable = new Set<number>();
    for (const side of [false, true]) this.findSkips(sentBy(frames, packets, side), unreliable);
    const hasRepeats = packets.some(({ isRepeat }) => isRepeat);
    const absences: Absence[] = [];
    for (const [i, packet] of packets.entries()) {
      const expected = routes.expectation(packet);
      if (expected === null || expected.obstacle !== null || this.wasRejectedThere(packet, packets[i + 1]))
        continue;
      const { file } = expected;
      const missedRequests =
        packet.isReply && !seen.has(file) && routes.hasLink(file, frames.fileOf(packet.last));
      if (packet.isConfirmed || missedRequests) unreliable.add(file);
      else
        absences.push({
          packet,
          file,
          hasRepeats,
          isOccasional: seenBySide[Number(packet.isReply)].has(file),
        });
      if (packet.isConfirmed && seen.has(file)) this.addMiss(file, packet.last, 1);
    }
    return absences.filter(
      ({ packet, file }) => !unreliable.has(file) || (packet.isRepeated && seen.has(file)),
    );
  }

  /** In a file without directions, only the rejection shows that the packet had reached its destination. */
  private wasRejectedThere({ last, isReply }: Packet, next: Packet | undefined): boolean {
    const frames = this.frames;
    if (next === undefined || next.isReply === isReply || !isSignal(frames, next.first)) return false;
    const file = frames.fileOf(last);
    return (
      frames.fileOf(next.first) === file &&
      hasInitialTtl(frames, next.first) &&
      this.routes.owns(file, frames.formOf(last).outerDaddr)
    );
  }

  /** Adds the files that lack a packet of one direction which a later file shows. */
  private findSkips(packets: readonly Packet[], unreliable: Set<number>): void {
    if (packets.length === 0) return;
    const { frames } = this;
    const longest = packets.reduce((best, packet) => (packet.path.length > best.path.length ? packet : best));
    const usual = [...new Set(longest.path.map((frame) => frames.fileOf(frame)))];
    for (const packet of packets) {
      let later = -1;
      for (let i = usual.indexOf(frames.fileOf(packet.last)); i >= 0; i--) {
        const file = usual[i];
        if (passesFile(frames, packet, file)) later = file;
        else {
          const frame = packet.path.find((one) => frames.fileOf(one) === later)!;
          if (!this.routes.wasCapturing(file, frame)) continue;
          unreliable.add(file);
          this.addMiss(file, frame, -1);
        }
      }
    }
  }

  private addMiss(file: number, frame: number, sign: number): void {
    this.missed[file]++;
    this.gaps.add(this.routes.pauseOf(file, frame, sign));
  }
}
