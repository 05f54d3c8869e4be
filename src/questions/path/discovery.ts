/** Opens connections until it has met every backend, and diagnoses those that fail. */

import type { StateEvent } from "../../engine/core/state-history.ts";
import { NetworkCapture } from "../../engine/network-capture.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import type { PacketPath } from "../../engine/trace/packet-paths.ts";
import { stateText } from "../../engine/trace/state-text.ts";
import { formatIp, ipFamily } from "../../engine/wire/ip-address.ts";
import { absentNicDoubts } from "../../inspect/causes/absent-nic.ts";
import { Observation } from "../../inspect/command/observation.ts";
import { unroutedFault } from "../../inspect/diagnosis/diagnoser.ts";
import { type Fault, fault } from "../../inspect/failure/failure.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import type { ReachOutcome } from "../../inspect/reach/types.ts";
import { isOpen } from "../../inspect/reach/wording.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespacesOf } from "../../lab/network/underlay.ts";
import { portTexts, type Ranges } from "../../lab/rules/ranges.ts";
import { sampled } from "../../lab/samples.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { shortList } from "../../util/list-text.ts";
import { placeText } from "../../util/place-text.ts";
import { plural } from "../../util/plural.ts";
import { outcomesOf, type Target, targetText } from "../ends.ts";
import { connectionCaption } from "./captions.ts";
import { Footprint } from "./entries.ts";
import { mayLimitRate } from "./meters.ts";
import { packetsOf, statesOf } from "./origin.ts";
import { type Probe, SIDES } from "./probe.ts";
import type { ChosenEnds, Prober } from "./prober.ts";
import { backendName, namespacesOn, type Route, routeKey, routeOf } from "./routes.ts";
import { passTime } from "./silence.ts";
import { failingPorts } from "./source-ports.ts";

/** The search ends after this many connections without news, and two more for each route. */
const QUIET_CONNECTIONS = 12;
/** It goes on for this many if the rules show a backend that it has not met. */
const RARE_BACKEND_CONNECTIONS = 400;
/** So few connections cannot have filled a table. */
const FIRST_CONNECTIONS = 4;
/** Each failure takes a timeout and a diagnosis. */
const MAX_FAILURES = 40;
/** The pauses that are tried against a rate limit. They outlast the usual periods of such rules. */
export const PAUSES_NS: readonly number[] = [1.1 * SEC, 61 * SEC, 601 * SEC];

/** The closed connections of the lab file have left the tables after this long. */
export const DRAIN_NS = 250 * SEC;

export interface Discovery {
  readonly routes: readonly Route[];
  /** The addresses that the backends saw, and whether each was the client's own. */
  readonly seen: ReadonlyMap<string, boolean>;
  readonly faults: readonly Fault[];
  readonly doubts: readonly Doubt[];
}

export const observe = ({ lab }: Prober): Observation =>
  new Observation(lab, new NetworkCapture(lab, "check", { promiscuous: false, traces: true }));

/** Diagnoses a probe that has just failed. `what` is the message if no cause is found. */
export function faultOf({ from }: Prober, observation: Observation, probe: Probe, what: string): Fault {
  const machine = from.kernel.name;
  const { sport } = probe.client;
  const own = observation.connectionFault((one) => one.at.machine === machine && one.sport === sport);
  if (own !== null && own.code !== "unknown" && !own.needsProbes) return own;
  if (sport === 0 && probe.errors.client === "ENETUNREACH" && from.id === 0)
    return unroutedFault(observation.diagnoser(), from, probe.target.addr);
  const error = probe.errors.client === null ? "" : ` (${probe.errors.client})`;
  const result = { stdout: "", stderr: "", text: "", status: 1, misuse: null, exited: false };
  const { faults } = observation.probe(observation.diagnose({ machine, netns: from.name, text: "", result }));
  const known = faults.find(({ code, undecided }) => code !== "unknown" || undecided !== undefined);
  return known ?? own ?? fault("unknown", objectAt(machine, "unknown"), what + error);
}

const isExhaustion = ({ kind, table }: StateEvent): boolean =>
  kind === "refused" && (table === "conntrack" || table === "nat-ports" || table === "gateway");

/** A gateway writes its refusal to the history, but not to the packet's trace. */
function exhaustionOf(lab: Lab, packets: readonly PacketPath[]): StateEvent | undefined {
  const place = packets.find(({ end }) => end?.cause === "NAT_PORTS_EXHAUSTED")?.end?.place;
  const events = place ? lab.machine(place.machine).netns(place.netns).history.events() : statesOf(packets);
  return events.findLast(isExhaustion);
}

/** Ends whose source port stands for a set of failing `ports`. */
type ChosenPorts = ChosenEnds & { readonly ports: Ranges };

class Search {
  readonly routes = new Map<string, Route>();
  readonly seen = new Map<string, boolean>();
  readonly faults = new Map<string, Fault>();
  readonly doubts: Doubt[] = [];
  readonly answering = new Set<Target>();
  /** False while a failure would only show that the search holds too many connections. */
  countsFailures = true;
  private readonly prober: Prober;
  private failures = 0;
  /** The connections since the tables last had time to empty. */
  private recent = 0;

  constructor(prober: Prober) {
    this.prober = prober;
  }

  /** Whether a rate limit may have dropped a connection only because it followed the others. */
  get mayBeThrottled(): boolean {
    const family = ipFamily(this.prober.target.addr);
    const isFiltering = (machine: string): boolean => this.faults.has(`firewall ${machine}`);
    return namespacesOn([...this.routes.values()]).some(
      (ns) => isFiltering(ns.kernel.name) && mayLimitRate(ns, family),
    );
  }

  /** Opens connections until `isDone` accepts the number of them that brought no news. */
  run(isDone: (quiet: number) => boolean): void {
    const known = (): number => this.routes.size + this.faults.size;
    for (let quiet = 0; !isDone(quiet) && this.failures < MAX_FAILURES; quiet++) {
      const before = known();
      this.sampleConnection();
      if (known() > before) quiet = 0;
    }
    this.prober.clear();
  }

  /** Returns the outcomes of `reach` that no connection has shown. */
  unmet(outcomes: readonly ReachOutcome[]): ReachOutcome[] {
    const backends = new Set([...this.routes.values()].map(({ backend }) => backendName(backend)));
    return outcomes.filter((one) =>
      isOpen(one) ? !backends.has(`${one.at}:${one.port}`) : this.faults.size === 0,
    );
  }

  /** Opens a connection from each set of source ports that `reach` sees fail. */
  trySourcePorts(): void {
    const { prober } = this;
    // A socket of the client may hold the first port.
    for (const target of this.answering)
      for (const ports of failingPorts(prober, target).slice(0, MAX_FAILURES))
        for (const sport of new Set([ports[0], ports.at(-1)]))
          if (this.faults.size === 0) this.sampleConnection({ target, sport: Number(sport), ports });
    prober.clear();
  }

  private sampleConnection(chosen?: ChosenPorts): void {
    const { prober } = this;
    const faults = this.faults.size;
    const connect = (): void => {
      prober.run(prober.pauseNs);
      observe(prober).during((observation) => this.connect(observation, chosen));
    };
    sampled(prober.lab, "connection", connect, () => connectionCaption(this.faults.size > faults));
  }

  private connect(observation: Observation, chosen?: ChosenPorts): void {
    const { prober } = this;
    this.recent++;
    const probe = prober.open(undefined, chosen);
    if (chosen && probe.errors.client === "EADDRINUSE") return void prober.discard(probe);
    const packets = packetsOf(probe, observation.capture.recorder);
    const refusal = exhaustionOf(prober.lab, packets);
    if (refusal !== undefined) {
      observation.stop();
      this.drain(refusal);
      return;
    }
    const request = packets.find(({ arrived }) => arrived);
    if (probe.isAnswered && request !== undefined)
      new Footprint(prober.statelessNats).add(probe.client).learn(prober.lab, hopsOf(request));
    if (probe.isAnswered) this.answering.add(probe.target);
    const isNew = probe.isAnswered && !this.routes.has(routeKey(prober, probe));
    if (isNew) this.addRoute(probe, observation);
    if (probe.isAnswered) this.seen.set(formatIp(probe.seenAddr), probe.seenAddr === probe.client.saddr);
    else if (this.countsFailures) this.addFault(probe, observation, chosen?.ports);
    if (!probe.isAnswered || !prober.keepsOthersOpen) prober.discard(probe);
  }

  /** A table that is full from the start is a fault. One that the search has filled, as with outer flows, is only a limit. */
  private drain(refusal: StateEvent): void {
    const { prober } = this;
    const code = refusal.table === "conntrack" ? "conntrack-full" : "ports-exhausted";
    const message = `New connections already fail on ${placeText(refusal)}: ${stateText(refusal)}`;
    if (!prober.keepsOthersOpen && this.recent <= FIRST_CONNECTIONS + this.routes.size)
      this.faults.set(
        `${code} ${refusal.machine}`,
        fault(code, objectAt(refusal, "table", refusal.table), message),
      );
    this.failures++;
    this.recent = 0;
    prober.clear();
    passTime(prober, DRAIN_NS);
  }

  private addRoute(probe: Probe, observation: Observation): void {
    const { prober } = this;
    const { lab } = prober;
    const route = routeOf(prober, probe, packetsOf(probe, observation.capture.recorder));
    const startNs = lab.sim.now;
    if (SIDES.some((side) => prober.deliver([probe], side).length > 0)) {
      this.addFault(probe, observation);
      return;
    }
    this.routes.set(route.key, route);
    const isOwn = ({ connection }: Trail): boolean => connection.sport === probe.client.sport;
    this.doubts.push(
      ...absentNicDoubts(lab, () => observation.trailsFrom(prober.from.kernel.name).filter(isOwn)),
    );
    prober.rttNs = Math.max(prober.rttNs, lab.sim.now - startNs);
  }

  private addFault(probe: Probe, observation: Observation, ports?: Ranges): void {
    const { prober } = this;
    const found = faultOf(
      prober,
      observation,
      probe,
      `A request to ${targetText(probe.target)} gets no response`,
    );
    const key = `${found.code} ${found.machine}`;
    const extent = ports
      ? `. That stops the connections from the source ports ${shortList(portTexts(ports))}`
      : "";
    if (!this.faults.has(key)) this.faults.set(key, { ...found, message: found.message + extent });
    this.failures++;
  }
}

function sample(prober: Prober, outcomes: readonly ReachOutcome[]): Search {
  const search = new Search(prober);
  const others = prober.targets.length - 1;
  const isHopeless = (): boolean =>
    search.routes.size === 0 && search.faults.size > 0 && !outcomes.some(isOpen);
  search.run(
    (quiet) =>
      quiet >= (isHopeless() ? outcomes.length + 1 : QUIET_CONNECTIONS + 2 * search.routes.size) + others,
  );
  return search;
}

export function discover(prober: Prober): Discovery {
  const earlier = new Map(
    namespacesOf(prober.lab).map((ns) => [ns, ns.history.events().findLast(isExhaustion)]),
  );
  const { lab, from, targets } = prober;
  const outcomes = targets.flatMap((target) => outcomesOf({ lab, from, target }));
  let search = sample(prober, outcomes);
  for (const pauseNs of PAUSES_NS) {
    if (!search.mayBeThrottled) break;
    prober.run(PAUSES_NS[1]);
    prober.pauseNs = pauseNs;
    search = sample(prober, outcomes);
  }
  if (search.faults.size === 0) search.trySourcePorts();
  const unmet = (): ReachOutcome[] =>
    outcomes.length > 1 && search.routes.size > 0 ? search.unmet(outcomes) : [];
  search.run((quiet) => quiet >= RARE_BACKEND_CONNECTIONS || unmet().length === 0);
  if (unmet().length > 0) {
    prober.keepsOthersOpen = true;
    search.countsFailures = !outcomes.every(isOpen);
    search.run((quiet) => quiet >= QUIET_CONNECTIONS + 2 * search.routes.size || unmet().length === 0);
  }
  // With persistence or source hashing, open connections change nothing.
  if (search.routes.size === 1) prober.keepsOthersOpen = false;
  for (const refusal of namespacesOn([...search.routes.values()]).flatMap((ns) => earlier.get(ns) ?? []))
    prober.warnings.add(`${placeText(refusal)} refused connections before the check: ${stateText(refusal)}`);
  if (search.answering.size > 0) prober.targets = [...search.answering];
  const unused = unmet().filter(isOpen).length;
  if (unused > 0)
    prober.warnings.add(`the load balancer never chose ${plural(unused, "other backend")} for this client`);
  const doubts = unmet()
    .filter((one) => !isOpen(one))
    .map(({ at, verdict }) =>
      skipped(
        `no probe took the path that ends at ${at} (${verdict})`,
        "run `meshwire reach` for this address",
      ),
    );
  return {
    routes: [...search.routes.values()].map((route) =>
      search.routes.size === 1 && unused > 0 ? { ...route, isPersistent: true } : route,
    ),
    seen: search.seen,
    faults: [...search.faults.values()],
    doubts: [...search.doubts, ...doubts],
  };
}
