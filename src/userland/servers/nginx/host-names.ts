/** Replaces the host names in a configuration with their addresses, which nginx looks up once, at startup. */

import { parseIp4 } from "../../../engine/wire/address.ts";
import { formatIp, isIp6 } from "../../../engine/wire/ip-address.ts";
import { addressesIfAny } from "../../../host/dns/resolver.ts";
import { bareHost } from "../../../host/host-text.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { type Directive, emerg } from "./syntax.ts";

/** The blocks that contain directives, unlike `map` or `types`. */
const SECTIONS: ReadonlySet<string> = new Set(["http", "stream", "server", "location"]);
/** `NAME[:PORT]`. It does not match a port, a wildcard, a network, an IPv6 address or a parameter. */
const HOST_AND_PORT = /^(?!\d+$|unix:)([\w.-]+)(:\d+)?$/;

/** Returns `text` once for each address of its host. `what` names it in the error for an unknown host. */
function* expand(text: string, what: string, at: string, process: Process): Coroutine<string[]> {
  const [, host, port = ""] = HOST_AND_PORT.exec(text) ?? [];
  if (host === undefined || parseIp4(host) !== null) return [text];
  const addrs = yield* addressesIfAny(process, host);
  if (addrs.length === 0) throw emerg(`host not found in ${what}`, at);
  return addrs.map((addr) => (isIp6(addr) ? `[${formatIp(addr)}]` : formatIp(addr)) + port);
}

/** Resolves the names in `listen`, `set_real_ip_from` and `resolver`. Throws UsageError for an unknown host. */
export function* resolveNames(directives: readonly Directive[], process: Process): Coroutine<Directive[]> {
  const resolved: Directive[] = [];
  for (const directive of directives) {
    const { name, args, block, at } = directive;
    if (block !== null && SECTIONS.has(name))
      resolved.push({ ...directive, block: yield* resolveNames(block, process) });
    else if (name === "listen" || name === "set_real_ip_from") {
      const [first, ...parameters] = args;
      const what = name === "listen" ? `"${first}" of the "listen" directive` : `${name} "${first}"`;
      for (const address of yield* expand(first, what, at, process))
        resolved.push({
          ...directive,
          args: [name === "listen" ? address : bareHost(address), ...parameters],
        });
    } else if (name === "resolver") {
      const servers: string[] = [];
      for (const arg of args) servers.push(...(yield* expand(arg, `resolver "${arg}"`, at, process)));
      resolved.push({ ...directive, args: servers });
    } else resolved.push(directive);
  }
  return resolved;
}
