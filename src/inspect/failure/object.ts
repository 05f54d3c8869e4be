/** The object of a fault: what must change. Two faults with equal objects are one cause. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { ServiceInfo } from "../../engine/ctl/ipvs.ts";
import { type FibAlias, RT_TABLE_MAIN } from "../../engine/inet/fib.ts";
import type { FibRule } from "../../engine/inet/fib-rules.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import type { PacketPath } from "../../engine/trace/packet-paths.ts";
import { formatIpPort, formatIpPrefix } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceOf } from "../../lab/network/underlay.ts";
import { serviceArguments } from "../../lab/network/virtual-servers.ts";
import type { RuleAction } from "../../lab/rules/action.ts";
import { dropRule, programOf, type RuleView, ruleAt, specText } from "../../lab/rules/view.ts";
import { policyRuleSpec } from "../fix/route-edits.ts";
import type { Failure } from "./failure.ts";

/** Each comment says what the key of that kind is. An empty key stands for all objects of the kind in the namespace. */
export type ObjectKind =
  // The rule or policy, whatever its position.
  | "rule"
  | "policy-rule"
  // The prefix.
  | "route"
  // The IP address.
  | "address"
  | "neighbour"
  | "allowed-ips"
  // The device.
  | "interface"
  | "mtu"
  | "qdisc"
  | "tunnel"
  // The name of the sysctl, the limited table, the set, the gateway's setting, the segment, the host, the service or the network.
  | "parameter"
  | "table"
  | "set"
  | "gateway"
  | "link"
  | "name"
  | "service"
  | "network"
  // The port, peer or subnet that the object serves, or would serve if it existed.
  | "socket"
  | "forward"
  | "source-nat"
  | "conntrack"
  | "fdb"
  | "ipsec"
  // A service or a real server as `ipvsadm` selects it, without its method and weight.
  | "ipvs"
  // What real probes have lost on machines without a dump.
  | "path"
  // A machine has one of each: the rules that a program has lost, its modules, its membership and its advertised address.
  | "lost-rules"
  | "module"
  | "node"
  | "node-address"
  | "design"
  | "unknown";

export interface FaultObject {
  readonly machine: string;
  readonly netns: string;
  readonly kind: ObjectKind;
  readonly key: string;
}

/** A machine's name stands for its host namespace. */
export function objectAt(
  at: NetNs | Pick<FaultObject, "machine" | "netns"> | string,
  kind: ObjectKind,
  key: string | number = "",
): FaultObject {
  const [machine, netns] =
    typeof at === "string"
      ? [at, "host"]
      : "kernel" in at
        ? [at.kernel.name, at.name]
        : [at.machine, at.netns];
  return { machine, netns, kind, key: `${key}` };
}

export const objectId = ({ machine, netns, kind, key }: FaultObject): string =>
  `${machine}/${netns} ${kind} ${key}`;

export const isSameObject = (a: FaultObject, b: FaultObject): boolean => objectId(a) === objectId(b);

/** Reports whether a hop or an interface is in a namespace. */
export const isIn = ({ machine, netns }: Pick<Hop, "machine" | "netns">, ns: NetNs): boolean =>
  machine === ns.kernel.name && netns === ns.name;

/** Pairs hops with their namespaces, as far as those still exist. */
export const withNamespaces = (lab: Lab, hops: readonly Hop[]): (readonly [Hop, NetNs])[] =>
  hops.flatMap((hop) => {
    const ns = namespaceOf(lab, hop.machine, hop.netns);
    return ns === undefined ? [] : [[hop, ns] as const];
  });

/** Returns the interfaces of some stops of a packet, as far as they still exist. */
export const devicesAt = (lab: Lab, stops: PacketPath["stops"]): NetDevice[] =>
  stops.flatMap(({ at }) => namespaceOf(lab, at.machine, at.netns)?.device(at.name) ?? []);

export const ruleObject = (rule: RuleView): FaultObject =>
  objectAt(
    rule.ns,
    "rule",
    [programOf(rule), rule.table, rule.chain, rule.origin.rule && specText(rule)].join(),
  );

export const isSameRule = (a: RuleView | undefined, b: RuleView | undefined): boolean =>
  a !== undefined && a.ns === b?.ns && isSameObject(ruleObject(a), ruleObject(b));

/** Returns the rule that dropped a packet. A NAT gateway has none. */
export function dropObject({ packet, machine }: Pick<Failure, "packet" | "machine">): FaultObject {
  const rule = dropRule(packet.path);
  return rule === undefined ? objectAt(machine, "gateway") : ruleObject(rule);
}

/** Returns the rule that translated a packet at a hop. Only the first packet of a connection meets one. */
export function translatorAt(hop: Hop, ...actions: RuleAction[]): FaultObject {
  const rule = ruleAt(hop, ...actions);
  return rule === undefined ? objectAt(hop, "conntrack", hop.before.dport) : ruleObject(rule);
}

export function ipvsObject(
  ns: NetNs,
  key: ServiceInfo["key"],
  server: { readonly addr: number; readonly port: number } | null,
): FaultObject {
  const service = serviceArguments(key);
  return objectAt(ns, "ipvs", server ? `${service} -r ${formatIpPort(server.addr, server.port)}` : service);
}

export const policyRuleObject = (ns: NetNs, rule: FibRule): FaultObject =>
  objectAt(ns, "policy-rule", policyRuleSpec(ns, rule));

export function routeObject(ns: NetNs, { dst, prefixLen, table }: FibAlias): FaultObject {
  const prefix = prefixLen === 0 ? "default" : formatIpPrefix(dst, prefixLen);
  return objectAt(ns, "route", table === RT_TABLE_MAIN ? prefix : `${prefix} table ${table}`);
}

/** Linux combines an interface's value with that of `all`, so they are one object. */
export const parameterObject = (ns: NetNs, name: string): FaultObject =>
  objectAt(ns, "parameter", name.replace(/\.conf\.[^.]+/, ".conf.all"));
