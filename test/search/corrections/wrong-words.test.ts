/** Rules that lack a negation or an interface, or have a similar word in place of the right one. */

import { expect, test } from "vitest";
import { confusions } from "../../../src/search/corrections/confusions.ts";
import { lostOptions } from "../../../src/search/corrections/lost-options.ts";
import {
  allow,
  dnat,
  dropped,
  FORWARDED,
  GRE,
  INBOUND,
  INTERNAL,
  inScene,
  ipset,
  LOCAL,
  longForm,
  mark,
  masquerade,
  nft,
  OUTBOUND,
  OUTER,
  REPLY,
  type Row,
  shortForm,
} from "./scenes.ts";

const check = (...[, commands, packet, expected]: Row) =>
  expect(inScene(commands, packet, lostOptions).map(shortForm)).toEqual(expected);

const redirect = (match: string) => `-t nat -A PREROUTING ${match} -p tcp -j REDIRECT --to-ports 9000`;
const byRule = (packet: typeof LOCAL) => dropped(packet, "FORWARD 1");

test.each<Row>([
  [
    "a proxy for any one server",
    redirect("-d 198.51.100.9"),
    OUTBOUND,
    ["4.5 doubted +control: -A PREROUTING ! -d 198.51.100.9/32 -p tcp -j REDIRECT --to-ports 9000"],
  ],
  [
    "a set of servers",
    `${ipset("198.51.100.9")}; ${redirect("-m set --match-set s dst")}`,
    OUTBOUND,
    ["4.5 doubted +control: -A PREROUTING -p tcp -m set ! --match-set s dst -j REDIRECT --to-ports 9000"],
  ],
  [
    "in nftables",
    nft("nat hook prerouting", "ip daddr 10.2.0.0/24 redirect"),
    OUTBOUND,
    ["4.5 doubted +control: ip daddr != 10.2.0.0/24 redirect"],
  ],
  ["a forward of another address", dnat("-d 10.2.0.1"), OUTBOUND, []],
  [
    "a mark for an own network",
    mark("-d 10.2.0.0/24"),
    OUTBOUND,
    ["9 doubted +control: -A PREROUTING ! -d 10.2.0.0/24 -j MARK --set-xmark 0x1/0xffffffff"],
  ],
  ["a mark for an absent network", mark("-d 172.16.0.0/12"), OUTBOUND, []],
  ["a mark for a public network", mark("-d 192.0.2.0/24"), INTERNAL, []],
  ["a mark for other clients", mark("-s 10.2.0.0/24"), OUTBOUND, []],
  ["a mark for another port", mark("-p tcp --dport 22"), OUTBOUND, []],
  ["a mark with its negation", mark("! -d 10.1.0.0/24"), INTERNAL, []],
  ["a mark that misses twice", mark("-d 10.2.0.0/24 -p udp"), OUTBOUND, []],
  [
    "a mark for an inner link",
    mark("-i eth2"),
    OUTBOUND,
    ["9 doubted +control: -A PREROUTING ! -i eth2 -j MARK --set-xmark 0x1/0xffffffff"],
  ],
  [
    "source NAT towards an own network",
    masquerade("-d 10.2.0.0/24"),
    OUTBOUND,
    ["9 doubted +control: -A POSTROUTING ! -d 10.2.0.0/24 -j MASQUERADE"],
  ],
  [
    "source NAT towards an inner link",
    masquerade("-o eth2"),
    OUTBOUND,
    ["9 doubted +control: -A POSTROUTING ! -o eth2 -j MASQUERADE"],
  ],
  ["source NAT towards the uplink", masquerade("-o eth0"), INTERNAL, []],
  ["source NAT towards an absent link", masquerade("-o eth9"), INTERNAL, []],
  ["hairpin NAT", masquerade("-d 10.2.0.30 -p tcp --dport 81"), OUTBOUND, []],
  ["an exemption", `-t mangle ${allow("-d 10.2.0.0/24")}`, OUTBOUND, []],
  ["a filter", "-N c; -A FORWARD -i eth2 -j c", dropped(OUTBOUND), []],
  [
    "a mark for an own and a public network",
    `${ipset("10.2.0.30", "198.51.100.9")}; ${mark("-m set --match-set s dst")}`,
    OUTBOUND,
    [],
  ],
  [
    "source NAT towards both",
    `${ipset("10.2.0.30", "198.51.100.9")}; ${masquerade("-m set --match-set s dst")}`,
    OUTBOUND,
    [],
  ],
])("a lost negation: %s", check);

const BAN = "-A INPUT -s 192.0.2.70 -p udp --dport 4789 -j DROP";

test.each<Row>([
  [
    "a RETURN for the client",
    "-A FORWARD -s 192.0.2.70 -d 10.1.0.20 -j RETURN",
    dropped(INBOUND),
    ["3 doubted: -A FORWARD ! -s 192.0.2.70/32 -d 10.1.0.20/32 -j RETURN"],
  ],
  ["a RETURN in NAT", "-t nat -A PREROUTING -i eth0 -s 192.0.2.70 -j RETURN", INBOUND, []],
  [
    "a ban of a tunnel's peer",
    BAN,
    dropped(OUTER, "INPUT 1"),
    ["6 in use: -A INPUT ! -s 192.0.2.70/32 -p udp -m udp --dport 4789 -j DROP"],
  ],
  ["a ban of a client", BAN, dropped({ ...OUTER, isOuter: false }, "INPUT 1"), []],
  ["a ban without a port", "-A INPUT -s 192.0.2.70 -j DROP", dropped(OUTER, "INPUT 1"), []],
  ["a ban that has not dropped it", BAN, dropped(OUTER), []],
])("an inverted guard: %s", check);

const SNAT = "-t nat -A POSTROUTING -s 10.1.0.0/24 -j SNAT --to";
const TO_DMZ = { ...OUTBOUND, to: "10.2.0.30 5432", out: "eth2" };
const TO_TUNNEL = { ...OUTBOUND, to: "172.16.0.9 80", out: "t" };

test.each<Row>([
  [
    "SNAT to the address of another link",
    `${SNAT} 192.0.2.1`,
    TO_DMZ,
    ["3 doubted: -A POSTROUTING -s 10.1.0.0/24 -o eth0 -j SNAT --to-source 192.0.2.1"],
  ],
  [
    "the same for a tunnel's packet",
    `${SNAT} 192.0.2.1`,
    { ...TO_DMZ, isOuter: true },
    ["1 certain: -A POSTROUTING -s 10.1.0.0/24 -o eth0 -j SNAT --to-source 192.0.2.1"],
  ],
  ["SNAT to the address of the packet's link", `${SNAT} 192.0.2.1`, OUTBOUND, []],
  [
    "SNAT to the address of another machine",
    `${SNAT} 192.0.2.70`,
    TO_DMZ,
    ["3 doubted +control: -A POSTROUTING -s 10.1.0.0/24 -o eth1 -j SNAT --to-source 192.0.2.70"],
  ],
  [
    "SNAT to an address of the loopback",
    `ip addr add 172.16.0.1/32 dev lo; ${SNAT} 172.16.0.1`,
    TO_DMZ,
    ["3 doubted +control: -A POSTROUTING -s 10.1.0.0/24 -o eth1 -j SNAT --to-source 172.16.0.1"],
  ],
  [
    "MASQUERADE into a tunnel",
    `${GRE}; ${masquerade("")}`,
    TO_TUNNEL,
    ["3 doubted: -A POSTROUTING -o eth0 -j MASQUERADE"],
  ],
  [
    "the same for a tunnel's packet",
    `${GRE}; ${masquerade("")}`,
    { ...TO_TUNNEL, isOuter: true },
    ["1 doubted: -A POSTROUTING -o eth0 -j MASQUERADE"],
  ],
  [
    "the same for one destination",
    `${GRE}; ${masquerade("-d 172.16.0.9")}`,
    TO_TUNNEL,
    ["3 doubted +control: -A POSTROUTING -d 172.16.0.9/32 -o eth1 -j MASQUERADE"],
  ],
  ["MASQUERADE with its interface", masquerade("-o eth2"), TO_DMZ, []],
  [
    "a mark",
    mark(""),
    REPLY,
    ["3 doubted +control: -A PREROUTING -i eth0 -j MARK --set-xmark 0x1/0xffffffff"],
  ],
  [
    "a mark in nftables",
    nft("filter hook prerouting", "meta mark set 1").replace("priority 0", "priority -150"),
    REPLY,
    ['3 doubted +control: iifname "eth0" meta mark set 0x00000001'],
  ],
  [
    "a mark, and a packet without a route",
    mark(""),
    { ...REPLY, out: undefined },
    ["3 doubted +control: -A PREROUTING -i eth0 -j MARK --set-xmark 0x1/0xffffffff"],
  ],
  ["a mark, and a packet that ends here", mark(""), LOCAL, []],
  ["a mark, and a packet that starts here", mark(""), { ...OUTBOUND, in: "" }, []],
  ["a mark in OUTPUT", mark("", "1", "OUTPUT"), REPLY, []],
  ["a drop", "-t mangle -A PREROUTING -j DROP", REPLY, []],
  ["a filter", allow(""), dropped(REPLY), []],
  [
    "MASQUERADE into a tunnel with the default route",
    `${GRE}; ip route add default dev t; ${masquerade("")}`,
    TO_TUNNEL,
    ["3 doubted: -A POSTROUTING -o eth0 -j MASQUERADE"],
  ],
  [
    "MASQUERADE into a NIC",
    masquerade(""),
    TO_DMZ,
    ["3 doubted +control: -A POSTROUTING -o eth1 -j MASQUERADE"],
  ],
])("a lost interface: %s", check);

const list = (more: string, chain = "FORWARD") => `-A ${chain} ! -s 192.0.2.64/28 ${more} -j DROP`;

test.each<Row>([
  [
    "on all interfaces",
    list(""),
    byRule(OUTBOUND),
    ["3 doubted: -A FORWARD ! -s 192.0.2.64/28 -i eth0 -j DROP"],
  ],
  [
    "on the wrong one",
    list("-i eth1"),
    byRule(OUTBOUND),
    ["3 doubted: -A FORWARD ! -s 192.0.2.64/28 -i eth0 -j DROP"],
  ],
  ["for one port", list("-p tcp --dport 81"), byRule(OUTBOUND), []],
  ["that has not dropped the packet", list(""), dropped(OUTBOUND), []],
  ["and a stranger from outside", list(""), byRule({ ...INBOUND, from: "192.0.2.9 40000" }), []],
  ["in INPUT", list("", "INPUT"), dropped({ ...OUTBOUND, out: "" }, "INPUT 1"), []],
  ["of inside clients", "-A FORWARD ! -s 10.2.0.0/24 -j DROP", byRule(OUTBOUND), []],
  [
    "of clients on two links",
    `${ipset("192.0.2.70")}; ipset add s 10.2.0.30; -A FORWARD -m set ! --match-set s src -j DROP`,
    byRule(OUTBOUND),
    [],
  ],
  ["of servers", "-A FORWARD ! -d 192.0.2.9 -j DROP", byRule(OUTBOUND), []],
])("a list of clients %s", check);

test.each<Row>([
  [
    "all from the site",
    "-A FORWARD -i eth1 -j DROP",
    byRule(REPLY),
    ["4 in use: -A FORWARD -i eth0 -j DROP"],
  ],
  [
    "all to the uplink",
    "-A FORWARD -o eth0 -j DROP",
    byRule(REPLY),
    ["4 in use: -A FORWARD -o eth1 -j DROP"],
  ],
  ["a request", "-A FORWARD -i eth1 -j DROP", byRule(OUTBOUND), []],
  ["another rule", "-A FORWARD -i eth1 -j DROP", dropped(REPLY), []],
  ["two conditions", "-A FORWARD -i eth1 -p tcp -j DROP", byRule(REPLY), []],
  ["no interface", "-A FORWARD -p tcp -j DROP", byRule(REPLY), []],
  ["between inner links", "-A FORWARD -i eth1 -j DROP", byRule({ ...REPLY, out: "eth2" }), []],
  ["from the uplink", "-A FORWARD -o eth0 -j DROP", byRule({ ...REPLY, in: "eth0" }), []],
  ["from the gateway", "-A OUTPUT -o eth0 -j DROP", dropped({ ...REPLY, in: "" }, "OUTPUT 1"), []],
])("a drop of replies: %s", check);

const connmark = (option: string) => `-t mangle -A PREROUTING -i eth0 -j CONNMARK ${option}`;
const MANGLE = (rule: string) => nft("filter hook prerouting", rule).replace("priority 0", "priority -150");

test.each<Row>([
  [
    "a saved mark that nothing sets",
    connmark("--save-mark"),
    INBOUND,
    [
      "3 doubted +control: -A PREROUTING -i eth0 -j CONNMARK --restore-mark --nfmask 0xffffffff --ctmask 0xffffffff",
    ],
  ],
  [
    "the same in nftables",
    MANGLE("ct mark set meta mark"),
    INBOUND,
    ["3 doubted +control: meta mark set ct mark"],
  ],
  ["a saved mark that a rule sets", `${connmark("--save-mark")}; ${mark("-i eth0")}`, INBOUND, []],
  ["a saved mark of other packets", connmark("--save-mark"), OUTBOUND, []],
  [
    "a restored mark that nothing saves",
    `${connmark("--restore-mark")}; ${mark("-i eth0")}`,
    INBOUND,
    ["3 doubted +control: -A PREROUTING -i eth0 -j CONNMARK --set-xmark 0x1/0xffffffff"],
  ],
  [
    "the same in nftables",
    `${MANGLE("meta mark set 1")}; ${MANGLE("meta mark set ct mark")}`,
    INBOUND,
    ["3 doubted +control: ct mark set 0x00000001"],
  ],
  [
    "a restored mark that is saved",
    `${connmark("--restore-mark")}; ${mark("-i eth0")}; ${connmark("--save-mark")}`,
    INBOUND,
    [],
  ],
  ["a mark that is not restored", mark("-i eth0"), INBOUND, []],
  [
    "SNAT in a filter",
    allow("-m conntrack --ctstate ESTABLISHED,SNAT"),
    dropped(FORWARDED),
    ["3 doubted +control: -A FORWARD -m conntrack --ctstate ESTABLISHED,DNAT -j ACCEPT"],
  ],
  ["SNAT in a drop", "-A FORWARD -m conntrack --ctstate SNAT -j DROP", dropped(FORWARDED), []],
  ["SNAT in a mark", mark("-m conntrack --ctstate SNAT"), FORWARDED, []],
  [
    "a port without a verdict",
    "-A FORWARD -p tcp --dport 8080",
    dropped(INBOUND),
    ["3 doubted +control: -A FORWARD -p tcp -m tcp --dport 8080 -j ACCEPT"],
  ],
  [
    "the same with a comment",
    nft("filter hook forward", 'tcp dport 8080 comment "web"'),
    dropped(INBOUND),
    ['3 doubted +control: tcp dport 8080 accept comment "web"'],
  ],
  ["the same without a drop", "-A FORWARD -p tcp --dport 8080", INBOUND, []],
  ["a counter of one client", "-A FORWARD -s 192.0.2.70", dropped(INBOUND), []],
  ["a counter in mangle", "-t mangle -A FORWARD -d 10.1.0.20", INBOUND, []],
  ["port knocking", "-A FORWARD -p tcp --dport 8080 -m recent --set", dropped(INBOUND), []],
  ["a port with a verdict", allow("-p tcp --dport 8080"), dropped(INBOUND), []],
  [
    "SNAT in nftables",
    nft("filter hook forward", "ct status snat accept"),
    dropped(FORWARDED),
    ["3 doubted +control: ct status dnat accept"],
  ],
  [
    "a counter with an unread condition",
    nft("filter hook forward", "tcp dport 8080 iifgroup 0"),
    dropped(INBOUND),
    [],
  ],
])("a confused word: %s", (_, commands, packet, expected) => {
  expect(inScene(commands, packet, confusions).map(shortForm)).toEqual(expected);
});

test.each<Row>([
  [
    "a negation",
    masquerade("-o eth2"),
    OUTBOUND,
    [
      "nat-no-mapping, rule: Rule 1 of nat POSTROUTING on gw lacks a negation: the request had the output interface eth0: `-A POSTROUTING -o eth2 -j MASQUERADE` must be `-A POSTROUTING ! -o eth2 -j MASQUERADE`",
      "the line may be meant as it is, and another one may be missing",
      "gw$ iptables -t nat -R POSTROUTING \"$(iptables -t nat -S POSTROUTING | sed 1d | grep -nxF -m 1 -e '-A POSTROUTING -o eth2 -j MASQUERADE' | cut -d: -f1)\" ! -o eth2 -j MASQUERADE",
    ],
  ],
  [
    "an interface",
    `${SNAT} 192.0.2.1`,
    TO_DMZ,
    [
      "nat-no-mapping, rule: Rule 1 of nat POSTROUTING on gw lacks the output interface, so it also acts on the request on eth2: `-A POSTROUTING -s 10.1.0.0/24 -j SNAT --to-source 192.0.2.1` must be `-A POSTROUTING -s 10.1.0.0/24 -o eth0 -j SNAT --to-source 192.0.2.1`",
      "the line may be meant for other interfaces, and would lose that purpose",
      "gw$ iptables -t nat -R POSTROUTING \"$(iptables -t nat -S POSTROUTING | sed 1d | grep -nxF -m 1 -e '-A POSTROUTING -s 10.1.0.0/24 -j SNAT --to-source 192.0.2.1' | cut -d: -f1)\" -s 10.1.0.0/24 -o eth0 -j SNAT --to-source 192.0.2.1",
    ],
  ],
  [
    "a list",
    list("-i eth1"),
    byRule(OUTBOUND),
    [
      "firewall, rule: Rule 1 of filter FORWARD on gw lists clients behind eth0, but drops the request from eth1: `-A FORWARD ! -s 192.0.2.64/28 -i eth1 -j DROP` must be `-A FORWARD ! -s 192.0.2.64/28 -i eth0 -j DROP`",
      "the line may be meant for eth1, and would lose that purpose",
      "gw$ iptables -R FORWARD \"$(iptables -t filter -S FORWARD | sed 1d | grep -nxF -m 1 -e '-A FORWARD ! -s 192.0.2.64/28 -i eth1 -j DROP' | cut -d: -f1)\" ! -s 192.0.2.64/28 -i eth0 -j DROP",
    ],
  ],
  [
    "a drop",
    "-A FORWARD -i eth1 -j DROP",
    byRule(REPLY),
    [
      "firewall, rule: Rule 1 of filter FORWARD on gw has the wrong direction: it drops the replies of the site: `-A FORWARD -i eth1 -j DROP` must be `-A FORWARD -i eth0 -j DROP`",
      "the line may be meant for the site's own requests, and would lose that purpose",
      "gw$ iptables -R FORWARD \"$(iptables -t filter -S FORWARD | sed 1d | grep -nxF -m 1 -e '-A FORWARD -i eth1 -j DROP' | cut -d: -f1)\" -i eth0 -j DROP",
    ],
  ],
  [
    "a verdict",
    "-A FORWARD -d 10.1.0.20",
    dropped(INBOUND),
    [
      "firewall, rule: Rule 1 of filter FORWARD on gw matches the packet, but has no verdict: `-A FORWARD -d 10.1.0.20/32` must be `-A FORWARD -d 10.1.0.20/32 -j ACCEPT`",
      "the line may be meant for counting, and would lose that purpose",
      "gw$ iptables -R FORWARD \"$(iptables -t filter -S FORWARD | sed 1d | grep -nxF -m 1 -e '-A FORWARD -d 10.1.0.20/32' | cut -d: -f1)\" -d 10.1.0.20/32 -j ACCEPT",
    ],
  ],
])("the text and the commands for %s", (_, commands, packet, expected) => {
  expect(
    inScene(commands, packet, (scene) => [...lostOptions(scene), ...confusions(scene)]).flatMap(longForm),
  ).toEqual(expected);
});

test.each([
  [
    masquerade("-o eth2"),
    OUTBOUND,
    "corrects",
    expect.stringMatching(/^The cause is not confirmed, because the line may be meant as it is/),
  ],
  ["-A FORWARD -i eth1 -j DROP", byRule(REPLY), "completes", expect.stringContaining("own requests")],
  [`${SNAT} 192.0.2.1`, { ...TO_DMZ, isOuter: true }, "corrects", undefined],
])(
  "the fix for `%s` may close connections only if the line is not in use",
  (commands, packet, effect, remainder) => {
    const [{ remedies }] = inScene(commands, packet, lostOptions).map(({ fault }) => fault);
    expect(remedies.map((one) => [one.effect, one.remainder])).toEqual([[effect, remainder]]);
  },
);

test("the key of a map gets no negation", () => {
  expect(
    inScene(
      nft("nat hook postrouting", "snat to ip daddr map { 10.2.0.30 : 10.2.0.1 }"),
      OUTBOUND,
      lostOptions,
    ),
  ).toEqual([]);
});
