/**
 * What the two ends of a connection share. It travels with the SYN, as `Skb.daemon` does, so it passes NAT and tunnels and
 * adds no byte to any message. A process that reads from an accepted socket takes the span of the last writer.
 */

import type { Sock } from "../engine/socket/sock.ts";
import { formatIpPort, type IpAddr } from "../engine/wire/ip-address.ts";
import type { Cpu } from "./cpu.ts";
import { Process } from "./process.ts";
import { applications, newRequest, ownSpan, Span } from "./spans.ts";

/** The requests of health checks make no calls, also behind a proxy. */
export const HEALTH_CHECK = "health check";

/** A real forwarding loop ends when a proxy runs out of connections or ports, which would take minutes here. */
export const MAX_PROXY_HOPS = 100;

/** The proxies that a connection has passed. */
export interface ProxyHop {
  readonly count: number;
  /** Shared by all hops of a client's connection, so that retries do not enter the loop again. */
  readonly path: { isLoop: boolean };
}

class Wire {
  /** A snapshot of the kernel leaves out the programs. */
  static readonly unsaved = ["opener", "client", "server", "proxyHop", "span", "unnamed"];
  readonly opener: Sock;
  readonly client: Cpu;
  server: Cpu | null = null;
  readonly proxyHop: ProxyHop | null;
  span: Process["span"] = null;
  /** The span of a client that starts none, such as `nc`. */
  unnamed: Span | null = null;

  constructor(opener: Sock, { machine, proxyHop }: Process) {
    this.opener = opener;
    this.client = machine.cpu;
    this.proxyHop = proxyHop;
  }

  get label(): string | null {
    return this.span instanceof Span ? this.span.label : null;
  }
}

/** Call it before the first SYN of a socket. */
export function connects(process: Process, sk: Sock, addr: IpAddr, port: number): void {
  const isFollowed = applications.has(sk.ns.kernel.sim);
  if (!isFollowed && process.proxyHop === null) return;
  const wire = new Wire(sk, process);
  sk.wire = wire;
  const { running } = wire.client;
  if (isFollowed && sk.daemon === null && running instanceof Process && running.span === null)
    wire.unnamed = newRequest(process, formatIpPort(addr, port));
  writes(sk);
}

/** Gives the datagrams of a new socket, such as those of a lookup, the comment of the running span. */
export function sendsDatagrams(process: Process, sk: Sock): void {
  if (ownSpan(process) === null) return;
  sk.wire = new Wire(sk, process);
  writes(sk);
}

export function accepts({ machine }: Process, { wire }: Sock): void {
  if (wire instanceof Wire) wire.server = machine.cpu;
}

export function writes(sk: Sock): void {
  const { wire } = sk;
  if (!(wire instanceof Wire) || wire.opener !== sk) return;
  const { unnamed } = wire;
  const { running } = wire.client;
  if (unnamed !== null && unnamed.endNs !== null) wire.unnamed = newRequest(unnamed.process, unnamed.to);
  if (sk.daemon !== null) wire.span = HEALTH_CHECK;
  else wire.span = (running instanceof Process ? running.span : null) ?? wire.unnamed;
}

export function reads(sk: Sock): void {
  const { wire } = sk;
  if (!(wire instanceof Wire)) return;
  if (wire.opener === sk) {
    if (wire.unnamed?.server) wire.unnamed.end();
    return;
  }
  const running = wire.server?.running;
  // HAProxy reads the body of a request during its own hop.
  if (running instanceof Process && ownSpan(running)?.parent !== (wire.span ?? undefined))
    running.span = wire.span;
}

/** Call it before a proxy's `process` reads from `client`. Returns false if the connection loops and must be closed. */
export function acceptHop(process: Process, client: Sock): boolean {
  const wire = client.wire instanceof Wire ? client.wire : null;
  const { count, path } = wire?.proxyHop ?? { count: 0, path: { isLoop: false } };
  process.span = wire?.span ?? null;
  process.proxyHop = { count: count + 1, path };
  if (count === MAX_PROXY_HOPS) path.isLoop = true;
  if (path.isLoop)
    process.machine.kernel.noteMet(
      `a forwarding loop of more than ${MAX_PROXY_HOPS} proxies`,
      "the connection is closed",
      "any",
    );
  return !path.isLoop;
}
