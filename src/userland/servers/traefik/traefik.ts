/** Traefik: routes requests to services according to Docker labels, Ingress objects and configuration files. */

import { formatRfc3339, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { isIp6 } from "../../../engine/wire/ip-address.ts";
import { addressesIfAny } from "../../../host/dns/resolver.ts";
import { doubtUnknownMounts } from "../../../host/fs/unknown-mounts.ts";
import { filesBelow } from "../../../host/fs/wildcards.ts";
import { bareHost } from "../../../host/host-text.ts";
import { Workers } from "../../../host/http/workers.ts";
import { TRAEFIK_VERSION_FILE } from "../../../host/images/image-files.ts";
import { type Coroutine, type Process, sleep, waitFor } from "../../../host/process.ts";
import { type BindAddress, GO_BACKLOG, listenTcp } from "../../../host/socket.ts";
import { type Cluster, clusterOf } from "../../../kube/cluster.ts";
import { SysError, strerror, UsageError } from "../../../util/errors.ts";
import { hostnameIn, type ToolContext } from "../../command/tool.ts";
import { realRemedy, replaceable } from "../replaceable.ts";
import { addDocker, type DockerOptions, dockerOptions, type ProviderTools } from "./docker-provider.ts";
import { addTree, Dynamic, type Router } from "./dynamic.ts";
import { type EntryPoint, Routing } from "./entry-point.ts";
import { Gaps } from "./gaps.ts";
import { addIngresses } from "./ingress-provider.ts";
import type { PlainAnswer } from "./middlewares.ts";
import { readsOrchestrator, readTree, staticOptions } from "./options.ts";
import { disableInvalidRouters, entryPointError } from "./router-errors.ts";
import { clientText, ruleOf } from "./rule.ts";
import { noteUnknownOptions, UNSUPPORTED_PROVIDERS } from "./support.ts";
import { tcpServer } from "./tcp.ts";
import { entryPointTls, listensOn, TlsManager } from "./tls.ts";
import { transportOf, upstreamOptions } from "./transport.ts";
import { at, entriesAt, isOn, listAt, type Tree, textAt } from "./tree.ts";
import { majorVersion, ruleSyntaxes } from "./version.ts";

const SEC = 1e9;
/** The throttle interval for Docker events. */
const EVENTS_NS = 2 * SEC;

interface Port extends EntryPoint {
  readonly host: string;
  readonly port: number;
  /** The target of its redirection, if that is neither an entry point nor a port. */
  readonly unknownTarget?: string | undefined;
}

/** Returns the configured entry points, or a default one on port 80. */
export function entryPoints(options: Tree): Port[] {
  const given = entriesAt(options, "entrypoints");
  const ports = (given.length === 0 ? [["http", { address: ":80" }] as const] : given).flatMap(
    ([name, one]): Port[] => {
      const [, host = "", port, udp] = /^(.*):(\d+)(\/udp)?/.exec(textAt(one, "address")) ?? [];
      if (port === undefined || udp !== undefined) return [];
      const to = at(one, "http", "redirections", "entrypoint");
      const target = textAt(to, "to") || textAt(one, "redirect", "entrypoint");
      const targetPort = /:(\d+)/.exec(
        textAt(options, "entrypoints", target.toLowerCase(), "address") || target,
      )?.[1];
      const scheme = textAt(to, "scheme") || "https";
      const redirection =
        targetPort === undefined
          ? null
          : { scheme, port: targetPort, isPermanent: textAt(to, "permanent") !== "false" };
      return [
        {
          name,
          host,
          port: Number(port),
          redirection,
          unknownTarget: redirection === null && target !== "" ? target : undefined,
          middlewares: listAt(one, "http", "middlewares"),
          transport: transportOf(one),
          tls: entryPointTls(one),
        },
      ];
    },
  );
  const api = at(options, "api");
  const isOpen =
    isOn(textAt(api, "insecure")) ||
    isOn(textAt(options, "web")) ||
    (api === "true" && at(options, "docker") !== undefined);
  const needed = isOpen || at(options, "ping") !== undefined;
  return !needed || ports.some(({ name }) => name === "traefik")
    ? ports
    : [
        ...ports,
        {
          name: "traefik",
          host: "",
          port: 8080,
          redirection: null,
          middlewares: [],
          transport: transportOf({}),
        },
      ];
}

/** Puts the routers that name no entry point on those with `asDefault`, if there are any. */
function useDefaultEntryPoints<T extends Pick<Router, "entryPoints">>(
  routers: Map<string, T>,
  options: Tree,
): void {
  const defaults = entriesAt(options, "entrypoints").flatMap(([name, one]) =>
    isOn(textAt(one, "asdefault")) ? name : [],
  );
  for (const [name, router] of routers)
    if (router.entryPoints.length === 0) routers.set(name, { ...router, entryPoints: defaults });
}

const listenError = ({ name }: Port, detail: string): UsageError =>
  new UsageError(
    `command traefik error: error while building entryPoint ${name}: error preparing server: error opening listener: listen tcp${detail}`,
    1,
  );

/** Resolves the host of an entry point. Throws UsageError if it is unknown. */
function* listenAddress(entry: Port, process: Process): Coroutine<BindAddress> {
  if (entry.host === "" || (entry.host.startsWith("[") && process.ns.ipv6 === null)) return "dual-stack";
  const addrs = yield* addressesIfAny(process, bareHost(entry.host));
  if (addrs.length === 0) throw listenError(entry, `: lookup ${entry.host}: no such host`);
  // Go prefers a name's IPv4 address, and opens both families for either wildcard.
  return (addrs.find((addr) => !isIp6(addr)) ?? addrs[0]) || "dual-stack";
}

/** Opens the socket of an entry point. Throws UsageError. */
function* listen(entry: Port, process: Process): Coroutine<ReturnType<typeof listenTcp>> {
  try {
    return listenTcp(process, yield* listenAddress(entry, process), entry.port, GO_BACKLOG);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    throw listenError(
      entry,
      ` ${entry.host || "0.0.0.0"}:${entry.port}: bind: ${strerror(error.code).toLowerCase()}`,
    );
  }
}

/** Returns the options of the Docker and Swarm providers. Version 1 has them at the top level. */
function dockerProviders(options: Tree, tools: ProviderTools): DockerOptions[] {
  const docker = at(options, "providers", "docker") ?? at(options, "docker");
  return [at(options, "providers", "swarm"), docker].flatMap((given, i) =>
    given === undefined || given === "false" ? [] : dockerOptions(given, i === 0, tools),
  );
}

class Traefik {
  private readonly options: Tree;
  private readonly context: ToolContext;
  private readonly tools: ProviderTools;
  private readonly docker: readonly DockerOptions[];
  /** The cluster whose Ingress objects it serves. */
  private readonly cluster: Cluster | null;
  /** Errors that have been logged. Each is logged only once. */
  private readonly logged = new Set<string>();
  private readonly workers = new Workers();
  private readonly routing: Routing;

  constructor(options: Tree, context: ToolContext) {
    this.options = options;
    this.context = context;
    const { kernel } = context.machine;
    const prng = kernel.prng.stream("traefik");
    const version = majorVersion(context.files.get(TRAEFIK_VERSION_FILE), options, context.machine);
    this.tools = {
      log: (text) => this.logError(text),
      audit: (labels, name) => this.routing.gaps.addLabels(labels, name, version),
      random: (below) => prng.below(Math.max(below, 1)),
      syntaxOf: ruleSyntaxes(version, options),
    };
    this.docker = dockerProviders(options, this.tools);
    const servesIngress = (at(options, "providers", "kubernetesingress") ?? "false") !== "false";
    this.cluster = servesIngress ? clusterOf(context.machine) : null;
    if (servesIngress && this.cluster === null)
      context.machine.kernel.noteNotModelled(
        "the provider kubernetesingress outside a cluster",
        "it finds no Ingress",
        "none",
      );
    const hostname = hostnameIn(context);
    const logs = at(options, "accesslog") !== undefined;
    this.routing = new Routing(
      new Dynamic(),
      new Gaps(context.ns, readsOrchestrator(options) ? undefined : realRemedy("traefik")),
      hostname,
      upstreamOptions(options, this.workers),
      new TlsManager(options, context, (text) => this.logError(text)),
      (path) => this.internal(path),
      (request, status, router, server) => {
        if (!logs) return;
        context.print(
          `${clientText(request)} - - [-] "${request.startLine.join(" ")}" ${status} - "-" "-" - "${router}" "${server}" 0ms\n`,
        );
      },
    );
  }

  private logError(text: string): void {
    if (this.logged.has(text)) return;
    this.logged.add(text);
    const { machine, print, printError = print } = this.context;
    const time = formatRfc3339(wallTimeAt(machine.kernel.sim.now)).replace(/\.\d+/, "");
    printError(`${time} ERR ${text}\n`);
  }

  /** Serves Traefik's own API, dashboard and ping endpoints. */
  private internal(path: string): PlainAnswer {
    const json = (value: unknown): PlainAnswer => ({
      status: 200,
      body: JSON.stringify(value),
      headers: [["Content-Type", "application/json"]],
    });
    const { routers, services, disabled } = this.routing.dynamic;
    if (path === "/ping") return { status: 200, body: "OK", headers: [] };
    if (path.startsWith("/api/http/routers"))
      return json(
        [...routers.values()].map((router) => {
          const { name, service, entryPoints, priority } = router;
          return {
            entryPoints,
            service,
            priority,
            status: disabled.has(router) ? "disabled" : "enabled",
            name,
          };
        }),
      );
    if (path.startsWith("/api/http/services"))
      return json(
        [...services.values()].map(({ name, servers }) => ({
          loadBalancer: { servers: servers.map((url) => ({ url })) },
          status: "enabled",
          name,
        })),
      );
    if (path === "/" || path.startsWith("/dashboard"))
      return {
        status: 200,
        body: "<title>Traefik</title>\n",
        headers: [["Content-Type", "text/html; charset=utf-8"]],
      };
    return {
      status: 404,
      body: "404 page not found\n",
      headers: [["Content-Type", "text/plain; charset=utf-8"]],
    };
  }

  private listedClients(): string[] {
    return [...this.routing.dynamic.middlewares.values()].flatMap((middleware) =>
      ["ipallowlist", "ipwhitelist"].flatMap((kind) => listAt(at(middleware, kind), "sourcerange")),
    );
  }

  /** Collects the current configuration from all providers. */
  private *collect(): Coroutine<Dynamic> {
    const dynamic = new Dynamic();
    const { gaps } = this.routing;
    gaps.add(this.options);
    for (const provider of this.docker) yield* addDocker(dynamic, provider, this.context);
    if (this.cluster !== null) addIngresses(dynamic, this.cluster, this.context.machine, gaps);
    const file = at(this.options, "providers", "file") ?? at(this.options, "file");
    const { files } = this.context;
    const dir = textAt(file, "directory").replace(/\/$/, "");
    const names = dir === "" ? [textAt(file, "filename")] : filesBelow(files, dir);
    for (const pattern of dir === "" ? names : [`${dir}/*.toml`, `${dir}/*.y*ml`])
      doubtUnknownMounts("Traefik", this.context.process, files, pattern);
    for (const name of names) {
      const text = files.get(name);
      if (text === undefined || !/\.(?:toml|ya?ml)$/.test(name)) continue;
      const tree = readTree(name, text);
      gaps.add(tree);
      addTree(dynamic, tree, { ...this.tools, provider: "file" });
    }
    useDefaultEntryPoints(dynamic.routers, this.options);
    useDefaultEntryPoints(dynamic.tcpRouters, this.options);
    const entries = entryPoints(this.options);
    disableInvalidRouters(dynamic, this.options, entries);
    for (const entry of entries)
      for (const router of dynamic.routers.values()) {
        const error = listensOn(router, entry.name) ? entryPointError(dynamic, entry, router) : undefined;
        if (error !== undefined)
          this.logError(`${error} entryPointName=${entry.name} routerName=${router.name}`);
      }
    for (const [{ name }, error] of dynamic.disabled) this.logError(`${error} routerName=${name}`);
    if (isOn(textAt(this.options, "api", "insecure")) || entries.some(({ name }) => name === "traefik"))
      dynamic.routers.set("api@internal", {
        name: "api@internal",
        rule: ruleOf("PathPrefix(`/`)", "v3"),
        priority: 1,
        entryPoints: ["traefik"],
        service: "api@internal",
        middlewares: [],
        isSecure: false,
      });
    gaps.commit();
    return dynamic;
  }

  *run(process: Process): Coroutine<number> {
    const { workers } = this;
    this.routing.hasUnknownOption = noteUnknownOptions(this.options, process.ns);
    const unsupported = UNSUPPORTED_PROVIDERS.filter(
      (kind) => at(this.options, "providers", kind) !== undefined,
    );
    this.routing.unsupportedProviders = unsupported;
    for (const kind of unsupported) {
      this.logError(`meshwire: not modelled: the provider ${kind} of traefik`);
      const what = `Traefik's provider ${kind} is not modelled`;
      const remedy = "move its configuration to options, labels or a file";
      this.context.machine.proxyDoubts.set(what, { kind: "not-modelled", what, remedy });
    }
    try {
      for (const entry of entryPoints(this.options)) {
        const socket = yield* listen(entry, process);
        workers.accept(process, socket, tcpServer(entry, this.routing)).clientLists = (port) =>
          port === socket.sport ? this.listedClients() : [];
        if (entry.unknownTarget !== undefined)
          this.logError(
            `'to' entry point field references a non-existing entry point: ${entry.unknownTarget} entryPointName=${entry.name}`,
          );
      }
      for (;;) {
        this.routing.dynamic = yield* this.collect();
        if (this.cluster !== null) yield* waitFor(this.cluster.synced, EVENTS_NS);
        else yield* sleep(this.docker.find(({ isSwarm }) => isSwarm)?.refreshNs ?? EVENTS_NS);
      }
    } finally {
      workers.killAll();
    }
  }
}

export const traefik = replaceable<readonly string[]>({
  name: "traefik",
  parse: (argv) => argv,
  *run(argv, context) {
    if (argv[0] === "version" || argv[0] === "--version")
      return {
        stdout: `Version:      ${context.files.get(TRAEFIK_VERSION_FILE) ?? "3.1.0"}\n`,
        stderr: "",
        status: 0,
      };
    if (argv[0] === "healthcheck") return { stdout: "OK: http://:8080/ping\n", stderr: "", status: 0 };
    const get = (name: string): string | undefined => {
      doubtUnknownMounts("Traefik", context.process, context.files, name);
      return context.files.get(name);
    };
    const options = staticOptions(argv, context.env ?? new Map(), { get });
    return { stdout: "", stderr: "", status: yield* new Traefik(options, context).run(context.process) };
  },
});
