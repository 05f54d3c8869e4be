/** What programs know about their latest connections. It is encrypted or never sent, so a diagnosis reads it here. */

import type { TcpSock } from "../engine/tcp/tcp-sock.ts";
import { formatIpPort } from "../engine/wire/ip-address.ts";

/** A proxy's own reason for not serving a client. */
export interface ProxyRefusal {
  readonly program: string;
  /**
   * - `unrouted`: it has answered with status 404.
   * - `handshake`: it has closed the connection after the ClientHello.
   * - `certificate`: it has none for the name. The client may have accepted its default certificate.
   */
  readonly kind: "unrouted" | "handshake" | "certificate";
  /** The host name, followed by the path if there was a request. */
  readonly target: string;
  /** A clause that follows "because". */
  readonly reason: string;
}

const MAX_KEPT = 256;

export class SocketRecords<T> {
  private readonly bySocket = new Map<string, T>();

  add({ ns, saddr, sport, daddr, dport }: TcpSock, record: T): void {
    if (this.bySocket.size === MAX_KEPT) this.bySocket.delete(this.bySocket.keys().next().value!);
    this.bySocket.set(
      `${ns.kernel.name} ${formatIpPort(saddr, sport)} ${formatIpPort(daddr, dport)}`,
      record,
    );
  }

  /** `local` and `remote` are the ends of a socket, as `ADDRESS:PORT`. */
  find(machine: string, local: string, remote: string): T | undefined {
    return this.bySocket.get(`${machine} ${local} ${remote}`);
  }
}
