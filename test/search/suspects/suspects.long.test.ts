/** Tests which decisions on the path of a failed request become suspects, and how an experiment undoes them. */
import { expect, test } from "vitest";
import { namespaceOf } from "../../../src/lab/network/underlay.ts";
import { attemptAfter } from "../../../src/questions/explain/attempt.ts";
import { ADDRESS_FINDERS } from "../../../src/search/suspects/addresses.ts";
import { suspectsOf } from "../../../src/search/suspects/index.ts";
import { ROUTE_FINDERS, routeOf } from "../../../src/search/suspects/routes.ts";
import { ruleSuspects } from "../../../src/search/suspects/rules.ts";
import type { Suspect, Visit } from "../../../src/search/suspects/visit.ts";
import { fixesOf, ip, load, ROUTED } from "../../support/labs.ts";

type Finder = (visit: Visit) => Suspect[];
const [wideSelector, source] = ADDRESS_FINDERS;
const [policyRule, specificRoute, otherWayBack] = ROUTE_FINDERS;

const request = (lines: readonly string[], to = "10.2.0.10") =>
  attemptAfter(load(ROUTED, "db$ nc -lk 80 &", ...lines), { machine: "app", command: `nc -z -w1 ${to} 80` });

function suspects(find: Finder, lines: readonly string[], to?: string): Suspect[] {
  const { lab, trails } = request(lines, to);
  const trail = trails("app").find(({ connection }) => connection.protocol === "tcp")!;
  return [...trail.request.hops, ...(trail.reply?.hops ?? [])].flatMap((hop, i) => {
    const ns = namespaceOf(lab, hop.machine, hop.netns)!;
    return find({ lab, trail, hop, ns, address: ip(hop.after.dst), isReply: i >= trail.request.hops.length });
  });
}

const rankOf = ({ isUnusual, isRoutine }: Suspect): string =>
  [isUnusual && "unusual", isRoutine && "routine"].filter(Boolean).join("+") || "plain";
const textOf = (one: Suspect): string =>
  [
    `${one.code}, ${one.object.kind}: ${one.message}`,
    one.doubt ?? [],
    fixesOf(one)
      .map((lines) => lines.join("\n"))
      .join("\nor\n"),
  ]
    .flat()
    .join("\n");

const table = (machine: string, route: string) =>
  `${machine}$ ip rule add pref 50 lookup 100; ip route add ${route} table 100`;
const nat = (rule: string) => `r1$ iptables -t nat -A ${rule}`;
const policy = (selector: string, peer: string) =>
  `ip xfrm policy add ${selector} dir out priority 5 tmpl dst ${peer} proto esp mode tunnel`;
const SECOND = "app$ ip addr add 10.1.0.11/24 dev eth0";
const VIA_R2 = "app$ ip route replace default via 10.1.0.2";
const exit = (machine: string) =>
  `${machine}$ ip link add d0 up type dummy; ip addr add 10.9.0.1/24 dev d0; ip route replace default via 10.9.0.2`;
const BEHIND_APP = "app$ ip addr add 10.5.0.1 dev lo; ip route replace default via 10.1.0.1 src 10.5.0.1";
const all: Finder = (visit) =>
  [...ADDRESS_FINDERS, ...ROUTE_FINDERS, ruleSuspects].flatMap((find) => find(visit));

test.each<[name: string, ranks: string, find: Finder, lines: string[], to?: string]>([
  [
    "a plain path",
    "",
    all,
    [
      "r1$ iptables -A FORWARD -j ACCEPT; iptables -t mangle -A FORWARD -j LOG; ip route add default via 10.1.0.2",
      table("db", "default via 10.2.0.1"),
    ],
  ],
  ["a rule for another default route", "", policyRule, [table("app", "default via 10.1.0.2")]],
  [
    "a rule that hides a subnet",
    "unusual",
    policyRule,
    ["r1$ ip rule add pref 40 lookup 7", table("r1", "10.2.0.0/24 via 10.1.0.2")],
  ],
  [
    "a rule that diverts the reply",
    "unusual",
    policyRule,
    [table("db", "default via 10.2.0.2"), "db$ iptables -t nat -A OUTPUT -j ACCEPT"],
  ],
  [
    "a rule that diverts the reply of a port forward",
    "unusual",
    policyRule,
    [
      table("db", "default via 10.2.0.2"),
      "db$ iptables -t nat -A OUTPUT -j ACCEPT; iptables -t nat -A PREROUTING -p udp -j DNAT --to 10.2.0.9",
    ],
  ],
  ["a route for the subnet", "plain", specificRoute, ["app$ ip route add 10.2.0.0/24 via 10.1.0.2"]],
  [
    "a wider route",
    "plain",
    specificRoute,
    [
      "app$ ip route add 10.2.0.0/16 via 10.1.0.2; ip route add 10.0.0.0/8 via 10.1.0.3; ip route add 10.0.0.0/9 dev eth0 table 7; ip route add 11.0.0.0/9 dev eth0",
    ],
  ],
  [
    "a route that hides none",
    "",
    specificRoute,
    ["app$ ip route del default; ip route add 10.2.0.0/24 via 10.1.0.1"],
  ],
  ["a reply through another router", "routine", otherWayBack, [VIA_R2]],
  [
    "a reply on another interface",
    "unusual+routine",
    otherWayBack,
    [exit("db"), table("db", "10.8.0.0/24 dev d0")],
  ],
  [
    "a router's reply on another interface",
    "routine",
    otherWayBack,
    [BEHIND_APP, exit("r1"), "r1$ sysctl -w net.ipv4.conf.all.rp_filter=2"],
  ],
  [
    "a second source",
    "routine",
    source,
    [SECOND, "app$ ip link add d0 type dummy; ip addr add 10.9.0.1 dev d0"],
  ],
  ["a second source on the link", "routine", source, [SECOND], "10.1.0.1"],
  [
    "a source that IPsec does not select",
    "unusual+routine",
    source,
    [`${SECOND}; ${policy("src 10.1.0.11", "10.1.0.1")}`],
  ],
  [
    "IPsec for the gateway's own network",
    "unusual",
    wideSelector,
    [`r1$ ${policy("src 10.1.0.0/24 dst 10.0.0.0/8", "10.1.0.2")}`],
  ],
  ["IPsec to a peer in that network", "", wideSelector, [`r1$ ${policy("dst 10.2.0.0/24", "10.2.0.2")}`]],
  ["source NAT of everything", "unusual", ruleSuspects, [nat("POSTROUTING -j MASQUERADE")]],
  ["source NAT on one interface", "plain", ruleSuspects, [nat("POSTROUTING -o eth1 -j MASQUERADE")]],
  [
    "source NAT to the internet",
    "routine",
    ruleSuspects,
    [exit("r1"), nat("POSTROUTING -j MASQUERADE")],
    "203.0.113.9",
  ],
  [
    "source NAT of a port forward",
    "routine",
    ruleSuspects,
    [nat("PREROUTING -j DNAT --to 10.2.0.10"), nat("POSTROUTING -j MASQUERADE")],
    "10.1.0.1",
  ],
  ["DNAT of everything", "plain", ruleSuspects, [nat("PREROUTING -j DNAT --to 10.2.0.2")]],
  ["a redirect on one interface", "plain", ruleSuspects, [nat("PREROUTING -i eth0 -j REDIRECT")]],
  [
    "a stale port forward",
    "unusual",
    ruleSuspects,
    [
      exit("r1"),
      ...["10.9.0.9", "10.2.0.10"].map((to) => nat(`PREROUTING -p tcp --dport 80 -j DNAT --to ${to}`)),
    ],
    "10.1.0.1",
  ],
  [
    "exemptions and marks",
    "plain plain plain",
    ruleSuspects,
    [
      "r1$ for t in 'MARK --set-mark 1' 'TTL --ttl-set 9' ACCEPT; do iptables -t mangle -A FORWARD -i eth1 -j $t; done",
    ],
  ],
  [
    "a source that IPsec selects",
    "",
    source,
    [`${SECOND}; ${policy("src 10.1.0.10", "10.1.0.1")} level use`],
  ],
  [
    "IPsec that covers the gateway's own address",
    "",
    wideSelector,
    [`r1$ ${policy("dst 10.2.0.0/24", "10.1.0.2")}`],
    "10.2.0.1",
  ],
  [
    "source NAT of loopback",
    "unusual",
    ruleSuspects,
    ["app$ iptables -t nat -A POSTROUTING -j SNAT --to 10.1.0.10"],
    "127.0.0.1",
  ],
  [
    "source NAT of a container",
    "",
    ruleSuspects,
    [BEHIND_APP, exit("r1"), "r1$ sysctl -w net.ipv4.conf.all.rp_filter=2", nat("POSTROUTING -j MASQUERADE")],
    "203.0.113.9",
  ],
  [
    "two rules that hide a subnet",
    "unusual",
    policyRule,
    [
      table("r1", "10.2.0.0/24 via 10.1.0.2"),
      "r1$ ip rule add pref 60 lookup 100; ip rule add pref 40 fwmark 1 lookup main",
    ],
  ],
  [
    "a reply beside the request's tunnel",
    "unusual+routine",
    otherWayBack,
    [
      "app$ ip link add t0 up type ipip remote 10.2.0.10; ip route add 10.6.0.1 dev t0 src 10.1.0.10; ip route replace default via 10.1.0.2",
      "db$ ip link add t0 up type ipip remote 10.1.0.10; ip addr add 10.6.0.1 dev t0",
    ],
    "10.6.0.1",
  ],
  [
    "a reply beside a specific route",
    "routine",
    otherWayBack,
    [BEHIND_APP, "r1$ ip route add 10.5.0.0/24 via 10.1.0.2"],
  ],
  [
    "source NAT of a container's forwarded request",
    "routine",
    ruleSuspects,
    [BEHIND_APP, exit("r1"), nat("PREROUTING -j DNAT --to 10.2.0.10"), nat("POSTROUTING -j MASQUERADE")],
    "10.2.0.1",
  ],
  ["IPsec for a remote network", "", wideSelector, [`app$ ${policy("dst 10.2.0.0/24", "10.1.0.1")}`]],
])("%s: %s", (_, ranks, find, lines, to) => {
  const found = suspects(find, lines, to);
  expect(found.map(rankOf).join(" ")).toBe(ranks);
  if (ranks !== "") expect(found.map(textOf).join("\n")).toMatchSnapshot();
});

test("each suspect is listed once, and none gets around an orchestrator", () => {
  const {
    lab,
    faults: [fault],
  } = request([SECOND, nat("POSTROUTING -j MASQUERADE"), "db$ iptables -A INPUT -j DROP"]);
  const ranks = (...faults: (typeof fault)[]) =>
    suspectsOf(lab, faults).map((one) => `${one.machine} ${rankOf(one)}`);
  expect(ranks({ ...fault, state: {} as never })).toEqual([]);
  expect(ranks(fault, fault)).toEqual(["app routine", "r1 unusual"]);
  expect(ranks({ ...fault, isFromCluster: true, drop: "" })).toEqual(["app routine", "r1 plain"]);
  expect(ranks(fault, { ...fault, isFromCluster: true })).toEqual([]);
});

test.each([
  ["first second", "second"],
  ["inner encap outer", "inner"],
  ["outer decap inner encap next", "inner"],
  ["outer decap", undefined],
  ["encap handshake", "handshake"],
])("among the decisions `%s`, the packet's own route is %s", (words, dev) => {
  const decisions = words
    .split(" ")
    .map((word) => (word.endsWith("cap") ? { kind: "tunnel", action: word } : { kind: "route", dev: word }));
  expect(routeOf({ decisions } as never)?.dev).toBe(dev);
});
