/** The packets of a failed connection as each machine saw them, and the corrections that follow from them. */

import { expect, test } from "vitest";
import { listen } from "../../../../src/check/exchange/exchange.ts";
import { lossesOf } from "../../../../src/check/exchange/loss.ts";
import { correctionsOf, withClosestRule } from "../../../../src/check/search/corrections/index.ts";
import { packetsOf, type SeenPacket } from "../../../../src/check/search/corrections/packets.ts";
import type { Fault } from "../../../../src/inspect/failure/failure.ts";
import { distinct } from "../../../../src/util/group-by.ts";
import { changed, hostOf, ip, ROUTED, startLab } from "../../labs.ts";

const { lab } = startLab(ROUTED);

/** Calls `work` with the suspected cause of a failed call from `app` to `db`. */
const afterCall = <T>(lines: string[], address: string, work: (found: Fault) => T): T =>
  changed(lab, lines, (testbed) => {
    const [from, db] = [hostOf(lab, "app"), hostOf(lab, "db")];
    listen(db, "udp", 80);
    const exchange = { from, protocol: "udp", address: ip(address), port: 80, servers: [db] } as const;
    return work(lossesOf(testbed, [exchange], [], false)[0].suspicion);
  });

/** Returns `MACHINE IN>OUT KIND PROTOCOL DESTINATION`, the rules that have acted, and the drop. `?` is no route. */
function packetText({
  ns,
  in: input,
  out = "?",
  isOuter,
  isReply,
  protocol,
  before,
  after,
  met,
  drop,
}: SeenPacket) {
  return [
    `${ns.kernel.name} ${input}>${out}`,
    isOuter && "outer",
    isReply && "reply",
    protocol,
    distinct([before.dst, after.dst]).join(" then "),
    ...met.map(({ chain, number }) => `met ${chain} ${number}`),
    drop && `dropped by ${drop.chain} ${drop.number}`,
  ]
    .filter(Boolean)
    .join(" ");
}

const tunnel = (machine: string, name: string, options: string, address: string) =>
  `${machine}$ ip link add ${name} up type ${options}; ip addr add ${address}/24 dev ${name}`;
const GRE = [
  tunnel("app", "t", "gre remote 10.2.0.10", "10.9.0.1"),
  tunnel("db", "t", "gre remote 10.1.0.10", "10.9.0.2"),
];
/** VXLAN from `app` to `db`, which r1 carries to `db` in GRE. */
const NESTED = [
  tunnel("r1", "t", "gre remote 10.2.0.10", "10.9.0.1"),
  tunnel("db", "t", "gre remote 10.2.0.1", "10.9.0.2"),
  tunnel("app", "v", "vxlan id 7 dstport 4789 remote 10.9.0.2", "10.8.0.1"),
  "app$ ip neigh add 10.8.0.2 dev v lladdr 02:00:00:00:00:02",
];

test.each<[string, string[], string, string[]]>([
  [
    "a dropped request",
    ["r1$ iptables -t nat -A PREROUTING -j DNAT --to 10.2.0.10; iptables -P FORWARD DROP"],
    "10.1.0.1",
    [
      "app >eth0 udp 10.1.0.1",
      "r1 eth0>eth1 udp 10.1.0.1 then 10.2.0.10 met PREROUTING 1 dropped by FORWARD 0",
    ],
  ],
  [
    "a dropped reply",
    ["app$ iptables -A INPUT -j DROP"],
    "10.2.0.10",
    [
      "app >eth0 udp 10.2.0.10",
      "r1 eth0>eth1 udp 10.2.0.10",
      "db eth0> udp 10.2.0.10",
      "db >eth0 reply udp 10.1.0.10",
      "r1 eth1>eth0 reply udp 10.1.0.10",
      "app eth0> reply udp 10.1.0.10 met INPUT 1 dropped by INPUT 1",
    ],
  ],
  ["a client without a route", ["app$ ip route del default"], "10.2.0.10", ["app >? 10.2.0.10"]],
  [
    "a server without a route",
    ["db$ ip route del default"],
    "10.2.0.10",
    [
      "app >eth0 udp 10.2.0.10",
      "r1 eth0>eth1 udp 10.2.0.10",
      "db eth0> udp 10.2.0.10",
      "db >? reply 10.1.0.10",
    ],
  ],
  [
    "a bridge",
    [
      "r1$ ip link add b up type bridge; ip link set eth0 master b; ip addr flush dev eth0; ip addr add 10.1.0.1/24 dev b; iptables -P FORWARD DROP",
    ],
    "10.2.0.10",
    ["app >eth0 udp 10.2.0.10", "r1 b>eth1 udp 10.2.0.10 dropped by FORWARD 0"],
  ],
  [
    "an outer packet that a router drops",
    [
      ...GRE,
      "app$ iptables -A OUTPUT -p udp -j ACCEPT; iptables -A OUTPUT -p gre -j ACCEPT",
      "r1$ iptables -P FORWARD DROP",
    ],
    "10.9.0.2",
    [
      "app >t udp 10.9.0.2 met OUTPUT 1",
      "app >eth0 outer gre 10.2.0.10 met OUTPUT 2",
      "r1 eth0>eth1 outer gre 10.2.0.10 dropped by FORWARD 0",
    ],
  ],
  [
    "an inner packet",
    [...GRE, "db$ iptables -A INPUT -p gre -j ACCEPT; iptables -A INPUT -j DROP"],
    "10.9.0.2",
    [
      "app >t udp 10.9.0.2",
      "app >eth0 outer gre 10.2.0.10",
      "r1 eth0>eth1 outer gre 10.2.0.10",
      "db t> udp 10.9.0.2 met INPUT 2 dropped by INPUT 2",
      "db eth0> outer gre 10.2.0.10 met INPUT 1",
    ],
  ],
  [
    "an inner reply",
    [...GRE, "app$ iptables -A INPUT -i t -j DROP"],
    "10.9.0.2",
    [
      "app >t udp 10.9.0.2",
      "app >eth0 outer gre 10.2.0.10",
      "r1 eth0>eth1 outer gre 10.2.0.10",
      "db t> udp 10.9.0.2",
      "db eth0> outer gre 10.2.0.10",
      "db >t reply udp 10.9.0.1",
      "db >eth0 outer gre 10.1.0.10",
      "r1 eth1>eth0 outer gre 10.1.0.10",
      "app t> reply udp 10.9.0.1 met INPUT 1 dropped by INPUT 1",
      "app eth0> outer gre 10.1.0.10",
    ],
  ],
  [
    "a tunnel in a tunnel",
    [...NESTED, "db$ iptables -A INPUT -i t -j DROP"],
    "10.8.0.2",
    [
      "app >v udp 10.8.0.2",
      "app >eth0 outer udp 10.9.0.2",
      "r1 eth0>t outer udp 10.9.0.2",
      "r1 >eth1 outer gre 10.2.0.10",
      "db t> outer udp 10.9.0.2 met INPUT 1 dropped by INPUT 1",
      "db eth0> outer gre 10.2.0.10",
    ],
  ],
])("the packets of %s", (_, lines, address, expected) => {
  expect(afterCall(lines, address, (found) => distinct(packetsOf(lab, found).map(packetText)))).toEqual(
    expected,
  );
});

const POLICY = "r1$ iptables -P FORWARD DROP";
const rule = (rest: string) => `r1$ iptables ${rest}`;
const MISSING = "the firewall drops all that it does not admit, so an earlier rule may be missing";
const OTHER = "-d 10.7.0.7 -j";

test.each<[string[], string | undefined]>([
  [[POLICY], MISSING],
  [[rule(`-A FORWARD ${OTHER} ACCEPT`), rule("-A FORWARD -j DROP")], MISSING],
  [[rule("-A FORWARD -j DROP")], undefined],
  [[rule("-A FORWARD -d 10.2.0.10 -j DROP")], expect.stringContaining("may be intended")],
  [
    [rule(`-A FORWARD ${OTHER} ACCEPT`), rule("-A FORWARD -s 10.1.0.10 -j DROP")],
    expect.stringContaining("may be intended"),
  ],
  [
    [POLICY, rule("-A FORWARD -p udp --dport 7777 -j ACCEPT")],
    expect.stringMatching(/^the rule .*--dport 7777/),
  ],
])("the doubt about the drop after %j", (lines, expected) => {
  const [alone, added] = afterCall(lines, "10.2.0.10", (found) =>
    [undefined, "earlier"].map((doubt) => withClosestRule(lab, { ...found, doubt }).doubt),
  );
  expect([alone, added]).toEqual([expected, alone ? `earlier; ${alone}` : "earlier"]);
});

test("the corrections are sorted by cost, and none explains the cluster's state or an undecided loss", () => {
  const lines = [
    POLICY,
    rule("-A FORWARD -p udp --dport 81 -j ACCEPT"),
    rule("-A FORWARD -p udp --sport 80 -j ACCEPT"),
  ];
  afterCall(lines, "10.2.0.10", (found) => {
    const costs = (keys: object) => correctionsOf(lab, { ...found, ...keys }).map(({ cost }) => cost);
    expect(costs({})).toEqual([0.5, 2.75]);
    expect(costs({ isFromCluster: true, drop: undefined })).toEqual([0.5, 2.75]);
    for (const keys of [{ state: {} }, { undecided: {} }, { isFromCluster: true }, { trails: [] }])
      expect(costs(keys)).toEqual([]);
  });
});

test("a correction for an address that nobody answers for has the code of that fault", () => {
  const codes = (machine: string) =>
    afterCall(["app$ ip route add 10.2.0.0/24 via 10.1.0.11"], "10.2.0.10", (found) =>
      distinct(correctionsOf(lab, { ...found, machine }).map(({ fault }) => fault.code)),
    );
  expect([codes("app"), codes("db")]).toEqual([["no-neighbour"], ["no-route"]]);
});
