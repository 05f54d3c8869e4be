/** meshwire's side of the IPVS oracle. The director is a namespace whose NICs are connected to the test. */

import { devQueueXmit } from "../../../src/engine/core/dev.ts";
import type { NetDevice, Tap } from "../../../src/engine/core/net-device.ts";
import type { NetNs } from "../../../src/engine/core/net-ns.ts";
import type { Skb } from "../../../src/engine/core/skb.ts";
import { linkAdd, linkSetUp } from "../../../src/engine/ctl/link.ts";
import { restoreText } from "../../../src/engine/iptables-cli/restore.ts";
import { MS } from "../../../src/engine/sim/sim.ts";
import { UdpSock } from "../../../src/engine/socket/udp-sock.ts";
import type { Lab } from "../../../src/lab/lab.ts";
import { LiveLab } from "../../../src/lab/live/live-lab.ts";
import { procNetIpvs } from "../../../src/userland/net/ipvsadm/proc.ts";
import { SysError } from "../../../src/util/errors.ts";
import { BARE_MACHINE, MACHINE } from "../bare-machine.ts";
import { fromHex, hexOf, pattern } from "../packet.ts";
import type { Case, Step, StepResult } from "./case.ts";
import { addressNumber, icmpFrame, receiverOf, replyFrames } from "./frames.ts";

/** Default duration of a step, longer than a tick of either kernel. */
const STEP_MS = 25;
/** The estimator's period plus a margin. */
const TICK_LIMIT_MS = 2500;
const DIRECTOR = "d";
const STATS = "ip_vs_stats";

class FrameTap implements Tap {
  private readonly nic: number;
  private readonly seen: [number, Uint8Array][];

  constructor(nic: number, seen: [number, Uint8Array][]) {
    this.nic = nic;
    this.seen = seen;
  }

  frame(_dev: NetDevice, skb: Skb, frameOff: number, outgoing: boolean): void {
    if (!outgoing) this.seen.push([this.nic, skb.bytes.slice(frameOff, skb.tail)]);
  }
}

export class MeshSide {
  readonly live: LiveLab;
  private readonly lab: Lab;
  private readonly director: NetNs;
  private readonly seen: [number, Uint8Array][] = [];
  private readonly delivered = new Map<string, [number, Uint8Array]>();
  private readonly sockets = new Map<number, UdpSock>();

  constructor(testCase: Case) {
    this.live = new LiveLab({ ...BARE_MACHINE, seed: testCase.seed }, new Map(), false);
    this.lab = this.live.lab;
    const { kernel, hostNs } = this.lab.machine(MACHINE);
    const director = kernel.createNs(DIRECTOR, "");
    this.director = director;
    for (let i = 0; i < testCase.nics; i++) {
      const peerAddress = { hi: 0x0200, lo: 0x0100 + i };
      linkSetUp(
        linkAdd(hostNs, { kind: "veth", name: `t${i}`, peer: `eth${i}`, peerNs: director, peerAddress }),
      );
    }
    for (const line of testCase.ip) this.must(`ip ${line}`);
    restoreText(director, testCase.restore);
    for (const [name, value] of testCase.sysctl) director.sysctl.set(name, value);
    for (const line of testCase.services) this.must(`ipvsadm ${line}`);
    this.lab.wait(MS);
    for (let i = 0; i < testCase.nics; i++) hostNs.device(`t${i}`)!.tap = new FrameTap(i, this.seen);
  }

  /** Runs a step and advances the clock until `ms` have passed. */
  step(step: Step, ms = STEP_MS): StepResult {
    const end = this.lab.sim.now + ms * MS;
    const answer = this.act(step);
    const left = Math.round(end - this.lab.sim.now);
    if (left > 0 && step.kind !== "tick" && step.kind !== "wait") this.lab.wait(left);
    return answer ?? (this.sends(step) ? this.frames(step) : null);
  }

  /** Lets all state expire and returns the number of leaked buffers. */
  close(): number {
    this.lab.wait(2_000_000 * MS);
    return this.lab.pool.outstanding;
  }

  private act(step: Step): StepResult {
    switch (step.kind) {
      case "run":
      case "ask":
        return this.command(step.run);
      case "wait":
        this.lab.wait(step.seconds * 1000 * MS);
        return null;
      case "tick":
        this.tick();
        return null;
      case "local":
        this.sendLocal(step);
        return null;
      case "send":
        for (const frame of step.frames) this.inject(step.nic, fromHex(frame));
        return null;
      default:
        this.sendReply(step);
        return null;
    }
  }

  /** Reports whether a step sends frames. A reply sends none if there is no packet to reply to. */
  private sends(step: Step): boolean {
    if (step.kind === "send" || step.kind === "local") return true;
    return (step.kind === "reply" || step.kind === "icmp") && this.delivered.has(step.flow + step.at);
  }

  private sendReply(step: Extract<Step, { kind: "reply" | "icmp" }>): void {
    const got = this.delivered.get(step.flow + step.at);
    if (got === undefined) return;
    const [nic, frame] = got;
    const frames = step.kind === "reply" ? replyFrames(frame, step) : [icmpFrame(frame, step)];
    for (const bytes of frames) this.inject(nic, bytes);
  }

  private sendLocal({ sport, dst, dport, size }: Extract<Step, { kind: "local" }>): void {
    let sock = this.sockets.get(sport);
    if (sock === undefined) {
      sock = new UdpSock(this.director);
      sock.bind(0, sport);
      this.sockets.set(sport, sock);
    }
    try {
      sock.send(pattern(size, 1), addressNumber(dst), dport);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
    }
  }

  private tick(): void {
    const before = procNetIpvs(this.director, STATS);
    for (let ms = 0; ms < TICK_LIMIT_MS && procNetIpvs(this.director, STATS) === before; ms++)
      this.lab.wait(MS);
  }

  private must(run: string): void {
    const { status, out } = this.command(run);
    if (status !== 0) throw new Error(`meshwire: status ${status}\n${out}\n${run}`);
  }

  private command(run: string): { status: number; out: string } {
    const { status, text } = this.live.shell(MACHINE, run, DIRECTOR);
    return { status, out: text };
  }

  private inject(nic: number, frame: Uint8Array): void {
    const skb = this.lab.pool.from(frame);
    skb.dev = this.lab.machine(MACHINE).hostNs.device(`t${nic}`)!;
    devQueueXmit(skb);
  }

  private frames(step: Step): StepResult {
    const flow = "flow" in step ? step.flow : "";
    const frames = this.seen.splice(0);
    for (const [nic, bytes] of frames) {
      const receiver = receiverOf(bytes);
      if (receiver !== null) this.delivered.set(flow + receiver, [nic, bytes]);
    }
    return frames.map(([nic, bytes]) => [nic, hexOf(bytes)] as const).sort((a, b) => a[0] - b[0]);
  }
}
