/**
 * Shared parts of the traffic generators, which send many flows from one namespace to a target. A generator
 * receives in place of the server, so that it measures the network and not the server.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { xfrmStateDump } from "../../engine/ctl/xfrm.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import { type Sock, sockOf } from "../../engine/socket/sock.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Endpoints } from "../ends.ts";
import type { Delivery } from "./delivery.ts";

/** The number of packets that are sent at the same instant. */
export const BATCH = 64;
/** The first source port. */
export const FIRST_PORT = 10_000;
export const MAX_FLOWS = 50_000;
/** An allowance for the TCP (with options), IP and Ethernet headers, and those of an encrypted tunnel. */
const HEADER_BYTES = 160;
const MIN_PAUSE_NS = 20_000;
/** The assumed minimum size of the fragments of a large datagram. */
const FRAGMENT_BYTES = 1400;
/** Long enough for a slow reply and one lost SYN. */
export const REPLY_TIMEOUT_NS = 4 * SEC;

export interface Counts {
  /** Packets sent. For TCP, all segments that the sender's namespace sends or receives. */
  packets: number;
  /** Datagrams for UDP, bytes for TCP. */
  sent: number;
  arrived: number;
  /** Retransmitted TCP segments. */
  resent: number;
}

export abstract class Traffic<Client extends Sock = Sock> {
  readonly counts: Counts = { packets: 0, sent: 0, arrived: 0, resent: 0 };
  /** The sockets that receive the packets. */
  readonly receivers: Client[] = [];
  protected readonly endpoints: Endpoints;
  protected readonly clients: Client[] = [];
  protected payload = new Uint8Array(0);
  protected pauseNs = 0;
  protected next = 0;
  private nextPort = FIRST_PORT;

  constructor(endpoints: Endpoints) {
    this.endpoints = endpoints;
  }

  /** Adds flows by sending their first packets or handshakes. The result is empty unless `traced` is set. */
  abstract open(flows: number, traced: boolean): Delivery;
  /** Sends up to {@link BATCH} packets, round robin over the flows, and reads those that have arrived. */
  abstract sendBatch(): void;
  protected abstract receive(): void;
  protected abstract closeAfter(count: number): void;

  get flows(): number {
    return this.clients.length;
  }

  /** The source ports of the flows. */
  get ports(): Set<number> {
    return new Set(this.clients.map(({ sport }) => sport));
  }

  /** Payload bytes per packet. */
  get bytes(): number {
    return this.payload.length;
  }

  /** Waits for the packets in flight. */
  drain(): void {
    waitUntilQuiet(this.endpoints.lab, this.counts, () => this.receive());
  }

  /** Ends all flows but the first `count`. */
  keepFirst(count: number): void {
    this.closeAfter(count);
    if (this.nextPort > FIRST_PORT + MAX_FLOWS) this.nextPort = FIRST_PORT;
  }

  protected takePort(protocol: number): number {
    this.nextPort = freePort(this.endpoints.from, protocol, this.nextPort);
    return this.nextPort++;
  }
}

/**
 * Returns the interval between batches: the time that the slowest segment needs to transmit one or, with
 * IPsec, that a machine needs to decrypt it.
 */
export function pauseNs(lab: Lab, bytes: number): number {
  const bits = BATCH * (bytes + HEADER_BYTES) * 8;
  const slowest = [...lab.segments.values()].map(({ options }) =>
    options.bitsPerSecond > 0 ? (bits * 1e9) / options.bitsPerSecond : 0,
  );
  for (const { hostNs, kernel } of lab.machines.values())
    if (xfrmStateDump(hostNs).length > 0)
      slowest.push(kernel.kthreads.burstNs(BATCH * Math.ceil((bytes + HEADER_BYTES) / FRAGMENT_BYTES)));
  return Math.ceil(Math.max(MIN_PAUSE_NS, ...slowest.map((ns) => 1.2 * ns)));
}

/** Advances time and calls `receive` until everything has arrived, or nothing has for a second. */
export function waitUntilQuiet(lab: Lab, counts: Counts, receive: () => void): void {
  for (let quietNs = 0; quietNs < SEC && counts.arrived < counts.sent; quietNs += 10 * MS) {
    const before = counts.arrived;
    lab.wait(10 * MS);
    receive();
    if (counts.arrived > before) quietNs = 0;
  }
}

/** Returns the first unbound port in the namespace, starting at `port`. */
export function freePort(ns: NetNs, protocol: number, port: number): number {
  let free = port;
  while (sockOf(ns).isBound(protocol, free)) free++;
  return free;
}
