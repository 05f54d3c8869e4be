/** The commands that change a rule of iptables or nftables. */

import { describe, expect, test } from "vitest";
import { forwardAdmission, newNatRule } from "../../../src/inspect/fix/new-nat-rule.ts";
import type { Step } from "../../../src/inspect/fix/remedy.ts";
import { routeSpec } from "../../../src/inspect/fix/route-edits.ts";
import {
  blanking,
  copy,
  duplication,
  endOf,
  insertion,
  jumpInsertion,
  natReplacement,
  newPolicy,
  rehooking,
  relocation,
  replacement,
} from "../../../src/inspect/fix/rule-edits.ts";
import { iptablesMatch, nftMatch, serviceMatch, type Traffic } from "../../../src/inspect/fix/traffic.ts";
import { matchingRoute } from "../../../src/lab/network/underlay.ts";
import { rulesOf, specText } from "../../../src/lab/rules/view.ts";
import { hostOf, ip, linesOf, startLab } from "../../support/labs.ts";
import { PAIR } from "../cause-table.ts";
import { nftTable } from "../causes/scene.ts";

const PORT = serviceMatch("tcp", 80);
const nft = (head: string): string =>
  `a$ echo 'table ip t { ${head} chain c { type filter hook input priority 5; udp dport { 1, 2 } drop; drop; }; chain n { type nat hook prerouting priority 0; tcp dport 80 dnat to 10.1.0.7; }; }' | nft -f -`;
const IPTABLES =
  "a$ iptables -N C; iptables -A C -p udp -j DROP; iptables -A C -j DROP; iptables -t nat -A PREROUTING -p tcp -j DNAT --to 10.1.0.7";

function editsAfter(rules: string): Record<string, Step[]> {
  const ns = hostOf(startLab(PAIR, rules).lab, "a");
  const [[first, second], [nat]] = [rulesOf(ns, "filter"), rulesOf(ns, "nat")];
  return {
    "accept first": insertion(first, PORT, "ACCEPT"),
    "return second": insertion(second, PORT, "RETURN"),
    jump: jumpInsertion(first, PORT, "other"),
    replace: replacement(first, specText(first).replace("udp", "tcp")),
    duplicate: duplication(second, first),
    "move up": relocation(second, first),
    "move last": relocation(first, endOf(second)),
    blank: blanking(second),
    translate: natReplacement(nat, { minPort: 81, maxPort: 81 }, { input: "eth0" }),
    "copy last": copy(first, null),
    "copy second": copy(second, 1),
    policy: newPolicy(nat, "ACCEPT"),
    ...(nat.origin.tool === "nft" && { rehook: rehooking(nat, nat.origin.chain, "output") }),
  };
}

test.each([
  ["iptables", IPTABLES],
  ["nft", nft("")],
])("edits a rule of %s, now and at boot", (tool, rules) => {
  const edits = editsAfter(rules);
  const lines = Object.entries(edits).flatMap(([name, steps]) =>
    steps.flatMap(({ line, atBoot = [] }) => [
      `${name}: ${line}`,
      ...atBoot.map((one) => `  at boot: ${one}`),
    ]),
  );
  expect(lines.join("\n")).toMatchSnapshot();
  for (const { kind, program = "nft" } of Object.values(edits).flat())
    expect([kind, program]).toEqual([tool, tool]);
});

test("does not edit a table that a program owns", () => {
  expect(Object.values(editsAfter(nft("flags owner;"))).flat()).toEqual([]);
});

test.each<[Traffic, string, string]>([
  [
    { sources: ["10.0.0.1", "10.0.0.2"], protocol: "esp" },
    "-s 10.0.0.1,10.0.0.2 -p esp",
    "ip saddr { 10.0.0.1, 10.0.0.2 } ip protocol esp",
  ],
  [
    { destinations: ["fd00::1"], ...serviceMatch("esp") },
    "-d fd00::1 -p esp",
    "ip6 daddr fd00::1 meta l4proto esp",
  ],
  [
    { sourceSet: "nodes", output: "eth1" },
    "-m set --match-set nodes src -o eth1",
    'ip saddr @nodes oifname "eth1"',
  ],
  [{ calledPort: 81 }, "-m conntrack --ctorigdstport 81", "ct original proto-dst 81"],
  [{ kind: "established" }, "-m conntrack --ctstate RELATED,ESTABLISHED", "ct state established,related"],
  [{ kind: "fragment" }, "-f", "ip frag-off & 0x1fff != 0"],
  [{ kind: "fragment6" }, "-m frag", "exthdr frag exists"],
  [{ kind: "packet-too-big" }, "-p icmpv6 --icmpv6-type packet-too-big", "icmpv6 type packet-too-big"],
  [
    { kind: "solicitation" },
    "-p icmpv6 --icmpv6-type neighbour-solicitation",
    "icmpv6 type nd-neighbor-solicit",
  ],
  [
    { kind: "advertisement" },
    "-p icmpv6 --icmpv6-type neighbour-advertisement",
    "icmpv6 type nd-neighbor-advert",
  ],
  [{ kind: "router" }, "-p icmpv6 --icmpv6-type router-advertisement", "icmpv6 type nd-router-advert"],
  [{ kind: "routed" }, "-m addrtype ! --dst-type LOCAL", "fib daddr type != local"],
  [{ kind: "local" }, "-m addrtype --dst-type LOCAL", "fib daddr type local"],
])("matches %j", (traffic, ...texts) => {
  expect([iptablesMatch(traffic).join(" "), nftMatch(traffic).join(" ")]).toEqual(texts);
});

describe("a new rule uses the host's own tool", () => {
  const table = (name: string): string =>
    `a$ echo 'table ${name} { chain f { type filter hook forward priority 0; }; chain p { type nat hook postrouting priority 100; }; }' | nft -f -`;
  const LEGACY = [
    "a$ iptables -I FORWARD -j ACCEPT",
    "a$ iptables -t nat -A POSTROUTING -j SNAT --to-source 10.1.0.7",
  ];

  test.each([
    [[table("ip t")], ["a$ nft insert rule ip t f accept", "a$ nft add rule ip t p 'snat to 10.1.0.7'"]],
    [
      [table("inet t")],
      ["a$ nft insert rule inet t f accept", "a$ nft add rule inet t p 'snat ip to 10.1.0.7'"],
    ],
    [
      [table("ip t"), IPTABLES],
      ["a$ nft insert rule ip t f accept", ...LEGACY],
    ],
    [[table("ip6 t"), table("inet firewalld"), table("ip kube-proxy")], LEGACY],
  ])("case %#", (lines, expected) => {
    const { lab } = startLab(PAIR, ...lines);
    const nat = newNatRule(lab, "a", { traffic: {}, action: "snat", to: "10.1.0.7", isLast: true });
    expect(linesOf([...forwardAdmission(lab, "a", {}), ...nat])).toEqual(expected);
  });

  test("and creates a missing chain", () => {
    const { lab } = startLab(PAIR, table("inet t"));
    expect(
      linesOf(newNatRule(lab, "a", { traffic: PORT, action: "dnat", to: "fd00::1" }, ip("fd00::1"))),
    ).toEqual([
      "a$ nft add chain inet t nat_prerouting '{ type nat hook prerouting priority -100; }'",
      "a$ nft insert rule inet t nat_prerouting 'tcp dport 80 dnat ip6 to fd00::1'",
    ]);
  });
});

test("an IPv6 NAT rule goes to the first table that translates and has no owner", () => {
  const chain = "chain p { type nat hook postrouting priority 100; };";
  const { lab } = startLab(
    PAIR,
    nftTable("a", "ip6 f { chain c { type filter hook input priority 0; }; }"),
    nftTable("a", `ip6 o { flags owner; ${chain} }`),
    nftTable("a", `ip6 t { chain other { }; ${chain} }`),
  );
  expect(linesOf(newNatRule(lab, "a", { traffic: {}, action: "masquerade" }, ip("fd00::1")))).toEqual([
    "a$ nft insert rule ip6 t p masquerade",
  ]);
});

test("the text of a route omits the state of its link", () => {
  const ns = hostOf(
    startLab(PAIR, "a$ ip link add v up type veth peer name w; ip route add 10.7.0.0/24 dev v").lab,
    "a",
  );
  expect(routeSpec(ns, matchingRoute(ns, ip("10.7.0.1"))!)).toBe("10.7.0.0/24 dev v scope link");
});
