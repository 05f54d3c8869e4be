/** Repeats real probes in a lab, and reads from the emulation what they look like between the machines. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { ipv4Of } from "../../engine/ipv4/ipv4-net.ts";
import { NetworkCapture } from "../../engine/network-capture.ts";
import { viewOf } from "../../engine/packet/decode.ts";
import type { Recorder } from "../../engine/pcap/recorder.ts";
import { MS, SEC } from "../../engine/sim/sim.ts";
import { RawSock, rawLocalDeliver } from "../../engine/socket/raw-sock.ts";
import { IP_PMTUDISC_DO, TCP_SYN_SENT } from "../../engine/socket/sock.ts";
import { UdpSock } from "../../engine/socket/udp-sock.ts";
import { tcpClose, tcpConnect, tcpNewSock } from "../../engine/tcp/tcp.ts";
import { type Endpoints, outermostIp } from "../../engine/trace/inner-packet.ts";
import { type PacketPath, packetPaths } from "../../engine/trace/packet-paths.ts";
import { ICMP_ECHO, ICMP_ECHOREPLY, icmpType, writeIcmp } from "../../engine/wire/icmp.ts";
import type { IpAddr } from "../../engine/wire/ip-address.ts";
import { IP_HLEN, IPPROTO_ICMP } from "../../engine/wire/ipv4.ts";
import type { Observation } from "../../lab/import/probes.ts";
import type { Lab } from "../../lab/lab.ts";
import { inKernel } from "../../search/exchange/exchange.ts";

export interface Probe extends Pick<Observation, "protocol" | "address" | "port" | "bytes"> {
  readonly from: NetNs;
}

/** A datagram counts as answered if it arrives. */
export type Answer = "answered" | "refused" | "none";

/** A probe where it leaves the dumps. */
export interface OuterPacket extends Endpoints {
  /** The IP length; that of the first fragment if there are several. */
  readonly bytes: number;
  readonly isTunnel: boolean;
  /** The machine and interface that send it. */
  readonly machine: string;
  readonly device: string;
  /** The machines without a dump that it passes. */
  readonly standIns: readonly string[];
}

export interface Replay {
  readonly answer: Answer;
  /** Null if it reached no other machine. */
  readonly outer: OuterPacket | null;
  /** Where it was delivered, and its source address there. */
  readonly arrival: { readonly machine: string; readonly netns: string; readonly source: IpAddr } | null;
}

/** Allows for a second handshake of WireGuard. */
const PATIENCE_NS = 8 * SEC;
const PING_TRIES = 4;
/** The last packets of a probe have arrived after this long. */
const PAUSE_NS = 500 * MS;

function connect(lab: Lab, { from, address, port }: Probe): Answer {
  const sk = tcpNewSock(from);
  let error = inKernel(from, () => tcpConnect(sk, address, port));
  lab.runUntil(() => sk.state !== TCP_SYN_SENT, PATIENCE_NS);
  error ??= inKernel(from, () => sk.throwError());
  const isOpen = error === null && sk.state !== TCP_SYN_SENT;
  sk.lingerReset = true;
  inKernel(from, () => tcpClose(sk));
  return isOpen ? "answered" : error?.code === "ECONNREFUSED" ? "refused" : "none";
}

function ping(lab: Lab, { from, address, bytes }: Probe): Answer {
  const echo = new Uint8Array(bytes - IP_HLEN);
  writeIcmp(viewOf(echo), 0, ICMP_ECHO, 0, bytes);
  const sk = new RawSock(from, IPPROTO_ICMP);
  sk.pmtuDisc = IP_PMTUDISC_DO;
  // A testbed delivers nothing to raw sockets.
  ipv4Of(from).rawDeliver = (skb, protocol) => rawLocalDeliver(from, skb, protocol);
  let isAnswered = false;
  for (let i = 0; i < PING_TRIES && !isAnswered; i++) {
    inKernel(from, () => sk.send(echo, address));
    lab.wait(PATIENCE_NS / PING_TRIES);
    for (let got = sk.receive(); got !== null; got = sk.receive())
      isAnswered ||= icmpType(got.view, IP_HLEN) === ICMP_ECHOREPLY;
  }
  sk.close();
  return isAnswered ? "answered" : "none";
}

/** Only the trace shows whether it arrives. */
function sendDatagram(_: Lab, { from, address, port }: Probe): null {
  inKernel(from, () => new UdpSock(from).send(new Uint8Array(1), address, port));
  return null;
}

const SENDERS = { tcp: connect, icmp: ping, udp: sendDatagram };

function outerOf(recorder: Recorder, { stops }: PacketPath, dumped: ReadonlySet<string>): OuterPacket | null {
  const machines = stops.map(({ at }) => at.machine);
  const standIns = [...new Set(machines.filter((name) => !dumped.has(name)))];
  const next = standIns[0] ?? machines.find((name) => name !== machines[0]);
  if (next === undefined) return null;
  const { tunnel, ends, frame, at } = stops[machines.indexOf(next) - 1];
  const bytes = recorder.frameBytes(frame).length - outermostIp(at.linkType);
  return {
    ...(tunnel ?? ends),
    bytes,
    isTunnel: tunnel !== null,
    machine: at.machine,
    device: at.name,
    standIns,
  };
}

/** Sends the probes one after another. The lab must be in a testbed. */
export function replay(lab: Lab, probes: readonly Probe[]): Replay[] {
  const dumped = new Set(lab.spec.machines.flatMap(({ name, imported }) => (imported ? name : [])));
  const capture = new NetworkCapture(lab, "probes", { promiscuous: false, traces: true });
  const sent = probes.map((probe) => {
    const answer = SENDERS[probe.protocol](lab, probe);
    lab.wait(PAUSE_NS);
    return { ...probe, answer, endNs: lab.sim.now };
  });
  capture.stop();
  const paths = packetPaths(capture.recorder);
  let next = 0;
  return sent.map(({ from, address, answer, endNs }) => {
    const first = next;
    while (paths[next]?.stops[0].timeNs < endNs) next++;
    const own = paths
      .slice(first, next)
      .filter(({ stops: [{ at, ends }] }) => at.machine === from.kernel.name && ends.daddr === address);
    const delivered = own.find(({ end }) => end === null || end.cause === "NO_SOCKET");
    const [path, last] = [delivered ?? own.at(0), delivered?.stops.at(-1)];
    return {
      answer: answer ?? (delivered?.arrived ? "answered" : "none"),
      outer: path === undefined ? null : outerOf(capture.recorder, path, dumped),
      arrival: last ? { machine: last.at.machine, netns: last.at.netns, source: last.ends.saddr } : null,
    };
  });
}
