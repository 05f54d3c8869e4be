/** Plans the calls of Services that an application's pods declare. */

import { servicesCalled } from "../../check/kubernetes/applications.ts";
import { proxyIn } from "../../host/images/image-spec.ts";
import { builtInImage } from "../../host/images/images.ts";
import { awaitedIn, callText, isLoopback } from "../../host/images/start-script.ts";
import { labelText } from "../../inspect/kubernetes/causes/manifests.ts";
import { KINDS, kindOf, labName } from "../../kube/api/kinds.ts";
import { containersOf } from "../../kube/api/pod.ts";
import type { ContainerSpec, Service } from "../../kube/api/schema.ts";
import { type DeclaredCall, declaredCalls, distinctCalls } from "../../lab/declared/calls.ts";
import { hasFixedPorts } from "../../lab/declared/listeners.ts";
import type { ListedCall } from "../../lab/lab.ts";
import { groupBy } from "../../util/group-by.ts";
import {
  clientCommand,
  commandEnd,
  isInternalName,
  noteUnserved,
  strayLoopbackCalls,
  type Workload,
  workloadKind,
} from "../calls.ts";
import { type Section, sh } from "../plan.ts";
import { type Application, argvOf, type Template, titleOf } from "./application.ts";
import { mountedFiles } from "./builds.ts";
import { kubectl } from "./entrances.ts";
import { isProxy } from "./images.ts";

interface ContainerCall extends DeclaredCall {
  /** It comes from `envFrom`, which gives a container all entries of a ConfigMap or Secret. */
  readonly isImported: boolean;
  readonly isSecret: boolean;
  /** `doubtWaits` reports it if no Service has its name. */
  readonly isAwaited: boolean;
}

export interface PodCall extends ListedCall {
  readonly pod: Template;
  /** Several workloads import it, and only one of them may need it. */
  readonly isShared: boolean;
}

function callsOf(app: Application, pod: Template, container: ContainerSpec): ContainerCall[] {
  const [env, open] = [true, false].map((withSecrets) => app.variablesOf(pod, container, withSecrets));
  const built = app.built.get(container);
  const argv = argvOf(container);
  const proxy = proxyIn(builtInImage(built?.stage?.base ?? container.image));
  const files = new Map([...(built?.proxy?.files ?? []), ...mountedFiles(app, pod, container)]);
  const shown = declaredCalls({ env: open, argv, proxy, files }).map(callText);
  return declaredCalls({ env, argv, proxy, files }).map((call) => ({
    ...call,
    isImported: call.source === "variable" && !container.env?.some(({ name }) => name === call.origin),
    isSecret: !shown.includes(callText(call)),
    isAwaited: awaitedIn(argv.join(" "), open).some(({ host }) => host === call.host),
  }));
}

/** Returns the Service that a pod means by a name, and the name that the lab calls. */
function targetOf(app: Application, pod: Template, host: string): { service: Service; host: string } | null {
  const found = app.resolve(pod, host);
  if (found !== undefined) return { service: found, host };
  // Objects without a namespace go wherever `kubectl -n` puts them.
  const [, short, namespace] = /^(.+)\.([^.]+)\.svc(?:\.cluster\.local\.?)?$/.exec(host) ?? [];
  const moved = short === undefined ? undefined : app.resolve(pod, short);
  if (moved !== undefined && app.unplaced.has(moved)) {
    app.warnings.push(
      `${host} resolves only if you apply the manifests to the namespace ${namespace}; the lab uses default, and calls ${short}`,
    );
    return { service: moved, host: short };
  }
  const [other] = servicesCalled(app.store, host);
  const isMisplaced =
    other !== undefined && !app.unplaced.has(other) && !app.unplaced.has(pod.owner) && !pod.spec.dnsConfig;
  return isMisplaced ? { service: other, host } : null;
}

/** Chooses the port of a call, and records what is not known about it. */
function portOf(
  app: Application,
  pod: Template,
  call: DeclaredCall,
  service: Service,
): Pick<ListedCall, "port" | "protocol"> {
  const isHeadless = service.spec.clusterIP === "None";
  const own = app
    .selectedBy(service)
    .flatMap(({ spec }) => containersOf(spec))
    .flatMap(({ ports = [] }) => ports);
  // A headless Service translates no port.
  const offered = (service.spec.ports ?? []).map(({ port, targetPort, protocol }) => ({
    port: isHeadless
      ? (own.find(({ name }) => name && name === targetPort)?.containerPort ?? (Number(targetPort) || port))
      : port,
    protocol: protocol === "UDP" ? ("udp" as const) : ("tcp" as const),
  }));
  const found = offered.find(({ port }) => port === (call.port ?? port));
  if (found !== undefined) return found;
  const { port, protocol, origin } = call;
  if (!isHeadless && !call.isPortGuessed) return { port, protocol };
  if (
    port !== null &&
    !call.isOptional &&
    !(isHeadless && own.some(({ containerPort }) => containerPort === port))
  )
    app.doubt(
      "guessed",
      `${titleOf(pod.owner)} seems to call port ${port} (${origin}), which ${titleOf(service)} does not list`,
      "correct the port, or delete this entry if the call works",
    );
  return { port: null, protocol };
}

const isStopped = ({ owner }: Template): boolean => Object(owner).spec.replicas === 0;

/** Reports whether `NAME.WORD` is more likely a Service in the wrong namespace than a domain. */
function hasOtherNamespace({ store }: Application, host: string): boolean {
  const name = /^([^.]+)\.(?!(?:com|org|net|io|local)$)[^.]+$/.exec(host)?.[1];
  return name !== undefined && servicesCalled(store, name).length > 0;
}

function loopbackCalls(app: Application, pod: Template, named: readonly PodCall[]): PodCall[] {
  const [container, ...sidecars] = containersOf(pod.spec);
  if (sidecars.length > 0 || pod.spec.hostNetwork || hasFixedPorts(builtInImage(container.image))) return [];
  const called = named
    .flatMap(({ host }) => servicesCalled(app.store, host))
    .flatMap((one) => app.selectedBy(one));
  const peers = app.templates
    .filter((one) => one !== pod && !called.includes(one))
    .map((one) => ({
      name: titleOf(one.owner),
      image: builtInImage(one.spec.containers[0].image),
      ports: app.targetPortsOf(one),
    }));
  return strayLoopbackCalls(
    { name: titleOf(pod.owner), ports: app.targetPortsOf(pod) },
    callsOf(app, pod, container),
    peers,
    app,
  ).map((call) => ({
    ...call,
    pod,
    from: labName(pod.owner),
    isShared: false,
  }));
}

/** Reports whether a Service can have servers that the lab does not start, such as the pods of an operator. */
const mayHaveOtherPods = ({ store }: Application, { spec }: Service): boolean =>
  spec.selector === undefined ||
  spec.type === "ExternalName" ||
  store.list().some((one) => !KINDS.includes(kindOf(one)) || one.kind === "ReplicationController");

function podCallsOf(app: Application, pod: Template): PodCall[] {
  const { containers, initContainers = [], hostAliases = [] } = pod.spec;
  const unserved: ContainerCall[] = [];
  const calls = [...containers, ...initContainers]
    .flatMap((container) => callsOf(app, pod, container))
    .filter(
      ({ host }) =>
        !hostAliases.some(({ hostnames }) => hostnames?.includes(host)) &&
        !/^kubernetes(?:\.default\b|$)/.test(host),
    )
    .flatMap((call): PodCall | [] => {
      const target = targetOf(app, pod, call.host);
      if (target === null) {
        if (!call.isAwaited && !isLoopback(call)) unserved.push(call);
        return [];
      }
      const servers = app.selectedBy(target.service);
      if (servers.includes(pod)) return [];
      if (servers.length > 0 ? servers.every(isStopped) : mayHaveOtherPods(app, target.service)) {
        app.warnings.push(
          `the lab makes no call for ${call.origin} of ${titleOf(pod.owner)}, because ${titleOf(target.service)} has no pods`,
        );
        return [];
      }
      const { origin, isOptional, isImported: isShared } = call;
      return {
        pod,
        from: labName(pod.owner),
        host: target.host,
        ...portOf(app, pod, call, target.service),
        origin,
        isOptional,
        isShared,
      };
    });
  noteUnserved(titleOf(pod.owner), unserved, app, {
    isInternal: (host) => isInternalName(host) || hasOtherNamespace(app, host),
    isSecret: (call) => unserved.some((one) => one === call && one.isSecret),
  });
  return [...calls, ...loopbackCalls(app, pod, calls)];
}

export function podCalls(app: Application): PodCall[] {
  const all = app.templates.filter((pod) => !isStopped(pod)).flatMap((pod) => podCallsOf(app, pod));
  // Only a policy or the host's network lets a call work for some pods of a namespace and fail for others.
  const differs = ({ spec }: Template): boolean =>
    app.store.list("NetworkPolicy").length > 0 || spec.hostNetwork === true;
  return distinctCalls(
    all.map((call) => {
      const isShared =
        call.isShared &&
        !call.isOptional &&
        differs(call.pod) &&
        all.some(({ pod, host }) => pod !== call.pod && host === call.host);
      return { ...call, isShared, isOptional: call.isOptional || isShared };
    }),
  );
}

/** Reports whether a pod's first container is a server. Another one may have ended. */
export function keepsRunning({
  spec: {
    containers: [{ image, command, args, ports }],
  },
}: Template): boolean {
  const isServer = builtInImage(image)?.tcp.length !== 0;
  return Boolean(ports?.length) || (isServer && !/(?:^|\/)(?:ba|a)?sh$/.test((command ?? args)?.[0] ?? ""));
}

export function workloadsOf(app: Application, calls: readonly PodCall[]): Workload[] {
  const running = app.templates.filter((pod) => !isStopped(pod) && keepsRunning(pod));
  return running.map((pod) => {
    const { owner, spec } = pod;
    const services = app.store.list("Service").filter((one) => app.selectedBy(one).includes(pod));
    const own = spec.containers.flatMap(({ ports = [] }) => ports);
    const offered = services.flatMap(({ metadata: { name }, spec: { ports = [], clusterIP } }) =>
      ports.map(({ port, targetPort, nodePort }) => {
        const target =
          own.find((one) => one.name && one.name === targetPort)?.containerPort ??
          (Number(targetPort) || port);
        return { port, target, nodePort, to: `${name}:${clusterIP === "None" ? target : port}` };
      }),
    );
    const hasProxy = spec.containers.every((one) => isProxy(app, one));
    return {
      name: labName(owner),
      kind: workloadKind(hasProxy, builtInImage(spec.containers[0].image)),
      hosts: calls.flatMap((call) => (services.includes(app.resolve(call.pod, call.host)!) ? call.host : [])),
      ports: new Map(offered.flatMap(({ port, target, to }) => [[port, to] as const, [target, to] as const])),
      published: [
        ...offered.flatMap(({ nodePort }) => nodePort || []),
        ...own.flatMap(({ hostPort }) => hostPort || []),
      ],
      peers: running.flatMap((one) =>
        one !== pod && one.owner.metadata.namespace === owner.metadata.namespace ? labName(one.owner) : [],
      ),
    };
  });
}

const execLine = (call: PodCall): string => {
  const { kind, metadata } = call.pod.owner;
  return (
    sh`exec ${keepsRunning(call.pod) ? `${kind.toLowerCase()}/${metadata.name}` : "lab-caller"} -- ` +
    clientCommand(call)
  );
};

function podSection(calls: readonly PodCall[]): Section {
  const [{ pod }] = calls;
  const lines = calls.map((call) => execLine(call) + commandEnd(call));
  const start = sh`run lab-caller --labels ${labelText(pod.labels) || "run=lab-caller"} --image nicolaka/netshoot -- sleep infinity`;
  return {
    text: `A pod ${keepsRunning(pod) ? "" : "with the labels "}of ${titleOf(pod.owner)} calls ${calls.map((call) => `${callText(call)} (${call.origin})`).join(", ")}:`,
    steps: (keepsRunning(pod) ? lines : [start, ...lines, "delete pod lab-caller"]).map((line) =>
      kubectl(pod.owner.metadata.namespace, line),
    ),
  };
}

export function callSections(calls: readonly PodCall[]): Section[] {
  const shared = groupBy(calls, callText).filter((group) =>
    group.every(({ isShared, pod }) => isShared && keepsRunning(pod)),
  );
  return [
    ...groupBy(calls, ({ from }) => from).map(podSection),
    ...shared.map((group) => {
      const steps = group.map((call) => kubectl(call.pod.owner.metadata.namespace, execLine(call)));
      return {
        text: `Several workloads import ${group[0].origin}. At least one of them must reach ${callText(group[0])}:`,
        steps: [{ ...steps[0], command: steps.map(({ command }) => command).join(" \\\n    || ") }],
      };
    }),
  ];
}
