/**
 * Swarm membership of a dockerd, as `docker swarm` controls it (daemon/cluster/cluster.go, swarm.go): init,
 * join, leave, unlock and access to the control API.
 */

import { formatIpPort } from "../../../engine/wire/ip-address.ts";
import { type Coroutine, KilledError, type Process, sleep } from "../../../host/process.ts";
import type { TlsConfig } from "../../../host/tls/connection.ts";
import { newKeyPair } from "../../../host/tls/keys.ts";
import type { Prng } from "../../../util/prng.ts";
import type { Availability, Role } from "../../api/objects.ts";
import { DockerError } from "../../errors/docker-error.ts";
import { RpcError } from "../../errors/rpc-error.ts";
import { type LogRequest, SUBSCRIBE_LOGS } from "../../manager/api.ts";
import { type ClusterOptions, DEFAULT_SETTINGS, newCluster } from "../../manager/cluster-object.ts";
import { type ControlApi, controlApi } from "../../manager/control-api.ts";
import { REQUEST_TIMEOUT_NS, randomRaftId } from "../../manager/leader-service.ts";
import { ListenError } from "../../manager/manager-port.ts";
import { managerAt } from "../../manager/raft-transport.ts";
import { swarmConflict } from "../../process/daemon-config.ts";
import { newId } from "../../random/ids.ts";
import { SwarmRandom } from "../../random/streams.ts";
import { issueCertificate } from "../../rpc/certificates.ts";
import type { ClientCall, LocalChannel, Reply } from "../../rpc/rpc.ts";
import { clearSwarmNetworks } from "../container/standalone-container.ts";
import { runWithDeadline } from "../deadline.ts";
import type { Dockerd } from "../dockerd.ts";
import {
  type DamagedStateDir,
  initOptionsOf,
  isOpen,
  type LockedStateDir,
  NO_INIT_OPTIONS,
  newDisk,
  type StateDir,
  type SwarmDisk,
} from "../state-dir/disk.ts";
import {
  currentAddresses,
  type JoinAddresses,
  sourceAddressFor,
  startConfig,
} from "../state-dir/node-addresses.ts";
import { expiryError, readBackup, readStateDir } from "../state-dir/read.ts";
import { type StateDirOwner, syncStateDir } from "../state-dir/write.ts";
import { type Certificate, type JoinRequest, obtainCertificate } from "./join.ts";
import { callLocally } from "./local-call.ts";
import { logExit, watchStart } from "./start-log.ts";
import {
  ALREADY_MEMBER,
  BEING_PREPARED,
  CLOSING,
  INACTIVE_LEAVE_ERROR,
  JOIN_TIMEOUT,
  LOCKED,
  LOCKED_LEAVE_ERROR,
  leaveError,
  NO_SWARM,
  NOT_MANAGER,
  NOT_PART,
} from "./swarm-errors.ts";
import { SwarmNode } from "./swarm-node.ts";

/**
 * Time from receiving the certificate to the first dispatcher call, in which the node sets up its manager and
 * agent.
 */
const CERTIFIED_NS = 240_000_000;
/** Timeout for counting the managers (cluster.go managerStats). */
const COUNT_TIMEOUT_NS = 5_000_000_000;
/** Timeout of `docker swarm join` (swarmConnectTimeout). */
const JOIN_TIMEOUT_NS = 20_000_000_000;
const KEY = /^SWMKEY-1-[A-Za-z0-9+/]*$/;

interface Joining {
  readonly request: JoinRequest;
  readonly addresses: JoinAddresses;
  /** The coroutine that continues the join in the background. */
  readonly process: Process | null;
  /** The error that ended the join, or "" while it is in progress. */
  error: string;
}

export class Membership implements StateDirOwner {
  /** The swarm node, or null if dockerd is not in a swarm. */
  node: SwarmNode | null = null;
  /** The encrypted state of an autolocked manager that has not been unlocked since startup. */
  locked: LockedStateDir | null = null;
  /** The state from which the node failed to start, and the error. */
  failed: { readonly disk: SwarmDisk | DamagedStateDir; readonly error: string } | null = null;
  /** It started without a route to its manager, from which the real daemon takes its local address. */
  lackedRoute = false;
  /**
   * State for `--force-new-cluster` while no node runs: left by a failed attempt, or restored from a backup.
   */
  former: SwarmDisk | null = null;
  /** Number of times gossip has been started. Each start uses a new node name. */
  gossipStarts = 0;
  /** A join that is in progress, or that failed after the client stopped waiting. */
  joining: Joining | null = null;
  /** Deadline until which the docker client waits for the node to become ready. */
  private joinDeadlineNs = 0;
  /** Deadline until which a starting dockerd delays API requests while the node is not ready. */
  private startDeadlineNs = 0;
  private readonly dockerd: Dockerd;
  private readonly secrets: Prng;

  constructor(dockerd: Dockerd) {
    this.dockerd = dockerd;
    this.secrets = dockerd.prng.stream("tls");
    syncStateDir(dockerd.machine.files, this);
  }

  /**
   * Returns the TLS configuration for outgoing and incoming connections. `certificate` is null before one is
   * issued.
   */
  tls(certificate: Pick<Certificate, "credentials" | "root"> | null): TlsConfig {
    const { credentials = null, root = null } = certificate ?? {};
    const { fabric, sim } = this.dockerd;
    return {
      prng: this.secrets,
      credentials,
      root,
      now: () => sim.now,
      keyLog: fabric.secrets.tls,
      cache: fabric.codecCache,
      cipherSwitch: this.dockerd.machine.kernel.pool,
    };
  }

  get role(): Role | null {
    if (this.node === null) return null;
    return this.node.manager?.hasJoinedRaft ? "manager" : "worker";
  }

  /** Returns the control API. Throws DockerError if this node is not a working manager. */
  control(timeoutNs = REQUEST_TIMEOUT_NS): ControlApi {
    const { channel } = this;
    const { daemon } = this.dockerd;
    return controlApi((method, args) => callLocally(daemon, channel, method, args, timeoutNs));
  }

  /** The channel to the local manager. Throws DockerError if there is none. */
  private get channel(): LocalChannel {
    if (this.locked !== null) throw new DockerError(LOCKED);
    if (this.node === null) throw new DockerError(this.joining?.error === "" ? NOT_MANAGER : NO_SWARM);
    if (this.node.isStopped) throw CLOSING;
    if (this.node.supervisor.exit !== null) throw new DockerError(NO_SWARM);
    const { control, manager } = this.node;
    if (control === null) throw new DockerError(NOT_MANAGER);
    if (manager?.hasJoinedRaft === false) throw new DockerError(BEING_PREPARED);
    return control;
  }

  /** Subscribes to task logs. `onReply` receives each reply until the call is cancelled. */
  readLogs(request: LogRequest, onReply: (reply: Reply) => void): ClientCall {
    return this.channel.open(SUBSCRIBE_LOGS, request, onReply);
  }

  /** True if dockerd is not in a swarm in any state, including locked, failed and joining. */
  get isFree(): boolean {
    return [this.node, this.locked, this.failed, this.joining].every((one) => one === null);
  }

  checkFree(): void {
    if (!this.isFree) throw new DockerError(ALREADY_MEMBER);
  }

  private checkConfig(): void {
    this.dockerd.daemon.ignored.get("live-restore")?.meetings.meetAlways();
    const conflict = swarmConflict(this.dockerd.daemon.config);
    if (conflict !== null) throw new DockerError(conflict);
  }

  /**
   * Loads a backup that the user copied into the state directory of a node outside any swarm. Throws like
   * `readBackup`.
   */
  findBackup(isForced: boolean): void {
    if (this.isFree) this.former ??= readBackup(this.dockerd.machine, isForced);
  }

  /** Implements `docker swarm init`: creates a swarm with this node as its leader. */
  init(addresses: JoinAddresses, options: ClusterOptions, availability: Availability): SwarmNode {
    this.checkFree();
    this.checkConfig();
    this.former = null;
    const { dockerd } = this;
    const { fabric, sim } = dockerd;
    const random = new SwarmRandom(fabric.prng.stream(`cluster/${dockerd.machine.name}/${sim.now}`));
    const cluster = newCluster(random, options, sim.now);
    fabric.addRandom(cluster.id, random);
    const nodeId = newId(random.prng);
    const key = newKeyPair(this.secrets);
    const subject = { organization: cluster.id, unit: "swarm-manager", name: nodeId };
    const { root } = cluster;
    const certificate = issueCertificate(
      root,
      subject,
      key.public,
      this.secrets,
      sim.now,
      DEFAULT_SETTINGS.certExpiryNs,
      fabric.codecCache,
    );
    const credentials = { key, certificate };
    const own: Certificate = { nodeId, role: "manager", credentials, root: root.certificate };
    const node = new SwarmNode(dockerd, newDisk(own, addresses, initOptionsOf(options)));
    this.node = node;
    try {
      node.bootstrap(cluster, randomRaftId(random.stream("raft")), availability);
    } catch (error) {
      this.node = null;
      throw error instanceof ListenError ? new DockerError(error.reason) : error;
    }
    node.enter([]);
    return node;
  }

  /**
   * Stops the manager. `docker swarm init --force-new-cluster` does this first, even if its other arguments
   * are invalid.
   */
  stopManager(): void {
    if (this.former === null && this.node?.manager?.hasJoinedRaft !== true)
      throw new DockerError(NOT_MANAGER);
    this.node?.shutDown();
  }

  /** Restarts the stopped manager as a single-member cluster with its existing state. */
  *forceNew(addresses: JoinAddresses, options: ClusterOptions): Coroutine<SwarmNode> {
    this.checkConfig();
    const before = (this.node?.disk ?? this.former)!;
    clearSwarmNetworks(this.dockerd, false);
    yield* this.dockerd.controller.closeAgent();
    this.node = null;
    const remotes = [formatIpPort(addresses.advertise, addresses.port)];
    const disk: SwarmDisk = {
      ...before,
      addresses,
      initOptions: initOptionsOf(options),
      remotes,
      joinAddr: "",
      isJoining: false,
    };
    const next = new SwarmNode(this.dockerd, disk);
    this.former = disk;
    // The new node gets no unlock key, and the daemon forgets it until its next start (swarm.go Init).
    if (disk.unlockKey !== "") throw new DockerError(LOCKED);
    try {
      next.forceNewCluster();
    } catch (error) {
      throw error instanceof ListenError ? new DockerError(error.reason) : error;
    }
    this.former = null;
    this.node = next;
    next.enter([]);
    this.joinDeadlineNs = this.dockerd.sim.now + JOIN_TIMEOUT_NS;
    yield* this.ready();
    return next;
  }

  /** Removes the swarm networks of a stopped node. */
  private *removeSwarmNetworks(hasLeft = false): Coroutine<void> {
    clearSwarmNetworks(this.dockerd, hasLeft);
    yield* this.dockerd.controller.leaveSwarm();
    this.node = null;
  }

  /**
   * Implements `docker swarm join` over the emulated network, with Docker's errors for an unreachable
   * manager.
   */
  *join(request: JoinRequest, addresses: JoinAddresses): Coroutine<void> {
    this.checkFree();
    this.checkConfig();
    this.former = null;
    const { sim } = this.dockerd;
    this.joining = { request, addresses, process: null, error: "" };
    this.joinDeadlineNs = sim.now + JOIN_TIMEOUT_NS;
    const onTimeout = (rest: Coroutine<void>): void => this.continueJoin(request, addresses, rest);
    try {
      if (yield* runWithDeadline(sim, this.joinDeadlineNs, this.enter(request, addresses), onTimeout)) return;
    } catch (error) {
      if (!(error instanceof KilledError)) this.joining = null;
      throw error;
    }
    throw new DockerError(JOIN_TIMEOUT);
  }

  /** Continues the join in the background after the client has stopped waiting. */
  private continueJoin(request: JoinRequest, addresses: JoinAddresses, rest: Coroutine<void>): void {
    if (this.dockerd.halted) return;
    const process = this.dockerd.daemon.go(() => this.enterLater(rest));
    this.joining = { request, addresses, process, error: "" };
  }

  private *enterLater(rest: Coroutine<void>): Coroutine<void> {
    try {
      yield* rest;
    } catch (error) {
      if (!(error instanceof DockerError) || this.joining === null) throw error;
      this.joining.error = error.message;
      logExit(this.dockerd.daemon, error.message, false);
    }
  }

  /**
   * Waits until the joined node is ready. A manager that cannot join Raft is stopped, and the error is
   * thrown.
   */
  *ready(): Coroutine<void> {
    const { node } = this;
    if (node === null || (yield* node.registered(this.joinDeadlineNs))) return;
    const { exit } = node.supervisor;
    if (exit === null) throw new DockerError(JOIN_TIMEOUT);
    node.shutDown();
    yield* this.removeSwarmNetworks();
    throw new DockerError(exit);
  }

  /** Implements `docker swarm leave`. */
  *leave(force: boolean): Coroutine<void> {
    const { node } = this;
    if (this.joining !== null) {
      this.joining.process?.kill(9);
      this.joining = null;
      return;
    }
    if (this.locked !== null && force) {
      this.locked = null;
      return;
    }
    if (this.locked !== null) throw new DockerError(LOCKED_LEAVE_ERROR);
    if (this.failed !== null) {
      this.failed = null;
      return;
    }
    if (node === null) throw new DockerError(NOT_PART);
    if (node.manager !== null && !force)
      throw new DockerError(
        node.manager.hasJoinedRaft
          ? leaveError(yield* countManagers(this.control(COUNT_TIMEOUT_NS)))
          : INACTIVE_LEAVE_ERROR,
      );
    node.shutDown();
    this.dockerd.dropTasks();
    yield* this.removeSwarmNetworks(true);
  }

  /** Shuts down gracefully, as when the docker service stops. */
  shutDown(): void {
    this.joining?.process?.kill(9);
    this.node?.shutDown();
  }

  /** Stops without notifying other nodes, as on a power failure. */
  halt(): void {
    this.node?.halt();
  }

  get disk(): StateDir | null {
    return this.locked ?? this.node?.disk ?? this.failed?.disk ?? this.former;
  }

  /** Restores the membership from the state directory. */
  restore(before: Membership): void {
    const { daemon, machine, sim } = this.dockerd;
    const disk = readStateDir(machine, before.disk);
    this.startDeadlineNs = sim.now + JOIN_TIMEOUT_NS;
    if (disk !== null && "reason" in disk) this.fail(disk, disk.reason);
    else if (isOpen(disk)) {
      this.resume(disk);
      const { node, startDeadlineNs: startDueNs } = this;
      if (node !== null) daemon.go(() => watchStart(node, startDueNs));
    } else if (disk !== null) {
      this.locked = disk;
      logExit(daemon, LOCKED, true);
    }
    // This dockerd now owns the files and removes them when it leaves the swarm.
    machine.files.sync();
  }

  /** Waits until dockerd serves API requests (cluster.go Start). */
  *waitUntilServing(): Coroutine<void> {
    if (this.node !== null) yield* this.node.registered(this.startDeadlineNs);
  }

  /** Implements `docker swarm unlock`. Waits without a timeout until the node is ready again. */
  *unlock(key: string): Coroutine<void> {
    if (this.locked === null) throw new DockerError("swarm is not locked");
    if (!KEY.test(key)) throw new DockerError("invalid key string");
    const disk = this.locked.open(key);
    if (disk === null) throw new DockerError("swarm could not be unlocked: invalid key provided");
    this.resume(disk);
    this.locked = null;
    if (this.failed !== null)
      throw new DockerError(`swarm component could not be started: ${this.failed.error}`);
    yield* this.node!.registered(Number.MAX_SAFE_INTEGER);
  }

  private fail(disk: SwarmDisk | DamagedStateDir, error: string): void {
    this.failed = { disk, error };
    logExit(this.dockerd.daemon, error, true);
  }

  private resume(disk: SwarmDisk): void {
    const error = expiryError(disk.certificate, this.dockerd.sim.now);
    if (error !== null) {
      this.fail(disk, error);
      return;
    }
    const { addresses, joinAddr } = disk;
    disk.addresses = currentAddresses(startConfig(addresses, joinAddr), addresses, this.dockerd.machine);
    this.lackedRoute =
      joinAddr !== "" &&
      addresses.listen.addr === 0 &&
      sourceAddressFor(joinAddr, this.dockerd.machine) === null;
    const node = new SwarmNode(this.dockerd, disk);
    this.node = node;
    try {
      node.resume();
    } catch (listenError) {
      if (!(listenError instanceof ListenError)) throw listenError;
      this.node = null;
      this.fail(disk, listenError.reason);
      return;
    }
    const others = disk.remotes.filter((addr) => addr !== node.listenAddr);
    node.enter(others.map((addr) => managerAt(addr).addr));
  }

  private *enter(request: JoinRequest, addresses: JoinAddresses): Coroutine<void> {
    const { dockerd } = this;
    const certificate = yield* obtainCertificate(dockerd.daemon, this.tls(null), request);
    yield* sleep(CERTIFIED_NS);
    const joinAddr = formatIpPort(request.remote, request.port);
    const node = new SwarmNode(dockerd, newDisk(certificate, addresses, NO_INIT_OPTIONS, joinAddr));
    this.joining = null;
    this.node = node;
    node.enter([request.remote]);
  }
}

/** Returns the numbers of reachable and unreachable managers, or null if the query fails (managerStats). */
function* countManagers(control: ControlApi): Coroutine<{ reachable: number; unreachable: number } | null> {
  try {
    const nodes = yield* control.listNodes();
    const managers = nodes.flatMap(({ managerStatus }) => managerStatus ?? []);
    const reachable = managers.filter(({ reachability }) => reachability === "reachable").length;
    return { reachable, unreachable: managers.length - reachable };
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    return null;
  }
}
