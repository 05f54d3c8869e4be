/**
 * Loads /var/lib/docker/swarm when dockerd starts. Users may back up, remove and restore this directory
 * (Docker's administration guide, "Back up the swarm").
 */

import { formatRfc1123, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import type { Machine } from "../../../host/machine.ts";
import { allFromPem, isReadable, readCertificate, validity } from "../../../host/tls/certificate.ts";
import { p256Certificate, parsePrivateKey, parseUserRoot } from "../../../host/tls/given-root.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { unlessThrown } from "../../../util/unless-thrown.ts";
import { parseHostPort } from "../../api/host-port.ts";
import type { RaftDisk } from "../../manager/manager.ts";
import { decrypted, isEncrypted } from "../../rpc/key-file.ts";
import type { Certificate } from "../cluster/join.ts";
import {
  CERTIFICATE,
  type InitOptions,
  isOpen,
  KEY,
  LOG,
  NO_INIT_OPTIONS,
  newDisk,
  PEERS,
  passwordOf,
  ROOT,
  STATE,
  STATE_DIR,
  type StateDir,
  type SwarmDisk,
} from "./disk.ts";
import { currentAddresses, NO_ADDRESSES, type StartConfig } from "./node-addresses.ts";
import { deserialize } from "./serialize.ts";
import { emptyDirectory } from "./write.ts";

const BAD_LOG = "can't initialize raft node: irreparable WAL error: unexpected EOF";

type State = StartConfig & Partial<InitOptions> & { readonly JoinInProgress?: boolean };

const unreadable = (what: string): NotModelledError =>
  new NotModelledError(`starting dockerd when ${what}; fix the file or remove ${STATE_DIR}`);

/**
 * Reads the state directory. Returns null if the node is in no swarm, which includes a missing certificate
 * (utils.go loadPersistentState). `before` is the previous daemon's state. Throws NotModelledError where a
 * real dockerd would exit or generate a new root CA.
 */
export function readStateDir(machine: Machine, before: StateDir | null = null): StateDir | null {
  const { files } = machine;
  const [state, chain, key, log] = [STATE, CERTIFICATE, KEY, LOG].map((name) => files.get(name));
  if (state === undefined) return null;
  if (chain === undefined) {
    emptyDirectory(files);
    return null;
  }
  const config = parseOrNull<State>(state);
  if (config === null || !hasStringAddresses(config)) throw unreadable(`${STATE} is malformed`);
  if (key === undefined) throw unreadable(`${KEY} is missing`);
  const addresses = currentAddresses(config, before?.addresses ?? NO_ADDRESSES, machine);
  const identity = identityOf(chain, files.get(ROOT) ?? "");
  const raft = log === undefined ? null : parseOrNull<RaftDisk>(log);
  if (log !== undefined && raft === null) return { addresses, reason: BAD_LOG };
  const hadLog = isOpen(before) && before.raft !== null && before.certificate.nodeId === identity.nodeId;
  if (hadLog && raft === null && before.remotes.length === 1)
    throw unreadable(`the only manager's ${LOG} is missing`);
  const remotes = remotesIn(files.get(PEERS) ?? "");
  const diskWith = (plain: string, unlockKey: string): SwarmDisk | null => {
    const own = parseUserRoot(chain, plain);
    if (own === null) return null;
    const crossSigned = allFromPem(chain).at(1);
    const credentials = crossSigned === undefined ? own : { ...own, crossSigned };
    const { DefaultAddressPool, SubnetSize, DataPathPort } = { ...NO_INIT_OPTIONS, ...config };
    const initOptions = { DefaultAddressPool, SubnetSize, DataPathPort };
    const disk = newDisk({ ...identity, credentials }, addresses, initOptions, config.RemoteAddr);
    if (remotes !== null) disk.remotes = remotes;
    return { ...disk, isJoining: config.JoinInProgress === true, raft, unlockKey };
  };
  if (!isEncrypted(key)) return diskWith(key, "") ?? { addresses, reason: keyError(key) };
  return { addresses, open: (unlockKey) => diskWith(decrypted(key, passwordOf(unlockKey)) ?? "", unlockKey) };
}

/**
 * Reads a backup that was restored while dockerd ran outside a swarm, for `docker swarm init
 * --force-new-cluster`. Returns null if there is none. Throws NotModelledError for any other command, or if
 * the backup is unusable.
 */
export function readBackup(machine: Machine, isForced: boolean): SwarmDisk | null {
  const disk = readStateDir(machine);
  if (disk === null) return null;
  if (
    isForced &&
    isOpen(disk) &&
    disk.raft !== null &&
    expiryError(disk.certificate, machine.kernel.sim.now) === null
  )
    return disk;
  throw new NotModelledError(`this command with files copied into ${STATE_DIR}; restart docker first`);
}

/** Returns the node ID and role from a certificate chain, and the trusted root. */
function identityOf(chain: string, rootText: string): Omit<Certificate, "credentials"> {
  const root = p256Certificate(rootText);
  if (root === null || !isReadable(root)) throw unreadable(`${ROOT} is not a swarm root certificate`);
  const own = p256Certificate(chain);
  const subject = own === null || !allFromPem(chain).every(isReadable) ? null : readCertificate(own).subject;
  const role = (["manager", "worker"] as const).find((one) => subject?.unit === `swarm-${one}`);
  if (role === undefined) throw unreadable(`${CERTIFICATE} is not a node certificate`);
  return { nodeId: subject!.name, role, root };
}

const hasStringAddresses = (config: State): boolean =>
  Object.entries(config).every(([key, value]) => !key.endsWith("Addr") || typeof value === "string");

/** Returns the `address:port` of each manager in state.json, or null if the file holds no list. */
function remotesIn(text: string): string[] | null {
  const peers = parseOrNull<readonly ({ readonly addr?: unknown } | null)[]>(text);
  if (!Array.isArray(peers)) return null;
  const remotes = peers.map((peer) => String(peer?.addr));
  if (remotes.every((addr) => parseHostPort(addr) !== null)) return remotes;
  throw unreadable(`${PEERS} lists a manager without a valid address such as 10.0.0.1:2377`);
}

/** Returns the error of Go's tls.X509KeyPair for an unusable key. */
function keyError(key: string): string {
  if (!key.includes("-----BEGIN")) return "invalid PEM-encoded private key";
  const why =
    parsePrivateKey(key) === null ? "failed to parse private key" : "private key does not match public key";
  return `error while loading TLS certificate in ${CERTIFICATE}: tls: ${why}`;
}

/** Parses a state file. Returns null if it is malformed. */
function parseOrNull<T extends object>(text: string): T | null {
  return unlessThrown(SyntaxError, () => deserialize(text) as T, null);
}

/**
 * Returns the startup error for an expired node certificate (swarmkit ca/certificates.go ValidateCertChain),
 * or null if it has not expired.
 */
export function expiryError({ nodeId, credentials }: Certificate, nowNs: number): string | null {
  const { untilNs } = validity(credentials.certificate);
  if (nowNs <= untilNs) return null;
  const [until, now] = [untilNs, nowNs].map((ns) => formatRfc1123(wallTimeAt(ns)).replace("GMT", "UTC"));
  return (
    "error while loading TLS certificate in /var/lib/docker/swarm/certificates/swarm-node.crt: " +
    `certificate (1 - ${nodeId}) not valid after ${until}, and it is currently ${now}: ` +
    "x509: certificate has expired or is not yet valid: "
  );
}
