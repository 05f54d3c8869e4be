/** The token bucket filter (sch_tbf.c), which limits the rate and the burst size. */
import type { Skb } from "../core/skb.ts";
import { Fifo } from "./fifo.ts";
import { DROPPED, type Enqueued, Qdisc, QUEUED } from "./qdisc.ts";

export interface TbfOptions {
  /** Bytes per second. */
  readonly rate: number;
  /** The bucket size, as the time to send it at `rate` in ns, and in bytes. */
  readonly bufferNs: number;
  readonly burst: number;
  /** The queue limit in bytes. */
  readonly limit: number;
  /** The peak rate in bytes per second, or 0 for no limit. */
  readonly peakRate: number;
  readonly peakNs: number;
  readonly peakBurst: number;
}

export class Tbf extends Qdisc {
  readonly kind = "tbf";
  options: TbfOptions;
  private child: Qdisc;
  private tokensNs = 0;
  private peakTokensNs = 0;
  private sinceNs: number;
  private nextNs = Number.POSITIVE_INFINITY;

  constructor(options: TbfOptions, nowNs: number) {
    super();
    this.options = options;
    this.child = new Fifo("bfifo", options.limit);
    this.sinceNs = nowNs;
    this.fill();
  }

  change(options: TbfOptions): void {
    this.options = options;
    if (this.child instanceof Fifo) this.child.limit = options.limit;
    this.fill();
  }

  private fill(): void {
    this.tokensNs = this.options.bufferNs;
    this.peakTokensNs = this.options.peakNs;
  }

  private exceedsBurst(lenBytes: number): boolean {
    const { burst, peakRate, peakBurst } = this.options;
    return lenBytes > burst || (peakRate > 0 && lenBytes > peakBurst);
  }

  override needsSegments(skb: Skb): boolean {
    return this.exceedsBurst(skb.wireLength) || super.needsSegments(skb);
  }

  enqueue(skb: Skb): Enqueued {
    const length = skb.wireLength;
    if (this.exceedsBurst(length)) return this.drop(skb);
    const result = this.child.enqueue(skb);
    if (result === QUEUED) this.countEnqueue(length);
    else if (result === DROPPED) this.dropped++;
    return result;
  }

  protected dequeueNext(nowNs: number): Skb | null {
    this.nextNs = Number.POSITIVE_INFINITY;
    const skb = this.child.peek(nowNs);
    if (skb === null) return null;
    const { rate, bufferNs, peakRate, peakNs } = this.options;
    const elapsed = Math.min(nowNs - this.sinceNs, bufferNs);
    const peak =
      peakRate === 0
        ? 0
        : Math.min(this.peakTokensNs + elapsed, peakNs) - Math.floor((skb.wireLength * 1e9) / peakRate);
    const tokens = Math.min(elapsed + this.tokensNs, bufferNs) - Math.floor((skb.wireLength * 1e9) / rate);
    if (tokens < 0 || peak < 0) {
      this.overlimits++;
      this.nextNs = nowNs + Math.max(-tokens, -peak);
      return null;
    }
    this.child.dequeue(nowNs);
    this.sinceNs = nowNs;
    this.tokensNs = tokens;
    this.peakTokensNs = peak;
    this.countDequeue(skb);
    return skb;
  }

  readyNs(nowNs: number): number {
    return this.nextNs === Number.POSITIVE_INFINITY ? this.child.readyNs(nowNs) : this.nextNs;
  }

  override children(): readonly Qdisc[] {
    return [this.child];
  }

  override graft(_minor: number, child: Qdisc): boolean {
    this.child.detach(this);
    this.child = child;
    return true;
  }

  /** Every packet is then dropped, until a change sets the limit again (tbf_graft). */
  override removeChild(): void {
    this.graft(1, new Fifo("bfifo", 0));
  }

  purge(): void {
    this.child.reset();
    this.fill();
  }
}
