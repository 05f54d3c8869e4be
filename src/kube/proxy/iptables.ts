/** The rules of kube-proxy 1.34 in iptables mode (pkg/proxy/iptables/proxier.go). */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { nfacctAdd, nfacctObjects } from "../../engine/ctl/nfacct.ts";
import { parseRuleArgs } from "../../engine/iptables/parse-rule.ts";
import { splitArgs } from "../../engine/iptables-cli/restore.ts";
import type { RuleSpec } from "../../engine/netfilter/rule-spec.ts";
import { type TableKey, xtOf } from "../../engine/netfilter/x-tables.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { type Chains, comment, OwnedChains, type ParsedChain, parseChains, parseTable } from "./chains.ts";
import {
  FORWARD_JUMPS,
  FORWARD_RULES,
  jumps,
  MARK_RULE,
  MASQUERADE,
  NAT_JUMPS,
  POSTROUTING_RULES,
  TO_LOCAL,
} from "./common-rules.ts";
import { FULL_SYNC_NS, type Proxier } from "./proxier.ts";
import { chainHash, type Endpoint, type Refusal, reachable, type ServicePort } from "./service-ports.ts";

const INVALID_COUNTER = "ct_state_invalid_dropped_pkts";
const LOOPBACK_COUNTER = "localhost_nps_accepted_pkts";
/** Above this number of endpoints, their rules have no comments. */
const LARGE_CLUSTER = 1000;
const CANARY_PERIOD_NS = 30 * SEC;
const FLUSH_TIMEOUT_NS = 5 * SEC;

const forNew = (text: string): string => `-m conntrack --ctstate NEW ${comment(text)}`;

const FILTER_JUMPS = [
  ...jumps(
    "INPUT FORWARD",
    `${forNew("kubernetes externally-visible service portals")} -j KUBE-EXTERNAL-SERVICES`,
  ),
  ...jumps("INPUT", `${comment("kubernetes health check service ports")} -j KUBE-NODEPORTS`),
  ...jumps("FORWARD OUTPUT", `${forNew("kubernetes service portals")} -j KUBE-SERVICES`),
  ...FORWARD_JUMPS,
  ...jumps("INPUT OUTPUT FORWARD", `${forNew("kubernetes load balancer firewall")} -j KUBE-PROXY-FIREWALL`),
  ...jumps("INPUT OUTPUT", "-j KUBE-FIREWALL"),
];

const CANARY = "KUBE-PROXY-CANARY";

const chainsOf = (chains: Record<string, string[]>): Chains =>
  new Map(Object.entries({ [CANARY]: [], ...chains }));

const chainOf = (prefix: string, port: ServicePort, endpoint = ""): string =>
  `KUBE-${prefix}-${chainHash(port, port.name + port.protocol + endpoint)}`;

const match = ({ protocol }: ServicePort, text: string, port: number, more = ""): string =>
  `-p ${protocol} ${comment(text)} ${more} -m ${protocol} --dport ${port}`;

const fixedFilter = (): Chains =>
  chainsOf({
    "KUBE-EXTERNAL-SERVICES": [],
    "KUBE-NODEPORTS": [],
    "KUBE-PROXY-FIREWALL": [],
    "KUBE-SERVICES": [],
    "KUBE-FIREWALL": [
      `! -s 127.0.0.0/8 -d 127.0.0.0/8 ${comment("block incoming localnet connections")} -m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT -j DROP`,
    ],
    "KUBE-FORWARD": [
      `-m conntrack --ctstate INVALID -m nfacct --nfacct-name ${INVALID_COUNTER} -j DROP`,
      ...FORWARD_RULES,
    ],
  });

const fixedNat = (): Chains =>
  chainsOf({
    "KUBE-SERVICES": [],
    "KUBE-NODEPORTS": [],
    "KUBE-MARK-MASQ": [MARK_RULE],
    "KUBE-POSTROUTING": [...POSTROUTING_RULES],
  });

const TO_NODE_PORTS = `${comment("kubernetes service nodeports; NOTE: this must be the last rule in this chain")} ${TO_LOCAL} -j KUBE-NODEPORTS`;

function append(chains: Chains, name: string, ...rules: string[]): void {
  chains.set(name, chains.get(name)?.concat(rules) ?? rules);
}

interface PortInput {
  readonly ns: NetNs;
  readonly port: ServicePort;
  readonly pods: string;
  readonly isLarge: boolean;
}

/** The chains of one port, and its rules in the fixed chains. */
class PortRules {
  readonly filter: Chains = new Map();
  readonly nat: Chains = new Map();
  private readonly pods: string;
  private readonly endpointComment: (text: string) => string;

  constructor({ port, pods, isLarge }: PortInput) {
    this.pods = pods;
    this.endpointComment = isLarge ? () => "" : comment;
    this.addEndpoints(port);
    this.addClusterIp(port);
    this.addOutsideAddresses(port);
    this.addNodePorts(port);
    if (port.hasExternalChain) this.nat.set(chainOf("EXT", port), this.externalRules(port));
  }

  private refuse(chain: string, port: ServicePort, refusal: Refusal, address: string | null): void {
    if (refusal === null) return;
    const text = `${port.name} has no ${refusal === "drop" ? "local " : ""}endpoints`;
    const rule =
      address === null
        ? match(port, text, port.nodePort, TO_LOCAL)
        : `-d ${address} ${match(port, text, port.port)}`;
    append(this.filter, chain, `${rule} -j ${refusal.toUpperCase()}`);
  }

  private addEndpoints(port: ServicePort): void {
    const { name, protocol, affinitySec, cluster, local } = port;
    if (cluster.length > 0) this.nat.set(chainOf("SVC", port), this.balancingRules(port, cluster));
    if (local.length > 0) this.nat.set(chainOf("SVL", port), this.balancingRules(port, local));
    for (const { ip, text } of reachable(port)) {
      const chain = chainOf("SEP", port, text);
      const remember = affinitySec > 0 ? `-m recent --name ${chain} --set` : "";
      this.nat.set(chain, [
        `-s ${ip} ${this.endpointComment(name)} ${MASQUERADE}`,
        `-p ${protocol} ${this.endpointComment(name)} ${remember} -m ${protocol} -j DNAT --to-destination ${text}`,
      ]);
    }
  }

  private balancingRules(port: ServicePort, endpoints: readonly Endpoint[]): string[] {
    const targets = endpoints.map(({ text }) => [
      this.endpointComment(`${port.name} -> ${text}`),
      chainOf("SEP", port, text),
    ]);
    const sticky = targets.map(
      ([note, chain]) =>
        `${note} -m recent --name ${chain} --rcheck --seconds ${port.affinitySec} --reap -j ${chain}`,
    );
    const random = targets.map(([note, chain], i) => {
      const left = targets.length - i;
      return `${note} ${left > 1 ? `-m statistic --mode random --probability ${(1 / left).toFixed(10)}` : ""} -j ${chain}`;
    });
    return port.affinitySec > 0 ? [...sticky, ...random] : random;
  }

  private addClusterIp(port: ServicePort): void {
    this.refuse("KUBE-SERVICES", port, port.internalRefusal, port.clusterIp);
    if (port.internalRefusal !== null) return;
    const chain = chainOf(port.isInternalLocal ? "SVL" : "SVC", port);
    const rule = `-d ${port.clusterIp} ${match(port, `${port.name} cluster IP`, port.port)}`;
    append(this.nat, "KUBE-SERVICES", `${rule} -j ${chain}`);
    this.nat.get(chain)!.unshift(`! -s ${this.pods} ${rule} ${MASQUERADE}`);
  }

  private addOutsideAddresses(port: ServicePort): void {
    const { name, externalIps, balancerIps, allowedSources } = port;
    for (const ip of [...externalIps, ...balancerIps])
      this.refuse("KUBE-EXTERNAL-SERVICES", port, port.externalRefusal, ip);
    if (!port.hasExternalChain) return;
    const to = (ips: readonly string[], text: string, target: string) =>
      ips.map((ip) => `-d ${ip} ${match(port, `${name} ${text}`, port.port)} -j ${target}`);
    const [external, firewall] = [chainOf("EXT", port), chainOf("FW", port)];
    append(
      this.nat,
      "KUBE-SERVICES",
      ...to(externalIps, "external IP", external),
      ...to(balancerIps, "loadbalancer IP", allowedSources.length > 0 ? firewall : external),
    );
    if (allowedSources.length === 0) return;
    append(
      this.filter,
      "KUBE-PROXY-FIREWALL",
      ...to(balancerIps, `traffic not accepted by ${firewall}`, "DROP"),
    );
    this.nat.set(firewall, [
      ...allowedSources.map((source) => `-s ${source} ${comment(`${name} loadbalancer IP`)} -j ${external}`),
      comment(`other traffic to ${name} will be dropped by KUBE-PROXY-FIREWALL`),
    ]);
  }

  private addNodePorts(port: ServicePort): void {
    const { name, nodePort } = port;
    const { healthCheckNodePort } = port.service.spec;
    if (healthCheckNodePort)
      append(
        this.filter,
        "KUBE-NODEPORTS",
        `-p tcp ${comment(`${name} health check node port`)} -m tcp --dport ${healthCheckNodePort} -j ACCEPT`,
      );
    if (nodePort === 0) return;
    this.refuse("KUBE-EXTERNAL-SERVICES", port, port.externalRefusal, null);
    if (!port.hasExternalChain) return;
    const [rule, jump] = [match(port, name, nodePort), `-j ${chainOf("EXT", port)}`];
    append(
      this.nat,
      "KUBE-NODEPORTS",
      `-d 127.0.0.0/8 ${rule} -m nfacct --nfacct-name ${LOOPBACK_COUNTER} ${jump}`,
      `${rule} ${jump}`,
    );
  }

  /** The policy Local does not apply to the cluster's own pods and to the node itself. */
  private externalRules(port: ServicePort): string[] {
    const about = (what: string): string => comment(`${what} traffic for ${port.name} external destinations`);
    const toCluster = `-j ${chainOf("SVC", port)}`;
    if (!port.isExternalLocal) return [`${about("masquerade")} ${MASQUERADE}`, toCluster];
    return [
      `-s ${this.pods} ${about("pod")} ${toCluster}`,
      `${about("masquerade LOCAL")} -m addrtype --src-type LOCAL ${MASQUERADE}`,
      `${about("route LOCAL")} -m addrtype --src-type LOCAL ${toCluster}`,
      ...(port.externalRefusal === null ? [`-j ${chainOf("SVL", port)}`] : []),
    ];
  }
}

const parseRule = (text: string, ns: NetNs): RuleSpec => parseRuleArgs(ns, splitArgs(text));

function parsePort(_: string, input: PortInput): Record<"filter" | "nat", ParsedChain<RuleSpec>[]> {
  const { filter, nat } = new PortRules(input);
  const parse = (text: string): RuleSpec => input.port.cache.once(parseRule, text, input.ns);
  return { filter: parseChains(filter, parse), nat: parseChains(nat, parse) };
}

/** Adds the chains of a port to a table. Only the fixed chains, which no other node shares, exist already. */
function merge(table: Map<string, ParsedChain<RuleSpec>>, chains: Iterable<ParsedChain<RuleSpec>>): void {
  for (const chain of chains) {
    const fixed = table.get(chain.name);
    if (fixed === undefined) table.set(chain.name, chain);
    fixed?.texts.push(...chain.texts);
    fixed?.rules.push(...chain.rules);
  }
}

/** `pods` is the prefix of all pods. */
export function iptablesProxy(ns: NetNs, pods: string): Proxier {
  const [mangle, filter, nat] = (["mangle", "filter", "nat"] as const).map(
    (table) => new OwnedChains(ns, table),
  );
  const program: Proxier["program"] = (ports, isFull) => {
    for (const name of [INVALID_COUNTER, LOOPBACK_COUNTER])
      if (!nfacctObjects(ns).some((counter) => counter.name === name)) nfacctAdd(ns, name);
    const isLarge = ports.reduce((sum, { endpoints }) => sum + endpoints.length, 0) > LARGE_CLUSTER;
    const [natChains, filterChains] = [parseTable(ns, fixedNat()), parseTable(ns, fixedFilter())];
    for (const port of ports) {
      const key = isLarge ? `${port.variant} large` : port.variant;
      const own = port.cache.once(parsePort, key, { ns, port, pods, isLarge });
      merge(natChains, own.nat);
      merge(filterChains, own.filter);
    }
    merge(natChains, parseTable(ns, new Map([["KUBE-SERVICES", [TO_NODE_PORTS]]])).values());
    nat.writeParsed(natChains, NAT_JUMPS, isFull);
    filter.writeParsed(filterChains, FILTER_JUMPS, isFull);
    if (isFull) mangle.write(chainsOf({}), [], true);
  };
  const hasCanary = (table: TableKey): boolean => xtOf(ns).table(table).chain(CANARY) !== undefined;
  return {
    program,
    repairsWithinNs() {
      // kube-proxy polls only the canary in mangle, and then waits for the others to go (Monitor in pkg/util/iptables).
      if (!hasCanary("mangle"))
        return CANARY_PERIOD_NS + (hasCanary("nat") || hasCanary("filter") ? FLUSH_TIMEOUT_NS : 0);
      return nat.isIntact(NAT_JUMPS) && filter.isIntact(FILTER_JUMPS) ? null : FULL_SYNC_NS;
    },
  };
}
