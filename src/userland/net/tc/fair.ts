/** Parses and formats the qdiscs fq and fq_codel (q_fq.c, q_fq_codel.c). */

import { FQ_ORPHAN_FLOWS, type Fq, type FqOptions } from "../../../engine/sched/fq.ts";
import type { FqCodel, FqCodelOptions } from "../../../engine/sched/fq-codel.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { ArgReader } from "../ip/args.ts";
import { formatUsage } from "../usage.ts";
import { parseRate, parseSize, parseTime, rateText, sizeText, timeText } from "./units.ts";

/** Each option has a parser of its value, or the setting of a switch, or null if it is not modelled. */
type OptionTable<T> = Readonly<
  Record<string, ((text: string, name: string) => Partial<T>) | Partial<T> | null>
>;

function parseU32(text: string, name: string): number {
  if (!/^\d+$/.test(text) || Number(text) > 0xffffffff) throw new UsageError(`Illegal "${name}"`, 1);
  return Number(text);
}

/** These qdiscs take whole microseconds, not ticks. */
const parseNs = (text: string, name: string): number => Math.round(parseTime(text, name) / 1000) * 1000;

const FQ_CODEL: OptionTable<FqCodelOptions> = {
  limit: (text, name) => ({ limit: parseU32(text, name) }),
  flows: (text, name) => ({ flows: parseU32(text, name) }),
  quantum: (text, name) => ({ quantum: parseU32(text, name) }),
  drop_batch: (text, name) => ({ dropBatch: parseU32(text, name) }),
  memory_limit: (text, name) => ({ memoryLimit: parseSize(text, name) }),
  target: (text, name) => ({ targetNs: parseNs(text, name) }),
  interval: (text, name) => ({ intervalNs: parseNs(text, name) }),
  ce_threshold: (text, name) => ({ ceThresholdNs: parseNs(text, name) }),
  ecn: { ecn: true },
  noecn: { ecn: false },
  ce_threshold_selector: null,
};

const FQ: OptionTable<FqOptions> = {
  limit: (text, name) => ({ limit: parseU32(text, name) }),
  flow_limit: (text, name) => ({ flowLimit: parseU32(text, name) }),
  quantum: (text, name) => ({ quantum: parseU32(text, name) }),
  initial_quantum: (text, name) => ({ initialQuantum: parseU32(text, name) }),
  buckets: (text, name) => ({ buckets: 2 ** Math.ceil(Math.log2(parseU32(text, name))) }),
  maxrate: (text, name) => ({ maxRate: parseRate(text, name) }),
  refill_delay: (text, name) => ({ refillDelayNs: parseNs(text, name) }),
  pacing: { pacing: true },
  nopacing: { pacing: false },
  ce_threshold: null,
  defrate: null,
  horizon: null,
  horizon_cap: null,
  horizon_drop: null,
  low_rate_threshold: null,
  orphan_mask: null,
  timer_slack: null,
};

function parseOptions<T>(kind: string, table: OptionTable<T>, args: readonly string[]): Partial<T> {
  const options: Partial<T> = {};
  for (const reader = new ArgReader(args); !reader.done;) {
    const name = reader.next();
    if (!Object.hasOwn(table, name)) {
      const usage = formatUsage(`... ${kind} [OPTION [VALUE]]...`, {
        Options: Object.keys(table).filter((one) => table[one] !== null),
      });
      throw new UsageError(name === "help" ? usage : `What is "${name}"?\n${usage}`, 1);
    }
    const option = table[name];
    if (option === null) throw new NotModelledError(`tc qdisc ${kind} ${name}`);
    Object.assign(options, typeof option === "function" ? option(reader.next(), name) : option);
  }
  return options;
}

/** tc leaves a zero out of its request, except for these two options. */
export const fqCodelOptions = (args: readonly string[]): Partial<FqCodelOptions> =>
  Object.fromEntries(
    Object.entries(parseOptions("fq_codel", FQ_CODEL, args)).filter(
      ([name, value]) => value !== 0 || name === "ceThresholdNs" || name === "memoryLimit",
    ),
  );

export const fqOptions = (args: readonly string[]): Partial<FqOptions> => parseOptions("fq", FQ, args);

export function fqCodelText({ options }: FqCodel): string {
  const { limit, flows, quantum, targetNs, ceThresholdNs, intervalNs, memoryLimit, ecn, dropBatch } = options;
  const threshold = Number.isFinite(ceThresholdNs) ? `ce_threshold ${timeText(ceThresholdNs)} ` : "";
  return (
    `limit ${limit}p flows ${flows} quantum ${quantum} target ${timeText(targetNs)} ${threshold}` +
    `interval ${timeText(intervalNs)} memory_limit ${sizeText(memoryLimit)} ${ecn ? "ecn " : ""}drop_batch ${dropBatch} `
  );
}

export function fqCodelStatistics(qdisc: FqCodel): string {
  const { maxPacket, overlimitDrops, newFlowCount, ecnMarks, ceMarks, newFlows, oldFlows } = qdisc;
  return (
    `  maxpacket ${maxPacket} drop_overlimit ${overlimitDrops} new_flow_count ${newFlowCount} ecn_mark ${ecnMarks}` +
    `${ceMarks > 0 ? ` ce_mark ${ceMarks}` : ""}\n  new_flows_len ${newFlows.length} old_flows_len ${oldFlows.length}\n`
  );
}

export function fqText({ options }: Fq): string {
  const { limit, flowLimit, buckets, pacing, quantum, initialQuantum, maxRate, refillDelayNs } = options;
  return (
    `limit ${limit}p flow_limit ${flowLimit}p buckets ${buckets} orphan_mask ${FQ_ORPHAN_FLOWS - 1} ` +
    `${pacing ? "" : "nopacing "}quantum ${sizeText(quantum)} initial_quantum ${sizeText(initialQuantum)} ` +
    `${maxRate > 0 ? `maxrate ${rateText(maxRate)} ` : ""}low_rate_threshold 550Kbit ` +
    `refill_delay ${timeText(refillDelayNs)} timer_slack 10us horizon 10s horizon_drop `
  );
}

export function fqStatistics({
  flows,
  newFlows,
  oldFlows,
  throttled,
  throttleCount,
  flowLimitDrops,
}: Fq): string {
  const inactive = flows.size - newFlows.length - oldFlows.length - throttled.length;
  return (
    `  flows ${flows.size} (inactive ${inactive} throttled ${throttled.length})\n` +
    `  gc 0 highprio 0 throttled ${throttleCount}${flowLimitDrops > 0 ? ` flows_plimit ${flowLimitDrops}` : ""}\n`
  );
}
