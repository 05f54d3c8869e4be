/**
 * The RPC methods that only the leader serves: certificates, agent sessions, network attachments, Raft joins
 * and the control API (swarmkit ca/server.go, manager/dispatcher, manager/resourceapi, manager/state/raft
 * Join, manager/controlapi).
 */
import type { Coroutine } from "../../host/process.ts";
import { fromPem, pem } from "../../host/tls/certificate.ts";
import { SysError } from "../../util/errors.ts";
import type { Prng } from "../../util/prng.ts";
import type { NodeObject } from "../api/objects.ts";
import { callError } from "../errors/dial-errors.ts";
import { RpcError } from "../errors/rpc-error.ts";
import type { RaftId } from "../raft/messages.ts";
import { issueCertificate, requestedKey } from "../rpc/certificates.ts";
import { callRpc, RpcServer, type ServerCall } from "../rpc/rpc.ts";
import { dialRpc } from "../rpc/secure-channel.ts";
import * as api from "./api.ts";
import { wasRemoved } from "./authorization.ts";
import type { Cluster } from "./cluster.ts";
import { CONTROL_METHODS } from "./codec/control.ts";
import { ControlServer } from "./control-server.ts";
import { ExternalAuthorities } from "./external-authorities.ts";
import { LogBroker } from "./log-broker.ts";
import type { Manager } from "./manager.ts";
import { LOST_LEADERSHIP, type Proposal } from "./raft-node.ts";
import { managerAt } from "./raft-transport.ts";
import { attachNetwork, detachNetwork } from "./resource-allocator.ts";

/** The time that `docker` waits for a response. */
export const REQUEST_TIMEOUT_NS = 20_000_000_000;
const HEALTH_TIMEOUT_NS = 5_000_000_000;
const NO_TOKEN = "A valid join token is necessary to join this cluster";

type LeaderServiceHost = Pick<Manager, "daemon" | "tls" | "random" | "reader">;

export class LeaderService extends RpcServer {
  private readonly host: LeaderServiceHost;
  private readonly cluster: Cluster;
  private readonly control: ControlServer;
  private readonly logs: LogBroker;
  /** Public keys of pending requests, by CSR. A new leader parses the CSRs again. */
  private readonly requested = new Map<string, Uint8Array>();
  private readonly external: ExternalAuthorities;

  constructor(host: LeaderServiceHost, cluster: Cluster) {
    super(host.daemon);
    this.host = host;
    this.cluster = cluster;
    this.control = new ControlServer(cluster, host.reader);
    this.external = new ExternalAuthorities(host.daemon, host.tls, cluster);
    const { dispatcher } = cluster;
    this.stream(api.SESSION, (request, call) => dispatcher.session(request, call));
    this.stream(api.ASSIGNMENTS, ({ sessionId }, call) => dispatcher.assignments(sessionId, call));
    this.unary(api.HEARTBEAT, ({ sessionId }, { caller }) => ({
      periodNs: dispatcher.heartbeat(caller.nodeId, sessionId),
    }));
    this.unary(api.UPDATE_TASK_STATUS, ({ sessionId, updates }, { caller }) => {
      dispatcher.updateTaskStatus(caller.nodeId, sessionId, updates);
      return null;
    });
    this.unary(api.ATTACH_NETWORK, (request, { caller }) => this.attach(caller.nodeId, request));
    this.unary(api.DETACH_NETWORK, ({ attachmentId }) => this.detach(attachmentId));
    this.logs = new LogBroker(cluster.store, host.random.stream("logs"));
    this.stream(api.SUBSCRIBE_LOGS, (request, call) => this.logs.subscribe(request, call));
    this.stream(api.LISTEN_SUBSCRIPTIONS, (_, call) => this.logs.listen(call));
    this.stream(api.PUBLISH_LOGS, (request, call) => this.logs.publish(request, call));
    this.unary(api.GET_ROOT_CA, () => ({
      certificate: pem("CERTIFICATE", cluster.store.cluster.root.certificate),
    }));
    this.unary(api.UNLOCK_KEY, () => {
      const { unlockKey: key, version } = cluster.store.cluster;
      return { key, version };
    });
    this.unary(api.ISSUE_CERTIFICATE, (request, call) => this.issueCertificate(request, call));
    this.unary(api.CERTIFICATE_STATUS, ({ nodeId }) => this.certificate(nodeId));
    this.unary(api.JOIN_RAFT, ({ addr }, call) => this.join(addr, call));
    for (const [name, method] of CONTROL_METHODS)
      this.unary(method, (args) => this.control.handle(name, args, this.deadline(REQUEST_TIMEOUT_NS)));
  }

  /** Ends the log subscriptions at the end of the term. */
  stop(): void {
    this.logs.stop();
  }

  private deadline(timeoutNs: number): number {
    return this.cluster.sim.now + timeoutNs;
  }

  private node(nodeId: string) {
    const node = this.cluster.store.nodes.get(nodeId);
    if (node === undefined) throw new RpcError("NotFound", `node ${nodeId} not found`);
    return node;
  }

  private *attach(nodeId: string, request: api.AttachRequest): Coroutine<{ attachmentId: string }> {
    const attachmentId = attachNetwork(this.cluster, nodeId, request);
    yield* this.cluster.waitForCommit(this.deadline(REQUEST_TIMEOUT_NS));
    return { attachmentId };
  }

  /** Responds only after the commit, because a node does not retry a detach that succeeded. */
  private *detach(attachmentId: string): Coroutine<null> {
    detachNetwork(this.cluster, attachmentId);
    yield* this.cluster.waitForCommit(this.deadline(REQUEST_TIMEOUT_NS));
    return null;
  }

  /** Accepts a certificate request. A new node needs a join token; a known node does not. */
  private *issueCertificate(
    { csr, token, availability }: api.CertificateRequest,
    { caller }: ServerCall,
  ): Coroutine<{ nodeId: string }> {
    const { cluster } = this;
    const key = requestedKey(fromPem(csr), this.host.tls.cache);
    if (key === null) throw new RpcError("InvalidArgument", "CSR is not signed with its own key");
    const isKnown = caller.nodeId !== "" && !wasRemoved(cluster.store.cluster, caller.nodeId);
    const role = isKnown ? null : cluster.roleOf(token);
    if (!isKnown && role === null) throw new RpcError("InvalidArgument", NO_TOKEN);
    const node = role === null ? this.node(caller.nodeId) : cluster.addNode(role, availability);
    // The request is committed first, and the certificate later. It carries the role that the node has now.
    Object.assign(node, { csr, certificate: "", rotate: false, certifiedRole: node.role });
    if (role === null) cluster.store.touch(node);
    this.requested.set(csr, key);
    yield* cluster.waitForCommit(this.deadline(REQUEST_TIMEOUT_NS));
    return { nodeId: node.id };
  }

  /**
   * Returns the certificate for a node's request, which an earlier leader may have accepted. Signs it if
   * necessary.
   */
  private *certificate(nodeId: string): Coroutine<api.NodeCertificate> {
    const { cluster } = this;
    const node = this.node(nodeId);
    if (node.csr === "") throw new RpcError("NotFound", `node ${nodeId} has not requested a certificate`);
    if (node.certificate === "")
      yield* this.external.waitForLocalCa(nodeId, this.deadline(REQUEST_TIMEOUT_NS));
    if (node.certificate === "") {
      node.certificate = this.sign(node);
      cluster.store.touch(node);
      yield* cluster.waitForCommit(this.deadline(REQUEST_TIMEOUT_NS));
    }
    const { certifiedRole: role, csr, certificate } = node;
    return { nodeId, role, csr, certificate };
  }

  private sign({ id, csr, certifiedRole }: NodeObject): string {
    const { store, sim, roots } = this.cluster;
    const { root, crossSigned } = roots.signer;
    const key = this.requested.get(csr) ?? requestedKey(fromPem(csr), this.host.tls.cache)!;
    this.requested.delete(csr);
    const subject = { organization: store.cluster.id, unit: `swarm-${certifiedRole}`, name: id };
    const serials = this.host.random.stream("certificates");
    const bytes = issueCertificate(
      root,
      subject,
      key,
      serials,
      sim.now,
      roots.validityNs,
      this.host.tls.cache,
    );
    const chain = crossSigned === null ? [bytes] : [bytes, crossSigned];
    return chain.map((one) => pem("CERTIFICATE", one)).join("");
  }

  /** Adds a manager to the Raft group if it is reachable at its advertised address. */
  private *join(request: string, { caller }: ServerCall) {
    const { group } = this.cluster;
    // A manager without an advertised address gets the source address of its call.
    const addr = request.replace(/^0\.0\.0\.0(?=:)/, caller.remote.replace(/:\d+$/, ""));
    yield* this.checkHealth(addr);
    const known = group.memberOf(caller.nodeId);
    const raftId = known?.raftId ?? randomRaftId(this.host.random.stream("raft"));
    const member: api.RaftMember = { raftId, nodeId: caller.nodeId, addr };
    if (known?.addr !== addr) {
      const deadline = this.deadline(REQUEST_TIMEOUT_NS);
      // Only one membership change can be pending (membershipLock).
      while (group.reconfiguration !== null) yield* this.waitForProposal(group.reconfiguration, deadline);
      const type = known === null ? "ConfChangeAddNode" : "ConfChangeUpdateNode";
      const proposal = group.configure(type, member);
      while (proposal.state === "waiting") yield* this.waitForProposal(proposal, deadline);
      if (proposal.state === "lost") throw new RpcError("Unknown", LOST_LEADERSHIP);
    }
    return { raftId, members: [...group.members.values()] };
  }

  /** Waits for a proposal. Throws RpcError if the deadline has passed. */
  private *waitForProposal({ done }: Proposal, deadlineNs: number): Coroutine<void> {
    const { now } = this.cluster.sim;
    if (now >= deadlineNs) throw new RpcError("DeadlineExceeded", "context deadline exceeded");
    yield { queues: [done], timeoutNs: deadlineNs - now };
  }

  private *checkHealth(addr: string): Coroutine<void> {
    const { daemon, tls } = this.host;
    try {
      const channel = yield* dialRpc(daemon, tls, managerAt(addr), HEALTH_TIMEOUT_NS);
      yield* callRpc(daemon, channel, api.HEALTH, { service: "Raft" }, HEALTH_TIMEOUT_NS);
      channel.close();
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      const reason = callError(error, addr, error.code === "ETIMEDOUT").message;
      throw new RpcError(
        "Unknown",
        `could not connect to prospective new cluster member using its advertised address: ${reason}`,
      );
    }
  }
}

/** Returns a random non-zero 63-bit Raft ID. */
export function randomRaftId(prng: Prng): RaftId {
  return (BigInt(prng.u32() >>> 1) << 32n) | (BigInt(prng.u32() | 1) & 0xffffffffn);
}
