/**
 * Measures the emulator's CPU time. It replaces servers, speeds up links and shapers, and adds iptables rules, so the lab cannot be used
 * afterwards.
 */

import { type Hook, type HookEntry, NF_INET_NUMHOOKS } from "../../engine/core/hooks.ts";
import { NetworkCapture } from "../../engine/network-capture.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { DROP_DESCRIPTIONS } from "../../engine/trace/drop-text.ts";
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { Lab } from "../../lab/lab.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { type DropCount, lossText, traceDelivery } from "../../questions/bench/delivery.ts";
import { MAX_FLOWS, type Traffic } from "../../questions/bench/traffic.ts";
import type { Endpoints } from "../../questions/ends.ts";
import { failUsage, namespaceName } from "../../questions/ends.ts";
import { steadyLink, withLinks } from "../../search/exchange/conditions.ts";
import { SysError, UsageError } from "../../util/errors.ts";
import { median } from "../../util/median.ts";
import { type CacheUse, measureCacheUse } from "./cache-use.ts";
import { type ConnectionRates, measureConnections } from "./connection-rate.ts";
import { cpuNs, warmUp } from "./cpu-time.ts";
import { isNoisy, steadyRounds, timeRounds } from "./rounds.ts";
import { liftShapers, speedUpLinks } from "./speed-up.ts";
import { type PlaceTime, timePlaces, withoutFlowCache } from "./stopwatch.ts";
import { TcpTraffic } from "./tcp-traffic.ts";
import { UdpTraffic } from "./udp-traffic.ts";

export interface BenchOptions {
  readonly flows: number;
  /** Payload size. Null selects a minimum-size frame for UDP and the MSS for TCP. */
  readonly bytes: number | null;
  readonly captures: boolean;
  /** CPU time per round. The rounds of the packet rate are a few times as long. */
  readonly roundNs: number;
  /** Whether this thread has just sent many packets along the same path. */
  readonly isWarm?: boolean;
  /** Whether to measure `shares`. Default: true. */
  readonly hasProfile?: boolean;
  /** Omits `uncachedNsPerPacket`, whose warm-up takes about a second. */
  readonly skipsUncached?: boolean;
  /** Repeats each packet rate until it stops rising. V8 compiles a path again if an earlier set-up took another. */
  readonly settles?: boolean;
}

export interface BenchResult {
  /** The number of flows that were established, out of `flowsWanted`. */
  readonly flows: number;
  readonly flowsWanted: number;
  /** The payload of a packet. */
  readonly bytes: number;
  /** The CPU time in the median round. */
  readonly nsPerPacket: number;
  /** The times per packet of the fastest and the slowest round. */
  readonly spread: { readonly minNs: number; readonly maxNs: number };
  /** Whether the rounds differ too much for the times to be trusted. */
  readonly noisy: boolean;
  readonly packetsPerSecond: number;
  /** Packets during the measurement, including TCP acknowledgements. */
  readonly packets: number;
  /** Datagrams for UDP, bytes for TCP. */
  readonly sent: number;
  readonly arrived: number;
  /** Retransmitted TCP segments. */
  readonly resent: number;
  readonly losses: readonly DropCount[];
  /** The drops that made connection attempts fail. */
  readonly refusals: readonly DropCount[];
  /** The receiving sockets, as `machine/netns:port`. */
  readonly receivers: readonly string[];
  readonly flowCache: CacheUse;
  /** The time per packet without the flow cache, as `--packet-rate` measures it. */
  readonly uncachedNsPerPacket?: number;
  /** That time, or else `nsPerPacket`, divided among the stages. Empty unless the options ask for it. */
  readonly shares: readonly PlaceTime[];
  readonly more: {
    /** CPU time for the first packet of a UDP flow, or for a TCP handshake. */
    readonly newFlowNs: number;
    /** A larger number of flows, and the time per packet with them. */
    readonly flows: number;
    readonly flowsNsPerPacket: number;
    /** CPU time per packet for each additional rule that does not match; 0 if it is below the resolution. */
    readonly ruleNs: number;
    /** The smallest `ruleNs` that the variation between rounds cannot explain. */
    readonly ruleResolutionNs: number;
  };
}

const UDP_BYTES = 18;
/** Batches per capture. The recorded frames are then discarded to bound memory use. */
const CAPTURED_BATCHES = 100;
const CACHE_BATCHES = 50;
const TRACED_BATCHES = 20;
/** The maximum number of traced runs of {@link TRACED_BATCHES} batches in the search for a drop. */
const MAX_TRACED_RUNS = 20;
const FLOW_MULTIPLIER = 10;
/** Minimum flow counts for the scaling measurement. Fewer flows give a noisy cost per flow. */
const MIN_UDP_FLOWS = 5000;
const MIN_TCP_FLOWS = 640;
const RULES = 1000;

export type Rate = Pick<BenchResult, "nsPerPacket" | "spread" | "noisy" | "packetsPerSecond">;

/** The rate of established flows, and what happened to their packets. */
export type FlowRate = Omit<BenchResult, "uncachedNsPerPacket" | "shares" | "more">;

export class NoPacketsError extends UsageError {}

function rateOf(rounds: readonly number[]): Rate {
  const [ns, minNs, maxNs] = [median(rounds), Math.min(...rounds), Math.max(...rounds)];
  return {
    nsPerPacket: ns,
    spread: { minNs, maxNs },
    noisy: isNoisy(rounds),
    packetsPerSecond: 1e9 / ns,
  };
}

function sendBatches(traffic: Traffic, count: number): void {
  for (let i = 0; i < count; i++) traffic.sendBatch();
}

/**
 * Returns a hint for a closed port on an imported node, because a dump does not include the node's servers.
 */
function importHint(lab: Lab, { place, reason }: DropCount): string {
  const isImported = lab.spec.machines.some(
    (spec) => spec.name === place?.machine && spec.imported !== undefined,
  );
  if (!isImported || reason !== DROP_DESCRIPTIONS.NO_SOCKET) return "";
  return "; declare the servers of an imported node under `listen` in the lab file";
}

/** Opens all flows with tracing and returns their drops. Throws UsageError if no packet arrives. */
function openFlows(traffic: Traffic, { lab, target, from }: Endpoints, flows: number): readonly DropCount[] {
  const to = `${formatIpPort(target.addr, target.port)}/${target.protocol}`;
  const lost = (why: string): never => {
    throw new NoPacketsError(`no packets from ${namespaceName(from)} reach ${to}: ${why}`, 2);
  };
  try {
    // A flow that fails must be a refusal, because a baseline counts it as one.
    const { losses } = withLinks(lab, steadyLink, () => traffic.open(flows, true));
    if (traffic.receivers.length > 0 && traffic.flows > 0) return losses;
    return lost(losses.length === 0 ? "no reply" : lossText(losses[0]) + importHint(lab, losses[0]));
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return lost(error.message);
  }
}

/**
 * Returns the CPU time per packet of one non-matching rule, measured with {@link RULES} of them in the
 * sender's OUTPUT chain. `before` has the rounds without them. The rules are removed again.
 */
function ruleCost(
  live: LiveLab,
  { from }: Endpoints,
  before: readonly number[],
  measure: () => number[],
): Pick<BenchResult["more"], "ruleNs" | "ruleResolutionNs"> {
  const machine = from.kernel.name;
  const restore = (rules: readonly string[]) => {
    const text = ["*filter", ":MESHWIRE-BENCH - [0:0]", ...rules, "COMMIT", ""].join("\n");
    live.filesOf(machine).set("/tmp/meshwire-bench", text);
    const result = live.shell(machine, "iptables-restore --noflush < /tmp/meshwire-bench", from.name);
    if (result.status !== 0)
      failUsage(`cannot add iptables rules in ${namespaceName(from)}: ${result.text.trim()}`);
  };
  const hooks = (): HookEntry[] =>
    Array.from({ length: NF_INET_NUMHOOKS }, (_, hook) => from.hooks.list(hook as Hook)).flat();
  const ownHooks = new Set(hooks().map(({ name }) => name));
  restore([
    "-I OUTPUT 1 -j MESHWIRE-BENCH",
    ...Array.from(
      { length: RULES },
      (_, i) => `-A MESHWIRE-BENCH -p udp -m udp --dport ${i + 1} --sport 1 -j DROP`,
    ),
  ]);
  const after = measure();
  restore(["-D OUTPUT -j MESHWIRE-BENCH"]);
  // If the sender had no filter table, the empty one must not count in the later measurements.
  for (const entry of hooks()) if (!ownHooks.has(entry.name)) from.hooks.unregister(entry);
  const ruleResolutionNs =
    Math.max(...[before, after].map((ns) => Math.max(...ns) - Math.min(...ns))) / RULES;
  const ruleNs = (median(after) - median(before)) / RULES;
  return { ruleNs: ruleNs > ruleResolutionNs ? ruleNs : 0, ruleResolutionNs };
}

/**
 * Sends more packets with tracing to find where they are dropped. The result is empty if the loss does not
 * recur.
 */
function locateDrops(traffic: Traffic, { lab, target }: Endpoints): readonly DropCount[] {
  const protocol = target.protocol === "udp" ? IPPROTO_UDP : IPPROTO_TCP;
  for (let i = 0; i < MAX_TRACED_RUNS; i++) {
    const { losses } = traceDelivery(lab, protocol, traffic.ports, () => {
      sendBatches(traffic, TRACED_BATCHES);
      traffic.drain();
    });
    if (losses.length > 0) return losses;
  }
  return [];
}

/** Opens the benchmark's flows. Throws UsageError if no packet arrives. */
export function openTraffic(
  endpoints: Endpoints,
  { flows, bytes }: Pick<BenchOptions, "flows" | "bytes">,
): { traffic: Traffic; setupDrops: readonly DropCount[] } {
  speedUpLinks(endpoints.lab);
  const traffic =
    endpoints.target.protocol === "udp"
      ? new UdpTraffic(endpoints, bytes ?? UDP_BYTES)
      : new TcpTraffic(endpoints, bytes);
  // Give a server that the last command started in the background time to listen.
  endpoints.lab.wait(SEC);
  return { traffic, setupDrops: openFlows(traffic, endpoints, flows) };
}

function timeTraffic(traffic: Traffic, lab: Lab, { captures, roundNs, isWarm, settles }: BenchOptions): Rate {
  const recorded = (): void => {
    const capture = new NetworkCapture(lab, "bench", { promiscuous: false, traces: false });
    sendBatches(traffic, CAPTURED_BATCHES);
    capture.stop();
  };
  const work = captures ? recorded : (): void => traffic.sendBatch();
  if (settles) warmUp(() => median(steadyRounds(traffic, roundNs, work, true)));
  return rateOf(steadyRounds(traffic, roundNs, work, isWarm === true && !captures));
}

/** Opens the flows and times them. They stay open for further measurements. */
function measureFlows(
  endpoints: Endpoints,
  options: BenchOptions,
  progress: (text: string) => void,
): { traffic: Traffic; rate: FlowRate } {
  const { lab } = endpoints;
  progress("tracing the first packets");
  const { traffic, setupDrops } = openTraffic(endpoints, options);
  progress("measuring the packet rate");
  liftShapers(lab);
  // The first full packets can be lost while the sender learns the path MTU.
  traffic.sendBatch();
  traffic.drain();
  Object.assign(traffic.counts, { packets: 0, sent: 0, arrived: 0, resent: 0 });
  const times = timeTraffic(traffic, lab, options);
  traffic.drain();
  const counts = { ...traffic.counts };
  // The end of a capture empties the cache.
  if (options.captures) sendBatches(traffic, CACHE_BATCHES);
  const flowCache = measureCacheUse(lab, () => {
    sendBatches(traffic, CACHE_BATCHES);
    traffic.drain();
  });
  const isLossy = counts.arrived < counts.sent || counts.resent > 0;
  const rate = {
    flows: traffic.flows,
    flowsWanted: options.flows,
    bytes: traffic.bytes,
    ...times,
    ...counts,
    losses: isLossy ? locateDrops(traffic, endpoints) : [],
    refusals: traffic.flows < options.flows ? setupDrops : [],
    receivers: traffic.receivers.map(({ ns, sport }) => `${namespaceName(ns)}:${sport}`),
    flowCache,
  };
  return { traffic, rate };
}

/** Times the same flows, and then new ones, with the flow cache and without it. Throws NoPacketsError, and SysError if a connection breaks. */
export function measureRates(
  endpoints: Endpoints,
  options: BenchOptions,
  progress: (text: string) => void,
): FlowRate & { readonly uncached: Rate } & ConnectionRates {
  const { lab } = endpoints;
  const { traffic, rate } = measureFlows(endpoints, options, progress);
  progress("measuring without the flow cache");
  const uncached = withoutFlowCache(lab, () => timeTraffic(traffic, lab, options));
  progress("measuring new connections");
  traffic.drain();
  return { ...rate, uncached, ...measureConnections(lab, traffic, options) };
}

/** Throws SysError if a connection breaks. */
export function measure(
  live: LiveLab,
  endpoints: Endpoints,
  options: BenchOptions,
  progress: (text: string) => void,
): BenchResult {
  const { lab } = live;
  const { flows, roundNs, hasProfile = true } = options;
  const isUdp = endpoints.target.protocol === "udp";
  const { traffic, rate } = measureFlows(endpoints, options, progress);
  const sendBatch = () => traffic.sendBatch();
  const hasUncached = hasProfile && !options.skipsUncached;
  if (hasUncached) progress("measuring without the flow cache");
  const whole = hasUncached
    ? withoutFlowCache(lab, () => timeTraffic(traffic, lab, { ...options, captures: false }))
    : rate;
  // New rules empty the flow cache, which refills sooner while the flows are few.
  progress("measuring with more rules");
  const plainRounds = (): number[] => timeRounds(traffic, roundNs, sendBatch);
  const perRule = ruleCost(live, endpoints, plainRounds(), plainRounds);
  progress("measuring with more flows");
  const added =
    Math.min(Math.max(FLOW_MULTIPLIER * flows, isUdp ? MIN_UDP_FLOWS : MIN_TCP_FLOWS), MAX_FLOWS) - flows;
  const start = cpuNs();
  traffic.open(added, false);
  const newFlowNs = (cpuNs() - start) / added;
  const flowsNsPerPacket = median(plainRounds());
  // This must follow the rate measurements, because its taps and hook wrappers make V8 deoptimise the packet
  // path.
  progress("measuring by namespace and table");
  const timed = (): void => {
    for (const until = cpuNs() + roundNs; cpuNs() < until;) traffic.sendBatch();
  };
  const shares = hasProfile ? timePlaces(lab, endpoints.from, timed, whole.nsPerPacket) : [];
  return {
    ...rate,
    ...(hasUncached && { uncachedNsPerPacket: whole.nsPerPacket }),
    shares: shares.filter((share) => share.ns > 0),
    more: { newFlowNs, flows: traffic.flows, flowsNsPerPacket, ...perRule },
  };
}
