/** The matches that a recording cannot cover, because they depend on the time, on a socket or on the host. */
import { expect, test } from "vitest";
import { PACKET_LOOPBACK } from "../../../../src/engine/core/skb.ts";
import { parseRuleArgs } from "../../../../src/engine/iptables/parse-rule.ts";
import { MATCH_YES } from "../../../../src/engine/netfilter/xt/extension.ts";
import { matchOf } from "../../../../src/engine/netfilter/xt/find.ts";
import { hashlimitTable } from "../../../../src/engine/netfilter/xt/match/hashlimit.ts";
import { recentList, recentNames } from "../../../../src/engine/netfilter/xt/match/recent.ts";
import { findEstimator } from "../../../../src/engine/netfilter/xt/rate-estimator.ts";
import { MS, SEC } from "../../../../src/engine/sim/sim.ts";
import { EPOCH_SECONDS } from "../../../../src/engine/sim/wall-clock.ts";
import { makeBox, ok, type PacketFields, packet, udp } from "../lab.ts";

/** With its IP header, it has 500 bytes. */
const DATAGRAM = { proto: 17, l4: udp(1, 2, Array(472).fill(0)) };

function matchFor(rule: string, box = makeBox()) {
  ok(box.ns, `-A OUTPUT ${rule}`);
  const [spec] = parseRuleArgs(box.ns, rule.split(" ")).matches;
  const run = matchOf(spec).run(spec, box.ns, () => box.kernel.prng)!;
  const matchesAt = (ms: number, fields: Partial<PacketFields> = {}, metadata = {}): boolean => {
    box.sim.runUntil(ms * MS);
    return (
      run(Object.assign(packet(box.pool, { ...DATAGRAM, ...fields }), metadata), box.ns, null, null) ===
      MATCH_YES
    );
  };
  return { ...box, run, matchesAt };
}

const HASHLIMIT = "-m hashlimit --hashlimit-name a";
const hashlimit = (options: string): string => `${HASHLIMIT} ${options.replaceAll("--", "--hashlimit-")}`;

// A packet arrives at each time in milliseconds, and `!` marks those that do not match.
test.each([
  ["-m limit --limit 1/s --limit-burst 2", "0 0 !0 !990 1000 !1000 9000 9000 !9000"],
  [hashlimit("--upto 1/s --burst 2 --htable-expire 99000"), "0 0 !0 !990 1010 !1010 9000 9000 !9000"],
  [hashlimit("--upto 1kb/s"), "0 0 !0 !400 600 !600 9000 9000 !9000"],
  [hashlimit("--upto 1kb/s --burst 2kb"), "0 0 0 0 0 0 !0"],
  [hashlimit("--upto 1/hour --burst 1 --htable-expire 1500"), "0 !1900 !3900 6100 !6100"],
  [
    hashlimit("--upto 2/s --burst 1 --rate-match --htable-expire 99000"),
    "0 0 0 !0 !990 !1000 !1000 2000 2000 2000 4000",
  ],
  [hashlimit("--upto 1kb/s --rate-match"), "0 0 !0 2000"],
  [hashlimit("--upto 1kb/s --burst 2kb --rate-match"), "0 0 0 0 !0"],
  ["-m quota --quota 1000", "0 0 !0"],
])("%s: %s", (rule, expected) => {
  const { matchesAt } = matchFor(rule);
  expect(expected.replace(/!?(\d+)/g, (_, ms) => (matchesAt(Number(ms)) ? ms : `!${ms}`))).toBe(expected);
});

test.each([
  ["-m limit --limit 2/s --limit-burst 5", { unit: "packets", size: 5, used: 2 }],
  [hashlimit("--upto 2/s --burst 5"), { unit: "packets", size: 5, used: expect.closeTo(2) }],
  [hashlimit("--upto 1kb/s"), null],
  [hashlimit("--upto 2/s --rate-match"), null],
  ["-m quota --quota 2000", { unit: "bytes", size: 2000, used: 1500 }],
])("half a second after three packets, %s has the allowance %j", (rule, allowance) => {
  const { matchesAt, run, sim } = matchFor(rule);
  for (let i = 0; i < 3; i++) matchesAt(1000);
  sim.runUntil(1500 * MS);
  expect(run.allowance!(sim.now)).toEqual(allowance);
});

test.each([
  ["srcip,dstport --srcmask 31", "10.0.0.0:0->0.0.0.0:2"],
  ["dstip,srcport", "0.0.0.0:1->10.0.0.2:0"],
])("hashlimit by %s lists the bucket %s", (mode, ends) => {
  const { matchesAt, ns, kernel, sim } = matchFor(hashlimit(`--upto 1/min --mode ${mode}`));
  matchesAt(1000);
  expect(hashlimitTable(ns, "a")!.text(kernel.wheel.jiffiesNow(sim))).toMatch(
    new RegExp(`^60 ${ends}( \\d+){3}\n$`),
  );
});

test("recent counts the hits inside its window, by address and TTL", () => {
  const box = makeBox();
  const check = matchFor("-m recent --rcheck --seconds 2 --hitcount 2 --rttl", box);
  const set = matchFor("-m recent --set", box);
  for (const ms of [0, 1000, 2000]) set.matchesAt(ms);
  expect([{}, { ttl: 63 }, { src: "10.0.0.9" }].map((fields) => check.matchesAt(3000, fields))).toEqual([
    true,
    false,
    false,
  ]);
  expect(check.run.allowance!(box.sim.now)).toEqual({ unit: "packets", size: 2, used: 2, windowNs: 2 * SEC });
  expect(set.run.allowance).toBeUndefined();
  expect(check.matchesAt(3010)).toBe(false);
});

test("the file of a recent list keeps a ring of times", () => {
  const { ns } = matchFor("-m recent --rcheck --hitcount 2 --name list");
  ok(ns, `-A INPUT ${hashlimit("--upto 1")}`);
  expect(recentNames(ns)).toEqual(["list"]);
  const list = recentList(ns, "list")!;
  const lines = ["+10.0.0.1\n", "+10.0.0.1", "+10.0.0.1", "-10.0.0.2", "110.0.0.3", "+x"];
  expect(lines.map((line, i) => list.command(line, i - 2 ** 32))).toEqual([
    true,
    true,
    true,
    true,
    false,
    false,
  ]);
  expect(list.text()).toBe("src=10.0.0.1 ttl: 0 last_seen: 2 oldest_pkt: 1 2, 1\n");
});

// The times are in March 2027, which starts on a Monday.
test.each([
  ["--timestart 10:00 --timestop 11:00", "!01T09:59:59 01T10:00:00 01T11:00:00 !01T11:00:01"],
  ["--timestart 23:00 --timestop 01:00", "!01T22:59:59 01T23:00:00 02T01:00:00 !02T01:00:01"],
  ["--timestart 10:00 --timestop 10:00", "01T09:00:00 01T11:00:00"],
  ["--timestart 23:00 --timestop 01:00 --weekdays Mon", "01T01:00:00 01T23:00:00 !02T01:00:00"],
  ["--timestart 23:00 --timestop 01:00 --weekdays Mon --contiguous", "!01T01:00:00 01T23:00:00 02T01:00:00"],
  ["--datestart 2027-03-02 --datestop 2027-03-03", "!01T23:59:59 02T00:00:00 03T00:00:00 !03T00:00:01"],
  ["--weekdays Sun", "!06T23:59:59 07T00:00:00 !08T00:00:00"],
  ["--monthdays 2,31", "!01T12:00:00 02T12:00:00 31T12:00:00"],
])("-m time %s: %s", (options, expected) => {
  const { matchesAt } = matchFor(`-m time ${options}`);
  const msOf = (time: string): number => Date.parse(`2027-03-${time}Z`) - 1000 * EPOCH_SECONDS;
  expect(expected.replace(/!?(\S+)/g, (_, time) => (matchesAt(msOf(time)) ? time : `!${time}`))).toBe(
    expected,
  );
});

test.each([
  ["owner --socket-exists", true, false],
  ["owner ! --socket-exists", false, true],
  ["owner --uid-owner 5", true, false],
  ["owner --uid-owner 6-9", false, false],
  ["owner ! --uid-owner 1-4", true, true],
  ["owner --gid-owner 7", true, false],
  ["owner ! --gid-owner 7", false, true],
  ["owner --gid-owner 9", false, false],
  ["owner --gid-owner 9 --suppl-groups", true, false],
  ["owner --gid-owner 10 --suppl-groups", false, false],
  ["cgroup --cgroup 0", true, false],
  ["cgroup ! --cgroup 5", true, false],
  ["cgroup --path //", true, false],
  ["cgroup --path /a/", false, false],
  ["cpu --cpu 0", true, true],
  ["cpu --cpu 1", false, false],
])("-m %s gives %s for a socket of 5:7, and %s without one", (rule, ...expected) => {
  const { matchesAt, kernel } = matchFor(`-m ${rule}`);
  expect([{ user: { uid: 5, gid: 7, groups: [8, 9] } }, null].map((sk) => matchesAt(0, {}, { sk }))).toEqual(
    expected,
  );
  expect([...kernel.notes.lines].join().includes("every socket is in the root cgroup")).toBe(
    rule.includes("/a/"),
  );
});

test.each([
  ["--eq --pps 4", 1000, true],
  ["--eq --pps 4", 999, false],
  ["--eq --pps 1", 3000, true],
  ["--eq --pps 0", 99_000, true],
  ["--eq --bps 2000bps", 1000, true],
  ["--lt --bps 2000bps", 1000, false],
  ["--lt --bps 2001bps", 1000, true],
  ["--gt --pps 4", 1000, false],
  ["--gt --bps --pps --rateest2 idle", 1000, true],
  ["--delta --pps1 9 --eq --pps2 5 --rateest2 idle", 1000, true],
  ["--delta --bps1 9bps --eq --bps2 0bps --rateest2 idle", 1000, true],
])(
  "after 8 packets, with half the weight for each second, rateest %s at %i ms is %s",
  (options, ms, expected) => {
    const box = makeBox();
    for (const name of ["busy", "idle"])
      ok(box.ns, `-A INPUT -j RATEEST --rateest-name ${name} --rateest-interval 1s --rateest-ewmalog 2s`);
    for (let i = 0; i < 8; i++) findEstimator(box.ns, "busy")!.count(packet(box.pool, DATAGRAM), 0);
    const { matchesAt } = matchFor(
      `-m rateest --rateest1 busy ${options.replace(/--(?!rateest)/g, "--rateest-")}`,
      box,
    );
    expect(matchesAt(ms)).toBe(expected);
  },
);

test.each([
  ["bm", 6, true],
  ["bm", 7, false],
  ["bm", 8, true],
  ["bm", 15, false],
  ["bm", 16, true],
  ["kmp", 7, true],
])("in fragments of 8 bytes, %s finds two bytes at offset %i: %s", (algo, offset, expected) => {
  const l4 = new Uint8Array(24).fill(0x61, offset, offset + 2);
  expect(
    matchFor(`-m string --algo ${algo} --string aa`).matchesAt(0, { proto: 99, l4 }, { fragList: [8, 8, 8] }),
  ).toBe(expected);
});

test("an estimator that starts late halves its distance to a steady rate each second, also after a long pause", () => {
  const { ns, pool, sim } = makeBox();
  sim.runUntil(500 * MS);
  ok(ns, "-A INPUT -j RATEEST --rateest-name a --rateest-interval 1s --rateest-ewmalog 2s");
  const estimator = findEstimator(ns, "a")!;
  const rates = [0.5, 1.5, 2.5, 900.5].map((seconds) => {
    for (let i = 0; i < 8; i++) estimator.count(packet(pool, DATAGRAM), seconds * SEC);
    const [before, after] = [seconds + 0.9, seconds + 1].map((at) => estimator.packetsPerSecond(at * SEC));
    return [before, after, estimator.bytesPerSecond((seconds + 1) * SEC)].join(" ");
  });
  expect(rates).toEqual(["0 4 2000", "4 6 3000", "6 7 3500", "0 4 2000"]);
});

test("the garbage collection of hashlimit keeps a bucket that is in use", () => {
  const { matchesAt } = matchFor(hashlimit("--upto 1/hour --burst 1 --mode srcip --htable-expire 1500"));
  const [busy, idle] = [{}, { src: "10.0.0.9" }];
  const packets = [
    [0, busy],
    [0, idle],
    [1000, busy],
    [2000, busy],
    [2000, idle],
  ] as const;
  expect(packets.map(([ms, fields]) => matchesAt(ms, fields))).toEqual([true, true, false, false, true]);
});

test.each([
  ["224.0.0.1", "multicast"],
  ["10.0.0.255", "broadcast"],
])("the looped copy of a packet to %s has the type %s", (dst, type) => {
  const types = ["unicast", "broadcast", "multicast"];
  const matches = (name: string) =>
    matchFor(`-m pkttype --pkt-type ${name}`).matchesAt(0, { dst }, { pktType: PACKET_LOOPBACK });
  expect(types.filter(matches)).toEqual([type]);
});

test("recent follows a changed TTL, and a longer history empties its list", () => {
  const box = makeBox();
  const [check, set] = ["--rcheck --rttl --hitcount 1", "--set --hitcount 0"].map((options) =>
    matchFor(`-m recent ${options}`, box),
  );
  expect(check.run.allowance!(0)).toMatchObject({ used: 0, windowNs: Infinity });
  for (const ttl of [9, 8]) set.matchesAt(0, { ttl });
  expect([9, 8].map((ttl) => check.matchesAt(0, { ttl }))).toEqual([false, true]);
  const list = recentList(box.ns, "DEFAULT")!;
  const survives = [32, 33].map((hits) => {
    list.reserve(hits);
    return check.matchesAt(0, { ttl: 8 });
  });
  expect(survives).toEqual([true, false]);
});

test.each([
  ["--srcmask 24 --mode srcip", { src: "10.0.1.1" }],
  ["--dstmask 24 --mode dstip", { dst: "10.0.1.1" }],
  ["--mode srcport", { l4: udp(3, 2) }],
  ["--mode dstport", { l4: udp(1, 3) }],
])("hashlimit with %s has a second bucket for %j only", (options, other) => {
  const { matchesAt } = matchFor(hashlimit(`--upto 1/hour --burst 1 ${options}`));
  expect([{}, { src: "10.0.0.7", dst: "10.0.0.8" }, other].map((fields) => matchesAt(0, fields))).toEqual([
    true,
    false,
    true,
  ]);
});

test.each([
  [0, true],
  [1, false],
  [-1, false],
])("the mac match reads a header that starts 14 bytes before the packet, plus %i: %s", (shift, expected) => {
  const { ns, pool } = makeBox();
  const [spec] = parseRuleArgs(ns, "-m mac ! --mac-source 02:00:00:00:00:01".split(" ")).matches;
  const skb = packet(pool, DATAGRAM);
  skb.macOff = shift < 0 ? -1 : skb.data - 14 + shift;
  const dev = ns.addDevice("eth0", { kind: "dummy", xmit() {} }, 0, 1500);
  expect(matchOf(spec).run(spec, ns, () => ns.kernel.prng)!(skb, ns, dev, null) === MATCH_YES).toBe(expected);
});
