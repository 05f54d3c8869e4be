/** Records the start of a forwarded connection, and diagnoses it if it fails or goes silent. It sends no packets. */

import { type EventSink, MS } from "../../engine/sim/sim.ts";
import type { Sock } from "../../engine/socket/sock.ts";
import { Observation } from "../../inspect/command/observation.ts";
import { unroutedFault } from "../../inspect/diagnosis/diagnoser.ts";
import type { Lab } from "../../lab/lab.ts";
import type { SysError } from "../../util/errors.ts";
import type { ForwardRule } from "./forward-rule.ts";

const CHECK_NS = 250 * MS;
/** A connection is silent after this many checks without progress. A lost SYN has been retransmitted by then. */
const SILENT_CHECKS = 6;
/** Traced frames cost time, so the recording ends at the first check that finds this many. */
const MAX_FRAMES = 5000;

/** The emulated side of a forwarded connection. */
export interface WatchedConnection {
  readonly rule: ForwardRule;
  readonly sk: Sock;
  /** Returns a number that changes whenever the peer answers. */
  progress(): number;
}

export class ConnectionWatch implements EventSink {
  private readonly lab: Lab;
  private readonly connection: WatchedConnection;
  private readonly observation: Observation;
  private readonly onStop: (cause: string | null) => void;
  private lastProgress: number;
  private idleChecks = 0;
  /** The socket forgets its port when it closes. */
  private sport = 0;

  /** Starts recording. `onStop` is called once, with the cause if the connection has gone silent because of a fault. */
  constructor(lab: Lab, connection: WatchedConnection, onStop: (cause: string | null) => void) {
    this.lab = lab;
    this.connection = connection;
    this.onStop = onStop;
    this.observation = new Observation(lab);
    this.lastProgress = connection.progress();
    lab.sim.schedule(lab.sim.now, this);
  }

  onEvent(): void {
    if (this.observation.capture.stoppedNs !== null) return;
    this.sport ||= this.connection.sk.sport;
    const progress = this.connection.progress();
    this.idleChecks = progress === this.lastProgress ? this.idleChecks + 1 : 0;
    this.lastProgress = progress;
    const { frameCount, omittedFrames } = this.observation.capture.recorder;
    if (this.idleChecks > SILENT_CHECKS || frameCount + omittedFrames > MAX_FRAMES) this.stop();
    else this.lab.sim.schedule(this.lab.sim.now + CHECK_NS, this);
  }

  /** Ends the recording. A connection that was waiting for an answer is diagnosed. */
  stop(): void {
    if (this.observation.capture.stoppedNs !== null) return;
    const isWaiting = this.idleChecks > 0 && this.connection.progress() === this.lastProgress;
    this.observation.stop();
    this.onStop(isWaiting ? this.diagnose() : null);
  }

  /** Ends the recording, and returns the cause of a socket error, or null if it is not known. */
  explain(error: SysError): string | null {
    if (this.observation.capture.stoppedNs !== null) return null;
    this.observation.stop();
    this.onStop(null);
    const { machine, ns, address } = this.connection.rule;
    const isUnrouted = error.code === "ENETUNREACH" && this.sport === 0 && ns === machine.hostNs;
    return isUnrouted ? unroutedFault(this.observation.diagnoser(), ns, address).message : this.diagnose();
  }

  private diagnose(): string | null {
    const { rule, sk } = this.connection;
    const fault = this.observation.connectionFault(
      ({ at, protocol, sport, dport }) =>
        at.machine === rule.machine.name &&
        protocol === rule.protocol &&
        sport === (this.sport || sk.sport) &&
        dport === rule.port,
    );
    return fault?.message ?? null;
  }
}
