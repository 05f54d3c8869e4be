/**
 * Measures single stages on the rule sets, tables and connections of the running lab. Each call leaves the
 * state unchanged for the next one.
 */

import { brFdbFind } from "../src/engine/bridge/br-fdb-local.ts";
import { bridgeOf } from "../src/engine/bridge/br-private.ts";
import { ethTypeTrans } from "../src/engine/core/dev.ts";
import { NF_INET_FORWARD, type NF_INET_LOCAL_IN, NF_INET_PRE_ROUTING } from "../src/engine/core/hooks.ts";
import type { NetDevice } from "../src/engine/core/net-device.ts";
import type { NetNs } from "../src/engine/core/net-ns.ts";
import { IP_CT_NEW, type Skb } from "../src/engine/core/skb.ts";
import { nicOf, nicReceive } from "../src/engine/drivers/nic.ts";
import { RT_SCOPE_UNIVERSE, RT_TABLE_LOCAL } from "../src/engine/inet/fib.ts";
import { neighLookup } from "../src/engine/inet/neighbour.ts";
import { ipv4Of } from "../src/engine/ipv4/ipv4-net.ts";
import { ipRouteInput } from "../src/engine/ipv4/route/route.ts";
import { ipvsOf } from "../src/engine/ipvs/ip-vs.ts";
import { conntrackOf, ctOf } from "../src/engine/netfilter/conntrack/conntrack.ts";
import { nfConntrackIn } from "../src/engine/netfilter/conntrack/conntrack-core.ts";
import { iptDoTable } from "../src/engine/netfilter/ip-tables.ts";
import { nfNatPacket } from "../src/engine/netfilter/nat/nat-packet.ts";
import { NF_NAT_MANIP_DST } from "../src/engine/netfilter/nat/nat-range.ts";
import { type TableName, xtOf } from "../src/engine/netfilter/x-tables.ts";
import { type EventSink, MS } from "../src/engine/sim/sim.ts";
import { udpOf } from "../src/engine/socket/udp-sock.ts";
import { inetChecksum } from "../src/engine/wire/checksum.ts";
import { ETH_HLEN } from "../src/engine/wire/ethernet.ts";
import { ipDaddr, ipProtocol, ipSaddr, ipTotLen } from "../src/engine/wire/ipv4.ts";
import type { IngressLab } from "./ingress-lab.ts";
import { perCall, perUnit, type Row, withHitRate } from "./measure.ts";

const PORT = 10_000;
const LEG_PACKETS = 20_000;
const LEG_ROUNDS = 5;

/** Consumes results, so that the compiler cannot remove a call. */
let blackHole = 0;

/** The packets that the stages work on. */
const packets: Skb[] = [];

/** Returns a packet of the first flow as `dev` would pass it to IP. */
function packetAt(lab: IngressLab, dev: NetDevice, frame: Uint8Array): Skb {
  const skb = lab.lab.pool.from(frame);
  ethTypeTrans(skb, dev);
  skb.netOff = skb.data;
  skb.transOff = skb.data + 20;
  packets.push(skb);
  return skb;
}

interface Stage {
  readonly name: string;
  readonly run: () => void;
  readonly note?: string;
}

function wireStages(lab: IngressLab, dev: NetDevice): Stage[] {
  const [small] = lab.frames(1, 60);
  const [large] = lab.frames(1, 1400);
  const skb = packetAt(lab, dev, small);
  const big = packetAt(lab, dev, large);
  const { pool } = lab.lab;
  const { view, data } = skb;
  return [
    {
      name: "read addresses, ports, protocol, length",
      run: () => {
        blackHole +=
          ipSaddr(view, data) ^ ipDaddr(view, data) ^ ipProtocol(view, data) ^ ipTotLen(view, data);
        blackHole += view.getUint16(data + 20) ^ view.getUint16(data + 22);
      },
    },
    {
      name: "checksum",
      note: "20 B",
      run: () => {
        blackHole += inetChecksum(view, data, 20);
      },
    },
    {
      name: "checksum",
      note: "1386 B",
      run: () => {
        blackHole += inetChecksum(big.view, big.data, 1386);
      },
    },
    { name: "skb from the pool and back", run: () => pool.alloc(60).consume() },
  ];
}

function routeStages(lab: IngressLab, dev: NetDevice): Stage[] {
  const skb = packetAt(lab, dev, lab.frames(1, 60)[0]);
  const { ns } = dev;
  const net = ipv4Of(ns);
  const daddr = ipDaddr(skb.view, skb.data);
  return [
    {
      name: "FIB lookup",
      note: "table local",
      run: () => {
        if (net.rules.index(RT_TABLE_LOCAL).lookup(daddr, 0, 0, RT_SCOPE_UNIVERSE) === null) blackHole++;
      },
    },
    {
      name: "route of a received packet",
      note: "known",
      run: () => {
        blackHole += ipRouteInput(ns, skb, dev);
      },
    },
    {
      name: "neighbour lookup",
      run: () => {
        if (neighLookup(ns, dev, ipSaddr(skb.view, skb.data)) === null) blackHole++;
      },
    },
  ];
}

/** Connection tracking and NAT of the manager's host namespace. */
function trackStages(lab: IngressLab, dev: NetDevice): Stage[] {
  const skb = packetAt(lab, dev, lab.frames(1, 60, PORT)[0]);
  const { ns } = dev;
  const ct = conntrackOf(ns);
  const restore = lab.frames(1, 60, PORT)[0].subarray(ETH_HLEN, ETH_HLEN + 28);
  return [
    {
      name: "conntrack, known connection",
      run: () => {
        skb.ct = null;
        skb.ctInfo = IP_CT_NEW;
        blackHole += nfConntrackIn(ct, skb, NF_INET_PRE_ROUTING);
      },
    },
    {
      name: "DNAT of a packet (and undo)",
      run: () => {
        if (nfNatPacket(skb, ctOf(skb)!, NF_NAT_MANIP_DST)) skb.bytes.set(restore, skb.data);
      },
    },
  ];
}

/** Measures the traversal of one of the lab's tables by a packet of the flow. */
function tableStage(
  lab: IngressLab,
  ns: NetNs,
  table: TableName,
  hook: typeof NF_INET_FORWARD | typeof NF_INET_PRE_ROUTING | typeof NF_INET_LOCAL_IN,
  name: string,
): Stage[] {
  const found = xtOf(ns).find(table);
  const dev = ns.device("eth0");
  if (found === undefined || dev === undefined) return [];
  const skb = packetAt(lab, dev, lab.frames(1, 60, PORT)[0]);
  const rules = found.chains.reduce((sum, chain) => sum + chain.rules.length, 0);
  return [
    {
      name,
      note: `${rules} rules`,
      run: () => {
        blackHole += iptDoTable(ns, skb, hook, dev, dev, found);
      },
    },
  ];
}

function lookupStages(lab: IngressLab, sbox: NetNs): Stage[] {
  const [conn] = ipvsOf(sbox).conns.list();
  const { conns } = ipvsOf(sbox);
  const br = bridgeOf(lab.lab.machine("manager").netns("ovl-ingress").device("br0")!)!;
  const { addrHi, addrLo } = sbox.device("eth0")!;
  const udp = udpOf(lab.taskNs);
  return [
    {
      name: "IPVS connection lookup",
      note: `${conns.size} entries`,
      run: () => {
        if (conns.findIn(conn.protocol, conn.caddr, conn.cport, conn.vaddr, conn.vport) === null) blackHole++;
      },
    },
    {
      name: "bridge FDB lookup",
      note: `${br.fdb.size} entries`,
      run: () => {
        if (brFdbFind(br, addrHi, addrLo, 0) === null) blackHole++;
      },
    },
    {
      name: "UDP socket lookup",
      run: () => {
        if (udp.lookup(conn.caddr, conn.cport, conn.daddr, 9000, null) === null) blackHole++;
      },
    },
  ];
}

const NO_EVENT: EventSink = {
  onEvent: () => {
    blackHole++;
  },
};

function eventStage(lab: IngressLab): Stage {
  const { sim } = lab.lab;
  return {
    name: "event: queue and run",
    run: () => {
      sim.schedule(sim.now, NO_EVENT);
      sim.step();
    },
  };
}

/**
 * Measures CPU ns per packet on one part of the path. `inject` feeds a frame in; `arrived` counts the output.
 */
function leg(
  { lab }: IngressLab,
  name: string,
  frames: readonly Uint8Array[],
  inject: (frame: Uint8Array) => void,
  arrived: () => number,
): Row {
  const round = (): number => {
    const before = arrived();
    for (let i = 0; i < LEG_PACKETS; i++) inject(frames[i % frames.length]);
    if (arrived() - before < LEG_PACKETS) throw new Error(`${name}: packets were lost`);
    return LEG_PACKETS;
  };
  return { group: "leg", name, ...withHitRate(lab, () => perUnit(LEG_ROUNDS, round)), note: "" };
}

/** Returns copies of the frames of that length that a device receives while `work` runs. */
function framesAt(dev: NetDevice, lenBytes: number, work: () => void): Uint8Array[] {
  const seen: Uint8Array[] = [];
  dev.tap = {
    frame: (_dev, skb, off, outgoing) => {
      if (!outgoing && skb.tail - off === lenBytes) seen.push(skb.bytes.slice(off, skb.tail));
    },
  };
  work();
  dev.tap = null;
  return seen;
}

/**
 * Measures each part of the path alone. The manager's output is intercepted at its NIC, and is the worker's
 * input.
 */
export function legRows(lab: IngressLab): Row[] {
  const { pool } = lab.lab;
  const front = lab.lab.nicOn("front", "manager")!;
  const manager = lab.lab.nicOn("lan", "manager")!;
  const worker = lab.lab.nicOn("lan", "worker")!;
  const port = lab.lab.machine("manager").netns("ovl-ingress").device("veth0")!;
  const frames = lab.frames(64, 60, PORT);
  const inner = framesAt(port, 60, () => lab.send(frames, 64));
  const wrapped = framesAt(worker, 110, () => lab.send(frames, 64));
  const link = nicOf(manager)!.port!;
  const { transmit } = link;
  let caught = 0;
  // Intercept at the link, because the flow cache also transmits there.
  link.transmit = (skb) => {
    caught++;
    skb.consume();
  };
  const receive = (dev: NetDevice) => (frame: Uint8Array) => nicReceive(dev, pool.from(frame));
  const rows = [
    leg(lab, "manager, NIC to NIC: known flows", frames, receive(front), () => caught),
    leg(lab, "overlay bridge to NIC: all layers", inner, receive(port), () => caught),
  ];
  link.transmit = transmit;
  rows.push(leg(lab, "worker, NIC to socket: all layers", wrapped, receive(worker), () => lab.delivered));
  lab.lab.wait(MS);
  return rows;
}

export function stageRows(lab: IngressLab): Row[] {
  lab.send(lab.frames(64, 60, PORT), 64);
  const dev = lab.lab.nicOn("lan", "manager")!;
  const sbox = lab.lab.machine("manager").netns("ingress_sbox");
  const stages: Stage[] = [
    { name: "empty call", note: "included in each row", run: () => blackHole++ },
    ...wireStages(lab, dev),
    ...routeStages(lab, dev),
    ...trackStages(lab, dev),
    ...tableStage(lab, dev.ns, "filter", NF_INET_FORWARD, "iptables filter FORWARD, host"),
    ...tableStage(lab, dev.ns, "nat", NF_INET_PRE_ROUTING, "iptables nat PREROUTING, host"),
    ...tableStage(lab, sbox, "mangle", NF_INET_PRE_ROUTING, "iptables mangle, ingress_sbox"),
    ...lookupStages(lab, sbox),
    eventStage(lab),
  ];
  // Once the timing loop has called two functions, V8 inlines none, so all rows pay the same for the call.
  perCall(() => blackHole--);
  const rows = stages.map(({ name, run, note }) => ({
    group: "stage",
    name,
    ns: perCall(run),
    note: note ?? "",
  }));
  for (const skb of packets.splice(0)) skb.consume();
  if (Number.isNaN(blackHole)) throw new Error("a stage gave no number");
  return rows;
}
