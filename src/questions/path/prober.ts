/**
 * Opens probes, and runs the lab for them. As in `bench`, it takes each probe from the server's socket before the
 * server wakes up, so health checks and other clients still reach the server.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { viewOf } from "../../engine/packet/decode.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import type { Waiter } from "../../engine/sim/wait-queue.ts";
import type { Sock } from "../../engine/socket/sock.ts";
import { UdpSock } from "../../engine/socket/udp-sock.ts";
import { TcpTimewaitSock } from "../../engine/tcp/tcp-minisocks.ts";
import { tcpOf } from "../../engine/tcp/tcp-net.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { UDP_HLEN } from "../../engine/wire/udp.ts";
import { WaitBudget } from "../../lab/experiment-wait.ts";
import type { Lab } from "../../lab/lab.ts";
import { QuietTime } from "../../lab/live/skip.ts";
import { unsampled } from "../../lab/samples.ts";
import type { Endpoints, Target } from "../ends.ts";
import { serversOf } from "../sockets.ts";
import { Footprint, type StatelessNat } from "./entries.ts";
import {
  MAGIC,
  MESSAGE_BYTES,
  otherSide,
  type Pollable,
  type Probe,
  type Side,
  TcpProbe,
  UdpProbe,
} from "./probe.ts";

/** Allows for seven retransmissions, and for a new handshake of WireGuard. */
export const PATIENCE_NS = 30 * SEC;
const CONNECT_NS = 9 * SEC;
/** A datagram can be lost to path MTU discovery, once for each tunnel or narrow link. */
export const DATAGRAM_TRIES = 4;

/** An experiment could not finish. The message is a clause that gives the reason. */
export class Unfinished extends Error {
  readonly remedy: string;

  constructor(message: string, remedy = "keep the client and the servers running, or assert less") {
    super(message);
    this.remedy = remedy;
  }
}

export interface ChosenEnds {
  readonly target: Target;
  readonly sport: number;
}

export class Prober implements Endpoints {
  readonly lab: Lab;
  readonly from: NetNs;
  /** The first address of the server. All have its family, protocol and port. */
  readonly target: Target;
  /** The addresses that new connections call in turn. */
  targets: readonly Target[];
  readonly quiet: QuietTime;
  /** The last time at which the heartbeats of a cluster had refreshed all of its connections. */
  heartbeatNs: number;
  readonly warnings = new Set<string>();
  /** The longest round trip to a backend. */
  rttNs = 0;
  /** The pause before each experiment that keeps it below the rate limits of firewalls. */
  pauseNs = 0;
  /** Set if the scheduler chooses another backend only while connections are open, as `lc` does. */
  keepsOthersOpen = false;
  /** For all idle trials together. Other traffic can keep their path open, so it stays as it is. */
  readonly idleBudget: WaitBudget;
  readonly statelessNats: StatelessNat[] = [];
  /** The footprint of all probes since the last {@link clear}. */
  footprint = new Footprint(this.statelessNats);
  private readonly probes = new Map<number, Probe>();
  private readonly woken: Pollable[] = [];
  private readonly listeners = new Map<Sock, Waiter>();
  private started = 0;

  constructor(lab: Lab, from: NetNs, targets: readonly Target[]) {
    this.lab = lab;
    this.quiet = new QuietTime(lab);
    this.idleBudget = new WaitBudget(lab, "idle timeouts", "full rate");
    this.heartbeatNs = lab.sim.now;
    this.from = from;
    this.target = targets[0];
    this.targets = targets;
    this.watchListeners();
  }

  get isUdp(): boolean {
    return this.target.protocol === "udp";
  }

  /** The time after which a small packet and its reply have arrived, unless one was lost. */
  get flightNs(): number {
    return 2 * this.rttNs + MS;
  }

  /** Starts a connection with its first request. By default, the targets take turns, and the kernel chooses the source port. */
  start(chosen?: ChosenEnds): Probe {
    const { woken, from, targets } = this;
    const next = targets[this.started++ % targets.length];
    const { target, sport } = chosen ?? { target: next, sport: 0 };
    const probe = this.isUdp
      ? new UdpProbe(woken, from, target, this.started - 1, sport)
      : new TcpProbe(woken, from, target, sport);
    this.probes.get(probe.id)?.abort();
    this.probes.set(probe.id, probe);
    this.footprint.add(probe.client);
    probe.request();
    return probe;
  }

  /** Starts a connection, and waits for its first response. Aborts it if there is none. */
  open(limitNs = CONNECT_NS + 2 * this.flightNs, chosen?: ChosenEnds): Probe {
    const probe = this.start(chosen);
    const isOver = (): boolean => probe.isAnswered || probe.errors.client !== null;
    const tries = this.isUdp && limitNs >= CONNECT_NS ? DATAGRAM_TRIES : 1;
    for (let i = 1; !this.run(limitNs / tries, isOver) && i < tries; i++) probe.request();
    if (!probe.isAnswered) probe.abort();
    return probe;
  }

  /** Runs the lab until `isDone`, which must depend only on probes. Returns false if `limitNs` passes first. */
  run(limitNs: number, isDone: () => boolean = () => false): boolean {
    const { lab, woken } = this;
    const endNs = lab.sim.now + Math.max(0, Math.ceil(limitNs));
    do {
      while (woken.length > 0) for (const one of woken.splice(0)) one.poll();
      if (isDone()) return true;
    } while (lab.runUntil(() => woken.length > 0, endNs - lab.sim.now));
    lab.wait(endNs - lab.sim.now);
    return false;
  }

  /** Sends from one side of all probes at once, and returns those whose data does not arrive. */
  deliver(probes: readonly Probe[], side: Side, bytes = MESSAGE_BYTES, limitNs = PATIENCE_NS): Probe[] {
    const receiver = otherSide(side);
    const wanted = new Map(probes.map((probe) => [probe, probe.receivedBytes[receiver] + bytes]));
    const isMissing = (probe: Probe): boolean => probe.receivedBytes[receiver] < wanted.get(probe)!;
    const tries = this.isUdp ? DATAGRAM_TRIES : 1;
    for (let i = 0; i < tries; i++) {
      const pending = probes.filter(isMissing);
      for (const probe of pending) probe.send(side, bytes);
      this.run(limitNs / tries, () => {
        while (pending.length > 0 && (!isMissing(pending.at(-1)!) || pending.at(-1)!.errors[side] !== null))
          pending.pop();
        return pending.length === 0;
      });
    }
    return probes.filter(isMissing);
  }

  /** Sends a message and its reply, and returns the probes that lose one of them. `patienceNs` applies to TCP. */
  exchange(probes: readonly Probe[], speaker: Side, patienceNs: number = PATIENCE_NS): Probe[] {
    // No application repeats a datagram for long, so a mapping that something else restores later does not count.
    const limitNs = this.isUdp ? DATAGRAM_TRIES * (2 * this.flightNs + 100 * MS) : patienceNs;
    const lost = this.deliver(probes, speaker, MESSAGE_BYTES, limitNs);
    return lost.length > 0 ? lost : this.deliver(probes, otherSide(speaker), MESSAGE_BYTES, limitNs);
  }

  /** Ends a probe, and leaves its entries until the next {@link clear}. */
  forget(probe: Probe): void {
    probe.abort();
    this.probes.delete(probe.id);
  }

  /** Ends a probe and removes its entries. */
  discard(probe: Probe): void {
    const footprint = new Footprint(this.statelessNats).add(probe.client);
    unsampled(this.lab, () => {
      probe.abort();
      this.run(this.flightNs);
    });
    for (const entry of footprint.follow(this.lab)) entry.remove();
  }

  /** Ends all probes and removes their entries, so that they take no ports from the next experiment. */
  clear(): void {
    const { lab, footprint, probes } = this;
    unsampled(lab, () => {
      for (const probe of probes.values()) {
        probe.abort();
        this.run(0);
      }
      this.run(this.flightNs);
    });
    for (const entry of footprint.follow(lab)) entry.remove();
    for (const sk of tcpOf(this.from).sockets())
      if (sk instanceof TcpTimewaitSock && footprint.has(sk)) sk.kill();
    probes.clear();
    this.footprint = new Footprint(this.statelessNats);
    this.watchListeners();
  }

  /** Leaves the sockets to their servers again. */
  stop(): void {
    this.clear();
    for (const [sk, waiter] of this.listeners) sk.wq.remove(waiter);
  }

  private watchListeners(): void {
    for (const sk of serversOf(this.lab, this.target.protocol)) {
      if (this.listeners.has(sk)) continue;
      const waiter: Waiter & Pollable = {
        onWake: () => this.woken.push(waiter),
        poll: () => {
          sk.wq.add(waiter);
          if (sk instanceof UdpSock) this.takeDatagrams(sk);
          else this.takeConnections(sk);
        },
      };
      sk.wq.add(waiter);
      this.listeners.set(sk, waiter);
    }
  }

  private takeConnections(listener: TcpSock): void {
    const { acceptQueue } = listener;
    for (let i = acceptQueue.length - 1; i >= 0; i--) {
      const probe = this.probes.get(acceptQueue[i].copiedSeq);
      if (probe instanceof TcpProbe) probe.accept(listener, acceptQueue.splice(i, 1)[0]);
    }
  }

  private takeDatagrams(server: UdpSock): void {
    const { receiveQueue } = server;
    for (let left = receiveQueue.length; left > 0 && server.err === null; left--) {
      const { transOff, tail, view } = receiveQueue.head!;
      const at = transOff + UDP_HLEN;
      if (tail < at + MESSAGE_BYTES || view.getInt32(at) !== MAGIC) {
        receiveQueue.push(receiveQueue.shift()!);
        continue;
      }
      const datagram = server.receive()!;
      const probe = this.probes.get(viewOf(datagram.data).getInt32(4));
      if (probe instanceof UdpProbe) probe.accept(server, datagram);
    }
  }
}
