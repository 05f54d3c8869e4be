/** Plans the requests to the published ports of a service. */

import { type Port, portLabel } from "../../repair/design/flows.ts";
import { dictOf, labelsOf } from "../../userland/docker/stack/normalise.ts";
import type { Dynamic } from "../../userland/servers/traefik/dynamic.ts";
import { at } from "../../userland/servers/traefik/tree.ts";
import { type Request, sh } from "../plan.ts";
import { outsideAddress, publicFilter } from "../sites/layout.ts";
import { configRoutes } from "./config-routes.ts";
import type { Service } from "./load.ts";
import type { Draft } from "./read.ts";
import { type Route, traefikRoutes } from "./routes.ts";

/** `docker service ls` would join adjacent ports into ranges. */
const PORTS_FORMAT = "{{range .Endpoint.Ports}}{{.PublishedPort}}->{{.TargetPort}}/{{.Protocol}} {{end}}";

/** The swarm publishes the ports without a number from here on. */
const FIRST_CHOSEN_PORT = 30000;

/** Returns the ports that a gateway must open. */
export function publishedPorts(services: readonly Service[]): Port[] {
  const chosen = { tcp: FIRST_CHOSEN_PORT, udp: FIRST_CHOSEN_PORT };
  const ports = services
    .flatMap((service) => service.ports)
    .flatMap(({ protocol, publishedPort, mode }) =>
      protocol === "sctp" || (mode === "host" && !publishedPort)
        ? []
        : { protocol, port: publishedPort || chosen[protocol]++ },
    );
  return [...new Map(ports.map((port) => [portLabel(port), port])).values()];
}

/** Status 401 says nothing about the service, so the request is repeated while its router asks for no password. */
function withoutPassword(request: Request, router: string, dynamic: Dynamic, draft: Draft): Request[] {
  const all = dynamic.routers.get(router)!.middlewares;
  const has = (kind: string) => (name: string) => at(dynamic.middlewares.get(name), kind) !== undefined;
  const wanted = `traefik.http.routers.${router.replace(/@docker$/, "")}.middlewares`.toLowerCase();
  for (const { name, keys } of all.some(has("chain")) ? [] : draft.stack.services)
    for (const [key, value] of labelsOf(dictOf(keys.deploy).labels)) {
      if (key.toLowerCase() !== wanted) continue;
      const setTo = (names: string) => [
        {
          machine: draft.nodes[0],
          command: sh`docker service update -d ${names === "" ? ["--label-rm", key] : ["--label-add", `${key}=${names}`]} ${`${draft.name}_${name}`}`,
        },
        // Traefik polls the swarm every 15 s.
        { machine: "lab", command: "wait 20s" },
      ];
      const others = value.split(",").filter((_, i) => !has("basicauth")(all[i]));
      return [
        {
          ...request,
          text: "The same request, while the router asks for no password",
          before: setTo(others.join()),
          after: setTo(value),
        },
      ];
    }
  draft.doubts.push({
    kind: "skipped",
    what: `the router ${router} asks for a password, so no request reaches its service`,
    remedy: "test a copy of the file without its basicauth middleware",
  });
  return [];
}

/** A service is recognized by its default host name, unless it forwards the request. */
function backendCheck(backend: string | undefined, { stack, name, nodes }: Draft): Pick<Request, "backends"> {
  const isIdentifiable = stack.services.some(
    (one) => one.name === backend && one.files.length === 0 && one.keys.hostname === undefined,
  );
  const command = sh`docker inspect $(docker service ps -q ${`${name}_${backend}`})`;
  return isIdentifiable ? { backends: { machine: nodes[0], command } } : {};
}

/** Returns the filter that turns the names of a service's nodes into the addresses that the client can call; null if it can call none. */
function publicNodes({ name }: Service, { sites, placement }: Draft): string | null {
  if (sites === undefined) return "";
  return publicFilter(sites, placement.onSites!.placed.get(name)?.nodes);
}

export function requestsTo(service: Service, dynamic: Dynamic, draft: Draft): Request[] {
  const { setup, doubts, sites } = draft;
  const [machine] = draft.nodes;
  const { name, proxy, ports } = service;
  const skip = (what: string, remedy: string) => doubts.push({ kind: "skipped", what, remedy });
  const lookUp = (what: "node" | "port", command: string): string => {
    const wildcard = `<${what}${setup.length}>`;
    setup.push({
      text: `The swarm chooses the ${what} of ${name}.`,
      steps: [{ machine, command, expected: [wildcard] }],
    });
    return wildcard;
  };
  const fullName = `${draft.name}_${name}`;
  const routes = proxy === "traefik" ? traefikRoutes(service, dynamic, doubts) : configRoutes(service);
  if (proxy === "traefik")
    for (const { text, port } of routes.filter(
      (route) => !ports.some(({ targetPort }) => targetPort === route.port),
    ))
      skip(`${text} uses port ${port}, which ${name} does not publish`, "publish the port, or add a request");
  const filter = publicNodes(service, draft);
  const isClosed = ({ mode, publishedPort }: Service["ports"][number]): boolean =>
    sites !== undefined && mode === "host" && (filter === null || !publishedPort);
  for (const { targetPort } of ports.filter(isClosed))
    draft.warnings.push(
      `the client cannot call port ${targetPort} of ${name}, because no gateway leads to it`,
    );
  const entrance = sites === undefined ? machine : outsideAddress(sites.manager);
  const node = ports.some((port) => port.mode === "host" && !isClosed(port))
    ? lookUp("node", `${sh`docker service ps --format '{{.Node}}' ${fullName}`}${filter} | grep -m1 .`)
    : entrance;
  return ports.flatMap(({ protocol, targetPort, publishedPort, mode }, i): Request[] => {
    if (isClosed(ports[i])) return [];
    // The ends of a long range stand for its other ports.
    if (ports[i - 2]?.targetPort === targetPort - 2 && ports[i + 2]?.targetPort === targetPort + 2) return [];
    const text = `Port ${targetPort}/${protocol} of the service ${name}`;
    if (protocol === "sctp" || (protocol === "udp" && proxy === "traefik")) {
      skip(
        `port ${targetPort}/${protocol} of the service ${name} is not modelled`,
        "try it on the real swarm",
      );
      return [];
    }
    const list =
      mode === "host" ? sh`ps ${fullName} -f node=` + node : sh`inspect ${fullName} -f ${PORTS_FORMAT}`;
    const port =
      publishedPort ||
      lookUp(
        "port",
        `docker service ${list} | grep -o '[0-9]*->${targetPort}/${protocol}' | head -1 | cut -d- -f1`,
      );
    if (protocol === "udp") return [{ text, scheme: "udp", node, port }];
    const own = routes.filter((route) => route.port === targetPort);
    if (own.length === 0)
      return [
        { text, scheme: proxy === "traefik" ? "tcp" : targetPort === 443 ? "https" : "http", node, port },
      ];
    return own.flatMap(({ backend, guarded, status, ...route }: Route) => {
      const request = { ...route, node, port };
      const delivered = { ...request, ...backendCheck(backend, draft) };
      if (status === undefined) return delivered;
      return [
        { ...request, status },
        ...(guarded === undefined ? [] : withoutPassword(delivered, guarded, dynamic, draft)),
      ];
    });
  });
}
