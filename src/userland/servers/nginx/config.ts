/**
 * Loads an nginx configuration: parses and validates it, and resolves the names that are needed at startup.
 */

import type { Coroutine, Process } from "../../../host/process.ts";
import { groupBy } from "../../../util/group-by.ts";
import { checkDirectives } from "./check.ts";
import { isDirective } from "./directive-names.ts";
import type { Tables } from "./exchange.ts";
import { Gaps } from "./gaps.ts";
import { resolveNames } from "./host-names.ts";
import { addressText, DEFAULT_LISTEN, type Listen, mergeListens, parseListen } from "./listen.ts";
import { type ServerBlock, serverOf } from "./locations.ts";
import { inner, newScope, own, type Scope, settingOf } from "./scope.ts";
import type { Site } from "./site.ts";
import { checkCertificate, checkKeys } from "./ssl.ts";
import { type ConfigFiles, type Directive, emerg, readConfig } from "./syntax.ts";
import { Upstreams } from "./upstreams.ts";
import { definedVariables, isRefused, tablesOf, unknownVariables } from "./variables.ts";

export interface NginxConfig {
  readonly directives: readonly Directive[];
  readonly gaps: Gaps;
  readonly tables: Tables;
  readonly http: Scope | null;
  readonly upstreams: Upstreams;
  readonly streamUpstreams: Upstreams;
  readonly sites: readonly (Listen & { readonly site: Site })[];
  readonly streams: readonly (Listen & { readonly server: Scope; readonly isUdp: boolean })[];
}

const within = (directives: readonly Directive[], name: string): Scope | null => {
  const found = directives.find((one) => one.name === name);
  return found === undefined ? null : inner(newScope(null, directives), found);
};

interface Bound extends Listen {
  readonly server: ServerBlock;
  readonly isDefault: boolean;
}

function boundOf(server: ServerBlock, hasIpv6: boolean): Bound[] {
  const listens = own(server.scope, "listen");
  if (listens.length === 0) return [{ ...DEFAULT_LISTEN, server, isDefault: false }];
  return listens.flatMap((listen) => {
    const address = parseListen(listen, hasIpv6);
    if (address === null) return [];
    const isDefault = listen.args.includes("default_server") || listen.args.includes("default");
    const isSecure = address.isSecure || settingOf(server.scope, "ssl", "off") === "on";
    return { ...address, server, isDefault, isSecure };
  });
}

/** Groups the servers by listen address. */
function sitesOf(http: Scope, hasIpv6: boolean): (Listen & { site: Site })[] {
  const servers = own(http, "server").map((one) => serverOf(http, one));
  const bound = servers.flatMap((server) => boundOf(server, hasIpv6));
  return groupBy(bound, addressText).map((group) => {
    const [{ server }] = group;
    const defaults = group.filter(({ isDefault }) => isDefault);
    if (new Set(defaults.map((one) => one.server)).size > 1)
      throw emerg(
        `a duplicate default server for ${addressText(group[0])}`,
        own(defaults[1].server.scope, "listen")[0].at,
      );
    const defaultServer = defaults[0]?.server ?? server;
    const isSecure = group.some((one) => one.isSecure);
    if (isSecure) checkCertificate(defaultServer.scope);
    return {
      ...mergeListens(group),
      site: { servers: group.map((one) => one.server), defaultServer, isSecure },
    };
  });
}

/** Resolves, at startup, the hosts that `proxy_pass` names without variables. */
function* resolveProxyHosts(
  directives: readonly Directive[],
  upstreams: Upstreams,
  isStream: boolean,
): Coroutine<void> {
  for (const { name, args, block, at } of directives) {
    if (block !== null && name !== "types") yield* resolveProxyHosts(block, upstreams, isStream);
    if (name !== "proxy_pass" || args[0].includes("$")) continue;
    if (!isStream && !/^https?:\/\/[^/?]/.test(args[0])) throw emerg("invalid URL prefix", at);
    if (isStream && upstreams.find(args[0]) === null && !/:\d+$/.test(args[0]))
      throw emerg(`no port in upstream "${args[0]}"`, at);
    yield* upstreams.addImplicit(upstreams.nameOfTarget(args[0]), at);
  }
}

/**
 * Loads the configuration. `globals` are the directives from `-g`. Throws UsageError with nginx's message if
 * nginx would not start.
 */
export function* loadConfig(
  file: string,
  globals: string,
  files: ConfigFiles,
  process: Process,
): Coroutine<NginxConfig> {
  const given = { ...files, read: (name: string) => (name === "command line" ? globals : files.read(name)) };
  files.onInclude?.(file);
  const written = [...readConfig("command line", given), ...readConfig(file, files)];
  const { hasIpv6 } = process.ns.kernel;
  const hasModules = checkDirectives(written).some(
    ({ name }) => name === "load_module" || !isDirective(name),
  );
  const directives = yield* resolveNames(written, process);
  if (!directives.some(({ name }) => name === "events"))
    throw emerg('no "events" section in configuration', "");
  const http = within(directives, "http");
  const stream = within(directives, "stream");
  const named = new Set(definedVariables(directives));
  const unknown = unknownVariables(http?.directives ?? [], named);
  const refused = hasModules ? undefined : unknown.find(isRefused);
  if (refused !== undefined) throw emerg(`unknown "${refused.variable.toLowerCase()}" variable`, "");
  const hasSeveralWorkers = directives.some(
    ({ name, args }) => name === "worker_processes" && args[0] !== "1",
  );
  const upstreams = new Upstreams(process);
  const streamUpstreams = new Upstreams(process);
  if (http !== null) {
    yield* upstreams.read(http, hasSeveralWorkers);
    yield* resolveProxyHosts(http.directives, upstreams, false);
  }
  if (stream !== null) {
    yield* streamUpstreams.read(stream, hasSeveralWorkers);
    yield* resolveProxyHosts(stream.directives, streamUpstreams, true);
  }
  const streams = stream === null ? [] : own(stream, "server").map((one) => inner(stream, one));
  const servers = http === null ? [] : own(http, "server").map((one) => inner(http, one));
  for (const server of [...servers, ...streams]) checkKeys(server, files);
  return {
    directives,
    gaps: new Gaps(directives, unknown, process.ns),
    tables: tablesOf(http?.directives ?? []),
    http,
    upstreams,
    streamUpstreams,
    sites: http === null ? [] : sitesOf(http, hasIpv6),
    streams: streams.flatMap((server) =>
      own(server, "listen").flatMap((listen) => {
        const address = parseListen(listen, hasIpv6);
        if (address?.isSecure) checkCertificate(server);
        return address === null ? [] : [{ ...address, server, isUdp: listen.args.includes("udp") }];
      }),
    ),
  };
}
