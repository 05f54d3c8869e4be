import { describe, expect, test } from "vitest";
import {
  createNetwork,
  encode,
  ethernet,
  ip,
  MS,
  SEC,
  tcp,
  UsageError,
  udp,
} from "../../../src/engine/index.ts";
import { readCapture, writePcap, writePcapng } from "../../../src/pcap.ts";
import "../../../src/vitest.ts";
import { routed, text } from "./router.ts";

describe("sockets", () => {
  test("a datagram is fragmented at the MTU of its route", () => {
    const { net, client, server } = routed();
    client.addRoute("10.2.0.2/32", { via: "10.1.0.1", mtu: 600 });
    server.openUdp({ port: 7 });
    client.openUdp().send("x".repeat(1000), { address: "10.2.0.2", port: 7 });
    net.wait(10 * MS);
    expect(client.counters().IpFragCreates).toBe(2);
  });

  test("a UDP handler answers while time advances, and ICMP errors reach a connected socket", () => {
    const { net, client, server } = routed();
    const echo = server.openUdp({ port: 7 });
    echo.onDatagram((datagram) => echo.send(datagram.data, datagram));
    const socket = client.openUdp();
    socket.connect("10.2.0.2", 7);
    socket.send("hello");
    net.wait(10 * MS);
    expect(socket.receive()).toEqual({
      data: new TextEncoder().encode("hello"),
      address: "10.2.0.2",
      port: 7,
    });
    echo.close();
    socket.send("again");
    net.wait(10 * MS);
    expect(() => socket.receive()).toThrow(expect.objectContaining({ code: "ECONNREFUSED" }));
  });

  test("TCP carries a megabyte over a lossy link", () => {
    const { net, client, server } = routed({ loss: 0.02 });
    const data = Uint8Array.from({ length: 1 << 20 }, (_, i) => i % 251);
    const chunks: Uint8Array[] = [];
    server.listenTcp(80).onConnection((socket) => socket.onData((chunk) => chunks.push(chunk)));
    const socket = client.connectTcp("10.2.0.2", 80);
    expect(socket.state).toBe("SYN_SENT");
    for (let sent = 0; sent < data.length; net.wait(MS)) sent += socket.send(data.subarray(sent));
    socket.shutdown();
    net.wait(30 * SEC);
    expect(Buffer.concat(chunks).equals(data)).toBe(true);
    expect(chunks.at(-1)).toHaveLength(0);
    expect(net.drops().CABLE_LOSS).toBeGreaterThan(0);
  });

  test("a handler cannot advance time", () => {
    const { net, client, server } = routed();
    server.openUdp({ port: 7 }).onDatagram(() => net.wait(MS));
    client.openUdp().send("x", { address: "10.2.0.2", port: 7 });
    expect(() => net.wait(SEC)).toThrow("wait: a socket handler cannot advance virtual time");
  });
});

describe("tables", () => {
  test("conntrack shows a translation, and the entry expires", () => {
    const { net, client, router } = routed();
    router.iptables.append("POSTROUTING", "-t nat -j MASQUERADE");
    client.send(ip({ dst: "10.2.0.2" }, udp({ sport: 5, dport: 53 })));
    expect(router.conntrack({ dport: 54 })).toEqual([]);
    expect(router.conntrack({ protocol: "udp", src: "10.1.0.2" })).toMatchObject([
      { reply: { src: "10.2.0.2", dst: "10.2.0.1", sport: 53, dport: 5 }, expiresSec: 29 },
    ]);
    net.wait(31 * SEC);
    expect(router.conntrack()).toEqual([]);
  });

  test("IPVS balances by weight and lists its connections", () => {
    const { client, router, server } = routed();
    server.listenTcp(81);
    server.listenTcp(82);
    const service = router.ipvs.addService({
      protocol: "tcp",
      address: "10.1.0.1",
      port: 80,
      scheduler: "wrr",
    });
    service.addDestination("10.2.0.2", { port: 81 });
    service.addDestination("10.2.0.2", { port: 82 });
    router.ipvs
      .service({ protocol: "tcp", address: "10.1.0.1", port: 80 })
      .addDestination("10.2.0.2", { port: 82, weight: 2 });
    const journeys = [1, 2, 3].map((sport) =>
      client.send(ip({ dst: "10.1.0.1" }, tcp({ sport, dport: 80 }))),
    );
    expect(journeys.map(({ hops }) => hops[1].after.dport).sort()).toEqual([81, 82, 82]);
    expect(journeys[0].hops[1].decisions).toContainEqual(
      expect.objectContaining({ kind: "ipvs", from: "10.1.0.1:80" }),
    );
    expect(router.ipvs.connections()).toHaveLength(3);
    expect(router.ipvs.services()).toMatchObject([
      { port: 80, scheduler: "wrr", destinations: [{ weight: 2 }, { weight: 1 }] },
    ]);
  });

  test("iptables accepts quoted arguments and lists rules with counters", () => {
    const { client, router } = routed();
    router.iptables.run("iptables -N LOGGED");
    router.iptables.append("FORWARD", "-j LOGGED");
    router.iptables.insert("FORWARD", '-p udp -m comment --comment "two words"');
    client.send(ip({ dst: "10.2.0.2" }, udp({ dport: 1 })));
    expect(router.iptables.rules()[0]).toEqual({
      chain: "FORWARD",
      rule: 1,
      spec: '-A FORWARD -p udp -m comment --comment "two words"',
      packets: 1,
      bytes: 28,
    });
    router.iptables.delete("FORWARD", "-j LOGGED");
    expect(router.iptables.run("-S FORWARD")).not.toContain("LOGGED");
  });

  test("a routing rule selects a table by firewall mark", () => {
    const { client, router } = routed();
    router.iptables.append("PREROUTING", "-t mangle -p udp -j MARK --set-mark 7");
    router.addRoutingRule({ fwmark: 7, table: 100 });
    router.addRoute("default", { via: "10.2.0.2", table: 100 });
    expect(client.send(ip({ dst: "8.8.8.8" }, udp({ dport: 53 })))).toPassThrough("server");
    expect(client.send(ip({ dst: "8.8.8.8" }, tcp({ dport: 53 })))).toBeDropped({
      at: "router",
      reason: "IP_NOROUTE",
    });
  });
});

describe("transmit", () => {
  test.each([true, false])("delivers every frame and counts it everywhere (flow cache: %s)", (flowCache) => {
    const { client, router, server } = routed({}, { flowCache });
    router.iptables.append("FORWARD", "-p udp -j ACCEPT");
    const sink = server.countUdp(9);
    const frame = (sport: number) =>
      encode(
        ethernet(
          { dst: router.interface("eth0").mac },
          ip({ src: "10.1.0.2", dst: "10.2.0.2" }, udp({ sport, dport: 9 }, "abc")),
        ),
      );
    client.interface("eth0").transmit([frame(1), frame(2)], { count: 5001 });
    expect([sink.packets, sink.bytes]).toEqual([5001, 15_003]);
    expect(router.iptables.rules()[0].packets).toBe(5001);
    expect(router.interface("eth0").counters().rxPackets).toBe(5001);
    expect(server.counters()["UdpInDatagrams"]).toBe(5001);
  });

  test("keeps neighbours and connections alive for minutes, as it does without the flow cache", () => {
    const [cached, plain] = [true, false].map((flowCache) => {
      const { client, router, server } = routed({}, { flowCache });
      router.iptables.append("POSTROUTING", "-t nat -j MASQUERADE");
      const sink = server.countUdp(9);
      const packet = ip({ src: "10.1.0.2", dst: "10.2.0.2" }, udp({ dport: 9 }, "abc"));
      const frame = encode(ethernet({ dst: router.interface("eth0").mac }, packet));
      client.interface("eth0").transmit([frame], { count: 4000, burst: 8, gapNs: SEC });
      expect(sink.packets).toBe(4000);
      return [router.conntrack(), router.counters(), router.interface("eth1").counters()];
    });
    expect(cached).toEqual(plain);
  });
});

describe("captures", () => {
  function captured(seed: number) {
    const { net, client } = routed({}, { seed });
    const capture = net.startCapture();
    client.connectTcp("10.2.0.2", 80);
    net.wait(SEC);
    return capture;
  }

  test("are equal for equal seeds", () => {
    expect(captured(1).pcapng()).toEqual(captured(1).pcapng());
    expect(captured(1).pcapng()).not.toEqual(captured(2).pcapng());
  });

  test("give the journeys of what sockets sent", () => {
    expect(captured(1).journeys()).toMatchObject([
      { fate: { reason: "NO_SOCKET" }, replies: [{ packet: { tcp: { flags: "RA" } } }] },
    ]);
  });

  test("can be read and written again in both formats", () => {
    const capture = captured(1);
    const pcap = capture.pcap("client/host/eth0");
    expect(writePcap(readCapture(pcap))).toEqual(pcap);
    const file = readCapture(capture.pcapng());
    expect(readCapture(writePcapng(file))).toEqual(file);
    expect(text(readCapture(writePcap({ frames: [{ bytes: Uint8Array.of(65) }] })).frames[0].bytes)).toBe(
      "A",
    );
  });
});

describe("a wrong argument", () => {
  type World = ReturnType<typeof routed>;
  const cases: [(world: World) => unknown, string][] = [
    [() => createNetwork({ seed: -1 }), "createNetwork: seed: expected an integer of 0 or more, found -1"],
    [({ net }) => net.addHost("client"), "addHost: name: `client` already exists"],
    [
      ({ net }) => net.addSegment("x", { latency: "1ms" } as never),
      "unknown option `latency`; did you mean `latencyNs`?",
    ],
    [({ net }) => net.at("clent"), "clent: no such machine; did you mean `client`?"],
    [({ net }) => net.at("client/host/wlan7"), "no such interface; available: lo, eth0"],
    [
      ({ client, wan }) => client.connect(wan, "10.2.0.3"),
      'connect: address: expected an address with a prefix length, such as "10.0.0.1/24", found "10.2.0.3"',
    ],
    [
      ({ client, server }) => client.addVeth("a", { peer: { name: "b", netns: server } }),
      "addVeth: peer: netns: expected a namespace of client",
    ],
    [
      ({ client }) => client.addRoute("10.9.0.0/16", { via: "10.8.0.1" }),
      "addRoute 10.9.0.0/16 in client/host: ",
    ],
    [({ client }) => client.sysctl("net.ipv4.ip_foward", 1), "did you mean `net.ipv4.ip_forward`?"],
    [
      ({ client }) => client.iptables.append("POSTROUTING", "-j MASQUERADE"),
      "the table is filter unless the rule has -t TABLE",
    ],
    [({ client }) => client.iptables.append("INPUT", "--dprot 1"), 'unknown option "--dprot"'],
    [
      ({ client }) => client.ipvs.addService({ fwmark: 1, scheduler: "random" }),
      'ipvs.addService: scheduler: expected one of "rr",',
    ],
    [({ client }) => client.send(tcp({ dport: 1 }) as never), "send: packet: expected the result of ip()"],
    [
      ({ client }) => client.interface("eth0").inject(new Uint8Array(60)),
      "inject: the frame has no complete IP or ARP header",
    ],
    [
      ({ client }) => client.interface("eth0").transmit([new Uint8Array(3)]),
      "transmit: frames[0]: expected an Ethernet frame",
    ],
  ];

  test.each(cases.map(([call, message]) => ({ call, message })))("$message", ({ call, message }) => {
    expect(() => call(routed())).toThrow(message);
    expect(() => call(routed())).toThrow(UsageError);
  });

  test("leaves no half-made interface behind", () => {
    const { client } = routed();
    expect(() => client.addVeth("a", { master: "nobridge", peer: { name: "b" } })).toThrow(
      "no such interface",
    );
    expect(client.interfaces().map(({ name }) => name)).toEqual(["lo", "eth0"]);
  });
});

test("onData reports the error that ended a stream", () => {
  const { net, client, server } = routed();
  server.listenTcp(80).onConnection((socket) => socket.close());
  const ends: Record<number, unknown> = {};
  for (const port of [80, 81])
    client.connectTcp("10.2.0.2", port).onData((data, error) => (ends[port] = [data.length, error?.code]));
  net.wait("30ms");
  expect(net.nowNs).toBe(30 * MS);
  expect(ends).toEqual({ 80: [0, undefined], 81: [0, "ECONNREFUSED"] });
});

test("a silent interface has an empty capture, and a misspelt one has none", () => {
  const capture = routed().net.startCapture();
  expect(readCapture(capture.pcap("server/host/eth0")).frames).toEqual([]);
  expect(() => capture.pcap("sever/host/eth0")).toThrow("did you mean `server/host/eth0`?");
});

test("a bridge port needs no address", () => {
  const { net, wan, server } = routed();
  const [bridge, far, back] = [net.addHost("bridge"), net.addHost("far"), net.addSegment("back")];
  bridge.addBridge("br0");
  for (const segment of [wan, back]) bridge.connect(segment).set({ master: "br0" });
  far.connect(back, "10.2.0.3/24");
  far.listenTcp(80);
  const socket = server.connectTcp("10.2.0.3", 80);
  net.wait("1s");
  expect(socket.state).toBe("ESTABLISHED");
  expect(bridge.interface("eth1").addresses).toEqual([]);
});
