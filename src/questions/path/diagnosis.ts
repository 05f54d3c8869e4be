/** The one diagnosis of a failed connection, which `check --to` and `explain --to` both give. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { ipFamily, isIp6 } from "../../engine/wire/ip-address.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import { BusyError } from "../../lab/experiment-wait.ts";
import type { Lab } from "../../lab/lab.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { namespaceOf } from "../../lab/network/underlay.ts";
import { withVisits } from "../../lab/rules/visits.ts";
import { steadyLink, withContainersKept, withLinks } from "../../search/exchange/conditions.ts";
import { groupBy } from "../../util/group-by.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import { type Destination, resolve, type Target } from "../ends.ts";
import type { Explanation, Request } from "../explain/types.ts";
import { discover } from "./discovery.ts";
import { mayLimitRate } from "./meters.ts";
import { Prober, Unfinished } from "./prober.ts";
import { backendNames, type Route } from "./routes.ts";
import { checkTransfers } from "./transfers.ts";

/** Runs experiments once for each IP family, because their packets meet other rules and tables. */
export function inEachFamily<T>(
  lab: Lab,
  from: NetNs,
  targets: readonly Target[],
  work: (prober: Prober) => T,
): T[] {
  return groupBy(targets, ({ addr }) => `${isIp6(addr)}`).map((family) => {
    const prober = new Prober(lab, from, family);
    try {
      return withContainersKept(lab, () => withLinks(lab, steadyLink, () => work(prober)));
    } finally {
      prober.stop();
    }
  });
}

/** A rate limit or a port knock admits the command, and then drops the further connections of the probes. */
function mayBeOwnDoing({ lab, target }: Prober, { drop, object }: Fault): boolean {
  const ns = namespaceOf(lab, object.machine, object.netns);
  return drop !== undefined && ns !== undefined && mayLimitRate(ns, ipFamily(target.addr));
}

type OnRoutes = (routes: readonly Route[]) => void;

function faultsOf(prober: Prober, onRoutes?: OnRoutes): readonly Fault[] {
  const { routes, faults } = discover(prober);
  onRoutes?.(routes);
  if (faults.length > 0 || routes.length === 0) return faults.filter((one) => !mayBeOwnDoing(prober, one));
  return checkTransfers(prober, routes).faults;
}

/** Returns what an experiment observes in each IP family of a server. */
function probed<T>(
  live: LiveLab,
  { machine, netns = "host" }: Request,
  server: Destination,
  experiment: (prober: Prober) => readonly T[],
): (readonly T[])[] {
  const from = namespaceOf(live.lab, machine, netns);
  if (from === undefined) return [];
  const { targets } = resolve(live, from, server);
  const observe = (prober: Prober): readonly T[] => {
    // An experiment that cannot end has observed nothing.
    return unlessThrown([BusyError, Unfinished], () => experiment(prober), []);
  };
  return withVisits(live.lab, () => inEachFamily(live.lab, from, targets, observe));
}

/** Returns the faults that the probes of `check --to` meet: with every backend, large transfers and datagrams of every size. Virtual time passes. */
export const probedFaults = (
  live: LiveLab,
  request: Request,
  server: Destination,
  onRoutes?: OnRoutes,
): Fault[] => probed(live, request, server, (prober) => faultsOf(prober, onRoutes)).flat();

/** Returns the sockets that answer the small requests of `check --to`, in the first IP family that has any. Virtual time passes. */
export const answeringBackends = (live: LiveLab, request: Request, server: Destination): readonly string[] =>
  probed(live, request, server, (prober) => backendNames(discover(prober).routes)).find(
    ({ length }) => length > 0,
  ) ?? [];

/**
 * Explains the command that stands for a connection to `server`. The probes cost more than its exchanges, so the trials
 * of the search repeat them only if they alone have failed, which `probesFail` reports.
 */
export function explainPath(
  request: Request,
  server: Destination,
  explain: (request: Request) => Explanation,
  probesFail: () => boolean,
): Explanation {
  const found = explain({ ...request, isForPath: true });
  if (!found.succeeded || !probesFail()) return found;
  return explain({
    ...request,
    isForPath: true,
    probe: ({ run }) => probedFaults(run.live, request, server),
  });
}
