/** Reads the Services of a node from the rules that kube-proxy has programmed, in any of its modes. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { ipsetAll } from "../../engine/ctl/ipset.ts";
import { serviceList } from "../../engine/ctl/ipvs.ts";
import { IpSet, type SetEntry } from "../../engine/netfilter/ipset/ip-set.ts";
import type { NftRange } from "../../engine/netfilter/nft/nft-rule.ts";
import { elementsOf } from "../../engine/netfilter/nft/nft-set.ts";
import { type NftTable, nftOf } from "../../engine/netfilter/nft/nft-table.ts";
import { type Rule, type Table, xtOf } from "../../engine/netfilter/x-tables.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { ProxyMode } from "../../kube/api/settings.ts";
import { planOf } from "../../kube/proxy/ipvs/port-plan.ts";
import { IPVS_DEVICE, nodeAddresses } from "../../kube/proxy/ipvs/proxier.ts";
import type { ServicePort } from "../../kube/proxy/service-ports.ts";
import { onlyValue, tests } from "../rules/conditions.ts";
import { iptablesView, type RuleView } from "../rules/view.ts";

/** The address is an int32. */
export interface Endpoint {
  readonly address: number;
  readonly port: number;
}

/** An address and port at which a node accepts connections for a Service. */
export interface Frontend {
  /** `NAMESPACE/NAME`. It is "" for a dump in IPVS mode, whose rules have no names. */
  readonly service: string;
  /** "" if the port has no name, or the rules do not give it. */
  readonly portName: string;
  /** `external` is an external or load balancer address. */
  readonly kind: "cluster-ip" | "external" | "node-port";
  /** IPPROTO_* */
  readonly protocol: number;
  /** An int32, or 0 for a node port. */
  readonly address: number;
  readonly port: number;
  /** The endpoints for pods (at a cluster IP) or for outside clients. */
  readonly endpoints: readonly Endpoint[];
  /** The int32 addresses that kube-proxy's comments or chain names give for the endpoints, if its release writes any. */
  readonly labels?: readonly number[];
  /** Why it has none: the Service has none at all, or a traffic policy `Local` finds none on this node. */
  readonly lacks: "endpoints" | "local-endpoints" | null;
}

/** Returns the key that identifies a frontend on every node. */
export const placeOf = ({
  protocol,
  address,
  port,
}: Pick<Frontend, "protocol" | "address" | "port">): string => `${protocol} ${address} ${port}`;

const nftTableOf = (ns: NetNs): NftTable | undefined => nftOf(ns).find("ip", "kube-proxy");

/** Returns the mode of the kube-proxy that has programmed a host namespace, or null if none has. */
export function proxyModeOf(ns: NetNs): ProxyMode | null {
  if (nftTableOf(ns) !== undefined) return "nftables";
  if (ns.device(IPVS_DEVICE) !== undefined && serviceList(ns).length > 0) return "ipvs";
  return xtOf(ns).find("nat")?.chain("KUBE-SERVICES") === undefined ? null : "iptables";
}

/** Returns the frontends of a host namespace. */
export function frontendsOf(ns: NetNs): Frontend[] {
  const mode = proxyModeOf(ns);
  if (mode === null) return [];
  const all = { iptables: iptablesFrontends, nftables: nftablesFrontends, ipvs: ipvsFrontends }[mode](ns);
  const byPlace = new Map<string, Frontend>();
  // The rule for a lack of endpoints comes last, and overrides the one that only internal clients can use.
  for (const frontend of all) {
    const place = placeOf(frontend);
    byPlace.set(place, { ...frontend, portName: frontend.portName || (byPlace.get(place)?.portName ?? "") });
  }
  return [...byPlace.values()];
}

/** Matches a comment such as `default/web:http cluster IP`. */
const COMMENT = /^([-a-z0-9]+\/[-a-z0-9]+)(?::([-a-z0-9]+))?( .*)?/;
/** Rules for the node itself and for pods, which bypass `externalTrafficPolicy: Local`. */
const isInternalRule = (rule: RuleView): boolean =>
  rule.comment.startsWith("pod traffic for ") || tests(rule, "src-type");
const viewOf = (rule: Rule): RuleView => iptablesView(rule.chain, rule, rule.chain.rules.indexOf(rule) + 1);

/** Reads texts such as `default/web -> 10.244.1.2:80` and `endpoint-5OJB2KTY-default/web/tcp/__10.244.1.2/80`. */
const labelsIn = (texts: readonly string[], service: string): number[] =>
  texts.flatMap(
    (text) => (text.includes(service) && parseIp4(/(?: -> |__)([\d.]+)[:/]\d+$/.exec(text)?.[1] ?? "")) || [],
  );

function iptablesEndpoints(nat: Table, rule: Rule, seen: Set<string>): Endpoint[] {
  const { target } = rule.spec;
  if (target?.name === "DNAT") return [{ address: target.minAddr, port: target.minPort }];
  if (target?.name !== "chain" || seen.has(target.chain) || isInternalRule(viewOf(rule))) return [];
  seen.add(target.chain);
  return nat.chain(target.chain)!.rules.flatMap((next) => iptablesEndpoints(nat, next, seen));
}

function iptablesFrontends(ns: NetNs): Frontend[] {
  const [nat, filter] = [xtOf(ns).find("nat")!, xtOf(ns).find("filter")];
  const chains = [
    ...["KUBE-SERVICES", "KUBE-NODEPORTS"].map((name) => nat.chain(name)),
    ...["KUBE-SERVICES", "KUBE-EXTERNAL-SERVICES"].map((name) => filter?.chain(name)),
  ];
  return chains
    .flatMap((chain) => chain?.rules ?? [])
    .flatMap((rule): Frontend[] => {
      const view = viewOf(rule);
      const [, service, portName = "", remark = ""] = COMMENT.exec(view.comment) ?? [];
      const port = onlyValue(view, "dport");
      const { dst, proto } = rule.spec.ip;
      if (service === undefined || port === undefined || dst === parseIp4("127.0.0.0")) return [];
      const isFilter = rule.chain.table === filter;
      const isInternal = isFilter ? rule.chain.name === "KUBE-SERVICES" : remark.startsWith(" cluster IP");
      const visited = new Set<string>();
      const endpoints = iptablesEndpoints(nat, rule, visited);
      const comments = [...visited].flatMap((name) =>
        nat.chain(name)!.rules.map((one) => viewOf(one).comment),
      );
      return [
        {
          service,
          portName,
          kind: dst === 0 ? "node-port" : isInternal ? "cluster-ip" : "external",
          protocol: proto,
          address: dst,
          port,
          endpoints,
          labels: labelsIn(comments, service),
          lacks: !isFilter ? null : remark.includes("no local") ? "local-endpoints" : "endpoints",
        },
      ];
    });
}

/** Matches the name of a chain such as `service-SUSTUHLJ-default/web/tcp/http`. */
const NFT_CHAIN = /^[a-z]+-[A-Z0-9]{8}-([^/]+\/[^/]+)\/[a-z]+\/([-a-z0-9]*)/;

function nftablesEndpoints(table: NftTable, name: string, seen: Set<string>): Endpoint[] {
  if (seen.has(name)) return [];
  seen.add(name);
  const follow = (chain: string) => nftablesEndpoints(table, chain, seen);
  const rules = table.chain(name)?.rules.filter(({ comment }) => !comment.startsWith("short-circuit")) ?? [];
  return rules
    .flatMap(({ statements }) => statements)
    .flatMap((statement): Endpoint[] => {
      if (statement.kind === "verdict") return follow(statement.chain);
      if (statement.kind === "nat" && statement.map === null)
        return [{ address: statement.target.minAddr, port: statement.target.minPort }];
      const use = statement.kind === "vmap" ? statement.use : statement.kind === "nat" ? statement.map : null;
      return (use === null ? [] : elementsOf(table, use)).flatMap(({ data }) => {
        if (data?.kind === "values") return [{ address: data.values[0] | 0, port: data.values[1] }];
        return data?.kind === "verdict" ? follow(data.chain) : [];
      });
    });
}

function nftablesFrontends(ns: NetNs): Frontend[] {
  const table = nftTableOf(ns)!;
  const elements = (name: string) => table.set(name)?.elements ?? [];
  const clusterIps = new Set(elements("cluster-ips").map(({ key }) => (key[0] as NftRange)[0] | 0));
  const maps = ["service-ips", "service-nodeports", "no-endpoint-services", "no-endpoint-nodeports"];
  return maps.flatMap((name) =>
    elements(name).flatMap(({ key, data, comment }): Frontend[] => {
      if (data?.kind !== "verdict") return [];
      const [port, protocol, address = 0] = key.map((part) => (part as NftRange)[0] | 0).reverse();
      const isLacking = name.startsWith("no-");
      const [service, portName = ""] = isLacking
        ? comment.split(":")
        : (NFT_CHAIN.exec(data.chain)?.slice(1) ?? [""]);
      const visited = new Set<string>();
      const endpoints = nftablesEndpoints(table, data.chain, visited);
      return [
        {
          service,
          portName,
          kind: address === 0 ? "node-port" : clusterIps.has(address) ? "cluster-ip" : "external",
          protocol,
          address,
          port,
          endpoints,
          labels: labelsIn([...visited], service),
          lacks: !isLacking ? null : data.verdict === "drop" ? "local-endpoints" : "endpoints",
        },
      ];
    }),
  );
}

const entriesOf = (ns: NetNs, names: RegExp): SetEntry[] =>
  ipsetAll(ns).flatMap(({ name, set }) => (names.test(name) && set instanceof IpSet ? set.entries() : []));

function ipvsFrontends(ns: NetNs): Frontend[] {
  const own = nodeAddresses(ns);
  const clusterIps = new Set(entriesOf(ns, /^KUBE-CLUSTER-IP$/).map(({ addr }) => addr));
  const external = new Set(
    entriesOf(ns, /^KUBE-(EXTERNAL-IP(-LOCAL)?|LOAD-BALANCER)$/).map(({ addr, port }) =>
      placeOf({ protocol: port >> 16, address: addr, port: port & 0xffff }),
    ),
  );
  const virtual = new Set(addressesOf(ns.device(IPVS_DEVICE)!).map(({ local }) => local));
  return serviceList(ns).flatMap(({ key: { fwmark, protocol, addr, port }, dests }): Frontend[] => {
    // Older releases serve node ports on loopback too. An external address can be the node's own.
    const isNodePort =
      (own.has(addr) || addr >>> 24 === 127) &&
      !virtual.has(addr) &&
      !external.has(placeOf({ protocol, address: addr, port }));
    // A real server of weight 0 only finishes its connections.
    const endpoints = dests
      .filter(({ weight }) => weight > 0)
      .map(({ addr, port }) => ({ address: addr, port }));
    const kind = isNodePort ? "node-port" : clusterIps.has(addr) ? "cluster-ip" : "external";
    const lacks = endpoints.length === 0 ? "endpoints" : null;
    const address = isNodePort ? 0 : addr;
    return fwmark !== 0
      ? []
      : [{ service: "", portName: "", kind, protocol, address, port, endpoints, lacks }];
  });
}

/** Returns the frontends that the ports of a built node need in IPVS mode, without their endpoints, by {@link placeOf}. */
export function plannedFrontends(ports: readonly ServicePort[]): Map<string, Frontend> {
  const planned = new Map<string, Frontend>();
  for (const own of ports) {
    const { clusterIp, external, nodePort } = planOf(own);
    const { namespace, name } = own.service.metadata;
    const lacks =
      own.internalRefusal === "drop" && own.cluster.length === 0 ? "local-endpoints" : "endpoints";
    for (const server of [clusterIp, ...external, ...(nodePort === null ? [] : [nodePort])]) {
      const { protocol, addr: address, port } = server.key;
      const kind = server === clusterIp ? "cluster-ip" : server === nodePort ? "node-port" : "external";
      const place = placeOf({ protocol, address, port });
      if (!planned.has(place))
        planned.set(place, {
          service: `${namespace}/${name}`,
          portName: own.portName,
          kind,
          protocol,
          address,
          port,
          endpoints: [],
          lacks,
        });
    }
  }
  return planned;
}

/** Reports whether `check` can send a probe to a frontend. */
export const isProbed = ({ protocol }: Frontend): boolean =>
  protocol === IPPROTO_TCP || protocol === IPPROTO_UDP;
