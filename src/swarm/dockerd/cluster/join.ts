/**
 * Obtains a node certificate to join a swarm (swarmkit ca/certificates.go, node/node.go): fetches the root
 * certificate from a manager, verifies it against the join token, and requests a certificate.
 */

import { formatIpPort } from "../../../engine/wire/ip-address.ts";
import { type Coroutine, sleep } from "../../../host/process.ts";
import { allFromPem, type Credentials, fromPem, pem } from "../../../host/tls/certificate.ts";
import type { TlsConfig } from "../../../host/tls/connection.ts";
import { newKeyPair } from "../../../host/tls/keys.ts";
import { SysError } from "../../../util/errors.ts";
import type { Availability, Role } from "../../api/objects.ts";
import { fingerprint, matchesDigest } from "../../api/root-digest.ts";
import { callError } from "../../errors/dial-errors.ts";
import { DockerError } from "../../errors/docker-error.ts";
import { RpcError } from "../../errors/rpc-error.ts";
import { CERTIFICATE_STATUS, GET_ROOT_CA, ISSUE_CERTIFICATE, UNLOCK_KEY } from "../../manager/api.ts";
import type { Daemon } from "../../process/daemon.ts";
import { certificateRequest } from "../../rpc/certificates.ts";
import { callRpc, type RpcChannel } from "../../rpc/rpc.ts";
import { dialRpc, type Target } from "../../rpc/secure-channel.ts";

const TRIES = 5;
const CALL_TIMEOUT_NS = 5_000_000_000;
const RETRY_NS = 2_000_000_000;
/** Base of the randomized, growing backoff between polls for a certificate that is not signed yet. */
const STATUS_BACKOFF_NS = 1_000_000_000;
const MAX_BACKOFF_NS = 30_000_000_000;
const RECONNECT_NS = 1_000_000;
/** CPU time to generate a key and a certificate signing request. */
const KEY_NS = 301_752;

/** A node's identity in the swarm and its credentials. */
export interface Certificate {
  readonly nodeId: string;
  readonly role: Role;
  readonly credentials: Credentials;
  /** The swarm's root certificate. */
  readonly root: Uint8Array;
}

export interface JoinRequest {
  /** Address of the manager (int32). */
  readonly remote: number;
  readonly port: number;
  readonly token: string;
  readonly availability: Availability;
}

/**
 * Obtains the node's certificate. `tls` has no certificate or root yet. Throws DockerError with the message
 * of `docker swarm join`.
 */
export function* obtainCertificate(
  daemon: Daemon,
  tls: TlsConfig,
  request: JoinRequest,
): Coroutine<Certificate> {
  try {
    const root = yield* withRetries(RETRY_NS, () => fetchRoot(daemon, tls, request));
    const trusting = { ...tls, root };
    const dialCa = () => reach(daemon, trusting, managerOf(request, "swarm-ca"));
    const issued = yield* withRetries(RETRY_NS, () => issue(daemon, dialCa, trusting, request));
    if (issued.role === "manager")
      yield* withRetries(RETRY_NS, () =>
        fetchUnlockKey(
          daemon,
          { ...trusting, credentials: issued.credentials },
          managerOf(request, "swarm-ca"),
        ),
      );
    return { ...issued, root };
  } catch (error) {
    const failure = error instanceof SysError ? callError(error, "", true) : error;
    throw failure instanceof RpcError ? new DockerError(failure.message) : failure;
  }
}

/**
 * Tries up to five times, because the manager may have been demoted or a leader election may be in progress.
 */
export function* withRetries<T>(pauseNs: number, attempt: (isRetry: boolean) => Coroutine<T>): Coroutine<T> {
  for (let i = 1; ; i++) {
    let failure: unknown;
    try {
      return yield* attempt(i > 1);
    } catch (error) {
      if (!(error instanceof SysError || error instanceof RpcError || error instanceof DockerError))
        throw error;
      failure = error;
    }
    yield* sleep(pauseNs);
    if (i === TRIES) throw failure;
  }
}

/**
 * Dials a manager. After EHOSTUNREACH, gRPC redials once before it notices the cancellation, which keeps ARP
 * resolution going.
 */
function* dial(daemon: Daemon, tls: TlsConfig, target: Target): Coroutine<RpcChannel> {
  try {
    return yield* dialRpc(daemon, tls, target, CALL_TIMEOUT_NS);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    if (error.code === "EHOSTUNREACH")
      daemon.go(function* () {
        yield* dialRpc(daemon, tls, target, RECONNECT_NS);
      });
    throw callError(error, addressOf(target), false);
  }
}

/**
 * Fetches the root certificate from an unauthenticated peer and verifies it against the token, if there is
 * one.
 */
function* fetchRoot(daemon: Daemon, tls: TlsConfig, request: JoinRequest): Coroutine<Uint8Array> {
  const channel = yield* dial(daemon, tls, managerOf(request, ""));
  try {
    const response = yield* callRpc(daemon, channel, GET_ROOT_CA, null, CALL_TIMEOUT_NS);
    const root = fromPem(response.certificate);
    const [, , digest] = request.token.split("-");
    if (request.token !== "" && !matchesDigest(root, digest))
      throw new DockerError(`remote CA does not match fingerprint. Expected: ${fingerprint(digest)}`);
    return root;
  } finally {
    channel.close();
  }
}

/**
 * Generates a key and has it certified (GetRemoteSignedCertificate). If the connection fails after the
 * request was accepted, calls `dial` again, and the leader at that time signs the certificate.
 */
export function* issue(
  daemon: Daemon,
  dial: () => Coroutine<RpcChannel>,
  { prng, cache }: TlsConfig,
  { token, availability }: Pick<JoinRequest, "token" | "availability">,
): Coroutine<Omit<Certificate, "root">> {
  let channel: RpcChannel | null = yield* dial();
  try {
    const key = newKeyPair(prng);
    yield* sleep(KEY_NS);
    const csr = pem("CERTIFICATE REQUEST", certificateRequest(key, cache));
    const request = { csr, token, availability };
    const { nodeId } = yield* callRpc(daemon, channel, ISSUE_CERTIFICATE, request, CALL_TIMEOUT_NS);
    for (
      let maxNs = 2 * STATUS_BACKOFF_NS;
      ;
      maxNs = Math.min(2 * maxNs - STATUS_BACKOFF_NS, MAX_BACKOFF_NS)
    ) {
      try {
        channel ??= yield* dial();
        const issued = yield* callRpc(daemon, channel, CERTIFICATE_STATUS, { nodeId }, CALL_TIMEOUT_NS);
        const [certificate, crossSigned] = allFromPem(issued.certificate);
        // If an abandoned request has overwritten this one, SwarmKit asks for the status forever.
        if (issued.csr === csr)
          return { nodeId, role: issued.role, credentials: { key, certificate, crossSigned } };
      } catch (error) {
        if (!(error instanceof SysError) && !(error instanceof RpcError)) throw error;
        if (!(error instanceof SysError) || error.code !== "ETIMEDOUT") {
          channel?.close();
          channel = null;
        }
      }
      yield* sleep(Math.floor(prng.fraction() * maxNs));
    }
  } finally {
    channel?.close();
  }
}

/**
 * Fetches the unlock key. Managers encrypt their state and do this as soon as they have a certificate
 * (swarmkit ca/certificates.go getKEKUpdate).
 */
export function* fetchUnlockKey(
  daemon: Daemon,
  tls: TlsConfig,
  manager: Omit<Target, "serverName">,
): Coroutine<void> {
  const channel = yield* reach(daemon, tls, { ...manager, serverName: "swarm-ca" });
  try {
    yield* callRpc(daemon, channel, UNLOCK_KEY, null, CALL_TIMEOUT_NS);
  } finally {
    channel.close();
  }
}

const managerOf = ({ remote, port }: JoinRequest, serverName: Target["serverName"]): Target => ({
  addr: remote,
  port,
  serverName,
});

const addressOf = ({ addr, port }: Pick<Target, "addr" | "port">): string => formatIpPort(addr, port);

/** Dials a manager. Throws RpcError if it is unreachable. */
function* reach(daemon: Daemon, tls: TlsConfig, manager: Target): Coroutine<RpcChannel> {
  try {
    return yield* dialRpc(daemon, tls, manager, CALL_TIMEOUT_NS);
  } catch (error) {
    throw error instanceof SysError ? callError(error, addressOf(manager), false) : error;
  }
}
