/** The rules of kube-proxy 1.34 in nftables mode (pkg/proxy/nftables/proxier.go). */

import * as nf from "../../engine/core/hooks.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import * as nft from "../../engine/ctl/nft.ts";
import { nftAddElements, nftAddSet, nftDeleteSet, nftFlushSet } from "../../engine/ctl/nft-set.ts";
import type { NftElement, NftSetSpec } from "../../engine/netfilter/nft/nft-set.ts";
import type { NftBase, NftChainType, NftTable } from "../../engine/netfilter/nft/nft-table.ts";
import { nftOf } from "../../engine/netfilter/nft/nft-table.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { strerror } from "../../util/errors.ts";
import { type ClusterSettings, cidrText } from "../api/settings.ts";
import { type Chains, isCurrent, type ParsedChain, parseChains } from "./chains.ts";
import { FULL_SYNC_NS, type Proxier } from "./proxier.ts";
import { chainHash, type Endpoint, type Refusal, reachable, type ServicePort } from "./service-ports.ts";

/** Parses the syntax of nft(8) in the family `ip`. */
export interface NftParser {
  parseRule(text: string, ns: NetNs): nft.NftNewRule;
  /** `text` is the inside of a set's or map's block. */
  parseSet(text: string, ns: NetNs): NftSetSpec;
  parseElement(text: string, set: { ns: NetNs; spec: NftSetSpec }): NftElement;
}

const TABLE: nft.NftTableRef = { family: "ip", table: "kube-proxy" };
const MASQUERADE = "jump mark-for-masquerade";
const BY_PORT = "meta l4proto . th dport vmap";
const ADDRESS_MAP = "ipv4_addr . inet_proto . inet_service : verdict";
const PORT_MAP = "inet_proto . inet_service : verdict";
const MAX_COMMENT = 128;

/** The type and the comment of each set and map. */
const SETS = {
  "cluster-ips": ["ipv4_addr", "Active ClusterIPs"],
  "nodeport-ips": ["ipv4_addr", "IPs that accept NodePort traffic"],
  "no-endpoint-services": [ADDRESS_MAP, "vmap to drop or reject packets to services with no endpoints"],
  "no-endpoint-nodeports": [
    PORT_MAP,
    "vmap to drop or reject packets to service nodeports with no endpoints",
  ],
  "firewall-ips": [ADDRESS_MAP, "destinations that are subject to LoadBalancerSourceRanges"],
  "service-ips": [ADDRESS_MAP, "ClusterIP, ExternalIP and LoadBalancer IP traffic"],
  "service-nodeports": [PORT_MAP, "NodePort traffic"],
} as const;

type SetName = keyof typeof SETS;
const SET_NAMES = Object.keys(SETS) as SetName[];

const HOOKS = {
  prerouting: nf.NF_INET_PRE_ROUTING,
  input: nf.NF_INET_LOCAL_IN,
  forward: nf.NF_INET_FORWARD,
  output: nf.NF_INET_LOCAL_OUT,
  postrouting: nf.NF_INET_POST_ROUTING,
} as const;

const hook = (type: NftChainType, name: keyof typeof HOOKS, priority: number): NftBase => ({
  type,
  hook: HOOKS[name],
  priority,
  devices: [],
});
const forNew = (...chains: string[]): string[] => chains.map((chain) => `ct state new jump ${chain}`);

/** Returns the chains that no Service owns. */
const fixedChains = (
  services: string,
): [name: string, base: NftBase | null, rules: string[], comment?: string][] => [
  ["filter-prerouting-pre-dnat", hook("filter", "prerouting", -110), forNew("firewall-check")],
  ["filter-output-pre-dnat", hook("filter", "output", -110), forNew("firewall-check")],
  ["filter-input", hook("filter", "input", 0), forNew("nodeport-endpoints-check", "service-endpoints-check")],
  ["filter-forward", hook("filter", "forward", 0), forNew("service-endpoints-check", "cluster-ips-check")],
  ["filter-output", hook("filter", "output", 0), forNew("service-endpoints-check", "cluster-ips-check")],
  ["nat-prerouting", hook("nat", "prerouting", -100), ["jump services"]],
  ["nat-output", hook("nat", "output", -100), ["jump services"]],
  ["nat-postrouting", hook("nat", "postrouting", 100), ["jump masquerading"]],
  ["nodeport-endpoints-check", null, [`ip daddr @nodeport-ips ${BY_PORT} @no-endpoint-nodeports`]],
  ["service-endpoints-check", null, [`ip daddr . ${BY_PORT} @no-endpoint-services`]],
  ["firewall-check", null, [`ip daddr . ${BY_PORT} @firewall-ips`]],
  [
    "services",
    null,
    [`ip daddr . ${BY_PORT} @service-ips`, `ip daddr @nodeport-ips ${BY_PORT} @service-nodeports`],
  ],
  [
    "masquerading",
    null,
    ["mark and 0x4000 == 0 return", "mark set mark xor 0x4000", "masquerade fully-random"],
  ],
  [
    "cluster-ips-check",
    null,
    [
      'ip daddr @cluster-ips reject comment "Reject traffic to invalid ports of ClusterIPs"',
      `ip daddr ${services} drop comment "Drop traffic to unallocated ClusterIPs"`,
    ],
  ],
  ["mark-for-masquerade", null, ["mark set mark or 0x4000"]],
  ["reject-chain", null, ["reject"], "helper for @no-endpoint-services / @no-endpoint-nodeports"],
];

function nameOf(prefix: string, port: ServicePort, endpoint?: Endpoint): string {
  const { service, protocol, portName } = port;
  const { namespace, name } = service.metadata;
  const base = `${namespace}/${name}/${protocol}/${portName}${endpoint === undefined ? "" : `__${endpoint.ip}/${endpoint.port}`}`;
  return `${prefix}-${chainHash(port, base).slice(0, 8)}-${base}`;
}

/** The chains, affinity sets and elements of one port. */
class PortRules {
  readonly chains: Chains = new Map();
  readonly affinities: string[] = [];
  readonly elements: { set: SetName; key: string; rest: string }[] = [];
  private readonly pods: string;

  constructor(port: ServicePort, pods: string) {
    this.pods = pods;
    this.addChains(port);
    this.addElements(port);
  }

  private add(set: SetName, key: string, rest = ""): void {
    this.elements.push({ set, key, rest });
  }

  private addChains(port: ServicePort): void {
    const { chains } = this;
    for (const endpoint of reachable(port)) {
      const affinity = nameOf("affinity", port, endpoint);
      if (port.affinitySec > 0) this.affinities.push(affinity);
      chains.set(nameOf("endpoint", port, endpoint), [
        `ip saddr ${endpoint.ip} ${MASQUERADE}`,
        ...(port.affinitySec > 0 ? [`update @${affinity} { ip saddr }`] : []),
        `meta l4proto ${port.protocol} dnat to ${endpoint.text}`,
      ]);
    }
    if (port.cluster.length > 0) chains.set(nameOf("service", port), balancingRules(port, port.cluster));
    if (port.local.length > 0) chains.set(nameOf("local", port), balancingRules(port, port.local));
    chains
      .get(internalChain(port))
      ?.unshift(`ip daddr ${port.clusterIp} ip saddr != ${this.pods} ${MASQUERADE}`);
    if (port.hasExternalChain) chains.set(nameOf("external", port), this.externalRules(port));
    if (port.allowedSources.length > 0)
      chains.set(nameOf("firewall", port), [`ip saddr != { ${port.allowedSources.join(", ")} } drop`]);
  }

  /** The policy Local does not apply to the cluster's own pods and to the node itself. */
  private externalRules(port: ServicePort): string[] {
    const toCluster = `goto ${nameOf("service", port)}`;
    if (!port.isExternalLocal) return [MASQUERADE, toCluster];
    return [
      `ip saddr ${this.pods} ${toCluster} comment "short-circuit pod traffic"`,
      `fib saddr type local ${MASQUERADE} comment "masquerade local traffic"`,
      `fib saddr type local ${toCluster} comment "short-circuit local traffic"`,
      ...(port.externalRefusal === null ? [`goto ${nameOf("local", port)}`] : []),
    ];
  }

  private addElements(port: ServicePort): void {
    const keyOf = (ip: string): string => `${ip} . ${port.protocol} . ${port.port}`;
    const refuse = (set: SetName, key: string, refusal: Refusal): void => {
      if (refusal !== null)
        this.add(
          set,
          key,
          `comment "${port.name.slice(0, MAX_COMMENT)}" : ${refusal === "drop" ? "drop" : "goto reject-chain"}`,
        );
    };
    const toExternal = `: goto ${nameOf("external", port)}`;
    this.add("cluster-ips", port.clusterIp);
    if (port.internalRefusal === null)
      this.add("service-ips", keyOf(port.clusterIp), `: goto ${internalChain(port)}`);
    refuse("no-endpoint-services", keyOf(port.clusterIp), port.internalRefusal);
    for (const ip of [...port.externalIps, ...port.balancerIps]) {
      if (port.hasExternalChain) this.add("service-ips", keyOf(ip), toExternal);
      refuse("no-endpoint-services", keyOf(ip), port.externalRefusal);
    }
    if (port.allowedSources.length > 0)
      for (const ip of port.balancerIps)
        this.add("firewall-ips", keyOf(ip), `: goto ${nameOf("firewall", port)}`);
    if (port.nodePort === 0) return;
    const key = `${port.protocol} . ${port.nodePort}`;
    if (port.hasExternalChain) this.add("service-nodeports", key, toExternal);
    refuse("no-endpoint-nodeports", key, port.externalRefusal);
  }
}

const internalChain = (port: ServicePort): string => nameOf(port.isInternalLocal ? "local" : "service", port);

function balancingRules(port: ServicePort, endpoints: readonly Endpoint[]): string[] {
  const to = (endpoint: Endpoint): string => `goto ${nameOf("endpoint", port, endpoint)}`;
  const sticky = port.affinitySec > 0 ? endpoints : [];
  return [
    ...sticky.map((endpoint) => `ip saddr @${nameOf("affinity", port, endpoint)} ${to(endpoint)}`),
    `numgen random mod ${endpoints.length} vmap { ${endpoints.map((endpoint, i) => `${i} : ${to(endpoint)}`).join(", ")} }`,
  ];
}

interface ParsedPort {
  readonly chains: readonly ParsedChain<nft.NftNewRule>[];
  readonly affinities: readonly string[];
  readonly elements: readonly { set: SetName; key: string; element: NftElement }[];
}

function parsePort(_: string, { port, proxy }: { port: ServicePort; proxy: NftablesProxy }): ParsedPort {
  const { ns, parser, specs, pods } = proxy;
  const { chains, affinities, elements } = new PortRules(port, pods);
  return {
    chains: parseChains(chains, (text) => port.cache.once(parser.parseRule, text, ns)),
    affinities,
    elements: elements.map(({ set, key, rest }) => ({
      set,
      key,
      element: port.cache.once(parser.parseElement, `${key} ${rest}`, { ns, spec: specs.get(set)! }),
    })),
  };
}

/** The parts of the table that depend on the Services. */
class Contents {
  readonly chains = new Map<string, ParsedChain<nft.NftNewRule>>();
  /** The timeout of each affinity set, in seconds. */
  readonly affinities = new Map<string, number>();
  /** By set and key. Of two Services with the same key, the later one gets it. */
  readonly elements = new Map(SET_NAMES.map((name) => [name, new Map<string, NftElement>()]));

  add({ chains, affinities, elements }: ParsedPort, affinitySec: number): void {
    for (const chain of chains) this.chains.set(chain.name, chain);
    for (const name of affinities) this.affinities.set(name, affinitySec);
    for (const { set, key, element } of elements) this.elements.get(set)!.set(key, element);
  }
}

/** Writes the table of one node. That also works if the user has deleted any part of it. */
export class NftablesProxy implements Proxier {
  readonly ns: NetNs;
  readonly parser: NftParser;
  /** The prefix of all pods. */
  readonly pods: string;
  readonly specs: ReadonlyMap<SetName, NftSetSpec>;
  private readonly fixed: readonly {
    name: string;
    base: NftBase | null;
    rules: nft.NftNewRule[];
    comment?: string | undefined;
  }[];
  private readonly nodeAddress: NftElement;
  private last = new Contents();
  /** When each chain fell out of use. It stays, empty, until a synchronization more than a second later. */
  private readonly staleSince = new Map<string, number>();

  constructor(ns: NetNs, settings: ClusterSettings, nodeAddress: number, parser: NftParser) {
    this.ns = ns;
    this.parser = parser;
    this.pods = cidrText(settings.pods);
    this.specs = new Map(
      SET_NAMES.map((name) => [
        name,
        parser.parseSet(`type ${SETS[name][0]} ; comment "${SETS[name][1]}"`, ns),
      ]),
    );
    this.fixed = fixedChains(cidrText(settings.services)).map(([name, base, texts, comment]) => ({
      name,
      base,
      rules: texts.map((text) => parser.parseRule(text, ns)),
      comment,
    }));
    this.nodeAddress = parser.parseElement(formatIp4(nodeAddress), {
      ns,
      spec: this.specs.get("nodeport-ips")!,
    });
  }

  /**
   * Unless `isFull` is set, the chains of unchanged Services keep their rules. The user's rules can make the transaction
   * fail. As on a real node, it then changes nothing.
   */
  program(ports: readonly ServicePort[], isFull: boolean): void {
    const { ns } = this;
    const contents = new Contents();
    contents.elements.get("nodeport-ips")!.set("", this.nodeAddress);
    for (const port of ports)
      contents.add(port.cache.once(parsePort, port.variant, { port, proxy: this }), port.affinitySec);
    try {
      nft.nftTransaction(ns, () => {
        nft.nftAddTable(ns, TABLE, false, "rules for kube-proxy");
        const table = nft.nftTable(ns, TABLE);
        table.isValidatedLater = true;
        try {
          this.write(table, contents, isFull);
        } finally {
          table.isValidatedLater = false;
        }
        // Only a rule of the user's can make the table invalid.
        if (table.isEdited) nft.nftValidate(table);
      });
    } catch (error) {
      if (!(error instanceof nft.NftError)) throw error;
      ns.kernel.notes.add(
        `kube-proxy could not update its table on ${ns.kernel.name}: Could not process rule: ${strerror(error.code)}`,
      );
    }
    this.last = contents;
  }

  /** This mode has no canary. */
  repairsWithinNs(): number | null {
    const table = nftOf(this.ns).tables.find(
      ({ family, name }) => family === TABLE.family && name === TABLE.table,
    );
    const { chains, elements } = this.last;
    const isIntact =
      table !== undefined &&
      [...this.fixed, ...chains.values()].every(
        ({ name, rules }) => table.chain(name)?.rules.length === rules.length,
      ) &&
      [...elements].every(([name, { size }]) => table.set(name)?.elements.length === size);
    return isIntact ? null : FULL_SYNC_NS;
  }

  /** The order of the steps determines the handles. */
  private write(table: NftTable, contents: Contents, isFull: boolean): void {
    const [ns, staleSince, fixed] = [this.ns, this.staleSince, this.fixed];
    const nowNs = ns.kernel.sim.now;
    for (const name of staleSince.keys()) if (contents.chains.has(name)) staleSince.delete(name);
    for (const name of this.last.chains.keys()) if (!contents.chains.has(name)) staleSince.set(name, nowNs);
    const stale = [...staleSince.keys()];
    const expired = stale.filter((name) => nowNs - staleSince.get(name)! > SEC);
    for (const name of expired) staleSince.delete(name);
    const changed = isFull ? [...contents.chains.values()] : this.changedChains(table, contents);
    const addEmpty = (name: string, base: NftBase | null = null, comment = ""): void => {
      nft.nftAddChain(ns, TABLE, name, base, null, false, comment);
      nft.nftFlushChain(ns, TABLE, name);
    };
    for (const { name, base, comment } of fixed) addEmpty(name, base, comment);
    for (const { name } of changed) addEmpty(name);
    for (const name of stale) addEmpty(name);
    this.writeSets(table, contents);
    for (const { name, rules } of [...fixed, ...changed].reverse())
      nft.nftSetRules(ns, table.chain(name)!, rules);
    if (expired.length > 0) nft.nftDeleteChain(ns, TABLE, ...expired);
  }

  private writeSets(table: NftTable, { elements, affinities }: Contents): void {
    const { ns } = this;
    for (const [name, spec] of this.specs) {
      if (table.set(name)?.spec !== spec) nftAddSet(ns, TABLE, name, spec, []);
      const [set, wanted] = [table.set(name)!, [...elements.get(name)!.values()]];
      nftFlushSet(ns, TABLE, name);
      // The keys are distinct and their chains exist, so only a set that the user declared needs the checks.
      if (set.spec === spec) set.store.replaceAll(wanted);
      else nftAddElements(ns, TABLE, name, wanted);
    }
    const specs = new Map<number, NftSetSpec>();
    const addAffinity = (name: string, timeoutSec: number): void => {
      const text = `type ipv4_addr ; flags dynamic,timeout ; timeout ${timeoutSec}s ; size 65535`;
      const spec = specs.getOrInsertComputed(timeoutSec, () => this.parser.parseSet(text, ns));
      nftAddSet(ns, TABLE, name, spec, []);
    };
    for (const [name, timeoutSec] of this.last.affinities) {
      if (affinities.get(name) === timeoutSec) continue;
      addAffinity(name, timeoutSec);
      nftDeleteSet(ns, TABLE, name);
    }
    for (const [name, timeoutSec] of affinities) addAffinity(name, timeoutSec);
  }

  private changedChains(table: NftTable, { chains, affinities }: Contents): ParsedChain<nft.NftNewRule>[] {
    const { last } = this;
    // A set with a new timeout is replaced, which no rule may refer to.
    const replacesSet = [...affinities].some(
      ([name, timeoutSec]) => (last.affinities.get(name) ?? timeoutSec) !== timeoutSec,
    );
    return [...chains.values()].filter(
      (chain) =>
        replacesSet || !isCurrent(chain, last.chains.get(chain.name), table.chain(chain.name)?.rules.length),
    );
  }
}
