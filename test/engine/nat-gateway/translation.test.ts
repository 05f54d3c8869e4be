import { describe, expect, test } from "vitest";
import { fragment, icmp, ip, type NatOptions, SEC, tcp, udp } from "../../../src/engine/index.ts";
import { A, B, decision, OTHER, outcome, PUBLIC, SERVER, SHARED, seen, site } from "./site.ts";

const KINDS = ["any", "address", "port"] as const;
const esp = (dst: string) => ip({ dst, protocol: 50 }, new Uint8Array(32));
const crosses = (journey: Parameters<typeof outcome>[0]) =>
  journey.fate.machine === "gw" ? outcome(journey) : journey.fate.machine;

describe.each(KINDS)("mapping: %s", (mapping) => {
  test.each(KINDS)("filtering: %s", (filtering) => {
    const { out, back } = site({ mapping, filtering });
    const first = out();
    const senders = [back(first), back(first, SERVER, 7009), back(first, OTHER, 7009)];
    expect(senders.map(outcome)).toEqual(
      [true, filtering !== "port", filtering === "any"].map((passes) => (passes ? "a" : "NAT_FILTERED")),
    );
    const ports = [first, out(5000, SERVER, 7001), out(5000, OTHER)].map((one) => seen(one).sport);
    expect(new Set(ports).size).toBe(KINDS.indexOf(mapping) + 1);
  });
});

test("a journey has the decision as data", () => {
  expect(decision(site("home").out())).toEqual({
    kind: "gateway",
    preset: "home",
    event: "mapped",
    timer: { key: "udp", timeoutNs: 30 * SEC },
    field: "src",
    from: "10.0.0.2:5000",
    to: "203.0.113.1:5000",
    step: { name: "SNAT", brief: "SNAT -> 203.0.113.1", text: "SNAT 10.0.0.2 -> 203.0.113.1" },
    text: "gateway new mapping, source 10.0.0.2:5000 -> 203.0.113.1:5000 (home: 30 s)",
  });
});

describe.each(["linux", "home"] as const)("%s", (like) => {
  test("keeps a port only if it is free", () => {
    const { b, out, back } = site(like);
    const [first, second] = [out(), out(5000, SERVER, 7000, b)];
    expect([seen(first).sport === 5000, seen(second).sport === 5000]).toEqual([true, false]);
    expect([back(first), back(second)].map(outcome)).toEqual(["a", "b"]);
  });

  test("forwards open ports and one-to-one addresses, and nothing else", () => {
    const { server, gw, b, out, send } = site({
      like,
      open: { "80/udp": `${A}:8080`, esp: A },
      public: { [B]: PUBLIC },
    });
    const to = (dst: string, dport: number) => send(server, ip({ dst }, udp({ dport })));
    expect(seen(to(SHARED, 80))).toMatchObject({ dst: A, dport: 8080 });
    expect(seen(to(PUBLIC, 80))).toMatchObject({ dst: B, dport: 80 });
    expect(seen(out(5000, SERVER, 7000, b))).toMatchObject({ src: PUBLIC, sport: 5000 });
    expect(crosses(send(server, esp(SHARED)))).toBe("a");
    expect([to(SHARED, 81), to(A, 80)].map(({ fate }) => fate.machine)).toEqual(["gw", "gw"]);
    gw.nat.set({ open: { "80/udp": "none", "81/udp": B } });
    expect([to(SHARED, 80), to(SHARED, 81)].map(({ fate }) => fate.machine)).toEqual(["gw", "b"]);
  });

  test("answers pings, and can open connections itself", () => {
    const { server, gw, send } = site(like);
    expect(outcome(send(server, ip({ dst: SHARED }, icmp())).replies[0])).toBe("server");
    expect(outcome(send(gw, ip({ dst: SERVER }, icmp())).replies[0])).toBe("gw");
  });
});

test("linux is iptables rules until a key changes its behaviour", () => {
  const { gw } = site("linux");
  expect(gw.iptables.rules("nat").map(({ spec }) => spec)).toEqual(["-A POSTROUTING -o eth1 -j MASQUERADE"]);
  gw.nat.set({ hairpin: true });
  expect(gw.iptables.rules("nat")).toEqual([]);
});

test.each([
  [{ like: "aws-sg" }, "NAT_NO_MAPPING"],
  [{ like: "gcp-firewall" }, "NAT_NO_MAPPING"],
  [{ like: "pfsense", mapping: "none" }, "a"],
] as const)("the firewall %j passes only replies and open ports", (options, atPrivateAddress) => {
  const { server, out, back, send } = site({
    ...options,
    open: { "80/udp": [A, B] },
    public: { [B]: PUBLIC },
  });
  const to = (dst: string, dport: number) => outcome(send(server, ip({ dst }, udp({ dport }))));
  expect(seen(out())).toMatchObject({ src: A, sport: 5000 });
  expect(outcome(back(out()))).toBe("a");
  expect([to(A, 80), to(PUBLIC, 80), to(A, 81), to(PUBLIC, 81)]).toEqual([
    atPrivateAddress,
    "b",
    "NAT_NO_MAPPING",
    "NAT_NO_MAPPING",
  ]);
});

test.each([
  "pfsense",
  "linux",
  "azure-nat",
  "azure-lb",
  "aws-nat",
  "gcp-nat",
  "aws-sg",
  "gcp-firewall",
] as const)("%s opens one port for two public hosts, at once or one by one", (like) => {
  const other = "203.0.113.77";
  const options = { like, filtering: "port", public: { [A]: other, [B]: PUBLIC } } as const;
  const { gw, server, send } = site({ ...options, open: { "80/udp": [A, B], "81/udp": A } });
  gw.nat.set({ open: { "81/udp": B } });
  const to = (dport: number) =>
    [other, PUBLIC].map((dst) => outcome(send(server, ip({ dst }, udp({ dport })))));
  expect([80, 81, 82].flatMap(to)).toEqual(["a", "b", "a", "b", "NAT_NO_MAPPING", "NAT_NO_MAPPING"]);
});

test("a port of the shared address leads to the latest host that has no address of its own", () => {
  const { gw, server, send } = site({ like: "home", open: { "80/udp": A } });
  const at = (sport: number) => outcome(send(server, ip({ dst: SHARED }, udp({ sport, dport: 80 }))));
  gw.nat.set({ open: { "80/udp": B } });
  expect(at(1)).toBe("b");
  gw.nat.set({ public: { [A]: PUBLIC }, open: { "80/udp": A } });
  expect(at(2)).toBe("b");
});

test.each([true, false])("hairpin: %s", (hairpin) => {
  const { net, a, b } = site({ like: "home", hairpin, open: { "80/tcp": `${B}:8080` } });
  const listener = b.listenTcp(8080);
  const client = a.connectTcp(SHARED, 80);
  net.wait(SEC / 2);
  expect(listener.accept()?.remote.address).toBe(hairpin ? SHARED : undefined);
  expect(client.state).toBe(hairpin ? "ESTABLISHED" : "SYN_SENT");
  expect(net.drops().NAT_HAIRPIN).toBe(hairpin ? undefined : 1);
});

test("a hairpin reaches a one-to-one address with ping", () => {
  const { a, send } = site({ like: "aws-nat", public: { [B]: PUBLIC } });
  const ping = send(a, ip({ dst: PUBLIC }, icmp({ id: 9 })));
  expect(seen(ping)).toMatchObject({ src: SHARED, dst: B });
  expect(seen(ping.replies[0])).toMatchObject({ src: PUBLIC, dst: A });
});

describe("ports", () => {
  test("gcp-nat gives each host 64, which it can use again for another destination", () => {
    const { b, out } = site("gcp-nat");
    const ports = Array.from({ length: 64 }, (_, i) => seen(out(5000 + i)).sport);
    expect(decision(out(6000))).toMatchObject({ event: "ports-exhausted", key: "quota" });
    expect(ports).toContain(seen(out(6000, OTHER)).sport);
    expect(outcome(out(6000, SERVER, 7000, b))).toBe("server");
  });

  test("`per-destination` limits the mappings to one endpoint", () => {
    const { out } = site({ like: "aws-nat", "per-destination": 2 });
    expect([out(1), out(2), out(3), out(3, OTHER)].map(outcome)).toEqual([
      "server",
      "server",
      "NAT_PORTS_EXHAUSTED",
      "server",
    ]);
  });

  test.each<[NatOptions, number]>([
    [{ like: "cgnat" }, 1],
    [{ like: "cgnat", exhausted: "reject" }, 13],
  ])("%j rejects with code %i until a freed port has rested", (options, code) => {
    const { net, out } = site({ ...options, quota: 1 });
    out();
    net.wait(239 * SEC);
    expect(out(5001).replies[0].packet.icmp).toEqual({ type: 3, code });
    net.wait(2 * SEC);
    expect(outcome(out(5001))).toBe("server");
  });
});

test.each<[NatOptions, string]>([
  [{ like: "home" }, "server"],
  [{ like: "aws-nat" }, "NAT_PROTOCOL"],
  [{ like: "aws-nat", protocols: ["tcp", "esp"] }, "server"],
  [{ like: "aws-nat", public: { [A]: PUBLIC } }, "server"],
  [{ like: "aws-nat", public: { [A]: PUBLIC }, protocols: ["tcp"] }, "NAT_PROTOCOL"],
])("ESP through %j: %s", (options, result) => {
  const { a, send } = site(options);
  expect(crosses(send(a, esp(SERVER)))).toBe(result);
});

test.each<[NatOptions, boolean[]]>([
  [{ like: "home" }, [true, true, true]],
  [{ like: "home", fragments: "udp" }, [true, true, false]],
  [{ like: "home", fragments: "in-order" }, [true, false, true]],
  [{ like: "gcp-nat" }, [false, false, false]],
])("fragments through %j", (options, expected) => {
  const { net, a, server, send } = site(options);
  const data = new Uint8Array(1000);
  const split = (id: number, payload: Parameters<typeof ip>[1]) =>
    fragment(ip({ src: A, dst: SERVER, id }, payload), 576);
  const arrives = [
    split(1, udp({ dport: 9 }, data)),
    split(2, udp({ dport: 9 }, data)).reverse(),
    split(3, tcp({ dport: 9 }, data)),
  ].map((parts) => {
    const before = server.counters().IpReasmOKs;
    for (const part of parts) send(a, part);
    return server.counters().IpReasmOKs > before;
  });
  expect(arrives).toEqual(expected);
  expect("NAT_FRAGMENT" in net.drops()).toBe(expected.includes(false));
});

test.each([
  ["keep", "server", false],
  ["fill", "server", true],
  ["drop", "NAT_ZERO_CSUM", false],
] as const)("zero-checksum: %s", (mode, result, isFilled) => {
  const { a, server, send } = site({ like: "aws-nat", "zero-checksum": mode });
  const counter = server.countUdp(9);
  server.iptables.append("INPUT", "-m u32 ! --u32 24&0xffff=0");
  expect(outcome(send(a, ip({ dst: SERVER }, udp({ dport: 9, checksum: 0 }, "x"))))).toBe(result);
  expect(counter.packets).toBe(result === "server" ? 1 : 0);
  expect(server.iptables.rules()[0].packets).toBe(Number(isFilled));
});

describe("ICMP errors", () => {
  test.each<NatOptions>([
    { like: "azure-nat" },
    { like: "home", public: { [A]: PUBLIC } },
    { like: "aws-sg" },
    { errors: false },
  ])("reach the inside socket unless `errors` is false: %j", (options) => {
    const { net, a, server } = site(options);
    server.iptables.run("-F");
    const socket = a.openUdp();
    socket.connect(SERVER, 9);
    socket.send("x");
    net.wait(SEC);
    if (options.errors === false) expect(net.drops().NAT_ICMP_ERROR).toBe(1);
    else expect(() => socket.receive()).toThrow(/refused/);
  });

  test("of the gateway itself reach the sender on either side", () => {
    const { a, gw, server, send } = site({ like: "aws-nat", open: { "80/udp": A } });
    const unreachable = a.send(ip({ dst: "203.0.113.77" }, udp({ dport: 9 })), { waitNs: 4 * SEC });
    expect(unreachable.fate.reason).toBe("NEIGH_FAILED");
    expect(a.counters().IcmpInMsgs).toBe(1);
    gw.interface("eth0").set({ mtu: 1000 });
    const { replies } = send(server, ip({ dst: SHARED, df: true }, udp({ dport: 80 }, new Uint8Array(1200))));
    expect([replies[0].packet.icmp?.mtu, outcome(replies[0])]).toEqual([1000, "server"]);
  });
});

test.each<[unknown, string]>([
  ["aws", "unknown NAT preset `aws`; available: linux, home,"],
  [{ tpc: "1s" }, "unknown NAT key `tpc`; did you mean `tcp`?"],
  [{ tcp: 60 }, '`tcp`: expected a duration above 0, such as "60s", found 60'],
  [{ ports: "9-1" }, "`ports`: expected"],
  [{ open: { 80: A } }, "`open`: expected a port such as `80/tcp`"],
  [{ open: { "80/tcp": [A, B] } }, "`open`: 80/tcp can be forwarded to only one host"],
  [{ public: { [A]: SHARED } }, "`public`: 203.0.113.1 is already assigned to `gw`"],
])("rejects %j", (options, message) => {
  expect(() => site(options as NatOptions)).toThrow(`nat.enable: ${message}`);
});
