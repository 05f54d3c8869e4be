/**
 * The socket match (libxt_socket.c, xt_socket.c, nf_socket_ipv4.c) tests whether a local socket would receive
 * the packet. No emulated socket is transparent.
 */

import type { NetDevice } from "../../../core/net-device.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import { IP_CT_ESTABLISHED_REPLY, type Skb } from "../../../core/skb.ts";
import type { Sock } from "../../../socket/sock.ts";
import { udpNetOf } from "../../../socket/udp-net.ts";
import { tcpOf } from "../../../tcp/tcp-net.ts";
import { ipDaddr, ipProtocol, ipSaddr } from "../../../wire/inet.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../wire/ipv4.ts";
import { udpDport, udpSport } from "../../../wire/udp.ts";
import { IPS_SRC_NAT_DONE } from "../../conntrack/conn.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_DEFRAG } from "../../conntrack/holds.ts";
import { FWD, forbidHooks, OUT, POST } from "../checks.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { transportOffset } from "../packet.ts";

export interface SocketMatch {
  readonly name: "socket";
  readonly transparent: boolean;
  /** Whether to include sockets that are bound to the wildcard address. */
  readonly noWildcard: boolean;
  readonly restoreMark: boolean;
}

/** Returns the local socket of a TCP or UDP packet, or null. ICMP errors are not examined. */
export function socketOf(ns: NetNs, skb: Skb, inDev: NetDevice | null): Sock | null {
  const { view, data, tail } = skb;
  const proto = ipProtocol(view, data);
  const off = transportOffset(skb);
  if ((proto !== IPPROTO_TCP && proto !== IPPROTO_UDP) || tail - off < 8) return null;
  const saddr = ipSaddr(view, data);
  const sport = udpSport(view, off);
  let daddr = ipDaddr(view, data);
  let dport = udpDport(view, off);
  const ct = ctOf(skb);
  if (ct !== null && skb.ctInfo === IP_CT_ESTABLISHED_REPLY && (ct.status & IPS_SRC_NAT_DONE) !== 0) {
    daddr = ct.origSrc;
    dport = ct.origSport;
  }
  if (proto === IPPROTO_UDP) return udpNetOf(ns).lookup(saddr, sport, daddr, dport, inDev);
  const tcp = tcpOf(ns);
  return (
    tcp.lookupEstablished(saddr, sport, daddr, dport) ?? tcp.lookupListener(saddr, sport, daddr, dport, inDev)
  );
}

function formatOptions({ transparent, noWildcard, restoreMark }: SocketMatch): string {
  return (
    (transparent ? " --transparent" : "") +
    (noWildcard ? " --nowildcard" : "") +
    (restoreMark ? " --restore-skmark" : "")
  );
}

export const SOCKET: XtMatch<SocketMatch> = {
  name: "socket",
  family: "both",
  options: [
    { name: "transparent", arg: false },
    { name: "nowildcard", arg: false },
    { name: "restore-skmark", arg: false },
  ],
  init: () => ({ name: "socket", transparent: false, noWildcard: false, restoreMark: false }),
  parse: ({ name }) => {
    if (name === "transparent") return { transparent: true };
    return name === "nowildcard" ? { noWildcard: true } : { restoreMark: true };
  },
  save: formatOptions,
  print: (spec) => ` socket${formatOptions(spec)}`,
  check: (_, ctx) => forbidHooks(ctx, FWD | OUT | POST, "socket"),
  holds: () => HOLDS_DEFRAG,
  run: ({ transparent, noWildcard, restoreMark }) => {
    return (skb, ns, inDev) => {
      const sk = socketOf(ns, skb, inDev);
      const found = sk !== null && !transparent && (noWildcard || sk.rcvSaddr !== 0);
      if (found && restoreMark) skb.mark = sk.mark;
      return matchIf(found);
    };
  },
};
