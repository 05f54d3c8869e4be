/**
 * Keeps a load's client from running out of ports. It stands for many users, each with a port range of their own, so
 * the connections that it abandons in an outage must not prolong that outage.
 */
import { ipv4Of } from "../../engine/ipv4/ipv4-net.ts";
import { TcpTimewaitSock } from "../../engine/tcp/tcp-minisocks.ts";
import { tcpOf } from "../../engine/tcp/tcp-net.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { tcpDone } from "../../engine/tcp/tcp-state.ts";

/** Closed connections may hold this share of the range. The rest is enough for the limit of open requests. */
const MAX_SHARE = 0.25;

function discard(sk: TcpSock): void {
  const remains = tcpOf(sk.ns).lookupEstablished(sk.daddr, sk.dport, sk.saddr, sk.sport);
  if (remains instanceof TcpTimewaitSock) remains.kill();
  else if (remains === sk) tcpDone(sk);
}

export class OwnPorts {
  /** A ring of the connections that the client closed before the server did. */
  private readonly closed: TcpSock[] = [];
  private next = 0;

  /** Notes such a connection, and frees the port of the oldest if they hold too many. */
  closedFirst(sk: TcpSock): void {
    const [low, high] = ipv4Of(sk.ns).localPortRange;
    const oldest = this.closed.at(this.next);
    if (oldest !== undefined) discard(oldest);
    this.closed[this.next] = sk;
    this.next = (this.next + 1) % Math.ceil((high - low + 1) * MAX_SHARE);
  }
}
