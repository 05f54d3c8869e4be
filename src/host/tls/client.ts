/** The client's side of TLS, and the connection of an HTTP client that is either plain or encrypted. */

import { noteOpaque } from "../../engine/core/opaque.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import type { IpAddr } from "../../engine/wire/ip-address.ts";
import { dialHost } from "../happy-eyeballs.ts";
import { bareHost, literalOf } from "../host-text.ts";
import type { Coroutine, Process } from "../process.ts";
import { type ConnectOptions, closeSocket } from "../socket.ts";
import { ALERTS } from "./connection.ts";
import { HTTP_1_1, TlsError, TlsSession } from "./session.ts";
import { type ChainProblem, chainProblem, matchingName, readChain, type WebCertificate } from "./trust.ts";

export interface TlsOptions {
  /** The name or address that the certificate must have, or "" for any. */
  readonly host: string;
  /** The name to send (SNI). The default is `host`. An address or "" is not sent. */
  readonly serverName?: string;
  /** If false, any certificate is accepted. */
  readonly verifies: boolean;
  /** The trusted certificates. If there are none, the lab's CA is trusted. */
  readonly roots?: readonly WebCertificate[];
}

/** A server's certificate and the result of its verification. */
export interface TlsPeer {
  /** The server's own certificate comes first. */
  readonly chain: readonly WebCertificate[];
  readonly problem: ChainProblem | null;
  readonly hasName: boolean;
}

export class CertificateError extends TlsError {
  readonly peer: TlsPeer;
  constructor(peer: TlsPeer) {
    super("certificate");
    this.peer = peer;
  }
}

/**
 * Runs the handshake on a connected socket, until the absolute time `deadlineNs`. Throws CertificateError, TlsError,
 * ETIMEDOUT or ECONNRESET; the caller closes the socket.
 */
export function* startTls(
  { machine: { pki, kernel } }: Process,
  sk: TcpSock,
  { host, serverName = host, verifies, roots = [] }: TlsOptions,
  deadlineNs: number,
): Coroutine<TlsPeer> {
  const signatures = pki.realServers;
  let peer: TlsPeer = { chain: [], problem: null, hasName: false };
  const verify = (certificates: readonly Uint8Array[]): Uint8Array | number => {
    const chain = readChain(certificates, pki.cache);
    if (chain.length === 0) return ALERTS.badCertificate;
    const problem = chainProblem(chain, roots.length > 0 ? roots : pki.roots, kernel.sim.now);
    peer = { chain, problem, hasName: host === "" || matchingName(chain[0].names, host) !== undefined };
    if (verifies && problem !== null)
      return problem === "expired" ? ALERTS.certificateExpired : ALERTS.unknownCa;
    if (signatures !== undefined) return chain[0].bytes;
    return chain[0].publicKey ?? ALERTS.badCertificate;
  };
  const sent = literalOf(bareHost(serverName)) === null ? serverName.toLowerCase().replace(/\.$/, "") : "";
  const session = new TlsSession(sk, pki, sent, null, { protocol: HTTP_1_1, verify });
  session.connection.begin(sent);
  try {
    yield* session.handshake(deadlineNs);
    if (verifies && !peer.hasName) throw new CertificateError(peer);
  } catch (thrown) {
    if (!(thrown instanceof TlsError)) throw thrown;
    const { alert } = session.connection;
    if (signatures !== undefined && (alert === ALERTS.protocolVersion || alert === ALERTS.handshakeFailure))
      noteOpaque(sk.ns, "TLS other than version 1.3 with X25519 and AES-128-GCM", "the handshake fails");
    const error = verifies && peer.problem !== null ? new CertificateError(peer) : thrown;
    pki.failures.add(sk, { error, host });
    throw error;
  }
  return peer;
}

export interface StreamOptions extends ConnectOptions {
  /** Undefined for plain TCP. */
  readonly tls?: TlsOptions | undefined;
}

/**
 * Connects with or without TLS; the calls of `socket.ts` then work alike on both. `timeoutNs` includes the handshake.
 * Throws the errors of `connectTcp` and {@link startTls}, which are all SysErrors.
 */
export function* connectStream(
  process: Process,
  addr: IpAddr | readonly IpAddr[],
  port: number,
  options: StreamOptions,
  dial: typeof dialHost = dialHost,
): Coroutine<TcpSock> {
  const deadlineNs = process.machine.kernel.sim.now + (options.timeoutNs ?? Infinity);
  const sk = yield* dial(process, typeof addr === "number" ? [addr] : addr, port, options);
  try {
    if (options.tls !== undefined) yield* startTls(process, sk, options.tls, deadlineNs);
    return sk;
  } catch (error) {
    closeSocket(process, sk);
    throw error;
  }
}
