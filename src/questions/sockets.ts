/** Lists the sockets from which `bench` and `check --to` take their own connections before the server does. */

import { type Sock, sockOf, TCP_LISTEN } from "../engine/socket/sock.ts";
import { UdpSock } from "../engine/socket/udp-sock.ts";
import { TcpSock } from "../engine/tcp/tcp-sock.ts";
import type { Process } from "../host/process.ts";
import type { Lab } from "../lab/lab.ts";
import { onlyReserves } from "../lab/listeners.ts";

export const processOf = (lab: Lab, { ns, owner }: Sock): Process | undefined =>
  lab.machine(ns.kernel.name).processes.find(({ pid }) => pid === owner?.pid);

const boundSockets = (lab: Lab): Sock[] =>
  [...lab.kernels.values()]
    .flatMap(({ namespaces }) => namespaces)
    .flatMap((ns) => sockOf(ns).boundSockets());

/** Returns the unconnected sockets of paused processes. */
export const pausedServers = (lab: Lab): Sock[] =>
  boundSockets(lab).filter((sk) => sk.dport === 0 && processOf(lab, sk)?.isFrozen);

/** An answer in place of a paused container, or of a daemon that never answers, would hide that clients hang. */
function serverSockets(lab: Lab): Sock[] {
  const paused = new Set(pausedServers(lab));
  return boundSockets(lab).filter(
    (sk) => !paused.has(sk) && !onlyReserves(lab, { program: sk.owner?.comm ?? "", port: sk.sport }),
  );
}

export const tcpListeners = (lab: Lab): TcpSock[] =>
  serverSockets(lab)
    .filter((sk) => sk instanceof TcpSock)
    .filter(({ state }) => state === TCP_LISTEN);

/** Returns the sockets that a new connection of a protocol can reach. */
export const serversOf = (lab: Lab, protocol: "tcp" | "udp"): (TcpSock | UdpSock)[] =>
  protocol === "tcp" ? tcpListeners(lab) : serverSockets(lab).filter((sk) => sk instanceof UdpSock);
