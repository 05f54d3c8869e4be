/** Measures how cost and memory grow with the number of rules and flows. */

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { ethTypeTrans } from "../src/engine/core/dev.ts";
import { NF_INET_LOCAL_IN } from "../src/engine/core/hooks.ts";
import { SkbPool } from "../src/engine/core/skb-pool.ts";
import { ConnStore } from "../src/engine/netfilter/conntrack/conn-store.ts";
import { ConnTable } from "../src/engine/netfilter/conntrack/conn-table.ts";
import { iptDoTable } from "../src/engine/netfilter/ip-tables.ts";
import { xtOf } from "../src/engine/netfilter/x-tables.ts";
import { IPPROTO_UDP } from "../src/engine/wire/ipv4.ts";
import { IngressLab } from "./ingress-lab.ts";
import { CALL_WARM_UP_NS, perCall, perUnit, type Row, withHitRate } from "./measure.ts";

const CHAINS = [1, 10, 100, 1000, 10_000];
const INDEXED_RULES = 10_000;
const FLOWS = [1000, 10_000, 50_000];
const TABLE_ENTRIES = [1000, 10_000, 100_000, 1_000_000];

/** Returns the ns for a chain of rules that do not match, in the client's INPUT. */
function chainNs(lab: IngressLab, rules: number, matchOf: (index: number) => string): number {
  const lines = Array.from({ length: rules }, (_, i) => `-A INPUT ${matchOf(i)} -j DROP`);
  lab.live
    .filesOf("client")
    .set("rules", ["*filter", ":INPUT ACCEPT [0:0]", ...lines, "COMMIT", ""].join("\n"));
  const { status, text } = lab.live.shell("client", "iptables-restore < rules");
  if (status !== 0) throw new Error(`iptables-restore: ${text}`);
  const { ns } = lab.clientDev;
  const table = xtOf(ns).table("filter");
  const skb = lab.lab.pool.from(lab.frames(1, 60)[0]);
  ethTypeTrans(skb, lab.clientDev);
  skb.netOff = skb.data;
  const ns1 = perCall(() => {
    if (iptDoTable(ns, skb, NF_INET_LOCAL_IN, lab.clientDev, null, table) !== 1)
      throw new Error("a rule matched");
  });
  skb.consume();
  return ns1;
}

/** Port ranges cannot be indexed. Other rules would be indexed only in the longer chains, which then beat the short ones. */
export function ruleRows(lab: IngressLab): Row[] {
  return CHAINS.map((rules) => {
    const ns = chainNs(lab, rules, (i) => `-p udp -m udp --dport ${20_000 + i}:${40_000 + i}`);
    return { group: "rules", name: `linear scan, chain of ${rules}`, ns, note: "" };
  });
}

export function ruleIndexRows(lab: IngressLab): Row[] {
  const ns = chainNs(lab, INDEXED_RULES, (i) => `-s 10.0.${i >> 8}.${i & 255}/32 -p udp -m udp --dport 7`);
  return [{ group: "rules", name: "index lookup", ns, note: `${INDEXED_RULES} source addresses` }];
}

let collect: (() => void) | null = null;

/** Bytes in use after a full collection. */
function usedBytes(): number {
  if (collect === null) {
    setFlagsFromString("--expose-gc");
    collect = runInNewContext("gc") as () => void;
  }
  // Collect twice: objects that the first collection frees may hold memory outside the heap.
  collect();
  collect();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Cycles through known flows, so that each packet needs entries that have been idle for a whole round. */
function flowRow(flows: number): Row {
  const lab = new IngressLab();
  const frames = lab.frames(flows, 60, 10_000);
  lab.send(frames, 64);
  const before = usedBytes();
  lab.send(frames, flows);
  const bytes = (usedBytes() - before) / flows;
  const round = (): number => {
    lab.send(frames, Math.max(flows, 20_000));
    return Math.max(flows, 20_000);
  };
  // The cache admits many flows gradually, which must not count in the hit rate.
  perUnit(3, round);
  return {
    group: "flows",
    name: `end to end, ${flows} flows in turn`,
    ...withHitRate(lab.lab, () => perUnit(3, round)),
    note: `${bytes.toFixed(0)} B/flow`,
  };
}

/** Measures conntrack alone, with more entries than one client address has ports for. */
function tableRow(entries: number): Row {
  const before = usedBytes();
  const store = new ConnStore(new SkbPool());
  const table = new ConnTable(12345, store);
  for (let i = 0; i < entries; i++) {
    const conn = store.create(IPPROTO_UDP, i, 0x0a000001, 1024 + (i & 0x7fff), 53);
    conn.replSrc = 0x0a000002;
    conn.replDst = i;
    conn.replSport = 53;
    conn.replDport = conn.origSport;
    table.insert(conn, false);
  }
  const bytes = (usedBytes() - before) / entries;
  let at = 0;
  const round = (): number => {
    for (let i = 0; i < 200_000; i++) {
      at = (at + 7919) % entries;
      if (table.find(at, 0x0a000001, 1024 + (at & 0x7fff), 53, IPPROTO_UDP) === null) throw new Error("lost");
    }
    return 200_000;
  };
  const ns = perUnit(3, round, CALL_WARM_UP_NS);
  return {
    group: "flows",
    name: `conntrack lookup, ${entries} entries`,
    ns,
    note: `${bytes.toFixed(0)} B/entry`,
  };
}

export const flowRows = (): Row[] => FLOWS.map(flowRow);
export const conntrackRows = (): Row[] => TABLE_ENTRIES.map(tableRow);
