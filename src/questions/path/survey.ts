/** Runs the experiments on a path that has a working backend, and judges the assertions. */

import type { Fault } from "../../inspect/failure/failure.ts";
import { BusyError } from "../../lab/experiment-wait.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { fastLink, instantLink, withLinks } from "../../search/exchange/conditions.ts";
import { flagOf } from "../options.ts";
import { type Holding, holdConnections } from "./connections.ts";
import { type Discovery, DRAIN_NS } from "./discovery.ts";
import { EXAMINED_SEC, IdleSearch, type Silence } from "./idle.ts";
import type { PathPlan } from "./plan.ts";
import { type Prober, Unfinished } from "./prober.ts";
import { canFillWhileOpen, RateSearch } from "./rate.ts";
import { backendNames, entriesOn, isRelay, onEachRoute } from "./routes.ts";
import { shareSilence } from "./shared-silence.ts";
import { passTime } from "./silence.ts";
import { checkStateLoss } from "./state-loss.ts";
import { checkTransfers } from "./transfers.ts";
import type { PathAssertion, PathLimits, PathRow, TimeLimit } from "./types.ts";

export const ROW_LABELS: Readonly<Record<PathRow, string>> = {
  largeTransfer: "Large transfers",
  clientFirst: "Idle, client speaks",
  serverFirst: "Idle, server speaks",
  stream: "Same, after a stream",
  halfClosed: "Half-closed",
  connections: "Open connections",
  rate: "New connections",
  stateLoss: "Loss of state",
};

const IDLE_ROWS = ["clientFirst", "serverFirst", "stream"] as const;

/** Returns the limits that `--min-idle` tests. */
export const idleLimits = (idle: PathLimits["idle"]): TimeLimit[] =>
  IDLE_ROWS.flatMap((row) => idle[row] ?? []);

export class Survey {
  readonly faults: Fault[] = [];
  readonly doubts: Doubt[] = [];
  readonly assertions: PathAssertion[] = [];
  private readonly undecided: PathRow[] = [];
  private readonly prober: Prober;
  private readonly discovery: Discovery;
  private readonly searches: Readonly<Record<Silence, IdleSearch>>;
  private readonly plan: PathPlan;
  private readonly progress: (text: string) => void;

  constructor(prober: Prober, discovery: Discovery, plan: PathPlan, progress: (text: string) => void) {
    this.prober = prober;
    this.discovery = discovery;
    this.plan = plan;
    this.progress = progress;
    const search = (silence: Silence, maxSec = Math.max(EXAMINED_SEC, plan.minIdle ?? 0)): IdleSearch =>
      new IdleSearch(prober, discovery.routes, silence, maxSec);
    this.searches = {
      clientFirst: search("clientFirst"),
      serverFirst: search("serverFirst"),
      stream: search("stream"),
      halfClosed: search("halfClosed", EXAMINED_SEC),
    };
  }

  run(): PathLimits {
    const { prober, plan } = this;
    const { routes, seen } = this.discovery;
    const isRelayed = routes.some(({ backend }) => isRelay(prober.lab, backend));
    const kept = !isRelayed && [...seen.values()].every((isOwn) => isOwn);
    if (plan.keepsAddress) this.assert(flagOf("keepsAddress"), () => kept);
    const transfers = this.row("largeTransfer", () => checkTransfers(prober, routes));
    const { faults, ...largeTransfer } = transfers ?? {
      request: false,
      response: false,
      fragmentedBy: [],
      faults: [],
    };
    this.faults.push(...faults);
    return {
      backends: backendNames(routes),
      clientAddress: {
        kept,
        seen: [...seen.keys()].sort(),
        changedBy: [...new Set(routes.flatMap(({ changedBy }) => changedBy))],
      },
      largeTransfer,
      idle: this.idle(),
      halfClosed: prober.isUdp ? null : this.timeLimit("halfClosed"),
      stateLoss: this.row("stateLoss", () => checkStateLoss(prober, routes)) ?? [],
      // Full tables can disturb the cluster, so these experiments come last.
      ...this.capacities(),
      undecided: this.undecided,
    };
  }

  private timeLimit(silence: Silence): TimeLimit | null {
    return this.row(silence, () => this.searches[silence].limit());
  }

  private idle(): PathLimits["idle"] {
    const { minIdle: minIdleSec = 0 } = this.plan;
    const { searches } = this;
    const examinedSeconds = searches.clientFirst.maxSec;
    const clientFirst = this.row("clientFirst", () => {
      shareSilence(this.prober, this.discovery.routes, [
        searches.clientFirst,
        searches.serverFirst,
        searches.halfClosed,
      ]);
      return searches.clientFirst.limit();
    });
    const serverFirst = this.timeLimit("serverFirst");
    const mayDiffer = (): boolean =>
      serverFirst !== null ||
      (!this.undecided.includes("serverFirst") && searches.serverFirst.dependsOnState);
    const idle = {
      clientFirst,
      serverFirst,
      examinedSeconds,
      ...(this.prober.isUdp && mayDiffer() && { stream: this.timeLimit("stream") }),
    };
    const measured = IDLE_ROWS.filter((row) => row in idle);
    if (minIdleSec > 0)
      this.assert(`${flagOf("minIdle")} ${minIdleSec}s`, () => {
        if (idleLimits(idle).some(({ seconds }) => seconds < minIdleSec)) return false;
        return measured.every((silence) => searches[silence].trial(minIdleSec) === null);
      });
    const stallSec = Math.max(...measured.map((silence) => searches[silence].stallSec));
    if (stallSec > 0)
      this.prober.warnings.add(
        `after a silence, data can wait for about ${stallSec} s, because a tunnel's keepalive is slower than the timeout of its entry; shorten that keepalive`,
      );
    if (!this.prober.isUdp)
      return {
        ...idle,
        keepaliveSeconds: Number(this.prober.from.sysctl.get("net.ipv4.tcp_keepalive_time")),
      };
    return idle;
  }

  private hold(): Holding {
    const { prober } = this;
    const { sim } = prober.lab;
    const { routes } = this.discovery;
    let shortestSec = EXAMINED_SEC;
    let rttNs = 0;
    passTime(prober, DRAIN_NS);
    onEachRoute(prober, routes, (probes) => {
      const startNs = sim.now;
      prober.exchange(probes, "client");
      rttNs = Math.max(rttNs, sim.now - startNs);
      for (const entry of entriesOn(prober, routes))
        shortestSec = Math.min(shortestSec, ...entry.timeoutsSec());
      return null;
    });
    prober.rttNs = rttNs;
    prober.run(prober.pauseNs);
    const holding = holdConnections(prober, routes, this.plan.minConnections ?? 0, Math.max(1, shortestSec));
    if (holding.limit?.machine === "" && this.discovery.faults.length > 0)
      throw new Unfinished("the connections that fail hide any limit on their number", "repair them first");
    return holding;
  }

  private capacities(): Pick<PathLimits, "connections" | "rate"> {
    const { prober, plan } = this;
    const { lab, rttNs } = prober;
    const holding = withLinks(lab, instantLink, () => this.openConnections());
    if (!canFillWhileOpen(holding, rttNs, plan.minRate))
      return withLinks(lab, instantLink, () => this.withRate(holding));
    prober.rttNs = rttNs;
    return withLinks(lab, fastLink, () => this.withRate(holding));
  }

  private openConnections(): Holding | null {
    const { minConnections = 0 } = this.plan;
    const holding = this.row("connections", () => this.hold());
    if (minConnections > 0)
      this.assert(`${flagOf("minConnections")} ${minConnections}`, () => {
        if (holding === null) return null;
        if (holding.held >= minConnections || holding.limit?.measured) return holding.held >= minConnections;
        throw new Unfinished(
          `a rate limit admitted only ${holding.held} connections during the trial`,
          "assert fewer connections, or test with `meshwire load`",
        );
      });
    return holding;
  }

  private withRate(holding: Holding | null): Pick<PathLimits, "connections" | "rate"> {
    const { minRate = 0 } = this.plan;
    const { routes, faults } = this.discovery;
    const search = holding && new RateSearch(this.prober, routes, holding);
    if (search === null) this.undecided.push("rate");
    // With a backend that fails, every trial would.
    const rate = search && this.row("rate", () => (faults.length > 0 ? search.calculated() : search.limit()));
    if (minRate > 0) this.assert(`${flagOf("minRate")} ${minRate}`, () => search?.sustains(minRate) ?? null);
    const connections = holding?.limit ?? null;
    const isRefuted = minRate > 0 && this.assertions.at(-1)!.holds === false && faults.length === 0;
    if (!isRefuted || rate === null || rate.perSecond < minRate) return { connections, rate };
    return { connections, rate: this.row("rate", () => search!.confirmed(rate, minRate)) };
  }

  private row<T>(row: PathRow, measure: () => T): T | null {
    const doubts = this.doubts.length;
    const result = this.attempt(ROW_LABELS[row].toLowerCase(), measure);
    if (this.doubts.length > doubts) this.undecided.push(row);
    return result;
  }

  private assert(name: string, test: () => boolean | null): void {
    this.assertions.push({ name, holds: this.attempt(name, test) });
  }

  private attempt<T>(name: string, experiment: () => T): T | null {
    this.progress(`trying: ${name}`);
    try {
      this.prober.idleBudget.check();
      return experiment();
    } catch (error) {
      if (error instanceof BusyError) this.doubts.push(error.doubt);
      else if (error instanceof Unfinished) this.doubts.push(skipped(error.message, error.remedy));
      else throw error;
      return null;
    }
  }
}
