/** The support for each option of Traefik, and the notes for those that are not modelled. */
import type { Kernel } from "../../../engine/core/kernel.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { noteOpaque } from "../../../engine/core/opaque.ts";
import { modelled, noEffect, notModelled, SettingTable } from "../../../util/setting-table.ts";
import { fieldErrors, OPTION_FIELDS } from "./fields.ts";
import { at, entriesAt, type Tree } from "./tree.ts";

/** Keys are in lower case, because Traefik ignores case. Labels have the prefix `traefik.` in addition. */
export const TRAEFIK_SUPPORT = new SettingTable([
  modelled("accesslog, api, api.insecure, configfile, ping, web", "the API lists only routers and services"),
  modelled(`entrypoints.*.: address, asdefault, forwardedheaders.insecure, forwardedheaders.trustedips, http.middlewares,
    http.redirections.entrypoint.*, proxyprotocol, proxyprotocol.insecure, proxyprotocol.trustedips,
    redirect.entrypoint, transport.respondingtimeouts.idletimeout, transport.respondingtimeouts.readtimeout`),
  modelled("serverstransport.forwardingtimeouts.: dialtimeout, responseheadertimeout"),
  modelled(`providers.: docker, file, kubernetesingress, swarm, file.directory, file.filename, *.constraints, *.defaultrule,
    *.exposedbydefault, *.network, *.refreshseconds, *.swarmmode, *.swarmmoderefreshseconds`),
  modelled(
    `docker, docker.constraints, docker.domain, docker.exposedbydefault, docker.swarmmode, file, file.directory,
    file.filename, backend, frontend.entrypoints, frontend.priority, frontend.rule, insecureskipverify, port, tags`,
    "options and labels of version 1",
  ),
  modelled("enable, docker.lbswarm, docker.network, swarm.lbswarm, swarm.network"),
  modelled("core.defaultrulesyntax"),
  modelled("http.routers.*.: entrypoints, middlewares, priority, rule, rulesyntax, service"),
  modelled(`http.services.*.: loadbalancer.passhostheader, loadbalancer.server.port, loadbalancer.servers.url,
    loadbalancer.sticky.cookie, loadbalancer.sticky.cookie.name, weighted.services.name, weighted.services.weight`),
  modelled(`http.middlewares.*.: addprefix.prefix, basicauth.realm, chain.middlewares,
    headers.customrequestheaders.*, headers.customresponseheaders.*, ipallowlist.sourcerange,
    ipwhitelist.sourcerange, redirectregex.*, redirectscheme.*, replacepath.path, replacepathregex.*,
    stripprefix.prefixes, stripprefixregex.regex`),
  modelled("tcp.routers.*.: entrypoints, priority, rule, rulesyntax, service"),
  modelled(`*.tls, *.tls.certresolver, *.tls.domains.*, *.tls.options, *.tls.passthrough, *tls.certificates.*,
    tls.options.*.snistrict, tls.stores.default.*`),
  modelled("*.insecureskipverify, *.rootcas, *.servername, http.*.serverstransport", "for HTTPS servers"),
  modelled(
    `tcp.services.*.loadbalancer.: proxyprotocol, proxyprotocol.version, server.port, servers.address`,
  ),

  noEffect(
    "accesslog.*, api.dashboard, api.debug, debug, log, log.*, loglevel",
    "they change the log or the dashboard",
  ),
  noEffect(
    "docker.endpoint, docker.watch, providers.*.endpoint, providers.*.watch",
    "they repeat the defaults",
  ),
  noEffect("global.checknewversion, global.sendanonymoususage", "a lab has no Internet"),
  noEffect("tls.options.*.: ciphersuites, minversion", "they do not affect TLS 1.3"),

  notModelled(
    "none",
    "acme, certificatesresolvers",
    "the lab's CA issues the certificates, as if every challenge succeeded",
  ),
  notModelled("none", "tls.options.*.clientauth.*", "a handshake that requires a client certificate fails"),
  notModelled("none", "tcp.services.*.tls", "the connection is not encrypted"),
  notModelled("none", "udp.*, a UDP entry point", "UDP ports stay closed"),
  notModelled("none", "an endpoint on the network", "Traefik needs the Docker socket of its own machine"),
  notModelled("none", "a wildcard in Host or HostSNI", "it matches no name"),
  notModelled("none", "watch turned off", "changes of files and containers take effect"),
  notModelled("none", "a scheme other than http or https", "the request is sent as plain HTTP/1.1"),
  notModelled("failover", "http.services.*.loadbalancer.healthcheck.*", "all servers count as healthy"),
  notModelled("failover", "http.middlewares.*.: circuitbreaker*, retry*"),
  notModelled(
    "none",
    `http.middlewares.*.: buffering*, compress*, contenttype*, grpcweb*, headers.*,
    ipallowlist.*, ipwhitelist.*, passtlsclientcert*, ratelimit*, inflightreq*, stripprefix.*`,
  ),
  notModelled(
    "none",
    "http.middlewares.*.basicauth.users",
    "a request that names a listed user gets 501, and any other 401",
  ),
  notModelled(
    "none",
    "http.middlewares.*, http.services.*.failover.*, http.services.*.mirroring.*",
    "requests that need it are answered with 501",
  ),
  notModelled("none", "*"),
]);

/** Returns the path and the value of each leaf. List indexes are not part of a path. */
function leavesOf(node: Tree, path: string): [path: string, value: string][] {
  if (
    typeof node === "string" ||
    /^(?:acme|certificatesresolvers)$/.test(path) ||
    Object.keys(node).length === 0
  )
    return [[path, typeof node === "string" ? node : ""]];
  return Object.entries(node).flatMap(([name, child]) =>
    leavesOf(child, /^\d+$/.test(name) ? path : path === "" ? name : `${path}.${name}`),
  );
}

/** Returns the key in the table, which for a few options depends on the value. Null needs no note. */
function keyOf(path: string, value: string): string | null {
  if (path.endsWith(".endpoint") && !value.startsWith("unix://")) return "an endpoint on the network";
  if (path.endsWith(".watch") && value === "false") return "watch turned off";
  if (path.endsWith(".rule") && /\bHost(?:SNI)?\([^)]*\*\./i.test(value))
    return "a wildcard in Host or HostSNI";
  if (path === "" || value === "false") return null;
  if (/^entrypoints\..*\.address$/.test(path) && value.endsWith("/udp")) return "a UDP entry point";
  if (/\.loadbalancer\.(?:server\.scheme|servers\.url)$/.test(path))
    return /^https?(?::|$)/.test(value) ? null : "a scheme other than http or https";
  return path;
}

/** The sections of labels that Traefik reads. Other labels, such as `traefik.constraint-label`, are for constraints. */
const LABEL_SECTIONS = /^(?:enable|docker|swarm|http|tcp|udp|tls)$/;

/** As {@link noteUnsupported}, for the labels of an instance under a major version. */
export function noteUnsupportedLabels(labels: Tree, version: number, kernel: Kernel): void {
  const isOld = (at(labels, "port") ?? at(labels, "frontend", "rule")) !== undefined;
  if (isOld && version > 1)
    kernel.noteNotModelled(
      `the use of version 1 labels with Traefik ${version}`,
      "they take effect, but the real program ignores them",
      "any",
    );
  const read = entriesAt(labels).filter(([name]) => isOld || version === 1 || LABEL_SECTIONS.test(name));
  noteUnsupported(Object.fromEntries(read), kernel);
}

/** Notes the unknown static options, on which Traefik probably exits. Returns true if there are any. */
export function noteUnknownOptions(options: Tree, ns: NetNs): boolean {
  // Version 1 has no `providers`, and other fields.
  if (at(options, "providers") === undefined) return false;
  const errors = fieldErrors(options, OPTION_FIELDS);
  for (const error of errors)
    noteOpaque(
      ns,
      `an unknown option of traefik (${error})`,
      "requests get 501, because the real program exits if the name is misspelt",
    );
  return errors.length > 0;
}

/** Adds a note for each option in `tree` that is not modelled. */
export function noteUnsupported(tree: Tree, kernel: Kernel): void {
  for (const [path, value] of leavesOf(tree, "")) {
    const key = keyOf(path, value);
    if (key === null) continue;
    const instead = TRAEFIK_SUPPORT.shortfall(key)?.instead ?? null;
    if (instead !== null)
      kernel.noteNotModelled(`\`${path}\` of traefik`, instead, TRAEFIK_SUPPORT.find(key)?.effect ?? "none");
  }
}
