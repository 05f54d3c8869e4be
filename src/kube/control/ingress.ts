/** Turns Ingress objects into rules for Traefik's router. Those of other controllers match as the API defines. */

import type { Objects, Service, Slice } from "../api/schema.ts";
import type { Store } from "../api/store.ts";

type Ingress = Objects["Ingress"];
type Backend = NonNullable<Ingress["spec"]["defaultBackend"]>;

/** Returns the class that an Ingress names, or the default of k3s. */
export const ingressClassOf = ({ spec, metadata }: Ingress): string =>
  spec.ingressClassName || metadata.annotations?.["kubernetes.io/ingress.class"] || "traefik";

export const NGINX_PREFIX = "nginx.ingress.kubernetes.io/";
export const TRAEFIK_PREFIX = "traefik.ingress.kubernetes.io/";

/** An Ingress without a class is meant for ingress-nginx if it has annotations only for that controller. */
export function isForTraefik(ingress: Ingress): boolean {
  const keys = Object.keys(ingress.metadata.annotations ?? {});
  const has = (prefix: string): boolean => keys.some((key) => key.startsWith(prefix));
  if (ingress.spec.ingressClassName || has("kubernetes.io/ingress.class"))
    return ingressClassOf(ingress).includes("traefik");
  return has(TRAEFIK_PREFIX) || !has(NGINX_PREFIX);
}

/** Returns the value of Traefik's annotation `router.NAME`, or "". */
export const routerOption = (ingress: Ingress, name: "entrypoints" | "priority" | "tls"): string =>
  (isForTraefik(ingress) && ingress.metadata.annotations?.[`${TRAEFIK_PREFIX}router.${name}`]) || "";

/** Returns the entry points that an Ingress names and the built-in Traefik has. None stands for all. */
export const entryPointsOf = (ingress: Ingress): string[] =>
  routerOption(ingress, "entrypoints")
    .split(",")
    .map((name) => name.trim())
    .filter((name) => name === "web" || name === "websecure");

export interface IngressRoute {
  readonly ingress: Ingress;
  /** A name, a wildcard such as `*.example.com`, or "" for all hosts. */
  readonly host: string;
  readonly path: string;
  readonly pathType: "Exact" | "Prefix" | "ImplementationSpecific" | "Default";
  readonly backend: Backend;
}

/** Two annotations make ingress-nginx read paths as patterns. Returns the prefix that one of the usual patterns equals. */
function patternPrefix(
  { metadata: { annotations = {} } }: Ingress,
  pattern: string,
): Pick<IngressRoute, "path" | "pathType"> | null {
  const nginx = (key: string) => annotations[NGINX_PREFIX + key];
  const found = /^([\w/-]*)(?:(\(\/\|\$\))|\/\?)?(?:\(\.\*\)|\.\*|\(\/\.\*\)\?)$/.exec(pattern);
  if (found === null || (nginx("use-regex") !== "true" && !nginx("rewrite-target"))) return null;
  return { path: found[1], pathType: found[2] ? "Prefix" : "ImplementationSpecific" };
}

function routesOf(ingress: Ingress): IngressRoute[] {
  const { rules = [], defaultBackend: backend } = ingress.spec;
  const followsApi = !isForTraefik(ingress);
  const routes = rules.flatMap(({ host = "", http }) =>
    (http?.paths ?? []).map(
      ({ path = "", ...rest }): IngressRoute => ({
        ...rest,
        ingress,
        host,
        path: followsApi && rest.pathType === "Prefix" ? path.replace(/\/+$/, "") : path,
        ...(followsApi && patternPrefix(ingress, path)),
      }),
    ),
  );
  // Traefik ignores the default backend of an Ingress that has rules.
  if (backend !== undefined && (followsApi || rules.length === 0))
    for (const host of new Set(["", ...rules.map((rule) => rule.host ?? "")]))
      routes.push({ ingress, host, path: "", pathType: "Default", backend });
  return routes;
}

const matcher = (name: string, value: string): string => `${name}(\`${value.replaceAll("`", "%60")}\`)`;

function hostRule(host: string): string {
  if (!host.startsWith("*")) return matcher("Host", host);
  return matcher("HostRegexp", `^[a-zA-Z0-9-]+${host.slice(1).replaceAll(".", "\\.")}$`);
}

function pathRule({ ingress, path, pathType }: IngressRoute): string {
  if (pathType === "Exact") return matcher("Path", path);
  // Traefik compares characters, and the API whole segments.
  if (pathType !== "Prefix" || isForTraefik(ingress)) return matcher("PathPrefix", path);
  return `(${matcher("Path", path)} || ${matcher("PathPrefix", `${path}/`)})`;
}

/** Returns the rule of a route in the syntax of Traefik 3 (loadRouter in pkg/provider/kubernetes/ingress). */
export function ruleTextOf(route: IngressRoute): string {
  const parts = [route.host && hostRule(route.host), route.path && pathRule(route)];
  return parts.filter((part) => part !== "").join(" && ") || matcher("PathPrefix", "/");
}

/** Traefik prefers the longer rule. Another controller would have its own address, so its hosts are not shadowed. */
function priorityOf(route: IngressRoute): number {
  if (!isForTraefik(route.ingress)) return route.host === "" ? 0 : Number.MAX_SAFE_INTEGER;
  // Traefik 3.7 writes a wildcard into `Host`, so it counts as one character.
  const { length } = ruleTextOf({ ...route, host: route.host.replace("*", "x") });
  return Number(routerOption(route.ingress, "priority")) || length;
}

/** The criteria by which one route precedes another, the most important first. */
const PRECEDENCE: readonly ((route: IngressRoute) => number | boolean)[] = [
  ({ pathType }) => pathType !== "Default",
  priorityOf,
  ({ host }) => host !== "",
  ({ host }) => !host.startsWith("*"),
  ({ path }) => path.length,
  ({ pathType }) => pathType === "Exact",
];

/** Returns the routes in the order in which they are tried. Of two equal ones, the older comes first. */
export const ingressRoutes = (ingresses: readonly Ingress[]): IngressRoute[] =>
  ingresses
    .flatMap(routesOf)
    .sort((a, b) => PRECEDENCE.reduce((order, rank) => order || Number(rank(b)) - Number(rank(a)), 0));

/** Returns the URLs of a backend's ready endpoints, or the reason why Traefik skips its route. */
export function serversOf(
  { service: wanted }: Backend,
  found: { readonly service: Service; readonly slices: readonly Slice[] } | undefined,
): string[] | string {
  if (wanted === undefined) return "its backend is not a Service";
  if (found === undefined) return `its namespace has no Service ${wanted.name}`;
  const { type, ports = [] } = found.service.spec;
  if (type === "ExternalName") return `the Service ${wanted.name} has the type ExternalName`;
  const key = wanted.port.name || wanted.port.number;
  const port = ports.find((one) => one.protocol === "TCP" && (one.name === key || one.port === key));
  if (port === undefined) return `the Service ${wanted.name} has no TCP port ${key}`;
  const scheme = port.port === 443 || port.name?.startsWith("https") ? "https" : "http";
  const urls = found.slices.flatMap(({ ports: targets = [], endpoints = [] }) => {
    const target = targets.find(({ name = "" }) => name === (port.name ?? ""));
    const ready = endpoints.filter(({ conditions }) => conditions?.ready !== false);
    return target === undefined
      ? []
      : ready.map(({ addresses }) => `${scheme}://${addresses[0]}:${target.port}`);
  });
  return [...new Set(urls)];
}

/** A request that the controller has answered itself. */
export interface Refusal {
  readonly status: 404 | 503;
  readonly host: string;
  readonly path: string;
  /** The route that matched, and the reason if it was skipped. */
  readonly route?: IngressRoute;
  readonly problem?: string;
}

const MAX_REFUSALS = 256;
/** The latest refusals of each cluster, by the client's `ADDRESS:PORT`. A diagnosis cannot read them from encrypted packets. */
export const refusals = new WeakMap<Store, Map<string, Refusal>>();

export function recordRefusal(store: Store, client: string, refusal: Refusal): void {
  const kept = refusals.getOrInsertComputed(store, () => new Map());
  if (kept.size === MAX_REFUSALS) kept.delete(kept.keys().next().value!);
  kept.set(client, refusal);
}
