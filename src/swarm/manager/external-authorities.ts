/**
 * External certificate authorities (swarmkit ca/external.go, ca/server.go). While one is configured for the
 * current root, the swarm does not sign certificates itself. No program in a lab implements CFSSL, so signing
 * never succeeds: the leader retries every ten seconds and the requesting node waits.
 */

import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import { ResolveError, resolveHost } from "../../host/dns/resolver.ts";
import type { Coroutine } from "../../host/process.ts";
import { fromPem, pem } from "../../host/tls/certificate.ts";
import type { TlsConfig } from "../../host/tls/connection.ts";
import { SysError } from "../../util/errors.ts";
import { dialText, lookupText } from "../errors/dial-errors.ts";
import { RpcError } from "../errors/rpc-error.ts";
import type { Daemon } from "../process/daemon.ts";
import { dialRpc } from "../rpc/secure-channel.ts";
import type { Cluster } from "./cluster.ts";

const RETRY_NS = 10_000_000_000;
const TIMEOUT_NS = 5_000_000_000;
const HTTPS = 443;

/**
 * Returns the host and port of a URL such as `https://10.0.0.1:8888/api/v1/cfssl/sign`, or null if it is not
 * an HTTPS URL.
 */
export function parseAuthorityUrl(url: string): { readonly host: string; readonly port: number } | null {
  const [, host, port] = /^https:\/\/([^/:?#]+)(?::(\d+))?(?:[/?#]|$)/.exec(url) ?? [];
  return host === undefined ? null : { host, port: port === undefined ? HTTPS : Number(port) };
}

export class ExternalAuthorities {
  private readonly daemon: Daemon;
  private readonly tls: TlsConfig;
  private readonly cluster: Cluster;
  /** Woken after each round of attempts. */
  private readonly attempted = new WaitQueue();
  private isRequesting = false;

  constructor(daemon: Daemon, tls: TlsConfig, cluster: Cluster) {
    this.daemon = daemon;
    this.tls = tls;
    this.cluster = cluster;
  }

  /**
   * Returns the URLs of the CAs for the root that new certificates must have. A CA without a certificate
   * applies to the swarm's current root.
   */
  private get urls(): readonly string[] {
    const { root, rotation, settings } = this.cluster.store.cluster;
    const wanted = pem("CERTIFICATE", (rotation?.root ?? root).certificate);
    const own = pem("CERTIFICATE", root.certificate);
    return settings.externalAuthorities
      .filter(({ caCert }) => (caCert === "" ? own : pem("CERTIFICATE", fromPem(caCert))) === wanted)
      .map(({ url }) => url);
  }

  /** Waits until no external CA applies and the swarm can sign. Throws RpcError at `deadlineNs`. */
  *waitForLocalCa(nodeId: string, deadlineNs: number): Coroutine<void> {
    const { sim } = this.cluster;
    while (this.urls.length > 0) {
      if (sim.now >= deadlineNs) throw new RpcError("DeadlineExceeded", "context deadline exceeded");
      if (!this.isRequesting) {
        this.isRequesting = true;
        this.daemon.go(() => this.requestSignature(nodeId));
      }
      yield { queues: [this.attempted], timeoutNs: deadlineNs - sim.now };
    }
  }

  private *requestSignature(nodeId: string): Coroutine<void> {
    let reason = "";
    for (const url of this.urls) reason = `Post ${JSON.stringify(url)}: ${yield* this.attempt(url)}`;
    const error = `unable to perform certificate signing request: ${reason}`;
    const fields = { error, method: "(*Server).signNodeCert", module: "node", "node.id": nodeId };
    this.daemon.log("error", "failed to sign CSR", fields);
    yield { timeoutNs: RETRY_NS };
    this.isRequesting = false;
    this.attempted.wake();
  }

  private *attempt(url: string): Coroutine<string> {
    const { host, port } = parseAuthorityUrl(url)!;
    let addr: number;
    try {
      [addr] = yield* resolveHost(this.daemon.process, host);
    } catch (error) {
      if (!(error instanceof ResolveError)) throw error;
      return `dial tcp: ${lookupText(host, error, this.daemon.machine.nameservers)}`;
    }
    try {
      const channel = yield* dialRpc(this.daemon, this.tls, { addr, port, serverName: "" }, TIMEOUT_NS);
      channel.close();
      return "EOF";
    } catch (error) {
      if (error instanceof RpcError) return error.message;
      if (!(error instanceof SysError)) throw error;
      return error.code === "ETIMEDOUT" ? "context deadline exceeded" : dialText(addr, port, error);
    }
  }
}
