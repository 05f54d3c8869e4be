/** The routes, policy rules and marks to which other objects lead. */

import { expect, test } from "vitest";
import { omittedRoutes } from "../../../src/search/corrections/omitted-routes.ts";
import {
  allow,
  GRE,
  inScene,
  LOCAL,
  longForm,
  mark,
  masquerade,
  OUTBOUND,
  type Packet,
  PING,
  REPLY,
  type Row,
  shortForm,
} from "./scenes.ts";

const check = (...[, commands, packet, expected]: Row) =>
  expect(inScene(commands, packet, omittedRoutes).map(shortForm)).toEqual(expected);

const RULE = "ip rule add from 10.1.0.20 lookup 7";
const DEFAULT = "ip route add default via 192.0.2.70 table 7";
const COPIED = "ip route add 192.0.2.0/24 dev eth0 table 7";
const AT_WEB = { ...OUTBOUND, on: "web", in: "" };
const TO_REMOTE = { ...OUTBOUND, to: "172.16.0.9 80" };
const TO_DMZ = { ...OUTBOUND, to: "10.2.0.30 80" };
const NAMESPACE = [
  "ip netns add box; ip link add v up type veth peer name e netns box; ip addr add 10.9.0.1/24 dev v",
  "ip -n box link set e up; ip -n box addr add 10.9.0.2/24 dev e; db$ ip addr add 10.9.0.3/24 dev eth0",
].join("; ");
const IN_BOX = { ...OUTBOUND, on: "box", from: "10.9.0.2 40000", in: "" };

test.each<Row>([
  [
    "an empty table",
    `web$ ${RULE}`,
    AT_WEB,
    ["3 certain: ip route add default via 10.1.0.1 dev eth0 table 7"],
  ],
  ["an empty table, and a neighbour", `web$ ${RULE}`, { ...AT_WEB, to: "10.1.0.1 80" }, []],
  [
    "an empty table beside a tunnel",
    `${GRE}; ip addr add 10.9.0.1/24 dev t; ${RULE}`,
    TO_REMOTE,
    ["3 certain: ip route add default dev t table 7"],
  ],
  ["the main table", "ip rule add from 10.1.0.20 lookup main", TO_REMOTE, []],
  [
    "a table with one of the links",
    `${RULE}; ${DEFAULT}; ${COPIED}`,
    TO_DMZ,
    ["6 certain: ip route add 10.2.0.0/24 dev eth2 table 7"],
  ],
  ["the same, and that link", `${RULE}; ${DEFAULT}; ${COPIED}`, OUTBOUND, []],
  ["the same, and a remote server", `${RULE}; ${DEFAULT}; ${COPIED}`, TO_REMOTE, []],
  ["a table with none of the links", `${RULE}; ${DEFAULT}; ip route add 172.16.0.0/12 dev eth0`, TO_DMZ, []],
  ["a namespace", NAMESPACE, IN_BOX, ["3 certain: ip route add default via 10.9.0.1 dev e"]],
  [
    "a namespace, and its reply",
    NAMESPACE,
    { ...IN_BOX, from: "192.0.2.70 40000", to: "10.9.0.2 80" },
    ["3 certain: ip route add default via 10.9.0.1 dev e"],
  ],
  ["a namespace that has one", `${NAMESPACE}; ip -n box route add default via 10.9.0.1`, IN_BOX, []],
  ["the host of a namespace", NAMESPACE, TO_REMOTE, []],
  [
    "an empty table beside a tunnel that needs ARP",
    `ip link add name t up type gretap remote 192.0.2.70; ip addr add 10.9.0.1/24 dev t; ${RULE}`,
    TO_REMOTE,
    [],
  ],
  [
    "the main table beside a router",
    "web$ ip route del default; web$ ip rule add from 10.1.0.20 lookup main",
    AT_WEB,
    [],
  ],
])("a route for %s", check);

const USED = `${DEFAULT}; ip rule add iif eth2 lookup 7`;
const OWN = { ...OUTBOUND, from: "192.0.2.1 40000", in: "" };

test.each<Row>([
  ["an unused table", DEFAULT, OUTBOUND, ["3 certain: ip rule add from 10.1.0.0/24 lookup 7"]],
  ["an unused table, and an unknown client", DEFAULT, { ...OUTBOUND, from: "172.16.0.9 40000" }, []],
  ["a used table", USED, OUTBOUND, []],
  ["a used table, and an own address", USED, OWN, ["3 certain: ip rule add from 192.0.2.1 lookup 7"]],
  [
    "a mark that nothing tests",
    `${USED}; ${mark("", "2")}`,
    OUTBOUND,
    ["3 certain: ip rule add fwmark 0x2 lookup 7"],
  ],
  ["a cleared mark", `${USED}; ${mark("", "0")}`, OUTBOUND, []],
  [
    "a mark beside a whole one",
    `${DEFAULT}; ${mark("", "2")}; ${mark("", "3")}; ip rule add fwmark 3 lookup 7`,
    OUTBOUND,
    ["3 certain: ip rule add fwmark 0x2 lookup 7"],
  ],
  [
    "a mark beside a mask",
    `${DEFAULT}; ${mark("", "3")}; ${mark("", "1")}; ip rule add fwmark 1/1 lookup 7`,
    OUTBOUND,
    [],
  ],
  [
    "a mark beside an inverted rule",
    `${DEFAULT}; ${mark("", "2")}; ip rule add not iif eth2 lookup 7`,
    OUTBOUND,
    [],
  ],
  [
    "an unused table beside an inverted rule",
    `${DEFAULT}; ${mark("", "2")}; ip rule add not iif eth2 lookup 8`,
    OUTBOUND,
    ["3 certain: ip rule add fwmark 0x2 lookup 7"],
  ],
  [
    "a mark outside a mask",
    `${DEFAULT}; ${mark("", "2")}; ${mark("", "1")}; ip rule add fwmark 1/1 lookup 7`,
    OUTBOUND,
    [],
  ],
])("a policy rule for %s", check);

const BY_MARK = "ip rule add fwmark 1 lookup 7";
const RESTORE = "-t mangle -A PREROUTING -i eth2 -j CONNMARK --restore-mark";

test.each<Row>([
  [
    "a policy rule",
    BY_MARK,
    OUTBOUND,
    [
      "3 certain: iptables -t mangle -A PREROUTING -s 10.1.0.20 -d 192.0.2.70 -p tcp --dport 81 -j MARK --set-mark 0x1",
    ],
  ],
  [
    "the same, and an own request",
    `${BY_MARK}; ${RESTORE}`,
    OWN,
    ["3 certain: iptables -t mangle -A OUTPUT -d 192.0.2.70 -p tcp --dport 81 -j MARK --set-mark 0x1"],
  ],
  ["the same, and a ping", BY_MARK, PING, []],
  [
    "the same, with CONNMARK",
    `${BY_MARK}; ${RESTORE}`,
    PING,
    [
      "3 certain: iptables -t mangle -A PREROUTING -i eth0 -m conntrack --ctstate NEW -j CONNMARK --set-mark 0x1",
    ],
  ],
  ["the same, which has its mark", `${BY_MARK}; ${mark("-i eth2")}`, OUTBOUND, []],
  [
    "a virtual service",
    "ipvsadm -A -f 1",
    LOCAL,
    ["3 certain: iptables -t mangle -A PREROUTING -d 192.0.2.1 -p tcp --dport 8000 -j MARK --set-mark 1"],
  ],
  ["a reply", BY_MARK, REPLY, []],
  [
    "a reply, with CONNMARK",
    RESTORE,
    REPLY,
    ["3 certain: iptables -t mangle -A PREROUTING -i eth1 -j CONNMARK --restore-mark"],
  ],
  [
    "an own reply",
    RESTORE,
    { ...REPLY, in: "" },
    ["3 certain: iptables -t mangle -A OUTPUT -j CONNMARK --restore-mark"],
  ],
])("a mark for %s", check);

test.each<Row>([
  [
    "a default route",
    `web$ ${RULE}`,
    AT_WEB,
    [
      "no-route, route: web has a policy rule for table 7, but that table has no route to 192.0.2.70. It lacks `ip route add default via 10.1.0.1 dev eth0 table 7`",
    ],
  ],
  [
    "a link's route",
    `${RULE}; ${DEFAULT}; ${COPIED}`,
    TO_DMZ,
    [
      "no-route, route: gw has a policy rule for table 7, whose default route also takes the packets for eth2. It lacks `ip route add 10.2.0.0/24 dev eth2 table 7`",
    ],
  ],
  [
    "a namespace",
    NAMESPACE,
    IN_BOX,
    [
      "no-route, route: gw/box has no route to 192.0.2.70. It lacks `ip route add default via 10.9.0.1 dev e`",
    ],
  ],
  [
    "a policy rule",
    DEFAULT,
    OUTBOUND,
    [
      "no-route, policy-rule: gw has routes in table 7, but no policy rule selects them for the packet. It lacks `ip rule add from 10.1.0.0/24 lookup 7`",
    ],
  ],
  [
    "a mark",
    BY_MARK,
    OUTBOUND,
    [
      "firewall, rule: gw waits for the mark 0x1, but no rule sets it. It lacks `iptables -t mangle -A PREROUTING -s 10.1.0.20 -d 192.0.2.70 -p tcp --dport 81 -j MARK --set-mark 0x1`",
    ],
  ],
])("the text for %s", (_, commands, packet, expected) => {
  const edits = inScene(commands, packet, omittedRoutes);
  expect(edits.map((one) => longForm(one)[0])).toEqual(expected);
  // The key tells apart the missing objects of one namespace.
  const { object, correction } = edits[0].fault;
  expect(correction!.working.split(" ")).toEqual(expect.arrayContaining(object.key.split(" ")));
});

const FROM_LAN = { ...IN_BOX, from: "10.1.0.20 40000", to: "10.9.0.2 80" };
const PUBLIC_BOX = NAMESPACE.replaceAll("10.9.0.", "203.0.113.");

test.each<[string, string, Packet, unknown[]]>([
  [
    "source NAT for its client",
    `${NAMESPACE}; ${masquerade("-s 10.1.0.0/24")}`,
    FROM_LAN,
    [3, "a source NAT rule may be meant for this request instead"],
  ],
  ["other rules", `${NAMESPACE}; ${masquerade("-s 10.2.0.0/24")}; ${allow("")}`, FROM_LAN, [3, undefined]],
  [
    "source NAT and a private server",
    `${NAMESPACE}; ${masquerade("")}`,
    { ...IN_BOX, to: "10.1.0.20 80" },
    [3, undefined],
  ],
  [
    "another route",
    `${NAMESPACE}; ip -n box route add 10.7.0.0/24 dev e`,
    IN_BOX,
    [6, "a narrower route may be meant"],
  ],
  ["a public address and a private client", PUBLIC_BOX, { ...FROM_LAN, to: "203.0.113.2 80" }, []],
  [
    "a public address and a public server",
    PUBLIC_BOX,
    { ...IN_BOX, from: "203.0.113.2 40000" },
    [3, undefined],
  ],
])("the cost and the doubt of a default route for a namespace with %s", (_, commands, packet, expected) => {
  expect(inScene(commands, packet, omittedRoutes).flatMap(({ cost, fault }) => [cost, fault.doubt])).toEqual(
    expected,
  );
});
