/** Lists the listening sockets of a namespace. */

import type { NetDevice } from "../engine/core/net-device.ts";
import type { NetNs } from "../engine/core/net-ns.ts";
import { type Sock, TCP_CLOSE, TCP_LISTEN } from "../engine/socket/sock.ts";
import { formatIpPort, type IpFamily, ipFamily } from "../engine/wire/ip-address.ts";
import { tcpSockets, udpSockets } from "../userland/net/socket-table.ts";
import { dumpedNetns } from "./dumped-netns.ts";
import { type DumpedListener, dumpedListeners } from "./import/sockets.ts";
import type { Lab } from "./lab.ts";

export type Listener = Pick<DumpedListener, "protocol" | "addr" | "port" | "program">;

const serves = ({ rcvSaddr, dualStack, ip6Only }: Sock, family: IpFamily) =>
  rcvSaddr !== 0 ? ipFamily(rcvSaddr) === family : family === 6 ? dualStack || ip6Only : !ip6Only;

export function listenersOf(lab: Lab, ns: NetNs, family: IpFamily = 4): Listener[] {
  const of = (protocol: Listener["protocol"], sockets: readonly Sock[], wanted: number) =>
    sockets
      .filter((sk) => sk.state === wanted && serves(sk, family))
      .filter((sk) => !lab.orchestrators.isEmbeddedDns(sk.rcvSaddr))
      .map(({ rcvSaddr, sport, owner }) => ({
        protocol,
        addr: rcvSaddr,
        port: sport,
        program: owner?.comm ?? "",
      }));
  return [...of("tcp", tcpSockets(ns), TCP_LISTEN), ...of("udp", udpSockets(ns), TCP_CLOSE)];
}

export const listensAt = (
  lab: Lab,
  { dev, addr }: { dev: NetDevice; addr: number },
  protocol: string,
  port: number,
): boolean =>
  listenersOf(lab, dev.ns, ipFamily(addr)).some((one) => one.port === port && one.protocol === protocol);

/** Reports whether a daemon holds a published port only to reserve it. It never answers. */
export const onlyReserves = (
  { orchestrators }: Lab,
  { program, port }: Pick<Listener, "program" | "port">,
): boolean =>
  orchestrators.conventions.some(({ portHolder }) => portHolder === program) &&
  !orchestrators.isControlPort(port);

/** Reports whether requests to a port of a namespace end at such a daemon. */
export const isReserved = (
  lab: Lab,
  ns: NetNs,
  port: number,
  protocol: Listener["protocol"] = "tcp",
): boolean =>
  ([4, 6] as const)
    .flatMap((family) => [...listenersOf(lab, ns, family), ...realListenersOf(lab, ns, family)])
    .some((one) => one.protocol === protocol && one.port === port && onlyReserves(lab, one));

/** Returns the listeners that the real node of an imported namespace had. Their programs do not run in the lab. */
export function realListenersOf(lab: Lab, ns: NetNs, family: IpFamily = 4): Listener[] {
  return dumpedListeners(dumpedNetns(lab, ns)?.sections.get("sockets")?.text ?? "", family);
}

/** Formats a listener, such as `80/tcp` or `127.0.0.1:53/udp`. */
export const listenerText = ({ protocol, addr, port }: Omit<Listener, "program">): string =>
  `${addr === 0 ? port : formatIpPort(addr, port)}/${protocol}`;
