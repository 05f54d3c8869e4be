/** Reads the servers in the configuration of nginx, HAProxy and Traefik, with the parsers that run it. */

import type { ProxyName } from "../../host/images/image-spec.ts";
import { parametersOf, sectionsOf } from "../../userland/servers/haproxy/config.ts";
import { substituted, TEMPLATE } from "../../userland/servers/nginx/files.ts";
import { type ConfigFiles, type Directive, readConfig } from "../../userland/servers/nginx/syntax.ts";
import { addTree, Dynamic } from "../../userland/servers/traefik/dynamic.ts";
import { readTree } from "../../userland/servers/traefik/options.ts";
import { isV2Rule } from "../../userland/servers/traefik/rule.ts";
import { textAt } from "../../userland/servers/traefik/tree.ts";
import { UsageError } from "../../util/errors.ts";
import { fnmatch } from "../../util/fnmatch.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import { type Endpoint, endpointOf, urlEndpoints } from "./settings.ts";

/** Files by their paths in the container, or variables by name. */
type Texts = ReadonlyMap<string, string>;
export type Upstream = Endpoint & { readonly origin: string };

const NGINX_MAIN = "/etc/nginx/nginx.conf";
/** Ends a cycle of includes. */
const MAX_INCLUDES = 500;

/** An included file that is absent may belong to the image, and counts as empty. `onAbsent` gets its name. */
export function nginxView(files: Texts, env: Texts, onAbsent?: (name: string) => void): ConfigFiles {
  const texts = new Map([...files].map(([path, text]) => [path, substituted(text, env)]));
  for (const [path, text] of [...texts])
    if (TEMPLATE.test(path)) texts.set(path.replace(TEMPLATE, "/etc/nginx/conf.d/$1"), text);
  let reads = 0;
  return {
    baseDir: "/etc/nginx/",
    read(name) {
      if (!texts.has(name)) onAbsent?.(name);
      return reads++ > MAX_INCLUDES ? null : (texts.get(name) ?? "");
    },
    glob: (pattern) =>
      [...texts.keys()].filter(
        (name) => fnmatch(pattern, name) && name.split("/").length === pattern.split("/").length,
      ),
    isDirectory: () => false,
    mtimeNs: () => 0,
  };
}

/** Returns the configuration that the official image loads. Throws UsageError if it is invalid. */
export function nginxConfig(view: ConfigFiles): Directive[] {
  const main = view.glob(NGINX_MAIN);
  return (main.length > 0 ? main : view.glob("/etc/nginx/conf.d/*.conf")).flatMap((name) =>
    readConfig(name, view),
  );
}

export const flattened = (directives: readonly Directive[]): Directive[] =>
  directives.flatMap((one) => [one, ...flattened(one.block ?? [])]);

function nginxUpstreams(config: readonly Directive[]): Upstream[] {
  const pools = flattened(config).filter(({ name }) => name === "upstream");
  const membersOf = ({ block }: Directive): Upstream[] =>
    (block ?? []).flatMap(({ name, args: [address = "", ...flags], at }) =>
      name !== "server" || flags.includes("down")
        ? []
        : endpointOf(address, 80).map((one) => ({
            ...one,
            origin: at,
            isOptional: flags.includes("backup"),
          })),
    );
  const visit = (block: readonly Directive[], outer: Texts): Upstream[] => {
    const variables = new Map(outer);
    for (const { name, args } of block)
      if (name === "set" && args.length === 2) variables.set(args[0].slice(1), args[1]);
    const isUdp = block.some(({ name, args }) => name === "listen" && args.includes("udp"));
    return block.flatMap(({ name, args: [written = ""], block: inner, at }) => {
      if (inner !== null) return visit(inner, variables);
      if (!/^(?:proxy|fastcgi|uwsgi|scgi|grpc|memcached)_pass$/.test(name)) return [];
      const target = substituted(written, variables).replace(/\$(?:request_)?uri.*/, "");
      return (target.includes("://") ? urlEndpoints(target) : endpointOf(target))
        .flatMap((one) => {
          const pool = pools.find(({ args }) => args[0]?.toLowerCase() === one.host);
          return pool === undefined ? { ...one, origin: at } : membersOf(pool);
        })
        .map((one): Upstream => (isUdp ? { ...one, protocol: "udp" } : one));
    });
  };
  return visit(config, new Map());
}

function haproxyUpstreams(path: string, text: string, env: Texts): Upstream[] {
  const sections = sectionsOf(text, path, env);
  const used = sections
    .flatMap(({ lines }) => lines)
    .flatMap(({ tokens }) => (tokens[0].endsWith("_backend") ? tokens[1] : []));
  return sections
    .filter(({ kind, name }) => kind === "listen" || (kind === "backend" && used.includes(name)))
    .flatMap(({ lines }) => lines)
    .flatMap(({ tokens, number }) => {
      if (!/^server(?:-template)?$/.test(tokens[0])) return [];
      const [address = "", ...rest] = tokens.slice(tokens[0] === "server" ? 2 : 3);
      const flags = parametersOf(rest);
      if (flags.has("disabled")) return [];
      return endpointOf(address).map((one) => ({
        ...one,
        origin: `${path}:${number}`,
        isOptional: flags.has("backup"),
      }));
    });
}

function traefikUpstreams(path: string, text: string): Upstream[] {
  const dynamic = new Dynamic();
  addTree(dynamic, readTree(path, text), {
    provider: "file",
    log() {},
    syntaxOf: (router) => (isV2Rule(textAt(router, "rule")) ? "v2" : "v3"),
  });
  const used = [...dynamic.routers.values()].map(({ service }) => service);
  return [...dynamic.services].flatMap(([name, { servers }]) =>
    servers
      .flatMap((url) => urlEndpoints(url))
      .map((one) => ({ ...one, origin: path, isOptional: !used.includes(name) })),
  );
}

/** Returns none for an invalid configuration, which the proxy reports itself. */
export function upstreamsOf(proxy: ProxyName, files: Texts, env: Texts): Upstream[] {
  const read = (): Upstream[] => {
    if (proxy === "nginx") return nginxUpstreams(nginxConfig(nginxView(files, env)));
    return [...files].flatMap(([path, text]) => {
      if (proxy === "haproxy") return path.endsWith(".cfg") ? haproxyUpstreams(path, text, env) : [];
      return /\.(?:toml|ya?ml)$/.test(path) ? traefikUpstreams(path, text) : [];
    });
  };
  return unlessThrown(UsageError, read, []);
}
