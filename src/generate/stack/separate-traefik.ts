/** Invents the Traefik that an application's stack expects to find in the swarm. */
import { stringify } from "yaml";
import { networkNames, portsOf } from "../../userland/docker/stack/convert.ts";
import { externalName } from "../../userland/docker/stack/networks.ts";
import { dictOf, labelsOf } from "../../userland/docker/stack/normalise.ts";
import { type Dynamic, withProvider } from "../../userland/servers/traefik/dynamic.ts";
import { isV2Rule } from "../../userland/servers/traefik/rule.ts";
import { listAt, textAt, treeOf } from "../../userland/servers/traefik/tree.ts";
import { distinct } from "../../util/group-by.ts";
import { sh } from "../plan.ts";
import type { Service } from "./load.ts";
import type { Draft } from "./read.ts";
import { traefikLabels } from "./routes.ts";

const FILE = "assumed.yml";
/** Moves the ports 80 and 443 to 8080 and 8443. */
const PORT_STEP = 8000;

/** Defines the middlewares that the routers expect from Traefik, and returns them. */
function addMiddlewares(dynamic: Dynamic, provider: string, doubts: Draft["doubts"]): Record<string, object> {
  const middlewares: Record<string, object> = {};
  const references = [...dynamic.routers.values()].flatMap(({ name, written }) =>
    listAt(written, "middlewares").map((one) => withProvider(one, name.split("@")[1])),
  );
  for (const full of references) {
    if (dynamic.middlewares.has(full.toLowerCase())) continue;
    const isRedirect = /https/i.test(full);
    const middleware = isRedirect
      ? { redirectscheme: { scheme: "https" } }
      : { headers: { customrequestheaders: { "X-Assumed": "" } } };
    dynamic.middlewares.set(full.toLowerCase(), treeOf(middleware));
    middlewares[full.replace(/@docker$/, `@${provider}`)] = middleware;
    if (!isRedirect)
      doubts.push({
        kind: "guessed",
        what: `the stack does not define the middleware ${full}, so it passes every request`,
        remedy: `define it in the lab's ${FILE}`,
      });
  }
  return middlewares;
}

/** Returns a port for each entry point that the routers name. */
function entryPorts(dynamic: Dynamic): Map<string, number> {
  const routers = [...dynamic.routers.values(), ...dynamic.tcpRouters.values()];
  const entries = new Map<string, number>();
  for (const { entryPoints, isSecure, written } of routers.sort(
    (a, b) => b.entryPoints.length - a.entryPoints.length,
  ))
    for (const entry of entryPoints.length > 0
      ? listAt(written, "entrypoints")
      : [isSecure ? "websecure" : "web"]) {
      const usual =
        /(?<!in)secure|https/i.test(entry) || (isSecure && !/^(?:web|http)$/i.test(entry)) ? 443 : 80;
      if (!entries.has(entry))
        entries.set(entry, [...entries.values()].includes(usual) ? 10000 + entries.size : usual);
    }
  return entries;
}

/** Returns the options that define the certificate resolvers which the routers name. */
function resolverOptions({ routers, tcpRouters }: Dynamic): string[] {
  const names = [...routers.values(), ...tcpRouters.values()].flatMap(
    ({ written }) => textAt(written, "tls", "certresolver") || [],
  );
  return distinct(names).map((name) => `--certificatesresolvers.${name}.acme.tlschallenge`);
}

/** Publishes each port under its own number, unless the stack uses that one. */
function publishedPorts(
  services: readonly Service[],
  targets: readonly number[],
): { port: number; target: number }[] {
  const taken = new Set(services.flatMap(({ ports }) => ports.map(({ publishedPort }) => publishedPort)));
  return targets.map((target) => {
    let port = target;
    while (taken.has(port)) port += PORT_STEP;
    taken.add(port);
    return { port, target };
  });
}

const needsVersion2 = ([key, value]: readonly [string, string]): boolean =>
  value.includes("@docker") || (/routers\..*\.rule$/i.test(key) && isV2Rule(value));

const IMAGES = { 1: "traefik:v1.7", 2: "traefik:v2.11", 3: "traefik:v3" } as const;
type Version = keyof typeof IMAGES;

/** Returns the latest major version that reads the labels. */
function versionFor(labels: readonly (readonly [string, string])[]): Version {
  const has = (pattern: RegExp): boolean => labels.some(([key]) => pattern.test(key));
  if (has(/^traefik\.(?:port|frontend\.rule)$/) && !has(/^traefik\.(?:http|tcp|udp)\.routers\./i)) return 1;
  return labels.some(needsVersion2) ? 2 : 3;
}

function optionsOf(
  version: Version,
  network: string,
  exposesAll: boolean,
  entries: ReadonlyMap<string, number>,
): string[] {
  const provider = { 1: "docker", 2: "providers.docker", 3: "providers.swarm" }[version];
  const entryOptions = ([entry, port]: [string, number]): string[] =>
    version === 1
      ? [`--entrypoints=Name:${entry} Address::${port}${port === 443 ? " TLS" : ""}`]
      : [
          `--entrypoints.${entry}.address=:${port}`,
          ...(port === 443 ? [`--entrypoints.${entry}.http.tls`] : []),
        ];
  return [
    ...(version < 3 ? [`--${provider}.swarmmode`] : []),
    `--${provider}.network=${network}`,
    `--${provider}.exposedbydefault=${exposesAll}`,
    ...[...entries].flatMap(entryOptions),
    ...(version === 1 ? [`--defaultentrypoints=${[...entries.keys()].join()}`] : []),
  ];
}

/** Adds the commands that start it, and returns it as a service. */
export function addTraefik({ stack, name, nodes, setup, files, doubts }: Draft, dynamic: Dynamic): Service {
  const entries = entryPorts(dynamic);
  const routed = stack.services.filter((service) => traefikLabels(service).length > 0);
  const used = [...new Set(routed.flatMap(({ keys }) => networkNames(keys)))].map(
    (key) => [key, stack.compose.networks.get(key) ?? {}] as const,
  );
  const external = used.filter(([, config]) => config.external);
  const networks = (external.length > 0 ? external : used).map(([key, config]) =>
    externalName(config.external ? key : `${name}_${key}`, config),
  );
  if (external.length === 0)
    doubts.push({
      kind: "guessed",
      what: `no routed service joins an external network, so the real Traefik may not be on ${networks.join(", ")}`,
      remedy: "attach the services to Traefik's network",
    });
  const labels = routed.flatMap(({ keys }) => labelsOf(dictOf(keys.deploy).labels));
  const version = versionFor(labels);
  const provider = version < 3 ? "docker" : "swarm";
  const exposesAll = !labels.some(([key]) => key === "traefik.enable");
  const command = [...optionsOf(version, networks[0], exposesAll, entries), ...resolverOptions(dynamic)];
  const published = publishedPorts(stack.services, [...entries.values()]);
  const moves = published
    .filter(({ port, target }) => port !== target)
    .map(({ port, target }) => ` The stack publishes port ${target} itself, so Traefik gets ${port}.`);
  const options = [
    "--constraint=node.role==manager",
    "--mount=type=bind,src=/var/run/docker.sock,dst=/var/run/docker.sock",
    ...networks.map((network) => `--network=${network}`),
    ...published.map(({ port, target }) => `--publish=published=${port},target=${target},mode=ingress`),
  ];
  const middlewares = addMiddlewares(dynamic, provider, doubts);
  if (Object.keys(middlewares).length > 0) {
    files.set(FILE, stringify({ http: { middlewares } }));
    options.push(`--mount=type=bind,src=/root/${FILE},dst=/${FILE}`);
    command.push(`--providers.file.filename=/${FILE}`);
  }
  const lines = [...options, IMAGES[version], ...command].map((word) => sh` \\\n    ${word}`);
  setup.push({
    text: `The labels expect a separate Traefik, which is assumed to be as follows. With mode=host, it would see the client's address.${moves.join("")}`,
    steps: [{ machine: nodes[0], command: `docker service create -d --name traefik${lines.join("")}` }],
  });
  const ports = published.flatMap(({ port, target }) => portsOf(`${port}:${target}`));
  return {
    name: "traefik",
    keys: { command },
    env: new Map(),
    declared: { env: new Map(), argv: command, hasEntrypoint: false, shared: new Set(), misread: new Set() },
    image: null,
    proxy: "traefik",
    ports,
    files: [],
    missing: [],
  };
}
