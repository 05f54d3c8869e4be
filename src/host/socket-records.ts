/** What programs know about their latest connections. It is encrypted or never sent, so a diagnosis reads it here. */

import type { TcpSock } from "../engine/tcp/tcp-sock.ts";
import { formatIpPort, type IpAddr } from "../engine/wire/ip-address.ts";
import type { Errno } from "../util/errors.ts";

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

/** Why a proxy got no response from one server. `setting` is a directive of its configuration. */
export type BackendProblem =
  | { readonly kind: "check"; readonly result: string }
  | { readonly kind: "withheld"; readonly setting: string }
  | { readonly kind: "timeout"; readonly setting: string; readonly limitNs: number }
  | { readonly kind: "error"; readonly errno: Errno }
  | { readonly kind: "closed" | "invalid" };

export interface FailedServer {
  readonly addr: IpAddr;
  /** After a failed health check, the port that was checked. */
  readonly port: number;
  readonly problem: BackendProblem;
}

/** Why a proxy answered a client with status 502, 503 or 504, or closed its connection. */
export interface BackendFailure {
  readonly program: string;
  /** The name of the backend, upstream or service. */
  readonly pool: string;
  /** The servers that it tried or, if it tried none, all that it has. */
  readonly servers: readonly FailedServer[];
}

/** Describes a timeout. Without a limit of the proxy, it is that of the kernel. */
export function timeoutProblem(setting: string, limitNs: number | undefined): BackendProblem {
  return limitNs === undefined
    ? { kind: "error", errno: "ETIMEDOUT" }
    : { kind: "timeout", setting, limitNs };
}

/** Describes a failed connect(), whose timeout is `setting`. */
export function connectProblem(errno: Errno, setting: string, limitNs: number | undefined): BackendProblem {
  return errno === "ETIMEDOUT" ? timeoutProblem(setting, limitNs) : { kind: "error", errno };
}

const MAX_KEPT = 256;

export class SocketRecords<T> {
  private readonly bySocket = new Map<string, { record: T; atNs: number }>();

  add({ ns, saddr, sport, daddr, dport }: TcpSock, record: T): void {
    if (this.bySocket.size === MAX_KEPT) this.bySocket.delete(this.bySocket.keys().next().value!);
    this.bySocket.set(`${ns.kernel.name} ${formatIpPort(saddr, sport)} ${formatIpPort(daddr, dport)}`, {
      record,
      atNs: ns.kernel.sim.now,
    });
  }

  /** `local` and `remote` are the ends of a socket, as `ADDRESS:PORT`. A record before `sinceNs` is of another socket. */
  find(machine: string, local: string, remote: string, sinceNs = 0): T | undefined {
    const found = this.bySocket.get(`${machine} ${local} ${remote}`);
    return found !== undefined && found.atNs >= sinceNs ? found.record : undefined;
  }
}
