/**
 * The CLUSTERIP target (libipt_CLUSTERIP.c, net/ipv4/netfilter/ipt_CLUSTERIP.c). The nodes of a cluster share
 * an IP address and answer ARP with one multicast MAC address. Every node receives every packet, and a hash
 * decides which node keeps it.
 */

import { SysError } from "../../../../util/errors.ts";
import { NF_DROP } from "../../../core/hooks.ts";
import type { NetDevice } from "../../../core/net-device.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import { IP_CT_NEW, IP_CT_RELATED, IP_CT_RELATED_REPLY, PACKET_HOST, type Skb } from "../../../core/skb.ts";
import { ipv4Of } from "../../../ipv4/ipv4-net.ts";
import { type ParsedOption, parameterProblem } from "../../../libxtables/options.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { formatMac, parseMac } from "../../../wire/address.ts";
import { arpSpa, setArpSha } from "../../../wire/arp.ts";
import { IPPROTO_ICMP, ipDaddr, ipHeaderLen, ipProtocol, ipSaddr } from "../../../wire/ipv4.ts";
import { setConnmark } from "../../conntrack/connmark.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { protoHasPorts } from "../../conntrack/tuple.ts";
import { jhash1Word, jhash2Words, jhash3Words, reciprocalScale } from "../../nat/jhash.ts";
import { rejectRule } from "../checks.ts";
import { type RuleContext, XT_CONTINUE, type XtTarget } from "../extension.ts";
import { sharedOf } from "../shared-state.ts";

const MODES = ["sourceip", "sourceip-sourceport", "sourceip-sourceport-destport"] as const;

export interface ClusteripTarget {
  readonly name: "CLUSTERIP";
  /** Whether this rule creates the cluster. Other rules use the existing cluster of their address. */
  readonly isNew: boolean;
  readonly mode: (typeof MODES)[number] | null;
  readonly macHi: number;
  readonly macLo: number;
  readonly nodes: number;
  readonly localNode: number;
  readonly hashInit: number;
}

/** CLUSTERIP_MAX_NODES */
const MAX_NODES = 16;
const NODE_BITS = 32;

/** A cluster address in one namespace (struct clusterip_config). */
interface Cluster {
  readonly spec: ClusteripTarget;
  readonly dev: NetDevice;
}

const keyOf = (addr: number): string => `clusterip/${addr}`;

/**
 * Puts the cluster's MAC address into outgoing ARP packets, and drops those on other interfaces (arp_mangle).
 */
function arpOut(skb: Skb, dev: NetDevice): boolean {
  const { view, netOff } = skb;
  const cluster = sharedOf(dev.ns).find<Cluster>(keyOf(arpSpa(view, netOff)));
  if (cluster === undefined) return true;
  if (cluster.dev !== dev) return false;
  setArpSha(view, netOff, cluster.spec.macHi, cluster.spec.macLo);
  return true;
}

/** Finds or creates the cluster for the rule's destination address. */
function join(spec: ClusteripTarget, { ns, spec: { ip } }: RuleContext): void {
  if (spec.mode === null || ip.dstMask !== -1 || ip.dst === 0) rejectRule("CLUSTERIP");
  if (spec.localNode < 1 || spec.localNode > NODE_BITS) rejectRule("CLUSTERIP");
  const known = sharedOf(ns).find<Cluster>(keyOf(ip.dst));
  if (known !== undefined) {
    if (known.spec.macHi !== spec.macHi || known.spec.macLo !== spec.macLo) rejectRule("CLUSTERIP");
    return;
  }
  if (ip.inIface === "") rejectRule("CLUSTERIP");
  const dev = ns.device(ip.inIface);
  if (dev === undefined) throw new SysError("ENOENT", ip.inIface);
  sharedOf(ns).getOrCreate(keyOf(ip.dst), (): Cluster => ({ spec, dev }));
  ipv4Of(ns).arpOut = arpOut;
}

/** Returns a port as a little-endian kernel reads it, or 0 if the protocol has no ports. */
function littleEndianPort(skb: Skb, off: number): number {
  return protoHasPorts(ipProtocol(skb.view, skb.data)) ? skb.view.getUint16(off, true) : 0;
}

/** Returns the number of the node, starting at 1, that is responsible for a packet (clusterip_hashfn). */
function nodeOf({ mode, hashInit, nodes }: ClusteripTarget, skb: Skb): number {
  const { view, data } = skb;
  const src = ipSaddr(view, data);
  const off = data + ipHeaderLen(view, data);
  const hash =
    mode === "sourceip"
      ? jhash1Word(src, hashInit)
      : mode === "sourceip-sourceport"
        ? jhash2Words(src, littleEndianPort(skb, off), hashInit)
        : jhash3Words(src, littleEndianPort(skb, off), littleEndianPort(skb, off + 2), hashInit);
  return reciprocalScale(hash, nodes) + 1;
}

/** Drops a packet to the cluster address unless this node is responsible for it. */
function clusterip(ns: NetNs, skb: Skb): typeof NF_DROP | typeof XT_CONTINUE {
  const { view, data, ctInfo } = skb;
  const conn = ctOf(skb);
  const cluster = sharedOf(ns).find<Cluster>(keyOf(ipDaddr(view, data)));
  if (conn === null || cluster === undefined) return NF_DROP;
  const isRelated = ctInfo === IP_CT_RELATED || ctInfo === IP_CT_RELATED_REPLY;
  if (isRelated && ipProtocol(view, data) === IPPROTO_ICMP) return XT_CONTINUE;
  const node = nodeOf(cluster.spec, skb);
  if (ctInfo === IP_CT_NEW) setConnmark(ns, conn, node);
  if (node !== cluster.spec.localNode) return NF_DROP;
  // The frame was multicast, but TCP accepts only PACKET_HOST.
  skb.pktType = PACKET_HOST;
  return XT_CONTINUE;
}

function parse(opt: ParsedOption): Partial<ClusteripTarget> {
  const { name, value } = opt;
  if (name === "new") return { isNew: true };
  if (name === "hashmode")
    return {
      mode: MODES.find((known) => known === value) ?? parameterProblem(`Unknown hashmode "${value}"`),
    };
  if (name === "clustermac") {
    const { hi, lo } = parseMac(value) ?? parameterProblem("Invalid MAC address specified.");
    if ((hi & 0x100) === 0) parameterProblem("MAC has to be a multicast ethernet address");
    return { macHi: hi, macLo: lo };
  }
  if (name === "hash-init") return { hashInit: numberOption("CLUSTERIP", opt, 0, 0xffffffff) };
  const number = numberOption("CLUSTERIP", opt, 0, MAX_NODES);
  return name === "total-nodes" ? { nodes: number } : { localNode: number };
}

const mac = ({ macHi, macLo }: ClusteripTarget): string => formatMac(macHi, macLo).toUpperCase();

export const CLUSTERIP: XtTarget<ClusteripTarget> = {
  name: "CLUSTERIP",
  family: "ip",
  options: [
    { name: "new", arg: false },
    ...["hashmode", "clustermac", "total-nodes", "local-node", "hash-init"].map((name) => ({
      name,
      arg: true,
      needs: "new",
    })),
  ],
  init: () => ({
    name: "CLUSTERIP",
    isNew: false,
    mode: null,
    macHi: 0,
    macLo: 0,
    nodes: 0,
    localNode: 0,
    hashInit: 0,
  }),
  parse,
  finish: (spec, seen) => {
    const all = ["new", "hashmode", "clustermac", "total-nodes", "local-node"];
    if (seen.size > 0 && !all.every((name) => seen.has(name)))
      parameterProblem("CLUSTERIP target: Invalid parameter combination");
    return spec;
  },
  save: (spec) =>
    spec.isNew
      ? ` --new --hashmode ${spec.mode} --clustermac ${mac(spec)} --total-nodes ${spec.nodes}` +
        ` --local-node ${spec.localNode} --hash-init ${spec.hashInit}`
      : "",
  print: (spec) =>
    spec.isNew
      ? ` CLUSTERIP hashmode=${spec.mode} clustermac=${mac(spec)} total_nodes=${spec.nodes}` +
        ` local_node=${spec.localNode} hash_init=${spec.hashInit}`
      : " CLUSTERIP",
  sharedKeys: (_, { ip }) => keyOf(ip.dst),
  check: join,
  holds: () => HOLDS_CONNTRACK,
  run: () => (skb, ns) => clusterip(ns, skb),
};
