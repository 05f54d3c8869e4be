/**
 * The cluster match (libxt_cluster.c, net/netfilter/xt_cluster.c) splits traffic by source address among
 * nodes that all receive it.
 */

import { PACKET_HOST, PACKET_MULTICAST } from "../../../core/skb.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { ipDaddr } from "../../../wire/inet.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { jhash1Word, reciprocalScale, swap32 } from "../../nat/jhash.ts";
import { rejectRule } from "../checks.ts";
import { MATCH_NO, matchIf, type XtMatch } from "../extension.ts";

export interface ClusterMatch {
  readonly name: "cluster";
  readonly nodes: number;
  readonly nodeMask: number;
  readonly seed: number;
  readonly invert: boolean;
}

const MAX_NODES = 32;

const hex8 = (value: number): string => `0x${(value >>> 0).toString(16).padStart(8, "0")}`;

export const CLUSTER: XtMatch<ClusterMatch> = {
  name: "cluster",
  family: "both",
  lacksIpv6: () => true,
  options: [
    { name: "cluster-total-nodes", arg: true, mandatory: true },
    { name: "cluster-local-node", arg: true, invert: true, excludes: ["cluster-local-nodemask"] },
    { name: "cluster-local-nodemask", arg: true, invert: true, excludes: ["cluster-local-node"] },
    { name: "cluster-hash-seed", arg: true, mandatory: true },
  ],
  init: () => ({ name: "cluster", nodes: 0, nodeMask: 0, seed: 0, invert: false }),
  parse: (opt, { invert }) => {
    const name = opt.name.slice("cluster-".length);
    if (name === "hash-seed") return { seed: numberOption("cluster", opt, 0, 0xffffffff) };
    const value = numberOption("cluster", opt, 1, MAX_NODES);
    if (name === "total-nodes") return { nodes: value };
    return { nodeMask: name === "local-node" ? 2 ** (value - 1) : value, invert: invert || opt.invert };
  },
  finish: (spec, seen) => {
    const has = (name: string): boolean => seen.has(`cluster-${name}`);
    if (!has("local-node") && !has("local-nodemask"))
      parameterProblem("cluster match: `--cluster-local-node' or`--cluster-local-nodemask' is missing");
    if (has("total-nodes") && has("hash-seed") && spec.nodeMask >= 2 ** spec.nodes)
      parameterProblem(
        has("local-node")
          ? "cluster match: `--cluster-local-node' must be <= `--cluster-total-nodes'"
          : "cluster match: `--cluster-local-nodemask' too big for `--cluster-total-nodes'",
      );
    return spec;
  },
  save: ({ nodes, nodeMask, seed, invert }) =>
    `${invert ? " !" : ""} --cluster-local-nodemask ${hex8(nodeMask)} --cluster-total-nodes ${nodes} --cluster-hash-seed ${hex8(seed)}`,
  print: ({ nodes, nodeMask, seed, invert }) =>
    ` cluster ${invert ? "!" : ""}node_mask=${hex8(nodeMask)} total_nodes=${nodes} hash_seed=${hex8(seed)}`,
  check: ({ nodes, nodeMask }) => {
    if (nodeMask >= 2 ** nodes) rejectRule("cluster");
  },
  holds: () => HOLDS_CONNTRACK,
  run: ({ nodes, nodeMask, seed, invert }) => {
    return (skb) => {
      // Unicast packets may arrive with a multicast MAC address, which makes the switch flood them to all
      // nodes.
      const isMulticast = ipDaddr(skb.view, skb.data) >>> 28 === 0xe;
      if (!isMulticast && skb.pktType === PACKET_MULTICAST) skb.pktType = PACKET_HOST;
      const ct = ctOf(skb);
      if (ct === null) return MATCH_NO;
      const node = reciprocalScale(jhash1Word(swap32(ct.origSrc), seed), nodes);
      return matchIf(((nodeMask >>> node) & 1) !== (invert ? 1 : 0));
    };
  },
};
