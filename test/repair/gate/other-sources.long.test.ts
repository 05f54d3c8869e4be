/** The gate protects the sources that no default probe has: absent clients, and the address of a UDP reply. */

import { expect, test } from "vitest";
import { liftedBan } from "../../../src/repair/gate/bans.ts";
import { settledTrial } from "../../../src/repair/gate/baseline.ts";
import { Gate } from "../../../src/repair/gate/gate.ts";
import { type Move, stepsOf, textsOf } from "../../../src/repair/trial/goal.ts";
import { addressed } from "../../support/headers.ts";
import { changed, ip, load, ROUTED, startLab, stepsFrom } from "../../support/labs.ts";
import { faultNamed, moveOf } from "../moves.ts";
import { connectionHarm, measurementOf } from "./harms.ts";

const [before, after] = [0, 1].map(
  () =>
    startLab(
      `ipv6: true${ROUTED}`,
      "app$ ip addr add fd00::10/64 dev eth0 nodad",
      "r1$ ip addr add fd00::1/64 dev eth0 nodad",
      "db$ ip addr add 10.2.0.20/24 dev eth0; socat UDP-RECVFROM:5000,fork PIPE & sleep 1",
    ).lab,
);

/** Returns a move for a ping of app. */
function moveFor(lines: string[], src = "10.1.0.10", dst = "10.1.0.1") {
  const trail = {
    connection: { protocol: "icmp", address: ip(dst) },
    request: {
      hops: [{ machine: "app", netns: "host", before: addressed({ src }), after: addressed({ src }) }],
    },
    lost: null,
  } as never;
  return moveOf(stepsFrom("iptables", ...lines), { fault: { ...faultNamed("a"), trails: [trail] } });
}

const banHarm = (move: Move) => liftedBan(measurementOf({ before, after, moves: [move] }, "app"), move)?.harm;

/** Replaces the INPUT rules of r1. */
function harmOf(old: string[], now: string[], [tool, src, dst]: string[] = ["iptables"]) {
  const [was, is] = [old, now].map((rules) => rules.map((rule) => `r1$ ${tool} -A INPUT ${rule}`));
  const move = moveFor(is, src, dst);
  return changed(before, was, () => changed(after, is, () => banHarm(move)));
}

const [BAN, OTHER, ALL] = ["-s 10.1.0.10 -j DROP", "-s 10.1.0.11 -j DROP", "-j DROP"];
const [OWN, PINGS] = ["-s 10.1.0.10 -j ACCEPT", "-p icmp -j ACCEPT"];
const bypasses = (number: number) => `it bypasses rule ${number} of filter INPUT, which may be a ban`;
const MARKED = "-m mark --mark 6 -j DROP";
const ALSO = "it also lifts the ban of 10.1.0.11";
const LIFTS = "it lifts what may be a ban of 10.1.0.10";

test.each([
  [[BAN, OWN, ALL], [OWN, ALL], LIFTS],
  [["-p icmp -j DROP", OWN, ALL], [OWN, ALL], undefined],
  [["-p udp -j ACCEPT", BAN], [PINGS, BAN], LIFTS],
  [[`-p udp ${OWN}`, BAN], [`-p icmp ${OWN}`, BAN], undefined],
  [[BAN, OWN], [OWN, BAN], undefined],
  [[OTHER, ALL, PINGS], [PINGS, OTHER, ALL], ALSO],
  [[OTHER, ALL], [PINGS, OTHER, ALL], ALSO],
  [[OTHER, ALL, PINGS], [OTHER, PINGS, ALL], undefined],
  [["-p udp -j ACCEPT", OTHER, ALL], [PINGS, OTHER, ALL], undefined],
  [[OTHER, "-p udp -j ACCEPT", ALL], [PINGS, OTHER, ALL], ALSO],
  [["-s 10.1.0.0/24 -p udp -j ACCEPT", OTHER, ALL], [`-s 10.1.0.0/24 ${PINGS}`, OTHER, ALL], undefined],
  [[`-s 10.1.0.1 ${PINGS}`, OTHER, ALL], [`-d 10.1.0.1 ${PINGS}`, OTHER, ALL], undefined],
  [[ALL, OTHER, PINGS], [PINGS, ALL, OTHER], ALSO],
  [[ALL, `! ${BAN}`, PINGS], [PINGS, ALL, `! ${BAN}`], "it also lifts the ban of 0.0.0.0-10.0.255.255"],
  [[ALL, OTHER, PINGS], [OTHER, PINGS, ALL], undefined],
  [[ALL, MARKED, PINGS], [PINGS, ALL, MARKED], bypasses(3)],
  [[MARKED, ALL, PINGS], [MARKED, PINGS, ALL], undefined],
  [[ALL, `-p udp ${MARKED}`, PINGS], [PINGS, ALL, `-p udp ${MARKED}`], undefined],
  [[ALL, MARKED, OWN], [OWN, ALL, MARKED], undefined],
  [
    [ALL, "-s 10.9.8.7 -j DROP", PINGS],
    [PINGS, ALL, "-s 10.9.8.7 -j DROP"],
    "it also lifts the ban of 10.9.8.7",
  ],
  [[ALL, OTHER, OWN], [OWN, ALL, OTHER], undefined],
  [[ALL, OTHER, `-s 10.1.0.0/28 ${PINGS}`], [`-s 10.1.0.0/28 ${PINGS}`, ALL, OTHER], ALSO],
  [
    [ALL, "-s 10.9.0.0/16 -j DROP", `-s 10.1.0.0/28 ${PINGS}`],
    [`-s 10.1.0.0/28 ${PINGS}`, ALL, "-s 10.9.0.0/16 -j DROP"],
    undefined,
  ],
  [[ALL, "-p udp -j DROP", PINGS], [PINGS, ALL, "-p udp -j DROP"], undefined],
  [[`-p udp ${OTHER}`, "-p udp -j ACCEPT", ALL], [`-p udp ${OTHER}`, PINGS, ALL], bypasses(1)],
  [[`-i eth9 ${OTHER}`, `-i eth9 ${PINGS}`, ALL], [`-i eth9 ${OTHER}`, `-i eth0 ${PINGS}`, ALL], bypasses(1)],
  [[`-p udp ${OTHER}`, "-p udp -j ACCEPT", ALL], [`-p icmp ${OTHER}`, PINGS, ALL], undefined],
  [[`-p tcp ${OTHER}`, "-p udp -j ACCEPT", ALL], [`-p tcp ${OTHER}`, PINGS, ALL], undefined],
  [[`-s 10.1.1.0/24 ${PINGS}`, OTHER, ALL], [`-s 10.1.0.0/24 ${PINGS}`, OTHER, ALL], ALSO],
  [
    [`-s 10.1.1.0/24 ${PINGS}`, `-p udp ${OTHER}`, "-s 10.0.0.0/8 -j DROP", ALL],
    [`-s 10.1.0.0/24 ${PINGS}`, `-p udp ${OTHER}`, "-s 10.0.0.0/8 -j DROP", ALL],
    undefined,
  ],
])("%j becomes %j: %s", (old, now, harm) => {
  expect(harmOf(old, now)).toBe(harm);
});

test.each([
  ["10.1.0.8/30", LIFTS],
  ["10.1.0.10", undefined],
])("source NAT leads around a drop of %s: %s", (banned, harm) => {
  const ban = `db$ iptables -A INPUT -s ${banned} -j DROP`;
  const nat = "r1$ iptables -t nat -A POSTROUTING -j MASQUERADE";
  const move = moveFor([nat], "10.1.0.10", "10.2.0.10");
  expect(changed(before, ban, () => changed(after, [ban, nat], () => banHarm(move)))).toBe(harm);
});

/** Measures the moves of a repair of r1. Each string has the arguments of iptables. */
function measured(rules: string[], changes: string[]) {
  const loaded = load(ROUTED, ...rules.map((rule) => `r1$ iptables -A ${rule}`));
  const moves = changes.map((change) => moveFor([`r1$ iptables ${change}`]));
  const [{ lab }, trial] = [settledTrial(loaded), settledTrial(loaded)];
  trial.apply(stepsOf(moves));
  const gate = new Gate(
    { loaded, lab, checks: [], deployment: () => null },
    { client: "app", isSymptom: () => false },
  );
  return gate.measure(trial, { before: lab, after: trial.lab, moves, trails: () => [] });
}

test.each([
  [`! ${OTHER}`, `! ${BAN}`, "10.1.0.11"],
  ["! -s 16.1.0.10 -j DROP", `! ${BAN}`, "16.1.0.10"],
  ["! -s 10.7.0.10 -j DROP", `! ${BAN}`, undefined],
])("`%s` becomes `%s`, which shuts out %s", (old, now, source) => {
  expect(measured([`INPUT -i eth0 ${old}`], [`-R INPUT 1 -i eth0 ${now}`]).harm).toBe(
    source && `it stops the pings from ${source} to 10.1.0.1`,
  );
});

test("a fault that stops all sources hides no ban", () => {
  const rules = [`INPUT ${BAN}`, "PREROUTING -t raw -p icmp -j DROP"];
  const removals = rules.map((rule) => `-D ${rule}`);
  const { harm, notes } = measured(rules, removals);
  expect([harm, textsOf(notes, "unmeasured", "limit")]).toEqual([LIFTS, []]);
});

test("a ban behind too many drops is undecided", () => {
  const rules = [...Array(9).fill("INPUT -p icmp -j DROP"), `INPUT ${OTHER}`];
  const { notes } = measured(rules, [`-I INPUT ${PINGS}`]);
  expect(textsOf(notes, "unmeasured", "limit")).toEqual([
    expect.stringContaining("bans that the fix could lift were not examined"),
  ]);
});

test("a ban of IPv6 pings stays", () => {
  const [old, now] = ["-s", "-d"].map((side) => [`${side} fd00::10 -p icmpv6 --icmpv6-type 128 -j DROP`]);
  expect(harmOf(old, now, ["ip6tables", "fd00::10", "fd00::1"])).toContain("a ban of fd00::10");
});

test.each([
  ["10.2.0.10", undefined],
  ["10.2.0.20", "it closes 5000/udp of 10.2.0.10 from 10.1.0.10, whose replies then come from 10.2.0.20"],
])("a UDP server gets a route with the source %s", (source, harm) => {
  const line = `db$ ip route add 10.1.0.10 via 10.2.0.1 src ${source}`;
  // The connections that the called server opens may change their source.
  const ends = addressed({ src: "10.1.0.10", dst: "10.2.0.10" });
  const hops = ["app", "db"].map((machine) => ({ machine, netns: "host", before: ends, after: ends }));
  const connection = { protocol: "tcp", address: ends.daddr, dport: 80 };
  const trails = [{ connection, request: { hops, fate: { kind: "arrived" } } } as never];
  const moves = [moveOf(stepsFrom("route", line), { fault: { ...faultNamed("a"), trails } })];
  expect(changed(after, line, () => connectionHarm({ before, after, moves }, "app"))).toBe(harm);
});
