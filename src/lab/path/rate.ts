/** Finds the rate of short connections that a path sustains. The client closes each after one response. */
import { SEC } from "../../engine/sim/sim.ts";
import { type Holding, refusalOf, TRIED_CONNECTIONS } from "./connections.ts";
import { PAUSES_NS } from "./discovery.ts";
import type { Probe } from "./probe.ts";
import { type Prober, Unfinished } from "./prober.ts";
import type { Route } from "./routes.ts";
import type { Capacity, PathLimits } from "./types.ts";

/** The connections of one trial in the search, and of the trial of an assertion. */
const SEARCH_CONNECTIONS = 3 * TRIED_CONNECTIONS;
const ASSERTED_CONNECTIONS = 100_000;
/** A trial lasts at least this long, so that the burst of a rate limit hardly counts. */
const MIN_TRIAL_SEC = 120;
const MAX_TRIAL_SEC = 3600;
/** A connection may need one retransmission of its SYN. */
const DEADLINE_NS = 1.5 * SEC;
/** A calculated rate stands if trials this far below and above it agree. */
const TOLERANCE = 0.1;
/** The bisection ends at this ratio between its bounds. */
const RESOLUTION = 1.03;
/** The bounds of the search, in connections per second. */
const SLOWEST = 1 / MAX_TRIAL_SEC;
const FASTEST = 1000;

const rounded = (perSecond: number): number =>
  perSecond >= 100 ? Math.floor(perSecond) : Number(perSecond.toPrecision(3));

export class RateSearch {
  private readonly prober: Prober;
  private readonly routes: readonly Route[];
  private readonly holding: Holding;
  /** The time after which every pool that can fill has reached its steady state. */
  private readonly lingerSec: number;

  constructor(prober: Prober, routes: readonly Route[], holding: Holding) {
    this.prober = prober;
    this.routes = routes;
    this.holding = holding;
    const filling = holding.budgets.filter(({ perSecond }) => perSecond < Infinity);
    this.lingerSec = Math.min(MAX_TRIAL_SEC, Math.max(0, ...filling.map(({ lingerSec }) => lingerSec)));
  }

  /** Returns the lowest rate that the pools allow. */
  calculated(): PathLimits["rate"] {
    const [lowest] = this.holding.budgets
      .filter(({ perSecond }) => perSecond < Infinity)
      .sort((a, b) => a.perSecond - b.perSecond);
    return lowest === undefined ? null : { perSecond: rounded(lowest.perSecond), ...lowest.capacity };
  }

  limit(): PathLimits["rate"] {
    const calculated = this.calculated();
    if (!this.holding.wasRefused) return calculated;
    const proposed = Math.max(SLOWEST, calculated?.perSecond ?? FASTEST);
    const below = this.trial(proposed * (1 - TOLERANCE));
    if (below !== null) return this.bisect(SLOWEST, proposed, below);
    if (calculated === null || proposed * this.lingerSec > 10 * SEARCH_CONNECTIONS) return calculated;
    const above = this.trial(proposed * (1 + TOLERANCE));
    return above === null ? calculated : { perSecond: proposed, ...above };
  }

  /** Tries an asserted rate. Throws Unfinished if the trial ends before the tables could fill. */
  sustains(perSecond: number): boolean {
    if (this.trial(perSecond, ASSERTED_CONNECTIONS) !== null) return false;
    if (perSecond * this.lingerSec <= ASSERTED_CONNECTIONS) return true;
    throw new Unfinished(`the trial would take more than ${ASSERTED_CONNECTIONS} connections`);
  }

  private bisect(passed: number, failed: number, refusal: Capacity): PathLimits["rate"] {
    if (failed / passed < RESOLUTION) return { perSecond: rounded(passed), ...refusal };
    const middle = Math.max(failed / 8, Math.sqrt(passed * failed));
    const found = this.trial(middle);
    return found === null ? this.bisect(middle, failed, refusal) : this.bisect(passed, middle, found);
  }

  /** Returns the reason why a connection fails at this rate, or null if none does. */
  private trial(perSecond: number, maxCount = SEARCH_CONNECTIONS): Capacity | null {
    const { prober } = this;
    const { sim } = this.prober.lab;
    const seconds = Math.max(MIN_TRIAL_SEC, 1.2 * this.lingerSec, Math.min(MAX_TRIAL_SEC, 200 / perSecond));
    const count = Math.min(maxCount, Math.ceil(perSecond * seconds));
    // Rate limits and the outer flows of tunnels remember the previous trial.
    prober.run(Math.max(PAUSES_NS[1], prober.pauseNs, this.lingerSec * SEC));
    const firstNs = sim.now;
    const pending: { probe: Probe; startNs: number }[] = [];
    try {
      for (let started = 0; started < count || pending.length > 0; ) {
        const nextNs = started < count ? firstNs + (started * SEC) / perSecond : Infinity;
        const dueNs = (pending[0]?.startNs ?? Infinity) + DEADLINE_NS + 2 * prober.flightNs;
        prober.run(Math.min(nextNs, dueNs) - sim.now);
        if (nextNs < dueNs) {
          const probe = prober.start();
          probe.onAnswered = () => probe.close();
          if (probe.errors.client !== null) return refusalOf(prober, this.routes, probe, sim.now);
          pending.push({ probe, startNs: sim.now });
          started++;
          continue;
        }
        const { probe, startNs } = pending.shift()!;
        if (!probe.isAnswered) return refusalOf(prober, this.routes, probe, startNs);
        prober.forget(probe);
      }
      return null;
    } finally {
      prober.clear();
    }
  }
}
