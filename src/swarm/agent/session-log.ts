/** The agent's dockerd log messages about dispatcher sessions (swarmkit agent/agent.go, session.go). */

import { goDuration } from "../../engine/sim/time-units.ts";
import type { SysError } from "../../util/errors.ts";
import { callError } from "../errors/dial-errors.ts";
import { RpcError } from "../errors/rpc-error.ts";
import type { Peer } from "../manager/api.ts";
import type { Daemon } from "../process/daemon.ts";

export class SessionLog {
  private readonly daemon: Daemon;
  private readonly nodeId: string;

  constructor(daemon: Daemon, nodeId: string) {
    this.daemon = daemon;
    this.nodeId = nodeId;
  }

  /** Logs the selected manager and the delay before the agent registers with it. */
  selected({ nodeId, addr }: Peer, pauseNs: number): void {
    const message = `manager selected by agent for new session: {${nodeId} ${addr}}`;
    this.daemon.log("info", message, this.fields());
    this.daemon.log("info", `waiting ${goDuration(pauseNs)} before registering session`, this.fields());
  }

  /** Logs a failed session. The agent retries within `backoffNs`. */
  failed(error: string, backoffNs: number): void {
    const fields = { backoff: goDuration(backoffNs), error, ...this.fields() };
    this.daemon.log("error", "agent: session failed", fields);
  }

  warn(message: string): void {
    this.daemon.log("warning", message, this.fields());
  }

  private fields(): Record<string, string> {
    return { module: "node/agent", "node.id": this.nodeId };
  }
}

/**
 * Returns gRPC's error text for a failed session. `wasOpen` is true if the connection had been established.
 */
export function sessionError(error: SysError | RpcError, addr: string, wasOpen: boolean): string {
  if (error instanceof RpcError) return error.message;
  if (error.code === "ETIMEDOUT" && !wasOpen) return "session initiation timed out";
  return callError(error, addr, wasOpen).message;
}

export const SESSION_CLOSED = new RpcError("Unavailable", "transport is closing").message;
