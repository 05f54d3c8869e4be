/**
 * The peers of an upstream and the load-balancing algorithms (ngx_http_upstream_round_robin.c and the
 * least_conn, ip_hash and hash modules).
 */

import { SEC } from "../../../engine/sim/sim.ts";
import { formatIpPort, isIp6 } from "../../../engine/wire/ip-address.ts";
import { asciiBytes } from "../../../host/ascii.ts";
import { ip6Groups } from "../../../host/host-text.ts";
import type { Machine } from "../../../host/machine.ts";
import type { BackendFailure, FailedServer } from "../../../host/socket-records.ts";
import { crc32 } from "../../../util/crc32.ts";

export interface PeerSpec {
  /** The name in the configuration. */
  readonly name: string;
  readonly addr: number;
  readonly port: number;
  readonly weight: number;
  /** Number of failures after which the peer is unavailable, or 0 for never. */
  readonly maxFails: number;
  readonly failNs: number;
  /** 0 means unlimited. */
  readonly maxConnections: number;
  readonly isDown: boolean;
  readonly isBackup: boolean;
}

export type Method = "round-robin" | "least-conn" | "ip-hash" | "hash" | "ring" | "random";

/** A server counts as stalled once nginx has waited longer than this for it. */
const STALL_NS = SEC;

export class Peer {
  readonly spec: PeerSpec;
  connections = 0;
  /** The time since which nginx has waited for the server, or Infinity. */
  awaitedNs = Infinity;
  /** True from a failure that followed a stall until the next success. */
  failedSlowly = false;
  private current = 0;
  private effective: number;
  private fails = 0;
  private failedNs = Number.NEGATIVE_INFINITY;
  private checkedNs = Number.NEGATIVE_INFINITY;

  /** The only server of a group gets requests despite its failures. */
  private readonly isAlone: boolean;

  constructor(spec: PeerSpec, isAlone: boolean) {
    this.isAlone = isAlone;
    this.spec = spec;
    this.effective = spec.weight;
  }

  isFree(now: number): boolean {
    const { isDown, maxFails, failNs, maxConnections } = this.spec;
    const isFailed = maxFails > 0 && this.fails >= maxFails && now - this.checkedNs <= failNs;
    return !isDown && !isFailed && (maxConnections === 0 || this.connections < maxConnections);
  }

  /** Says why the peer is not free. */
  get removal(): FailedServer {
    const { addr, port, isDown, maxFails, failNs, maxConnections } = this.spec;
    const isBusy = maxConnections > 0 && this.connections >= maxConnections;
    const limit = isBusy
      ? `max_conns=${maxConnections}`
      : `max_fails=${maxFails} fail_timeout=${failNs / SEC}s`;
    return { addr, port, problem: { kind: "withheld", setting: isDown ? "down" : limit } };
  }

  /** Adds the effective weight to the current weight and returns the result. */
  step(): number {
    this.current += this.effective;
    if (this.effective < this.spec.weight) this.effective++;
    return this.current;
  }

  get weightNow(): number {
    return this.effective;
  }

  take(total: number, now: number): void {
    this.current -= total;
    if (now - this.checkedNs > this.spec.failNs) this.checkedNs = now;
  }

  isStalled(now: number): boolean {
    return now - this.awaitedNs > STALL_NS;
  }

  endWait(): void {
    this.awaitedNs = Infinity;
  }

  release(isGood: boolean, { kernel, observer }: Machine): void {
    const { maxFails, addr, port } = this.spec;
    const wasFailed = this.fails >= maxFails;
    this.failedSlowly = !isGood && (this.failedSlowly || this.isStalled(kernel.sim.now));
    this.endWait();
    this.count(isGood, kernel.sim.now);
    if (!this.isAlone && wasFailed !== this.fails >= maxFails)
      observer?.event({
        kind: wasFailed ? "backend-added" : "backend-removed",
        source: "nginx",
        subject: formatIpPort(addr, port),
      });
  }

  private count(isGood: boolean, now: number): void {
    const { maxFails, weight } = this.spec;
    this.connections--;
    if (isGood) {
      if (this.failedNs < this.checkedNs) this.fails = 0;
      return;
    }
    this.fails++;
    this.failedNs = now;
    this.checkedNs = now;
    if (maxFails > 0) this.effective = Math.max(0, this.effective - Math.floor(weight / maxFails));
  }
}

interface RingPoint {
  readonly hash: number;
  readonly peer: Peer;
}

const POINTS = 160;

function ringOf(peers: readonly Peer[]): RingPoint[] {
  const ring = peers.flatMap((peer): RingPoint[] => {
    const [host, port = ""] = peer.spec.name.split(/:(?=\d+$)/);
    let hash = 0;
    return Array.from({ length: peer.spec.weight * POINTS }, () => {
      const before = [0, 8, 16, 24].map((shift) => (hash >>> shift) & 255);
      hash = crc32(Uint8Array.from([...asciiBytes(`${host}\0${port}`), ...before]));
      return { hash: hash >>> 0, peer };
    });
  });
  return ring.sort((a, b) => a.hash - b.hash);
}

/** Number of rehashes before falling back to round robin. */
const MAX_REHASHES = 20;

export class PeerGroup {
  /** Called when `least_conn` or `max_fails` avoids a stalled server. */
  onStall: (() => void) | null = null;
  readonly peers: readonly Peer[];
  private readonly method: Method;
  private ring: readonly RingPoint[] | null = null;
  private readonly random: (below: number) => number;

  constructor(specs: readonly PeerSpec[], method: Method, random: (below: number) => number) {
    this.peers = specs.map((spec) => new Peer(spec, specs.length === 1));
    this.method = method;
    this.random = random;
  }

  /**
   * Selects the peer for the next request, or null if none is left. `key` is the hash key. Call the peer's
   * `release` afterwards.
   */
  next(tried: ReadonlySet<Peer>, key: string, client: number, now: number): Peer | null {
    for (const isBackup of [false, true]) {
      const group = this.peers.filter((peer) => peer.spec.isBackup === isBackup);
      // A single server is never marked unavailable.
      const isAlone = this.peers.length === 1 && !this.peers[0].spec.isDown;
      const free = group.filter((peer) => !tried.has(peer) && (isAlone || peer.isFree(now)));
      if (free.length === 0) continue;
      if (!isAlone && this.peers.some((peer) => peer.failedSlowly && !peer.isFree(now))) this.onStall?.();
      const peer = this.choose(group, free, key, client, now);
      peer.connections++;
      peer.awaitedNs = Math.min(peer.awaitedNs, now);
      return peer;
    }
    return null;
  }

  /** Describes a request that the `tried` peers failed, or for which no peer was free. */
  failure(pool: string, tried: readonly FailedServer[]): BackendFailure {
    return {
      program: "nginx",
      pool,
      servers: tried.length > 0 ? tried : this.peers.map(({ removal }) => removal),
    };
  }

  private choose(
    group: readonly Peer[],
    free: readonly Peer[],
    key: string,
    client: number,
    now: number,
  ): Peer {
    if (this.method === "ip-hash" || this.method === "hash") {
      const found = this.byHash(group, free, this.method === "hash" ? keyHash(key) : addressHash(client));
      if (found !== null) return found;
    }
    if (this.method === "ring") return this.byRing(free, key);
    if (this.method === "least-conn") {
      if (free.length > 1 && free.some((peer) => peer.isStalled(now))) this.onStall?.();
      const load = ({ connections, spec }: Peer): number => connections / spec.weight;
      const least = Math.min(...free.map(load));
      return smoothRoundRobin(
        free.filter((peer) => load(peer) === least),
        now,
      );
    }
    if (this.method === "random") {
      const total = free.reduce((sum, { spec }) => sum + spec.weight, 0);
      return this.byHash(free, free, () => this.random(total))!;
    }
    return smoothRoundRobin(free, now);
  }

  /** Returns the first available peer at or after the key's point on the ring (ketama). */
  private byRing(free: readonly Peer[], key: string): Peer {
    this.ring ??= ringOf(this.peers);
    const hash = crc32(asciiBytes(key)) >>> 0;
    const ring = this.ring;
    const at = ring.findIndex((point) => point.hash >= hash);
    for (let i = 0; i < ring.length; i++) {
      const { peer } = ring[(Math.max(at, 0) + i) % ring.length];
      if (free.includes(peer)) return peer;
    }
    return free[0];
  }

  private byHash(group: readonly Peer[], free: readonly Peer[], next: () => number): Peer | null {
    const total = group.reduce((sum, { spec }) => sum + spec.weight, 0);
    for (let i = 0; i < MAX_REHASHES; i++) {
      let rest = next() % total;
      const peer = group.find(({ spec }) => {
        rest -= spec.weight;
        return rest < 0;
      })!;
      if (free.includes(peer)) return peer;
    }
    return null;
  }
}

/**
 * Smooth weighted round robin: each peer gains its weight, and the one with the highest total is selected and
 * loses the sum.
 */
function smoothRoundRobin(free: readonly Peer[], now: number): Peer {
  let total = 0;
  let best: Peer | null = null;
  let bestWeight = 0;
  for (const peer of free) {
    const credit = peer.step();
    total += peer.weightNow;
    if (best === null || credit > bestWeight) {
      best = peer;
      bestWeight = credit;
    }
  }
  best!.take(total, now);
  return best!;
}

/** Hashes the first three octets, so that a /24 network maps to one server, or a whole IPv6 address. */
function addressHash(client: number): () => number {
  const bytes = isIp6(client)
    ? ip6Groups(client).flatMap((group) => [group >> 8, group & 255])
    : [24, 16, 8].map((shift) => (client >>> shift) & 255);
  let hash = 89;
  return () => {
    for (const byte of bytes) hash = (hash * 113 + byte) % 6271;
    return hash;
  };
}

function keyHash(key: string): () => number {
  let hash = 0;
  let round = 0;
  return () => {
    const text = round === 0 ? key : `${round}${key}`;
    round++;
    hash += (crc32(asciiBytes(text)) >>> 16) & 0x7fff;
    return hash;
  };
}
