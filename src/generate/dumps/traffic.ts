/** Reads from stitched captures what a lab needs: the ends of connections, translations, and failures. No payload is kept. */

import { viewOf } from "../../engine/packet/decode.ts";
import { walkCaptured } from "../../engine/packet/headers.ts";
import { ETH_HLEN, ethType } from "../../engine/wire/ethernet.ts";
import { isIp6 } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { DumpedHost } from "../../lab/file/around/dumped-host.ts";
import type { Captured, End, Translation } from "../../lab/file/around/sites.ts";
import { Packet } from "../../questions/stitch/connections.ts";
import {
  DATAGRAM,
  type Form,
  type Frames,
  IGNORED,
  REJECTION,
  TOO_BIG,
} from "../../questions/stitch/frames.ts";
import type { Exchange } from "../../questions/stitch/outcome.ts";
import { asEthernet, reread } from "../../questions/stitch/read.ts";
import { PROTOCOL_NAMES } from "../../questions/stitch/results.ts";
import type { Routes } from "../../questions/stitch/routes.ts";
import type { Stitched } from "../../questions/stitch/stitch.ts";
import type { ConnectionResult } from "../../questions/stitch/types.ts";
import { distinct, groupBy } from "../../util/group-by.ts";

/** Where a packet was last seen, among the captures of dumped machines and hosts. */
export interface Place {
  readonly isReply: boolean;
  /** Null if only routers saw it. */
  readonly file: string | null;
  readonly hasLeft: boolean;
}

/**
 * Why a capture can lack a packet that reached its machine. With `seems-unfiltered`, it has no such traffic either, but it
 * has ARP and IP, and covers the time.
 */
export type Blindness = "time" | "filter" | "seems-unfiltered";

/** A connection that failed, or that met a narrow link. */
export interface Flow {
  readonly connection: ConnectionResult;
  /** The headers and the capture of its first packet. */
  readonly form: Form;
  readonly firstFile: string;
  readonly place: Place;
  /** The captures prove that the packet ended before the next machine with a dump. */
  readonly isLostOnPath: boolean;
  /** The captures that do not prove the packet's absence from their machines. */
  readonly blind: ReadonlyMap<string, Blindness>;
  /** The captures that show any packet of the connection. */
  readonly seenIn: ReadonlySet<string>;
  /** The capture of the router that the packet entered and did not leave. */
  readonly router: string | null;
  readonly payloadBytes: number;
  readonly isFragmented: boolean;
  /** The MTU in an ICMP error from a machine without a dump. */
  readonly reportedMtu: number | null;
}

/** The lab repeats at most this many requests, and each costs two runs. */
const MAX_FAILURES = 8;
const ICMP_MTU_OFFSET = 6;

const isUnicast = (address: number): boolean =>
  isIp6(address) || (address >>> 24 !== 0 && address >>> 24 < 224);

const outerPortOf = ({ tunnel, tunnelPort, dport, proto }: Form): number =>
  tunnel !== null ? tunnelPort : proto === IPPROTO_TCP || proto === IPPROTO_UDP ? dport : 0;

export class Traffic implements Captured {
  readonly failures: readonly Flow[];
  /** The number of distinct failures beyond those. */
  readonly omitted: number;
  /** Connections that worked after an ICMP error about their size. */
  readonly narrowed: readonly Flow[];
  readonly translations: readonly Translation[];
  /** Those of the failures are first. */
  readonly ends: readonly End[];
  readonly routers = new Map<string, Set<number>>();
  /** The destinations that packets reached from another capture. */
  readonly reached = new Set<number>();
  readonly files: readonly string[];
  private readonly frames: Frames;
  private readonly routes: Routes;
  private readonly hosts: ReadonlyMap<string, DumpedHost>;

  /** `hosts` has the dumps by the names of their captures. */
  constructor(
    { frames, routes, exchanges, connections, files }: Stitched,
    hosts: ReadonlyMap<string, DumpedHost>,
  ) {
    this.frames = frames;
    this.routes = routes;
    this.hosts = hosts;
    this.files = files.map(({ name }) => name);
    const all = exchanges
      .map((exchange, i) => ({ exchange, connection: connections[i], form: this.formOf(exchange) }))
      .filter(({ form }) => isUnicast(form.saddr) && isUnicast(form.daddr));
    const openers = all.flatMap(({ exchange }) => this.openersOf(exchange));
    this.findRouters(openers);
    const kindOf = ({ form, connection: { outcome, dst, stop } }: (typeof all)[number]): string =>
      JSON.stringify([form.proto, form.saddr, dst, outcome, stop]);
    // Scans from the internet fail too, but have no capture of their client.
    const rank = ({ exchange, form }: (typeof all)[number]): number =>
      Number(this.isDumped(form.saddr) || frames.directionOf(exchange.packets[0].first) !== "in");
    const failed = distinct(
      all.filter(({ connection }) => connection.stop !== null),
      kindOf,
    ).sort((a, b) => rank(b) - rank(a));
    const chosen = failed.slice(0, MAX_FAILURES);
    this.omitted = failed.length - chosen.length;
    this.failures = chosen.map(({ exchange, connection }) => this.failureOf(exchange, connection));
    const working = all.filter(({ connection }) => connection.outcome === "answered");
    const narrowed = distinct(
      working.filter(({ exchange }) => this.tooBigOf(exchange) !== undefined),
      kindOf,
    ).slice(0, MAX_FAILURES);
    this.narrowed = narrowed.map(({ exchange, connection }) => this.narrowedOf(exchange, connection));
    this.translations = distinct(
      openers.flatMap((packet) => this.translationsOf(packet)),
      JSON.stringify,
    );
    const shared = working.filter(({ exchange: { request } }) => request && this.filesOf(request).length > 1);
    this.ends = distinct(
      [...chosen, ...narrowed, ...shared].flatMap(({ exchange }) => this.endsOf(exchange)),
      JSON.stringify,
    );
    for (const packet of openers)
      if (this.filesOf(packet).length > 1) this.reached.add(frames.formOf(packet.last).outerDaddr);
  }

  /** Returns the captures of dumped machines and hosts that can locate the end of a flow. */
  filesFor({ blind, seenIn }: Flow, trustsGuess: boolean): string[] {
    const isUseful = (name: string): boolean =>
      !blind.has(name) || seenIn.has(name) || (trustsGuess && blind.get(name) === "seems-unfiltered");
    return this.files.filter((name) => !this.routers.has(name) && isUseful(name));
  }

  private fileOf(frame: number): string {
    return this.frames.fileName(this.frames.fileOf(frame));
  }

  private filesOf({ path }: Packet): string[] {
    return [...new Set(path.map((frame) => this.fileOf(frame)))];
  }

  private isDumped(address: number): boolean {
    return [...this.hosts.values()].some((host) => host.namespaceOf(address) !== undefined);
  }

  /** Without a request, only a reply or an error shows the ends. */
  private formOf({ request, packets }: Exchange): Form {
    if (request !== undefined) return this.frames.formOf(request.first);
    const form = this.frames.formOf(packets[0].last);
    return { ...form, saddr: form.daddr, sport: form.dport, daddr: form.saddr, dport: form.sport };
  }

  /** Returns the packets that start a flow in a gateway. A reply in a tunnel does. */
  private openersOf({ request, packets }: Exchange): Packet[] {
    const { frames } = this;
    const reply = packets.find(({ isReply, first }) => isReply && frames.kind[first] < REJECTION);
    const path = reply?.path.filter((frame) => frames.formOf(frame).tunnel !== null) ?? [];
    const tunnelled = path.length === 0 ? [] : [new Packet(reply!.id, path, true)];
    return request === undefined ? tunnelled : [request, ...tunnelled];
  }

  /** A router passes packets on. A machine that also starts or ends their tunnel is a host. */
  private findRouters(packets: readonly Packet[]): void {
    const { frames } = this;
    const tunnelEnds = new Set<string>();
    for (const packet of packets)
      for (const [i, stay] of groupBy(packet.path, (frame) => this.fileOf(frame)).entries()) {
        const [first, last, file] = [stay[0], stay.at(-1)!, this.fileOf(stay[0])];
        const forms = [first, last].map((frame) => frames.formOf(frame));
        if (forms[0].tunnel !== forms[1].tunnel) tunnelEnds.add(file);
        const isPassedOn = frames.spotOf(first) % 0x10000 !== frames.spotOf(last) % 0x10000;
        if (this.hosts.has(file) || !(isPassedOn || (i > 0 && last !== packet.last))) continue;
        const addresses = this.routers.getOrInsert(file, new Set());
        for (const { outerSaddr, outerDaddr } of forms) addresses.add(outerSaddr).add(outerDaddr);
      }
    for (const file of tunnelEnds) this.routers.delete(file);
  }

  private translationsOf({ path }: Packet): Translation[] {
    const { frames } = this;
    const isRouted = (frame: number): boolean => this.routers.has(this.fileOf(frame));
    const anchors = path.filter((frame, i) => i === 0 || i === path.length - 1 || !isRouted(frame));
    return anchors.slice(1).flatMap((frame, i) => {
      const [a, b] = [frames.formOf(anchors[i]), frames.formOf(frame)];
      const isInside = this.fileOf(anchors[i]) === this.fileOf(frame) && !isRouted(frame);
      if (isInside || a.tunnel !== b.tunnel || isIp6(a.outerSaddr)) return [];
      const between = path.slice(path.indexOf(anchors[i]), path.indexOf(frame) + 1).filter(isRouted);
      const gatewayOf = (key: "outerSaddr" | "outerDaddr"): string | null => {
        const changed = between.find((one) => frames.formOf(one)[key] !== a[key]);
        const isWithin = between.some(
          (one) => frames.formOf(one)[key] === a[key] && this.fileOf(one) === this.fileOf(changed ?? one),
        );
        return changed !== undefined && isWithin ? this.fileOf(changed) : null;
      };
      const protocol = PROTOCOL_NAMES[a.outerProto] ?? `${a.outerProto}`;
      const source = { isSource: true, inner: a.outerSaddr, outer: b.outerSaddr, peer: a.outerDaddr };
      const target = { isSource: false, inner: b.outerDaddr, outer: a.outerDaddr, peer: b.outerSaddr };
      return [
        { ...source, protocol, innerPort: 0, outerPort: 0, file: gatewayOf("outerSaddr") },
        {
          ...target,
          protocol,
          innerPort: outerPortOf(b),
          outerPort: outerPortOf(a),
          file: gatewayOf("outerDaddr"),
        },
      ].filter(({ inner, outer }) => inner !== outer && !this.isDumped(outer));
    });
  }

  private endsOf(exchange: Exchange): End[] {
    const { frames } = this;
    const { request, ending } = exchange;
    if (request === undefined) return [];
    const hostAt = (frame: number, wrong: "in" | "out"): string | null =>
      frames.directionOf(frame) === wrong || this.routers.has(this.fileOf(frame)) ? null : this.fileOf(frame);
    const { saddr } = frames.formOf(request.first);
    const { daddr, dport, proto } = frames.formOf(request.last);
    const missing = request.missingAt < 0 ? null : frames.fileName(request.missingAt);
    const witness = missing !== null && !this.routers.has(missing) ? missing : null;
    const isClosed = ending.outcome === "refused" && missing === null;
    const ends: End[] = [
      { address: saddr, file: hostAt(request.first, "in"), role: "client" },
      {
        address: daddr,
        file: witness ?? (this.filesOf(request).length > 1 ? hostAt(request.last, "out") : null),
        role: "server",
        ...(dport !== 0 && !isClosed && { service: { protocol: PROTOCOL_NAMES[proto], port: dport } }),
      },
    ];
    const tunnelled = request.path.filter((frame) => frames.formOf(frame).tunnel !== null);
    if (tunnelled.length === 0) return ends;
    const [entry, exit] = [tunnelled[0], tunnelled.at(-1)!];
    return [
      { address: frames.formOf(entry).outerSaddr, file: hostAt(entry, "in"), role: "client" },
      { address: frames.formOf(exit).outerDaddr, file: witness ?? hostAt(exit, "out"), role: "server" },
      // A tunnel ends in its machine, so the addresses inside it need no machines.
      ...(entry === request.first ? [] : [ends[0]]),
    ];
  }

  private placeOf({ path, last, isReply, missingAt }: Packet): Place {
    const { frames } = this;
    const frame = path.findLast((one) => !this.routers.has(this.fileOf(one)));
    if (frame === undefined) return { isReply, file: null, hasLeft: true };
    const file = this.fileOf(frame);
    const { outerDaddr, outerSaddr } = frames.formOf(frame);
    const host = this.hosts.get(file);
    const direction = frames.directionOf(frame) ?? (host?.namespaceOf(outerSaddr) ? "out" : "in");
    const isSent = direction === "out" && host?.namespaceOf(outerDaddr) === undefined;
    return { isReply, file, hasLeft: frame !== last || missingAt >= 0 || isSent };
  }

  private tooBigOf({ packets }: Exchange): Packet | undefined {
    const { frames } = this;
    return packets.find(({ first }) => {
      const { outerSaddr } = frames.formOf(first);
      return frames.kind[first] === TOO_BIG && !isIp6(outerSaddr) && !this.isDumped(outerSaddr);
    });
  }

  private reportedMtuOf(exchange: Exchange): number | null {
    const error = this.tooBigOf(exchange);
    if (error === undefined) return null;
    const [bytes] = Array.from(reread(this.frames, [error.first]), (read) => asEthernet(read).slice());
    const view = viewOf(bytes);
    const icmp = walkCaptured(view, ethType(view, 0), ETH_HLEN, bytes.length).find(
      ({ name }) => name === "icmp",
    );
    const at = (icmp?.off ?? bytes.length) + ICMP_MTU_OFFSET;
    return at + 2 <= bytes.length ? view.getUint16(at) || null : null;
  }

  private evidenceOf({ packets }: Exchange, key: Packet): Pick<Flow, "blind" | "seenIn"> {
    const { frames } = this;
    const seenIn = new Set(packets.flatMap((packet) => this.filesOf(packet)));
    const blind = new Map<string, Blindness>();
    for (const [file, { source, hasArp, first, count }] of frames.files.entries()) {
      if (file === key.missingAt || this.filesOf(key).includes(source.name)) continue;
      const hasIp = frames.kind.subarray(first, first + count).some((kind) => kind !== IGNORED);
      const obstacle =
        this.routes.obstacleAt(file, key, true) ?? this.routes.obstacleAt(file, key, seenIn.has(source.name));
      if (obstacle !== null)
        blind.set(source.name, obstacle === "filter" && hasArp && hasIp ? "seems-unfiltered" : obstacle);
    }
    return { blind, seenIn };
  }

  private failureOf(exchange: Exchange, connection: ConnectionResult): Flow {
    const { frames } = this;
    const key = exchange.culprit?.packet ?? exchange.ending.key!;
    const lastFile = this.fileOf(key.last);
    const isUnsent = frames.kind[key.last] === REJECTION;
    const router = this.routers.has(lastFile) && frames.directionOf(key.last) !== "out" ? lastFile : null;
    return {
      connection,
      form: this.formOf(exchange),
      firstFile: this.fileOf(exchange.packets[0].first),
      place: isUnsent ? { isReply: false, file: lastFile, hasLeft: false } : this.placeOf(key),
      isLostOnPath: key.missingAt >= 0 || router !== null,
      ...this.evidenceOf(exchange, key),
      router,
      payloadBytes: frames.kind[key.first] === DATAGRAM ? frames.detail[key.first] : 0,
      isFragmented:
        connection.loss?.kind === "fragment" || key.path.some((frame) => frames.fragments.has(frame)),
      reportedMtu: this.reportedMtuOf(exchange),
    };
  }

  private narrowedOf(exchange: Exchange, connection: ConnectionResult): Flow {
    const error = this.tooBigOf(exchange)!;
    const receiver = error.path.map((frame) => this.fileOf(frame)).find((file) => !this.routers.has(file));
    return {
      connection,
      form: this.formOf(exchange),
      firstFile: this.fileOf(exchange.packets[0].first),
      place: { isReply: !error.isReply, file: receiver ?? null, hasLeft: true },
      isLostOnPath: true,
      blind: new Map(),
      seenIn: new Set(),
      router: null,
      payloadBytes: 0,
      isFragmented: false,
      reportedMtu: this.reportedMtuOf(exchange),
    };
  }
}
