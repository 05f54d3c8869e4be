/** Replays the recordings of `fixtures/record.sh`. */

import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { segmentsOf } from "../../../src/engine/api/replay/offloads.ts";
import { recordedPackets } from "../../../src/engine/api/replay/recording.ts";
import { SkbPool } from "../../../src/engine/core/skb-pool.ts";
import { viewOf } from "../../../src/engine/packet/decode.ts";
import {
  createLab,
  encode,
  ethernet,
  findLayer,
  ip,
  ip6,
  MS,
  type Namespace,
  type Packet,
  packetAt,
  tcp,
  udp,
} from "../../../src/index.ts";
import { CaptureError, readCapture, writePcap } from "../../../src/pcap.ts";
import "../../../src/vitest.ts";
import { routed, text } from "./router.ts";

const ENDS = { src: "10.1.0.2", dst: "10.2.0.2" };
const UPLOAD = Array.from({ length: 3000 }, (_, i) => `${i + 1}\n`)
  .join("")
  .slice(0, 10_000);

const recording = (name: string): Uint8Array => readFileSync(new URL(`fixtures/${name}`, import.meta.url));
const fileOf = (...packets: Packet[]): Uint8Array =>
  writePcap({ frames: packets.map((packet) => ({ bytes: encode(ethernet({}, packet)) })) });

function serve(server: Namespace): { data: string } {
  const got = { data: "" };
  server.listenTcp(80).onConnection((socket) =>
    socket.onData((data) => {
      got.data += text(data);
      if (data.length === 0) socket.close();
    }),
  );
  return got;
}

function site(...options: Parameters<typeof routed>) {
  const hosts = routed(...options);
  return { ...hosts, nic: hosts.router.interface("eth0"), got: serve(hosts.server) };
}

describe("a recorded download", () => {
  const segment = (flags: string, seq: number, ack: number, data = ""): Packet =>
    ip(ENDS, tcp({ sport: 4000, dport: 80, flags, seq, ack, window: 60_000 }, data));
  const acks = (seq: number, from: number): Packet[] =>
    [1, 2, 3, 4].map((i) => segment("A", seq, from + 1000 * i));
  const START = [segment("S", 0, 0), segment("A", 1, 1), segment("PA", 1, 1, "a")];
  const FILES = {
    "two requests": [
      ...acks(2, 1),
      segment("PA", 2, 4001, "b"),
      ...acks(3, 4001),
      segment("FA", 3, 8001),
      segment("A", 4, 8002),
    ],
    "one request": [...acks(2, 1), segment("FA", 2, 4001), segment("A", 3, 4002)],
    "an early FIN": [segment("FA", 2, 1), ...acks(3, 1), segment("A", 3, 4002)],
  };

  function replayed(name: keyof typeof FILES, bytes: number, closes: boolean) {
    const { net, router, server } = routed();
    router.iptables.run("-A FORWARD -m conntrack --ctstate INVALID -j DROP");
    server.listenTcp(80).onConnection((socket) =>
      socket.onData(({ length }) => {
        if (length > 0 && bytes > 0) socket.send(new Uint8Array(bytes));
        if (length === 0 || closes) socket.close();
      }),
    );
    return { journeys: router.interface("eth0").replay(fileOf(...START, ...FILES[name])), notes: net.notes };
  }

  test.each([
    ["two requests", 0, false],
    ["two requests", 1500, false],
    ["two requests", 4000, false],
    ["two requests", 30_000, false],
    ["one request", 10, true],
    ["one request", 30_000, true],
    ["an early FIN", 10, false],
  ] as const)("with %s arrives if the server sends %i bytes, and closes: %s", (name, bytes, closes) => {
    const { journeys, notes } = replayed(name, bytes, closes);
    for (const journey of journeys) expect(journey).toArriveAt("server");
    // Each response that is shorter than the recorded one costs a second, unless the server has closed.
    const waits = name === "two requests" && bytes < 4000 ? 2 : 0;
    expect(Math.round(journeys.at(-1)!.hops[0].timeNs / (1000 * MS))).toBe(waits);
    expect(notes).toEqual([]);
  });

  test.each([
    ["reads nothing", "ACCEPT", "receive window is full"],
    ["cannot reply", "DROP", "no SYN-ACK"],
  ])("has a note if the server %s", (_, policy, note) => {
    const { net, router, server } = routed();
    server.sysctl("net.ipv4.tcp_rmem", "4096 8192 8192");
    server.iptables.run(`-P OUTPUT ${policy}`);
    server.listenTcp(80);
    const data = Array.from({ length: 20 }, (_, i) => segment("A", 2 + 1000 * i, 1, "x".repeat(1000)));
    router.interface("eth0").replay(fileOf(...START, ...data));
    expect(net.notes).toEqual([expect.stringContaining(note)]);
  });

  test("has no note about data in a SYN, or about a server that resets the connection", () => {
    const { net, router } = routed();
    router.interface("eth0").replay(fileOf(segment("S", 0, 0, "a"), segment("PA", 2, 1, "b")));
    expect(net.notes).toEqual([]);
  });

  test("has a note if the server closes before a request", () => {
    expect(replayed("two requests", 10, true).notes).toEqual([
      expect.stringContaining("frame 8: the server closed"),
    ]);
  });
});

describe("a recorded upload", () => {
  test.each([
    "sender.pcap",
    "sender.pcapng",
    "router-any.pcap",
    "router-any.pcapng",
    "vlan.pcap",
    "vlan-any.pcap",
  ])("in %s passes NAT, each byte once", (name) => {
    const { net, router, nic, got } = site();
    router.iptables.run("-t nat -A POSTROUTING -o eth1 -j MASQUERADE");
    const file = recording(name);
    const journeys = nic.replay(file);
    expect(got.data).toBe(UPLOAD);
    for (const journey of journeys) expect(journey).toArriveAt("server", { src: "10.2.0.1" });
    const sizes = journeys.map(({ packet }) => packet.tcp!.dataBytes);
    expect(sizes).toEqual([0, 0, ...Array(6).fill(1448), 1312, 0, 0]);
    expect(net.notes).toEqual([]);
    expect(file).toEqual(recording(name));
  });

  test("follows a clamped MSS, and does not overtake the SYN-ACK", () => {
    const { router, nic, got } = site({ latencyNs: 20 * MS });
    router.iptables.run("-A FORWARD -m conntrack --ctstate INVALID -j DROP");
    router.iptables.run("-t mangle -A FORWARD -p tcp --tcp-flags SYN SYN -j TCPMSS --set-mss 1000");
    const journeys = nic.replay(recording("sender.pcap"));
    expect(got.data).toBe(UPLOAD);
    expect(Math.max(...journeys.map(({ packet }) => packet.length))).toBe(1040);
  });

  test("meets a narrow link", () => {
    const { router, nic } = site();
    router.interface("eth1").set({ mtu: 1400 });
    expect(nic.replay(recording("sender.pcap"))[2]).toBeDropped({ reason: "PKT_TOO_BIG", length: 1500 });
  });

  test("goes to rewritten addresses, also without a client", () => {
    const { net, nic, got } = site();
    const journeys = nic.replay(recording("sender.pcap"), { rewrite: { "10.1.0.2": "10.1.0.77" } });
    expect(got.data).toBe(UPLOAD);
    expect(net.notes).toEqual([expect.stringContaining("10.1.0.77: no host has")]);
    expect(journeys[1].hops[0].timeNs).toBeLessThan(10 * MS);
  });

  test("is segmented inside VXLAN", () => {
    const { client, server, nic, got } = site();
    client.addVxlan("vx0", { vni: 7, remote: ENDS.dst, address: "10.7.0.1/24", mac: "02:00:00:00:07:01" });
    server.addVxlan("vx0", { vni: 7, remote: ENDS.src, address: "10.7.0.2/24", mac: "02:00:00:00:07:02" });
    nic.replay(recording("vxlan.pcap"));
    expect(got.data).toBe(UPLOAD);
    expect(site().nic.replay(recording("vxlan.pcap"))[0]).toBeDropped({ reason: "NO_SOCKET", vni: 7 });
  });

  test("enters the VLAN device of its tag", () => {
    const machines = { a: { lan: "10.2.0.1" }, b: { lan: ENDS.dst } };
    const lab = createLab({ topology: { segments: { lan: { subnet: "10.2.0.0/24" } }, machines } });
    for (const [name, address] of [
      ["a", ENDS.src],
      ["b", "10.1.0.1"],
    ])
      lab.shell(
        name,
        `ip link add link eth0 name v5 type vlan id 5; ip link set v5 up; ip addr add ${address}/24 dev v5`,
      );
    const got = serve(lab.at("b"));
    expect(lab.at("b/host/eth0").replay(recording("vlan.pcap"))[0].hops[0].interfaces).toEqual(["v5"]);
    expect(got.data).toBe(UPLOAD);
  });

  test.each([
    ["IP", 24],
    ["TCP", 50],
  ])("keeps a damaged %s checksum in large and rewritten packets", (_, off) => {
    const file = readCapture(recording("sender.pcap"));
    for (const { bytes } of file.frames) if (bytes.length > 1514) bytes[off] ^= 1;
    const { client, nic, got } = site();
    client.interface("eth0").addAddress("10.1.0.3/24");
    const journeys = nic.replay(writePcap(file), { rewrite: { [ENDS.src]: "10.1.0.3" } });
    expect(journeys[1]).toArriveAt("server");
    expect(journeys[2]).toBeDropped();
    expect(got.data).toBe("");
  });

  test("is rejected if its frames or its file are cut", () => {
    const { nic } = site();
    expect(() => nic.replay(recording("short.pcap"))).toThrow(
      /frame \d+ is truncated to 96 of \d+ bytes; capture with -s 0/,
    );
    expect(() => nic.replay(recording("sender.pcap").subarray(0, 5000))).toThrow(CaptureError);
    expect(nic.counters().rxPackets).toBe(0);
  });
});

test("a burst waits for the server's window, but only once for a closed one", () => {
  const data = Array.from({ length: 5 }, (_, i) =>
    tcp({ dport: 80, flags: "A", seq: 1 + i * 60_000, ack: 1 }, "x".repeat(60_000)),
  );
  const file = fileOf(...[tcp({ dport: 80, mss: 1460 }), ...data].map((segment) => ip(ENDS, segment)));
  const { nic, got } = site({ bitsPerSecond: 1e7, queueBytes: 100_000 });
  nic.replay(file);
  expect(got.data.length).toBe(300_000);

  const { net, router, server } = routed();
  server.listenTcp(80);
  router.interface("eth0").replay(file);
  expect(net.nowNs).toBeLessThan(3000 * MS);
});

test("the server's fragments and ICMP errors are left out", () => {
  const { server, nic } = site();
  const socket = server.openUdp({ port: 7 });
  const journeys = nic.replay(recording("udp.pcap"));
  expect(journeys.map(({ hops }) => hops[0].before.src)).toEqual(Array(4).fill(ENDS.src));
  expect(text(socket.receive()?.data)).toBe(UPLOAD.slice(0, 3000));
  expect(journeys[3]).toBeDropped({ reason: "NO_SOCKET" });
});

/** 0x1fd8 is the sum of this datagram's pseudo-header. */
const UDP_GSO = ip(ENDS, udp({ dport: 7, checksum: 0x1fd8 }, "x".repeat(3000)));

test.each([
  [
    "IPv6 packets are left out",
    [ip(ENDS, udp({ dport: 7 })), ip6({ src: "fd00::1", dst: "fd00::2" }, udp({ dport: 7 }))],
  ],
  ["frame 1: it exceeds the MTU", [UDP_GSO, UDP_GSO]],
  ["frame 1: it exceeds the MTU", [ip(ENDS, udp({ dport: 6081 }, "x".repeat(1473)))]],
  ["frame 1: the sender of this SYN-ACK", [ip(ENDS, tcp({ dport: 7, flags: "SA" }))]],
])("one note says: %s", (note, packets) => {
  const { net, nic } = site();
  nic.replay(fileOf(...packets));
  expect(net.notes).toEqual([expect.stringContaining(note)]);
});

test.each([
  ["has no frames", []],
  ["have the same address", [{ src: "127.0.0.1", dst: "127.0.0.1" }]],
  ["from loopback addresses", [{ src: "127.0.0.1", dst: "127.0.0.53" }]],
  ["from this namespace", [{ ...ENDS, src: "10.1.0.1" }]],
])("a replay that sends nothing says why: %s", (reason, ends) => {
  const { net, nic } = site();
  const journeys = nic.replay(fileOf(...ends.map((one) => ip(one, udp({ dport: 7 })))));
  expect(journeys).toEqual([]);
  expect(net.notes).toEqual([expect.stringContaining(reason)]);
});

test("a key of `rewrite` that matches nothing gets a note", () => {
  const { net, nic } = site();
  const rewrite = { "10.9.9.9": ENDS.src, [ENDS.dst]: "10.2.0.1" };
  nic.replay(fileOf(ip(ENDS, udp({ dport: 7 }))), { rewrite });
  expect(net.notes).toEqual([expect.stringContaining("has the address 10.9.9.9")]);
});

test.each([
  [{ length: 0, checksum: 0 }, 3000],
  [{ length: 0 }, 3000],
  [{ checksum: 0 }, 3000],
  [{ length: 0, checksum: 1 }, 0],
])("a large send with %o delivers %i bytes", (fields, bytes) => {
  // 0x140d is the sum of the pseudo-header without the length.
  const data = tcp({ dport: 80, flags: "A", seq: 1, ack: 1, checksum: 0x140d }, "x".repeat(3000));
  const { nic, got } = site();
  nic.replay(fileOf(ip(ENDS, tcp({ dport: 80 })), ip({ ...ENDS, ...fields }, data)));
  expect(got.data.length).toBe(bytes);
});

test("a checksum inside Geneve is finished", () => {
  const geneve = (fields: { checksum?: number }) =>
    Uint8Array.of(0, 0, 8, 0, 0, 0, 7, 0, ...encode(ip(ENDS, tcp({ dport: 80, ...fields }))));
  const file = fileOf(ip(ENDS, udp({ dport: 6081, checksum: 0 }, geneve({ checksum: 0x1421 }))));
  expect(site().nic.replay(file)[0]).toPassThrough("router", { payload: geneve({}) });
});

test("IP-in-IP is cut into exact segments, and no buffer leaks", () => {
  const packet = (id: number, seq: number, data: string) =>
    ip({ ...ENDS, id }, ip({ ...ENDS, id }, tcp({ dport: 80, flags: "A", seq }, data)));
  const [whole] = recordedPackets(readCapture(fileOf(packet(1, 0, "abcde"))), undefined, () => {});
  const pool = new SkbPool();
  expect(segmentsOf(whole, 63, pool)).toEqual([encode(packet(1, 0, "abc")), encode(packet(2, 3, "de"))]);
  expect(pool.outstanding).toBe(0);
});

test("SACK blocks move with the acknowledgement, up to the last byte sent", () => {
  const options = Uint8Array.of(1, 1, 5, 10, 0, 0, 0, 11, 0, 0, 0, 21);
  const header = { dport: 80, flags: "A", seq: 1 };
  const segments = [tcp({ dport: 80 }), tcp({ ...header, ack: 1 }), tcp({ ...header, ack: 2, options })];
  const { router, server } = routed();
  server.listenTcp(80).onConnection((socket) => socket.send(new Uint8Array(15)));
  const [syn, , ack] = router.interface("eth0").replay(fileOf(...segments.map((one) => ip(ENDS, one))));
  const edges = viewOf(findLayer(packetAt(ack, "server"), "tcp")!.options!);
  const { seq } = syn.replies[0].packet.tcp!;
  expect([edges.getUint32(4) - seq, edges.getUint32(8) - seq]).toEqual([11, 16]);
});
