/** Examines a lab at the end of a load. The result is plain data, because the control runs on another thread. */

import { SEC } from "../../engine/sim/sim.ts";
import { diagnoseCommand, Observation } from "../../inspect/command/observation.ts";
import { type Fault, isKnown } from "../../inspect/failure/failure.ts";
import { experimentWait } from "../../lab/experiment-wait.ts";
import type { Lab } from "../../lab/lab.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { namespaceOf } from "../../lab/network/underlay.ts";
import { distinct } from "../../util/group-by.ts";
import { placeText } from "../../util/place-text.ts";
import { coldFindings } from "../cold-start.ts";
import { type ClusterEnd, clusterEndOf, type Remainder } from "../repair/end-state.ts";
import { staysDown } from "./comparison.ts";
import { clusterObstacles } from "./obstacles.ts";
import { curlOf, type LoadPlan } from "./plan.ts";
import type { LoadResult } from "./types.ts";
import { type RunningUnit, runningUnits } from "./units.ts";
import { lengthMs } from "./wording.ts";

/** The last part of a load, in which every backend must answer. */
export const LAST_MS = 60_000;
/** Long enough for a health check to start and to time out. */
const CHECKS_NS = 15 * SEC;

/** A connection of a proxy to a backend, as the options of `explain` name it. */
export interface BackendPath {
  readonly from: string;
  readonly to: string;
}

export interface Aftermath extends ClusterEnd {
  readonly units: readonly RunningUnit[];
  readonly obstacles: readonly string[];
  readonly containers: readonly string[];
  /** Requests can fail without any failure. */
  readonly isNoisy: boolean;
  readonly isDown: boolean;
  readonly backends: readonly string[];
  /** The longest time without an answer from one of the backends. */
  readonly silenceMs: number;
  /** Why requests or health checks fail now. The causes of the outage itself may have ended. */
  readonly lasting?: Remainder & { readonly path?: BackendPath };
}

/** Returns each backend that answers from a time on, with the start of the first such interval. */
export const answersFrom = (
  { backends, timeline }: LoadResult,
  fromMs: number,
): { at: string; atMs: number }[] =>
  backends.flatMap(({ at }, i) => {
    const first = timeline.find((one) => one.startMs >= fromMs && one.backends[i] > 0);
    return first === undefined ? [] : { at, atMs: first.startMs };
  });

const longestSilenceMs = ({ backends, timeline }: LoadResult): number =>
  backends
    .flatMap((_, i) =>
      timeline
        .filter((one) => one.backends[i] > 0)
        .map(({ endMs }, j, all) => endMs - (all[j - 1]?.endMs ?? 0)),
    )
    .reduce((a, b) => Math.max(a, b), 0);

const remainderOf = ({ code, machine, message }: Fault): Remainder => ({ code, machine, message });

/** Sends further requests, until one fails for a known cause. */
function requestFault(live: LiveLab, plan: LoadPlan, tries: number): Remainder | undefined {
  const { machine, netns } = plan;
  if (!live.lab.machine(machine).isOn || namespaceOf(live.lab, machine, netns) === undefined)
    return undefined;
  const text = `${curlOf(plan)} -o /dev/null`;
  for (let i = 0; i < tries; i++) {
    const { faults } = diagnoseCommand(live.lab, () => ({
      machine,
      netns,
      text,
      result: live.shell(machine, text, netns),
    }));
    const found = faults.find(isKnown);
    if (found !== undefined) return remainderOf(found);
  }
  return undefined;
}

/** Listens to the health checks of the machines that have removed a backend. */
function healthCheckFault(lab: Lab, { events }: LoadResult): Aftermath["lasting"] {
  const proxies = events.flatMap(({ kind, machines }) => (kind === "backend-removed" ? machines : []));
  const observation = new Observation(lab);
  try {
    experimentWait(lab, CHECKS_NS, "the health checks");
    const checks = [...new Set(proxies)]
      .flatMap((name) => observation.trailsFrom(name))
      .map((one) => one.connection);
    for (const { at, target } of distinct(
      checks.filter(({ protocol }) => protocol === "tcp"),
      (one) => one.target,
    )) {
      const found = observation.connectionFault(
        (one) => one.at.machine === at.machine && one.target === target,
      );
      if (found !== null && isKnown(found))
        return { ...remainderOf(found), path: { from: placeText(at), to: target } };
    }
    return undefined;
  } finally {
    observation.stop();
  }
}

/** Probes the lab, so call it after the load and its captures. `control` is absent for the run without a failure. */
export function aftermathOf(live: LiveLab, plan: LoadPlan, run: LoadResult, control?: Aftermath): Aftermath {
  const { lab } = live;
  const segments = [...lab.segments.values()];
  const isNoisy = control?.isNoisy ?? (run.failed > 0 || segments.some(({ options }) => options.loss > 0));
  const lastMs = run.timeline.at(-1)!.endMs - LAST_MS;
  const isDown = isNoisy
    ? staysDown(run) && lengthMs(run.outages.at(-1)!) >= LAST_MS
    : staysDown(run) || run.outages.filter(({ startMs }) => startMs >= lastMs).length > 2;
  const backends = answersFrom(run, lastMs).map(({ at }) => at);
  const containers = [...lab.machines.values()].flatMap((machine) =>
    lab.orchestrators.containers(machine).flatMap(({ name, ns }) => (ns ? `${name} on ${machine.name}` : [])),
  );
  // A probe that meets random loss would differ from that of the other run.
  for (const { options } of segments) Object.assign(options, { loss: 0 });
  const wanted = control?.backends.length ?? 0;
  const lasting = isDown
    ? requestFault(live, plan, wanted + 1)
    : backends.length < wanted
      ? healthCheckFault(lab, run)
      : undefined;
  const hasCluster = lab.spec.machines.some(({ orchestrator, imported }) => orchestrator || imported?.isNode);
  return {
    units: runningUnits(live, control?.units),
    ...(hasCluster ? clusterEndOf(lab, null, coldFindings(lab)) : { faults: [], doubts: [] }),
    obstacles: clusterObstacles(lab.orchestrators.all),
    containers,
    isNoisy,
    isDown,
    backends,
    silenceMs: longestSilenceMs(run),
    lasting,
  };
}
