/** A rule file has no routes, so a forward is repeated with a route to each place at which its server may be. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { type RouteSpec, routeAdd, routeDel } from "../../engine/ctl/route.ts";
import type { Entry } from "./entry.ts";
import type { Flight } from "./flight.ts";
import type { Cause } from "./listeners.ts";
import type { ReachOutcome } from "./types.ts";
import type { Watcher } from "./watch/watcher.ts";
import { isOpen, reachesSocket } from "./wording.ts";

/** A request that was sent again. Only one that leaves has outcomes. */
export interface Repeated {
  readonly again: Flight;
  readonly exit: NetDevice | null;
  readonly outcomes: ReachOutcome[];
}

/** A request of the prober's current attempt. */
export interface Forward {
  readonly request: Flight;
  readonly protocol: number;
  readonly entry: Entry;
  readonly watcher: Watcher;
  /** The prober's doubts, by their text. */
  readonly causes: Map<string, Cause>;
  repeat(): Repeated;
}

function tryPlace({ entry, watcher, repeat }: Forward, route: RouteSpec): Repeated {
  for (const cleanup of watcher.attempt.cleanups.splice(0)) cleanup();
  routeAdd(entry.ns, route);
  const repeated = repeat();
  routeDel(entry.ns, route);
  return repeated;
}

/**
 * Returns the outcomes for a server behind an interface that the rules name and admit. Without one, it records the guess
 * about the server's place, unless the request is lost wherever the server is.
 */
export function tryPlaces(forward: Forward, guess: Cause): ReachOutcome[] {
  const { request, entry, watcher, causes } = forward;
  const { packets } = watcher;
  const places = entry.places?.(request, packets.point) ?? null;
  let cause = places === null ? guess : null;
  for (const route of places ?? []) {
    const { again, exit, outcomes } = tryPlace(forward, route);
    if (exit !== null && outcomes.every(isOpen) && entry.mayLeadToServer?.(exit)) {
      const target = entry.listenerBeyond?.(again, packets.point);
      return outcomes.map((one) => ({ ...one, ...target, forwarded: true, interface: exit.name }));
    }
    if (exit === null ? again.deliveries.length > 0 : outcomes.some(isOpen)) cause = guess;
    else if (exit !== null) cause ??= { ...guess, staysClosed: true };
  }
  if (cause !== null) causes.set(`${guess.what}${cause === guess ? "" : " one way"}`, cause);
  return [];
}

/** Records a doubt for each other place that the rules suggest, and that would change the `outcomes`. */
export function doubtRivals(forward: Forward, outcomes: readonly ReachOutcome[]): void {
  const { request, protocol, entry, watcher, causes } = forward;
  for (const [route, cause] of entry.rivals?.(request, watcher.packets.point, protocol, outcomes) ?? []) {
    const both = [outcomes, tryPlace(forward, route).outcomes];
    // A condition such as an exceeded rate limit closes no port.
    if (watcher.attempt.reversed.length > 0 && outcomes.some(isOpen)) break;
    const [open, exposed] = [isOpen, reachesSocket].map(
      (test) => both.filter((one) => one.some(test)).length,
    );
    if (open === 1 || exposed === 1)
      causes.set(cause.what, { ...cause, staysClosed: open === 0, mayBeLocal: exposed === 1 });
  }
}
