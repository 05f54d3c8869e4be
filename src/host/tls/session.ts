/** TLS on a socket. After the handshake, the socket calls of `socket.ts` carry plain text, as with kernel TLS. */
import { tcpPoll, tcpRecvmsg } from "../../engine/tcp/tcp.ts";
import { tcpSendmsg } from "../../engine/tcp/tcp-sendmsg.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { concat } from "../../util/bytes.ts";
import { SysError } from "../../util/errors.ts";
import { type Coroutine, work } from "../process.ts";
import { canSend, recvTcp, sendTcp, type UpperLayer, upperLayers } from "../socket.ts";
import { ALERTS, TlsConnection, type WebEndpoint } from "./connection.ts";
import type { Pki, ServerIdentity } from "./pki.ts";

/** The name of HTTP/1.1 in ALPN. */
export const HTTP_1_1 = "http/1.1";
export const CIPHER_SUITE = "TLS_AES_128_GCM_SHA256";
/** An estimate of each side's CPU time for the key exchange and the signature. */
const HANDSHAKE_NS = 300_000;
const READ_BYTES = 65536;
const END = new Uint8Array(0);

/** A failed handshake. "invalid" means that the peer does not speak TLS. */
export class TlsError extends SysError {
  readonly reason: "closed" | "invalid" | "alert" | "certificate";
  /** The description of the peer's alert, or null. */
  readonly alert: number | null;
  constructor(reason: TlsError["reason"], alert: number | null = null) {
    super("EPROTO", `TLS handshake: ${reason}`);
    this.reason = reason;
    this.alert = alert;
  }
}

/** Reads like `recvTcp`, but until an absolute time, which can be Infinity. */
export function recvUntil(sk: TcpSock, deadlineNs: number): Coroutine<Uint8Array | null> {
  return recvTcp(sk, READ_BYTES, deadlineNs === Infinity ? undefined : deadlineNs - sk.ns.kernel.sim.now);
}

export class TlsSession implements UpperLayer {
  readonly connection: TlsConnection;
  /** The name in the ClientHello (SNI), or "". */
  readonly serverName: string;
  private readonly sk: TcpSock;
  private readonly records: Uint8Array[] = [];
  private readonly plain: Uint8Array[] = [];
  /** What a read gives after `plain`: the end of the stream or an error. */
  private outcome: Uint8Array | SysError | null = null;

  /** `identity` is null for a client. */
  constructor(
    sk: TcpSock,
    pki: Pki,
    serverName: string,
    identity: ServerIdentity | null,
    options: Pick<WebEndpoint, "protocol" | "verify">,
  ) {
    const isClient = identity === null;
    this.sk = sk;
    this.serverName = serverName;
    this.connection = new TlsConnection(
      {
        prng: pki.prng,
        cache: pki.cache,
        credentials: identity,
        root: null,
        now: () => sk.ns.kernel.sim.now,
        keyLog: isClient && pki.realServers === undefined ? () => {} : pki.secrets.tls,
        web: {
          ...options,
          signatures: pki.realServers,
          share: pki.share(isClient ? "client" : "server"),
          intermediates: identity?.intermediates,
        },
      },
      {
        send: (bytes) => this.records.push(bytes),
        received: (text) => text.length > 0 && this.plain.push(text),
        secured: () => {},
        failed: () => {
          const { alert } = this.connection;
          this.outcome =
            alert === ALERTS.closeNotify ? END : new TlsError(alert === null ? "invalid" : "alert", alert);
        },
      },
      isClient,
    );
  }

  /** Completes the handshake and attaches the session to its socket. Throws TlsError, ETIMEDOUT or ECONNRESET. */
  *handshake(deadlineNs: number): Coroutine<void> {
    const { sk, connection } = this;
    yield* work(HANDSHAKE_NS);
    for (;;) {
      yield* sendTcp(sk, concat(this.records.splice(0)));
      if (connection.isSecured) break;
      if (this.outcome instanceof SysError) throw this.outcome;
      const data = this.outcome ?? (yield* recvUntil(sk, deadlineNs));
      if (data === null) throw new SysError("ETIMEDOUT");
      if (data.length === 0) throw new TlsError("closed");
      connection.receive(data);
    }
    upperLayers.set(sk, this);
  }

  encode(data: Uint8Array): Uint8Array {
    this.connection.write(data);
    return this.records.pop()!;
  }

  poll(): boolean {
    try {
      while (this.plain.length === 0 && this.outcome === null && tcpPoll(this.sk)) {
        const data = tcpRecvmsg(this.sk, READ_BYTES);
        if (data === null) break;
        if (data.length === 0) this.outcome = END;
        else this.connection.receive(data);
      }
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      this.outcome = error;
    }
    return this.plain.length > 0 || this.outcome !== null;
  }

  read(max: number): Uint8Array | null {
    if (!this.poll()) return null;
    if (this.plain.length === 0 && this.outcome instanceof SysError) throw this.outcome;
    const data = this.plain.length === 1 ? this.plain.pop()! : concat(this.plain.splice(0));
    if (data.length > max) this.plain.push(data.subarray(max));
    return data.subarray(0, max);
  }

  /** Sends close_notify, unless the peer has ended first and would answer it with a reset. */
  end(): void {
    // An unread close_notify would turn the FIN into a reset.
    this.poll();
    if (this.outcome !== null || this.sk.err !== null || !canSend(this.sk)) return;
    this.connection.end();
    tcpSendmsg(this.sk, this.records.pop()!, 0);
  }
}

/** Returns the TLS session of a socket, or null if it is plain. */
export function tlsOf(sk: TcpSock): TlsSession | null {
  const layer = upperLayers.get(sk);
  return layer instanceof TlsSession ? layer : null;
}

export const schemeOf = (sk: TcpSock): "http" | "https" => (tlsOf(sk) === null ? "http" : "https");
