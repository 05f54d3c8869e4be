/** Plans the calls between the services of a stack. */

import { proxyIn } from "../../host/images/image-spec.ts";
import { builtInImage, repositoryOf } from "../../host/images/images.ts";
import { awaitedIn, callText, isLoopback } from "../../host/images/start-script.ts";
import { type DeclaredCall, declaredCalls, distinctCalls } from "../../lab/declared/calls.ts";
import { hasFixedPorts, type Listening, listening } from "../../lab/declared/listeners.ts";
import type { ImageTopology } from "../../lab/file/topology.ts";
import type { ListedCall } from "../../lab/lab.ts";
import { type Doubt, guessed } from "../../lab/verdict.ts";
import { networkNames } from "../../userland/docker/stack/convert.ts";
import { dictOf, textsOf } from "../../userland/docker/stack/normalise.ts";
import { groupBy } from "../../util/group-by.ts";
import { imageStart } from "../build/start.ts";
import {
  clientCommand,
  commandEnd,
  isInternalName,
  noteUnserved,
  strayLoopbackCalls,
  type Workload,
  workloadKind,
} from "../calls.ts";
import { runsOwnProgram } from "../images.ts";
import { type Section, sh } from "../plan.ts";
import { checkCalls, checkLineOf } from "./health.ts";
import { baseOf, mountsOf, type Service } from "./load.ts";
import { hasName, isExtraHost, isServiceName, seesOthers, sharesNetwork } from "./names.ts";
import type { Draft } from "./read.ts";
import { offeredPorts, textsByTarget } from "./routes.ts";

export interface ServiceCall extends ListedCall {
  readonly caller: Service;
  readonly server: Service;
  /** The server's stand-in must listen on the port. */
  readonly opensPort: boolean;
  /** The server's own files name only other ports. */
  readonly isContradicted?: true;
}

type Matched = DeclaredCall & Pick<ServiceCall, "from" | "caller" | "server">;

/** Any port shows the path to a server whose own is not known. */
const STAND_IN_PORT = 80;

const isStopped = ({ keys }: Service): boolean => dictOf(keys.deploy).replicas === 0;
/** Returns the key that says that one service needs another. A swarm ignores both keys, but they show a call. */
const dependency = ({ keys }: Service, { name }: Service): string | undefined =>
  ["depends_on", "links"].find((key) => textsOf(keys[key]).some((one) => one.split(":")[0] === name));
const isShared = ({ caller, source, origin }: Matched): boolean =>
  source === "variable" && caller.declared.shared.has(origin);

export function callsOf({ declared, proxy, files, built, replacedProxy }: Service): DeclaredCall[] {
  const { env = [], entrypoint = [], command = [] } = built?.stage ?? {};
  const defaults = new Map([...env].filter(([name]) => !declared.env.has(name)));
  return [
    ...declaredCalls({
      ...declared,
      proxy: proxy ?? replacedProxy?.name ?? proxyIn(builtInImage(built?.stage?.base ?? "")),
      files: textsByTarget({ files }),
    }),
    // The defaults of an image are often those for development.
    ...declaredCalls({
      env: defaults,
      argv: declared.argv.length > 0 ? [] : [...entrypoint, ...command],
    }).map((call) => ({ ...call, isOptional: true })),
  ];
}

/** Returns the ports that the files name for a service's own program. */
function namedPorts(service: Service): number[] {
  const { keys, built, ports } = service;
  const image = built?.stage?.base ?? String(keys.image);
  return [
    ...(/:[^/]*fpm/.test(image) ? [9000] : []),
    ...(builtInImage(image)?.tcp ?? []),
    ...offeredPorts(service),
    ...ports.map(({ targetPort }) => targetPort),
    ...textsOf(keys.expose).flatMap((port) => Number.parseInt(port, 10) || []),
    ...(built?.stage?.exposed ?? []).map(({ port }) => port),
    ...checkCalls(service).flatMap((call) => (isLoopback(call) ? (call.port ?? []) : [])),
  ];
}

/** Returns `modelled` if the lab runs the server's own program, which then decides. */
function listeningOf(server: Service, port: number, { stack }: Draft): Listening | "modelled" {
  const { image, keys, declared, built, proxy, missing } = server;
  const isOwn = image === null || runsOwnProgram(image, String(keys.image));
  if (proxy !== undefined || (!isOwn && !image.closed))
    return missing.length === 0 && (proxy !== undefined || image!.tcp.length > 0) ? "modelled" : "unlikely";
  const found = listening(
    {
      image: isOwn ? null : image,
      env: new Map([...(built?.stage?.env ?? []), ...declared.env]),
      argv: [...declared.argv, checkLineOf(server), ...(built?.stage ? imageStart(built.stage).argv : [])],
      ports: namedPorts(server),
      mounts: mountsOf(keys, stack.compose).map(([, target]) => target),
    },
    port,
  );
  return found === "no" && built !== undefined ? "unlikely" : found;
}

/** Chooses the port of a call, and records what is not known about it. */
function withPort(call: Matched, draft: Draft): ServiceCall {
  const { caller, server, origin, isOptional } = call;
  const { image, proxy, ports, keys } = server;
  const host =
    isLoopback(call) || isServiceName(server, call.host, draft.name) ? call.host : `tasks.${server.name}`;
  const isStandIn =
    proxy === undefined && (image === null || image.closed || runsOwnProgram(image, String(keys.image)));
  const port = call.port ?? (isStandIn ? (namedPorts(server).at(0) ?? STAND_IN_PORT) : null);
  const nameOnly = { ...call, host, port: null, opensPort: false };
  if (port === null) return nameOnly;
  const isUdp =
    image?.udp.includes(port) || ports.some((one) => one.targetPort === port && one.protocol === "udp");
  const whole = { ...nameOnly, port, ...(isUdp && isStandIn && { protocol: "udp" as const }) };
  const found = call.port === null ? "yes" : listeningOf(server, port, draft);
  const isCertain = !isOptional && !call.isPortGuessed;
  if (server.built?.proxy?.isGuessed && isCertain && ![STAND_IN_PORT, ...namedPorts(server)].includes(port))
    draft.doubts.push({
      kind: "guessed",
      what: `${caller.name} calls ${server.name} on port ${port} (${origin}), which the Dockerfile that was guessed for it does not expose`,
      remedy: `give ${server.name} its \`build\` key, and create the lab again`,
      mayCauseFailures: true,
    });
  if (found === "modelled") return isCertain && whole.protocol === "tcp" ? whole : nameOnly;
  if (found === "no" && isCertain) return whole;
  if (found === "unknown")
    draft.assumptions.push(
      `${server.name} listens on port ${port}. Only its callers name that port, so the lab cannot check it.`,
    );
  if (found === "yes" || found === "unknown") return { ...whole, opensPort: true };
  const isPublished = ports.some(({ publishedPort }) => publishedPort === port);
  const own = [...new Set(namedPorts(server))].filter((one) => one !== port).join(", ");
  const what = `${caller.name} calls ${server.name} on ${isPublished ? "its published " : ""}port ${port} (${origin}), on which the real container is not known to listen${own && `; its own port is ${own}`}`;
  if (isOptional) draft.warnings.push(what);
  else
    draft.doubts.push({
      kind: "guessed",
      what,
      remedy: "call the container's own port, or delete this entry if it listens on both",
    });
  // The lab's requests pass through a proxy. They must not fail over what is only a doubt.
  const isForwarded = call.source === "proxy" && isStandIn && !isOptional;
  return isForwarded ? { ...whole, opensPort: true, isContradicted: true } : nameOnly;
}

function matchedCalls(caller: Service, draft: Draft): Matched[] {
  const { stack, name } = draft;
  const unserved: DeclaredCall[] = [];
  const from = `${name}_${caller.name}`;
  const calls = callsOf(caller);
  const matched = calls.flatMap((call): Matched | [] => {
    const named = stack.services.filter((one) => hasName(one, call.host, name));
    if (isLoopback(call) || named.includes(caller) || isExtraHost(caller, call.host)) return [];
    const server = named.find((one) => sharesNetwork(stack, caller, one) && !isStopped(one)) ?? named.at(0);
    if (server !== undefined) return { ...call, from, caller, server };
    unserved.push(call);
    return [];
  });
  // `check` then knows that the name is the user's, if the proxy exits because of it.
  for (const call of caller.proxy === undefined ? [] : unserved)
    if (call.source === "proxy" && call.host !== "" && isInternalName(call.host))
      draft.unlinked.push({ ...call, from, isOptional: true });
  // `waitDoubts` reports the servers that a command waits for.
  const awaited = awaitedIn(caller.declared.argv.join(" "), caller.env).map(({ host }) => host);
  noteUnserved(
    caller.name,
    unserved.filter(({ host }) => !awaited.includes(host)),
    draft,
    { mayBeElsewhere: seesOthers(stack, caller) },
  );
  if (networkNames(caller.keys).some((key) => /host/.test(key)) || hasFixedPorts(caller.image))
    return matched;
  const peers = stack.services
    .filter((one) => one !== caller && !matched.some(({ server }) => server === one))
    .map((one) => ({ ...one, ports: namedPorts(one) }));
  const stray = strayLoopbackCalls({ name: caller.name, ports: offeredPorts(caller) }, calls, peers, draft);
  return [...matched, ...stray.map((call) => ({ ...call, from, caller, server: caller }))];
}

/** Returns the calls that only `depends_on` or `links` shows, because the host is in the source code. */
function dependencyCalls(
  caller: Service,
  named: readonly Matched[],
  { stack, name, warnings }: Draft,
): Matched[] {
  // A proxy follows its configuration. The other keys often only order the start, and so point at a caller or a job.
  if (caller.proxy !== undefined) return [];
  const isNamed = (from: Service, to: Service): boolean =>
    named.some((call) => call.caller === from && call.server === to && !call.isOptional);
  return stack.services.flatMap((server): Matched | [] => {
    const origin = dependency(caller, server);
    const isProxy = (server.proxy ?? server.replacedProxy) !== undefined;
    if (origin === undefined || isProxy || isStopped(server) || !sharesNetwork(stack, caller, server))
      return [];
    if (isNamed(caller, server) || isNamed(server, caller)) return [];
    const called = named.flatMap((call) => (call.server === server && !call.isOptional && call.port) || []);
    const port = called.at(0) ?? namedPorts(server).at(0);
    if (port === undefined) {
      warnings.push(
        `the lab makes no call for ${origin} of ${caller.name}, because no port of ${server.name} is known`,
      );
      return [];
    }
    const endpoint = {
      host: server.name,
      port,
      protocol: "tcp",
      isPortGuessed: false,
      isOptional: false,
    } as const;
    return { ...endpoint, source: "command", origin, from: `${name}_${caller.name}`, caller, server };
  });
}

/** A load would pass without a database that only the source code names. */
function uncalledWarnings(
  running: readonly Service[],
  calls: readonly Matched[],
  { stack }: Draft,
): string[] {
  return running
    .filter((one) => hasFixedPorts(baseOf(one)) && !calls.some(({ server }) => server === one))
    .flatMap((server) => {
      const peers = running.filter((one) => one !== server && sharesNetwork(stack, one, server));
      return peers.length === 0
        ? []
        : `no setting names ${server.name}, so no request calls it. Add it to \`depends_on\` of each service that does, and create the lab again`;
    });
}

/** The lab makes the call that the user has meant. */
const misreadDoubts = (calls: readonly Matched[]): Doubt[] =>
  calls
    .filter(
      ({ caller, source, origin, isOptional }) =>
        source === "variable" && !isOptional && caller.declared.misread.has(origin),
    )
    .map(({ caller, origin }) =>
      guessed(
        `a swarm gives ${caller.name} the variable ${origin} as it is written, with its quotes or comment, so the real call may fail`,
        "write only NAME=VALUE, or delete this entry if the program removes them",
      ),
    );

/** Returns the calls that the lab makes. A call that may not be needed and cannot work becomes a warning. */
export function serviceCalls(draft: Draft): ServiceCall[] {
  const { stack, warnings } = draft;
  const running = stack.services.filter((one) => !isStopped(one));
  const named = running.flatMap((caller) => matchedCalls(caller, draft));
  const all = running.flatMap((caller) => [
    ...named.filter((call) => call.caller === caller),
    ...dependencyCalls(caller, named, draft),
  ]);
  const isLinked = ({ caller, server }: Matched): boolean => sharesNetwork(stack, caller, server);
  // A shared variable may be meant only for the services that can use it.
  const isForOthers = (call: Matched): boolean =>
    isShared(call) &&
    dependency(call.caller, call.server) === undefined &&
    running.some(
      (other) =>
        other !== call.server &&
        sharesNetwork(stack, other, call.server) &&
        (other.image === null ||
          all.some(({ caller, server }) => caller === other && server === call.server)),
    );
  const made = all.filter((call) => {
    const { caller, server, origin, isOptional } = call;
    if (!isStopped(server) && (isLinked(call) || !(isOptional || isForOthers(call)))) return true;
    warnings.push(
      `${origin} of ${caller.name} names ${callText(call)}, but ${isStopped(server) ? "that service has no replicas" : "the two share no network"}`,
    );
    if (!isStopped(server)) draft.unlinked.push({ ...call, isOptional: true });
    return false;
  });
  for (const caller of running)
    for (const server of running.filter(
      (one) => dependency(caller, one) !== undefined && !sharesNetwork(stack, caller, one),
    ))
      if (!all.some((call) => call.caller === caller && call.server === server)) {
        warnings.push(`${caller.name} depends on ${server.name}, but the two share no network`);
        draft.unlinked.push({
          from: `${draft.name}_${caller.name}`,
          host: server.name,
          port: null,
          protocol: "tcp",
          origin: dependency(caller, server)!,
          isOptional: true,
        });
      }
  draft.doubts.push(...misreadDoubts(made));
  if (draft.sites !== undefined) warnings.push(...uncalledWarnings(running, made, draft));
  return distinctCalls(distinctCalls(made).map((call) => withPort(call, draft)));
}

/** `images` are the lab's declarations, which have the ports of the stand-ins. */
export function workloadsOf(
  { stack, name }: Draft,
  calls: readonly ServiceCall[],
  images: Record<string, ImageTopology>,
): Workload[] {
  const running = stack.services.filter((one) => !isStopped(one));
  const declared = new Map(Object.entries(images));
  return running.map((service) => {
    const { keys, image, proxy, replacedProxy, ports } = service;
    const tcp = declared.get(repositoryOf(String(keys.image)))?.http ?? image?.tcp ?? [];
    return {
      name: `${name}_${service.name}`,
      kind: workloadKind((proxy ?? replacedProxy) !== undefined, baseOf(service)),
      hosts: [service.name, ...calls.flatMap(({ server, host }) => (server === service ? host : []))],
      ports: new Map([tcp, offeredPorts(service)].flat().map((port) => [port, `${service.name}:${port}`])),
      published: ports.flatMap(({ publishedPort }) => publishedPort || []),
      peers: running.flatMap((one) =>
        one !== service && sharesNetwork(stack, one, service) ? `${name}_${one.name}` : [],
      ),
    };
  });
}

const IN_TASKS = `from() { for id in $(docker ps -qf "label=com.docker.swarm.service.name=$1"); \\
  do docker exec $id "\${@:2}" || return; done; }`;

/** Only a proxy runs its own program, so another task may fail to start only in the lab. */
const NO_TASK = " \\\n    || echo 'Warning: no task runs, so its calls are not made.'";

/** The swarm chooses the nodes of the callers, so each node runs each command. */
export function callSections(calls: readonly ServiceCall[], { nodes }: Draft): Section[] {
  if (calls.length === 0) return [];
  const onNodes = (command: string): Section["steps"] => nodes.map((machine) => ({ machine, command }));
  return [
    {
      text: "This function runs a command in each task that a service has on the node.",
      steps: onNodes(IN_TASKS),
    },
    ...groupBy(calls, ({ from }) => from).map((own) => ({
      text: `${own[0].caller.name} calls ${own.map((call) => `${callText(call)} (${call.origin})`).join(", ")}:`,
      steps: [
        {
          machine: nodes[0],
          command:
            sh`docker service ps ${own[0].from} --format '{{.CurrentState}}' | grep -c Running` +
            (own[0].caller.proxy === undefined ? NO_TASK : ""),
        },
        ...own.flatMap((call) => onNodes(sh`from ${call.from} ` + clientCommand(call) + commandEnd(call))),
      ],
    })),
  ];
}
