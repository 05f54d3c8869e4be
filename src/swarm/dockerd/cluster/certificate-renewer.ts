/**
 * Renews a node's certificate (swarmkit ca/renewer.go) at a random point between 50% and 80% of its lifetime,
 * or when the managers change the node's role or rotate the root CA.
 */

import { WaitQueue } from "../../../engine/sim/wait-queue.ts";
import { type Coroutine, sleep } from "../../../host/process.ts";
import { validity } from "../../../host/tls/certificate.ts";
import type { TlsConfig } from "../../../host/tls/connection.ts";
import { SysError } from "../../../util/errors.ts";
import type { Prng } from "../../../util/prng.ts";
import { sessionError } from "../../agent/session-log.ts";
import type { Role } from "../../api/objects.ts";
import { RpcError } from "../../errors/rpc-error.ts";
import type { Peer } from "../../manager/api.ts";
import type { Daemon } from "../../process/daemon.ts";
import type { RpcChannel } from "../../rpc/rpc.ts";
import { type Certificate, issue, withRetries } from "./join.ts";

/** Delay before a forced renewal, because the managers may not have applied the role change yet. */
const DELAY_NS = 500_000_000;
/** Initial backoff after a failure, and the factor of its exponential growth. */
const BACKOFF_NS = 5_000_000_000;
const MAX_BACKOFF_NS = 3_600_000_000_000;
/**
 * Retry interval once 80% of the lifetime has passed. A real node retries without a delay; this is the
 * interval at which its agent looks for a manager.
 */
const LATE_RETRY_NS = 8_000_000_000;
const MINUTE_NS = 60_000_000_000;
const EARLIEST = 0.5;
const LATEST = 0.8;

const EXPIRED = "the current TLS certificate is expired, so an attempt to renew it will be made immediately";

/** The node that owns the certificate. */
export interface CertificateHolder {
  readonly daemon: Daemon;
  readonly tls: TlsConfig;
  readonly certificate: Certificate;
  readonly isStopped: boolean;
  /** The manager that the node contacted last. */
  readonly selected: Peer;
  /**
   * Opens a channel to a manager that forwards requests to the leader. `isRemote` bypasses the node's own
   * manager, which may have been demoted.
   */
  dialManager(isRemote: boolean): Coroutine<RpcChannel>;
  /** Fetches the unlock key, as a manager does right after it receives a certificate. */
  unlockKey(certificate: Certificate, isRemote: boolean): Coroutine<void>;
  /** Switches to a new certificate. */
  setCertificate(certificate: Certificate): void;
  /** Applies the role once the certificate matches the role that the managers want. */
  setRole(role: Role): void;
}

export class CertificateRenewer {
  private readonly holder: CertificateHolder;
  private readonly prng: Prng;
  private readonly wakeup = new WaitQueue();
  private isRequested = false;
  /** True from a forced renewal request until the new certificate arrives. */
  private isForced = false;
  /** The role that the new certificate must have, or null for any. */
  private expected: Role | null = null;
  private failures = 0;

  constructor(holder: CertificateHolder, prng: Prng) {
    this.holder = holder;
    this.prng = prng;
  }

  start(): void {
    this.holder.daemon.go(() => this.run());
  }

  /** Wakes the renewal loop so that it notices that the node has stopped. */
  stop(): void {
    this.wakeup.wake();
  }

  /** Forces a renewal. With `role`, retries until the certificate has that role. */
  renew(role: Role | null = null): void {
    this.expected = role ?? this.expected;
    this.isRequested = true;
    this.wakeup.wake();
  }

  private log(level: "info" | "warning" | "error", message: string, more: { error?: string } = {}): void {
    const { nodeId, role } = this.holder.certificate;
    const nodeFields = { "node.id": nodeId, "node.role": `swarm-${role}` };
    this.holder.daemon.log(level, message, { module: "node/tls", ...nodeFields, ...more });
  }

  private *run(): Coroutine<void> {
    const { holder } = this;
    for (;;) {
      yield* this.waitForRenewal();
      if (holder.isStopped) return;
      const certificate = yield* this.requestCertificate();
      if (holder.isStopped) return;
      if (certificate !== null) holder.setCertificate(certificate);
      if (certificate === null || (this.expected ?? certificate.role) !== certificate.role) {
        this.failures++;
        continue;
      }
      this.failures = 0;
      this.isForced = false;
      holder.setRole(certificate.role);
    }
  }

  private *waitForRenewal(): Coroutine<void> {
    const { holder } = this;
    const { sim } = holder.daemon.machine.kernel;
    const dueNs = sim.now + this.nextDelayNs();
    while (!this.isRequested && sim.now < dueNs && !holder.isStopped)
      yield { queues: [this.wakeup], timeoutNs: dueNs - sim.now };
    if (holder.isStopped) return;
    this.log("info", this.isRequested ? "forced certificate renewal" : "renewing certificate");
    if (!this.isRequested) return;
    this.isRequested = false;
    this.isForced = true;
    yield* sleep(DELAY_NS);
  }

  /**
   * Returns the delay until the next attempt. Other managers reject an expired certificate, but a leader can
   * still sign its own.
   */
  private nextDelayNs(): number {
    const { fromNs, untilNs } = validity(this.holder.certificate.credentials.certificate);
    const { now } = this.holder.daemon.machine.kernel.sim;
    const isExpired = untilNs < now;
    if (isExpired) this.log("warning", EXPIRED);
    if (isExpired || this.isForced) {
      const maxNs = this.failures === 0 ? 0 : BACKOFF_NS + BACKOFF_NS * 2 ** (this.failures - 1);
      return Math.floor(this.prng.fraction() * Math.min(maxNs, MAX_BACKOFF_NS));
    }
    const minutes = (part: number): number => Math.floor(((untilNs - fromNs) / MINUTE_NS) * part);
    const at = minutes(EARLIEST) + this.prng.below(Math.max(1, minutes(LATEST) - minutes(EARLIEST)));
    const delayNs = fromNs + at * MINUTE_NS - now;
    return delayNs > 0 ? delayNs : this.failures > 0 ? LATE_RETRY_NS : 0;
  }

  /** Requests a new certificate. Returns null if no manager issued one. */
  private *requestCertificate(): Coroutine<Certificate | null> {
    const { holder } = this;
    const { daemon, tls, certificate } = holder;
    const request = { token: "", availability: "active" } as const;
    try {
      const issued = yield* withRetries(0, (isRepeated) =>
        issue(daemon, () => holder.dialManager(isRepeated), tls, request),
      );
      const next = { ...issued, root: certificate.root };
      if (next.role === "manager") yield* withRetries(0, (isRepeated) => holder.unlockKey(next, isRepeated));
      // The session may have delivered a new root CA in the meantime.
      return { ...issued, root: holder.certificate.root };
    } catch (error) {
      if (!(error instanceof SysError) && !(error instanceof RpcError)) throw error;
      if (!holder.isStopped) {
        const why = sessionError(error, holder.selected.addr, false);
        this.log("error", "failed to renew the certificate", { error: why });
      }
      return null;
    }
  }
}
