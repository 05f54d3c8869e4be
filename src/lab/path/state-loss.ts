/** Tries whether an open connection survives when a machine in the middle loses its entries. */
import { MS } from "../../engine/sim/sim.ts";
import type { Entry } from "./entries.ts";
import type { Probe, Side } from "./probe.ts";
import type { Prober } from "./prober.ts";
import { despiteLuck, entriesOn, onEachRoute, type Route } from "./routes.ts";
import type { PathLimits } from "./types.ts";

/** A delayed ACK would restore the entries before the chosen side speaks. */
const DELAYED_ACK_NS = 250 * MS;

export function checkStateLoss(prober: Prober, routes: readonly Route[]): PathLimits["stateLoss"] {
  const ends = new Set([prober.from, ...routes.map(({ backend }) => backend.ns)]);
  const middle = (): Entry[] => entriesOn(prober, routes).filter(({ ns }) => !ends.has(ns));
  const machines = new Set<string>();
  onEachRoute(prober, routes, () => {
    for (const { ns } of middle()) machines.add(ns.kernel.name);
    return null;
  });
  const survives = (machine: string, speaker: Side): boolean => {
    const passing = routes.filter(({ namespaces }) =>
      namespaces.some(({ kernel }) => kernel.name === machine),
    );
    const trial = (): Probe | null =>
      onEachRoute(prober, passing, (probes) => {
        prober.run(DELAYED_ACK_NS + prober.rttNs);
        for (const entry of middle()) if (entry.ns.kernel.name === machine) entry.remove();
        return prober.exchange(probes, speaker)[0] ?? null;
      });
    return despiteLuck(prober, passing, speaker, trial) === null;
  };
  return [...machines].map((machine) => ({
    machine,
    clientFirst: survives(machine, "client"),
    serverFirst: survives(machine, "server"),
  }));
}
