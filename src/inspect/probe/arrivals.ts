/** Notes which probes and replies reach a transport protocol, without a capture or a trace. */

import { DROP } from "../../engine/core/drop-reason.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Skb } from "../../engine/core/skb.ts";
import type { Receiver } from "../../engine/core/skb-pool.ts";
import { MS } from "../../engine/sim/sim.ts";
import { IPPROTO_TCP, IPPROTO_UDP, ipProtocol, ipSaddr } from "../../engine/wire/ipv4.ts";
import { TCP_HLEN, tcpAckSeq, tcpDport } from "../../engine/wire/tcp.ts";
import type { Lab } from "../../lab/lab.ts";
import { idOf, type ProbePacket, RECEIVED, sourcePortOf } from "./probe-packet.ts";

/** A probe as its receiver saw it. The address is an int32. */
export interface Arrival {
  readonly ns: NetNs;
  readonly saddr: number;
  readonly dport: number;
}

export interface WatchedProbe extends ProbePacket {
  /**
   * Reports that an arrival is plainly right, so that a trace would show no fault either. The reply to a SYN must also
   * return from the called address. A probe without it is always traced.
   */
  readonly passes?: ((arrival: Arrival) => boolean) | undefined;
}

/** `unusual` and `passed` are complete: the probe has arrived, and so has the reply to a SYN. */
export type ProbeState = "sent" | "awaits-reply" | "unusual" | "passed";

const EXPECTED_DROPS = [...RECEIVED].map((name) => DROP[name]);
const FIRST_STEP_NS = 2 * MS;
const MAX_STEP_NS = 250 * MS;

export const isComplete = (state: ProbeState): boolean => state === "unusual" || state === "passed";

/** Watches the IPv4 probes with consecutive IDs from its construction until the end of `wait`. */
export class Arrivals {
  readonly states: ProbeState[];
  private readonly lab: Lab;
  private readonly probes: readonly WatchedProbe[];
  private readonly firstId: number;
  /** Whether each request has arrived as it should. */
  private readonly isRight: boolean[] = [];

  constructor(lab: Lab, probes: readonly WatchedProbe[], firstId: number) {
    this.lab = lab;
    this.probes = probes;
    this.firstId = firstId;
    this.states = probes.map(() => "sent");
    lab.pool.witness = (skb, receiver) => this.deliver(skb, receiver);
  }

  /** Lets time pass until all probes are complete, or for `limitNs`. Returns the time that has passed, in ns. */
  wait(limitNs: number): number {
    let waitedNs = 0;
    while (waitedNs < limitNs && !this.states.every(isComplete)) {
      const stepNs = Math.min(Math.max(waitedNs, FIRST_STEP_NS), MAX_STEP_NS, limitNs - waitedNs);
      this.lab.wait(stepNs);
      waitedNs += stepNs;
    }
    this.lab.pool.witness = null;
    return waitedNs;
  }

  /** Returns the index of the probe that a packet is, or -1. */
  private requestOf({ view, netOff, tail }: Skb, proto: number): number {
    const i = idOf(view, netOff, tail) - this.firstId;
    return this.states[i] === "sent" && this.probes[i].proto === proto ? i : -1;
  }

  /** Returns the index of the SYN that a segment acknowledges, or -1. The ID is the high half of the sequence number. */
  private replyOf({ view, transOff, dev }: Skb): number {
    const i = (tcpAckSeq(view, transOff) >>> 16) - this.firstId;
    const isReply = this.states[i] === "awaits-reply" && this.probes[i].from === dev!.ns;
    return isReply && tcpDport(view, transOff) === sourcePortOf(this.probes[i], this.firstId + i) ? i : -1;
  }

  private unexpectedDrops(): number {
    const { drops } = this.lab.pool;
    let sum = 0;
    for (let reason = 0; reason < drops.length; reason++) sum += drops[reason];
    for (const reason of EXPECTED_DROPS) sum -= drops[reason];
    return sum;
  }

  private deliver(skb: Skb, receiver: Receiver): void {
    const { view, netOff, transOff, tail } = skb;
    const proto = ipProtocol(view, netOff);
    const isTcp = proto === IPPROTO_TCP && tail - transOff >= TCP_HLEN;
    const request = isTcp || proto === IPPROTO_UDP ? this.requestOf(skb, proto) : -1;
    const i = request < 0 && isTcp ? this.replyOf(skb) : request;
    if (i < 0) {
      receiver.rcv(skb);
      return;
    }
    const { ns } = skb.dev!;
    const saddr = ipSaddr(view, netOff);
    const [sport, dport] = [view.getUint16(transOff), view.getUint16(transOff + 2)];
    const dropsBefore = this.unexpectedDrops();
    // The reply to a local client can arrive before `rcv` returns.
    if (request >= 0) this.states[i] = "awaits-reply";
    receiver.rcv(skb);
    const probe = this.probes[i];
    const isKept = this.unexpectedDrops() === dropsBefore;
    if (request >= 0) this.isRight[i] = isKept && probe.passes?.({ ns, saddr, dport }) === true;
    else this.isRight[i] &&= isKept && saddr === probe.address && sport === probe.port;
    if (request < 0 || !isTcp) this.states[i] = this.isRight[i] ? "passed" : "unusual";
  }
}
