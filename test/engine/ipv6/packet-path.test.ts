/** Compares the frames and counters of an IPv6 router with those of Linux 6.18 (record-packet-path.py). */
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { NO_METRICS, RTN_BLACKHOLE, RTN_PROHIBIT, RTN_UNREACHABLE } from "../../../src/engine/core/dst.ts";
import type { Skb } from "../../../src/engine/core/skb.ts";
import { nicPlug, nicReceive } from "../../../src/engine/drivers/nic.ts";
import { ipv6Of } from "../../../src/engine/ipv6/ipv6-net.ts";
import { Recorder } from "../../../src/engine/pcap/recorder.ts";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { UdpSock } from "../../../src/engine/socket/udp-sock.ts";
import { tcpBind, tcpListen, tcpNewSock } from "../../../src/engine/tcp/tcp.ts";
import { conversations } from "../../../src/engine/trace/conversations.ts";
import { journeyOf, journeysOf } from "../../../src/engine/trace/journey-of.ts";
import { packetPaths } from "../../../src/engine/trace/packet-paths.ts";
import { snmp6Rows } from "../../../src/userland/net/snmp-files.ts";
import { SysError } from "../../../src/util/errors.ts";
import { Prng } from "../../../src/util/prng.ts";
import { addLink, ip6, newNetwork, route } from "./static-network.ts";

const CASES: { name: string; received: string[]; sent: string[]; counters: Record<string, number> }[] =
  JSON.parse(gunzipSync(readFileSync(new URL("packet-path.json.gz", import.meta.url))).toString());

function router(forwards: boolean) {
  const network = newNetwork();
  const ns = network.addKernel("r").initNs;
  const sent: string[] = [];
  const transmit = (skb: Skb) => {
    sent.push(Buffer.from(skb.bytes.subarray(skb.data, skb.tail)).toString("hex"));
    skb.consume();
  };
  const [eth1, eth2] = [1, 2].map((link) =>
    addLink(ns, link, 1, (dev) => nicPlug(dev, { transmit, release() {} })),
  );
  ipv6Of(ns).confAll.forwarding = Number(forwards);
  route(ns, "2001:db8:3::/64", {
    dev: eth2,
    gateway: ip6("2001:db8:2::2"),
    metrics: { ...NO_METRICS, mtu: 1300 },
  });
  for (const type of [RTN_BLACKHOLE, RTN_UNREACHABLE, RTN_PROHIBIT])
    route(ns, `2001:db8:${type}::/64`, { type });
  const [server, listener] = [new UdpSock(ns), tcpNewSock(ns)];
  server.dualStack = listener.dualStack = true;
  server.replySource = "called";
  server.bind(0, 7);
  tcpBind(listener, 0, 80);
  tcpListen(listener, 9);
  const receive = (frame: Uint8Array) => {
    const skb = network.pool.alloc(frame.length);
    skb.bytes.set(frame, skb.put(frame.length));
    nicReceive(eth1, skb);
    const datagram = server.receive();
    try {
      if (datagram !== null) server.reply(datagram.data, datagram);
    } catch (error) {
      expect(error).toBeInstanceOf(SysError);
    }
  };
  return { network, ns, sent, receive };
}

/** Hides the random fields of the router's own packets: a non-zero flow label, the fragment ID and the ISN. */
function masked(hex: string) {
  const frame = Buffer.from(hex, "hex");
  if (frame[21] !== 64) return hex;
  const flow = frame.readInt32BE(14);
  if ((flow & 0xfffff) !== 0) frame.writeInt32BE(flow | 0xfffff, 14);
  if (frame[20] === 44) frame.fill(0, 58, 62);
  if (frame[20] === 6 && frame[67] === 0x12) frame.fill(0, 58, 62).fill(0, 70, 72);
  return frame.toString("hex");
}

test.each(CASES)("$name", ({ name, received, sent, counters }) => {
  const r = router(!name.startsWith("host"));
  for (const hex of received) r.receive(Buffer.from(hex, "hex"));
  expect(r.sent.map(masked)).toEqual(sent.map(masked));
  const ours = snmp6Rows(r.ns).flatMap(({ table, entries }) =>
    entries.map(([key, value]) => [table + key, value] as const),
  );
  // Linux has moved these counters since 6.1.
  const stable = (all: (readonly [string, number])[]) =>
    Object.fromEntries(all.filter(([key, value]) => value > 0 && !/Ip6Out(Transmits|Octets|Forw)/.test(key)));
  expect(stable(ours)).toEqual(stable(Object.entries(counters)));
  expect(r.network.pool.outstanding).toBe(0);
});

test("a lone first fragment is reported after a minute", () => {
  const { network, sent, receive } = router(true);
  receive(Buffer.from(CASES.find(({ name }) => name === "duplicate fragment")!.received[0], "hex"));
  network.wait(59 * SEC);
  expect(sent).toEqual([]);
  network.wait(9 * SEC);
  expect(sent.map((hex) => hex.slice(108, 112))).toEqual(["0301"]);
});

test("an extension header is not modelled", () => {
  const { network, receive } = router(true);
  receive(Buffer.from(CASES[0].received[0], "hex").fill(60, 20, 21));
  expect(network.notes.omissions().some(({ isOpaque }) => isOpaque)).toBe(true);
});

test("damaged frames neither throw nor leak, in the kernel or in its traces", () => {
  const { network, ns, receive } = router(true);
  const recorder = new Recorder(network.sim, { traces: true });
  for (const dev of ns.devices()) recorder.attach(dev, "r", "host");
  const prng = new Prng(1, "damage");
  const frames = CASES.flatMap(({ received }) => received);
  for (let i = 0; i < 4000; i++) {
    const frame = Buffer.from(frames[i % frames.length], "hex");
    for (let n = prng.below(3); n > 0; n--)
      frame[14 + prng.below(56)] = [0, 44, 58, 255, prng.below(256)][prng.below(5)];
    receive(prng.below(4) === 0 ? frame.subarray(0, 14 + prng.below(100)) : frame);
  }
  network.wait(200 * SEC);
  expect(network.pool.outstanding).toBe(0);
  expect(
    conversations(packetPaths(recorder, true)).flatMap((one) =>
      journeysOf(one, (path) => journeyOf(path, new Set())),
    ).length,
  ).toBeGreaterThan(2000);
});
