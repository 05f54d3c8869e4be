/** Lists what the captures leave undecided (doubts), and what does not change the verdict (notes). */
import { SEC } from "../../engine/sim/sim.ts";
import type { Doubt } from "../../lab/verdict.ts";
import { groupBy } from "../../util/group-by.ts";
import { plural } from "../../util/plural.ts";
import type { Clocks } from "./clocks.ts";
import { DATAGRAM, type Frames } from "./frames.ts";
import { type HopOrder, visitsOf } from "./hop-order.ts";
import type { Shortfalls } from "./losses.ts";
import type { Exchange } from "./outcome.ts";
import type { Routes } from "./routes.ts";
import { symptomsOf } from "./symptoms.ts";
import type { ConnectionResult } from "./types.ts";
import { andOthers, connectionText } from "./wording.ts";

/** The reply to a request this close to the end may simply have come too late. */
const LAST_MOMENT_NS = SEC;

export class Remarks {
  readonly doubts: Doubt[] = [];
  readonly notes: string[] = [];
  private readonly frames: Frames;

  constructor(frames: Frames) {
    this.frames = frames;
  }

  doubt(what: string, remedy: string): void {
    if (!this.doubts.some((doubt) => doubt.what === what))
      this.doubts.push({ kind: "skipped", what, remedy });
  }

  addFiles(clocks: Clocks, { missed, unproven }: Shortfalls): void {
    const { frames } = this;
    for (const [
      file,
      {
        source: { name, path, continuations = [] },
        skipped,
        isTruncated,
      },
    ] of frames.files.entries()) {
      const { root, isContradictory } = clocks.of(file);
      const isAlone = frames.files.every((_, other) => other === file || clocks.of(other).root !== root);
      if ((isAlone && frames.files.length > 1) || (root === file && root !== 0))
        this.doubt(
          `${name} shares no unique packet with ${isAlone ? "another file" : frames.fileName(0)}`,
          "capture on all machines at once, with a ping between them; packets cannot be followed through a proxy",
        );
      if (isContradictory)
        this.doubt(`no steady clock fits the times of ${name}`, "capture again while no clock is being set");
      if (skipped.cut > 0)
        this.doubt(
          `the snap length of ${name} cuts off the headers of ${plural(skipped.cut, "frame")}`,
          "capture with `-s 256`",
        );
      if (skipped.encrypted > 0)
        this.doubt(
          `${name} has ${plural(skipped.encrypted, "frame")} of ESP or WireGuard, whose contents were not examined`,
          "capture inside the tunnel at both ends, and select that traffic with --filter",
        );
      if (skipped.protocol > 0)
        this.notes.push(
          `Ignored ${plural(skipped.protocol, "frame")} of ${name}: malformed, or not TCP, UDP or ICMP.`,
        );
      if (skipped.link > 0)
        this.notes.push(
          `Ignored ${plural(skipped.link, "frame")} of ${name} from an interface that has no Ethernet, raw IP or Linux cooked frames.`,
        );
      if (continuations.length > 0)
        this.notes.push(
          `Read ${continuations.length + 1} rotated files as the capture of ${name}. Its frame numbers count on from ${path}.`,
        );
      if (isTruncated) this.notes.push(`The last record of ${name} is truncated, and was ignored.`);
      if (unproven[file] > 0)
        this.notes.push(
          `${name} lacks ${plural(unproven[file], "packet")} that either the network lost or the capture missed.`,
        );
      if (missed[file] > 0)
        this.notes.push(
          `${name} lacks ${plural(missed[file], "packet")} that the network did not lose there. Either the capture has gaps, or the traffic took another path.`,
        );
    }
  }

  addUnknown(exchanges: readonly Exchange[], results: readonly ConnectionResult[]): void {
    const { timeNs, count } = this.frames;
    const endNs = timeNs
      .subarray(0, count)
      .reduce((latest, one) => Math.max(latest, one), Number.NEGATIVE_INFINITY);
    const unknown = [...results.keys()].filter((i) => results[i].outcome === "unknown");
    const early = unknown.filter((i) => timeNs[exchanges[i].packets[0].first] < endNs - LAST_MOMENT_NS);
    // If nothing else was examined, a pass would rest on nothing.
    const open = unknown.length === results.length ? unknown : early;
    const hasReply = open.some((i) => exchanges[i].packets.some(({ isReply }) => isReply));
    if (open.length > 0)
      this.doubt(
        `the files ${hasReply ? "do not show the outcome of" : "show no reply to"} ${connectionText(results[open[0]])}${andOthers(open)}`,
        `capture for longer at both ends, or leave out one-way traffic with ${this.exclusionOf(exchanges[open[0]])}`,
      );
    if (unknown.length > open.length)
      this.notes.push(
        `${plural(unknown.length - open.length, "connection")} started in the last second, and had no outcome yet.`,
      );
  }

  private exclusionOf({ request }: Exchange): string {
    if (request === undefined || this.frames.kind[request.first] !== DATAGRAM) return "--filter";
    const forms = request.path.map((frame) => this.frames.formOf(frame));
    const [{ dport }] = forms;
    // The filter would still select the connection by another of its headers.
    const isPlain = forms.every((form) => form.dport === dport && form.tunnel === null);
    return isPlain ? `--filter "not udp port ${dport}"` : "--filter";
  }

  addSymptoms(exchanges: readonly Exchange[], results: readonly ConnectionResult[]): void {
    const { frames } = this;
    const all = exchanges.flatMap((exchange, i) =>
      symptomsOf(frames, exchange).map((symptom) => ({ ...symptom, connection: results[i] })),
    );
    // A proxy passes an error on, so the earliest names its origin.
    all.sort((a, b) => frames.timeNs[a.frame] - frames.timeNs[b.frame]);
    for (const group of groupBy(all, ({ text, isDoubt }) => `${isDoubt} ${text}`)) {
      const [{ text, isDoubt, frame, connection }] = group;
      const where = `frame ${frames.numberOf(frame)} of ${frames.fileName(frames.fileOf(frame))}`;
      const others = andOthers([...new Set(group.map((one) => one.connection))]);
      const which = `${connectionText(connection)} (${where})${others}`;
      if (isDoubt)
        this.doubt(
          `${text}, in ${which}`,
          "read the logs of both programs; if this is normal for them, leave them out with --filter",
        );
      else this.notes.push(`In ${which}, ${text}.`);
    }
  }

  /** Adds the files that would locate a failure more exactly if they were witnesses. */
  addWitnesses(exchanges: readonly Exchange[], routes: Routes): void {
    for (const {
      ending: { key },
      culprit,
    } of exchanges) {
      if (culprit !== null && culprit.loss.kind !== "arp") continue;
      const expected = key && routes.expectation(culprit?.packet ?? key);
      if (expected === null) continue;
      const name = this.frames.fileName(expected.file);
      if (expected.obstacle === "filter")
        this.doubt(
          `a capture filter on ${name} could hide the packets of a failed connection`,
          "pass --unfiltered if no capture had a filter",
        );
      if (expected.obstacle === "time")
        this.doubt(
          `${name} may not have been capturing when a connection failed`,
          `ping ${name} throughout the capture`,
        );
    }
  }

  /** Adds the failures whose last two sightings have no order but that of clocks which nothing has checked. */
  addUnordered(exchanges: readonly Exchange[], order: HopOrder, clocks: Clocks): void {
    for (const { ending } of exchanges) {
      const visits = visitsOf(this.frames, ending.key?.path ?? []).slice(-2);
      if (visits.length < 2) continue;
      const [a, b] = visits;
      if (order.compare(a, b) !== 0 || clocks.delayNs(a.file, b.file) > 0) continue;
      const [before, last] = visits.map(({ file }) => this.frames.fileName(file));
      this.doubt(
        `a packet that was last seen at ${last} may have passed ${before} later: the files have no directions, and their clocks do not prove the order`,
        "capture with `-i any`, or with a ping that passes both",
      );
    }
  }

  /** Adds the connections whose outcome rests on a first fragment, although the others were not seen to follow it. */
  addFragments(exchanges: readonly Exchange[]): void {
    const { frames } = this;
    for (const { packets, ending, culprit } of exchanges) {
      if (culprit !== null) continue;
      const replies = packets.filter(({ isReply }) => isReply);
      const decisive = ending.key === null ? (replies.length > 0 ? replies : packets) : [ending.key];
      if (!decisive.every(({ last }) => frames.incomplete.has(last))) continue;
      this.doubt(
        `${frames.fileName(frames.fileOf(decisive[0].last))} has the first fragment of a packet, but not all the others`,
        "capture without a port filter; if they are still missing, look for a firewall that drops fragments",
      );
    }
  }

  /** Adds the packets of answered connections that went no farther. */
  addRecovered(exchanges: readonly Exchange[]): void {
    const { frames } = this;
    let lost = 0;
    const kept = frames.files.map(() => 0);
    for (const exchange of exchanges) {
      if (exchange.ending.outcome !== "answered") continue;
      const [unrecovered] = exchange.stoppedTail();
      if (unrecovered !== undefined && frames.kind[unrecovered.first] === DATAGRAM)
        this.doubt(
          `the final datagram of an answered UDP connection got no farther than ${frames.fileName(frames.fileOf(unrecovered.last))}`,
          "capture until it has been sent three times",
        );
      for (const packet of exchange.packets)
        if (packet.missingAt >= 0) lost++;
        else if (exchange.hasStopped(packet)) kept[frames.fileOf(packet.last)]++;
    }
    if (lost > 0) this.notes.push(`The links lost ${plural(lost, "packet")} of answered connections.`);
    for (const [file, count] of kept.entries())
      if (count > 0)
        this.notes.push(
          `Answered connections have ${plural(count, "packet")} last seen entering ${frames.fileName(file)}.`,
        );
  }
}
