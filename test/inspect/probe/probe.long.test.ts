/** Probes from `a` to `b`: the screening without traces, and the diagnosis of those that are lost. */

import { describe, expect, test, vi } from "vitest";
import { routeCacheDump } from "../../../src/engine/ctl/route.ts";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { IPPROTO_ESP, IPPROTO_TCP, IPPROTO_UDP } from "../../../src/engine/wire/ipv4.ts";
import type { ProbeState } from "../../../src/inspect/probe/arrivals.ts";
import { Arrivals, isComplete } from "../../../src/inspect/probe/arrivals.ts";
import {
  endOf,
  forgetEsp,
  type Probe,
  type ProbeLoss,
  runProbes,
  sendProbes,
  takeUnexplainedLosses,
  traceOnce,
  unanswered,
} from "../../../src/inspect/probe/probe.ts";
import { sendProbe, takeIds } from "../../../src/inspect/probe/probe-packet.ts";
import { isScreenable, type Screened, screen } from "../../../src/inspect/probe/screen.ts";
import { override } from "../../../src/inspect/snapshot/in-snapshot.ts";
import type { Lab } from "../../../src/lab/lab.ts";
import type { Sampler } from "../../../src/lab/samples.ts";
import { setSampler } from "../../../src/lab/samples.ts";
import { hostOf, ip, startLab } from "../../support/labs.ts";
import { MASQUERADE, PAIR, ping, ROUTED, ROUTED6, serve, vxlan } from "../cause-table.ts";

const UDP = { proto: IPPROTO_UDP };
const FULL = { ...UDP, vni: 7, lengthBytes: 1400 };
const NARROW = "r$ ip link set eth1 mtu 1300";
const DROP = "b$ iptables -A INPUT -j DROP";

function probeIn(lab: Lab, fields: Partial<Probe> = {}): Probe {
  const probe: Probe = {
    from: hostOf(lab, "a"),
    address: ip("10.2.0.20"),
    proto: IPPROTO_TCP,
    port: 80,
    passes: ({ ns, saddr, dport }) => ns === hostOf(lab, "b") && saddr === ip("10.1.0.10") && dport === 80,
    ...fields,
  };
  return probe.proto === IPPROTO_TCP
    ? { ...probe, expect: (observed) => unanswered(probe, observed) }
    : probe;
}

const textOf = (loss: ProbeLoss | null): string | null =>
  loss &&
  `${loss.isReply ? "reply" : "request"} ${loss.cause} at ${loss.place?.machine}: ${loss.fault.code} on ${loss.fault.machine}`;

test.each<[string, Partial<Probe>, Screened, string | null]>([
  ["a$ true", {}, "passed", null],
  ["a$ true", FULL, "passed", null],
  [serve("b"), {}, "passed", null],
  [MASQUERADE, UDP, "unclear", null],
  [DROP, UDP, "lost", "request NETFILTER_DROP at b: firewall on b"],
  ["a$ iptables -A INPUT -j DROP", {}, "lost", "reply NETFILTER_DROP at a: firewall on a"],
  ["a$ iptables -A INPUT -j DROP", UDP, "passed", null],
  [
    "a$ iptables -t nat -A POSTROUTING -p udp -j SNAT --to :90-99",
    { ...UDP, address: ip("10.7.0.1") },
    "lost",
    "request IP_NOROUTE at r: no-route on r",
  ],
  ["a$ ip route del default", {}, "unclear", "request IP_NOROUTE at a: no-route on a"],
  [
    "b$ ip route del default; whoami --port 80 & sleep 0.1",
    {},
    "lost",
    "request NOT_FORWARDED at b: no-route on b",
  ],
  [
    "r$ tc qdisc add dev eth1 root netem loss 100%; ip link set eth1 arp off",
    UDP,
    "unclear",
    "request QDISC_DROP at r: loss on r",
  ],
  [NARROW, FULL, "unclear", "request FRAGMENTED at r: mtu on r"],
  [NARROW, { ...UDP, lengthBytes: 1400 }, "unclear", null],
  [NARROW, { lengthBytes: 1400 }, "lost", "request PKT_TOO_BIG at r: mtu on r"],
  [
    `${NARROW}; iptables -A FORWARD -m length ! --length 1300 -j DROP`,
    { ...FULL, lengthBytes: 1300 },
    "passed",
    null,
  ],
  ["a$ ip link set eth0 mtu 1300", FULL, "unclear", "request FRAGMENTED at a: mtu on a"],
])("after `%s`, the probe %j is screened as %s", (line, fields, screened, loss) => {
  const { lab } = startLab(ROUTED, line);
  const probes = [probeIn(lab, fields), probeIn(lab, fields)];
  expect(screen(lab, probes)).toEqual([screened, screened]);
  expect(runProbes(lab, probes).map(textOf)).toEqual([loss, loss]);
  expect(takeUnexplainedLosses(lab)).toEqual([]);
});

test("only plain IPv4 probes with a test can be screened", () => {
  const { lab } = startLab(PAIR);
  const fields: Partial<Probe>[] = [
    {},
    FULL,
    { vni: 7 },
    { proto: IPPROTO_ESP },
    { address: ip("fd00::1") },
    { passes: undefined },
  ];
  expect(fields.filter((one) => isScreenable(probeIn(lab, one)))).toEqual([{}, FULL]);
});

test.each([
  ["iptables", ROUTED, "10.2.0.20"],
  ["ip6tables", ROUTED6, "fd02::20"],
])("ESP probes that %s drops are told apart", (tool, topology, target) => {
  const { lab } = startLab(
    topology,
    "lab$ wait 3s",
    `b$ ${tool} -A INPUT -p esp -m length --length 200 -j DROP`,
  );
  const probes = [100, 200, 2000].map((lengthBytes) =>
    probeIn(lab, { proto: IPPROTO_ESP, port: 0, address: ip(target), lengthBytes }),
  );
  expect(runProbes(lab, probes).map(textOf)).toEqual([
    null,
    "request NETFILTER_DROP at b: firewall on b",
    null,
  ]);
});

test("VXLAN over IPv6 would lose what a probe's socket fragments", () => {
  const { lab } = startLab(ROUTED6, "lab$ wait 3s");
  const [fits, loss] = runProbes(
    lab,
    [1500, 1501].map((lengthBytes) => probeIn(lab, { ...FULL, address: ip("fd02::20"), lengthBytes })),
  );
  expect([fits, textOf(loss), loss?.reason]).toEqual([
    null,
    "request PKT_TOO_BIG at a: mtu on a",
    "it exceeds MTU 1500",
  ]);
});

test("screening sends at half the rate of the slowest segment", () => {
  const { lab } = startLab(ROUTED.replace("east: {", "$& bandwidth: 1mbit,"));
  const startNs = lab.sim.now;
  screen(lab, Array(20).fill(probeIn(lab, { ...UDP, lengthBytes: 1250 })));
  expect((lab.sim.now - startNs) / SEC).toBeCloseTo(0.4, 1);
});

test("probes that have filled a queue are repeated slowly", () => {
  const { lab } = startLab(ROUTED, ping("b"), "r$ tc qdisc add dev eth1 root netem delay 5ms limit 1");
  expect(runProbes(lab, Array(3).fill(probeIn(lab, UDP))).map(textOf)).toEqual([null, null, null]);
});

test.each([
  ["always", "", true],
  ["now and then", "-m statistic --mode nth --every 100 --packet 0", true],
  ["once", "-m limit --limit 1/day --limit-burst 1", false],
])("of many probes, one that is lost %s is traced alone", (_, match, isFound) => {
  const { lab } = startLab(ROUTED, ping("b"), `${DROP} -p udp --dport 81 ${match}`);
  const untraced = probeIn(lab, { ...UDP, expect: () => expect.unreachable() });
  const losses = sendProbes(lab, [...Array(149).fill(untraced), probeIn(lab, { ...UDP, port: 81 })]);
  expect(losses.flatMap((loss, i) => (loss === null ? [] : i))).toEqual(isFound ? [149] : []);
  expect(takeUnexplainedLosses(lab)).toMatchObject(
    isFound
      ? []
      : [
          {
            what: "a probe from a to 10.2.0.20:81/udp was lost, but none of its repeats",
            remedy: "run `meshwire explain` with many such requests",
          },
        ],
  );
  expect(takeUnexplainedLosses(lab)).toEqual([]);
});

test("IDs move on, and start again", () => {
  const { lab } = startLab(PAIR);
  expect([5, 15_995, 1].map((count) => takeIds(lab, count))).toEqual([11_000, 11_005, 11_000]);
});

test.each([
  ["another state", ["a", "b"], ["XFRM_STATE", undefined, undefined]],
  ["no state", ["a"], ["IP_NOPROTO", "IP_NOPROTO", undefined]],
])("a probe is lost if IPsec encrypts it for a receiver with %s", (_, machines, causes) => {
  const ends = "src 10.1.0.10 dst 10.2.0.20";
  const { lab } = startLab(
    ROUTED,
    ...machines.map(
      (name, i) =>
        `${name}$ ip xfrm state add ${ends} proto esp spi ${7 + i} aead 'rfc4106(gcm(aes))' 0x${"11".repeat(20)} 128`,
    ),
    `a$ ip xfrm policy add ${ends} dir out tmpl ${ends} proto esp`,
  );
  const probes = [UDP, { ...UDP, port: 4500 }, { proto: IPPROTO_ESP, port: 0 }].map((one) =>
    probeIn(lab, one),
  );
  expect(sendProbes(lab, probes).map((loss) => loss?.cause)).toEqual(causes);
});

test("a probe that leaves no trace is a doubt", () => {
  const { lab } = startLab(PAIR, "lab$ crash b");
  forgetEsp(lab);
  expect(traceOnce(lab, [probeIn(lab, { proto: IPPROTO_ESP, port: 0 })], () => [null])).toEqual([
    { loss: null, isComplete: false },
  ]);
  expect(takeUnexplainedLosses(lab)).toMatchObject([{ what: "a probe from a to 10.2.0.20 left no trace" }]);
});

test("a route's MTU fragments only the full-size probes", () => {
  const { lab } = startLab(ROUTED, "r$ ip route add 10.2.0.20 dev eth1 mtu lock 1300");
  const probes = [UDP, FULL].map((one) => probeIn(lab, one));
  expect(screen(lab, probes)).toEqual(["passed", "unclear"]);
  expect(sendProbes(lab, probes).map((loss) => loss?.reason)).toEqual([
    undefined,
    "it exceeds the path MTU 1300",
  ]);
});

test.each([
  [0, 1],
  [1e-9, 151],
])("with a loss of %d on a link, %i probes are traced", (loss, count) => {
  const { lab } = startLab(ROUTED, ping("b"));
  override(lab.segments.get("east")!.options, { loss });
  const judge = vi.fn(() => null);
  const probe = probeIn(lab, { ...UDP, expect: judge });
  sendProbes(lab, [...Array(150).fill(probe), { ...probe, passes: undefined }]);
  expect(judge).toHaveBeenCalledTimes(count);
});

describe("the arrivals", () => {
  const { lab } = startLab(ROUTED);
  test.each<[string, Partial<Probe>, sent: Partial<Probe>, ProbeState]>([
    ["the probe itself", {}, {}, "passed"],
    ["another protocol", {}, UDP, "sent"],
    ["the probe in VXLAN", UDP, { ...UDP, tunnel: 7 }, "passed"],
    ["a reply to another namespace", { from: hostOf(lab, "r") }, {}, "awaits-reply"],
    ["a reply from another address", { address: ip("10.2.0.1") }, {}, "unusual"],
    ["a reply from another port", { port: 81 }, {}, "unusual"],
  ])("tell a probe from %s", (_, watched, sent, state) => {
    const [id, { now }] = [takeIds(lab, 1), lab.sim];
    const arrivals = new Arrivals(lab, [probeIn(lab, watched)], id);
    sendProbe(probeIn(lab, sent), id);
    const waitedNs = arrivals.wait(SEC);
    expect([arrivals.states, waitedNs, waitedNs === SEC, lab.pool.witness]).toEqual([
      [state],
      lab.sim.now - now,
      !isComplete(state),
      null,
    ]);
  });
});

test.each<[string, Partial<Probe>, boolean]>([
  ["dropped", { port: 81 }, true],
  ["fragmented", FULL, true],
  ["only unexpected", { ...UDP, expect: (observed) => endOf(observed, 0) }, false],
])("a sample of probes of which one is %s", (_, fields, isKept) => {
  const { lab } = startLab(ROUTED, NARROW, `${DROP} -p tcp --dport 81`);
  const end = vi.fn();
  const sampler = vi.fn<Sampler>(() => ({ end }) as unknown as ReturnType<Sampler>);
  setSampler(lab, sampler);
  sendProbes(lab, [probeIn(lab), probeIn(lab, fields)]);
  expect([sampler.mock.calls[0][0], end.mock.calls[0][0]?.text]).toEqual([
    "lost-probes",
    isKept ? "single packets, of which some are dropped or fragmented" : undefined,
  ]);
});

test("screening leaves no learned path MTU behind", () => {
  const { lab } = startLab(ROUTED, NARROW, vxlan("a", 1, "10.2.0.20 df set"), "a$ ip link set vx arp off");
  expect(screen(lab, [probeIn(lab, { ...FULL, address: ip("10.9.0.2") })])).toEqual(["lost"]);
  expect(routeCacheDump(hostOf(lab, "a"))).toEqual([]);
});

test("any probe that WireGuard carries must arrive without fragments", () => {
  const { lab } = startLab(
    `${PAIR}\ntunnels: { wg0: { type: wireguard, peers: { a: 10.9.0.1/24, b: 10.9.0.2/24 }, endpoints: { b: "10.1.0.20:51820" } } }`,
    "a$ ip link set eth0 mtu 1300",
  );
  expect(
    sendProbes(lab, [probeIn(lab, { ...UDP, address: ip("10.9.0.2"), lengthBytes: 1400 })]),
  ).toMatchObject([{ cause: "FRAGMENTED" }]);
});
