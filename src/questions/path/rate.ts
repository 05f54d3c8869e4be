/** Finds the rate of short connections that a path sustains. The client closes each after one response. */
import { SEC } from "../../engine/sim/sim.ts";
import { ipFamily } from "../../engine/wire/ip-address.ts";
import { type RuleAllowance, readAllowances, usedUpAfterNs } from "../../inspect/state/allowances.ts";
import { type Holding, refusalOf, TRIED_CONNECTIONS } from "./connections.ts";
import { PAUSES_NS } from "./discovery.ts";
import { mayLimitRate } from "./meters.ts";
import type { Probe } from "./probe.ts";
import { type Prober, Unfinished } from "./prober.ts";
import { namespacesOn, type Route } from "./routes.ts";
import type { Capacity, PathLimits } from "./types.ts";

/** The connections of one trial in the search, and of the trial of an assertion. */
const SEARCH_CONNECTIONS = 3 * TRIED_CONNECTIONS;
const ASSERTED_CONNECTIONS = 100_000;
const TOO_LONG = `the trial would take more than ${ASSERTED_CONNECTIONS} connections`;
const LOWER_RATE = "assert a lower rate, or test with `meshwire load`";
/** A trial lasts at least this long, so that the burst of a rate limit hardly counts. */
const MIN_TRIAL_SEC = 120;
const MAX_TRIAL_SEC = 3600;
/** A connection may need one retransmission of its SYN. */
const DEADLINE_NS = 1.5 * SEC;
/** A calculated rate stands if trials this far below and above it agree. */
const TOLERANCE = 0.1;
/** A pool refuses connections before it is full, so these fractions of its rate are tried in turn. */
const FRACTIONS = [1, 0.99, 0.97, 0.94, 0.9, 0.85, 0.8, 0.7];
/** The bisection ends at this ratio between its bounds. */
const RESOLUTION = 1.03;
/** The bounds of the search, in connections per second. */
const SLOWEST = 1 / MAX_TRIAL_SEC;
const FASTEST = 1000;

/** The handshake, the request and the close each take one. */
const ROUND_TRIPS = 3;

/** Reports whether the connections that are under way can reach the path's limit, so that its latency matters. */
export const canFillWhileOpen = (holding: Holding | null, rttNs: number, asserted: number = 0): boolean =>
  (holding?.limit?.count ?? Infinity) * SEC < Math.max(FASTEST, asserted) * ROUND_TRIPS * rttNs;

const rounded = (perSecond: number): number =>
  perSecond >= 100 ? Math.floor(perSecond) : Number(perSecond.toPrecision(3));

export class RateSearch {
  private readonly prober: Prober;
  private readonly routes: readonly Route[];
  private readonly holding: Holding;
  /** The time after which every pool that can fill has reached its steady state. */
  private readonly lingerSec: number;
  /** The rate limits that refused a connection once a prolonged trial had used up their bursts. */
  private readonly refusals = new Map<RuleAllowance["id"], Capacity>();
  /** The limit, once it has passed the trial of an assertion. */
  private confirmedRate = 0;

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
    return lowest === undefined ? null : this.limitAt(lowest.perSecond, lowest.capacity);
  }

  /** Returns a rate that passes as an assertion, unless its trial would be too long. */
  limit(): PathLimits["rate"] {
    const found = this.search();
    const seconds = Math.max(this.lingerSec, MIN_TRIAL_SEC / 4);
    return found === null || found.perSecond * seconds > SEARCH_CONNECTIONS ? found : this.confirmed(found);
  }

  /** Lowers a limit until it passes the trial of an assertion. The rates from `failed` on are known to fail. */
  confirmed(limit: NonNullable<PathLimits["rate"]>, failed = Infinity): PathLimits["rate"] {
    const rates = FRACTIONS.map((fraction) => rounded(fraction * Math.min(limit.perSecond, failed)));
    const perSecond = rates.find(
      (rate) => rate < failed && this.trial(rate, ASSERTED_CONNECTIONS, true) === null,
    );
    if (perSecond === undefined) return this.bisect(SLOWEST, rates.at(-1)!, { ...limit, measured: true });
    this.confirmedRate = perSecond;
    return { ...limit, perSecond, measured: limit.measured || perSecond < limit.perSecond };
  }

  private search(): PathLimits["rate"] {
    const calculated = this.calculated();
    // A limit that refills quickly refuses no connection for long, so only a trial at a steady rate shows it.
    const family = ipFamily(this.prober.target.addr);
    const isMetered = namespacesOn(this.routes).some((ns) => mayLimitRate(ns, family));
    if (!this.holding.wasRefused && !isMetered) return calculated;
    const proposed = Math.max(SLOWEST, calculated?.perSecond ?? FASTEST);
    const below = this.trial(proposed * (1 - TOLERANCE), SEARCH_CONNECTIONS, true);
    if (below !== null) return this.bisect(SLOWEST, proposed, below);
    if (calculated === null || proposed * this.lingerSec > 10 * SEARCH_CONNECTIONS) return calculated;
    const above = this.trial(proposed * (1 + TOLERANCE));
    return above === null ? calculated : this.limitAt(proposed, above);
  }

  /** Tries an asserted rate. Throws Unfinished if the trial ends before the tables could fill. */
  sustains(perSecond: number): boolean {
    // So close to the limit, a second trial could contradict the first by its choice of ports alone.
    if (perSecond <= this.confirmedRate && perSecond > (1 - TOLERANCE) * this.confirmedRate) return true;
    if (this.trial(perSecond, ASSERTED_CONNECTIONS, true) !== null) return false;
    if (perSecond * this.lingerSec <= ASSERTED_CONNECTIONS) return true;
    throw new Unfinished(TOO_LONG, LOWER_RATE);
  }

  /** A gateway's rate also depends on the time for which a closed connection keeps its port. */
  private limitAt(perSecond: number, capacity: Capacity): PathLimits["rate"] {
    const timers =
      this.holding.budgets.find(
        ({ capacity: { machine, setting } }) => machine === capacity.machine && setting === capacity.setting,
      )?.assumedTimers ?? [];
    return {
      ...capacity,
      perSecond: rounded(perSecond),
      assumed: [...new Set([...capacity.assumed, ...timers])],
    };
  }

  private bursts(): RuleAllowance[] {
    const namespaces = namespacesOn(this.routes);
    return readAllowances(this.prober.lab).filter(
      ({ unit, rule }) => unit === "packets" && namespaces.includes(rule.ns),
    );
  }

  /** Returns the bursts that have shrunk since the reading `earlier`, the first to end first. */
  private shrinking(earlier: readonly RuleAllowance[]): { id: RuleAllowance["id"]; leftNs: number }[] {
    return this.bursts()
      .map((burst) => ({ id: burst.id, leftNs: usedUpAfterNs(burst, earlier) ?? Infinity }))
      .filter(({ leftNs }) => leftNs < Infinity)
      .sort((a, b) => a.leftNs - b.leftNs);
  }

  private bisect(passed: number, failed: number, refusal: Capacity): PathLimits["rate"] {
    if (failed / passed < RESOLUTION) return this.limitAt(passed, refusal);
    const middle = Math.max(failed / 8, Math.sqrt(passed * failed));
    const found = this.trial(middle, SEARCH_CONNECTIONS, true);
    return found === null ? this.bisect(middle, failed, refusal) : this.bisect(passed, middle, found);
  }

  /**
   * Returns the reason why a connection fails at this rate, or null if none does. With `outlastsBursts`, it goes on
   * while the burst of a rate limit shrinks, because only its end shows whether the excess is dropped.
   */
  private trial(perSecond: number, maxCount = SEARCH_CONNECTIONS, outlastsBursts = false): Capacity | null {
    const { prober } = this;
    const { sim } = this.prober.lab;
    const seconds = Math.max(MIN_TRIAL_SEC, 1.2 * this.lingerSec, Math.min(MAX_TRIAL_SEC, 200 / perSecond));
    let count = Math.min(maxCount, Math.ceil(perSecond * seconds));
    // Rate limits and the outer flows of tunnels remember the previous trial.
    prober.run(Math.max(PAUSES_NS[1], prober.pauseNs, this.lingerSec * SEC));
    const firstNs = sim.now;
    const pending: { probe: Probe; startNs: number }[] = [];
    let readAt = Math.floor(count / 2);
    let earlier: RuleAllowance[] = [];
    let awaited: RuleAllowance["id"] | undefined;
    const refused = (probe: Probe, sinceNs: number): Capacity => {
      const refusal = refusalOf(prober, this.routes, probe, sinceNs);
      if (awaited !== undefined) this.refusals.set(awaited, refusal);
      return refusal;
    };
    try {
      for (let started = 0; started < count || pending.length > 0;) {
        const nextNs = started < count ? firstNs + (started * SEC) / perSecond : Infinity;
        const dueNs = (pending[0]?.startNs ?? Infinity) + DEADLINE_NS + 2 * prober.flightNs;
        prober.run(Math.min(nextNs, dueNs) - sim.now);
        if (nextNs < dueNs) {
          const probe = prober.start();
          probe.onAnswered = () => probe.close();
          if (probe.errors.client !== null) return refused(probe, sim.now);
          pending.push({ probe, startNs: sim.now });
          started++;
          if (started === readAt) earlier = this.bursts();
          if (started < count) continue;
          const bursts = this.shrinking(earlier);
          const known = bursts.find(({ id }) => this.refusals.has(id));
          if (known !== undefined) return this.refusals.get(known.id)!;
          if (!outlastsBursts || bursts.length === 0) continue;
          awaited = bursts[0].id;
          readAt = count + Math.ceil((perSecond * bursts[0].leftNs) / SEC);
          count = Math.ceil(readAt * (1 + TOLERANCE));
          if (count > ASSERTED_CONNECTIONS) throw new Unfinished(TOO_LONG, LOWER_RATE);
          continue;
        }
        const { probe, startNs } = pending.shift()!;
        if (!probe.isAnswered) return refused(probe, startNs);
        prober.forget(probe);
      }
      return null;
    } finally {
      prober.clear();
    }
  }
}
