/** Imports the routes and policy rules of a dump. One that is not modelled keeps its place, and is opaque. */

import { rec } from "../../engine/core/flow-cache/recorder.ts";
import { Flowi } from "../../engine/core/flowi.ts";
import { type HookFn, NF_ACCEPT } from "../../engine/core/hooks.ts";
import { type Opaque, opaqueVerdict } from "../../engine/core/opaque.ts";
import { type RouteSpec, routeAdd, routeDump, routeFlush } from "../../engine/ctl/route.ts";
import { ruleAdd, ruleDel, ruleDump } from "../../engine/ctl/rule.ts";
import { type FibAlias, RT_TABLE_LOCAL, RT_TABLE_MAIN } from "../../engine/inet/fib.ts";
import { fibLookup } from "../../engine/inet/fib-rules.ts";
import { inetOf } from "../../engine/inet/inet-net.ts";
import { IP6_RT_PRIO_USER } from "../../engine/ipv6/fib6.ts";
import { transportOffset } from "../../engine/netfilter/xt/packet.ts";
import { ipDaddr, ipProtocol, ipSaddr } from "../../engine/wire/inet.ts";
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { l4Dport, l4Sport } from "../../engine/wire/ports.ts";
import { parseRoute } from "../../userland/net/ip/ip-route.ts";
import { parseRule } from "../../userland/net/ip/rule-args.ts";
import type { TableNames } from "../../userland/net/ip/table-names.ts";
import { SysError } from "../../util/errors.ts";
import { groupBy } from "../../util/group-by.ts";
import type { DumpSection } from "./dump.ts";
import { hooksOf } from "./families.ts";
import type { ImportedNs } from "./imported-ns.ts";
import { addOpaqueHooks, FIRST_HOOKS } from "./opaque-hook.ts";
import { type Problems, succeeds } from "./problems.ts";
import { listedOptions, type Options } from "./route-args.ts";

/** Each opaque rule looks up a table of its own, from this one on, whose only route is opaque. */
const FIRST_OPAQUE_TABLE = 2_000_000_000;
/** NAT and marks come before the route lookup. */
const AFTER_ALL_RULES = 0x7ffffffe;
const RULE_SELECTORS = ["from", "to", "fwmark", "iif", "oif", "ipproto"];

const optionOf = (options: Options, key: string): string | undefined =>
  options.find(([name]) => name === key)?.[1];
const only = (options: Options, keys: readonly string[]): string[] =>
  options.filter(([key]) => keys.includes(key)).flat();

/** The kernel keeps the local, anycast and multicast routes of IPv6 in step with addresses and devices. */
const followsFromAddress = (options: Options): boolean =>
  optionOf(options, "table") === "local" &&
  (optionOf(options, "proto") === "kernel" || optionOf(options, "to") === "ff00::/8");

/** Reports whether an existing route, which the kernel added with an address, equals `spec`. */
function isSameRoute(alias: FibAlias, spec: RouteSpec): boolean {
  const { type = 1, table = 254, gateway = 0, prefSrc = 0, metric = 0, tos = 0 } = spec;
  return (
    alias.dst === spec.dst &&
    alias.prefixLen === spec.dstLen &&
    alias.type === type &&
    alias.table === table &&
    alias.gateway === gateway &&
    alias.prefSrc === prefSrc &&
    alias.metric === metric &&
    alias.tos === tos &&
    alias.sameMetrics(spec.metrics) &&
    alias.scope === spec.scope &&
    alias.protocol === spec.protocol &&
    alias.dev === (spec.dev ?? null)
  );
}

/** Routes and rules that differ only in options without effect are duplicates here. */
function unlessDuplicate(add: () => void): void {
  try {
    add();
  } catch (error) {
    if (!(error instanceof SysError && error.code === "EEXIST")) throw error;
  }
}

export class FibImporter {
  private readonly family: IpFamily;
  private readonly at: ImportedNs;
  private readonly tables: TableNames;
  private readonly problems: Problems;
  private readonly opaque = new Map<FibAlias | null, Opaque>();

  constructor(at: ImportedNs, tables: TableNames, problems: Problems, family: IpFamily) {
    this.family = family;
    this.at = at;
    this.tables = tables;
    this.problems = problems;
  }

  run(): void {
    const [rules, routes] = ["rule", "route"].map((name) =>
      this.at.dump.sections.get(this.family === 6 ? `${name}6` : name),
    );
    const addOpaqueRules = rules === undefined ? [] : this.importRules(rules);
    if (routes !== undefined) this.importRoutes(routes);
    for (const add of addOpaqueRules) add();
    if (this.opaque.size > 0) this.watchOpaqueRoutes();
  }

  /** Returns the functions that fill the tables of opaque rules, which would hide the gateways of new routes. */
  private importRules(section: DumpSection): (() => void)[] {
    const { ns } = this.at;
    const standard = new Set(ruleDump(ns, this.family));
    const specOf = (words: string[]) => parseRule(words, this.tables, this.family === 6);
    const add = (options: Options): void => {
      const spec = specOf(options.flat());
      const isBare = options.every(
        ([key, value]) => ["priority", "table", "lookup", "proto"].includes(key) || value === "all",
      );
      const known = [...standard].find(
        ({ priority, table }) => isBare && priority === spec.priority && table === spec.table,
      );
      if (known === undefined) unlessDuplicate(() => ruleAdd(ns, { protocol: 0, ...spec }));
      else standard.delete(known);
    };
    const pending = listedOptions(section, this.problems).flatMap((options, i) => {
      // The rule of VRFs applies only to their ports, which are opaque.
      if (options.flat().some((word) => word.includes("l3mdev")) || succeeds(() => add(options))) return [];
      const opaque = this.problems.opaque(
        section.line,
        "routing rule",
        `the routing rule \`${options.flat().join(" ")}\``,
      );
      const selectors = only(options, ["not"]).length > 0 ? [] : RULE_SELECTORS;
      const table = ["table", String(FIRST_OPAQUE_TABLE + i)];
      if (!succeeds(() => ruleAdd(ns, specOf([...only(options, ["priority", ...selectors]), ...table]))))
        addOpaqueHooks(ns, opaque, [this.family]);
      return [() => void this.addOpaqueRoute([["to", "default"], table], opaque)];
    });
    for (const rule of standard) ruleDel(ns, rule);
    return pending;
  }

  /** Replaces the routes that the kernel added for the addresses with those of the dump. */
  private importRoutes(section: DumpSection): void {
    const { ns, skipped } = this.at;
    const unmatched = new Set(
      routeDump(ns, this.family).filter(({ table }) => this.family === 4 || table !== RT_TABLE_LOCAL),
    );
    const routes = listedOptions(section, this.problems)
      .filter(
        (options) =>
          (this.family === 6 ? !followsFromAddress(options) : !optionOf(options, "to")?.includes(":")) &&
          !skipped.has(optionOf(options, "dev") ?? ""),
      )
      .map((options) => {
        const spec = this.parse(options);
        const alias = spec && [...unmatched].find((other) => isSameRoute(other, spec));
        if (alias !== undefined) unmatched.delete(alias);
        return { options, spec, alias };
      });
    routeFlush(ns, (alias) => unmatched.has(alias), this.family);
    // Add on-link routes first, because a gateway must be reachable.
    const rank = (spec?: RouteSpec): number => (spec === undefined ? 2 : spec.gateway || spec.paths ? 1 : 0);
    for (const route of routes.toSorted((a, b) => rank(a.spec) - rank(b.spec))) {
      const { options, spec } = route;
      // A route stays when the route to its gateway is deleted.
      route.alias ??= spec && (this.add(spec) ?? this.add({ ...spec, onlink: true }));
      if (this.parse([["to", optionOf(options, "to") ?? ""]]) === undefined)
        this.problems.error(
          section.line,
          `a route has no valid destination: ${options.flat().join(" ").slice(0, 80)}`,
        );
      route.alias ??= this.addOpaqueRoute(
        options,
        this.problems.opaque(section.line, "route", `the route \`${options.flat().join(" ")}\``),
      );
    }
    this.restoreOrder(routes.flatMap(({ alias }) => alias ?? []));
  }

  private parse(options: Options): RouteSpec | undefined {
    let spec: RouteSpec | undefined;
    // The values that iproute2 omits from its output differ from its defaults for a new route.
    const args = [
      "scope",
      "global",
      "proto",
      "boot",
      ...options.filter(([key]) => key !== "nexthop").flat(),
      ...only(options, ["nexthop"]),
    ];
    succeeds(() => {
      spec = parseRoute(args, this.at.ns, this.tables, this.family);
    });
    return spec;
  }

  private add(spec: RouteSpec): FibAlias | undefined {
    const { ns } = this.at;
    const { table = RT_TABLE_MAIN, tos = 0 } = spec;
    const metric = spec.metric || (this.family === 6 ? IP6_RT_PRIO_USER : 0);
    if (!succeeds(() => unlessDuplicate(() => routeAdd(ns, { ...spec, table, isRestored: true }, "append"))))
      return undefined;
    return inetOf(ns, this.family)
      .rules.table(table)
      .routes.findLast(
        (one) =>
          one.dst === spec.dst && one.prefixLen === spec.dstLen && one.metric === metric && one.tos === tos,
      );
  }

  /** The route keeps its device if it has one, for the sake of rp_filter. */
  private addOpaqueRoute(options: Options, opaque: Opaque): FibAlias | undefined {
    for (const dev of [optionOf(options, "dev") ?? "lo", "lo"]) {
      const spec = this.parse([only(options, ["to", "table", "metric"]), ["dev", dev]]);
      const alias = spec && this.add(spec);
      if (alias === undefined) continue;
      this.opaque.set(alias, opaque);
      return alias;
    }
    addOpaqueHooks(this.at.ns, opaque, [this.family]);
    return undefined;
  }

  /** The first of several routes with one prefix and metric wins. */
  private restoreOrder(listed: readonly FibAlias[]): void {
    const net = inetOf(this.at.ns, this.family);
    const keyOf = ({ table, dst, prefixLen, tos, metric }: FibAlias): string =>
      `${table} ${dst} ${prefixLen} ${tos} ${metric}`;
    for (const group of groupBy([...new Set(listed)], keyOf)) {
      const { routes } = net.rules.table(group[0].table);
      if (group.length > 1)
        routes.splice(
          routes.findIndex((route) => group.includes(route)),
          group.length,
          ...group,
        );
    }
    net.rules.invalidate();
    net.flushRoutes();
  }

  /** Repeats the lookup in a hook, which keeps opaque routes off the packet path of other labs. */
  private watchOpaqueRoutes(): void {
    const { opaque: routes, at } = this;
    const flow = new Flowi();
    const fn: HookFn = (ns, skb, _, inDev) => {
      if (rec !== null) rec.abort("a route that is not modelled");
      const { view, data, mark } = skb;
      const offset = transportOffset(skb);
      const hasPorts = offset + 4 <= skb.tail;
      flow.initOutput(ipDaddr(view, data), ipSaddr(view, data), 0, mark, 0);
      flow.setTransport(
        ipProtocol(view, data),
        hasPorts ? l4Sport(view, offset) : 0,
        hasPorts ? l4Dport(view, offset) : 0,
      );
      if (inDev !== null) flow.iif = inDev.ifindex;
      let opaque = routes.get(fibLookup(inetOf(ns, this.family), flow));
      if (opaque === undefined && inDev !== null) {
        // rp_filter must not drop a packet because of a substitute route.
        const { proto, sport, dport } = flow;
        const back = fibLookup(
          inetOf(ns, this.family),
          flow.initOutput(flow.saddr, flow.daddr, 0, 0, 0).setTransport(proto, dport, sport),
        );
        if (back?.dev !== inDev) opaque = routes.get(back);
      }
      return opaque === undefined ? NF_ACCEPT : opaqueVerdict(ns, skb, opaque);
    };
    for (const hook of FIRST_HOOKS)
      hooksOf(at.ns, this.family).register({
        name: "opaque routes",
        reads: "path",
        hook,
        priority: AFTER_ALL_RULES,
        fn,
      });
  }
}
