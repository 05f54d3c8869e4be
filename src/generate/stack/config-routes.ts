/** Finds the ports, host names and paths in the configuration of nginx and HAProxy. */

import { nginxView } from "../../lab/declared/upstreams.ts";
import { parametersOf, type Section, sectionsOf } from "../../userland/servers/haproxy/config.ts";
import { type Location, serverOf } from "../../userland/servers/nginx/locations.ts";
import { newScope, own, settingOf } from "../../userland/servers/nginx/scope.ts";
import { type Directive, readConfig } from "../../userland/servers/nginx/syntax.ts";
import { UsageError } from "../../util/errors.ts";
import { distinct } from "../../util/group-by.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import type { Service } from "./load.ts";
import { type Route, textsByTarget } from "./routes.ts";

/** A server of nginx or a frontend of HAProxy. */
interface Site {
  readonly listeners: readonly { readonly address: string; readonly isSecure: boolean }[];
  readonly hosts: readonly string[];
  readonly paths: readonly string[];
}

const forwards = ({ name, block }: Directive): boolean =>
  name.endsWith("_pass") || (name === "if" && (block ?? []).some(forwards));

function proxiedPaths({ pattern, text, scope, inner }: Location): string[] {
  const isProxied = pattern === null && scope.directives.some(forwards);
  return [...(isProxied ? [text] : []), ...inner.flatMap(proxiedPaths)];
}

function nginxSites(directive: Directive): Site[] {
  if (directive.block === null) return [];
  if (directive.name !== "server") return directive.block.flatMap(nginxSites);
  const { scope, names, locations } = serverOf(newScope(null, []), directive);
  const listens = own(scope, "listen").map(({ args }) => args);
  const listeners = (listens.length > 0 ? listens : [["80"]]).map(([address = "", ...parameters]) => ({
    address,
    isSecure: parameters.includes("ssl") || settingOf(scope, "ssl", "off") === "on",
  }));
  return [{ listeners, hosts: names.filter(isHostName).slice(0, 1), paths: locations.flatMap(proxiedPaths) }];
}

function haproxySite({ lines }: Section): Site {
  const valuesAfter = (...keywords: string[]): string[] =>
    lines.flatMap(({ tokens }) => {
      const words = tokens.filter((token) => token !== "-i");
      return words.filter((_, i) => keywords.includes(words[i - 1]?.toLowerCase()));
    });
  const listeners = lines.flatMap(({ tokens: [keyword, addresses = "", ...parameters] }) => {
    if (keyword !== "bind") return [];
    const isSecure = parametersOf(parameters).has("ssl");
    return addresses.split(",").map((address) => ({ address, isSecure }));
  });
  const hosts = valuesAfter("hdr(host)", "req.hdr(host)").map((host) => host.split(":")[0]);
  return { listeners, hosts: hosts.filter(isHostName), paths: valuesAfter("path_beg", "uri") };
}

const isHostName = (name: string): boolean =>
  /^[a-z\d][\w.-]*$/i.test(name) && !/^(?:localhost|[\d.]+)$/.test(name);

function sitesIn(service: Service, { target, text }: Service["files"][number]): Site[] {
  if (service.proxy === "nginx")
    return readConfig(target, nginxView(textsByTarget(service), service.env)).flatMap(nginxSites);
  return sectionsOf(text, target, service.env).map(haproxySite);
}

function* routesOf({ listeners, hosts, paths }: Site, name: string): Generator<Route> {
  const absolute = paths.filter((path) => path.startsWith("/"));
  for (const { address, isSecure } of listeners) {
    const port = Number(address.split(":").at(-1));
    // A proxy that passes TLS through has no `ssl`.
    const scheme = isSecure || port === 443 ? "https" : "http";
    for (const host of hosts.length > 0 ? hosts : [""])
      for (const path of absolute.length > 0 ? absolute : ["/"])
        yield { text: `The service ${name}, path ${path}`, scheme, port, path, ...(host && { host }) };
  }
}

/** Returns each route once, although a file may be included and a port may have several addresses. */
export function configRoutes(service: Service): Route[] {
  // If the proxy reads an invalid file, it reports the error when the lab runs.
  const sites = service.files.flatMap((file) => unlessThrown(UsageError, () => sitesIn(service, file), []));
  const routes = sites.flatMap((site) => [...routesOf(site, service.name)]);
  return distinct(routes, JSON.stringify);
}
