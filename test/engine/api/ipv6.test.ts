import { expect, test } from "vitest";
import { networkView } from "../../../src/engine/api/network.ts";
import { createNetwork, decode, encode, icmp6, ip6, SEC, tcp, udp } from "../../../src/engine/index.ts";
import { routedPair } from "../ipv6/static-network.ts";

const [src, dst] = ["2001:db8:1::2", "2001:db8:2::2"];

test.each([icmp6({ seq: 3 }), udp({ dport: 53 }), tcp({ dport: 80 })])(
  "$layer over IPv6 survives decoding",
  (inner) => {
    const packet = ip6({ src, dst, tos: 0xb8, flowLabel: 0xabcde, ttl: 9 }, inner);
    const bytes = encode(packet);
    expect(decode(bytes, "ip6")).toMatchObject(packet);
    expect(encode(decode(bytes, "ip6"))).toEqual(bytes);
    expect(() => decode(bytes, "ip")).toThrow("IPv4 header");
  },
);

test("crafted packets and sockets cross an IPv6 router", () => {
  const net = networkView(routedPair().network);
  const [a, b] = [net.at("a"), net.at("b")];
  const server = b.openUdp({ address: "::", port: 53 });
  expect(JSON.stringify(a.send(ip6({ dst }, udp({ dport: 53 }, "x"))))).toContain('"family":"ipv6"');
  expect(server.receive()).toMatchObject({ address: src, port: 40000 });
  const listener = b.listenTcp(80, { address: dst });
  a.connectTcp(dst, 80);
  net.wait(SEC);
  expect(listener.accept()?.remote.address).toBe(src);
});

test("IPv6 needs the option, and the error names it", () => {
  const open = (ipv6: boolean) => createNetwork({ ipv6 }).addHost("a").openUdp({ address: "::", port: 7 });
  expect(open(true).port).toBe(7);
  expect(() => open(false)).toThrow("`ipv6: true`");
});

test("interfaces, routes and rules accept IPv6", () => {
  const net = createNetwork({ ipv6: true });
  const [a, b, lan] = [net.addHost("a"), net.addHost("b"), net.addSegment("lan")];
  const near = a.connect(lan, `${src}/64`);
  const far = b.connect(lan, "2001:db8:1::1/64");
  far.addAddress(`${dst}/128`);
  near.addNeighbour("2001:db8:1::7", far.mac);
  a.addRoute("default", { via: "2001:db8:1::7", table: 7 });
  a.addRoutingRule({ to: "2001:db8:2::/64", table: 7 });
  const server = b.openUdp({ address: dst, port: 53 });
  a.send(ip6({ dst }, udp({ dport: 53 }, "x")));
  expect(server.receive()?.address).toBe(src);
  a.deleteRoute("::/0", { table: 7 });
  far.deleteAddress(`${dst}/128`);
  expect(far.addresses).toEqual(["2001:db8:1::1/64", expect.stringMatching(/^fe80::/)]);
  expect(() => a.addRoute("10.0.0.0/8", { via: dst })).toThrow("one family");
  expect(() =>
    createNetwork()
      .addHost("a")
      .addBridge("br0", { address: `${src}/64` }),
  ).toThrow("`ipv6: true`");
});

test("a VXLAN device takes its underlay's family from its addresses", () => {
  const net = networkView(routedPair().network);
  const [a, b] = [net.at("a"), net.at("b")];
  const near = a.addVxlan("vx", { vni: 1, local: "::", address: "10.6.0.1/24" });
  near.addFdb("00:00:00:00:00:00", dst);
  b.addVxlan("vx", { vni: 1, remote: src, address: "10.6.0.2/24" });
  const listener = b.listenTcp(80);
  a.connectTcp("10.6.0.2", 80);
  net.wait(SEC);
  expect([near.mtu, listener.accept()?.remote.address]).toEqual([1430, "10.6.0.1"]);
});
