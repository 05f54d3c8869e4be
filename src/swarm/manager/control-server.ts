/**
 * The server side of the control API (swarmkit manager/controlapi). It validates each request, then updates
 * the store.
 */
import type { Coroutine } from "../../host/process.ts";
import type { ClusterSettings } from "../api/cluster-settings.ts";
import {
  isTerminal,
  isWanted,
  type NetworkObject,
  type NodeObject,
  needsIngress,
  type PortConfig,
  type Role,
  type ServiceObject,
  type ServiceSpec,
} from "../api/objects.ts";
import { RpcError } from "../errors/rpc-error.ts";
import { newId } from "../random/ids.ts";
import type { Cluster } from "./cluster.ts";
import { newToken, newUnlockKey, validateSettings } from "./cluster-object.ts";
import { changesStore } from "./codec/control.ts";
import type { ControlReads, ControlService, NetworkSpec, NodeChange } from "./control-api.ts";
import { type ControlReader, findNode, findService } from "./control-reader.ts";
import { FileServer, type FileService } from "./file-server.ts";
import { startNextIteration } from "./orchestrator/jobs.ts";
import { deleteTask } from "./orchestrator/task-reaper.ts";
import { orphanTasks, sameSpec, setDesired } from "./orchestrator/tasks.ts";
import { QUORUM_AT_RISK } from "./role-manager.ts";
import { checkName, checkService, isSameName } from "./spec-check.ts";

const CLI_STARTUP_NS = 20_000_000;

export class ControlServer implements Omit<ControlService, keyof (FileService & ControlReads)> {
  private readonly cluster: Cluster;
  private readonly reader: ControlReader;
  private readonly files: FileServer;
  /**
   * Version of each service at its last user update. A new leader falls back to the spec version, which
   * ignores scaling.
   */
  private readonly changes = new Map<string, number>();

  constructor(cluster: Cluster, reader: ControlReader) {
    this.cluster = cluster;
    this.reader = reader;
    this.files = new FileServer(cluster);
  }

  /** Runs a function and returns its result once its changes are committed. */
  *handle(name: keyof ControlService, args: readonly unknown[], deadlineNs: number): Coroutine<unknown> {
    if (!changesStore(name)) return this.reader.handle(name, args);
    // A real CLI takes longer to start than a membership change takes to commit, so one demotion completes
    // before the next.
    const { reconfiguration } = this.cluster.group;
    if (reconfiguration !== null) yield { queues: [reconfiguration.done], timeoutNs: CLI_STARTUP_NS };
    const server = (name in this.files ? this.files : this) as unknown as ControlService;
    const method = server[name] as (...args: readonly unknown[]) => unknown;
    const result = method.apply(server, args as unknown[]);
    yield* this.cluster.waitForCommit(deadlineNs);
    return this.committedObject(result);
  }

  /** Returns the committed version of a created object. */
  private committedObject(result: unknown): unknown {
    if (typeof result !== "object" || result === null) return result;
    const { id } = result as { readonly id: string };
    const { networks, services, secrets, configs } = this.cluster.replica;
    return networks.get(id) ?? services.get(id) ?? secrets.get(id) ?? configs.get(id);
  }

  /** Replaces a role's join token, which invalidates the old one. */
  rotateToken(role: Role): string {
    const { store, host } = this.cluster;
    const { cluster } = store;
    cluster.joinTokens = { ...cluster.joinTokens, [role]: newToken(host.random, cluster.rootDigest) };
    store.mark(cluster);
    return cluster.joinTokens[role];
  }

  updateCluster(settings: Partial<ClusterSettings>): void {
    const error = validateSettings(settings);
    if (error !== null) throw error;
    const { store, host } = this.cluster;
    const { cluster } = store;
    cluster.settings = { ...cluster.settings, ...settings };
    if (!cluster.settings.autolock) cluster.unlockKey = "";
    else if (cluster.unlockKey === "") cluster.unlockKey = newUnlockKey(host.random);
    store.touch(cluster);
  }

  rotateUnlockKey(): void {
    const { store, host } = this.cluster;
    if (!store.cluster.settings.autolock) return;
    store.cluster.unlockKey = newUnlockKey(host.random);
    store.touch(store.cluster);
  }

  rotateRoot(certificate: string, key: string): void {
    const { forceRotate } = this.cluster.store.cluster.settings;
    this.cluster.roots.rotate(certificate, key);
    if (certificate === "") this.updateCluster({ forceRotate: forceRotate + 1 });
  }

  updateNode(id: string, change: NodeChange): void {
    const { cluster } = this;
    const node = findNode(this.cluster.store.nodes, id);
    if (change.role !== undefined) {
      if (change.role === "worker" && node.desiredRole === "manager") this.checkDemotion(node);
      node.desiredRole = change.role;
    }
    if (change.availability !== undefined) node.availability = change.availability;
    for (const [key, value] of change.addLabels ?? []) node.labels.set(key, value);
    for (const key of change.removeLabels ?? []) node.labels.delete(key);
    node.isAccepted = false;
    cluster.store.touch(node);
  }

  private checkDemotion(node: NodeObject): void {
    const { cluster } = this;
    const managers = [...cluster.store.nodes.values()].filter(({ role }) => role === "manager");
    if (managers.length === 1 && managers[0] === node)
      throw new RpcError("FailedPrecondition", "attempting to demote the last manager of the swarm");
    const member = cluster.group.memberOf(node.id);
    if (member === null) throw new RpcError("NotFound", "can't find manager in raft memberlist");
    if (!cluster.canRemoveMember(member.raftId)) throw new RpcError("FailedPrecondition", QUORUM_AT_RISK);
  }

  removeNode(id: string, force: boolean): void {
    const { store, networks } = this.cluster;
    const node = findNode(this.cluster.store.nodes, id);
    if (node.desiredRole === "manager" && this.cluster.group.memberOf(node.id) !== null)
      throw new RpcError(
        "FailedPrecondition",
        `node ${node.id} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal`,
      );
    if (!force && node.state === "ready")
      throw new RpcError("FailedPrecondition", `node ${node.id} is not down and can't be removed`);
    networks.releaseNode(node);
    store.nodes.delete(node.id);
    store.cluster.removedNodes = [...store.cluster.removedNodes, node.id];
    store.mark(store.cluster);
    orphanTasks(store, node.id, "Task belonged to a node that has been deleted");
    // Replicated services replace their tasks. Global tasks and tasks without a service are deleted.
    for (const task of [...store.tasksOn(node.id)]) {
      if ((store.services.get(task.serviceId)?.spec.replicas ?? null) !== null) continue;
      deleteTask(store, networks, task);
    }
    store.changed();
  }

  createNetwork(spec: NetworkSpec): NetworkObject {
    const { store, networks } = this.cluster;
    checkName(spec.name);
    if (spec.ingress && spec.attachable)
      throw new RpcError("InvalidArgument", "ingress network cannot be attachable");
    const ingress = store.ingressNetwork();
    if (spec.ingress && ingress !== null)
      throw new RpcError("AlreadyExists", `ingress network (${ingress.id}) is already present`);
    if (store.networkByName(spec.name) !== null)
      throw new RpcError("AlreadyExists", `network with name ${spec.name} already exists`);
    if ([...store.networks.values()].some(({ name }) => isSameName(name, spec.name)))
      throw new RpcError("Unknown", "name conflicts with an existing object");
    const network: NetworkObject = {
      ...store.newMeta(),
      id: newId(this.cluster.ids),
      name: spec.name,
      driver: spec.driver,
      ingress: spec.ingress,
      attachable: spec.attachable,
      internal: spec.internal,
      labels: new Map(spec.labels),
      options: new Map(spec.options),
      wantedSubnet: spec.subnet,
      wantedGateway: spec.gateway,
      ...(spec.extras === undefined ? {} : { extras: spec.extras }),
      subnet: 0,
      prefixLen: 0,
      gateway: 0,
      vni: 0,
    };
    // The network is created even if allocation fails, and waits for a subnet. Only dockerd's log shows why.
    networks.allocateNetwork(network);
    store.networks.set(network.id, network);
    store.changed();
    return network;
  }

  removeNetwork(id: string): void {
    const { store, networks } = this.cluster;
    const network = store.networks.get(id);
    if (network === undefined) throw new RpcError("NotFound", `network ${id} not found`);
    for (const service of store.services.values()) {
      if (network.ingress && needsIngress(service.spec))
        throw new RpcError(
          "FailedPrecondition",
          `ingress network cannot be removed because service ${service.id} depends on it`,
        );
      if (service.spec.task.networks.includes(id))
        throw new RpcError("FailedPrecondition", `network ${id} is in use by service ${service.id}`);
    }
    for (const task of store.tasks.values()) {
      const uses = task.networks.some((attachment) => attachment.networkId === id);
      // A task that is shutting down does not count, although its container may still exist.
      const stays = isWanted(task.desired) && !isTerminal(task.status.state);
      if (uses && stays && !network.ingress)
        throw new RpcError("FailedPrecondition", `network ${id} is in use by task ${task.id}`);
    }
    networks.releaseNetwork(network);
    store.networks.delete(id);
    for (const other of store.networks.values())
      if (other.prefixLen === 0 && networks.allocateNetwork(other)) store.touch(other);
    store.changed();
  }

  createService(spec: ServiceSpec): ServiceObject {
    const { cluster } = this;
    const { store } = cluster;
    this.checkSpec(spec, "");
    if ([...store.services.values()].some((service) => isSameName(service.spec.name, spec.name)))
      throw new RpcError(
        "AlreadyExists",
        `name conflicts with an existing object: service ${spec.name} already exists`,
      );
    const meta = store.newMeta();
    const service: ServiceObject = {
      ...meta,
      id: newId(this.cluster.ids),
      spec,
      specVersion: meta.version,
      previousSpec: null,
      ports: [],
      vips: [],
      allocated: false,
      updateStatus: null,
      ...(spec.job === undefined ? {} : { jobStatus: { iteration: 0, startedNs: meta.createdNs } }),
    };
    store.services.set(service.id, service);
    cluster.allocateService(service);
    store.changed();
    return service;
  }

  updateService(id: string, version: number, spec: ServiceSpec): void {
    const { cluster } = this;
    const service = findService(this.cluster.store.services, id);
    // The service has changed since the caller read it (store/memory.go ErrSequenceConflict).
    if (version < (this.changes.get(service.id) ?? service.specVersion))
      throw new RpcError("Unknown", "update out of sequence");
    if (spec.name !== service.spec.name)
      throw new RpcError("Unimplemented", "renaming services is not supported");
    if (
      (spec.replicas === null) !== (service.spec.replicas === null) ||
      (spec.job === undefined) !== (service.spec.job === undefined)
    )
      throw new RpcError("Unimplemented", "service mode change is not allowed");
    this.checkSpec(spec, service.id);
    const { spec: old } = service;
    const onlyScaled =
      sameSpec(spec.task, old.task) &&
      sameSpec(spec.ports, old.ports) &&
      spec.endpointMode === old.endpointMode;
    service.previousSpec = service.spec;
    service.previousSpecVersion = service.specVersion;
    service.spec = spec;
    cluster.allocateService(service);
    service.updateStatus = null;
    startNextIteration(service, cluster.store.now);
    cluster.store.touch(service);
    this.changes.set(service.id, service.version);
    if (!onlyScaled) service.specVersion = service.version;
    cluster.startUpdate(service, false);
  }

  rollbackService(id: string): void {
    const service = findService(this.cluster.store.services, id);
    if (service.previousSpec === null)
      throw new RpcError("FailedPrecondition", `service ${service.id} does not have a previous spec`);
    const present = service.spec;
    this.cluster.rollBack(service, "manually requested rollback");
    service.previousSpec = present;
    this.changes.set(service.id, service.version);
  }

  removeService(id: string): void {
    const { cluster } = this;
    const { store } = cluster;
    const service = findService(this.cluster.store.services, id);
    for (const task of store.tasksOf(service.id)) setDesired(store, task, "remove");
    for (const port of service.ports) cluster.ports.release(port);
    cluster.networks.releaseVips(service);
    store.services.delete(service.id);
    store.changed();
  }

  private checkSpec(spec: ServiceSpec, ownId: string): void {
    const { store } = this.cluster;
    checkService(spec);
    if (needsIngress(spec) && store.ingressNetwork() === null)
      throw new RpcError(
        "FailedPrecondition",
        "service needs ingress network, but no ingress network is present",
      );
    for (const id of spec.task.networks)
      if (store.networks.get(id)?.ingress === true)
        throw new RpcError(
          "InvalidArgument",
          `Service cannot be explicitly attached to the ingress network "${store.networks.get(id)!.name}"`,
        );
    for (const port of spec.ports) this.checkPort(port, ownId);
  }

  private checkPort(port: PortConfig, ownId: string): void {
    if (port.publishedPort === 0) return;
    for (const other of this.cluster.store.services.values()) {
      if (other.id === ownId) continue;
      for (const used of [...other.ports, ...other.spec.ports]) {
        if (used.protocol !== port.protocol || used.publishedPort !== port.publishedPort) continue;
        if (used.mode === "host" && port.mode === "host") continue;
        const kind = used.mode === "ingress" ? "an ingress port" : "a host-published port";
        throw new RpcError(
          "InvalidArgument",
          `port '${port.publishedPort}' is already in use by service '${other.spec.name}' (${other.id}) as ${kind}`,
        );
      }
    }
  }
}
