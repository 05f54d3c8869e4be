/**
 * The SWIM failure detector (memberlist state.go, probe). Once a second it pings one member over UDP, in
 * shuffled round-robin order. After 500 ms without an ack it asks three other members to probe indirectly and
 * tries TCP. A member that does not respond within the second becomes suspect. A node with a poor health
 * score waits up to eight times as long (awareness.go).
 */

import { Timer } from "../../engine/sim/timer.ts";
import type { Coroutine } from "../../host/process.ts";
import { after } from "../../host/timers.ts";
import { SysError } from "../../util/errors.ts";
import type { Prng } from "../../util/prng.ts";
import { dialText } from "../errors/dial-errors.ts";
import { RoutineTimer } from "../process/routine.ts";
import type { Memberlist } from "./memberlist.ts";
import { isAlive, type Member, reapDead } from "./members.ts";
import { encodeProbe, encodeUpdate, GOSSIP_PORT, type ProbeMessage } from "./packets.ts";

const PROBE_INTERVAL_NS = 1_000_000_000;
const PROBE_TIMEOUT_NS = 500_000_000;
const INDIRECT_CHECKS = 3;
const MAX_AWARENESS = 7;

/** The part of memberlist that the prober uses. */
type ProbeHost = Pick<
  Memberlist,
  "name" | "ip" | "members" | "daemon" | "others" | "sendProbe" | "send" | "pingStream" | "suspectNow"
>;

interface Probe {
  readonly seq: number;
  readonly target: Member;
  /** Deadline for the ack. */
  readonly endNs: number;
  acked: boolean;
  /** True while the TCP fallback ping is in progress. */
  tcpPending: boolean;
  /** True if the TCP fallback ping succeeded. */
  contacted: boolean;
  /** Number of members asked to probe indirectly. `nacks` counts those that reported a failure. */
  helpers: number;
  nacks: number;
}

export class Prober {
  private readonly host: ProbeHost;
  private readonly prng: Prng;
  private readonly timer: RoutineTimer;
  private readonly timeout: Timer;
  private probing: Probe | null = null;
  private order: Member[] = [];
  private seq = 0;
  /** Awareness score. 0 is healthy. */
  private health = 0;
  /** Ack handlers of the indirect probes run for other nodes, by local sequence number. */
  private readonly relayed = new Map<number, () => void>();

  constructor(host: ProbeHost, prng: Prng) {
    this.host = host;
    this.prng = prng;
    const { sim } = host.daemon.machine.kernel;
    this.timer = new RoutineTimer(host.daemon.routine, () => this.probe());
    this.timeout = new Timer(sim, () => this.probeIndirectly());
  }

  start(): void {
    this.timer.armIn(this.prng.below(PROBE_INTERVAL_NS));
  }

  stop(): void {
    this.timer.cancel();
    this.timeout.cancel();
  }

  handle(packet: ProbeMessage): void {
    const { seq } = packet;
    if (packet.kind === "ack") this.handleAck(seq);
    else if (packet.kind === "nack") this.handleNack(seq);
    else if (packet.kind === "indirect") this.relay(packet.ip, packet.target, packet.source, seq);
    else if (packet.kind === "ping" && packet.target === this.host.name) this.reply(packet.source, seq);
  }

  /**
   * Runs an indirect probe. The requester gets an ack under its own sequence number, or a nack on timeout.
   */
  private relay(addr: number, target: string, requester: number, requesterSeq: number): void {
    const seq = ++this.seq;
    const { sim } = this.host.daemon.machine.kernel;
    this.relayed.set(seq, () => this.reply(requester, requesterSeq));
    after(sim, PROBE_TIMEOUT_NS, () => {
      if (this.relayed.has(seq)) this.host.sendProbe(requester, { kind: "nack", seq: requesterSeq });
    });
    after(sim, PROBE_INTERVAL_NS, () => this.relayed.delete(seq));
    this.ping(addr, target, seq);
  }

  private handleNack(seq: number): void {
    if (this.probing?.seq === seq) this.probing.nacks++;
  }

  /**
   * Adjusts the awareness score. A failed probe with missing nacks suggests that this node is the faulty one.
   */
  adjustHealth(delta: number): void {
    this.health = Math.max(0, Math.min(MAX_AWARENESS, this.health + delta));
  }

  private ping(addr: number, target: string, seq: number): void {
    this.host.sendProbe(addr, { kind: "ping", seq, target, source: this.host.ip });
  }

  private handleAck(seq: number): void {
    const relay = this.relayed.get(seq);
    this.relayed.delete(seq);
    relay?.();
    if (this.probing?.seq === seq) this.probing.acked = true;
  }

  /** Pings a suspect member and includes the suspect message, so that it can refute immediately. */
  private pingSuspect({ ip, name, incarnation }: Member, seq: number): void {
    const { host } = this;
    const ping = encodeProbe({ kind: "ping", seq, target: name, source: host.ip }, host.name);
    host.send(ip, [ping, encodeUpdate({ kind: "suspect", name, ip, incarnation, from: host.name })], true);
  }

  private reply(addr: number, seq: number): void {
    this.host.sendProbe(addr, { kind: "ack", seq });
  }

  private probe(): void {
    const { host, probing } = this;
    const { now } = host.daemon.machine.kernel.sim;
    this.timer.armIn(PROBE_INTERVAL_NS);
    if (probing?.acked === false) {
      if (now < probing.endNs) return;
      this.failed(probing);
    } else if (probing !== null) this.adjustHealth(-1);
    this.probing = null;
    const target = this.nextTarget();
    if (target === null) return;
    const seq = ++this.seq;
    const endNs = now + PROBE_INTERVAL_NS * (this.health + 1);
    const initial = { acked: false, tcpPending: false, contacted: false, helpers: 0, nacks: 0 };
    this.probing = { seq, target, endNs, ...initial };
    if (target.state === "alive") this.ping(target.ip, target.name, seq);
    else this.pingSuspect(target, seq);
    this.timeout.armIn(PROBE_TIMEOUT_NS);
  }

  /** Handles a probe that got no UDP ack in time. */
  private failed(probing: Probe): void {
    const { target, contacted } = probing;
    const { daemon } = this.host;
    this.adjustHealth(probing.helpers === 0 ? 1 : probing.helpers - probing.nacks);
    this.tcpFailed(probing, new SysError("ETIMEDOUT"));
    if (contacted) {
      const which = `Was able to connect to ${target.name} but other probes failed`;
      daemon.log("warning", `memberlist: ${which}, network may be misconfigured`);
      return;
    }
    daemon.log("info", `memberlist: Suspect ${target.name} has failed, no acks received`);
    this.host.suspectNow(target);
  }

  private nextTarget(): Member | null {
    for (let round = 0; round < 2; round++) {
      for (let member = this.order.pop(); member !== undefined; member = this.order.pop())
        if (isAlive(member)) return member;
      reapDead(this.host.members, this.host.daemon.machine.kernel.sim.now);
      this.order = this.prng.shuffle(this.host.others());
    }
    return null;
  }

  private probeIndirectly(): void {
    const { probing, host } = this;
    if (probing === null) return;
    const { seq, target } = probing;
    target.missedPings = probing.acked ? 0 : target.missedPings + 1;
    if (probing.acked) return;
    const helpers = host.others().filter((member) => member !== target && member.state === "alive");
    const asked = this.prng.shuffle(helpers).slice(0, INDIRECT_CHECKS);
    probing.helpers = asked.length;
    for (const helper of asked)
      host.sendProbe(helper.ip, {
        kind: "indirect",
        seq,
        target: target.name,
        ip: target.ip,
        source: host.ip,
      });
    host.daemon.go(() => this.tcpPing(probing));
  }

  private *tcpPing(probing: Probe): Coroutine<void> {
    const left = probing.endNs - this.host.daemon.machine.kernel.sim.now;
    probing.tcpPending = true;
    try {
      probing.contacted = yield* this.host.pingStream(probing.target, probing.seq, left);
      probing.tcpPending = false;
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      this.tcpFailed(probing, error);
    }
  }

  /** Logs a failed TCP fallback ping once, no later than the probe's deadline. */
  private tcpFailed(probing: Probe, error: SysError): void {
    if (!probing.tcpPending) return;
    probing.tcpPending = false;
    const reason = dialText(probing.target.ip, GOSSIP_PORT, error);
    this.host.daemon.log("warning", `memberlist: Failed fallback ping: ${reason}`);
  }
}
