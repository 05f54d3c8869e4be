/** Replays a packet whose probes have led to the end of a shared path. */
import { ipCheck } from "../../wire/ipv4.ts";
import { l4Ports } from "../../wire/ports.ts";
import type { Kernel } from "../kernel.ts";
import type { Skb } from "../skb.ts";
import {
  applyEffects,
  type EffectList,
  type FlowEnd,
  type IdentSource,
  PendingCounters,
  UnreadCounters,
} from "./actions.ts";
import { EndState } from "./end-state.ts";
import { type FrameShape, SharedHeaders, writeHeaders } from "./headers.ts";
import type { FlowRecorder } from "./recorder.ts";
import type { Probe, SharedStep } from "./shared-step.ts";

const onePacket = new PendingCounters();
onePacket.packets = 1;

export class SharedPath {
  wasReplayed = false;
  /** The steps that have something to commit. */
  private readonly steps: readonly SharedStep[];
  private readonly unread: UnreadCounters;
  /** The other effects apply at once, because a process runs after most packets of a short connection, and would flush them. */
  private readonly effects: EffectList;
  private readonly shape: FrameShape;
  private readonly headers: SharedHeaders;
  private readonly ident: IdentSource | null;
  private readonly identBucket: number;
  private readonly state = new EndState();
  private readonly end: FlowEnd<unknown>;
  private readonly target: unknown;

  constructor({ actions, headers, arrived, identBucket }: FlowRecorder, steps: readonly SharedStep[]) {
    this.steps = steps;
    this.unread = new UnreadCounters(actions.effects);
    this.effects = actions.effects.copy(actions.effects.effects.map((one) => one.isFlushedOnRead === true));
    this.shape = actions.shape.copy();
    this.headers = new SharedHeaders(this.shape, headers, arrived);
    this.ident = actions.ident;
    this.identBucket = identBucket;
    this.state.copyFrom(actions.state);
    this.end = actions.end!;
    this.target = actions.target;
  }

  /** Consumes the packet. */
  replay(kernel: Kernel, probe: Probe, skb: Skb): void {
    const { shape, headers, ident } = this;
    const { view } = skb;
    for (let i = 0; i < this.steps.length; i++) this.steps[i].commit!(probe, skb);
    onePacket.bytes = skb.tail - skb.data;
    onePacket.lastNs = kernel.sim.now;
    this.unread.add(onePacket, kernel);
    applyEffects(this.effects, this.effects.targets, onePacket);
    const arrived = l4Ports(view, shape.l4);
    if (shape.outer < 0) headers.setPorts(arrived, probe.ports, 0);
    else headers.setPorts(arrived, (probe.innerSport << 16) | probe.innerDport, probe.sport);
    const id = ident === null ? 0 : ident.take(this.identBucket, kernel, 1);
    const l4Check = shape.l4Check(view);
    writeHeaders(shape, this.headers.words, 0, skb, ipCheck(view, shape.inner), l4Check, id);
    // A datagram without a checksum gets none.
    if (l4Check === 0 && !shape.isTcp) view.setUint16(shape.check, 0);
    this.state.write(skb);
    this.end(skb, this.target);
  }
}
