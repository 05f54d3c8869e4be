/** Parses and formats the TBF qdisc (q_tbf.c). */

import type { TbfOptions } from "../../../engine/sched/tbf.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { ArgReader } from "../ip/args.ts";
import { formatUsage } from "../usage.ts";
import { burstText, parseRate, parseSize, parseTime, rateText, timeText } from "./units.ts";

/** Maps each option alias to its canonical name. */
const NAMES: Readonly<Record<string, string>> = {
  limit: "limit",
  latency: "latency",
  burst: "burst",
  buffer: "burst",
  maxburst: "burst",
  mtu: "mtu",
  minburst: "mtu",
  rate: "rate",
  peakrate: "peakrate",
};

const USAGE = formatUsage("tc qdisc add dev DEV root tbf rate RATE burst SIZE limit SIZE|latency TIME", {
  Options: ["peakrate RATE", "mtu SIZE"],
});

export function tbfOptions(args: readonly string[]): TbfOptions {
  const given = new Map<string, string>();
  for (const reader = new ArgReader(args); !reader.done;) {
    const arg = reader.next();
    if (/^(?:overhead|linklayer|mpu)$/.test(arg)) throw new NotModelledError(`tc tbf ${arg}`);
    if (NAMES[arg] === undefined) throw new UsageError(`What is "${arg}"?\n${USAGE}`, 1);
    given.set(NAMES[arg], reader.next());
  }
  const number = (name: string, parse: typeof parseSize, what = name): number =>
    given.has(name) ? parse(given.get(name)!, what) : 0;
  const rate = number("rate", parseRate);
  const burst = number("burst", parseSize, "buffer");
  const peakRate = number("peakrate", parseRate);
  const peakBurst = number("mtu", parseSize);
  const latencyNs = number("latency", parseTime);
  const errors = [
    ...(rate === 0 ? ['tbf: the "rate" parameter is mandatory.'] : []),
    ...(burst === 0 ? ['tbf: the "burst" parameter is mandatory.'] : []),
    ...(peakRate > 0 && peakBurst === 0
      ? ['tbf: when "peakrate" is specified, "mtu" must also be specified.']
      : []),
    ...(given.has("limit") || latencyNs > 0 ? [] : ['tbf: either "limit" or "latency" is required.']),
  ];
  if (errors.length > 0) throw new UsageError(`${errors.join("\n")}\n${USAGE}`, 1);
  const queueBytes = (speed: number, size: number) => Math.trunc((speed * latencyNs) / 1e9 + size);
  const byLatency = Math.min(
    queueBytes(rate, burst),
    peakRate > 0 ? queueBytes(peakRate, peakBurst) : Number.POSITIVE_INFINITY,
  );
  return {
    rate,
    burst,
    bufferNs: Math.trunc((burst * 1e9) / rate),
    limit: given.has("limit") ? number("limit", parseSize) : byLatency,
    peakRate,
    peakBurst,
    peakNs: peakRate === 0 ? 0 : Math.trunc((peakBurst * 1e9) / peakRate),
  };
}

export function tbfText({ rate, bufferNs, limit, peakRate, peakNs }: TbfOptions): string {
  const latency = (speed: number, fullNs: number) => (limit * 1e9) / speed - Math.trunc(fullNs / 1000) * 1000;
  const peak =
    peakRate === 0 ? "" : `peakrate ${rateText(peakRate)} minburst ${burstText(peakNs, peakRate)} `;
  const latNs = Math.max(latency(rate, bufferNs), peakRate === 0 ? 0 : latency(peakRate, peakNs));
  return `rate ${rateText(rate)} burst ${burstText(bufferNs, rate)} ${peak}lat ${timeText(latNs)} `;
}
