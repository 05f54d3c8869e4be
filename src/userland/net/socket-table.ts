/**
 * Lists a namespace's sockets and their queue sizes for `ss` and `netstat` (tcp_diag.c, /proc/net/tcp,
 * /proc/net/udp).
 */
import type { NetNs } from "../../engine/core/net-ns.ts";
import {
  type Sock,
  sockOf,
  TCP_ESTABLISHED,
  TCP_LISTEN,
  TCP_NEW_SYN_RECV,
  TCP_TIME_WAIT,
} from "../../engine/socket/sock.ts";
import { UdpSock } from "../../engine/socket/udp-sock.ts";
import { TcpTimewaitSock } from "../../engine/tcp/tcp-minisocks.ts";
import { tcpOf } from "../../engine/tcp/tcp-net.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";

const IPPROTO = { tcp: IPPROTO_TCP, udp: IPPROTO_UDP };

/** The names of the TCP states in netstat. */
export const STATE_NAMES: Readonly<Record<number, string>> = {
  1: "ESTABLISHED",
  2: "SYN_SENT",
  3: "SYN_RECV",
  4: "FIN_WAIT1",
  5: "FIN_WAIT2",
  6: "TIME_WAIT",
  7: "CLOSE",
  8: "CLOSE_WAIT",
  9: "LAST_ACK",
  10: "LISTEN",
  11: "CLOSING",
  12: "SYN_RECV",
};

/** Returns the state that the kernel reports. A timewait socket may still be in FIN_WAIT2 (tw_substate). */
export const shownState = (sk: Sock): number => (sk instanceof TcpTimewaitSock ? sk.substate : sk.state);

export const localAddress = (sk: Sock): number => (sk.daddr === 0 ? sk.rcvSaddr : sk.saddr);

/** Returns the IPv6-only sockets of a protocol. */
const ip6Sockets = (ns: NetNs, protocol: keyof typeof IPPROTO): Sock[] =>
  [...sockOf(ns).ip6Only].filter((sk) => sk.protocol === IPPROTO[protocol]);

/** Returns the TCP sockets: listeners, then connections, then TIME_WAIT sockets, each sorted by port. */
export function tcpSockets(ns: NetNs, { withIp6 = false } = {}): Sock[] {
  const rank = (sk: Sock): number => (sk.state === TCP_LISTEN ? 0 : sk.state === TCP_TIME_WAIT ? 2 : 1);
  return [...tcpOf(ns).sockets(), ...(withIp6 ? ip6Sockets(ns, "tcp") : [])]
    .filter((sk) => sk.state !== TCP_NEW_SYN_RECV)
    .sort((a, b) => rank(a) - rank(b) || a.sport - b.sport || a.dport - b.dport);
}

export function udpSockets(ns: NetNs, { withIp6 = false } = {}): Sock[] {
  const own = sockOf(ns)
    .boundSockets()
    .filter((sk) => sk.protocol === IPPROTO_UDP);
  return withIp6 ? [...own, ...ip6Sockets(ns, "udp")].sort((a, b) => a.sport - b.sport) : own;
}

/** Returns Recv-Q (unread bytes, or pending connections for a listener) and Send-Q (unacknowledged bytes). */
export function socketQueues(sk: Sock): { readonly received: number; readonly unsent: number } {
  if (sk instanceof UdpSock) return { received: sk.rmemAlloc, unsent: 0 };
  if (sk instanceof TcpTimewaitSock || sk.protocol === IPPROTO_UDP) return { received: 0, unsent: 0 };
  const tcp = sk as TcpSock;
  if (tcp.state === TCP_LISTEN) return { received: tcp.acceptQueue.length, unsent: 0 };
  const received = tcp.state >= TCP_ESTABLISHED ? (tcp.rcvNxt - tcp.copiedSeq) | 0 : 0;
  return { received, unsent: (tcp.writeSeq - tcp.sndUna) | 0 };
}

const FIRST_INODE = 20_000;

/** Returns the socket's inode number in /proc, which is assigned on first use. */
export function socketInode(sk: Sock): number {
  if (sk.inode === 0) sk.inode = FIRST_INODE + ++sk.ns.kernel.socketInodeCount;
  return sk.inode;
}
