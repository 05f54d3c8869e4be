/**
 * Upstreams by name: those that `upstream` blocks define, and one for each host that `proxy_pass` names
 * directly.
 */

import { SEC } from "../../../engine/sim/sim.ts";
import { parseIp4 } from "../../../engine/wire/address.ts";
import { DNS_A, DNS_AAAA, dnsRcode } from "../../../engine/wire/dns.ts";
import { parseIp } from "../../../engine/wire/ip-address.ts";
import {
  addressesIn,
  dnsQuery,
  getAddrInfo,
  resolved,
  withResolveError,
} from "../../../host/dns/resolver.ts";
import { bareHost, splitHostPort } from "../../../host/host-text.ts";
import { ConnectionPool } from "../../../host/http/connection-pool.ts";
import { Workers } from "../../../host/http/workers.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import { NotModelledError } from "../../../util/errors.ts";
import type { Prng } from "../../../util/prng.ts";
import { realRemedy } from "../replaceable.ts";
import { type Method, PeerGroup, type PeerSpec } from "./peers.ts";
import { lifetimeOf, nearest, newScope, own, type Scope, settingOf, timeNs, timeOf } from "./scope.ts";
import { type Directive, emerg } from "./syntax.ts";

const METHODS: Readonly<Record<string, Method>> = {
  least_conn: "least-conn",
  ip_hash: "ip-hash",
  hash: "hash",
  random: "random",
};

export interface Upstream {
  readonly group: PeerGroup;
  /** The hash key, with unexpanded variables. */
  readonly key: string;
  /** The idle connections, if the upstream has `keepalive`. */
  readonly pool?: ConnectionPool;
}

const PEER_DEFAULTS: Omit<PeerSpec, "name" | "addr" | "port"> = {
  weight: 1,
  maxFails: 1,
  failNs: 10 * SEC,
  maxConnections: 0,
  isDown: false,
  isBackup: false,
};

/** Parses `HOST[:PORT]`. */
function hostAndPort(text: string, defaultPort: number): [string, number] {
  const [, host, port] = /^(.*?)(?::(\d+))?$/.exec(text)!;
  return [host, port === undefined ? defaultPort : Number(port)];
}

function parametersOf({ args, at }: Directive): typeof PEER_DEFAULTS {
  const spec = { ...PEER_DEFAULTS };
  for (const text of args.slice(1)) {
    const [name, value = ""] = text.split("=");
    if (name === "weight" && Number(value) > 0) spec.weight = Number(value);
    else if (name === "max_fails") spec.maxFails = Number(value);
    else if (name === "fail_timeout") spec.failNs = timeNs(value);
    else if (name === "max_conns") spec.maxConnections = Number(value);
    else if (text === "down") spec.isDown = true;
    else if (text === "backup") spec.isBackup = true;
    else if (/^(?:resolve|drain|route|service|slow_start)$/.test(name))
      throw new NotModelledError(`server … ${name} of nginx (${at})`);
    else throw emerg(`invalid parameter "${text}"`, at);
  }
  return spec;
}

/** Resolves a name with the system resolver. nginx does this once, at startup. */
function addressesOf(process: Process, host: string, text: string, at: string): Coroutine<number[]> {
  const unknown = () => emerg(`host not found in upstream "${text}"`, at);
  return withResolveError(getAddrInfo(process, bareHost(host)), unknown);
}

export class Upstreams {
  private readonly named = new Map<string, Upstream>();
  /** The names of the `upstream` blocks. */
  private readonly blocks = new Set<string>();
  private readonly process: Process;
  /** Cache of the names that were resolved at run time, with their expiry. */
  private readonly cache = new Map<
    string,
    { readonly addresses: readonly number[]; readonly untilNs: number }
  >();

  private readonly prng: Prng;

  constructor(process: Process) {
    this.process = process;
    this.prng = process.machine.kernel.prng.stream("nginx");
  }

  private readonly random = (below: number): number => this.prng.below(below);

  /** Reads the `upstream` blocks of a section. */
  *read(section: Scope, hasSeveralWorkers: boolean): Coroutine<void> {
    for (const directive of own(section, "upstream")) {
      if (this.named.has(directive.args[0]))
        throw emerg(`duplicate upstream "${directive.args[0]}"`, directive.at);
      const scope = newScope(section, directive.block ?? []);
      const specs: PeerSpec[] = [];
      const method = scope.directives.find(({ name }) => Object.hasOwn(METHODS, name));
      for (const server of own(scope, "server")) {
        // nginx checks a server only against a method that precedes it.
        const isAfterMethod = method && scope.directives.indexOf(method) < scope.directives.indexOf(server);
        if (isAfterMethod && method.name !== "least_conn" && server.args.includes("backup"))
          throw emerg('balancing method does not support parameter "backup"', server.at);
        const [host, port] = hostAndPort(server.args[0], 80);
        if (host.startsWith("unix")) throw new NotModelledError(`server unix: of nginx (${server.at})`);
        for (const addr of yield* addressesOf(this.process, host, server.args[0], server.at))
          specs.push({ ...parametersOf(server), name: server.args[0], addr, port });
      }
      if (specs.length === 0) throw emerg("no servers are inside upstream", directive.at);
      this.blocks.add(directive.args[0]);
      const isRing = method?.args[1] === "consistent";
      const group = new PeerGroup(
        specs,
        isRing ? "ring" : (METHODS[method?.name ?? ""] ?? "round-robin"),
        this.random,
      );
      if (hasSeveralWorkers && own(scope, "zone").length === 0) group.onStall = () => this.meetWorkers();
      this.named.set(directive.args[0], {
        group,
        key: method?.name === "hash" ? method.args[0] : "",
        pool: this.poolOf(newScope(null, scope.directives)),
      });
    }
  }

  /** Each real worker knows only its own connections and failures, so the others keep choosing a stalled server. */
  private meetWorkers(): void {
    const setting = "the upstream state of each worker of nginx";
    const remedy = `add a \`zone\` to the upstream, or ${realRemedy("nginx")}`;
    this.process.machine.kernel
      .noteIfMet(setting, "one worker counts all connections and failures", "failover", remedy)
      .meet();
  }

  /** Closes the idle connections to all servers. */
  closeIdle(): void {
    for (const { pool } of this.named.values()) pool?.closeAll();
  }

  private poolOf(upstream: Scope): ConnectionPool | undefined {
    const capacity = Number(settingOf(upstream, "keepalive", "0"));
    const limits = { capacity, idleNs: timeOf(upstream, "keepalive_timeout", "60"), ...lifetimeOf(upstream) };
    return capacity > 0 ? new ConnectionPool(new Workers(), limits) : undefined;
  }

  /** Returns the name of the upstream for the host of a URL. For HTTPS it includes the default port. */
  nameFor(host: string, isSecure: boolean): string {
    return isSecure && !this.blocks.has(host) && !host.includes(":") ? `${host}:443` : host;
  }

  /** Returns the name of the upstream for the argument of `proxy_pass`, which is a URL except in a stream. */
  nameOfTarget(target: string): string {
    const host = /^https?:\/\/([^/?]+)/.exec(target)?.[1];
    return host === undefined ? target : this.nameFor(host, target.startsWith("https"));
  }

  /** Creates the implicit upstream for a host that is named without variables. */
  *addImplicit(name: string, at: string): Coroutine<void> {
    if (this.named.has(name)) return;
    const [host, port] = hostAndPort(name, 80);
    const addresses = yield* addressesOf(this.process, host, host, at);
    this.named.set(name, { group: this.groupOf(name, addresses, port), key: "" });
  }

  private groupOf(name: string, addresses: readonly number[], port: number): PeerGroup {
    return new PeerGroup(
      addresses.map((addr) => ({ ...PEER_DEFAULTS, name, addr, port })),
      "round-robin",
      this.random,
    );
  }

  find(name: string): Upstream | null {
    return this.named.get(name) ?? null;
  }

  /** Returns the upstream for a name that was built from variables, or an error message. */
  *resolve(process: Process, scope: Scope, name: string): Coroutine<Upstream | string> {
    const known = this.named.get(name);
    if (known !== undefined) return known;
    const [host, port] = hostAndPort(name, 80);
    const literal = (this.process.ns.ipv6 === null ? parseIp4 : parseIp)(bareHost(host));
    const addresses = literal === null ? yield* this.query(process, scope, host) : [literal];
    if (typeof addresses === "string") return addresses;
    const first = this.random(addresses.length);
    const rotated = [...addresses.slice(first), ...addresses.slice(0, first)];
    return { group: this.groupOf(name, rotated, port), key: "" };
  }

  /** Resolves a name with the `resolver` servers. The result is cached for its TTL or for `valid=`. */
  private *query(process: Process, scope: Scope, host: string): Coroutine<readonly number[] | string> {
    const { sim } = process.machine.kernel;
    const known = this.cache.get(host);
    if (known !== undefined && sim.now < known.untilNs) return known.addresses;
    const args = settingOf(scope, "resolver", "") === "" ? [] : nearest(scope, "resolver")[0].args;
    const servers = args.flatMap(
      (arg) => (process.ns.ipv6 === null ? parseIp4 : parseIp)(splitHostPort(arg)[0]) ?? [],
    );
    if (servers.length === 0) return `no resolver defined to resolve ${host}`;
    const types = args.includes("ipv6=off") ? [DNS_A] : [DNS_A, DNS_AAAA];
    const messages = yield* dnsQuery(process, host.endsWith(".") ? host : `${host}.`, types, {
      nameservers: servers,
    });
    if (messages === null) return `${host} could not be resolved (110: Operation timed out)`;
    const records = messages.flatMap(({ answers }) => answers);
    const addresses = messages.flatMap((message) => addressesIn(message, process.ns));
    if (addresses.length === 0)
      return `${host} could not be resolved (${dnsRcode(messages[0].flags) === 2 ? "2: Server failure" : "3: Host not found"})`;
    const valid = args.find((arg) => arg.startsWith("valid="))?.slice(6);
    const ttlNs = valid === undefined ? Math.min(...records.map(({ ttl }) => ttl)) * SEC : timeNs(valid);
    this.cache.set(host, { addresses, untilNs: sim.now + ttlNs });
    return resolved(process.ns, host, addresses);
  }
}
