/**
 * Builds the copies of several set-ups, and measures them in short rounds in shuffled order. Whatever else the computer
 * does then slows the same round of each copy alike.
 */
import { median } from "../../../util/median.ts";
import { sum } from "../../../util/sum.ts";
import { allCoresNs, busyClock, TICK_NS } from "./clocks.ts";
import { type FlowSpec, Flows } from "./flows.ts";
import type { KernelNamespace } from "./namespace.ts";
import { type Gap, type Plan, TwinError } from "./plan.ts";
import { Relay } from "./relay.ts";
import { KernelTwin } from "./twin.ts";

export interface Job extends FlowSpec {
  readonly plan: Plan;
  /** The same lab, with NICs whose frames the measuring thread carries. Null if the path stays in one machine. */
  readonly relayedPlan: Plan | null;
  /** The namespaces and ports of the servers. */
  readonly servers: readonly (readonly [namespace: string, port: number])[];
  readonly flows: number;
  /** The namespaces that the packets pass in the lab. */
  readonly namespaces: readonly string[];
  readonly usesWireguard: boolean;
}

/** The result of each round. Times are CPU time in ns. */
export interface Rounds {
  readonly nsPerPacket: number[];
  readonly nsPerConnection: number[];
  readonly bitsPerSecondPerCore: number[];
}

export interface Figures {
  readonly rounds: Rounds;
  /** The messages that were sent, all of which arrived. */
  readonly arrived: number;
  /** Kernel threads encrypt its packets, so its times are those of all cores. */
  readonly isEncrypted: boolean;
  /** Each machine's part of the time, or the reason why that is unknown. */
  readonly machines: readonly { readonly name: string; readonly share: number }[] | string;
}

export interface Outcome {
  /** The figures, or the reason why there are none. */
  readonly figures: Figures | string;
  /** The gaps in the job's namespaces. */
  readonly gaps: readonly Gap[];
  /** The packets that each interface carried, by `MACHINE/NETNS/DEVICE`. */
  readonly packets: Readonly<Record<string, number>>;
}

/** Two copies of one lab differ by a few percent for as long as they exist, so each is built several times. */
const BUILDS = 4;
const WARM_UP_ROUNDS = 4;
const ROUND_MESSAGES = 128;
const BATCH = 64;
/** New flows per round. Their conntrack entries share a hash table with the computer's own. */
const ROUND_FLOWS = 16;
/** The clock of all cores advances in ticks, so its rounds repeat their work for this long. */
const TICKING_ROUND_NS = 4 * TICK_NS;
/** The frames of a round must fit into the buffer of a packet socket, and its time into the scheduler's slice. */
const RELAYED_MESSAGES = 16;
const RELAYED_ROUNDS = 200;
/** A multiple of the median. */
const SLOW_SAMPLE = 1.5;

/** Returns the TCP segments that a namespace has received and sent. */
function tcpSegments(namespace: KernelNamespace): number {
  const [names, values] = namespace
    .readProc("snmp")
    .match(/^Tcp:.*/gm)!
    .map((line) => line.split(" "));
  return Number(values[names.indexOf("InSegs")]) + Number(values[names.indexOf("OutSegs")]);
}

/** Returns the result of `work`, or the message of its TwinError. */
function orFailure<T>(work: () => T): T | string {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof TwinError)) throw error;
    return error.message;
  }
}

function openFlows(job: Job, twin: KernelTwin, flows: Flows): void {
  for (const [name, port] of job.servers) flows.listen(twin.namespace(name), name, port);
  twin.namespace(job.from).inside(() => flows.open(job.flows));
}

/** One copy with its open flows. After a failure, it skips the remaining rounds. */
class Contestant {
  readonly rounds: Rounds = { nsPerPacket: [], nsPerConnection: [], bitsPerSecondPerCore: [] };
  private readonly job: Job;
  private readonly twin: KernelTwin;
  private readonly flows: Flows;
  private readonly gaps: Gap[];
  private readonly isEncrypted: boolean;
  private readonly clock: () => number;
  private failure: string | null = null;
  private arrived = 0;

  /** Throws TwinError if it cannot create namespaces. */
  constructor(job: Job) {
    this.job = job;
    this.twin = new KernelTwin(job.plan, false);
    this.flows = new Flows(job);
    this.gaps = this.twin.gaps.filter(({ namespace }) => job.namespaces.includes(namespace));
    this.isEncrypted = job.usesWireguard || job.namespaces.some((name) => this.twin.encrypting.has(name));
    this.clock = this.isEncrypted ? allCoresNs : busyClock();
    if (this.gaps.some(({ isFatal }) => isFatal)) this.failure = "the copy lacks rules of the path";
    this.attempt(() => openFlows(job, this.twin, this.flows));
  }

  timePackets(): void {
    this.attempt((sender) => {
      const count = () => ({
        packets: this.job.protocol === "tcp" ? tcpSegments(sender) : this.arrived,
        bits: 8 * this.job.bytes * this.arrived,
      });
      const { ns, before, after } = this.time(count, () => {
        for (const until = this.arrived + ROUND_MESSAGES; this.arrived < until;)
          this.arrived += this.flows.sendBatch(Math.min(BATCH, until - this.arrived));
      });
      this.rounds.nsPerPacket.push(ns / (after.packets - before.packets));
      this.rounds.bitsPerSecondPerCore.push((1e9 * (after.bits - before.bits)) / ns);
    });
  }

  timeConnections(): void {
    this.attempt(() => {
      const { ns, before, after } = this.time(
        () => this.flows.count,
        () => this.flows.open(ROUND_FLOWS),
      );
      this.flows.keep(this.job.flows);
      this.rounds.nsPerConnection.push(ns / (after - before));
    });
  }

  /** Removes the copy, and returns its rounds after those of its earlier builds. */
  finish(earlier: Outcome | undefined): Outcome {
    const { rounds, isEncrypted, failure, gaps } = this;
    const packets = Object.fromEntries(this.twin.packetCounts());
    this.flows.close();
    this.twin.close();
    if (failure !== null) return { figures: failure, gaps, packets };
    const before = earlier?.figures as Figures | undefined;
    for (const key of Object.keys(rounds) as (keyof Rounds)[])
      rounds[key].splice(0, WARM_UP_ROUNDS, ...(before?.rounds[key] ?? []));
    const machines =
      before?.machines ??
      (isEncrypted ? "kernel threads do the encryption" : orFailure(() => machineShares(this.job)));
    const arrived = this.arrived + (before?.arrived ?? 0);
    return { figures: { rounds, arrived, isEncrypted, machines }, gaps, packets };
  }

  private attempt(work: (sender: KernelNamespace) => void): void {
    if (this.failure !== null) return;
    const failure = orFailure(() => {
      const sender = this.twin.namespace(this.job.from);
      sender.inside(() => work(sender));
    });
    if (failure !== undefined) this.failure = `in the kernel, ${failure}`;
  }

  /** Times `work`, and reads `count` before and after. A clock that ticks starts and stops just after a tick. */
  private time<T>(count: () => T, work: () => void): { ns: number; before: T; after: T } {
    const [clock, isEncrypted] = [this.clock, this.isEncrypted];
    if (isEncrypted) for (const tick = clock(); clock() === tick;) work();
    const before = count();
    const start = clock();
    do work();
    while (isEncrypted && clock() - start < TICKING_ROUND_NS);
    return { ns: clock() - start, before, after: count() };
  }
}

/** Carrying the frames makes the path dearer, so only the proportions of these times count. Throws TwinError. */
function machineShares(job: Job): { name: string; share: number }[] {
  if (job.relayedPlan === null) return [{ name: job.from.split("/")[0], share: 1 }];
  const twin = new KernelTwin(job.relayedPlan, false);
  const relay = new Relay();
  const flows = new Flows(job, relay);
  try {
    relay.open(twin.switches, job.relayedPlan.ports);
    openFlows(job, twin, flows);
    const samples = Array.from({ length: RELAYED_ROUNDS }, () => {
      relay.takeTimes();
      flows.sendBatch(RELAYED_MESSAGES);
      return relay.takeTimes();
    });
    return sharesOf(samples);
  } finally {
    flows.close();
    relay.close();
    twin.close();
  }
}

/** Adds up the samples without the slow ones, in which an interruption counts for the machine that it hit. */
function sharesOf(samples: readonly ReadonlyMap<string, number>[]): { name: string; share: number }[] {
  const totalOf = (times: ReadonlyMap<string, number>): number => sum([...times.values()]);
  const limit = SLOW_SAMPLE * median(samples.map(totalOf));
  const sums = new Map<string, number>();
  for (const sample of samples.filter((one) => totalOf(one) <= limit))
    for (const [name, ns] of sample) sums.set(name, (sums.get(name) ?? 0) + ns);
  return [...sums].map(([name, ns]) => ({ name, share: ns / totalOf(sums) }));
}

function shuffled<T>(items: readonly T[]): T[] {
  const keyed = items.map((item) => ({ item, key: Math.random() }));
  return keyed.sort((a, b) => a.key - b.key).map(({ item }) => item);
}

/** Needs CAP_SYS_ADMIN and CAP_NET_ADMIN in its user namespace, and CAP_NET_RAW for the machines' parts. */
export function runJobs(jobs: readonly Job[], rounds: number): Outcome[] {
  const outcomes = new Map<Job, Outcome>();
  for (let build = 0; build < BUILDS; build++) {
    const contestants = new Map<Job, Contestant>();
    for (const job of shuffled(jobs).filter((one) => typeof outcomes.get(one)?.figures !== "string")) {
      const built = orFailure(() => new Contestant(job));
      if (typeof built === "string") outcomes.set(job, { figures: built, gaps: [], packets: {} });
      else contestants.set(job, built);
    }
    for (const step of ["timePackets", "timeConnections"] as const)
      for (let round = 0; round < WARM_UP_ROUNDS + rounds / BUILDS; round++)
        for (const contestant of shuffled([...contestants.values()])) contestant[step]();
    for (const [job, contestant] of contestants) outcomes.set(job, contestant.finish(outcomes.get(job)));
  }
  return jobs.map((job) => outcomes.get(job)!);
}
