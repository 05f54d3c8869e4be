/** Parses and formats the netem qdisc (q_netem.c). */

import type { Distribution, Netem, NetemChange } from "../../../engine/sched/netem.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { ArgReader } from "../ip/args.ts";
import { formatUsage } from "../usage.ts";
import { parseCount, parsePercent, parseRate, parseTime, percentText, rateText, timeText } from "./units.ts";

const USAGE = formatUsage("tc qdisc add dev DEV root netem [OPTION]...", {
  Options: [
    "delay TIME [JITTER [CORRELATION]]",
    "distribution uniform|normal|pareto|paretonormal",
    "loss PERCENT [CORRELATION]",
    "duplicate PERCENT [CORRELATION]",
    "corrupt PERCENT [CORRELATION]",
    "reorder PERCENT [CORRELATION]",
    "gap N",
    "rate RATE",
    "limit N",
    "ecn",
  ],
});

const usage = (message: string): UsageError => new UsageError(`${message}\n${USAGE}`, 1);

type MutableChange = { -readonly [K in keyof NetemChange]: NetemChange[K] };

class NetemParser {
  private readonly reader: ArgReader;
  private readonly change: MutableChange = {
    limit: 1000,
    latencyNs: 0,
    jitterNs: 0,
    loss: 0,
    duplicate: 0,
    gap: 0,
  };
  private readonly correlations = { delay: 0, loss: 0, duplicate: 0 };
  private isCorrelated = false;

  constructor(args: readonly string[]) {
    this.reader = new ArgReader(args);
  }

  parse(): NetemChange {
    while (!this.reader.done) this.option(this.reader.next());
    const { change } = this;
    if (change.reorder !== undefined && change.reorder.probability > 0) {
      if (change.latencyNs === 0) throw usage("reordering not possible without specifying some delay");
      change.gap ||= 1;
    } else if (change.gap > 0) throw usage("gap specified without reorder probability");
    if (change.distribution !== undefined && change.jitterNs === 0)
      throw usage("distribution specified but no latency and jitter values");
    return this.isCorrelated ? { ...change, correlations: this.correlations } : change;
  }

  private option(arg: string): void {
    const { change, correlations } = this;
    if (arg === "limit") change.limit = parseCount(this.reader.next(), arg);
    else if (arg === "gap") change.gap = parseCount(this.reader.next(), arg);
    else if (arg === "delay" || arg === "latency") this.delay();
    else if (arg === "loss" || arg === "drop") this.loss();
    else if (arg === "ecn") change.ecn = true;
    else if (arg === "reorder") change.reorder = this.probability("reorder");
    else if (arg === "corrupt") change.corrupt = this.probability("corrupt");
    else if (arg === "duplicate") {
      const { probability, correlation } = this.probability("duplicate");
      change.duplicate = probability;
      correlations.duplicate = correlation;
    } else if (arg === "distribution") this.distribution();
    else if (arg === "rate") {
      change.rate = parseRate(this.reader.next());
      if (this.hasNumber()) throw new NotModelledError("tc netem rate with overhead arguments");
    } else if (arg === "slot") throw new NotModelledError("tc netem slot");
    else throw usage(`What is "${arg}"?`);
  }

  private hasNumber(): boolean {
    return /^[\d.]/.test(this.reader.peek());
  }

  /**
   * Parses `PERCENT [CORRELATION]`. Any correlation except that of `duplicate` makes tc send all
   * correlations.
   */
  private probability(what: string) {
    const probability = parsePercent(this.reader.next(), what);
    if (!this.hasNumber()) return { probability, correlation: 0 };
    if (what !== "duplicate") this.isCorrelated = true;
    return { probability, correlation: parsePercent(this.reader.next(), what) };
  }

  private delay(): void {
    const { change, correlations } = this;
    change.latencyNs = parseTime(this.reader.next(), "latency");
    if (!this.hasNumber()) return;
    change.jitterNs = parseTime(this.reader.next(), "latency");
    if (!this.hasNumber()) return;
    this.isCorrelated = true;
    correlations.delay = parsePercent(this.reader.next(), "latency");
  }

  private loss(): void {
    if (/^(?:state|gemodel)$/.test(this.reader.peek()))
      throw new NotModelledError(`tc netem loss ${this.reader.peek()}`);
    this.reader.take("random");
    this.change.loss = parsePercent(this.reader.next(), "loss percent");
    if (!this.hasNumber()) return;
    this.isCorrelated = true;
    this.correlations.loss = parsePercent(this.reader.next(), "loss correllation");
  }

  private distribution(): void {
    const name = this.reader.next();
    if (!/^(?:uniform|normal|pareto|paretonormal)$/.test(name))
      throw new NotModelledError(`tc netem distribution ${name}`);
    this.change.distribution = name as Distribution;
  }
}

export const netemOptions = (args: readonly string[]): NetemChange => new NetemParser(args).parse();

const correlationText = (correlation: number): string =>
  correlation === 0 ? "" : ` ${percentText(correlation)}`;

export function netemText(netem: Netem): string {
  const { limit, latencyNs, jitterNs, delays, losses, duplicates, reorder, corrupt, gap } = netem;
  const parts = [`limit ${limit}`];
  const add = (name: string, probability: number, correlation: number) => {
    if (probability > 0) parts.push(`${name} ${percentText(probability)}${correlationText(correlation)}`);
  };
  if (latencyNs > 0) {
    const jitter = jitterNs > 0 ? `  ${timeText(jitterNs)}${correlationText(delays.correlation)}` : "";
    parts.push(`delay ${timeText(latencyNs)}${jitter}`);
  }
  add("loss", netem.loss, losses.correlation);
  add("duplicate", netem.duplicate, duplicates.correlation);
  add("reorder", reorder.probability, reorder.correlation);
  add("corrupt", corrupt.probability, corrupt.correlation);
  if (netem.rate > 0) parts.push(`rate ${rateText(netem.rate)}`);
  if (netem.ecn) parts.push("ecn ");
  if (gap > 0) parts.push(`gap ${gap}`);
  return parts.join(" ");
}
