/** The client's address, as the realip module replaces it and the access module tests it. */
import { type IpAddr, parseIp } from "../../../engine/wire/ip-address.ts";
import { inNetwork, splitHostPort } from "../../../host/host-text.ts";
import type { Header } from "../../../host/http/http-message.ts";
import type { Ends } from "../../../host/http/proxy-protocol.ts";
import { nearest, type Scope, settingOf } from "./scope.ts";
import type { Directive } from "./syntax.ts";

const contains = (network: string, addr: IpAddr): boolean => network === "all" || inNetwork(network, addr);

/** Applies the first matching `allow` or `deny` rule of the innermost block that has any. */
export function isAllowed(scope: Scope | null, client: number): boolean {
  if (scope === null) return true;
  const rules = scope.directives.filter(({ name }) => name === "allow" || name === "deny");
  if (rules.length === 0) return isAllowed(scope.up, client);
  return rules.find(({ args }) => contains(args[0], client))?.name !== "deny";
}

const listedIn = (directives: readonly Directive[], isDeep: boolean): string[] =>
  directives.flatMap(({ name, args, block }) => {
    if (name === "allow" || name === "deny") return args;
    if (name === "geo") return (block ?? []).map((row) => row.name);
    return isDeep ? listedIn(block ?? [], true) : [];
  });

/** Returns the networks that a server, its locations and the blocks around it tell from others. */
export function listedClients(server: Scope): string[] {
  const listed = listedIn(server.directives, true);
  for (let { up } = server; up !== null; { up } = up) listed.push(...listedIn(up.directives, false));
  return listed;
}

/**
 * Returns the client that a trusted peer names, or else the peer. `headers` is null in a stream server, which always
 * uses the PROXY header.
 */
export function realClient(
  scope: Scope,
  peer: Ends,
  proxied: Ends | null,
  headers: readonly Header[] | null,
): Ends {
  const trusts = (addr: number): boolean =>
    nearest(scope, "set_real_ip_from").some(({ args }) => contains(args[0], addr));
  if (!trusts(peer.daddr)) return peer;
  const { saddr, sport } = peer;
  const source = settingOf(scope, "real_ip_header", "X-Real-IP").toLowerCase();
  if (headers === null || source === "proxy_protocol")
    return proxied === null ? peer : { ...proxied, saddr, sport };
  const chain = headers
    .filter(([name]) => name.toLowerCase() === source)
    .flatMap(([, value]) => value.split(","));
  let client = peer;
  for (const entry of chain.reverse()) {
    const [host, port] = splitHostPort(entry.trim());
    const daddr = parseIp(host);
    if (daddr === null) break;
    client = { saddr, sport, daddr, dport: Number(port ?? 0) };
    if (settingOf(scope, "real_ip_recursive", "off") !== "on" || !trusts(daddr)) break;
  }
  return client;
}
