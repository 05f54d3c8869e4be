/**
 * The dynamic configuration: routers, middlewares and services from labels and files (pkg/config/dynamic,
 * pkg/provider/configuration.go).
 */
import type { ProxyVersion } from "../../../host/http/proxy-protocol.ts";
import type { DeclaredCertificate } from "../../../host/tls/server-certificate.ts";
import { fieldErrors, LABEL_FIELDS, valueErrors } from "./fields.ts";
import {
  hostsIn,
  isInvalid,
  oldRuleOf,
  RuleError,
  type RuleSyntax,
  ruleOf,
  type TcpClient,
  type Test,
  tcpRuleOf,
} from "./rule.ts";
import { at, entriesAt, itemsAt, listAt, namesAt, put, type Tree, textAt } from "./tree.ts";

export interface Router {
  /** `NAME@PROVIDER`, like all names in this file. */
  readonly name: string;
  readonly rule: Test;
  readonly ruleText?: string;
  readonly priority: number;
  /** Empty means all entry points. */
  readonly entryPoints: readonly string[];
  readonly service: string;
  readonly middlewares: readonly string[];
  /** True if the router handles only TLS connections. */
  readonly isSecure: boolean;
  /** The router's `tls` section. */
  readonly tls?: Tree | undefined;
  /** The host names in the rule. */
  readonly hosts?: readonly string[];
  /** Its configuration, which has the references in their own case. */
  readonly written?: Tree;
}

export interface Service {
  readonly name: string;
  /** URLs as `http://HOST:PORT`. */
  readonly servers: readonly string[];
  /** Name of the sticky cookie, or "" for none. */
  readonly cookie: string;
  readonly passesHost: boolean;
  /** The name of its `serversTransport`, if it has one. */
  readonly transport?: string | undefined;
  /** The version of the PROXY header that a TCP service sends, or null for none. */
  readonly sendProxy: ProxyVersion | null;
  /** Weighted child services, used instead of servers. */
  readonly weighted: readonly (readonly [name: string, weight: number])[];
  /** Its kind, such as `mirroring`, if that is not modelled. */
  readonly unsupported?: string | undefined;
}

export interface TcpRouter extends Omit<Router, "rule" | "middlewares"> {
  readonly rule: Test<TcpClient>;
  /** True for the catch-all rule `HostSNI(`*`)`. */
  readonly isCatchAll: boolean;
}

/** A router, service or container that a provider has left out. */
export interface Skipped {
  /** A noun phrase, such as `the router web@file`. */
  readonly subject: string;
  readonly reason: string;
  /** The host names in its rules. */
  readonly hosts: readonly string[];
}

export class Dynamic {
  readonly routers: Map<string, Router> = new Map();
  readonly services: Map<string, Service> = new Map();
  readonly middlewares: Map<string, Tree> = new Map();
  readonly tcpRouters: Map<string, TcpRouter> = new Map();
  readonly transports: Map<string, Tree> = new Map();
  /** The top-level `tls` sections, with certificate files, stores and options. */
  readonly tlsSections: Tree[] = [];
  /** Certificates whose contents a provider supplies. */
  readonly certificates: DeclaredCertificate[] = [];
  /** Why a host name lacks the certificate that a provider should have supplied. */
  readonly missingCertificates: Map<string, string> = new Map();
  readonly skipped: Skipped[] = [];
  /** The defined objects in their own case, as `http.middlewares NAME@PROVIDER`. */
  readonly defined: Set<string> = new Set();
  /** The routers that take no requests, each with Traefik's error. */
  readonly disabled: Map<Router | TcpRouter, string> = new Map();
}

/** A task or container that can receive requests. */
export interface Instance {
  /** Name of the task's service, or of the container. */
  readonly name: string;
  readonly labels: ReadonlyMap<string, string>;
  /** The address to connect to, or "" if there is none. */
  readonly addr: string;
  /** The lowest exposed port, or "" if there is none. */
  readonly port: string;
}

export interface BuildOptions {
  readonly provider: string;
  readonly defaultRule: string;
  /** Returns the syntax of a router's rule. */
  syntaxOf(router: Tree): RuleSyntax;
  log(text: string): void;
  /** Sees the configuration as the user wrote it, to note what is not modelled. */
  audit(tree: Tree, instance: string): void;
}

/** Qualifies a name with its provider unless it has one. */
export const withProvider = (name: string, provider: string): string =>
  name.includes("@") ? name : `${name}@${provider}`;

/** Returns the key of a name in the maps of {@link Dynamic}. */
export const qualified = (name: string, provider: string): string =>
  withProvider(name, provider).toLowerCase();

export const normalized = (name: string): string =>
  name
    .split(/[^\p{L}\p{N}]+/u)
    .filter((part) => part !== "")
    .join("-");

/** Adds the configuration from a file or from the labels of one instance. */
export function addTree(
  dynamic: Dynamic,
  tree: Tree,
  { provider, log, syntaxOf }: Pick<BuildOptions, "provider" | "log" | "syntaxOf">,
): void {
  const full = (name: string): string => qualified(name, provider);
  for (const kind of ["http", "tcp"] as const)
    for (const [name, router] of entriesAt(tree, kind, "routers"))
      try {
        addRouter(dynamic, kind, full(name), router, full, syntaxOf(router));
      } catch (error) {
        if (!isInvalid(error)) throw error;
        const rule = textAt(router, "rule");
        const reason = `error while parsing rule ${rule}: ${error.message}`;
        log(`${reason} routerName=${full(name)}`);
        dynamic.skipped.push({ subject: `the router ${full(name)}`, reason, hosts: hostsIn(rule) });
      }
  for (const [name, middleware] of entriesAt(tree, "http", "middlewares"))
    dynamic.middlewares.set(full(name), middleware);
  for (const [name, service] of entriesAt(tree, "http", "services"))
    addService(dynamic, full(name), service, full);
  for (const [name, service] of entriesAt(tree, "tcp", "services"))
    addService(dynamic, `tcp:${full(name)}`, service, full);
  for (const [name, transport] of entriesAt(tree, "http", "serverstransports"))
    dynamic.transports.set(full(name), transport);
  for (const section of ["http.middlewares", "http.services", "tcp.middlewares", "tcp.services"])
    for (const name of namesAt(tree, ...section.split(".")))
      dynamic.defined.add(`${section} ${withProvider(name, provider)}`);
  const tls = tlsSection(tree);
  if (tls !== undefined) dynamic.tlsSections.push(tls);
}

/** Returns the `tls` section of a router or an entry point, or undefined if TLS is off. */
export const tlsSection = (node: Tree | undefined): Tree | undefined =>
  textAt(node, "tls") === "false" ? undefined : at(node, "tls");

/** Throws RuleError or SyntaxError for an invalid rule. */
function addRouter(
  dynamic: Dynamic,
  kind: "http" | "tcp",
  name: string,
  router: Tree,
  full: (name: string) => string,
  syntax: RuleSyntax,
): void {
  const text = textAt(router, "rule");
  const tls = tlsSection(router);
  const isCatchAll = /^\s*HostSNI\(\s*[`"]\*[`"]\s*\)\s*$/i.test(text);
  const common = {
    name,
    priority: Number(textAt(router, "priority")) || (isCatchAll ? -1 : text.length),
    entryPoints: listAt(router, "entrypoints").map((one) => one.toLowerCase()),
    service: full(textAt(router, "service")),
    isSecure: tls !== undefined,
    tls,
    ruleText: text,
    written: router,
    hosts: hostsIn(text),
  };
  if (kind === "http") {
    const rule = textAt(router, "isold") === "" ? ruleOf(text, syntax) : oldRuleOf(text);
    dynamic.routers.set(name, { ...common, rule, middlewares: listAt(router, "middlewares").map(full) });
  } else if (tls === undefined && common.hosts.length > 0)
    throw new RuleError("has HostSNI matcher, but no TLS on router");
  else
    dynamic.tcpRouters.set(name, {
      ...common,
      rule: tcpRuleOf(text, syntax),
      service: `tcp:${common.service}`,
      isCatchAll,
    });
}

function addService(dynamic: Dynamic, name: string, service: Tree, full: (name: string) => string): void {
  const balancer = at(service, "loadbalancer");
  const sticky = at(balancer, "sticky", "cookie");
  const own = itemsAt(balancer, "servers").map((one) => textAt(one, "url") || textAt(one, "address"));
  const before = dynamic.services.get(name)?.servers ?? [];
  const weighted = at(service, "weighted", "services");
  dynamic.services.set(name, {
    name,
    servers: [...new Set([...before, ...own])],
    cookie: sticky === undefined ? "" : textAt(sticky, "name") || "_traefik",
    transport: listAt(balancer, "serverstransport").map(full)[0],
    unsupported: entriesAt(service).find(([kind]) =>
      /^(?:mirroring|failover|highestrandomweight)$/.test(kind),
    )?.[0],
    passesHost: textAt(balancer, "passhostheader") !== "false",
    sendProxy:
      at(balancer, "proxyprotocol") === undefined
        ? null
        : textAt(balancer, "proxyprotocol", "version") === "1"
          ? 1
          : 2,
    weighted: (Array.isArray(weighted) ? weighted : []).map((one) => [
      full(textAt(one, "name")),
      Number(textAt(one, "weight") || 1),
    ]),
  });
}

/** Translates version 1 labels (`traefik.port`, `traefik.frontend.rule`) into those of later versions. */
function fromOldLabels(labels: ReadonlyMap<string, string>, name: string): Record<string, string> | null {
  const port = labels.get("traefik.port");
  const rule = labels.get("traefik.frontend.rule");
  if (port === undefined && rule === undefined) return null;
  const strips = /Path(?:Prefix)?Strip:\s*([^;]+)/i.exec(rule ?? "")?.[1];
  const path = `traefik.http.routers.${name}`;
  return {
    ...(rule === undefined ? {} : { [`${path}.rule`]: rule, [`${path}.isold`]: "true" }),
    [`${path}.entrypoints`]: labels.get("traefik.frontend.entryPoints") ?? "",
    ...(labels.has("traefik.frontend.priority")
      ? { [`${path}.priority`]: labels.get("traefik.frontend.priority")! }
      : {}),
    ...(strips === undefined
      ? {}
      : {
          [`${path}.middlewares`]: `${name}-strip`,
          [`traefik.http.middlewares.${name}-strip.stripprefix.prefixes`]: strips,
        }),
    [`traefik.http.services.${labels.get("traefik.backend") ?? name}.loadbalancer.server.port`]: port ?? "",
  };
}

/**
 * Converts an instance's labels into a tree and adds the default router and service. Returns an error message
 * on failure.
 */
function treeFor({ name, labels, addr, port }: Instance, options: BuildOptions): Tree | string {
  const service = normalized(name);
  const written = treeOfLabels(labels);
  // In version 1, `http` can be the name of a segment.
  const [error] = fromOldLabels(labels, service)
    ? []
    : [...fieldErrors(written, LABEL_FIELDS), ...valueErrors(written)];
  if (error !== undefined) return error;
  options.audit(written, service);
  const tree = treeOfLabels(Object.entries(fromOldLabels(labels, service) ?? Object.fromEntries(labels)));
  for (const kind of ["http", "tcp"]) {
    if (kind === "tcp" && at(tree, "tcp") === undefined) continue;
    if (kind === "http" && at(tree, "tcp") !== undefined && at(tree, "http") === undefined) continue;
    const named = entriesAt(tree, kind, "services");
    const services = named.length > 0 ? named : [[service, {}] as [string, Tree]];
    for (const [one, config] of services) {
      const wanted = textAt(config, "loadbalancer", "server", "port") || port;
      if (textAt(config, "loadbalancer", "server", "url") === "" && wanted === "")
        return `service "${one}" error: port is missing`;
      if (addr === "")
        return `service "${one}" error: unable to find the IP address for the container "${name}": the server is ignored`;
      const scheme = textAt(config, "loadbalancer", "server", "scheme") || "http";
      put(tree, `${kind}.services.${one}.loadbalancer.servers[0].url`, `${scheme}://${addr}:${wanted}`);
    }
    const routers = entriesAt(tree, kind, "routers");
    for (const [one, router] of routers.length > 0 || kind === "tcp"
      ? routers
      : [[service, {}] as [string, Tree]]) {
      const path = `${kind}.routers.${one}`;
      if (textAt(router, "rule") === "") put(tree, `${path}.rule`, ruleFor(options.defaultRule, service));
      if (textAt(router, "service") !== "") continue;
      if (services.length > 1) return "Could not define the service name for the router: too many services";
      put(tree, `${path}.service`, namesAt(tree, kind, "services")[0]);
    }
  }
  return tree;
}

/** Returns the labels that start with `traefik.` as a tree, without that prefix. */
function treeOfLabels(labels: Iterable<readonly [string, string]>): Record<string, Tree> {
  const root: Record<string, Tree> = {};
  for (const [key, value] of labels)
    if (/^traefik\./i.test(key)) put(root, key.slice("traefik.".length), value);
  return root;
}

/** Expands the `defaultRule` template with the service name. */
const ruleFor = (template: string, name: string): string =>
  template.replace(/\{\{[^}]*\}\}/g, name) || `Host(\`${name}\`)`;

/** Records why the labels of an instance have no effect. */
export function skipInstance(dynamic: Dynamic, { name, labels }: Instance, reason: string): void {
  const hosts = [...labels].flatMap(([key, value]) => (/^traefik\./i.test(key) ? hostsIn(value) : []));
  dynamic.skipped.push({ subject: `the labels of ${name}`, reason, hosts });
}

export function addInstance(dynamic: Dynamic, instance: Instance, options: BuildOptions): void {
  const tree = treeFor(instance, options);
  if (typeof tree === "string") {
    options.log(`${tree} container=${normalized(instance.name)}`);
    skipInstance(dynamic, instance, tree);
  } else addTree(dynamic, tree, options);
}
