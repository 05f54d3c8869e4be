/** The edits of netfilter rules, compared with a peer or with the rules that a program writes. */

import { expect, test } from "vitest";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import type { WrittenRules } from "../../../src/inspect/state/missing-rules.ts";
import type { RuleView } from "../../../src/lab/rules/view.ts";
import { everyRule } from "../../../src/lab/rules/view.ts";
import type { Site } from "../../../src/search/listers/edit.ts";
import { Listing, sampleOf } from "../../../src/search/listers/listing.ts";
import {
  absentRules,
  isInterception,
  mayBeBan,
  presentRules,
  replacedRules,
  screensClients,
} from "../../../src/search/listers/rules.ts";
import { startCluster } from "../../support/cluster.ts";
import { changed, hostOf, paused } from "../../support/labs.ts";
import { causeText, editsOf, type Lister } from "../edits.ts";

const { lab } = paused(
  startCluster({
    orchestrator: "kubernetes",
    nodes: 1,
    sites: 2,
    machines: { peer: { site1: "192.168.1.3" } },
  }),
);
const peer = hostOf(lab, "peer");
const AS_PEER = { peers: [peer] };
const asWritten = (more: Partial<WrittenRules> = {}) => ({
  written: [{ program: "proxy", ns: peer, ...more }],
});
const on = (machine: string, rules: readonly string[]) => rules.map((rule) => `${machine}$ iptables ${rule}`);
const listed = (list: Lister, own: string[], others: string[], site: Partial<Site>) =>
  changed(lab, [...on("router", own), ...on("peer", others)], () => editsOf(list, lab, "router", site));

const SSH = "-A INPUT -p tcp --dport 22 -j ACCEPT";
const JUMP = ["-N own", "-A INPUT -j own"];
const MANAGED = ["-N KUBE-FORWARD", "-A KUBE-FORWARD -j RETURN"];
const MARK = "-t mangle -A INPUT -j MARK --set-mark 1";

test.each([
  [["-A INPUT -j DROP", SSH], ["unusual"]],
  [[SSH, "-A INPUT -j DROP"], ["plausible"]],
  [[SSH, "-A INPUT -i eth0 -p tcp -m state --state NEW -j REJECT"], ["plausible"]],
  [["-A FORWARD -j ACCEPT", "-A FORWARD -o eth0 -j DROP"], ["plausible"]],
  [[SSH, "-A INPUT -p tcp --dport 80 -j DROP"], ["unusual"]],
  [
    [SSH, "-A OUTPUT -j DROP", "-A OUTPUT -j REJECT"],
    ["unusual", "unusual"],
  ],
  [
    ["-A INPUT -p tcp ! -s 10.0.0.0/8 -j DROP", "-A INPUT ! -d 10.0.0.0/8 -j DROP"],
    ["plausible", "plausible"],
  ],
  [
    ["-A INPUT -s 10.0.0.0/8 -j DROP", "-A INPUT ! -i eth0 -j DROP"],
    ["unusual", "unusual"],
  ],
  [["-A INPUT -j LOG", ...JUMP, ...MANAGED], []],
  [["-A INPUT -j RETURN"], ["plausible"]],
  [
    ["-t nat -A PREROUTING -j RETURN", "-t nat -A PREROUTING -j ACCEPT"],
    ["unusual", "unusual"],
  ],
  // Only the first of these is the site's way out.
  [["-t nat -A POSTROUTING -j MASQUERADE"], []],
  [["-t nat -A POSTROUTING -p udp -j MASQUERADE"], ["unusual"]],
  [["-t nat -A POSTROUTING -d 10.0.0.0/8 -j MASQUERADE"], ["unusual"]],
])("the removals of %j have the ranks %j", (rules, ranks) => {
  expect(listed(presentRules, rules, [], {}).map(({ rank }) => rank)).toEqual(ranks);
});

test.each<[string[], string[], string[], Partial<Site>]>([
  [JUMP, [], ["ordinary"], AS_PEER],
  [JUMP, JUMP, [], AS_PEER],
  [MANAGED, [], ["unusual"], AS_PEER],
  [["-A INPUT -s 10.0.0.11 -j RETURN"], ["-A INPUT -s 192.168.7.222 -j RETURN"], ["plausible"], AS_PEER],
  [["-A INPUT -p tcp -j RETURN"], ["-A INPUT -p udp -j RETURN"], ["unusual"], AS_PEER],
  [[MARK], [MARK], [], asWritten()],
  [[MARK], [MARK], ["unusual"], asWritten({ applies: () => false })],
])("the removals of %j beside %j have the ranks %j", (own, others, ranks, site) => {
  expect(listed(presentRules, own, others, site).map(({ rank }) => rank)).toEqual(ranks);
});

test.each<[string[], string[], Partial<Site>]>([
  [["-A INPUT -j ACCEPT"], ["proxy writes in filter INPUT: -A INPUT -j ACCEPT"], asWritten()],
  [["-A INPUT -j DROP"], [], asWritten()],
  [[SSH], [], asWritten({ applies: () => false })],
  [[SSH], [], asWritten({ assumption: "It is on." })],
  [
    ["-t nat -A POSTROUTING -j MASQUERADE"],
    ["peer has in nat POSTROUTING: -A POSTROUTING -j MASQUERADE"],
    AS_PEER,
  ],
  [[SSH, "-t raw -A PREROUTING -j DROP", "-t mangle -A INPUT -j MARK --set-mark 0x22"], [], AS_PEER],
  [MANAGED.map((rule) => `-t nat ${rule}`), [], AS_PEER],
])("of the rules %j, a machine lacks %j", (others, expected, site) => {
  expect(listed(absentRules, [MARK], others, site).map((one) => [one.rank, causeText(one)])).toEqual(
    expected.map((text) => ["plausible", `firewall, lost-rules: router lacks a rule that ${text}`]),
  );
});

test.each([
  [["RETURN"], ["ACCEPT"], 1],
  [["RETURN", "LOG"], ["ACCEPT", "LOG"], 1],
  [["RETURN", "LOG"], ["ACCEPT"], 0],
  [["RETURN"], ["ACCEPT", "LOG"], 0],
  [["RETURN", "DROP"], ["ACCEPT", "LOG"], 0],
  [[], ["ACCEPT"], 0],
])("a chain with %j in place of %j has %i replaced rules", (own, written, count) => {
  const chain = (targets: string[]) => [MANAGED[0], ...targets.map((one) => `-A KUBE-FORWARD -j ${one}`)];
  const text =
    "firewall, rule: router has rule 1 of filter KUBE-FORWARD: -A KUBE-FORWARD -j RETURN, where proxy writes -A KUBE-FORWARD -j ACCEPT";
  expect(listed(replacedRules, chain(own), chain(written), asWritten()).map(causeText)).toEqual(
    Array(count).fill(text),
  );
});

test("a namespace is compared with those of the same role", () => {
  const roles = [...new Listing(lab).roles].map(([role, all]) => [
    role,
    all.map(({ kernel }) => kernel.name),
  ]);
  expect(Object.fromEntries(roles)).toEqual({
    host: ["client", "peer"],
    router: ["router"],
    node: ["n1"],
    "container 1": ["n1", "n1"],
  });
  expect(sampleOf([1, 2, 3, 4, 5, 6, 7], 3)).toEqual([1, 4, 7]);
});

const withRules = <T>(rules: string[], work: (all: RuleView[]) => T): T =>
  changed(lab, on("peer", rules), () => work(everyRule(peer)));
const PROXY = "-t nat -A PREROUTING -j DNAT --to 10.0.0.9";
const exempt = (target: string, source = "10.0.0.9", place = "nat -A PREROUTING") =>
  `-t ${place} -s ${source} -j ${target}`;

test.each([
  [[PROXY.replace("-j", "! -s 10.0.0.9 -j")], true],
  [[exempt("ACCEPT"), PROXY], true],
  [[exempt("RETURN"), PROXY], true],
  [
    [
      exempt("LOG"),
      exempt("ACCEPT", "10.0.0.8"),
      PROXY,
      exempt("ACCEPT"),
      exempt("ACCEPT", "10.0.0.9", "nat -A OUTPUT"),
      exempt("ACCEPT", "10.0.0.9", "raw -A PREROUTING"),
    ],
    false,
  ],
  [["-t nat -A POSTROUTING ! -s 10.0.0.9 -j SNAT --to 10.0.0.9"], false],
])("%j are the rules of a transparent proxy: %s", (rules, expected) => {
  expect(
    withRules(rules, (all) =>
      ["hairpin", "firewall"].map((code) => all.some((one) => isInterception(one, { code } as Fault))),
    ),
  ).toEqual([expected, false]);
});

test.each([
  [["-A own -s 10.0.0.9 -j RETURN", "-A own -j DROP"], true],
  [["-A own -s 10.0.0.9 -j RETURN", "-A OUTPUT -j DROP", "-t raw -N own", "-t raw -A own -j DROP"], false],
  [["-A own -p udp -j DROP"], false],
])("a jump to %j screens clients: %s", (rules, expected) => {
  expect(
    withRules([...JUMP, ...rules], (all) => screensClients(all.find(({ chain }) => chain === "INPUT")!)),
  ).toBe(expected);
});

const byVni = (port: number) =>
  `-A INPUT -p udp --dport ${port} -m u32 --u32 '0>>22&0x3C@12&0xFFFFFF00=256' -j DROP`;

test.each([
  [["-A INPUT -m mark --mark 1 -j DROP"], true, 1],
  [["-A INPUT -m mark --mark 1 -j RETURN"], false, 1],
  [[MANAGED[0], "-A KUBE-FORWARD -m mark --mark 1 -j DROP"], false, 0],
  [[byVni(53)], true, 1],
  [[byVni(8472)], false, 0],
  [["-N own", "-A own -j LOG", "-A own -j DROP", "-A INPUT -j own"], false, 1],
])("%j may hide a ban: %s; they have %i removals", (rules, ...expected) => {
  expect(
    withRules(rules, (all) => [
      all.some((one) => mayBeBan(lab, one)),
      editsOf(presentRules, lab, "peer").length,
    ]),
  ).toEqual(expected);
});

test.each([
  "iptables -N cali-fw; iptables -A cali-fw -j DROP",
  "nft 'add table ip kube-proxy; add chain ip kube-proxy c; add rule ip kube-proxy c drop'",
])("an orchestrator's policy or table gets no removal: %s", (line) => {
  const edits = changed(lab, `peer$ ${line}; iptables -A OUTPUT -j DROP`, () =>
    editsOf(presentRules, lab, "peer"),
  );
  expect(edits.map(({ rule }) => rule!.chain)).toEqual(["OUTPUT"]);
});

test("a foreign rule of another chain replaces nothing", () => {
  expect(
    listed(
      replacedRules,
      ["-N KUBE-SERVICES", "-A KUBE-SERVICES -j ACCEPT", MANAGED[0]],
      [MANAGED[0], "-A KUBE-FORWARD -j ACCEPT"],
      asWritten(),
    ),
  ).toEqual([]);
});

test.each([
  ["-m addrtype --dst-type LOCAL", 0],
  ["", 1],
])("a jump to Docker's NAT chain with %j has %d edits", (condition, count) => {
  const own = ["-t nat -N DOCKER", `-t nat -A PREROUTING ${condition} -j DOCKER`];
  expect(listed(presentRules, own, [], AS_PEER)).toHaveLength(count);
});
