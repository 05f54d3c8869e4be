/** The reason that each kind of correction gives, and the purpose that its line may have instead. */

import { expect, test } from "vitest";
import { confusions, icmpOfIpv4 } from "../../../src/search/corrections/confusions.ts";
import type { Scene } from "../../../src/search/corrections/correction.ts";
import { lostOptions } from "../../../src/search/corrections/lost-options.ts";
import { misplaced } from "../../../src/search/corrections/misplaced.ts";
import { nearMisses } from "../../../src/search/corrections/near-misses.ts";
import { omittedRoutes } from "../../../src/search/corrections/omitted-routes.ts";
import { wrongValues } from "../../../src/search/corrections/wrong-values.ts";
import type { Edit } from "../../../src/search/listers/edit.ts";
import {
  allow,
  dnat,
  dropped,
  FORWARDED,
  GRE,
  INBOUND,
  inScene,
  LOCAL,
  mark,
  OUTBOUND,
  type Packet,
  REPLY,
  wireguard,
} from "./scenes.ts";

type Row = [commands: string, packet: Packet | null, predicate: string, purpose?: string];

/** Checks the first correction on `gw`. */
const check =
  (find: (scene: Scene) => Edit[]) =>
  (...[commands, packet, predicate, purpose]: Row) => {
    const { correction, doubt } = inScene(commands, packet, find).find(
      ({ fault }) => fault.machine === "gw",
    )!.fault;
    expect([correction!.reason.replace(/^(.*? on )?gw /, ""), doubt]).toEqual([
      predicate,
      purpose && `the line may be meant for ${purpose}, and would lose that purpose`,
    ]);
  };

const TABLE = "ip route add default dev eth0 table 7";
const GRE_BACK = "out$ ip link add name t up type gre remote 192.0.2.1";
const RESTORE = "-t mangle -A PREROUTING -j CONNMARK --restore-mark";

test.each<Row>([
  [dnat("-i eht0"), LOCAL, "wants the input interface eht0, but the request had eth0", "eht0"],
  [
    allow("-m state --state RELATED"),
    dropped(REPLY),
    "wants the state RELATED, but the reply had ESTABLISHED",
  ],
  [
    allow("-d 10.1.0.2"),
    dropped(INBOUND),
    "wants the destination 10.1.0.2, but the request had 10.1.0.20",
    "10.1.0.2",
  ],
  [
    dnat("-p tcp --dport 8001"),
    LOCAL,
    "wants the destination port 8001, but the request had 8000",
    "port 8001",
  ],
  [
    allow("-p tcp --dport 8000"),
    dropped(FORWARDED),
    "wants the destination port 8000, but the request had 8080 after DNAT",
    "port 8000",
  ],
  [
    allow("-p tcp --dport 9000", "INPUT"),
    dropped(LOCAL),
    "wants the destination port 9000, but the request had 8000",
    "port 9000",
  ],
  [
    dnat("-p udp --dport 8000", "10.1.0.20:443"),
    LOCAL,
    "wants the protocol udp, but the request had tcp",
    "443/udp",
  ],
])("the near miss `%s`", check(nearMisses));

test.each([
  { ...OUTBOUND, out: "w" },
  { ...INBOUND, in: "w" },
])("a WireGuard peer keeps its allowed IPs: $from", (packet) => {
  const [{ fault }] = inScene(wireguard("gw", "", "allowed-ips 192.0.3.0/24"), packet, nearMisses);
  expect(fault.correction).toMatchObject({
    reason: expect.stringContaining("wants the address 192.0.3.0/24, but the request had 192.0.2.70"),
    working: "allowed-ips 192.0.3.0/24,192.0.2.0/24",
  });
});

test.each<Row>([
  [
    dnat("", "10.1.0.200"),
    { ...FORWARDED, translated: "10.1.0.200 8080" },
    "has the server 10.1.0.200, but no machine has that address",
  ],
  [
    "ip addr add 10.2.0.99/24 dev eth1",
    null,
    "has the device eth1, but that network is behind another",
    "eth1",
  ],
  [
    "ip addr add 10.1.0.21/24 dev eth1",
    { ...INBOUND, to: "10.1.0.22 80" },
    "has the address 10.1.0.21/24, but nothing has 10.1.0.22, which is called",
    "other clients",
  ],
  [
    "-t nat -A PREROUTING -j NETMAP --to 10.1.1.0/24",
    LOCAL,
    "has the prefix 10.1.1.0/24, but nothing else has that prefix",
  ],
  [
    "ip link add name a type bridge; ip link add name b type bridge; ip link set eth2 master a",
    null,
    "has the bridge a, but its neighbours are on another",
    "a",
  ],
  [
    `${GRE_BACK}; ip link add name t type gre remote 192.0.2.7`,
    null,
    "has the remote address 192.0.2.7, but no machine has that address",
  ],
  [`${GRE_BACK} key 7; ${GRE} key 8`, null, "has the ID 8, but out has 7"],
  [
    "out$ ip link add v type vxlan id 7 dstport 4789; ip link add v type vxlan id 7 dstport 8472",
    null,
    "has the port 8472, but out has 4789",
  ],
  [
    `${mark("-i eth2")}; ip rule add fwmark 2 lookup 7`,
    OUTBOUND,
    "has the mark 0x2, but no rule sets it, and rule 1 of mangle PREROUTING has 0x1",
  ],
  [
    `${TABLE}; ip rule add from 10.1.0.20`,
    OUTBOUND,
    "has the table main, but its packets need another",
    "the main table",
  ],
  [
    `${TABLE}; ip rule add fwmark 1`,
    OUTBOUND,
    "has the table main, but its packets need another",
    "the main table",
  ],
  [
    `${TABLE}; ip rule add iif eth2 lookup 7; ip rule add iif eth2 lookup 8`,
    OUTBOUND,
    "has the table 7, but a policy rule has 8",
    "other traffic",
  ],
  [
    "db$ ip addr add 172.16.0.9/32 dev eth0; ipvsadm -A -f 1; ipvsadm -a -f 1 -r 172.16.0.9 -g",
    LOCAL,
    "has the forwarding method -g, but direct routing cannot cross the router in front of that server",
  ],
  [
    `${GRE}; ip addr add 10.9.0.1/24 dev t; out$ ip addr add 10.9.0.2/24 dev eth0; ip route add default via 192.0.2.70`,
    OUTBOUND,
    "has the next hop 192.0.2.70, but that is the outer address of the other end of t",
    "traffic beside the tunnel",
  ],
])("the wrong value in `%s`", check(wrongValues));

test.each<Row>([
  [
    "-t mangle -A PREROUTING -j CONNMARK --save-mark",
    INBOUND,
    "has the wrong direction: it saves the packet's mark, but no rule marks packets",
    "the marks of sockets",
  ],
  [
    `${RESTORE}; ${mark("")}`,
    INBOUND,
    "marks only the packet, but another rule restores the mark of its connection",
    "single packets",
  ],
  [
    allow("-m conntrack --ctstate SNAT"),
    dropped(FORWARDED),
    "wants a translated source, but the request had a translated destination",
    "masqueraded traffic",
  ],
])("the confused word in `%s`", check(confusions));

test.each<Row>([
  [
    "-A FORWARD -s 192.0.2.70 -j RETURN",
    dropped(INBOUND),
    "lacks a negation: the request had the source 192.0.2.70",
    "a ban",
  ],
  [mark(""), REPLY, "lacks the input interface, so it also acts on the reply on eth1", "other interfaces"],
])("the lost option of `%s`", check(lostOptions));

test("a late policy rule", () =>
  check(misplaced)("ip rule add pref 40000 lookup 7", INBOUND, "comes after the rule for the main table"));

test("the ICMP of IPv4", () =>
  check(icmpOfIpv4)(`ip6tables ${allow("-p icmp")}`, null, "wants the protocol icmp, which only IPv4 has"));

test("a mark that is not restored", () =>
  check(omittedRoutes)(
    "-t mangle -A PREROUTING -j CONNMARK --set-mark 1",
    REPLY,
    "marks connections, but does not give that mark to their replies",
  ));
