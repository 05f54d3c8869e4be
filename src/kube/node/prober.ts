/** The probes of one run of a container, which kubelet sends from the node (pkg/kubelet/prober, pkg/probe). */

import type { TextSubstitutes } from "../../engine/core/key-ring.ts";
import { MIB } from "../../engine/core/snmp.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import { asBackground } from "../../host/background.ts";
import type { CheckResult } from "../../host/container/check-command.ts";
import { portGuesses } from "../../host/images/guessed-ports.ts";
import { callsIn, callText, isLoopback, pagesNeededBy } from "../../host/images/start-script.ts";
import { type Coroutine, type Process, sleep } from "../../host/process.ts";
import { SIGNALS } from "../../host/signals.ts";
import { TlsError } from "../../host/tls/session.ts";
import { SysError } from "../../util/errors.ts";
import type { Pod } from "../api/pod.ts";
import type { ContainerSpec, Probe } from "../api/schema.ts";
import { errorText, sendProbe } from "./probe-request.ts";

type ProbeKind = "startupProbe" | "readinessProbe" | "livenessProbe";

/** The time in which a server starts to listen. */
const FIRST_PROBE_NS = 20 * MS;
const INDEX = /^\/?(?:index\.html)?(?:\?|$)/;
/** With these fields, a real container may have further files or variables. The stand-in of nginx has no PID file. */
const UNKNOWN_STATE = /"(?:postStart|fieldRef|mountPath)":|nginx\.pid/;

/** The sender of probes. It is also the `Skb.daemon` of their packets, which tells them from users' requests. */
export const PROBER = "kubelet";

export interface Probed {
  readonly pod: Pod;
  readonly spec: ContainerSpec;
  readonly main: Process;
  /** True if the server answers every path, although the real one has only a welcome page. */
  readonly hasOnlyIndex: boolean;
  /** True if the server follows the user's configuration, which may test any part of a request. */
  readonly isConfigured: boolean;
  /** True if the server stands in for a program whose files, processes and pages are unknown. */
  readonly isStandIn: boolean;
  readonly variables: ReadonlyMap<string, string>;
  exec(argv: readonly string[], timeoutNs: number): Coroutine<CheckResult>;
  /** Called when an `exec` probe counts as passed, because it needs a program that the lab lacks. */
  onSkipped(): void;
  onChange(): void;
  /** Called when a startup or liveness probe has failed too often. */
  onDead(probe: Probe): void;
}

/** Returns a probe whose credentials are substitutes, because captures show it. */
function withoutSecrets(probe: Probe, texts: TextSubstitutes): Probe {
  if (probe.httpGet === undefined) return probe;
  const { path = "", httpHeaders = [] } = probe.httpGet;
  const httpGet = {
    ...probe.httpGet,
    // The built-in server reads the size of its response, and its delay.
    path: path.replace(/\?(?!(?:s|size)=[\d.]+$)(.+)/s, (_, query) => `?${texts.onWire(query)}`),
    httpHeaders: httpHeaders.map(({ name, value }) => ({
      name,
      value: /^host$/i.test(name) ? value : texts.onWire(value),
    })),
  };
  return { ...probe, httpGet };
}

export class Prober {
  readySinceNs: number | null = null;
  /** True until the container is ready, or a probe has reached its failure threshold. */
  isStarting = true;
  /** The latest result of each probe that fails now. */
  readonly failures = new Map<ProbeKind, string>();
  /** The probes that count as passed because the lab cannot tell, as noun phrases. */
  readonly assumed = new Set<string>();
  private readonly target: Probed;
  private readonly workers: Process[] = [];

  constructor(target: Probed) {
    this.target = target;
    if (target.spec.startupProbe === undefined) this.onStarted();
    else this.spawn("startupProbe");
  }

  stop(): void {
    this.setReady(false);
    for (const worker of this.workers) worker.kill(SIGNALS.KILL);
  }

  private onStarted(): void {
    const { readinessProbe, livenessProbe } = this.target.spec;
    if (readinessProbe === undefined) this.setReady(true);
    else this.spawn("readinessProbe");
    if (livenessProbe !== undefined) this.spawn("livenessProbe");
  }

  private setReady(isReady: boolean): void {
    this.isStarting = false;
    this.readySinceNs = isReady ? (this.readySinceNs ?? this.target.main.machine.kernel.sim.now) : null;
  }

  private spawn(kind: ProbeKind): void {
    const { machine } = this.target.main;
    this.workers.push(
      asBackground(machine.spawn(PROBER, machine.hostNs, (process) => this.work(process, kind))),
    );
  }

  private *work(process: Process, kind: ProbeKind): Coroutine<number> {
    const { pod, spec, main, onChange, onDead } = this.target;
    const { sim, notes, keys } = main.machine.kernel;
    // Without files beside the lab file, a proxy does not look up the originals.
    const isPublic = this.target.isConfigured && keys.substitutes.publicText === null;
    const probe = isPublic ? spec[kind]! : withoutSecrets(spec[kind]!, keys.texts);
    let dueNs = main.startedNs + FIRST_PROBE_NS + (probe.initialDelaySeconds ?? 0) * SEC;
    for (let streak = 0; ;) {
      yield* sleep(Math.max(0, dueNs - sim.now));
      dueNs = sim.now + (probe.periodSeconds || 10) * SEC;
      const failure = yield* this.attempt(process, kind, probe);
      const passes = failure === null;
      streak = passes === this.failures.has(kind) ? 1 : streak + 1;
      if (passes) this.failures.delete(kind);
      else this.failures.set(kind, `its ${kind} fails ${failure}`);
      if (streak !== (passes ? probe.successThreshold || 1 : probe.failureThreshold || 3)) continue;
      if (!passes) notes.add(`the ${kind} of ${pod.owner || `Pod/${pod.name}`} failed ${failure}`);
      if (kind === "readinessProbe") this.setReady(passes);
      else if (!passes) onDead(probe);
      else if (kind === "startupProbe") this.onStarted();
      else continue;
      onChange();
      if (kind !== "readinessProbe") return 0;
    }
  }

  private assume(kind: ProbeKind, which: string): null {
    const { pod, main } = this.target;
    const what = `the ${kind} of ${pod.owner || `Pod/${pod.name}`} ${which}`;
    this.assumed.add(what);
    main.machine.kernel.notes.add(`not modelled: ${what}; it passes`);
    return null;
  }

  /** Returns why an `exec` probe fails, or null. Its output stays out of the result, because it may hold secrets. */
  private *execute(kind: ProbeKind, argv: readonly string[], timeoutNs: number): Coroutine<string | null> {
    const { spec, main, hasOnlyIndex, isStandIn, variables, exec, onSkipped } = this.target;
    const [line, refusals] = [argv.join(" "), main.ns.mib[MIB.TcpAttemptFails]];
    const { status, isUnknown, searchesPage } = yield* exec(argv, timeoutNs);
    if (status === null) return "with a timeout";
    const calls = callsIn(line, variables);
    const remote = calls.find((call) => !isLoopback(call));
    // No shell splits the command, so the real container hardly has such a program either.
    if (isUnknown && /\s/.test(argv[0])) return this.assume(kind, "with a space in the name of its program");
    if (isUnknown && remote)
      return this.assume(kind, `with a missing program that calls ${callText(remote)}`);
    if (!isUnknown && status === 0) {
      const lacksPage = hasOnlyIndex && pagesNeededBy(line, variables).some(({ path }) => !INDEX.test(path));
      return lacksPage ? this.assume(kind, "for a path that the real server may lack") : null;
    }
    if (!isUnknown && !(searchesPage && (isStandIn || hasOnlyIndex))) {
      const isRefused = main.ns.mib[MIB.TcpAttemptFails] > refusals;
      if (isRefused && !remote && portGuesses.has(main))
        return this.assume(kind, "on a port that its image is not known to have");
      const knowsState = !isStandIn && (calls.length > 0 || !UNKNOWN_STATE.test(JSON.stringify(spec)));
      if (isRefused || remote || knowsState || /^(?:\S*sh -c )?(?:\S*false|exit \d+)$/.test(line))
        return `with status ${status}`;
    }
    onSkipped();
    return null;
  }

  /** Returns where and why the probe fails, or null. */
  private *attempt(process: Process, kind: ProbeKind, probe: Probe): Coroutine<string | null> {
    const { pod, spec, main, hasOnlyIndex, isStandIn } = this.target;
    const argv = probe.exec?.command ?? [];
    if (argv.length > 0) return yield* this.execute(kind, argv, (probe.timeoutSeconds || 1) * SEC);
    const action: Probe["httpGet"] = probe.httpGet ?? probe.tcpSocket ?? probe.grpc;
    if (action === undefined) return null;
    const assume = (which: string): null => this.assume(kind, which);
    const port = spec.ports?.find(({ name }) => name === action.port)?.containerPort ?? Number(action.port);
    if (!Number.isInteger(port) || port < 1 || port > 65535)
      return `on port ${action.port}: the container declares no such port`;
    const address = action.host ? parseIp4(action.host.replace(/^localhost$/, "127.0.0.1")) : pod.address;
    if (address === null) return assume(`for the host name ${action.host}`);
    try {
      const failure = yield* sendProbe(process, address, port, probe);
      if (failure !== null) return `on port ${port}: ${failure}`;
      return hasOnlyIndex && !INDEX.test(action.path ?? "")
        ? assume(`for a path that the real server may lack (${action.path})`)
        : null;
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      // A stand-in has no TLS, although its real program may.
      if (error instanceof TlsError && isStandIn) return null;
      if (error.code === "ECONNREFUSED" && portGuesses.has(main))
        return assume(`on a port that its image is not known to have (${port})`);
      return `on port ${port}: ${errorText(error)}`;
    }
  }
}
