/** The rules and set elements to which other objects lead. */

import { expect, test } from "vitest";
import { omittedRules } from "../../../src/search/corrections/omitted-rules.ts";
import {
  allow,
  dnat,
  dropped,
  FORWARDED,
  GRE,
  INBOUND,
  INTERNAL,
  IPV6,
  inScene,
  ipset,
  longForm,
  masquerade,
  nft,
  OUTBOUND,
  PING,
  REPLY,
  type Row,
  shortForm,
} from "./scenes.ts";

const check = (...[, commands, packet, expected]: Row) =>
  expect(inScene(commands, packet, omittedRules).map(shortForm)).toEqual(expected);

const WEB = "-p tcp --dport 8080";
const BY_SET = "-m set --match-set s src";
const UNLISTED = "-A FORWARD -m set ! --match-set s src";

test.each<Row>([
  [
    "a chain to which only a program's rule jumps",
    `iptables -N ufw-forward; iptables -N c; iptables -A ufw-forward -j c; iptables -A c ${WEB} -j ACCEPT`,
    dropped(INBOUND),
    [],
  ],
  ["an empty set", `${ipset()}; ${allow(BY_SET)}`, dropped(INBOUND), ["3 certain: ipset add s 192.0.2.70"]],
  [
    "a set of others",
    `${ipset("198.51.100.9")}; ${allow(BY_SET)}`,
    dropped(INBOUND),
    ["5.5 doubted: ipset add s 192.0.2.70"],
  ],
  ["a set with the client", `${ipset("192.0.2.70")}; ${allow(BY_SET)}`, dropped(INBOUND), []],
  [
    "a set of servers",
    `${ipset("10.2.0.30")}; ${allow("-m set --match-set s dst")}`,
    dropped(INBOUND),
    ["5.5 doubted: ipset add s 10.1.0.20"],
  ],
  [
    "a set of clients, used for servers",
    `${ipset("192.0.2.70")}; ${allow("-m set --match-set s dst")}`,
    dropped(INBOUND),
    [],
  ],
  [
    "a set of services",
    `ipset create s hash:ip,port; ${allow("-m set --match-set s dst,dst")}`,
    dropped(INBOUND),
    ["3 certain: ipset add s 10.1.0.20,tcp:8080"],
  ],
  [
    "a set of ports",
    `ipset create s bitmap:port range 1-9999; ${allow("-m set --match-set s dst")}`,
    dropped(INBOUND),
    ["3 certain: ipset add s 8080"],
  ],
  [
    "a set of nftables",
    `nft 'add table ip t;add set ip t s { type ipv4_addr . inet_service;}'; ${nft("filter hook forward", "ip saddr . tcp dport @s accept")}`,
    dropped(INBOUND),
    ["3 certain: nft add element ip t s '{ 192.0.2.70 . 8080 }'"],
  ],
  [
    "a rule that also misses the port",
    `${ipset()}; ${allow(`${BY_SET} -p tcp --dport 22`)}`,
    dropped(INBOUND),
    [],
  ],
  ["a rule that has dropped nothing", `${ipset()}; ${allow(BY_SET)}`, INBOUND, []],
  [
    "a drop of all others",
    `${ipset()}; ${UNLISTED} -j DROP`,
    dropped(INBOUND, "FORWARD 1"),
    ["3 certain: ipset add s 192.0.2.70"],
  ],
  ["such a drop for another port", `${ipset()}; ${UNLISTED} -p tcp --dport 22 -j DROP`, dropped(INBOUND), []],
  ["a ban", `${ipset()}; -A FORWARD ${BY_SET} -j DROP`, dropped(INBOUND), []],
  [
    "a ban that holds the client",
    `${ipset("192.0.2.70")}; -A FORWARD ${BY_SET} -j DROP`,
    dropped(INBOUND, "FORWARD 1"),
    [],
  ],
  [
    "a set of several clients, used for servers",
    `${ipset("192.0.2.70", "192.0.2.71")}; ${allow("-m set --match-set s dst")}`,
    dropped(INBOUND),
    [],
  ],
  [
    "a set of clients with their ports",
    `ipset create s hash:ip,port; ipset add s 192.0.2.70,22; ${allow(`${BY_SET},dst`)}`,
    dropped(INBOUND),
    ["5.5 doubted: ipset add s 192.0.2.70,tcp:8080"],
  ],
  [
    "a map",
    `nft 'add table ip t;add map ip t s { type inet_service : ipv4_addr;}'; ${nft("nat hook prerouting", "dnat to tcp dport map @s")}`,
    INBOUND,
    [],
  ],
])("an element of %s", check);

const chain = (match: string) => `-N c; ${allow(match, "c")}`;
const zone = (match: string) => `-N z; -A FORWARD ${match} -j z; ${chain("-s 192.0.2.70")}`;

test.each<Row>([
  ["a chain for a port", chain(WEB), dropped(INBOUND), ["3 certain: iptables -A FORWARD -i eth0 -j c"]],
  [
    "a chain for a client",
    chain("-s 192.0.2.70"),
    dropped(INBOUND),
    ["3 certain: iptables -A FORWARD -p tcp --dport 8080 -j c"],
  ],
  ["the same, and a ping", chain("-s 192.0.2.70"), dropped(PING), ["3 certain: iptables -A FORWARD -j c"]],
  [
    "the same, and a packet from a tunnel",
    `${GRE}; ${chain("-s 192.0.2.70")}`,
    dropped({ ...INBOUND, in: "t" }),
    ["3 certain: iptables -A FORWARD -i t -p tcp --dport 8080 -j c"],
  ],
  [
    "a chain for a client's port",
    chain(`-s 192.0.2.70 ${WEB}`),
    dropped(INBOUND),
    ["3 certain: iptables -A FORWARD -j c"],
  ],
  [
    "a chain for the site's way out",
    chain("-s 10.1.0.20"),
    dropped(OUTBOUND),
    ["3 certain: iptables -A FORWARD -o eth0 -j c"],
  ],
  [
    "a chain beside jumps by input",
    zone("-i eth2"),
    dropped(INBOUND),
    ["3 certain: iptables -A FORWARD -i eth0 -p tcp --dport 8080 -j c"],
  ],
  [
    "a chain beside jumps by both interfaces",
    zone("-i eth2 -o eth0"),
    dropped(INBOUND),
    ["3 certain: iptables -A FORWARD -i eth0 -o eth1 -p tcp --dport 8080 -j c"],
  ],
  [
    "a chain beside other jumps",
    zone("-o eth2"),
    dropped(INBOUND),
    ["3 certain: iptables -A FORWARD -p tcp --dport 8080 -j c"],
  ],
  [
    "a chain for the gateway's own packets",
    chain(""),
    dropped({ ...INTERNAL, in: "" }, "OUTPUT"),
    ["3 certain: iptables -A OUTPUT -j c"],
  ],
  [
    "a chain of source NAT",
    "-t nat -N c; -t nat -A c -j MASQUERADE",
    OUTBOUND,
    [
      "3 certain: iptables -t nat -A PREROUTING -j c",
      "3 certain: iptables -t nat -A INPUT -j c",
      "3 certain: iptables -t nat -A OUTPUT -j c",
      "3 certain: iptables -t nat -A POSTROUTING -j c",
    ],
  ],
  ["a chain that has one", `${chain(WEB)}; -A INPUT -j c`, dropped(INBOUND), []],
  ["a chain for other packets", chain("-p udp"), dropped(INBOUND), []],
  ["a chain that drops", "-N c; -A c -j DROP", dropped(INBOUND), []],
  [
    "a chain of another table",
    `${nft("filter hook forward", "drop").replaceAll(" c ", " d ")}; ${chain(WEB)}`,
    dropped(INBOUND, "d 1"),
    [],
  ],
  ["a chain for an interface", chain("-i eth0"), dropped(INBOUND), ["3 certain: iptables -A FORWARD -j c"]],
  [
    "a chain for a state",
    chain("-m state --state NEW"),
    dropped(INBOUND),
    ["3 certain: iptables -A FORWARD -j c"],
  ],
  [
    "a chain for a forwarded port",
    chain(WEB),
    dropped(FORWARDED),
    ["3 certain: iptables -A FORWARD -i eth0 -o eth1 -j c"],
  ],
  [
    "a chain for a forwarded server",
    chain("-d 10.1.0.20"),
    dropped(FORWARDED),
    ["3 certain: iptables -A FORWARD -i eth0 -j c"],
  ],
  [
    "a chain for its link",
    chain("-o eth1"),
    dropped(FORWARDED),
    ["3 certain: iptables -A FORWARD -i eth0 -j c"],
  ],
  [
    "a chain beside jumps of which one has no output",
    `${zone("-i eth2 -o eth0")}; -N y; -A FORWARD -i eth1 -j y; -A FORWARD -p udp; -N x; -A INPUT -j x`,
    dropped(INBOUND),
    ["3 certain: iptables -A FORWARD -i eth0 -p tcp --dport 8080 -j c"],
  ],
  [
    "a chain beside jumps of which one has no input",
    `${zone("-i eth2")}; -N y; -A FORWARD -j y`,
    dropped(INBOUND),
    ["3 certain: iptables -A FORWARD -p tcp --dport 8080 -j c"],
  ],
  ["a filter that has dropped nothing", chain(WEB), INBOUND, []],
])("a jump to %s", check);

const FORWARD = dnat("-p tcp --dport 8000");
const TRANSLATED = dropped({ ...FORWARDED, met: ["PREROUTING 1"] });
const DATABASE = { ...TRANSLATED, translated: "10.1.0.20 6379" };

test.each<Row>([
  [
    "a forward",
    FORWARD,
    TRANSLATED,
    [
      "5.5 doubted: iptables -A FORWARD -d 10.1.0.20 -p tcp --dport 8080 -m conntrack --ctstate DNAT -j ACCEPT",
    ],
  ],
  ["a forward that has not acted", FORWARD, dropped(FORWARDED), []],
  ["a forward that is not dropped", FORWARD, { ...TRANSLATED, drop: undefined }, []],
  ["a forward of all ports", dnat(""), TRANSLATED, []],
  ["a reply", FORWARD, { ...TRANSLATED, isReply: true }, []],
  ["a tunnel", FORWARD, { ...TRANSLATED, isOuter: true }, []],
  ["a banned client", `${FORWARD}; -A FORWARD -s 192.0.2.70 -j DROP`, dropped(TRANSLATED, "FORWARD 1"), []],
  ["a database", FORWARD, DATABASE, []],
  [
    "a database with a list of clients",
    dnat("-s 192.0.2.70 -p tcp --dport 8000"),
    DATABASE,
    [
      "5.5 doubted: iptables -A FORWARD -d 10.1.0.20 -p tcp --dport 6379 -m conntrack --ctstate DNAT -j ACCEPT",
    ],
  ],
  ["a forward beside a list of outside clients", `${FORWARD}; ${allow("-s 192.0.2.9")}`, TRANSLATED, []],
  [
    "a forward beside such a list in INPUT",
    `${FORWARD}; ${allow("-s 192.0.2.9", "INPUT")}`,
    TRANSLATED,
    [
      "5.5 doubted: iptables -A FORWARD -d 10.1.0.20 -p tcp --dport 8080 -m conntrack --ctstate DNAT -j ACCEPT",
    ],
  ],
  [
    "a forward beside the site's way out",
    `${FORWARD}; ${allow("-s 10.1.0.0/24")}; ${masquerade("-s 10.2.0.0/24")}`,
    TRANSLATED,
    [
      "5.5 doubted: iptables -A FORWARD -d 10.1.0.20 -p tcp --dport 8080 -m conntrack --ctstate DNAT -j ACCEPT",
    ],
  ],
  [
    "a forward beside the site's ports",
    `${FORWARD}; ${allow("-s 10.1.0.0/24 -p tcp --dport 22")}`,
    TRANSLATED,
    [],
  ],
  ["a forward beside a jump", `${FORWARD}; -N c; -A FORWARD -j c`, TRANSLATED, []],
  ["a forward beside a set", `${FORWARD}; ${ipset()}`, TRANSLATED, []],
  [
    "a forward beside a set of nftables",
    `${FORWARD}; nft 'add table ip t;add set ip t s { type ipv4_addr;}'`,
    TRANSLATED,
    [],
  ],
  [
    "a forward beside the site's replies",
    `${FORWARD}; ${allow("-s 10.1.0.0/24 -p tcp --sport 22")}`,
    TRANSLATED,
    [],
  ],
])("the admission of %s", check);

const MAP_IN = "-t nat -A PREROUTING -d 172.16.0.0/24 -j NETMAP --to 10.1.0.0/24";
const MAP_OUT = "-t nat -A POSTROUTING -s 10.1.0.0/24 -j NETMAP --to 172.16.0.0/24";
const ONE_TO_ONE = dnat("-d 192.0.2.1", "10.1.0.20");

test.each<Row>([
  [
    "inbound NETMAP",
    MAP_IN,
    OUTBOUND,
    ["3 certain: iptables -t nat -A POSTROUTING -o eth0 -s 10.1.0.0/24 -j NETMAP --to 172.16.0.0/24"],
  ],
  [
    "outbound NETMAP",
    MAP_OUT,
    INBOUND,
    ["3 certain: iptables -t nat -A PREROUTING -i eth0 -d 172.16.0.0/24 -j NETMAP --to 10.1.0.0/24"],
  ],
  ["both", `${MAP_IN}; ${MAP_OUT}`, INBOUND, []],
  [
    "one-to-one NAT",
    ONE_TO_ONE,
    OUTBOUND,
    ["3 certain: iptables -t nat -I POSTROUTING -s 10.1.0.20 -o eth0 -j SNAT --to-source 192.0.2.1"],
  ],
  ["the same, and a reply", ONE_TO_ONE, REPLY, []],
  ["the same, and another link", ONE_TO_ONE, { ...OUTBOUND, out: "eth2" }, []],
  ["the same, and another client", ONE_TO_ONE, { ...OUTBOUND, from: "10.1.0.21 40000" }, []],
  ["the same, with SNAT", `${ONE_TO_ONE}; -t nat -A POSTROUTING -j SNAT --to 192.0.2.1`, OUTBOUND, []],
  ["a forward of one protocol", dnat("-d 192.0.2.1 -p tcp", "10.1.0.20"), OUTBOUND, []],
  ["a forward of another machine's address", dnat("-d 192.0.2.70", "10.1.0.20"), OUTBOUND, []],
  ["NETMAP without a prefix", "-t nat -A PREROUTING -j NETMAP --to 10.1.0.0/24", OUTBOUND, []],
  [
    "NETMAP in nftables",
    nft("nat hook prerouting", "ip daddr 172.16.0.0/24 dnat ip prefix to 10.1.0.0/24"),
    OUTBOUND,
    [],
  ],
  [
    "one-to-one NAT in nftables",
    nft("nat hook prerouting", "ip daddr 192.0.2.1 dnat to 10.1.0.20"),
    OUTBOUND,
    [],
  ],
])("the inverse of %s", check);

const v6 = (match: string, name?: string) => `ip6tables ${allow(match, name)}`;
const REPLIES = "-m state --state ESTABLISHED";

test.each<Row>([
  [
    "a port of IPv4",
    allow(WEB),
    dropped(IPV6),
    ["3 doubted: -A FORWARD -p tcp -m tcp --dport 8080 -j ACCEPT  # also for IPv6"],
  ],
  [
    "a port of IPv6",
    v6(WEB),
    dropped(INBOUND),
    ["3 doubted: -A FORWARD -p tcp -m tcp --dport 8080 -j ACCEPT  # also for IPv4"],
  ],
  ["another port", v6("-p tcp --dport 22"), dropped(INBOUND), []],
  ["a port of another chain", v6(WEB, "INPUT"), dropped(INBOUND), []],
  ["a port beside a ban", `${v6(WEB)}; -A FORWARD -s 192.0.2.70 -j DROP`, dropped(INBOUND, "FORWARD 2"), []],
  ["a port for all but one client", v6(`! -s fd00::1 ${WEB}`), dropped(INBOUND), []],
  [
    "an inner link",
    v6("-i eth1"),
    dropped(OUTBOUND),
    ["3 doubted: -A FORWARD -i eth1 -j ACCEPT  # also for IPv4"],
  ],
  ["the uplink", v6("-i eth0"), dropped(INBOUND), []],
  ["a protocol", v6("-p tcp"), dropped(OUTBOUND), []],
  [
    "the replies of INPUT",
    allow(REPLIES, "INPUT"),
    dropped(REPLY),
    ["4.5 doubted: iptables -A FORWARD -m state --state ESTABLISHED -j ACCEPT"],
  ],
  ["the same, and a request", allow(REPLIES, "INPUT"), dropped(OUTBOUND), []],
  ["the same for one link", allow(`-i eth1 ${REPLIES}`, "INPUT"), dropped(REPLY), []],
  ["the same for IPv6", v6(REPLIES, "INPUT"), dropped(REPLY), []],
  [
    "the same, beside another state",
    `${allow(REPLIES, "INPUT")}; ${allow("-m state --state RELATED")}`,
    dropped(REPLY),
    [],
  ],
  [
    "the same, beside a ban",
    `${allow(REPLIES, "INPUT")}; -A FORWARD -s 10.1.0.20 -j DROP`,
    dropped(REPLY, "FORWARD 1"),
    [],
  ],
  [
    "the same, and a user chain",
    `${allow(REPLIES, "INPUT")}; -N c; -A FORWARD -j c; ${allow("-p udp", "c")}; -A c -j DROP`,
    dropped(REPLY, "c 2"),
    [],
  ],
  ["the requests of INPUT", allow("-m state --state NEW", "INPUT"), dropped(REPLY), []],
  ["a drop of replies", `-A INPUT ${REPLIES} -j DROP`, dropped(REPLY), []],
  ["a port of all but one server", v6(`! -d fd00::1 ${WEB}`), dropped(INBOUND), []],
  [
    "the replies of IPv6",
    v6(REPLIES),
    dropped(REPLY),
    [`3 doubted: -A FORWARD ${REPLIES} -j ACCEPT  # also for IPv4`],
  ],
  ["a counter of IPv6", `ip6tables -A FORWARD ${WEB}`, dropped(INBOUND), []],
])("a copy of the rule for %s", check);

const UNUSED = `${ipset("192.0.2.64/28")}; ${allow("-p udp")}`;

test.each<Row>([
  [
    "with the client",
    UNUSED,
    dropped(INBOUND),
    ["4.5 doubted: iptables -A FORWARD -d 10.1.0.20 -m set --match-set s src -p tcp --dport 8080 -j ACCEPT"],
  ],
  ["without it", UNUSED, dropped(INTERNAL), []],
  ["and a reply", UNUSED, dropped({ ...INBOUND, isReply: true }), []],
  ["and a ping", UNUSED, dropped(PING), []],
  ["and a ban", `${UNUSED}; -A FORWARD -s 192.0.2.70 -j DROP`, dropped(INBOUND, "FORWARD 2"), []],
  ["that a rule uses", `${UNUSED}; ${allow(BY_SET, "INPUT")}`, dropped(INBOUND), []],
  ["beside ufw", `${UNUSED}; -N ufw-c; ${allow("", "ufw-c")}`, dropped(INBOUND), []],
  ["beside a bare policy", ipset("192.0.2.70"), dropped(INBOUND), []],
])("a rule for a set %s", check);

test.each<Row>([
  [
    "an empty set",
    `${ipset()}; ${allow(BY_SET)}`,
    dropped(INBOUND),
    [
      "firewall, set: gw looks up a set in rule 1 of filter FORWARD, but the set s is empty. It lacks `ipset add s 192.0.2.70`",
      "gw$ ipset add s 192.0.2.70",
    ],
  ],
  [
    "an element",
    `${ipset("198.51.100.9")}; ${allow(BY_SET)}`,
    dropped(INBOUND),
    [
      "firewall, set: gw looks up a set in rule 1 of filter FORWARD, but the set s does not hold 192.0.2.70. It lacks `ipset add s 192.0.2.70`",
      "the set may leave it out on purpose",
      "gw$ ipset add s 192.0.2.70",
    ],
  ],
  [
    "a jump",
    chain(WEB),
    dropped(INBOUND),
    [
      "firewall, rule: gw has the chain c, but no rule jumps to it. It lacks `iptables -A FORWARD -i eth0 -j c`",
      "gw$ iptables -A FORWARD -i eth0 -j c",
    ],
  ],
  [
    "an admission",
    FORWARD,
    TRANSLATED,
    [
      "firewall, forward: gw forwards the port to 10.1.0.20:8080, but no rule of FORWARD admits the translated request. It lacks `iptables -A FORWARD -d 10.1.0.20 -p tcp --dport 8080 -m conntrack --ctstate DNAT -j ACCEPT`",
      "the new rule admits every client that the port forward accepts",
      "gw$ iptables -A FORWARD -d 10.1.0.20 -p tcp --dport 8080 -m conntrack --ctstate DNAT -j ACCEPT",
    ],
  ],
  [
    "NETMAP",
    MAP_IN,
    OUTBOUND,
    [
      "nat-no-mapping, rule: gw maps 172.16.0.0/24 to 10.1.0.0/24, but not back. It lacks `iptables -t nat -A POSTROUTING -o eth0 -s 10.1.0.0/24 -j NETMAP --to 172.16.0.0/24`",
      "gw$ iptables -t nat -A POSTROUTING -o eth0 -s 10.1.0.0/24 -j NETMAP --to 172.16.0.0/24",
    ],
  ],
  [
    "SNAT",
    ONE_TO_ONE,
    OUTBOUND,
    [
      "nat-no-mapping, rule: gw translates 192.0.2.1 to 10.1.0.20, but not back. It lacks `iptables -t nat -I POSTROUTING -s 10.1.0.20 -o eth0 -j SNAT --to-source 192.0.2.1`",
      "gw$ iptables -t nat -I POSTROUTING -s 10.1.0.20 -o eth0 -j SNAT --to-source 192.0.2.1",
    ],
  ],
  [
    "IPv6",
    allow(WEB),
    dropped(IPV6),
    [
      "firewall, rule: Rule 1 of filter FORWARD on gw sees only IPv4, but the packet was IPv6: `-A FORWARD -p tcp -m tcp --dport 8080 -j ACCEPT` must be `-A FORWARD -p tcp -m tcp --dport 8080 -j ACCEPT  # also for IPv6`",
      "the rule may be meant only for IPv4",
      "gw$ ip6tables -A FORWARD -p tcp -m tcp --dport 8080 -j ACCEPT",
    ],
  ],
  [
    "replies",
    allow(REPLIES, "INPUT"),
    dropped(REPLY),
    [
      "firewall, rule: gw admits replies with `-A INPUT -m state --state ESTABLISHED -j ACCEPT` in INPUT, but not in FORWARD. It lacks `iptables -A FORWARD -m state --state ESTABLISHED -j ACCEPT`",
      "that rule may belong in FORWARD instead",
      "gw$ iptables -A FORWARD -m state --state ESTABLISHED -j ACCEPT",
    ],
  ],
  [
    "a set",
    UNUSED,
    dropped(INBOUND),
    [
      "firewall, set: gw has 192.0.2.70 in the set s, but no rule looks that set up. It lacks `iptables -A FORWARD -d 10.1.0.20 -m set --match-set s src -p tcp --dport 8080 -j ACCEPT`",
      "the set may be meant for another purpose, such as a ban",
      "gw$ iptables -A FORWARD -d 10.1.0.20 -m set --match-set s src -p tcp --dport 8080 -j ACCEPT",
    ],
  ],
])("the text for %s", (_, commands, packet, expected) => {
  expect(inScene(commands, packet, omittedRules).flatMap(longForm)).toEqual(expected);
});

test("remote logins, file shares and databases get no admission for everybody", () => {
  const ports = [22, 23, 139, 445, 1433, 1521, 3306, 3389, 5432, 5900, 6379, 9200, 27017];
  const admitted = inScene(FORWARD, TRANSLATED, ({ config, packets: [packet] }) =>
    [80, ...ports].filter(
      (dport) =>
        omittedRules({ config, packets: [{ ...packet, after: { ...packet.after, dport } }] }).length > 0,
    ),
  );
  expect(admitted).toEqual([80]);
});

const NFT_SET = "nft 'add table ip t;add set ip t s { type ipv4_addr;elements = { 192.0.2.70 };}'";
const inForward = (...rules: string[]) => rules.map((one) => nft("filter hook forward", one)).join("; ");
const UNCALLED = `-N c; ${allow(`-s 192.0.2.70 ${WEB}`, "c")}; -N d; -A INPUT -i eth1 -j d`;
const FOR_ALL = "the new rule admits every client that the port forward accepts";

test.each<Row>([
  [
    "a list of clients on one interface",
    `${ipset()}; ${UNLISTED} -i eth0 -j DROP`,
    dropped(INBOUND, "FORWARD 1"),
    ["set s"],
  ],
  [
    "an unused set of nftables",
    `${NFT_SET}; ${inForward("udp dport 53 accept", "drop")}`,
    dropped(INBOUND, "c 2"),
    ["set s: the set may be meant for another purpose, such as a ban"],
  ],
  [
    "a used one",
    `${NFT_SET}; ${inForward("ip saddr @s udp dport 53 accept", "drop")}`,
    dropped(INBOUND, "c 2"),
    [],
  ],
  ["a chain beside one jump", UNCALLED, dropped(INBOUND), ["rule c"]],
  [
    "a chain beside two equal jumps",
    `${UNCALLED}; -A INPUT -i eth2 -j d`,
    dropped(INBOUND),
    ["rule c: two rules jump to another chain, and one of them may be meant for this one"],
  ],
  [
    "a second port forward",
    `${dnat("-d 192.0.2.9")}; ${FORWARD}`,
    { ...TRANSLATED, met: ["PREROUTING 2"] },
    [`forward 10.1.0.20 8080: ${FOR_ALL}`],
  ],
  [
    "a port forward beside a table without sets",
    `${FORWARD}; nft add table ip t`,
    TRANSLATED,
    [`forward 10.1.0.20 8080: ${FOR_ALL}`],
  ],
  [
    "a rule of another tool and family",
    "nft 'add table ip t;add chain ip t FORWARD { type filter hook forward priority 0;};add rule ip t FORWARD tcp dport 8080 accept'",
    dropped(IPV6),
    [],
  ],
  ["NETMAP", MAP_IN, OUTBOUND, ["rule NETMAP 172.16.0.0/24"]],
  ["one-to-one NAT", ONE_TO_ONE, OUTBOUND, ["rule SNAT 192.0.2.1"]],
  [
    "replies",
    allow("-m state --state RELATED,ESTABLISHED", "INPUT"),
    dropped(REPLY),
    ["rule replies FORWARD: that rule may belong in FORWARD instead"],
  ],
  [
    "a port forward beside a route and an open port",
    `${FORWARD}; ip route add default dev eth0; ${allow("-p udp --dport 53")}`,
    TRANSLATED,
    [`forward 10.1.0.20 8080: ${FOR_ALL}`],
  ],
  [
    "a chain beside a route and a jump of another table",
    `${UNCALLED}; -t raw -N d; -t raw -A OUTPUT -j d; ip route add default dev eth0`,
    dropped(INBOUND),
    ["rule c"],
  ],
])("the missing object and its doubt, for %s", (_, commands, packet, expected) => {
  expect(
    inScene(commands, packet, omittedRules).map(
      ({ fault: { object, doubt } }) => `${object.kind} ${object.key}${doubt ? `: ${doubt}` : ""}`,
    ),
  ).toEqual(expected);
});
