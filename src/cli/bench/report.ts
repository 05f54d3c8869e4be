/** Formats the emulator's figures of one set-up as text. */

import { type DropCount, lossText } from "../../questions/bench/delivery.ts";
import type { Protocol } from "../../questions/ends.ts";
import { plural } from "../../util/plural.ts";
import { sum } from "../../util/sum.ts";
import { wrap } from "../../util/wrap.ts";
import type { CacheUse } from "./cache-use.ts";
import type { BenchResult } from "./measure.ts";
import type { PlaceTime } from "./stopwatch.ts";

/** Entries below this fraction of the total time are omitted. */
const MIN_FRACTION = 0.01;

const time = (ns: number): string => (ns < 10_000 ? `${ns.toFixed(0)} ns` : `${(ns / 1000).toFixed(1)} µs`);
const count = (value: number): string => Math.round(value).toLocaleString("en-US");
const percent = (part: number, total: number): string => `${((100 * part) / total).toFixed(0)}%`.padStart(7);

function profileLines(shares: readonly PlaceTime[]): string[] {
  const total = sum(shares, ({ ns }) => ns);
  const namespaces = [...Map.groupBy(shares, ({ namespace }) => namespace)].map(([namespace, parts]) => ({
    namespace,
    parts,
    ns: sum(parts, ({ ns }) => ns),
  }));
  const line = (name: string, ns: number): string => `  ${name.padEnd(44)}${percent(ns, total)}`;
  return namespaces
    .filter(({ ns }) => ns >= MIN_FRACTION * total)
    .sort((a, b) => b.ns - a.ns)
    .flatMap(({ namespace, parts, ns }) => [
      line(namespace, ns),
      ...parts
        .filter((part) => part.table !== "" && part.ns >= MIN_FRACTION * total)
        .sort((a, b) => b.ns - a.ns)
        .map((part) => line(`  ${part.table}`, part.ns)),
    ]);
}

/** Returns one entry per drop reason, with its percentage of the traced drops. */
function reasonLines(losses: readonly DropCount[]): string[] {
  const traced = sum(losses, (loss) => loss.count);
  return losses.map((loss) => wrap(`${percent(loss.count, traced)}  ${lossText(loss)}`, " ".repeat(9)));
}

/** Returns the lines that report delivery, loss and their causes. */
function lossLines(result: BenchResult, protocol: Protocol): string[] {
  const { sent, arrived, resent, losses, refusals, flows, flowsWanted } = result;
  const unit = protocol === "udp" ? "datagrams" : "bytes";
  const lines =
    arrived === sent
      ? [`All ${count(sent)} ${unit} were delivered`]
      : [`${count(sent - arrived)} of ${count(sent)} ${unit} were not delivered`];
  if (resent > 0) lines.push(`${count(resent)} segments were retransmitted`);
  if ((arrived < sent || resent > 0) && losses.length === 0)
    lines.push("  cause unknown: the loss did not recur with tracing enabled");
  lines.push(...reasonLines(losses));
  if (flows < flowsWanted)
    lines.push(`${flowsWanted - flows} of ${flowsWanted} connections failed`, ...reasonLines(refusals));
  return lines;
}

/** Returns the hit rate, and one entry per reason for misses with its percentage of all lookups. */
function cacheLines({ hitRate, misses }: CacheUse): string[] {
  return [
    `Flow cache: ${(100 * hitRate).toFixed(1)}% of lookups hit${misses.length > 0 ? "; causes of misses:" : ""}`,
    ...misses.map(({ place, reason, share }) =>
      wrap(`${percent(share, 1)}  ${place}: ${reason}`, " ".repeat(9)),
    ),
  ];
}

/** Returns the emulator's packet rate, or its range over several set-ups. */
export function packetRateLine(results: readonly BenchResult[]): string {
  const rates = results.map(({ packetsPerSecond }) => packetsPerSecond);
  const ends = new Set([Math.min(...rates), Math.max(...rates)].map(count));
  return `meshwire itself emulates ${[...ends].join(" to ")} packets/s on this computer.`;
}

/** Returns the emulator's figures. Only `isVerbose` lists where its time goes. */
export function emulatorLines(result: BenchResult, protocol: Protocol, isVerbose = true): string[] {
  const { flows, bytes, spread, more } = result;
  const unit = protocol === "udp" ? "datagrams" : "segments";
  return [
    wrap(`${plural(flows, "flow")} of ${bytes}-byte ${unit} to ${result.receivers.join(", ")}`),
    `${count(result.packetsPerSecond)} packets/s, ${time(result.nsPerPacket)} of CPU time per packet (${time(spread.minNs)} to ${time(spread.maxNs)})`,
    ...lossLines(result, protocol),
    "",
    ...cacheLines(result.flowCache),
    "",
    ...(isVerbose
      ? [
          "Emulator time by namespace and hook, with the flow cache disabled:",
          ...profileLines(result.shares),
          "",
        ]
      : []),
    "Emulator scaling:",
    `  with ${count(more.flows)} flows: ${time(more.flowsNsPerPacket)} per packet`,
    `  each non-matching rule: ${more.ruleNs === 0 ? `below the resolution of ${more.ruleResolutionNs.toPrecision(2)}` : more.ruleNs.toPrecision(2)} ns`,
    "    (meshwire skips rules that Linux evaluates; --kernel measures them)",
  ];
}
