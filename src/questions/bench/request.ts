/** One request of the benchmark: a new connection that carries 100 bytes each way. */

import { MS, SEC } from "../../engine/sim/sim.ts";
import { endAt, type Focus } from "../../lab/samples.ts";
import { sum } from "../../util/sum.ts";
import { backendName, type Connection, TcpConnection } from "./connection.ts";
import { REQUEST_BYTES } from "./path.ts";
import type { NetworkFigures, RequestFigures } from "./types.ts";

/** Long enough for three lost SYNs. */
export const REQUEST_TIMEOUT_NS = 10 * SEC;

export class Request {
  readonly connection: Connection;
  readonly startNs: number;
  /** The time to the response; null until it has arrived. */
  tookNs: number | null = null;
  private readonly closesServerFirst: boolean;
  private isAnswered = false;
  /** The client's port, and that port as a TCP server sees it. A closed socket may forget them. */
  private readonly ports: number[];

  /** As in `load`, `closesServerFirst` leaves TIME-WAIT to the server, so that a high rate keeps the client's ports. */
  constructor(startNs: number, connect: () => Connection, closesServerFirst = false) {
    this.startNs = startNs;
    this.connection = connect();
    this.ports = [this.connection.client.sport];
    this.closesServerFirst = closesServerFirst && this.connection instanceof TcpConnection;
    this.connection.send(REQUEST_BYTES);
  }

  /** Reads and answers what has arrived. Returns false once it has closed the connection. */
  advance(nowNs: number): boolean {
    const { connection, startNs } = this;
    connection.poll();
    if (!this.isAnswered && connection.serverBytes >= REQUEST_BYTES) {
      this.isAnswered = true;
      if (connection instanceof TcpConnection) this.ports.push(connection.server!.dport);
      connection.reply(REQUEST_BYTES);
      if (this.closesServerFirst) (connection as TcpConnection).closeServer();
    }
    if (this.isAnswered && connection.clientBytes >= REQUEST_BYTES) this.tookNs ??= nowNs - startNs;
    const isWaiting = this.tookNs === null || this.closesServerFirst;
    if (isWaiting && !connection.hasFailed && nowNs < startNs + REQUEST_TIMEOUT_NS) return true;
    connection.close();
    return false;
  }

  /** Selects its frames for a capture. */
  get focus(): Required<Focus> {
    const { client, backend } = this.connection;
    return { ends: [client, backend ?? client].map(({ ns }) => endAt(ns)), ports: this.ports };
  }

  /** The name of the server that answered, or null. */
  get backend(): string | null {
    return this.tookNs === null ? null : backendName(this.connection.backend!);
  }
}

export type RequestOutcome = Pick<Request, "startNs" | "tookNs" | "backend">;

export const RANKS = [50, 95, 99];
/** With fewer responses, p99 is only the slowest one. */
export const P99_REQUESTS = 100;

/** Returns the times of the requests that were answered. */
export const sortedTimesMs = (requests: readonly RequestOutcome[]): number[] =>
  requests.flatMap(({ tookNs }) => (tookNs === null ? [] : tookNs / MS)).sort((a, b) => a - b);

export const percentileOf = (sorted: readonly number[], rank: number): number | null =>
  sorted[Math.ceil((rank * sorted.length) / 100) - 1] ?? null;

export const meanOf = (values: readonly number[]): number | null =>
  values.length === 0 ? null : sum(values) / values.length;

/** Returns the sorted times of each backend that answered, in the order of their names. */
export function timesByBackend(requests: readonly RequestOutcome[]): { name: string; timesMs: number[] }[] {
  const answered = requests.filter(({ tookNs }) => tookNs !== null);
  const backends = Map.groupBy(answered, ({ backend }) => backend!);
  return [...backends.keys()].sort().map((name) => ({ name, timesMs: sortedTimesMs(backends.get(name)!) }));
}

/** Neither the choice of backend nor a few losses move these medians, so they show a change of delay best. */
export function backendFigures(requests: readonly RequestOutcome[]): Pick<NetworkFigures, "backendMs"> {
  const medians = timesByBackend(requests).map(({ timesMs }) => percentileOf(timesMs, 50)!);
  return {
    backendMs: medians.length === 0 ? null : { fastest: Math.min(...medians), slowest: Math.max(...medians) },
  };
}

export function requestFigures(requests: readonly RequestOutcome[]): RequestFigures {
  const times = sortedTimesMs(requests);
  const [p50, p95, p99] = RANKS.map((rank) => percentileOf(times, rank));
  return {
    requestMs: { p50, p95, p99 },
    meanRequestMs: meanOf(times),
    requests: requests.length,
    failedRequests: requests.length - times.length,
    backends: timesByBackend(requests).map(({ name, timesMs }) => ({ name, requests: timesMs.length })),
  };
}
