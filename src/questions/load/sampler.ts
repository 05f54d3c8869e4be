/**
 * Diagnoses a sample of the failed requests. Tracing every packet would take too much time and memory, so it traces
 * only short windows: after a command, a reaction of the lab, or a failure that has no cause yet.
 */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetworkCapture } from "../../engine/network-capture.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import type { ProgramEvent } from "../../host/program-event.ts";
import { nicsOf } from "../../inspect/causes/switch.ts";
import { causeOf } from "../../inspect/command/faults.ts";
import { LISTEN_NS, Observation, probedFaults } from "../../inspect/command/observation.ts";
import type { Fault, Nics } from "../../inspect/failure/failure.ts";
import { isKnown } from "../../inspect/failure/failure.ts";
import type { Cause } from "../../inspect/types.ts";
import type { Lab } from "../../lab/lab.ts";
import { boundedCapture } from "../../lab/live/bounded-capture.ts";
import { groupBy } from "../../util/group-by.ts";
import { kindOf, type Request } from "./client.ts";
import { requestCause, staleEntryBehind } from "./old-flow-cause.ts";
import { type LoadPlan, startNsOf } from "./plan.ts";
import { requestFault } from "./request-cause.ts";
import { RECOVERY_NS } from "./tally.ts";

const WINDOW_FRAMES = 12_000;
/** A window covers this time, and enough requests for a round robin to reach the broken backend. */
const WINDOW_NS = 2 * SEC;
const WINDOW_REQUESTS = 10;
const MAX_WINDOWS = 100;
const MAX_HELD_WINDOWS = 3;
/** Reactions and listening may use only some of the windows, because they often find nothing. */
const MAX_REACTION_WINDOWS = 30;
const MAX_LISTENING_WINDOWS = 60;
/** The diagnoses of one kind of failure that may find no cause. */
const ATTEMPTS = 3;
/** Tracing waits this long for an isolated failure to recur. */
const WATCH_NS = 65 * SEC;
/** Failures that outlast a change of backends by this time may have another cause. */
const SETTLE_NS = SEC;
/** A datagram that a command meets on its way times out as later ones do, but its cause can be another. */
const IN_FLIGHT_NS = 100 * MS;
/** While it waits for the control traffic that explains a symptom, it diagnoses one request in this time. */
const LISTEN_STEP_NS = SEC;
/** An old flow is diagnosed again once new flows have worked for this long. */
const OLD_FLOW_STEP_NS = 2 * SEC;

interface Window {
  readonly capture: NetworkCapture;
  /** Requests that start later may not be in the capture as a whole. */
  admitsUntilNs: number;
}

export class Sampler {
  /** The cause of the latest diagnosed request, if its packets reached neither a server nor a node of a cluster. */
  outerCause: string | undefined;
  /** The latest diagnosis of an old UDP flow. `isStale` if it names an entry that a new flow would not get. */
  oldFlow: { readonly cause: Cause; readonly isStale: boolean } | null = null;
  private readonly lab: Lab;
  private readonly plan: LoadPlan;
  private windows: Window[] = [];
  private opened = 0;
  private readonly attempts = new Map<string, number>();
  private lastFailure: Request | null = null;
  private readonly nics = new Map<NetDevice, string>();
  /** When the latest command started. */
  private commandNs = -1;
  /** The same for a command during an outage. */
  private repairNs = -Infinity;
  /** Requests that started earlier met a fault that a command may have removed. */
  private changedNs = 0;
  /** The first failure that starts later is diagnosed again. */
  private settledNs = Infinity;
  private watchesUntilNs = 0;
  /** An old flow can outlast the fault that it met first, so it is diagnosed again from then on. */
  private oldFlowNs = 0;
  /** The latest diagnosis, if it found only a symptom. A probe would disturb the load, so the sampler listens. */
  private symptom: { readonly untilNs: number; nextNs: number } | null = null;

  constructor(lab: Lab, plan: LoadPlan) {
    this.lab = lab;
    this.plan = plan;
  }

  /** A diagnosis reads the lab's state, so some of the `open` requests get theirs before the command changes it. */
  beforeCommand(open: readonly Request[]): void {
    for (const [dev, segment] of nicsOf(this.lab)) this.nics.set(dev, segment);
    const { changedNs } = this;
    for (const same of this.commandNs >= 0 ? groupBy(open, ({ flow }) => `${flow}`) : [])
      for (const request of new Set([same[0], same[same.length >> 1], same.at(-1)!])) {
        if (request.startNs < changedNs) continue;
        this.diagnose(request);
        if (request.cause === null) continue;
        this.changedNs = this.lab.sim.now;
        break;
      }
    this.commandNs = this.lab.sim.now;
    if (this.lastFailure !== null && this.commandNs - this.lastFailure.startNs < RECOVERY_NS)
      this.repairNs = this.commandNs;
    this.afterChange();
    this.symptom = null;
    this.attempts.clear();
    this.trace(MAX_WINDOWS);
  }

  /** Call it when a command starts, and when a slow one ends. */
  afterChange(): void {
    if (this.plan.protocol === "udp") this.settledNs = this.lab.sim.now + IN_FLIGHT_NS;
  }

  afterReaction({ kind, source }: ProgramEvent): void {
    const { now } = this.lab.sim;
    if (kind === "backend-added") this.settledNs = now + SETTLE_NS;
    // nginx has no health checks: it tries the backend with a user's request after each fail_timeout.
    if (kind === "backend-removed" && source === "nginx") this.watchesUntilNs = now + WATCH_NS;
  }

  get expectsFailure(): boolean {
    return this.lab.sim.now < this.watchesUntilNs;
  }

  /** Traces the next requests, in case they fail. */
  anticipate(): void {
    this.trace(MAX_REACTION_WINDOWS);
  }

  /** Sets the cause of a request that has just failed, if its kind of failure still needs one. */
  examine(request: Request): void {
    const { index, startNs, failure } = request;
    const last = this.lastFailure;
    if (last !== null && index > last.index + 1 && startNs - last.startNs >= RECOVERY_NS) {
      this.attempts.clear();
      this.symptom = null;
      this.watchesUntilNs = startNs + WATCH_NS;
    }
    if (startNs >= this.settledNs) {
      this.attempts.clear();
      this.settledNs = Infinity;
    }
    this.lastFailure = request;
    const kind = kindOf(request);
    if (request.flow === "new") this.oldFlowNs = startNs + OLD_FLOW_STEP_NS;
    if (
      request.flow === "old" &&
      !this.oldFlow?.isStale &&
      startNs >= this.oldFlowNs &&
      this.opened < MAX_LISTENING_WINDOWS
    )
      this.attempts.delete(kind);
    const attempts = this.attempts.get(kind) ?? 0;
    if (failure === "client down" || failure === "pool busy" || startNs < this.changedNs) return;
    // A datagram can be lost while a command still runs, and the lab works again by its timeout.
    const isLostDatagram = request.flow !== null && failure === "response timeout";
    if (isLostDatagram && startNs < this.repairNs + this.plan.timeoutNs) return;
    const { symptom } = this;
    const { now } = this.lab.sim;
    const isListening = symptom !== null && now < symptom.untilNs;
    if (isListening) this.trace(MAX_LISTENING_WINDOWS);
    if (attempts >= ATTEMPTS && !(isListening && now >= symptom.nextNs)) return;
    if (!this.diagnose(request)) {
      if (attempts < ATTEMPTS) this.trace(MAX_WINDOWS);
      return;
    }
    const untilNs = symptom?.untilNs ?? now + LISTEN_NS;
    this.symptom = request.isSymptom ? { untilNs, nextNs: now + LISTEN_STEP_NS } : null;
    this.attempts.set(kind, (request.cause?.code ?? "unknown") === "unknown" ? attempts + 1 : ATTEMPTS);
  }

  /**
   * Looks with probes for the root of the symptom with which the load ended. `resend` makes one more request, and waits
   * for its end. Virtual time passes.
   */
  rootCause(resend: () => Request): Cause | null {
    if (this.symptom === null) return null;
    return new Observation(this.lab).during(({ capture }) => {
      const request = resend();
      const diagnose = (): Fault[] => {
        const found = request.failure && requestFault(this.lab, this.plan, request, capture, this.allNics());
        return found ? [found] : [];
      };
      const first = diagnose();
      const faults = first.some(({ needsProbes }) => needsProbes)
        ? probedFaults(this.lab, first, diagnose)
        : first;
      return faults?.[0]?.isRoot ? causeOf(faults[0]) : null;
    });
  }

  /** Discards the windows that no request needs, given the start of the oldest open one. */
  release(oldestNs: number): void {
    if (this.windows.length === 0) return;
    for (const window of this.windows) {
      if (window.capture.recorder.frameCount > WINDOW_FRAMES / 2)
        window.admitsUntilNs = Math.min(window.admitsUntilNs, this.lab.sim.now - 1);
      if (window.admitsUntilNs < oldestNs) window.capture.stop();
    }
    this.windows = this.windows.filter(({ admitsUntilNs }) => admitsUntilNs >= oldestNs);
  }

  /** Returns false if the request was not traced. */
  private diagnose(request: Request): boolean {
    const window = this.windows.find(
      ({ capture, admitsUntilNs }) =>
        capture.startedNs <= request.startNs && request.startNs <= admitsUntilNs,
    );
    if (window === undefined) return false;
    const found = requestFault(this.lab, this.plan, request, window.capture, this.allNics());
    // A request from before the latest command says nothing about the entries that the command has made stale.
    const isOld = request.flow === "old" && request.startNs >= this.commandNs;
    const stale = found && isOld && !request.isOvertaken ? staleEntryBehind(this.lab, found) : null;
    Object.assign(request, found ? requestCause(this.lab, found, stale) : { cause: null });
    if (request.cause !== null && isOld) {
      this.oldFlow = { cause: request.cause, isStale: stale !== null };
      this.oldFlowNs = Math.max(this.oldFlowNs, this.lab.sim.now + RECOVERY_NS);
    }
    if (stale !== null) return true;
    const hops = found?.trails?.flatMap((trail) => trail.request.hops) ?? [];
    const isInside = this.lab.orchestrators
      .nodes()
      .some(({ name }) => hops.some((hop) => hop.machine === name));
    const isUnanswered =
      request.failure === "unreachable" ||
      request.failure === (request.flow === null ? "connect timeout" : "response timeout");
    if (found && isKnown(found))
      this.outerCause =
        isUnanswered && hops.length > 0 && !isInside && !found.isRoot ? found.message : undefined;
    request.isSymptom = found?.needsProbes === true;
    request.isRoot = found?.isRoot === true;
    return true;
  }

  private allNics(): Nics {
    return new Map([...this.nics, ...nicsOf(this.lab)]);
  }

  private trace(maxWindows: number): void {
    const { now } = this.lab.sim;
    const admitsUntilNs = now + Math.max(WINDOW_NS, startNsOf(WINDOW_REQUESTS, this.plan.rate));
    const last = this.windows.at(-1);
    if (last !== undefined && last.admitsUntilNs >= now) last.admitsUntilNs = admitsUntilNs;
    else if (this.opened < maxWindows && this.windows.length < MAX_HELD_WINDOWS) {
      this.opened++;
      this.windows.push({ capture: boundedCapture(this.lab, "load", WINDOW_FRAMES), admitsUntilNs });
    }
  }
}
