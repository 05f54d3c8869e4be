/** Lists the sockets from which `bench` and `check --to` take their own connections before the server does. */

import { type Sock, sockOf, TCP_LISTEN } from "../engine/socket/sock.ts";
import { UdpSock } from "../engine/socket/udp-sock.ts";
import { TcpSock } from "../engine/tcp/tcp-sock.ts";
import type { Lab } from "../lab/lab.ts";
import { onlyReserves } from "../lab/listeners.ts";

/** An answer in place of a daemon that never answers would hide that clients hang. */
const serverSockets = (lab: Lab): Sock[] =>
  [...lab.kernels.values()]
    .flatMap(({ namespaces }) => namespaces)
    .flatMap((ns) => sockOf(ns).boundSockets())
    .filter(({ owner, sport }) => !onlyReserves(lab, { program: owner?.comm ?? "", port: sport }));

export const tcpListeners = (lab: Lab): TcpSock[] =>
  serverSockets(lab)
    .filter((sk) => sk instanceof TcpSock)
    .filter(({ state }) => state === TCP_LISTEN);

export const udpServers = (lab: Lab): UdpSock[] => serverSockets(lab).filter((sk) => sk instanceof UdpSock);
