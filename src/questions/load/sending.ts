/** Sends the requests of a load: it advances the lab's clock from one request, timeout or command to the next. */

import { MS, SEC } from "../../engine/sim/sim.ts";
import type { Sock } from "../../engine/socket/sock.ts";
import type { Machine } from "../../host/machine.ts";
import type { MachineObserver } from "../../host/observer.ts";
import type { Lab } from "../../lab/lab.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import { placeOf } from "../../lab/network/underlay.ts";
import type { Doubt } from "../../lab/verdict.ts";
import { ConditionsWatch } from "../conditions/watch.ts";
import { CallTally } from "./calls.ts";
import { type Client, Request, serverKey } from "./client.ts";
import { EventLog } from "./event-log.ts";
import { HttpClient } from "./http-client.ts";
import { ServiceWatch } from "./other-service.ts";
import { Outlook } from "./outlook.ts";
import { type LoadPlan, startNsOf, type TimedCommand } from "./plan.ts";
import { hiddenErrorDoubt } from "./proxy-pages.ts";
import { DeclaredLoss } from "./random-loss.ts";
import { Sampler } from "./sampler.ts";
import { Schedule } from "./schedule.ts";
import { Tally } from "./tally.ts";
import { UdpClient } from "./udp-client.ts";

/** The longest step of the clock. A failure must be diagnosed before the lab changes. */
const STEP_NS = 100 * MS;
/** A URL is dead if all requests fail for this long from the start. A few may have met random loss or one bad backend. */
const FIRST_NS = 10 * SEC;
const FIRST_REQUESTS = 3;
const PROGRESS_REQUESTS = 200;

const backendOf = ({ ns, sport }: Sock): string =>
  ns === ns.kernel.initNs ? `${ns.kernel.name}:${sport}` : placeOf(ns);

/** The other commands of the console only take something away. */
const mayStartServer = ({ machine, text }: TimedCommand): boolean =>
  machine !== "lab" || /^(?:boot|heal|thaw|set)\b/.test(text);

/** What the program adds to the plan of a load. */
export interface LoadExtras {
  /** Gets each request once it has ended, in starting order. */
  readonly onCounted?: ((request: Request) => void) | undefined;
  /** Turns the lab's declared loss off for good. */
  readonly endsLoss?: boolean;
}

export class Sending {
  readonly lab: Lab;
  readonly plan: LoadPlan;
  readonly startNs: number;
  readonly client: Client;
  readonly log: EventLog;
  readonly schedule: Schedule;
  readonly sampler: Sampler;
  readonly tally: Tally;
  /** Counts the responses of other services as successes. Only it can refute an assertion. */
  readonly lenientTally: Tally;
  readonly services: ServiceWatch;
  readonly outlook: Outlook;
  readonly loss: DeclaredLoss;
  readonly watch: ConditionsWatch;
  readonly calls: CallTally;
  /** The requests from `counted` up to `sent`, by number. A Map would keep those that it has deleted alive. */
  private readonly open: (Request | undefined)[] = [];
  private sent = 0;
  counted = 0;
  private readonly justFailed: Request[] = [];
  /** The lab may still be reacting to its file, so the start is traced too. */
  private hasReaction = true;
  private lastTookNs = 0;
  private hasSucceeded = false;
  private mayBeDead: boolean;
  isDead = false;
  /** No request has succeeded so far, but a command may still start the server. */
  awaitsServer = false;
  /** The longest time that a built-in server has spent on a request. */
  serverNs = 0;
  hiddenError: Doubt | undefined;
  private readonly onCounted: ((request: Request) => void) | undefined;

  constructor(live: LiveLab, plan: LoadPlan, { onCounted, endsLoss = false }: LoadExtras) {
    this.onCounted = onCounted;
    this.lab = live.lab;
    this.plan = plan;
    this.loss = new DeclaredLoss(live.lab, plan, endsLoss);
    this.client = new (plan.protocol === "udp" ? UdpClient : HttpClient)(live.lab, plan, (request) => {
      this.loss.assign(request);
      // No packet explains a request that got its connection too late for a response.
      const isLate = request.waitedNs > Math.max(0, plan.timeoutNs - this.lastTookNs);
      if (request.failure === null) return;
      if (isLate) request.span = null;
      else if (!request.isLostAtRandom) this.justFailed.push(request);
    });
    this.mayBeDead = !this.client.start();
    this.startNs = live.lab.sim.now;
    this.log = new EventLog(live.lab);
    this.schedule = new Schedule(live, plan, this.log);
    this.sampler = new Sampler(live.lab, plan);
    this.tally = new Tally(plan);
    this.lenientTally = new Tally(plan);
    this.services = new ServiceWatch(live.lab, plan);
    this.watch = new ConditionsWatch(live.lab);
    this.calls = new CallTally(live.lab, plan);
    this.outlook = new Outlook(live.lab, plan, this.calls.rows);
  }

  /** Present if the URL has redirected, and no request has succeeded. */
  get redirect(): Doubt | undefined {
    return this.client instanceof HttpClient && !this.hasSucceeded ? this.client.redirect : undefined;
  }

  /** Makes a request that is not counted, and waits for its end. */
  extraRequest(timeoutNs: number): Request {
    const { lab, client } = this;
    const request = new Request(this.sent, lab.sim.now);
    if (this.plan.protocol === "udp") request.flow = "new";
    this.open[request.index] = request;
    client.send(request);
    lab.wait(this.plan.timeoutNs);
    while (request.endNs === null && lab.sim.now < request.startNs + timeoutNs) lab.wait(STEP_NS);
    if (request.endNs === null) client.expire(request);
    client.closeIdle();
    return request;
  }

  sendAll(onProgress: (sent: number) => void, onEnd: () => void): void {
    const { lab } = this;
    for (const machine of lab.machines.values()) machine.observer = this.observerOf(machine);
    try {
      while (this.counted < this.plan.requests && !this.isDead) this.step(onProgress);
      if (!this.isDead) this.schedule.runLast(this.startNs);
    } finally {
      onEnd();
      for (const machine of lab.machines.values()) machine.observer = null;
      for (const request of this.underWay()) if (request.endNs === null) this.client.expire(request);
      this.client.closeIdle();
      this.sampler.release(Infinity);
    }
  }

  private underWay(): Request[] {
    return this.open.slice(this.counted).filter((request): request is Request => request?.endNs === null);
  }

  private readonly countUnderWay = (): number => this.underWay().length;

  private observerOf(machine: Machine): MachineObserver {
    return {
      event: (event, scope) => {
        if (scope === undefined && !machine.isOn) return;
        this.log.addReaction(event, scope === undefined ? machine.name : null);
        this.sampler.afterReaction(event);
        this.services.afterReaction(event);
        this.hasReaction = true;
      },
      served: (sk, index, source, workNs = 0, server) => {
        const request = this.open[index];
        if (request?.endNs !== null) return;
        if (server !== undefined) this.calls.callers.add(server, false);
        this.serverNs = Math.max(this.serverNs, workNs);
        if (source !== undefined) request.receivers.push({ server: serverKey(sk), source });
        request.backend = backendOf(sk);
        request.server = { machine: machine.name, services: this.services.servicesAt(sk.ns) };
      },
      hidError: (index, status) => {
        if (this.open[index]?.endNs === null) this.hiddenError ??= hiddenErrorDoubt(machine.name, status);
      },
      spanOf: (index) => this.open[index]?.span ?? null,
    };
  }

  private step(onProgress: (sent: number) => void): void {
    const { lab, plan, schedule, sampler, startNs } = this;
    const sendNs = this.sent < plan.requests ? startNs + startNsOf(this.sent, plan.rate) : Infinity;
    const oldest = this.open[this.counted];
    const deadlineNs = (oldest?.startNs ?? Infinity) + plan.timeoutNs;
    const now = Math.min(sendNs, deadlineNs, startNs + schedule.nextNs, lab.sim.now + STEP_NS);
    this.loss.wait(now - lab.sim.now);
    if (now === deadlineNs && oldest?.endNs === null) this.client.expire(oldest);
    for (const request of this.justFailed.splice(0)) sampler.examine(request);
    while (this.counted < this.sent && this.open[this.counted]?.endNs !== null) this.countNext();
    if (this.isDead) return;
    sampler.release(this.open[this.counted]?.startNs ?? now);
    // A command also breaks the requests that are under way.
    if (this.hasReaction || sampler.expectsFailure || now + this.lastTookNs >= startNs + schedule.nextNs)
      sampler.anticipate();
    this.hasReaction = false;
    if (now - startNs <= plan.durationNs && schedule.poll(now - startNs)) sampler.afterChange();
    while (startNs + schedule.nextNs <= now) {
      sampler.beforeCommand(this.underWay());
      schedule.startNext();
    }
    if (now < sendNs) return;
    if (this.sent % PROGRESS_REQUESTS === 0) onProgress(this.sent);
    this.outlook.beforeRequest(this.sent, this.counted > 0, this.countUnderWay);
    const request = new Request(this.sent++, now);
    this.open[request.index] = request;
    this.client.send(request);
  }

  private countNext(): void {
    const request = this.open[this.counted]!;
    this.open[this.counted++] = undefined;
    const cause = this.services.examine(request);
    const counted: Request = cause === null ? request : { ...request, failure: "other service", cause };
    this.tally.add(counted);
    this.calls.add(request);
    this.onCounted?.(counted);
    this.lenientTally.add(request);
    if (request.failure === null) this.lastTookNs = request.endNs! - request.startNs;
    this.hasSucceeded ||= request.failure === null;
    this.awaitsServer &&= request.failure !== null;
    if (!this.mayBeDead) return;
    const { plan } = this;
    const { failure, startNs, endNs } = request;
    const nextNs = startNsOf(this.counted, plan.rate);
    const quietNs = plan.commands[0]?.atNs ?? plan.durationNs;
    // A command can break a request that is waiting for a slow response.
    const isUnconnected = failure === "connect timeout" || plan.protocol === "udp";
    const failedNs = (isUnconnected || plan.commands.length === 0 ? startNs : endNs!) - this.startNs;
    if (failure === null || failedNs >= quietNs) this.mayBeDead = false;
    else if (nextNs >= quietNs || (nextNs >= FIRST_NS && this.counted >= FIRST_REQUESTS)) {
      if (plan.commands.some(mayStartServer)) this.awaitsServer = this.tally.hasOutage;
      else this.isDead = this.tally.hasOutage;
    }
  }
}
