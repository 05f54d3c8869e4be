/** Intercepts a probe before its socket, and finds that socket, also if only the dump of a node lists it. */

import { DROP } from "../../../engine/core/drop-reason.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { Skb } from "../../../engine/core/skb.ts";
import { inetInputDev, inetOf } from "../../../engine/inet/inet-net.ts";
import { Sock, sockOf, TCP_LISTEN } from "../../../engine/socket/sock.ts";
import { UdpSock, udpOf } from "../../../engine/socket/udp-sock.ts";
import { tcpOf } from "../../../engine/tcp/tcp-net.ts";
import { ipProtocol } from "../../../engine/wire/inet.ts";
import type { IpFamily } from "../../../engine/wire/ip-address.ts";
import { ipOfNumber } from "../../../engine/wire/ip-number.ts";
import { IP6_OVERFLOW } from "../../../engine/wire/ip6-table.ts";
import { IPPROTO_ICMP, IPPROTO_ICMPV6, IPPROTO_TCP, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { dumpedListeners } from "../../../lab/import/sockets.ts";
import { familiesIn } from "../../../lab/network/underlay.ts";
import { DESTINATION, PORT, SOURCE, SOURCE_PORT, single } from "../../../lab/rules/ranges.ts";
import type { Condition } from "../../../lab/rules/tuple-conditions.ts";
import { tcpSockets, udpSockets } from "../../../userland/net/socket-table.ts";
import type { Term } from "../packet-class.ts";
import { headerOf, type Watcher } from "./watcher.ts";

/** Binds a socket without a program for each listener in the output of `ss`. Call it inside `inSnapshot`. */
export function bindDumpedSockets(ns: NetNs, text: string): void {
  for (const { protocol, addr, port, device, family } of familiesIn(ns).flatMap((one) =>
    dumpedListeners(text, one),
  )) {
    const dev = ns.device(device) ?? null;
    // Only a wildcard socket accepts this address.
    const daddr = addr === 0 && family === 6 ? IP6_OVERFLOW : addr;
    const bound =
      protocol === "udp"
        ? udpOf(ns).lookup(0, 0, daddr, port, dev)
        : tcpOf(ns).lookupListener(0, 0, daddr, port, dev);
    if (bound !== null) continue;
    const sock = protocol === "tcp" ? new Sock(ns, IPPROTO_TCP) : new UdpSock(ns);
    sock.rcvSaddr = addr;
    sock.ip6Only = family === 6;
    sock.sport = port;
    sock.boundDev = dev;
    sockOf(ns).addBound(sock);
    if (sock instanceof UdpSock) udpOf(ns).hash(sock);
    else {
      sock.state = TCP_LISTEN;
      tcpOf(ns).hashListener(sock);
    }
  }
}

function termOf({ rcvSaddr, sport, daddr, dport }: Sock): Term {
  const bound = (field: number, value: number): Condition[] =>
    value === 0 ? [] : [{ field, set: single(value) }];
  return [
    ...bound(PORT, sport),
    ...bound(DESTINATION, rcvSaddr),
    ...bound(SOURCE, daddr),
    ...bound(SOURCE_PORT, dport),
  ];
}

const cachedTerms = new WeakMap<Watcher, Map<NetNs, Term[][]>>();

/** Splits the class by the sockets of a namespace. `data` is at the IP header. */
export function splitByListeners(watcher: Watcher, ns: NetNs, skb: Skb): void {
  const cache = cachedTerms.getOrInsertComputed(watcher, () => new Map());
  const [tcp, udp] = cache.getOrInsertComputed(ns, () => [
    tcpSockets(ns)
      .filter(({ state }) => state === TCP_LISTEN)
      .map(termOf),
    udpSockets(ns).map(termOf),
  ]);
  watcher.splitAll(skb, ipProtocol(skb.view, skb.data) === IPPROTO_TCP ? tcp : udp);
}

/** Returns the socket for the first packet of a connection. `data` is at the IP header. */
export function listenerFor(ns: NetNs, skb: Skb): Sock | null {
  const [saddr, daddr, sport, dport] = headerOf(skb).map(ipOfNumber);
  return ipProtocol(skb.view, skb.data) === IPPROTO_TCP
    ? tcpOf(ns).lookupListener(saddr, sport, daddr, dport, inetInputDev(skb))
    : udpOf(ns).lookup(saddr, sport, daddr, dport, inetInputDev(skb));
}

export const isTunnelSocket = (sock: Sock | null): boolean =>
  sock instanceof UdpSock && sock.encapRcv !== null;

/**
 * Keeps packets and ICMP errors from the programs of a namespace. Only the datagrams of tunnels go on, and the messages
 * that `passesIcmp` selects. `takes` first sees each packet of TCP or UDP at its IP header, and may consume it.
 */
export function intercept(
  ns: NetNs,
  family: IpFamily,
  passesIcmp: (skb: Skb) => boolean,
  takes?: (skb: Skb, protocol: number) => boolean,
): void {
  const { protocols } = inetOf(ns, family);
  const icmp = family === 6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP;
  for (const protocol of [IPPROTO_TCP, IPPROTO_UDP, icmp]) {
    const handler = protocols[protocol]!;
    const rcv = (skb: Skb): void => {
      const { data } = skb;
      skb.data = skb.netOff;
      if (protocol !== icmp && takes?.(skb, protocol)) return;
      const isForTunnel = protocol === IPPROTO_UDP && isTunnelSocket(listenerFor(ns, skb));
      skb.data = data;
      if (protocol === icmp ? passesIcmp(skb) : isForTunnel) handler.rcv(skb);
      else skb.drop(DROP.NO_SOCKET);
    };
    protocols[protocol] = { rcv, err() {} };
  }
}
