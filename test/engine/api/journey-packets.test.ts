import { expect, test } from "vitest";
import {
  createLab,
  decode,
  encode,
  findLayer,
  formatJourney,
  icmp,
  ip,
  ip6,
  packetAt,
  pcapngOf,
  tcp,
  udp,
} from "../../../src/index.ts";
import { readCapture } from "../../../src/pcap.ts";
import "../../../src/vitest.ts";
import { routed } from "./router.ts";

const dst = "10.2.0.2";

function clamped() {
  const { client, router, server } = routed();
  server.listenTcp(80);
  router.iptables.run("-t mangle -A FORWARD -p tcp --syn -j TCPMSS --set-mss 1360");
  router.iptables.run("-t nat -A POSTROUTING -o eth1 -j MASQUERADE");
  return { client, journey: client.send(ip({ dst }, tcp({ dport: 80, mss: 1460 }))) };
}

test("a journey has the packet of each place", () => {
  const { client, journey } = clamped();
  const mssAt = (place: string) => findLayer(packetAt(journey, place), "tcp")?.mss;
  expect(["client", "router", "server"].map(mssAt)).toEqual([1460, 1360, 1360]);
  expect(journey).toArriveAt("server", { mss: 1360, df: false, length: 44, payload: "" });
  expect(journey.replies[0]).toArriveAt("client", { flags: "AS", ack: 1 });
  expect(() => expect(journey).toArriveAt("server", { mss: 1460 })).toThrow(
    'with {"mss":1460}, found {"mss":1360}',
  );
  const options = Uint8Array.of(4, 2, 2, 4, 5, 180);
  expect(client.send(ip({ dst }, tcp({ sport: 1, dport: 80, options })))).toArriveAt("server", { mss: 1360 });
});

test.each([udp({ dport: 53 }, "hi"), tcp({ dport: 80 }, "hi"), icmp({}, "hi")])(
  "$layer arrives with the changes after its last frame, also from the flow cache",
  (transport) => {
    const { net, client, server } = routed();
    server.openUdp({ port: 53 });
    server.listenTcp(80);
    server.iptables.run("-t mangle -A INPUT -j DSCP --set-dscp 46");
    const capture = net.startCapture();
    const sent = Array.from({ length: 6 }, () => client.send(ip({ dst }, transport)));
    for (const journey of [...sent, ...capture.journeys()]) {
      expect(journey).toPassThrough("router", { tos: 0 });
      expect(journey).toPassThrough("server", { tos: 184, payload: "hi" });
      expect(journey).not.toPassThrough("server", { payload: "ho" });
    }
  },
);

test.each([
  ["client", "OUTPUT"],
  ["router", "FORWARD"],
])("a drop at the %s has the mangled packet", (at, chain) => {
  const { net, client } = routed();
  net.at(at).iptables.run(`-t mangle -A ${chain} -j TOS --set-tos 16`);
  net.at(at).iptables.run(`-A ${chain} -j DROP`);
  const payload = "x".repeat(500);
  const journey = client.send(ip({ dst }, udp({ dport: 53 }, payload)));
  expect(journey).toBeDropped({ at, tos: 16, payload });
  expect(() => packetAt(journey, "server")).toThrow("did not reach server; its path is client");
});

test.each([
  ["0402020405b40101", 1460],
  ["01010101020405b4", 1460],
  ["020405b4020405b4", 1460],
  ["020405b401020405b4000000", 1460],
  ["fe06020405b40101", undefined],
  ["0002020405b40101", undefined],
  ["fe01020405b40101", undefined],
])("the TCP options %s have the MSS %s, and encode as they were", (hex, mss) => {
  const bytes = encode(ip({ src: dst, dst }, tcp({ dport: 80, options: Buffer.from(hex, "hex") })));
  expect(findLayer(decode(bytes, "ip"), "tcp")?.mss).toBe(mss);
  expect(encode(decode(bytes, "ip"))).toEqual(bytes);
});

test("a pending packet stays as it was at the time limit", () => {
  const { net, client, router } = routed();
  router.iptables.run("-t nat -A POSTROUTING -j MASQUERADE");
  const journey = client.send(ip({ dst: "10.2.0.99" }, icmp()), { timeoutNs: 1e7 });
  const before = formatJourney(journey);
  net.wait("5s");
  expect(packetAt(journey, "router").src).toBe("10.2.0.1");
  expect(formatJourney(journey)).toBe(before);
  expect(before).toContain("fate: pending at router: ");
});

test("fragments are reassembled at the receiver", () => {
  const { client, server } = routed();
  server.openUdp({ port: 53 });
  const payload = "x".repeat(4000);
  const journey = client.send(ip({ dst }, udp({ dport: 53 }, payload)));
  expect(journey).toPassThrough("router", { mf: true, offset: 0, length: 1500 });
  expect(journey).toArriveAt("server", { mf: false, payload });
});

test("IPv6 has its own fields", () => {
  const { client, router } = routed({}, { ipv6: true });
  client.interface("eth0").addAddress("fd00::1/64");
  router.interface("eth0").addAddress("fd00::2/64");
  const packet = ip6({ src: "fd00::1", dst: "fd00::2", flowLabel: 7 }, udp({ dport: 53 }, "hi"));
  const journey = client.send(packet);
  expect(journey).toBeDropped({ flowLabel: 7 });
  expect(encode(packetAt(journey, "router"))).toEqual(encode(packet));
  const payload = "x".repeat(3000);
  expect(client.send(ip6({ dst: "fd00::2" }, udp({ dport: 53 }, payload)))).toPassThrough("client", {
    payload,
  });
});

test("IPsec does not hide the packet", () => {
  const machines = { a: { lan: "10.2.0.1" }, b: { lan: dst } };
  const lab = createLab({ topology: { segments: { lan: { subnet: "10.2.0.0/24" } }, machines } });
  const ends = `src 10.2.0.1 dst ${dst}`;
  for (const name of ["a", "b"])
    lab.shell(
      name,
      `ip xfrm state add ${ends} proto esp spi 9 aead 'rfc4106(gcm(aes))' 0x${"1".repeat(40)} 128`,
    );
  lab.shell("a", `ip xfrm policy add ${ends} dir out tmpl ${ends} proto esp`);
  lab.at("b").openUdp({ port: 53 });
  for (const digit of "123456") {
    const payload = digit.repeat(1000);
    const journey = lab.at("a").send(ip({ dst }, udp({ dport: 53 }, payload)));
    expect(formatJourney(journey)).toContain("ESP");
    for (const place of ["a", "b"]) expect(journey).toPassThrough(place, { payload });
  }
});

test("the pcapng file has the packet and its reply, with comments", () => {
  const { journey } = clamped();
  const { frames } = readCapture(pcapngOf(journey));
  expect(frames.map(({ packetId }) => packetId).join()).toBe("1,1,1,1,2,2,2,2");
  expect(frames[1].comment).toContain("TCPMSS");
  expect(readCapture(pcapngOf(journey.replies[0])).frames).toHaveLength(4);
});

test("a send taps only the interfaces that it meets, and its file still names every machine", () => {
  const { net, client, router, server } = routed();
  for (let i = 0; i < 20; i++)
    router.addVeth(`v${i}`, { peer: { netns: router.addNamespace(`idle${i}`), name: "eth0" } });
  net.addHost("bystander").connect(net.addSegment("other"), "10.9.0.2/24");
  server.listenTcp(80);
  const journey = client.send(ip({ dst }, tcp({ dport: 80 })));
  expect(journey).not.toPassThrough("router/idle7");
  const file = pcapngOf(journey);
  expect(readCapture(file).interfaces.map(({ name }) => name)).toEqual([
    "client/host/eth0",
    "router/host/eth0",
    "router/host/eth1",
    "server/host/eth0",
  ]);
  expect(Buffer.from(file).includes("bystander")).toBe(true);
});

test("a journey prints as in `trace`", () => {
  const text = formatJourney(clamped().journey);
  expect(text).toContain("MASQUERADE 10.1.0.2 -> 10.2.0.1");
  expect(text).toMatchInlineSnapshot(`
    "client 10.1.0.2:40000 -> 10.2.0.2:80  SYN
      client  route via 10.1.0.1 dev eth0
      router  MSS 1460 -> 1360, MASQUERADE 10.1.0.2 -> 10.2.0.1 (POSTROUTING 1)
      server  arrived
      fate: arrived at server
    server 10.2.0.2:80 -> 10.2.0.1:40000  SYN ACK
      server  route dev eth0
      router  undo MASQUERADE 10.2.0.1 -> 10.1.0.2, ttl 63
      client  arrived
      fate: arrived at client"
  `);
});

test("a journey from JSON has its steps, but no packets", () => {
  const stored = JSON.parse(JSON.stringify(clamped().journey));
  expect(formatJourney(stored)).toContain("  router  MSS 1460 -> 1360, MASQUERADE 10.1.0.2 -> 10.2.0.1\n");
  expect(stored).toArriveAt("server", { dport: 80 });
  expect(() => expect(stored).not.toArriveAt("server", { mss: 1 })).toThrow("has no packets");
  expect(() => pcapngOf(stored)).toThrow("has no packets");
});
