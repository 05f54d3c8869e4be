/** Connects to a host that has several addresses. */

import type { Sim } from "../engine/sim/sim.ts";
import { SEC } from "../engine/sim/sim.ts";
import type { TcpSock } from "../engine/tcp/tcp-sock.ts";
import { type IpAddr, isIp6 } from "../engine/wire/ip-address.ts";
import { SysError } from "../util/errors.ts";
import type { Coroutine, Process, Wait } from "./process.ts";
import { type ConnectOptions, connectTcp } from "./socket.ts";

/**
 * Runs `connect` for the addresses of the first one's family and, after `delayNs` or its failure, also for the others
 * (RFC 8305). Returns the first connection, or throws the last SysError. `connect` may block only in `connectTcp`.
 */
function raceFamilies(
  sim: Sim,
  addrs: readonly IpAddr[],
  delayNs: number,
  connect: (addrs: readonly IpAddr[]) => Coroutine<TcpSock>,
): Coroutine<TcpSock> {
  const others = addrs.filter((addr) => isIp6(addr) !== isIp6(addrs[0]));
  if (others.length === 0) return connect(addrs);
  return race(sim, connect(addrs.filter((addr) => !others.includes(addr))), connect(others), delayNs);
}

function* race(
  sim: Sim,
  first: Coroutine<TcpSock>,
  fallback: Coroutine<TcpSock>,
  delayNs: number,
): Coroutine<TcpSock> {
  const attempts = new Set([first, fallback]);
  const fallbackNs = sim.now + delayNs;
  try {
    for (;;) {
      const waits: Wait[] = [];
      for (const attempt of attempts) {
        if (attempt === fallback && attempts.size > 1 && sim.now < fallbackNs) {
          waits.push({ timeoutNs: fallbackNs - sim.now });
          continue;
        }
        try {
          const step = attempt.next("woken");
          if (step.done) return step.value;
          waits.push(step.value);
        } catch (error) {
          attempts.delete(attempt);
          if (!(error instanceof SysError) || attempts.size === 0) throw error;
        }
      }
      const queues = waits.flatMap((wait) => wait.queues ?? []);
      const timeoutNs = Math.min(...waits.map((wait) => wait.timeoutNs ?? Infinity));
      yield timeoutNs === Infinity ? { queues } : { queues, timeoutNs };
    }
  } finally {
    for (const attempt of attempts) cancel(attempt);
  }
}

/** Makes `connectTcp` close its socket. */
function cancel(attempt: Coroutine<TcpSock>): void {
  const cancelled = new Error("cancelled");
  try {
    attempt.throw(cancelled);
  } catch (error) {
    if (error !== cancelled) throw error;
  }
}

const CURL_FALLBACK_NS = 0.2 * SEC;

/**
 * Connects as curl does, with the addresses of each family in turn. `connect` gets the time after which the next address
 * has its turn: half of what remains until `deadlineNs`, or Infinity for the last. Throws the last SysError.
 */
export function tryAddresses(
  sim: Sim,
  addrs: readonly IpAddr[],
  deadlineNs: number,
  connect: (addr: IpAddr, turnNs: number) => Coroutine<TcpSock>,
): Coroutine<TcpSock> {
  return raceFamilies(sim, addrs, CURL_FALLBACK_NS, (family) => inTurn(sim, family, deadlineNs, connect));
}

function* inTurn(
  sim: Sim,
  family: readonly IpAddr[],
  deadlineNs: number,
  connect: (addr: IpAddr, turnNs: number) => Coroutine<TcpSock>,
): Coroutine<TcpSock> {
  for (let i = 0; i < family.length - 1; i++)
    try {
      return yield* connect(family[i], Math.ceil((deadlineNs - sim.now) / 2));
    } catch (error) {
      if (!(error instanceof SysError) || sim.now >= deadlineNs) throw error;
    }
  return yield* connect(family.at(-1)!, Infinity);
}

const GO_FALLBACK_NS = 0.3 * SEC;

/** Connects to the first address of either family, with the delay of Go's dialer between them. */
export const dialHost = (
  process: Process,
  addrs: readonly IpAddr[],
  port: number,
  options: ConnectOptions,
): Coroutine<TcpSock> =>
  raceFamilies(process.ns.kernel.sim, addrs, GO_FALLBACK_NS, ([addr]) =>
    connectTcp(process, addr, port, options),
  );
