/**
 * /var/lib/docker/swarm, which people copy away, remove and put back (Docker's guide for administrators, "Back up the swarm").
 * An engine reads it when it begins, and from then on only writes.
 */

import type { DatedFiles, FileKeeper } from "../../host/dated-files.ts";
import { ownersOf } from "../../host/file-owners.ts";
import type { Machine } from "../../host/machine.ts";
import { NotModelledError } from "../../util/errors.ts";
import { utf8Decode, utf8Encode } from "../../util/utf8.ts";
import { formatIp4 } from "../../wire/address.ts";
import type { Certificate } from "../join.ts";
import type { Peer } from "../manager/api.ts";
import type { Manager, RaftDisk } from "../manager/manager.ts";
import { type Credentials, DATED_BACK_NS, fromPem, pem, validity } from "../wire/tls/certificate.ts";
import { dataOfText, textOfData } from "./disk-text.ts";
import {
  addressesNow,
  type JoinAddresses,
  NOWHERE,
  type StartConfig,
  startConfig,
} from "./node-addresses.ts";

export const FOLDER = "/var/lib/docker/swarm/";
const CERTIFICATE = `${FOLDER}certificates/swarm-node.crt`;
const KEY = `${FOLDER}certificates/swarm-node.key`;
const ROOT = `${FOLDER}certificates/swarm-root-ca.crt`;
const STATE = `${FOLDER}docker-state.json`;
const PEERS = `${FOLDER}state.json`;
const RAFT = `${FOLDER}raft/`;
const LOG = `${RAFT}wal-v3-encrypted/0000000000000000-0000000000000000.wal`;

const BAD_KEY = "tls: failed to parse private key";
const BAD_LOG = "can't initialize raft node: irreparable WAL error: unexpected EOF";

/** What a node keeps in /var/lib/docker/swarm. */
export interface SwarmDisk {
  certificate: Certificate;
  addresses: JoinAddresses;
  /** `address:port` of the managers that it knows. */
  remotes: readonly string[];
  /** The one that it was told to join by; "": it began the swarm. */
  joinAddr: string;
  /** It has not been one of the swarm since it last set out to join. */
  isJoining: boolean;
  vxlanUdpPort: number;
  raft: RaftDisk | null;
  /** What the raft log is encrypted with; "" when anybody may read it. */
  unlockKey: string;
}

/** What lies in the file of the key, in a form of the lab's own. */
type KeyFile = Omit<SwarmDisk, "raft"> & { readonly hadLog: boolean };

/** Of a new node; `joinAddr`: see SwarmDisk. */
export function newDisk(
  certificate: Certificate,
  addresses: JoinAddresses,
  vxlanUdpPort: number,
  joinAddr = "",
): SwarmDisk {
  const remotes = [joinAddr || `${formatIp4(addresses.advertise)}:${addresses.port}`];
  const isJoining = joinAddr !== "";
  return { certificate, addresses, remotes, joinAddr, isJoining, vxlanUdpPort, raft: null, unlockKey: "" };
}

/** Why what somebody has made of the folder cannot be read. */
export class DamagedFolder {
  readonly reason: string;
  readonly addresses: JoinAddresses;

  constructor(reason: string, addresses: JoinAddresses) {
    this.reason = reason;
    this.addresses = addresses;
  }
}

/** Whose folder it is. */
export interface FolderOwner {
  /** Null: it is part of no swarm. */
  readonly disk: SwarmDisk | DamagedFolder | null;
  /** Null: none has been started with that disk. */
  readonly node: {
    readonly manager: Manager | null;
    readonly managers: readonly Peer[];
    readonly isStopped: boolean;
  } | null;
}

/** The key that a node's files are locked with while it has this manager; "": none. */
export const lockOf = (manager: Manager | null): string => manager?.replica.cluster?.unlockKey ?? "";

/** From now on the folder shows what `owner` has, in place of the engine before. */
export function keepFolder(files: DatedFiles, owner: FolderOwner): void {
  files.keeper?.update(files);
  files.keeper = new FolderKeeper(owner);
}

/** Writes all files when the node begins and when it gets or loses a log. What a user does to them in between stays. */
class FolderKeeper implements FileKeeper {
  private readonly owner: FolderOwner;
  /** What the files are of; undefined: nobody has looked yet. */
  private disk: FolderOwner["disk"] | undefined;
  private raft: RaftDisk | null = null;

  constructor(owner: FolderOwner) {
    this.owner = owner;
  }

  update(files: DatedFiles): void {
    const { disk } = this.owner;
    const isWhole = disk !== null && !(disk instanceof DamagedFolder);
    const raft = isWhole ? disk.raft : null;
    const before = this.disk;
    if (disk === before && raft === this.raft) return;
    this.disk = disk;
    this.raft = raft;
    if (isWhole) this.write(files, disk);
    else if (disk === null && before !== undefined) removeBelow(files, FOLDER);
    files.set(FOLDER, "");
  }

  private write(files: DatedFiles, disk: SwarmDisk): void {
    const { raft } = disk;
    const issuedNs = validity(disk.certificate.credentials.certificate).fromNs + DATED_BACK_NS;
    const tell = (name: string, mode: number, text: () => string): void => {
      files.tell(name, text);
      files.date(name, issuedNs);
      ownersOf(files).set(name, { uid: "0", gid: "0", mode });
    };
    tell(CERTIFICATE, 0o644, () => chainText(disk.certificate.credentials));
    tell(KEY, 0o600, () => this.keyText(disk));
    tell(ROOT, 0o644, () => pem("CERTIFICATE", disk.certificate.root));
    tell(STATE, 0o600, () => stateText(disk));
    tell(PEERS, 0o600, () => this.peersText(disk));
    tell(`${FOLDER}worker/tasks.db`, 0o644, () => "");
    removeBelow(files, RAFT);
    if (raft === null) return;
    files.set(`${RAFT}snap-v3-encrypted/`, "");
    tell(LOG, 0o600, () => textOfData(raft));
  }

  private keyText(disk: SwarmDisk): string {
    const { node } = this.owner;
    const unlockKey = node === null || node.isStopped ? disk.unlockKey : lockOf(node.manager);
    const { raft, ...rest } = disk;
    const kept: KeyFile = { ...rest, unlockKey, hadLog: raft !== null };
    return pem("EC PRIVATE KEY", utf8Encode(textOfData(kept)));
  }

  private peersText({ remotes }: SwarmDisk): string {
    const known = this.owner.node?.managers ?? [];
    const idOf = (addr: string) => known.find((peer) => peer.addr === addr)?.nodeId || undefined;
    return JSON.stringify(remotes.map((addr) => ({ node_id: idOf(addr), addr })));
  }
}

const chainText = ({ certificate, crossSigned }: Credentials): string =>
  pem("CERTIFICATE", certificate) + (crossSigned === undefined ? "" : pem("CERTIFICATE", crossSigned));

const stateText = ({ addresses, joinAddr, vxlanUdpPort, isJoining }: SwarmDisk): string =>
  JSON.stringify({
    ...startConfig(addresses, joinAddr),
    DataPathPort: vxlanUdpPort,
    JoinInProgress: isJoining,
  });

function removeBelow(files: DatedFiles, folder: string): void {
  for (const name of [...files.keys()]) if (name.startsWith(folder)) files.delete(name);
}

/** What an engine that begins finds; null: it is part of no swarm, as one without a certificate (utils.go loadPersistentState). */
export function readFolder(machine: Machine): SwarmDisk | DamagedFolder | null {
  const { files } = machine;
  const [key, state, log] = [KEY, STATE, LOG].map((name) => files.get(name));
  if (state === undefined) return null;
  if (!files.has(CERTIFICATE)) {
    removeBelow(files, FOLDER);
    files.set(FOLDER, "");
    return null;
  }
  if (key === undefined)
    throw new NotModelledError(
      `dockerd that makes itself a new root because ${KEY} is missing; put it back, or remove the folder`,
    );
  const config = dataOf<StartConfig>(state);
  if (config === null) throw new NotModelledError(`dockerd that ends because ${STATE} is no JSON`);
  const damaged = (why: string) => new DamagedFolder(why, addressesNow(config, NOWHERE, machine));
  if (!key.includes("-----BEGIN")) return damaged("invalid PEM-encoded private key");
  const node = dataOf<KeyFile>(utf8Decode(fromPem(key)));
  if (node === null) return damaged(`error while loading TLS certificate in ${CERTIFICATE}: ${BAD_KEY}`);
  const raft = log === undefined ? null : dataOf<RaftDisk>(log);
  if (log !== undefined && raft === null) return damaged(BAD_LOG);
  const peers = dataOf<readonly { readonly addr: string }[]>(files.get(PEERS) ?? "");
  const remotes = peers?.map(({ addr }) => addr) ?? node.remotes;
  const { hadLog, ...rest } = node;
  const own = `${formatIp4(node.addresses.advertise)}:${node.addresses.port}`;
  if (hadLog && raft === null && remotes.every((addr) => addr === own))
    throw new NotModelledError(
      `the only manager, that begins an empty swarm because ${RAFT} is missing; put it back, or remove the folder`,
    );
  return { ...rest, remotes, addresses: addressesNow(config, node.addresses, machine), raft };
}

/** Null: it is no text of ours. */
function dataOf<T extends object>(text: string): T | null {
  try {
    return dataOfText(text) as T;
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}
