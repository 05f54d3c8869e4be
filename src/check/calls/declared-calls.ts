/** Adds the calls that a cluster's workloads declare to its check. Each name is resolved in its caller's namespace. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { getAddrInfo, ResolveError } from "../../host/dns/resolver.ts";
import { proxyIn } from "../../host/images/image-spec.ts";
import { callText } from "../../host/images/start-script.ts";
import { DNS_PORT, lookupFault } from "../../inspect/causes/dns.ts";
import { type Fault, fault } from "../../inspect/failure/failure.ts";
import { evidenceText, localFinding } from "../../inspect/failure/mismatch.ts";
import { isSameObject, objectAt } from "../../inspect/failure/object.ts";
import type { FailedStart } from "../../inspect/failure/orchestrator.ts";
import { diagnosesOf } from "../../inspect/registry.ts";
import { containerCalls, distinctCalls } from "../../lab/declared/calls.ts";
import { listening } from "../../lab/declared/listeners.ts";
import type { Lab, ListedCall } from "../../lab/lab.ts";
import { listenersOf } from "../../lab/listeners.ts";
import { addressesIn } from "../../lab/network/underlay.ts";
import { DISCARD_PORT } from "../../lab/network/wire-packet.ts";
import type { Orchestrator } from "../../lab/orchestrator.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { lossText } from "../../search/exchange/loss.ts";
import { distinct } from "../../util/group-by.ts";
import { combine, type Evidence, withEvidence } from "../duties/duties.ts";
import type { CheckResult, Finding } from "../duties/finding.ts";
import { listenersFor } from "../invariants/servers.ts";
import type { Applications, RunningContainer } from "./applications.ts";
import { type Call, type ClusterTraffic, type Invariants, portText, withServer } from "./calls.ts";
import { representedNodes } from "./sampling.ts";

const NO_CALLS =
  "the project's files declare no call between its services, so none was tested; source code was not read";

const LOOKUP_TIMEOUT_NS = 120 * SEC;
/** The most replicas of a workload that make its calls. Each is on another node. */
const MAX_CALLERS = 4;

interface Lookup {
  readonly call: ListedCall;
  readonly caller: RunningContainer;
  found: readonly number[] | ResolveError | null;
}

const titleOf = (call: ListedCall): string =>
  `${call.from} calls ${callText(call)}${call.origin && ` (${call.origin})`}`;

/** Returns the calls of the cluster's services that the containers' own settings declare. */
export function extractedCalls(
  { containers, servicesCalled }: Applications,
  orchestrator: Orchestrator,
): ListedCall[] {
  const representatives = distinct(containers(), ({ workload, options }) => `${workload} ${options.image}`);
  return representatives.flatMap((container) => {
    const { workload, env, ns } = container;
    return containerCalls(container).flatMap((call): ListedCall | [] => {
      const called = servicesCalled(call.host);
      if (called.every((name) => orchestrator.servicesAt?.(ns).includes(name))) return [];
      // One file often gives the same variables to workloads that do not use them all.
      const isShared =
        call.source === "variable" &&
        representatives.some(
          (other) => other.workload !== workload && other.env.get(call.origin) === env.get(call.origin),
        );
      return { ...call, from: workload, isOptional: call.isOptional || call.isPortGuessed || isShared };
    });
  });
}

/** The declared calls of one cluster, during one check. */
class DeclaredCalls {
  private readonly lab: Lab;
  private readonly applications: Applications;
  private readonly failedStarts: readonly FailedStart[];
  private readonly lookups: Lookup[] = [];
  private readonly findings: Finding[] = [];
  /** These count only in a cluster without another fault, from which they may follow. */
  private readonly symptoms: Finding[] = [];
  private readonly doubts: Doubt[] = [];
  private readonly warnings = new Set<string>();

  /** Resolves the names. That needs the lab's programs, and virtual time passes. */
  constructor(lab: Lab, orchestrator: Orchestrator, applications: Applications) {
    this.lab = lab;
    this.applications = applications;
    const calls = lab.spec.calls ?? extractedCalls(applications, orchestrator);
    const containers = applications.containers();
    // A listed host is a name from the user's files, and no placeholder.
    this.failedStarts = (applications.failedStarts?.() ?? []).filter(
      ({ workload, host }) =>
        lab.spec.calls?.some((call) => call.from === workload && call.host === host) ?? true,
    );
    for (const { workload, host, cause } of this.failedStarts)
      this.findings.push({
        ...localFinding(`${workload} calls ${host}: the name does not resolve`, cause),
        advice: cause.advice!,
      });
    let represented: Set<string> | undefined;
    for (const call of distinctCalls(calls)) {
      if (this.failedStarts.some(({ workload }) => workload === call.from)) continue;
      const own = containers.filter(({ workload }) => workload === call.from);
      if (own.length === 0 && !call.isOptional)
        this.doubts.push(
          skipped(
            `${call.from} does not run, so its calls were not made`,
            "start it, or remove its entries under `calls`",
          ),
        );
      const callers = distinct(own, ({ ns }) => ns.kernel);
      if (callers.length > MAX_CALLERS) represented ??= representedNodes(lab);
      for (const caller of callers.filter(
        ({ ns }, i) => i < MAX_CALLERS || !represented!.has(ns.kernel.name),
      ))
        this.startLookup({ call, caller, found: null });
    }
    if (this.lookups.length > 0)
      lab.runUntil(() => this.lookups.every(({ found }) => found !== null), LOOKUP_TIMEOUT_NS);
  }

  /** Returns the workload with these calls. */
  join(workload: ClusterTraffic): ClusterTraffic {
    const containers = this.applications.containers();
    const calls = this.lookups.flatMap((lookup) => this.exchangesOf(lookup, containers));
    return {
      ...workload,
      calls: (doubts) => [...workload.calls(doubts), ...calls],
      exemption: (loss) =>
        loss.exchange.isOptional
          ? { warning: `if ${loss.exchange.what}, that fails: ${lossText(loss)}` }
          : (workload.exemption?.(loss) ?? null),
      revise: (result) => this.withFindings(workload.revise?.(result) ?? result),
    };
  }

  private startLookup(lookup: Lookup): void {
    const { caller, call } = lookup;
    this.lookups.push(lookup);
    this.lab.machine(caller.ns.kernel.name).spawn("getent", caller.ns, function* (self) {
      self.resolver = caller.resolver();
      try {
        lookup.found = yield* getAddrInfo(self, call.host, 4);
      } catch (error) {
        if (!(error instanceof ResolveError)) throw error;
        lookup.found = error;
      }
      return 0;
    });
  }

  private fail(
    { call, caller }: Lookup,
    problem: string,
    cause: Fault,
    advice: string,
    list = this.findings,
  ): [] {
    if (call.isOptional) this.warnings.add(`if ${titleOf(call)}, that fails: ${problem}`);
    else list.push({ ends: [caller.ns.kernel.name], problem: `${titleOf(call)}: ${problem}`, cause, advice });
    return [];
  }

  private exchangesOf(lookup: Lookup, containers: readonly RunningContainer[]): Call[] {
    const { call, caller, found } = lookup;
    if (found === null || !containers.some(({ ns }) => ns === caller.ns)) {
      this.doubts.push(
        skipped(`a container of ${call.from} ended before its calls were made`, "keep it running"),
      );
      return [];
    }
    if (!(found instanceof ResolveError))
      return found.flatMap((address) => this.exchangeWith(lookup, address, containers));
    const { lab } = this;
    const [machine, netns] = [caller.ns.kernel.name, caller.ns.name];
    const silent =
      found.failed?.error && !lab.orchestrators.isEmbeddedDns(found.failed.server)
        ? found.failed.server
        : null;
    const context = {
      lab,
      nodes: lab.orchestrators.nodes(),
      diagnoses: diagnosesOf(lab),
      controlFault: () => null,
      underlayFault: () => null,
    };
    const cause = lookupFault(context, { name: call.host, machine, netns, silentServer: silent });
    const isSymptom = silent !== null || cause.needsProbes || cause.code !== "dns";
    // The doubt about a task that does not run covers its name.
    if (cause.code === "no-backend") this.warnings.add(`${titleOf(call)}, which has no running server`);
    else
      this.fail(
        lookup,
        "the name does not resolve",
        { ...cause, message: `${titleOf(call)}. ${cause.message}` },
        cause.advice ?? "correct the name, or let the caller reach that service",
        isSymptom ? this.symptoms : this.findings,
      );
    // The search finds what stops the query.
    return silent === null
      ? []
      : this.exchangeWith(lookup, silent, containers, { protocol: "udp", port: DNS_PORT });
  }

  private exchangeWith(
    lookup: Lookup,
    address: number,
    containers: readonly RunningContainer[],
    wanted: Pick<ListedCall, "protocol" | "port"> = lookup.call,
  ): Call[] {
    const { lab } = this;
    const { call, caller } = lookup;
    const front = this.applications.frontendAt(address);
    const isServer = (ns: NetNs): boolean =>
      front?.servers.includes(ns) ?? addressesIn(ns).some(({ addr }) => addr === address);
    const hosts = [...lab.machines.values()].map(({ hostNs }) => hostNs);
    const isLocal = address >>> 24 === 127;
    const servers = isLocal
      ? [caller.ns]
      : [...new Set([...containers.map(({ ns }) => ns), ...hosts])].filter(isServer);
    if (servers.length === 0) {
      this.warnings.add(`${titleOf(call)}, but the lab has no server behind ${formatIp(address)}`);
      return [];
    }
    const offered =
      front?.ports ??
      (isLocal ? listenersOf : listenersFor)(lab, servers[0], 4).filter(({ program }) => program !== "");
    const fitting = offered.filter(({ port }) => port === (wanted.port ?? port));
    // Most settings do not show their protocol.
    const open = fitting.find(({ protocol }) => protocol === wanted.protocol) ?? fitting.at(0);
    const { protocol, port } = open ?? { protocol: wanted.protocol, port: wanted.port ?? DISCARD_PORT };
    const to = caller.ns.kernel.name;
    if (open === undefined && wanted.port !== null) {
      const ports = [...new Set(offered.map(portText))].join(", ") || "no port";
      const message = `${call.host}${isLocal ? " is the caller's own container, which" : ""} serves ${ports}, but ${call.from} calls ${portText({ protocol, port })}`;
      const programs = containers.filter(({ ns }) => ns === servers[0]);
      // A lab file that lists its calls also lists all ports of the images that it declares.
      const isListed = lab.spec.calls !== undefined && programs.every(({ options }) => !options.spec.quiet);
      if (front?.ports !== undefined || isListed || programs.every((one) => isClosed(one, port)))
        return this.fail(
          lookup,
          "the port is closed",
          fault("no-listener", objectAt(servers[0], "socket", portText({ protocol, port })), message),
          `${isLocal ? "name the service" : "correct the port"} in ${call.origin || "the call"}`,
        );
      this.warnings.add(`the stand-in for ${message}; the real server is assumed to listen there`);
    }
    const exchange: Call = {
      duty: "calls",
      purpose: "declared",
      from: caller.ns,
      to,
      what: titleOf(call),
      isOptional: call.isOptional,
      protocol,
      address,
      port,
      servers,
    };
    return [front?.ports === undefined ? withServer(exchange) : exchange];
  }

  private withFindings(result: CheckResult): CheckResult {
    const all = [...this.findings, ...(result.findings.length === 0 ? this.symptoms : [])];
    // The replicas of one workload fail alike.
    const findings = distinct(all, (one) => evidenceText({ ...one, label: "" }));
    const own = combine([
      { duty: "calls", scope: this.symptoms.length > 0 ? "part" : "unused", findings, doubts: this.doubts },
    ]);
    // A proxy that is about to exit again has a namespace, and no listener.
    const places = this.applications
      .containers()
      .flatMap(({ workload, ns }) => (this.failedStarts.some((one) => one.workload === workload) ? ns : []));
    const others = result.findings.filter(
      ({ cause }) =>
        cause.code !== "no-listener" ||
        !places.some((ns) => isSameObject(objectAt(ns, "socket", cause.object.key), cause.object)),
    );
    return withEvidence({ ...result, findings: others }, { ...own, warnings: [...this.warnings] });
  }
}

/** Reports whether a port that is closed in the lab is closed in the real container too. */
function isClosed({ options: { spec, mounts }, env, argv }: RunningContainer, port: number): boolean {
  if (proxyIn(spec) !== undefined || (!spec.closed && spec.tcp.length > 0)) return true;
  return (
    listening({ image: spec, env, argv, ports: [], mounts: mounts.map(({ target }) => target) }, port) ===
    "no"
  );
}

/** Runs the invariants, and adds the declared calls to their workload. The lookups come first, because they take time. */
export function withDeclaredCalls(
  lab: Lab,
  orchestrator: Orchestrator,
  applications: Applications | null | undefined,
  invariants: () => Invariants,
): Invariants {
  const declared = applications && new DeclaredCalls(lab, orchestrator, applications);
  const result = invariants();
  return declared && result.workload ? { ...result, workload: declared.join(result.workload) } : result;
}

/**
 * In the lab of a project, the file's requests are the calls from outside. Exchanges carry no HTTP, so only those requests
 * meet the settings of a proxy that are not modelled.
 */
export function projectEvidence(lab: Lab): Evidence {
  const { calls } = lab.spec;
  const doubts = calls === undefined ? [] : lab.doubts("expected", 0, true);
  const warnings = calls?.length === 0 ? [NO_CALLS] : [];
  return { duty: "calls", scope: doubts.length > 0 ? "part" : "unused", doubts, warnings };
}
