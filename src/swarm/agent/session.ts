/**
 * The agent's session with a dispatcher (swarmkit agent/agent.go, session.go): it receives node updates and
 * assignments, and sends task statuses and heartbeats. When a session ends, the agent backs off, opens a new
 * one with any manager, and resends all task statuses.
 */

import { WaitQueue } from "../../engine/sim/wait-queue.ts";
import { type Coroutine, sleep } from "../../host/process.ts";
import { after } from "../../host/timers.ts";
import { SysError } from "../../util/errors.ts";
import type { Prng } from "../../util/prng.ts";
import { isTerminal, NO_STATUS, type StatusReport, type TaskStatus } from "../api/objects.ts";
import { RpcError } from "../errors/rpc-error.ts";
import * as api from "../manager/api.ts";
import type { Daemon } from "../process/daemon.ts";
import { type ClientCall, callRpc, type Reply, type RpcChannel } from "../rpc/rpc.ts";
import { SESSION_CLOSED, SessionLog, sessionError } from "./session-log.ts";

const RPC_TIMEOUT_NS = 5_000_000_000;
const INITIAL_BACKOFF_NS = 100_000_000;
const MAX_BACKOFF_NS = 8_000_000_000;
const SESSION_POLL_NS = 100_000_000;
const NODE_UPDATE_NS = 20_000_000_000;

/** The node that owns the session. */
export interface SessionHost {
  readonly daemon: Daemon;
  /**
   * Connects to a manager. Runs `chosen` once the manager is selected. Throws SysError if the connection
   * fails.
   */
  connect(chosen: () => Coroutine<void>): Coroutine<RpcChannel>;
  /** This node's ID. `selected` is the manager of the latest connection. */
  readonly nodeId: string;
  readonly selected: api.Peer;
  /** Records that the latest connection failed or closed. */
  observeFailure(): void;
  describe(): api.NodeDescription;
  session(message: api.SessionMessage): void;
  assignments(message: api.AssignmentsMessage): void;
  subscription(message: api.SubscriptionMessage): void;
}

interface StatusEntry {
  status: TaskStatus;
  /** True once a dispatcher has acknowledged the status. */
  acked: boolean;
  /** True once the task has been removed from this node. */
  removed: boolean;
}

export class DispatcherSession {
  /** Channel of the established session, or null. */
  channel: RpcChannel | null = null;
  /** The error that ended the latest session, or "". */
  lastError = "";
  private readonly host: SessionHost;
  private readonly prng: Prng;
  private readonly statuses = new Map<string, StatusEntry>();
  /** Tasks with a status waiting to be sent. Only one call is in flight at a time (agent/reporter.go). */
  private readonly pending = new Set<string>();
  private isReporting = false;
  /** Open PublishLogs calls, by subscription ID. */
  private readonly publishing = new Map<string, ClientCall>();
  private id = "";
  private stopped = false;
  private isRenewing = false;
  private backoffNs = 0;
  /** Delay before the next session. */
  private delayNs = 0;

  constructor(host: SessionHost, prng: Prng) {
    this.host = host;
    this.prng = prng;
  }

  get log(): SessionLog {
    return new SessionLog(this.host.daemon, this.host.nodeId);
  }

  start(): void {
    this.host.daemon.go(() => this.run());
  }

  /** Closes the session without notifying the managers, as a leaving node does. */
  stop(): void {
    this.stopped = true;
    this.channel?.close();
    this.channel = null;
  }

  /**
   * Starts a new session to send the changed node description. If no session is established yet, tries again
   * at the next node update check.
   */
  renew(): void {
    const { channel, host } = this;
    if (channel === null && !this.stopped)
      after(host.daemon.machine.kernel.sim, NODE_UPDATE_NS, () => this.renew());
    else this.interrupt();
  }

  /** Closes the session and reconnects without backoff. */
  interrupt(): void {
    this.isRenewing = this.channel !== null;
    this.channel?.close();
  }

  /** Merges a status update into the task's status and queues it for the dispatcher. */
  report(taskId: string, update: StatusReport): void {
    const { status, removed } = this.statuses.get(taskId) ?? { status: NO_STATUS, removed: false };
    const next: TaskStatus = { ...status, err: "", ...update };
    // Only a running task has open ports.
    if (next.state !== "running" || next.ports?.length === 0) delete next.ports;
    this.statuses.set(taskId, { status: next, acked: false, removed });
    this.resend(taskId);
  }

  /** Queues the task's current status again, unless it is already queued. */
  resend(taskId: string): void {
    this.pending.add(taskId);
    this.sendNextStatus();
  }

  /** Drops a removed task's status. A terminal status is kept until a dispatcher acknowledges it. */
  forget(taskId: string): void {
    const known = this.statuses.get(taskId);
    if (known === undefined) return;
    known.removed = true;
    if (known.acked || !isTerminal(known.status.state)) this.statuses.delete(taskId);
  }

  /**
   * Requests an address for a standalone container and returns the ID of the attachment task. Throws
   * RpcError, or ETIMEDOUT at `deadlineNs`.
   */
  *attachNetwork(request: api.AttachRequest, deadlineNs: number): Coroutine<string> {
    const { daemon } = this.host;
    const { sim } = daemon.machine.kernel;
    while (this.channel === null) {
      if (sim.now >= deadlineNs) throw new SysError("ETIMEDOUT");
      yield* sleep(SESSION_POLL_NS);
    }
    const left = deadlineNs - sim.now;
    return (yield* callRpc(daemon, this.channel, api.ATTACH_NETWORK, request, left)).attachmentId;
  }

  /**
   * Releases an attachment as soon as a session exists. If the call fails, the task is reported as failed
   * (networkAttacherController.Wait).
   */
  detachNetwork(attachmentId: string): void {
    const { channel, host, stopped } = this;
    if (channel === null) {
      const { sim } = host.daemon.machine.kernel;
      if (!stopped) after(sim, SESSION_POLL_NS, () => this.detachNetwork(attachmentId));
      return;
    }
    let isOpen = true;
    const end = (err: string): void => {
      if (isOpen && err !== "") this.report(attachmentId, { state: "failed", err });
      isOpen = false;
    };
    channel.open(api.DETACH_NETWORK, { attachmentId }, (reply) =>
      end("end" in reply ? (reply.end?.message ?? "") : ""),
    );
    channel.ended.add({ onWake: () => end(SESSION_CLOSED) });
  }

  /** Sends log messages for a subscription. */
  publishLogs(subscriptionId: string, messages: readonly api.LogMessage[], close: boolean): void {
    const { channel, publishing } = this;
    const parts = [
      ...messages.map((message) => ({ subscriptionId, messages: [message], close: false })),
      ...(close ? [{ subscriptionId, messages: [], close }] : []),
    ];
    for (const part of parts) {
      const call = publishing.get(subscriptionId);
      if (call !== undefined) call.send(part, part.close);
      else if (channel !== null) {
        const opened = channel.open(api.PUBLISH_LOGS, part, () => {}, { keepOpen: !part.close });
        publishing.set(subscriptionId, opened);
      }
      if (part.close) publishing.delete(subscriptionId);
    }
  }

  /**
   * Sends the next queued status. Updates to a task that arrive during the call are coalesced, and only the
   * latest is sent.
   */
  private sendNextStatus(): void {
    const { channel } = this;
    const [taskId] = this.pending;
    if (this.isReporting || channel === null || taskId === undefined) return;
    this.pending.delete(taskId);
    const known = this.statuses.get(taskId);
    if (known === undefined) {
      this.sendNextStatus();
      return;
    }
    this.isReporting = true;
    const request = { sessionId: this.id, updates: [{ taskId, status: known.status }] };
    channel.open(api.UPDATE_TASK_STATUS, request, (reply) => {
      if (channel !== this.channel) return;
      if (!("end" in reply)) {
        if (this.statuses.get(taskId) !== known) return;
        known.acked = true;
        if (known.removed && !this.pending.has(taskId)) this.statuses.delete(taskId);
        return;
      }
      this.isReporting = false;
      this.sendNextStatus();
    });
  }

  private *run(): Coroutine<void> {
    const { host, log } = this;
    while (!this.stopped) {
      let channel: RpcChannel | null = null;
      let reason = "";
      try {
        channel = yield* host.connect(() => this.beforeConnect(log));
        if (!this.stopped) reason = yield* this.serve(channel);
      } catch (error) {
        if (!(error instanceof SysError) && !(error instanceof RpcError)) throw error;
        reason = sessionError(error, host.selected.addr, channel !== null);
      }
      channel?.close();
      this.channel = null;
      yield* this.waitForBackoff();
      if (this.stopped) return;
      host.observeFailure();
      if (this.isRenewing) {
        this.isRenewing = false;
        continue;
      }
      this.backoffNs = Math.min(INITIAL_BACKOFF_NS + 2 * this.backoffNs, MAX_BACKOFF_NS);
      this.lastError = reason;
      log.failed(reason, this.backoffNs);
      this.delayNs = Math.round(this.prng.fraction() * this.backoffNs);
    }
  }

  /**
   * Logs the selected manager and waits out the backoff. Throws SysError if the session was stopped
   * meanwhile.
   */
  private *beforeConnect(log: SessionLog): Coroutine<void> {
    log.selected(this.host.selected, this.delayNs);
    yield* this.waitForBackoff();
    if (this.stopped) throw new SysError("ECONNRESET");
  }

  private *waitForBackoff(): Coroutine<void> {
    const { delayNs } = this;
    this.delayNs = 0;
    if (delayNs > 0) yield* sleep(delayNs);
  }

  /** Runs one session until it fails, and returns the reason. */
  private *serve(channel: RpcChannel): Coroutine<string> {
    const { host } = this;
    const wakeup = new WaitQueue();
    let id = "";
    let closed = false;
    let reason = SESSION_CLOSED;
    const ended = (): boolean => closed || !channel.isOpen || this.stopped;
    const onReply = (reply: Reply, handle: (message: unknown) => void): void => {
      if (this.stopped || closed) return;
      if ("end" in reply) {
        closed = true;
        reason = reply.end?.message ?? reason;
      } else handle(reply.message);
      wakeup.wake();
    };
    const request = { description: host.describe(), sessionId: this.id };
    channel.open(api.SESSION, request, (reply) =>
      onReply(reply, (message) => {
        id = (message as api.SessionMessage).sessionId;
        host.session(message as api.SessionMessage);
      }),
    );
    const known = (): boolean => id !== "";
    if (!known() && !ended()) yield { queues: [wakeup, channel.ended], timeoutNs: RPC_TIMEOUT_NS };
    if (ended()) return reason;
    if (!known()) return "session initiation timed out";
    this.id = id;
    this.backoffNs = 0;
    this.channel = channel;
    channel.open(api.ASSIGNMENTS, { sessionId: id }, (reply) =>
      onReply(reply, (message) => host.assignments(message as api.AssignmentsMessage)),
    );
    channel.open(api.LISTEN_SUBSCRIPTIONS, null, (reply) =>
      onReply(reply, (message) => host.subscription(message as api.SubscriptionMessage)),
    );
    this.resendAllStatuses();
    while (!ended()) {
      const response = yield* callRpc(host.daemon, channel, api.HEARTBEAT, { sessionId: id }, RPC_TIMEOUT_NS);
      if (ended()) return reason;
      yield* this.waitForHeartbeat(response.periodNs, ended, [wakeup, channel.ended]);
    }
    return reason;
  }

  /** Waits until the next heartbeat is due or the session ends. */
  private *waitForHeartbeat(
    periodNs: number,
    ended: () => boolean,
    queues: readonly WaitQueue[],
  ): Coroutine<void> {
    const { routine } = this.host.daemon;
    const due = routine.nowNs + periodNs;
    while (!ended() && routine.nowNs < due)
      yield routine.isPaused
        ? { queues: [...queues, routine.resumed], timeoutNs: Number.POSITIVE_INFINITY }
        : { queues, timeoutNs: due - routine.nowNs };
  }

  private resendAllStatuses(): void {
    for (const [taskId, known] of this.statuses) {
      // The leader that acknowledged the status may have lost leadership before replicating it.
      known.acked = false;
      this.pending.add(taskId);
    }
    this.isReporting = false;
    this.publishing.clear();
    this.sendNextStatus();
  }
}
