/** Tests the key `rtt` of a segment, and the keys of a tunnel that decide who calls whom. */
import { expect, test } from "vitest";
import type { LiveLab } from "../../src/lab/live/live-lab.ts";
import { linksAt, linksOf } from "../../src/questions/conditions/links.ts";
import { hostOf, load, startLab, type } from "../support/labs.ts";

const wan = (rtt: string, latency = "10ms"): string => `
segments: { wan: { subnet: 10.0.0.0/24, latency: ${latency}, rtt: ${rtt} }, lan: { subnet: 10.1.0.0/24 } }
machines: { a: { wan: 10.0.0.2 }, b: { wan: 10.0.0.3 }, c: { wan: 10.0.0.4 }, d: { wan: 10.0.0.5 }, e: { lan: 10.1.0.2 } }`;
const SITES = wan('{ "a | b": 4ms, "a,b | c": 90ms }');

const rttsOf = (live: LiveLab, pairs: string): number[] =>
  pairs.split(" ").map(([from, to]) => {
    const { stdout } = live.shell(from, `ping -c 2 ${to}`);
    return Math.floor(Number(/= ([\d.]+)\//.exec(stdout)![1]));
  });

test("each pair has its round trip in both directions, also after a reboot", () => {
  const live = startLab(SITES);
  expect(rttsOf(live, "ab ba ac cb ad dc")).toEqual([4, 4, 90, 90, 20, 20]);
  expect(rttsOf(type(live, "lab$ crash c", "lab$ boot c"), "ca")).toEqual([90]);
});

test("frames from a near sender overtake those from a far one", () => {
  const live = startLab(SITES, "c$ ping -q -i 0.01 a >/dev/null &", "lab$ wait 1s");
  expect(live.shell("b", "ping -c 20 -i 0.013 a").stdout.match(/time=4\.\d+ ms/g)).toHaveLength(19);
});

test("a new latency moves every pair, and the former one restores them", () => {
  const live = startLab(SITES, "lab$ set wan latency=60ms");
  expect(rttsOf(live, "ab ac ad")).toEqual([104, 190, 120]);
  expect(rttsOf(type(live, "lab$ set wan latency=0ms"), "ac")).toEqual([0]);
  expect(rttsOf(type(live, "lab$ set wan latency=10ms"), "ac")).toEqual([90]);
});

test("the conditions of a path have its own latency", () => {
  const { lab } = startLab(SITES);
  const latencyOf = (names: string) =>
    linksAt(linksOf(lab), new Set([...names].map((name) => hostOf(lab, name).device("eth0")!)))[0].latencyMs;
  expect(["ab", "ac", "ad"].map(latencyOf)).toEqual([2, 45, 10]);
});

test.each([
  [wan("90ms"), "such as `{ gw1 | gw2: 90ms }`"],
  [wan("{ a-b: 1ms }"), "expected two groups"],
  [wan("{ a | e: 1ms }"), "no machine `e` is on the segment `wan`"],
  [wan("{ a | b: far }"), "invalid round trip `far`"],
  [wan('{ a | b: 1ms, "c,b | a": 2ms }'), "`a | b` already has a round trip"],
  [wan("{ a | b: 1ms }", "0ms"), "needs a `latency` above 0"],
])("error %# names its cause", (topology, message) => {
  expect(() => load(topology)).toThrow(message);
});

const mesh = (keys: string): string => `
segments: { wan: { subnet: 10.0.0.0/24 }, lan: { subnet: 10.1.0.0/24 }, far: { subnet: 10.2.0.0/24 } }
machines:
  a: { wan: 10.0.0.2 }
  b: { wan: 10.0.0.3 }
  gw: { lan: 10.1.0.1, wan: 10.0.0.4, nat: home }
  c: { lan: 10.1.0.2 }
  d: { lan: 10.1.0.3 }
tunnels:
  t: { peers: { a: 10.9.0.1/24, b: 10.9.0.2/24, c: 10.9.0.3/24, d: 10.9.0.4/24 }, endpoints: { a: "10.0.0.2:7", b: "10.0.0.3:7" }, ${keys} }`;

test.each([
  ["", ["c", "d"], "10.0.0.2:7 10.0.0.3:7", true],
  ["port: 9", ["d"], "10.0.0.2:7 10.0.0.3:7 10.1.0.2:9", false],
  ["port: 9", ["a"], "10.0.0.3:7", false],
  ["port: 9, one-way: true", ["c"], "10.0.0.2:7 10.0.0.3:7", false],
  ["port: 9, one-way: true", ["a"], "", false],
])("with `%s`, %s starts with the endpoints `%s`", (keys, names, endpoints, hasHub) => {
  const live = startLab(mesh(`type: wireguard, ${keys}`), "c$ ping -c 1 10.9.0.4");
  expect(live.shell("a", "iptables -S").stdout.includes("-i t -o t")).toBe(hasHub);
  for (const name of names) {
    type(live, `lab$ crash ${name}`, `lab$ boot ${name}`);
    const known = live.shell(name, "wg show t endpoints").stdout.match(/10\.\d\.0\.\d:\d+/g) ?? [];
    expect(known.join(" ")).toBe(endpoints);
  }
});

test("IPsec rejects the keys of WireGuard", () => {
  expect(() => load(mesh("type: ipsec, port: 9"))).toThrow("`port` needs `type: wireguard`");
});
