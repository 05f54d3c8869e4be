/** Measures goodput and request latency in virtual time, under the lab's bandwidth, latency and loss. */

import { xfrmStateDump } from "../../engine/ctl/xfrm.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import type { MachineObserver } from "../../host/observer.ts";
import { mayBeProxy } from "../../host/proxy-programs.ts";
import type { Lab } from "../../lab/lab.ts";
import { UsageError } from "../../util/errors.ts";
import type { Endpoints } from "../ends.ts";
import { namespaceName } from "../ends.ts";
import { LISTEN_NS } from "../start.ts";
import { type Connection, connector } from "./connection.ts";
import { measureGoodput } from "./goodput.ts";
import { backlogNs } from "./pacing.ts";
import { REQUEST_BYTES, tracePaths, traceResponses, worstFigures } from "./path.ts";
import type { BenchFigures, NetworkFigures } from "./types.ts";

const REQUESTS = 1000;
/** Long enough for three lost SYNs. */
const REQUEST_TIMEOUT_NS = 10 * SEC;

/** Waits until the links have sent what a transfer left in their queues, which can take minutes on a slow one. */
function drainQueues(lab: Lab): void {
  const ports = [...lab.segments.values()].flatMap((segment) => segment.ports);
  // The frames may queue again on each further segment.
  for (let i = 0; i < lab.segments.size; i++) lab.wait(backlogNs(lab, ports));
}

interface Request {
  readonly connection: Connection;
  readonly startNs: number;
  isAnswered: boolean;
  /** The time to the response; null until it has arrived. */
  tookNs: number | null;
}

/** Advances a request, and reports whether it is still pending. */
function advance(request: Request, nowNs: number): boolean {
  const { connection, startNs } = request;
  connection.poll();
  if (!request.isAnswered && connection.serverBytes >= REQUEST_BYTES) {
    request.isAnswered = true;
    connection.reply(REQUEST_BYTES);
  }
  if (connection.clientBytes >= REQUEST_BYTES) request.tookNs = nowNs - startNs;
  else if (!connection.hasFailed && nowNs < startNs + REQUEST_TIMEOUT_NS) return true;
  connection.close();
  return false;
}

/** Sends requests one after another. One that takes longer than `patienceNs` no longer holds up the next. */
function sendRequests(lab: Lab, connect: () => Connection, patienceNs: number): Request[] {
  const { sim } = lab;
  const requests: Request[] = [];
  let pending: Request[] = [];
  while (requests.length < REQUESTS || pending.length > 0) {
    const last = pending.at(-1);
    const nextNs = requests.length === REQUESTS ? Infinity : (last?.startNs ?? -Infinity) + patienceNs;
    if (sim.now >= nextNs) {
      const request = { startNs: sim.now, connection: connect(), isAnswered: false, tookNs: null };
      request.connection.send(REQUEST_BYTES);
      requests.push(request);
      pending.push(request);
    } else {
      const untilNs = Math.min(nextNs, pending[0].startNs + REQUEST_TIMEOUT_NS);
      if (!lab.runUntil(() => pending.some(({ connection }) => connection.isReady), untilNs - sim.now))
        lab.wait(untilNs - sim.now);
    }
    pending = pending.filter((request) => advance(request, sim.now));
  }
  return requests;
}

function requestFigures(
  requests: readonly Request[],
): Omit<NetworkFigures, "goodputBitsPerSecond" | "responseBitsPerSecond" | "encryptionNs"> {
  const answered = requests.filter(({ tookNs }) => tookNs !== null);
  const times = answered.map(({ tookNs }) => tookNs! / MS).sort((a, b) => a - b);
  const percentile = (rank: number): number | null =>
    times[Math.ceil((rank * times.length) / 100) - 1] ?? null;
  const backends = new Map<string, number>();
  for (const { connection } of answered) {
    const name = `${namespaceName(connection.backend!.ns)}:${connection.backend!.sport}`;
    backends.set(name, (backends.get(name) ?? 0) + 1);
  }
  return {
    requestMs: { p50: percentile(50), p95: percentile(95), p99: percentile(99) },
    requests: requests.length,
    failedRequests: requests.length - answered.length,
    backends: [...backends.keys()].sort().map((name) => ({ name, requests: backends.get(name)! })),
  };
}

function noteProxies({ notes }: Lab, requests: readonly Request[]): void {
  for (const backend of new Set(requests.map(({ connection }) => connection.backend)))
    if (backend?.owner && mayBeProxy(backend.owner.comm))
      notes.add(
        `the path ends at ${backend.owner.comm}; if it is a proxy, use \`load\` to include its backends`,
      );
}

function encryptionNs(lab: Lab): number {
  const kernel = [...lab.kernels.values()].find(({ namespaces }) =>
    namespaces.some((ns) => xfrmStateDump(ns).some(({ isTunnel }) => !isTunnel)),
  );
  return kernel?.kthreads.frameNs ?? 0;
}

/** No backend could be traced, so there is nothing to measure. */
export class NoPathError extends UsageError {
  constructor(from: string) {
    super(`no request from ${from} reaches a server twice; \`explain\` finds the cause`, 2);
  }
}

export type ExactFigures = Pick<BenchFigures, "path" | "responsePath" | "network">;

/**
 * Returns the figures that are the same on every machine. Throws NoPathError. Without
 * `isPaced`, the transfers fill the queues, as they did for older baselines.
 */
export function measureNetwork(
  endpoints: Endpoints,
  progress: (text: string) => void,
  isPaced = true,
): ExactFigures {
  const { machines, notes } = endpoints.lab;
  const observer: MachineObserver = {
    served() {},
    event({ kind, source, subject }) {
      if (kind === "node-down")
        notes.add(
          `${source} marked ${subject} as down during the benchmark, so the figures may include an outage; its control traffic was lost or late`,
        );
    },
  };
  for (const machine of machines.values()) machine.observer = observer;
  try {
    return measureFigures(endpoints, progress, isPaced);
  } finally {
    for (const machine of machines.values()) machine.observer = null;
  }
}

function measureFigures(
  endpoints: Endpoints,
  progress: (text: string) => void,
  isPaced: boolean,
): ExactFigures {
  const { lab, from } = endpoints;
  // Stored baselines began one second after the lab file, and the time decides which packets meet random losses.
  lab.wait(SEC - LISTEN_NS);
  const connect = connector(endpoints);
  progress("tracing the path");
  const paths = tracePaths(lab, connect);
  if (paths.length === 0) throw new NoPathError(namespaceName(from));
  const queues = [...lab.segments.values()].map(({ options }) => [options, options.queueBytes] as const);
  progress("measuring the goodput");
  const goodputBitsPerSecond = measureGoodput(endpoints, connect, paths, { isReversed: false, isPaced });
  drainQueues(lab);
  lab.wait(REQUEST_TIMEOUT_NS);
  progress("measuring the request latency");
  const slowestNs = Math.max(...paths.map(({ requestNs }) => requestNs).filter(Number.isFinite), 10 * MS);
  const requests = sendRequests(lab, connect, 2 * slowestNs);
  noteProxies(lab, requests);
  // Responses come last, so that the figures above meet the same random losses as in older baselines.
  progress("measuring the goodput of responses");
  const back = traceResponses(lab, connect, paths);
  const isOneWay = back.length === 0 && endpoints.target.protocol === "udp";
  const responseBitsPerSecond = isOneWay
    ? null
    : measureGoodput(endpoints, connect, back.length > 0 ? back : paths, { isReversed: true, isPaced });
  drainQueues(lab);
  for (const [options, bytes] of queues) options.queueBytes = bytes;
  return {
    path: worstFigures(paths),
    responsePath: back.length === 0 ? null : worstFigures(back),
    network: {
      goodputBitsPerSecond,
      responseBitsPerSecond,
      encryptionNs: encryptionNs(lab),
      ...requestFigures(requests),
    },
  };
}
