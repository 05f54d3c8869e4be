/** /proc/net/tcp and /proc/net/udp (tcp_ipv4.c, udp.c): one line per socket, with hexadecimal numbers. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { type Sock, TCP_LISTEN, TCP_TIME_WAIT } from "../../engine/socket/sock.ts";
import { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { littleEndianHex } from "../net/net-tools/route-table.ts";
import { shownState, socketInode, socketQueues, tcpSockets, udpSockets } from "../net/socket-table.ts";

const hex = (value: number, width: number): string => value.toString(16).toUpperCase().padStart(width, "0");

const isListed = ({ ns, family }: Sock): boolean => ns.ipv6 === null || family === 4;

const endpointText = (address: number, port: number): string => `${littleEndianHex(address)}:${hex(port, 4)}`;

/** Formats the leading columns that both files share. */
function common(sk: Sock, slot: number, width: number): string {
  const { received, unsent } = socketQueues(sk);
  const local = sk.state === TCP_LISTEN || sk.daddr === 0 ? sk.rcvSaddr : sk.saddr;
  const inode = sk.state === TCP_TIME_WAIT ? 0 : socketInode(sk);
  return (
    `${String(slot).padStart(width)}: ${endpointText(local, sk.sport)} ${endpointText(sk.daddr, sk.dport)} ${hex(shownState(sk), 2)} ` +
    `${hex(unsent, 8)}:${hex(received, 8)} 00:00000000 00000000     0        0 ${inode}`
  );
}

export function procNetTcp(ns: NetNs): string {
  const lines = tcpSockets(ns)
    .filter(isListed)
    .map((sk, i) => {
      const isPlain = !(sk instanceof TcpSock) || sk.state === TCP_LISTEN;
      const more = sk.state === TCP_TIME_WAIT ? "3" : "1";
      const state = isPlain ? " 100 0 0 10 0" : ` ${Math.round(sk.rtoNs / 1e7)} 0 0 ${sk.sndCwnd} -1`;
      const tail = sk.state === TCP_TIME_WAIT ? "" : state;
      return `${common(sk, i, 4)} ${more} 0000000000000000${tail}`.padEnd(149);
    });
  const title =
    "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode";
  return [title.padEnd(149), ...lines].map((line) => `${line}\n`).join("");
}

export function procNetUdp(ns: NetNs): string {
  const lines = udpSockets(ns)
    .filter(isListed)
    .map((sk) => `${common(sk, sk.sport, 5)} 2 0000000000000000 0`.padEnd(127));
  const title =
    "   sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode ref pointer drops";
  return [title.padEnd(127), ...lines].map((line) => `${line}\n`).join("");
}
