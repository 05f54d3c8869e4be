/**
 * Compares offloads with the host's kernel. A client writes 5000 bytes at once, and both sides must show the same
 * data packets and ICMP errors on every interface, and the same rule counters.
 */
import { afterAll, describe, expect, test } from "vitest";
import { csumFold, pseudoHeaderSum } from "../../src/engine/wire/checksum.ts";
import { ETH_HLEN, ETH_P_IP, ethType } from "../../src/engine/wire/ethernet.ts";
import * as ip from "../../src/engine/wire/ipv4.ts";
import { TCP_SYN, tcpDoff, tcpFlags, tcpSeq } from "../../src/engine/wire/tcp.ts";
import { requires } from "../support/requires.ts";
import type { Case, Command } from "./case.ts";
import { MeshSide } from "./mesh-side.ts";
import { namespacePool, REQUIREMENTS, RealSide } from "./real-side.ts";
import type { ObservedFrame } from "./side.ts";

const run = (ns: string, ...lines: string[]): Command[] =>
  lines.flatMap((line) => line.split("; ")).map((line) => ({ ns, run: line }));
const up = (dev: string, address: string): string =>
  `ip addr add ${address}/24 dev ${dev}; ip link set ${dev} up`;

/** A client, a router with DNAT and SNAT, and a server. */
const ROUTED: Command[] = [
  ...run("r", "ip link add left type veth peer name eth0 netns @c", up("left", "10.0.1.1")),
  ...run("r", "ip link add right type veth peer name eth0 netns @s", up("right", "10.0.2.1")),
  // Otherwise a slow handshake on a busy host would make the kernel send smaller packets.
  ...run("c", up("eth0", "10.0.1.2"), "sysctl -qw net.ipv4.tcp_min_tso_segs=10"),
  ...run("s", up("eth0", "10.0.2.2")),
  ...run(
    "r",
    "sysctl -qw net.ipv4.ip_forward=1",
    "iptables -t nat -A POSTROUTING -p tcp -j MASQUERADE",
    "iptables -A FORWARD -p tcp -m length --length 200:",
  ),
];
const dnat = (to: string): Command[] =>
  run("r", `iptables -t nat -A PREROUTING -p tcp -j DNAT --to ${to}:80`);
const DIRECT = [...ROUTED, ...dnat("10.0.2.2")];

/** The server is behind a bridge and VXLAN. */
function overlay(options: string): Command[] {
  const vxlan = (remote: string) => `ip link add vx type vxlan id 7 dstport 4789 remote ${remote} ${options}`;
  return [
    ...ROUTED,
    ...run("r", vxlan("10.0.2.2"), "ip link add br0 type bridge", "ip link set vx mtu 1450 master br0 up"),
    ...run("r", up("br0", "10.0.3.1"), "iptables -A OUTPUT -p udp -m length --length 200:"),
    ...run("s", vxlan("10.0.2.1"), "ip link set vx mtu 1450", up("vx", "10.0.3.2")),
    ...dnat("10.0.3.2"),
  ];
}

const CASES: Record<string, Command[]> = {
  "NAT keeps a GSO packet whole and its checksum unfinished": DIRECT,
  "a device without TSO gets segments": [...DIRECT, ...run("r", "ethtool -K right tso off")],
  "a device without checksum offload gets finished segments": [
    ...DIRECT,
    ...run("r", "ethtool -K right tx off"),
  ],
  "a sender without TSO segments after its rules": [
    ...DIRECT,
    ...run("c", "ethtool -K eth0 tso off gso off", "iptables -A OUTPUT -m length --length 200:"),
  ],
  "a router rejects segments that exceed its MTU": [...DIRECT, ...run("r", "ip link set right mtu 1300")],
  "a veth passes segments that exceed its MTU": [...DIRECT, ...run("r", "ip link set left mtu 1300")],
  "tbf segments a packet that exceeds its burst": [
    ...DIRECT,
    ...run("r", "tc qdisc add dev right root tbf rate 1gbit burst 4000 limit 100000"),
  ],
  "TCPMSS leaves a checksum unfinished": [
    ...DIRECT,
    ...run("r", "iptables -t mangle -A FORWARD -p tcp --tcp-flags SYN SYN -j TCPMSS --set-mss 1300"),
  ],
  "VXLAN with a UDP checksum": overlay("udpcsum"),
  "VXLAN without a UDP checksum": overlay("noudpcsum"),
  "VXLAN on a device without tunnel segmentation": [
    ...overlay("udpcsum"),
    ...run("r", "ethtool -K right tx-udp_tnl-csum-segmentation off"),
    // In meshwire only NICs merge segments.
    ...run("s", "ethtool -K vx gro off"),
  ],
  "VXLAN segments that exceed the underlay are fragmented": [
    ...overlay("noudpcsum"),
    ...run("s", "ip link set vx mtu 1500", "ethtool -K vx gro off"),
    // For a bridge port, kernels after 6.1 send an ICMP error instead.
    ...run("r", "ip link del br0", "ip link set vx mtu 1500", up("vx", "10.0.3.1")),
  ],
};

/** Describes the packets on one interface. IDs and sequence numbers are relative to those of the first. */
class Describer {
  private readonly origins = new Map<string, number>();

  /** Returns null for a packet that depends on timing, such as an ACK. */
  packet(view: DataView, off: number): string | null {
    const protocol = ip.ipProtocol(view, off);
    const len = ip.ipTotLen(view, off);
    const l4 = off + ip.IP_HLEN;
    if (ip.ipIsFragment(view, off)) return `fragment ${len} at ${ip.ipFragOff(view, off)}`;
    if (protocol === ip.IPPROTO_ICMP)
      return `icmp ${len}: ${view.getUint16(l4)} mtu ${view.getUint16(l4 + 6)}`;
    const pseudo = pseudoHeaderSum(ip.ipSaddr(view, off), ip.ipDaddr(view, off), protocol, len - ip.IP_HLEN);
    const check = view.getUint16(l4 + ip.l4CheckOff(protocol));
    const state = check === (~csumFold(pseudo) & 0xffff) ? "unfinished" : check === 0 ? "none" : "finished";
    if (protocol === ip.IPPROTO_UDP) {
      const inner = this.frame(view, l4 + 16);
      return inner === null ? null : `vxlan ${len} ${state}: ${inner}`;
    }
    const flags = tcpFlags(view, l4);
    const seq = this.relative("seq", tcpSeq(view, l4));
    const id = this.relative("id", ip.ipId(view, off)) & 0xffff;
    if ((flags & TCP_SYN) === 0 && len === ip.IP_HLEN + tcpDoff(view, l4)) return null;
    const isWrong = state === "finished" && !ip.l4ChecksumOk(view, off, l4, len - ip.IP_HLEN);
    return `tcp ${len} id +${id} seq +${seq} flags ${flags} ${isWrong ? "wrong" : state}`;
  }

  frame(view: DataView, off: number): string | null {
    return ethType(view, off) === ETH_P_IP ? this.packet(view, off + ETH_HLEN) : null;
  }

  private relative(field: string, value: number): number {
    if (!this.origins.has(field)) this.origins.set(field, value);
    return (value - this.origins.get(field)!) | 0;
  }
}

function describeFrames(frames: readonly ObservedFrame[]): Record<string, string[]> {
  const describers: Record<string, Describer> = {};
  const lines: Record<string, string[]> = {};
  for (const { ns, dev, outgoing, bytes } of frames) {
    const place = `${ns}/${dev} ${outgoing ? "out" : "in"}`;
    describers[place] ??= new Describer();
    const line = describers[place].frame(new DataView(bytes.buffer), 0);
    if (line !== null) lines[place] = [...(lines[place] ?? []), line];
  }
  return lines;
}

function observe(side: RealSide | MeshSide) {
  try {
    side.upload("c", "10.0.1.1", 8080, new Uint8Array(5000).fill(7));
    side.rest(50);
    const frames = describeFrames(side.collect());
    const saved = ["c", "r"].flatMap((ns) => side.query(ns, ["iptables-save -c -t filter"])).join("");
    return { frames, counters: saved.match(/^\[\d+:\d+\]/gm) };
  } finally {
    side.close();
  }
}

describe("offloads in the real kernel and meshwire", requires(...REQUIREMENTS, "ethtool", "tc"), () => {
  afterAll(() => namespacePool.destroyReleased());

  // On a busy host, a retransmission timer can fire before the ACK is processed.
  test.each(Object.keys(CASES))("%s", { retry: 2 }, async (name) => {
    await namespacePool.refill();
    const testCase: Case = {
      name,
      offloads: true,
      namespaces: ["c", "r", "s"],
      setup: CASES[name],
      rules: [],
      stations: [],
      listeners: [{ ns: "s", protocol: "tcp", port: 80 }],
      steps: [],
    };
    const real = observe(new RealSide(testCase));
    expect(real.frames["s/eth0 in"].length).toBeGreaterThan(1);
    expect(observe(new MeshSide(testCase, 1))).toEqual(real);
  });
});
