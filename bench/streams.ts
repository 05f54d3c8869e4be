/**
 * Measures packets end to end: known flows one way, round trips, TCP data, and first packets of new flows.
 */

import { cpuNs } from "../src/cli/bench/cpu-time.ts";
import { MS } from "../src/engine/sim/sim.ts";
import { IngressLab } from "./ingress-lab.ts";
import { bestInTurns, expectAll, perUnit, type Row, type Timing, withHitRate } from "./measure.ts";

const FLOWS = 64;
const ROUNDS = 5;
const PACKETS = 50_000;
/** Fewer with captures, which store every frame of thirteen interfaces. */
const CAPTURED_PACKETS = 20_000;
const NEW_FLOW_LABS = 3;
const NEW_FLOWS = 50_000;

function row(name: string, timing: Timing, note: string): Row {
  return { group: "end to end", name, ...timing, note };
}

/** Runs one kind of traffic with captures off and on. `send` returns the number of packets that arrived. */
function bothWays(lab: IngressLab, name: string, send: (count: number) => number): Row[] {
  const off = withHitRate(lab.lab, () => perUnit(ROUNDS, () => send(PACKETS)));
  let frames = 0;
  const sendCaptured = (): number => {
    let packets = 0;
    const seen = lab.captured(() => {
      packets = send(CAPTURED_PACKETS);
    });
    frames = seen / packets;
    return packets;
  };
  const on = withHitRate(lab.lab, () => perUnit(ROUNDS, sendCaptured));
  return [row(name, off, ""), row(`${name}, captured`, on, `${frames.toFixed(1)} frames per packet`)];
}

export function oneWay(lab: IngressLab, frameBytes: number): Row[] {
  const name = `UDP, ${frameBytes} B frames, one way`;
  const frames = lab.frames(FLOWS, frameBytes);
  return bothWays(lab, name, (count) => {
    const before = lab.delivered;
    lab.send(frames, count);
    expectAll(name, count, lab.delivered - before);
    return count;
  });
}

export function echo(lab: IngressLab): Row[] {
  const clients = lab.udpClients(FLOWS);
  const payload = new Uint8Array(18);
  const rows = bothWays(lab, "UDP echo, sockets at both ends", (count) => {
    const trips = count / 2;
    expectAll("echo", trips, lab.echo(clients, payload, trips));
    return count;
  });
  for (const client of clients) client.close();
  return rows;
}

/** Sends TCP segments of 1400 bytes between sockets. ACKs count as packets. */
export function tcpData(lab: IngressLab): Row[] {
  const pairs = lab.tcpPairs(FLOWS);
  const data = new Uint8Array(1400);
  const buffer = new Uint8Array(65_536);
  return bothWays(lab, "TCP, 1400 B of data, with ACKs", (count) => {
    const before = lab.clientPackets;
    let wanted = 0;
    let received = 0;
    while (lab.clientPackets - before < count) {
      for (const { client } of pairs) wanted += client.send(data);
      lab.net.wait(2 * MS);
      for (const { server } of pairs) received += server.receiveInto(buffer);
    }
    expectAll("TCP bytes", wanted, received);
    return lab.clientPackets - before;
  });
}

/**
 * Measures first packets, which create three conntrack entries and an IPVS entry and traverse all nat tables.
 */
function firstPackets(captured: boolean): Timing {
  const lab = new IngressLab();
  const frames = lab.frames(NEW_FLOWS, 60);
  const before = lab.delivered;
  const timing = withHitRate(lab.lab, () => {
    const start = cpuNs();
    if (captured) lab.captured(() => lab.send(frames, NEW_FLOWS));
    else lab.send(frames, NEW_FLOWS);
    return (cpuNs() - start) / NEW_FLOWS;
  });
  expectAll("new flows", NEW_FLOWS, lab.delivered - before);
  return timing;
}

export function newFlows(): Row[] {
  const name = "first packets of new UDP flows";
  const [plain, captured] = bestInTurns(NEW_FLOW_LABS, [() => firstPackets(false), () => firstPackets(true)]);
  return [row(name, plain, ""), row(`${name}, captured`, captured, "")];
}
