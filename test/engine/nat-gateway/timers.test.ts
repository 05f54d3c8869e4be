import { describe, expect, test } from "vitest";
import { icmp, ip, type NatOptions, SEC } from "../../../src/engine/index.ts";
import { decision, OTHER, outcome, SERVER, seen, site } from "./site.ts";

const DAY = 86400;

describe.each([
  ["home", 5 * DAY, 30, null, null],
  ["aws-nat", 350, 350, "R", null],
  ["azure-nat", 240, 240, "R", "R"],
  ["azure-lb", 240, 240, null, null],
  ["gcp-nat", 1200, 30, null, null],
  ["pfsense", DAY, 60, null, null],
  ["cgnat", 7440, 120, null, null],
  ["aws-sg", 5 * DAY, 30, null, null],
  ["gcp-firewall", 600, 600, null, null],
] as const)("%s", (preset, tcpSec, udpSec, toInside, toOutside) => {
  test(`keeps an idle TCP connection for ${tcpSec} s`, () => {
    const { net, connect } = site(preset);
    const [early, late] = [connect(5000), connect(5001)];
    net.wait((tcpSec - 1) * SEC);
    expect(outcome(early.back("A"))).toBe("a");
    net.wait(2 * SEC);
    const inbound = late.back("A");
    expect(inbound.fate.reason).toBe("NAT_EXPIRED");
    expect(inbound.fate.message).toMatch(
      new RegExp(`^mapping expired 1[.\\d]* s ago \\(${preset}: ${tcpSec} s\\)`),
    );
    expect(inbound.replies[0]?.packet.tcp?.flags ?? null).toBe(toOutside);
    const outbound = late.out("A");
    expect(outcome(outbound)).toBe(preset === "home" ? "server" : "NAT_EXPIRED");
    expect(outbound.replies.find(({ hops }) => hops[0].machine === "gw")?.packet.tcp ?? null).toEqual(
      toInside && { flags: "R", seq: 77, ack: 0, dataBytes: 0 },
    );
  });

  test(`keeps an unanswered UDP mapping for ${udpSec} s`, () => {
    const { net, out, back } = site(preset);
    const [early, late] = [out(5000), out(5001)];
    net.wait((udpSec - 1) * SEC);
    expect(outcome(back(early))).toBe("a");
    net.wait(2 * SEC);
    expect(decision(back(late))).toMatchObject({
      preset,
      event: "expired",
      timer: { key: "udp", timeoutNs: udpSec * SEC },
    });
    expect(decision(out(5001))?.event).toBe("remapped");
  });
});

test.each([
  ["home", 1, 30],
  ["home", 2, 120],
  ["aws-sg", 1, 30],
  ["aws-sg", 2, 180],
  ["pfsense", 1, 30],
  ["pfsense", 2, 60],
] as const)("%s keeps a UDP flow of %i exchanges for %i s", (preset, exchanges, timeoutSec) => {
  const { net, gw, out, back } = site(preset);
  for (let i = 0; i < exchanges; i++) {
    net.wait(3 * SEC);
    back(out());
  }
  expect(gw.nat.mappings()[0].expiresInNs / SEC).toBeCloseTo(timeoutSec, 0);
});

test.each([
  ["out", true, false],
  ["both", true, true],
  ["each", false, false],
] as const)("refresh: %s, with keepalives from one side", (refresh, fromInside, fromOutside) => {
  const { net, out, back } = site({ like: "pfsense", udp: "10s", refresh });
  const [first, second] = [out(5000), out(5001)];
  net.wait(6 * SEC);
  out(5000);
  back(second);
  net.wait(6 * SEC);
  expect([first, second].map((flow) => outcome(back(flow)) === "a")).toEqual([fromInside, fromOutside]);
});

test("a new peer does not extend a mapping that only outbound packets refresh", () => {
  const { net, out, back } = site("cgnat");
  const flow = out();
  net.wait(119 * SEC);
  expect(decision(back(flow, OTHER))?.event).toBe("admitted");
  net.wait(2 * SEC);
  expect([back(flow, OTHER), back(flow, OTHER, 1)].map(outcome)).toEqual(["NAT_EXPIRED", "NAT_EXPIRED"]);
});

test("`icmp` times ICMP queries, and `transitory` the handshake", () => {
  const { net, a, gw, send, connect } = site({ like: "cgnat", icmp: "7s", transitory: "9s" });
  const ping = send(a, ip({ dst: SERVER }, icmp({ id: 4 })));
  expect(outcome(ping.replies[0])).toBe("a");
  expect(decision(connect().syn)?.timer).toEqual({ key: "transitory", timeoutNs: 9 * SEC });
  net.wait(6 * SEC);
  expect(gw.nat.mappings().map(({ protocol }) => protocol)).toEqual(["icmp", "tcp"]);
  net.wait(2 * SEC);
  expect(gw.nat.mappings().map(({ protocol }) => protocol)).toEqual(["tcp"]);
});

test.each([
  ["FA", 65],
  ["R", 16],
])("azure-nat rests a port after %s for %i s", (flags, restSec) => {
  const { net, connect } = site({ like: "azure-nat", ports: "2000-2000" });
  const { out, back } = connect();
  out(flags);
  back(flags);
  net.wait((restSec - 1) * SEC);
  expect(outcome(connect(5001).syn)).toBe("NAT_PORTS_EXHAUSTED");
  net.wait(2 * SEC);
  expect(seen(connect(5001).syn).sport).toBe(2000);
});

test.each<NatOptions["like"]>(["linux", "aws-nat"])(
  "%s applies a new timeout to live mappings only",
  (like) => {
    const { net, gw, out, back } = site({ like });
    const flow = out();
    gw.nat.set({ udp: "5s" });
    net.wait(4 * SEC);
    expect(outcome(back(flow))).toBe("a");
    net.wait(6 * SEC);
    gw.nat.set({ udp: "1h" });
    expect(outcome(back(flow))).toBe("NAT_EXPIRED");
  },
);

test("the gateway's RST arrives, and closes a real socket", () => {
  const { net, a, server } = site({ like: "aws-nat", tcp: "5s" });
  server.listenTcp(80);
  const client = a.connectTcp(SERVER, 80);
  net.wait(6 * SEC);
  client.send("x");
  net.wait(SEC);
  expect(() => client.receive()).toThrow(/reset/);
  expect(net.drops()).toMatchObject({ NAT_EXPIRED: 1, TCP_RESET: 1 });
});

test("a flush ends all mappings", () => {
  const { net, gw, connect } = site("aws-nat");
  const { out } = connect();
  gw.nat.flush();
  net.wait(12 * SEC);
  expect(out("A").fate.message).toBe("mapping was flushed 12 s ago (aws-nat), sent RST");
  expect(gw.nat.mappings()).toEqual([]);
});
