/** Values that lead nowhere, and values on which two objects disagree. */

import { expect, test } from "vitest";
import { icmpOfIpv4 } from "../../../src/search/corrections/confusions.ts";
import { wrongValues } from "../../../src/search/corrections/wrong-values.ts";
import {
  allow,
  dnat,
  dropped,
  FORWARDED,
  GRE,
  INBOUND,
  inScene,
  LOCAL,
  longForm,
  mark,
  nft,
  OUTBOUND,
  PING,
  type Row,
  shortForm,
  wireguard,
} from "./scenes.ts";

/** Each correction is followed by its reason. */
const check = (...[, commands, packet, expected]: Row) =>
  expect(
    inScene(commands, packet, wrongValues).map(
      (one) => `${shortForm(one)} (${one.fault.correction!.reason.split(", but ")[1]})`,
    ),
  ).toEqual(expected);

const forward = (to: string, port = 8000) => dnat(`-p tcp --dport ${port}`, to);
const sentTo = (translated: string, port = 8000) => ({ ...FORWARDED, to: `192.0.2.1 ${port}`, translated });
const alias = (address: string) => `web$ ip addr add ${address}/24 dev eth0`;

test.each<Row>([
  ["that works", forward("10.1.0.20:8080"), FORWARDED, []],
  [
    "that is mistyped",
    forward("10.1.0.200:8080"),
    sentTo("10.1.0.200 8080"),
    [
      "1 certain: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:8080 (no machine has that address)",
    ],
  ],
  ["of a rule for other packets", forward("10.1.0.200:8080", 443), sentTo("10.1.0.200 8080"), []],
  ["that no packet was sent to", forward("10.1.0.200:8080"), FORWARDED, []],
  [
    "that is absent",
    forward("10.1.0.177:8080"),
    sentTo("10.1.0.177 8080"),
    [
      "4.5 doubted: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:8080 (no machine has that address)",
    ],
  ],
  [
    "that another rule names",
    `${forward("10.1.0.200:8080")}; ${allow("-d 10.1.0.200")}`,
    sentTo("10.1.0.200 8080"),
    [
      "3.25 doubted: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:8080 (no machine has that address)",
    ],
  ],
  [
    "that has lost its address",
    `${forward("10.2.0.30:8080")}; db$ ip addr flush dev eth0`,
    sentTo("10.2.0.30 8080"),
    [],
  ],
  ["whose program has stopped", forward("10.2.0.30:8080"), sentTo("10.2.0.30 8080"), []],
  [
    "whose similar neighbour more rules name",
    `db$ ip addr add 10.2.0.20/24 dev eth0; ${forward("10.2.0.20:8080")}; ${allow("-d 10.1.0.20")}; ${allow("-s 10.1.0.20")}`,
    sentTo("10.2.0.20 8080"),
    [
      "2.75 doubted: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:8080 (db has no server on 8080/tcp)",
    ],
  ],
  [
    "whose similar neighbour is named as often",
    `db$ ip addr add 10.2.0.20/24 dev eth0; ${forward("10.2.0.20:8080")}; ${allow("-d 10.1.0.20")}`,
    sentTo("10.2.0.20 8080"),
    [],
  ],
  [
    "that is a mistyped inner gateway",
    `${forward("10.2.0.3:7777")}; db$ ${dnat("", "172.16.0.9")}`,
    sentTo("10.2.0.3 7777"),
    [
      "1 certain: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.2.0.30:7777 (no machine has that address)",
    ],
  ],
  [
    "with more than three candidates",
    [21, 122, 133, 144]
      .map((host) => alias(`10.1.0.${host}`))
      .concat(forward("10.1.0.2:8080"))
      .join("; "),
    sentTo("10.1.0.2 8080"),
    [
      "1 certain: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:8080 (no machine has that address)",
      "0.75 certain: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.21:8080 (no machine has that address)",
      "2.25 certain: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.122:8080 (no machine has that address)",
      "0.75 certain: 10.1.0.2/24 dev eth0 (nothing has 10.1.0.2, which is called)",
      "7.25 in use: 10.1.0.2/24 dev eth0 (nothing has 10.1.0.2, which is called)",
      "7.25 in use: 10.1.0.2/24 dev eth0 (nothing has 10.1.0.2, which is called)",
      "7.25 in use: 10.1.0.2/24 dev eth0 (nothing has 10.1.0.2, which is called)",
    ],
  ],
  [
    "that the filter does not admit",
    `${forward("10.1.0.20:8080")}; ${allow("-d 10.1.0.33 -p tcp --dport 8080")}`,
    dropped(FORWARDED),
    [
      "4.25 doubted: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.33:8080 (the filter admits that port only for 10.1.0.33)",
    ],
  ],
  [
    "beside the server of another forward",
    `${forward("10.1.0.20:8080")}; ${forward("10.1.0.33", 443)}; ${allow("-d 10.1.0.33 -p tcp --dport 8080")}`,
    dropped(FORWARDED),
    [],
  ],
  [
    "beside a server that is admitted without a port",
    `${forward("10.1.0.20:8080")}; ${allow("-d 10.1.0.33")}`,
    dropped(FORWARDED),
    [],
  ],
  [
    "beside an admitted range",
    `${forward("10.1.0.20:8080")}; ${allow("-d 10.1.0.32/28 -p tcp --dport 8080")}`,
    dropped(FORWARDED),
    [],
  ],
  [
    "of IPVS",
    "ipvsadm -A -t 192.0.2.1:8000; ipvsadm -a -t 192.0.2.1:8000 -r 10.1.0.21:8080 -m",
    sentTo("10.1.0.21 8080"),
    ["1 certain: -a -t 192.0.2.1:8000 -r 10.1.0.20:8080 -m -w 1 (no machine has that address)"],
  ],
])("a server %s", check);

const AT_7777 = sentTo("10.1.0.20 7777");
const TO_7777 = forward("10.1.0.20:7777");

test.each<Row>([
  [
    "that is mistyped",
    forward("10.1.0.20:8081"),
    sentTo("10.1.0.20 8081"),
    [
      "1 doubted: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:8080 (web has no server on 8081/tcp)",
    ],
  ],
  [
    "of another protocol",
    dnat("-p udp --dport 8000", "10.1.0.20:8081"),
    { ...sentTo("10.1.0.20 8081"), protocol: "udp" },
    [],
  ],
  ["that is unlike all", TO_7777, AT_7777, []],
  [
    "that the gateway's filter expects",
    `${TO_7777}; ${allow("-p tcp --dport 6379")}`,
    AT_7777,
    [
      "2.25 doubted: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:6379 (web has no server on 7777/tcp)",
    ],
  ],
  [
    "while the filter has both",
    `${TO_7777}; ${allow("-p tcp -m multiport --dports 6379,7777")}`,
    AT_7777,
    [],
  ],
  ["while another forward leads to the other", `${TO_7777}; ${forward("10.1.0.20:6379", 443)}`, AT_7777, []],
  [
    "while a forward of the same port does",
    `${TO_7777}; ${forward("10.1.0.20:6379").replace("PREROUTING", "OUTPUT")}`,
    AT_7777,
    [
      "2.25 doubted: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:6379 (web has no server on 7777/tcp)",
    ],
  ],
  [
    "that is omitted, with one public server",
    forward("10.1.0.20", 7777),
    sentTo("10.1.0.20 7777", 7777),
    [
      "2.5 doubted: -A PREROUTING -p tcp -m tcp --dport 7777 -j DNAT --to-destination 10.1.0.20:8080 (web has no server on 7777/tcp)",
    ],
  ],
  ["that is omitted, with only a database", forward("10.2.0.30", 7777), sentTo("10.2.0.30 7777", 7777), []],
  [
    "that is omitted, and part of the right one",
    forward("10.2.0.30", 54),
    sentTo("10.2.0.30 54", 54),
    [
      "2.5 doubted: -A PREROUTING -p tcp -m tcp --dport 54 -j DNAT --to-destination 10.2.0.30:5432 (db has no server on 54/tcp)",
    ],
  ],
  [
    "that is omitted, and contains the right one",
    forward("10.2.0.30", 15432),
    sentTo("10.2.0.30 15432", 15432),
    [
      "2.5 doubted: -A PREROUTING -p tcp -m tcp --dport 15432 -j DNAT --to-destination 10.2.0.30:5432 (db has no server on 15432/tcp)",
    ],
  ],
  ["that is omitted in a forward of all ports", dnat("", "10.1.0.20"), sentTo("10.1.0.20 8000"), []],
  [
    "that the server's firewall admits",
    `${forward("10.1.0.20:8081")}; web$ ${allow("-p tcp --dport 8080", "INPUT")}`,
    sentTo("10.1.0.20 8081"),
    [
      "0.75 doubted: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:8080 (web has no server on 8081/tcp)",
    ],
  ],
  [
    "that the server forwards itself",
    `${forward("10.1.0.20:8081")}; web$ ${forward("172.16.0.9", 8081)}`,
    sentTo("10.1.0.20 8081"),
    [],
  ],
  [
    "that resembles one that the server forwards",
    `${TO_7777}; web$ ${forward("172.16.0.9", 7778)}`,
    AT_7777,
    [
      "2.75 doubted: -A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:7778 (web has no server on 7777/tcp)",
    ],
  ],
  [
    "that resembles one that it only admits",
    `${TO_7777}; web$ ${allow("-p tcp --dport 7778", "INPUT")}`,
    AT_7777,
    [],
  ],
  [
    "of REDIRECT",
    "-t nat -A PREROUTING -p tcp -j REDIRECT --to-ports 900",
    sentTo("192.0.2.1 900"),
    ["1 doubted: -A PREROUTING -p tcp -j REDIRECT --to-ports 9000 (gw has no server on 900/tcp)"],
  ],
  ["of a rule that has not acted", forward("10.1.0.20:8081", 8081), { ...INBOUND, to: "10.1.0.20 8081" }, []],
])("a server's port %s", check);

const snat = (to: string) => `-t nat -A POSTROUTING -j SNAT --to ${to}`;
const AT_WEB = { ...OUTBOUND, on: "web", in: "" };
const route = (hop: string) => `web$ ip route add 192.0.2.0/24 ${hop}`;
const TO_REMOTE = { ...OUTBOUND, to: "172.16.0.9 80" };
const GRE_BACK = "out$ ip link add name t up type gre remote 192.0.2.1";

test.each<Row>([
  ["SNAT to the link's address", snat("192.0.2.1"), OUTBOUND, []],
  [
    "SNAT to a mistyped address",
    snat("192.0.2.11"),
    OUTBOUND,
    ["1 certain: -A POSTROUTING -j SNAT --to-source 192.0.2.1 (no machine has that address)"],
  ],
  [
    "SNAT to the address of another link",
    snat("10.2.0.1"),
    OUTBOUND,
    ["4.5 doubted: -A POSTROUTING -j SNAT --to-source 192.0.2.1 (gw has it on another link)"],
  ],
  ["a next hop that is a router", route("via 10.1.0.1"), AT_WEB, []],
  [
    "a mistyped next hop",
    route("via 10.1.0.11"),
    AT_WEB,
    ["1 certain: 192.0.2.0/24 via 10.1.0.1 dev eth0 (no machine has that address)"],
  ],
  [
    "a next hop that is a host",
    `db$ ip addr add 10.1.0.30/24 dev eth0; ${route("via 10.1.0.30")}`,
    AT_WEB,
    ["4.75 doubted: 192.0.2.0/24 via 10.1.0.1 dev eth0 (db is no router)"],
  ],
  [
    "a next hop that forwards",
    `db$ ip addr add 10.1.0.30/24 dev eth0; db$ sysctl -w net.ipv4.ip_forward=1; ${route("via 10.1.0.30")}`,
    AT_WEB,
    [],
  ],
  ["a mistyped next hop of other packets", route("via 10.1.0.11"), { ...AT_WEB, to: "10.2.0.30 80" }, []],
  [
    "a route to a NIC beside a tunnel",
    `${GRE}; ip route add 172.16.0.0/12 dev eth0`,
    TO_REMOTE,
    ["4.5 doubted: 172.16.0.0/12 dev t scope link (that network is behind another)"],
  ],
  [
    "a route into one of two tunnels",
    `${GRE}; ip link add u up type ipip remote 192.0.2.70; ip route add 172.16.0.0/12 dev t`,
    TO_REMOTE,
    [],
  ],
  [
    "a route to a tunnel's outer address",
    `${GRE}; ip addr add 10.9.0.1/24 dev t; ${GRE_BACK}; out$ ip addr add 10.9.0.2/24 dev t; out$ sysctl -w net.ipv4.ip_forward=1; ip route add 172.16.0.0/12 via 192.0.2.70`,
    TO_REMOTE,
    ["3 doubted: 172.16.0.0/12 via 10.9.0.2 dev t (that is the outer address of the other end of t)"],
  ],
  [
    "NETMAP to a prefix that nothing has",
    "-t nat -A PREROUTING -d 172.16.0.0/24 -j NETMAP --to 10.1.1.0/24",
    TO_REMOTE,
    [
      "1 certain: -A PREROUTING -d 172.16.0.0/24 -j NETMAP --to 10.1.0.0/24 (nothing else has that prefix)",
      "2.5 certain: -A PREROUTING -d 172.16.0.0/24 -j NETMAP --to 10.2.0.0/24 (nothing else has that prefix)",
      "2.5 certain: -A PREROUTING -d 172.16.0.0/24 -j NETMAP --to 192.0.2.0/24 (nothing else has that prefix)",
    ],
  ],
  [
    "NETMAP to another subnet",
    "-t nat -A PREROUTING -d 172.16.0.0/24 -j NETMAP --to 10.1.0.0/24",
    TO_REMOTE,
    [
      "6 in use: -A PREROUTING -d 172.16.0.0/24 -j NETMAP --to 10.2.0.0/24 (the other rules expect another)",
      "7.5 in use: -A PREROUTING -d 172.16.0.0/24 -j NETMAP --to 192.0.2.0/24 (the other rules expect another)",
    ],
  ],
  [
    "NETMAP to a part of a subnet",
    "-t nat -A PREROUTING -d 172.16.0.0/25 -j NETMAP --to 10.1.0.0/25",
    TO_REMOTE,
    ["1 certain: -A PREROUTING -d 172.16.0.0/25 -j NETMAP --to 10.1.0.0/24 (nothing else has that prefix)"],
  ],
  [
    "one real server with another method",
    "ipvsadm -A -f 1; ipvsadm -a -f 1 -r 10.1.0.20 -m; ipvsadm -a -f 1 -r 10.1.0.21 -m; ipvsadm -a -f 1 -r 10.1.0.22 -g",
    LOCAL,
    ["0.5 certain: -a -f 1 -r 10.1.0.22:0 -m -w 1 (the other real servers have another)"],
  ],
])("%s", check);

const vxlan = (machine: string, options: string, name = "v") =>
  `${machine}$ ip link add ${name} up type vxlan ${options}`;
const PEER = vxlan("out", "id 7 dstport 4789 remote 192.0.2.1");
const gre = (options: string) => `${GRE_BACK}; ip link add name t up type gre ${options}`;

test.each<Row>([
  ["equal ends", `${PEER}; ${vxlan("gw", "id 7 dstport 4789 remote 192.0.2.70 dev eth0")}`, null, []],
  [
    "two IDs, one in the device's name",
    `${PEER}; ${vxlan("gw", "id 8 dstport 4789 remote 192.0.2.70", "vx8")}`,
    null,
    [
      "0.75 certain: v type vxlan id 8 remote 192.0.2.1 dstport 4789 (gw has 8)",
      "1 certain: vx8 type vxlan id 7 remote 192.0.2.70 dstport 4789 (out has 7)",
    ],
  ],
  [
    "two ports, one standard",
    `${PEER}; ${vxlan("gw", "id 7 dstport 8472 remote 192.0.2.70")}`,
    null,
    [
      "2.5 certain: v type vxlan id 7 remote 192.0.2.1 dstport 8472 (gw has 8472)",
      "2.25 certain: v type vxlan id 7 remote 192.0.2.70 dstport 4789 (out has 4789)",
    ],
  ],
  ["ends of two kinds", `${vxlan("out", "id 7 dstport 4789")}; ${GRE} key 8`, null, []],
  [
    "two groups",
    `${vxlan("out", "id 7 dstport 4789 group 239.0.0.1 dev eth0")}; ${vxlan("web", "id 7 dstport 4789 group 239.0.0.2 dev eth0")}`,
    null,
    [
      "0.75 certain: v type vxlan id 7 group 239.0.0.2 dev eth0 dstport 4789 (web has 239.0.0.2)",
      "0.75 certain: v type vxlan id 7 group 239.0.0.1 dev eth0 dstport 4789 (out has 239.0.0.1)",
    ],
  ],
  [
    "a WireGuard endpoint at the right port",
    `${wireguard("gw", "listen-port 500", "")}; ${wireguard("out", "listen-port 600", "endpoint 192.0.2.1:500")}`,
    null,
    [],
  ],
  [
    "a WireGuard endpoint at another port",
    `${wireguard("gw", "listen-port 51820", "")}; ${wireguard("out", "", "endpoint 192.0.2.1:51821")}`,
    null,
    ["0.75 certain: endpoint 192.0.2.1:51820 (gw has 51820)", "1 certain: listen-port 51821 (out has 51821)"],
  ],
  [
    "a mistyped remote address",
    gre("remote 192.0.2.7"),
    null,
    ["1 certain: t type gre remote 192.0.2.70 (no machine has that address)"],
  ],
  [
    "the remote address of another machine",
    gre("remote 10.2.0.30"),
    null,
    ["4.5 doubted: t type gre remote 192.0.2.70 (db is not the other end of such a tunnel)"],
  ],
  [
    "a mistyped local address, which the other end calls",
    gre("remote 192.0.2.70 local 192.0.2.11"),
    null,
    ["0.75 certain: t type gre remote 192.0.2.70 local 192.0.2.1 (no machine has that address)"],
  ],
  [
    "the local address of another link",
    gre("remote 192.0.2.70 local 10.1.0.1"),
    null,
    ["4.25 doubted: t type gre remote 192.0.2.70 local 192.0.2.1 (gw has it on another link)"],
  ],
  [
    "the wrong lower device",
    gre("remote 192.0.2.70 dev eth1"),
    null,
    ["1 certain: t type gre remote 192.0.2.70 dev eth0 (its peers are behind another)"],
  ],
  [
    "a group on a device without a link",
    `ip link add name d up type dummy; ${vxlan("gw", "id 7 dstport 4789 group 239.0.0.1 dev d")}`,
    null,
    [
      "2.5 certain: v type vxlan id 7 group 239.0.0.1 dev eth0 dstport 4789 (its peers are behind another)",
      "2.5 certain: v type vxlan id 7 group 239.0.0.1 dev eth1 dstport 4789 (its peers are behind another)",
      "2.5 certain: v type vxlan id 7 group 239.0.0.1 dev eth2 dstport 4789 (its peers are behind another)",
    ],
  ],
])("a tunnel with %s", check);

const dummy = (machine: string, address: string) =>
  `${machine}$ ip link add name d up type dummy; ${machine}$ ip addr add ${address} dev d`;
const BRIDGES = "ip link add name a up type bridge; ip link add p up master a type dummy";

test.each<Row>([
  ["an alias", alias("10.1.0.21"), null, []],
  [
    "a mistyped address that a packet calls",
    alias("10.1.0.21"),
    { ...INBOUND, to: "10.1.0.22 80" },
    ["3 doubted: 10.1.0.22/24 dev eth0 (nothing has 10.1.0.22, which is called)"],
  ],
  [
    "a mistyped address that a rule names",
    `${alias("10.1.0.21")}; ${allow("-d 10.1.0.121")}`,
    null,
    ["0.75 certain: 10.1.0.121/24 dev eth0 (nothing has 10.1.0.121, which is called)"],
  ],
  [
    "an address that is called too",
    `${alias("10.1.0.21")}; ${allow("-d 10.1.0.21")}; ${allow("-d 10.1.0.22")}`,
    null,
    [],
  ],
  ["an address in another subnet than the called one", alias("10.1.0.21"), TO_REMOTE, []],
  ["two ends of one subnet", `${dummy("web", "172.16.0.1/24")}; ${dummy("db", "172.16.0.2/24")}`, null, []],
  [
    "two ends with different lengths",
    `${dummy("web", "172.16.0.1/24")}; ${dummy("db", "172.16.0.130/25")}`,
    null,
    ["1 certain: 172.16.0.130/24 dev d (no other interface is in that subnet)"],
  ],
  [
    "two ends in similar subnets",
    `${dummy("web", "172.16.0.1/24")}; ${dummy("db", "172.16.1.2/24")}`,
    null,
    [
      "1 certain: 172.16.1.1/24 dev d (no other interface is in that subnet)",
      "1 certain: 172.16.0.2/24 dev d (no other interface is in that subnet)",
    ],
  ],
  [
    "the same with equal host numbers",
    `${dummy("web", "172.16.0.1/24")}; ${dummy("db", "172.16.1.1/24")}`,
    null,
    [],
  ],
  [
    "two ends in unlike subnets",
    `${dummy("web", "172.16.0.1/24")}; ${dummy("db", "172.20.7.2/24")}`,
    null,
    [],
  ],
  ["a service address", dummy("db", "10.1.0.99/32"), null, []],
  [
    "a host address on a tunnel",
    `${GRE_BACK}; out$ ip addr add 172.16.0.2/24 dev t; ${GRE}; ip addr add 172.16.0.1/32 dev t`,
    null,
    ["1 certain: 172.16.0.1/24 dev t (no other interface is in that subnet)"],
  ],
  [
    "an address on the wrong NIC",
    "ip addr add 10.2.0.99/24 dev eth1",
    null,
    ["3 doubted: 10.2.0.99/24 dev eth2 (that network is behind another)"],
  ],
  [
    "an address on a bridge port",
    `${BRIDGES}; ip addr add 172.16.0.1/24 dev p`,
    null,
    ["0.75 certain: 172.16.0.1/24 dev a (that network is behind another)"],
  ],
  [
    "a port beside another bridge",
    `${BRIDGES}; ip link add name b up type bridge`,
    null,
    ["6 in use: p master b (its neighbours are on another)"],
  ],
])("%s", check);

const rule = (selector: string, table: number | string) => `ip rule add pref 9 ${selector} lookup ${table}`;
const table = (id: number) => `ip route add default dev eth0 table ${id}`;
const all = (...commands: string[]) => commands.join("; ");

test.each<Row>([
  ["that agree", all(mark(""), rule("fwmark 1", 7), table(7)), OUTBOUND, []],
  [
    "with two marks",
    all(mark("", "16"), rule("fwmark 10", 7), table(7)),
    OUTBOUND,
    [
      "0.75 certain: -A PREROUTING -j MARK --set-xmark 0xa/0xffffffff (nothing tests it, and a policy rule has 0xa)",
      "0.75 certain: priority 9 from all fwmark 0x10 lookup 7 (no rule sets it, and rule 1 of mangle PREROUTING has 0x10)",
    ],
  ],
  [
    "with masks",
    all(mark("", "2/2"), rule("fwmark 4/0xff", 7), table(7)),
    OUTBOUND,
    [
      "0.75 certain: -A PREROUTING -j MARK --set-xmark 0x4/0x4 (nothing tests it, and a policy rule has 0x4)",
      "0.75 certain: priority 9 from all fwmark 0x2/0xff lookup 7 (no rule sets it, and rule 1 of mangle PREROUTING has 0x2)",
    ],
  ],
  [
    "with the decimal mark of IPVS",
    all(mark("", "0x10"), "ipvsadm -A -f 10"),
    OUTBOUND,
    [
      "0.75 certain: -A PREROUTING -j MARK --set-xmark 0xa/0xffffffff (nothing tests it, and an IPVS service has 10)",
      "0.75 certain: -A -f 16 -s wlc (no rule sets it, and rule 1 of mangle PREROUTING has 0x10)",
    ],
  ],
  ["with a cleared mark", all(mark("", "0"), rule("fwmark 1 iif eth2", 7), table(7)), OUTBOUND, []],
  [
    "with a mark that is tested twice",
    all(mark("-i eth2"), rule("fwmark 1 iif eth2", 7), rule("fwmark 2", 7), table(7)),
    OUTBOUND,
    [
      "5.5 in use: priority 9 from all fwmark 0x1 lookup 7 (no rule sets it, and rule 1 of mangle PREROUTING has 0x1)",
    ],
  ],
  [
    "with a mark that is set twice",
    all(mark(""), mark("-i eth2"), rule("fwmark 1 iif eth2", 7), rule("fwmark 2 iif eth2", 7)),
    OUTBOUND,
    ["1.25 doubted: -A PREROUTING -j MARK --set-xmark 0x2/0xffffffff (a policy rule has 0x2)"],
  ],
  [
    "with a mark that nothing sets",
    all(mark(""), rule("fwmark 1 iif eth2", 7), rule("fwmark 2 iif eth2", 7)),
    OUTBOUND,
    ["6 in use: -A PREROUTING -j MARK --set-xmark 0x2/0xffffffff (a policy rule has 0x2)"],
  ],
  [
    "with two tables",
    all(rule("", 7), table(8)),
    OUTBOUND,
    [
      "0.75 certain: priority 9 from all lookup 8 (that table has no route, and a route has 8)",
      "0.75 certain: default dev eth0 table 7 scope link (no policy rule selects it, and a policy rule has 7)",
    ],
  ],
  [
    "with an empty table",
    all(rule("", 7), rule("iif eth2", 8), table(8)),
    OUTBOUND,
    [
      "2.5 doubted: priority 9 from all lookup 8 (that table has no route, and a route has 8)",
      "6 in use: default dev eth0 table 7 scope link (a policy rule has 7)",
    ],
  ],
  [
    "with an unused table",
    all(rule("iif eth2", 8), "ip route add 172.16.0.0/12 dev eth0 table 8", table(7)),
    OUTBOUND,
    ["5.5 in use: default dev eth0 table 8 scope link (no policy rule selects it, and a policy rule has 8)"],
  ],
  [
    "without a table for a source",
    all(rule("from 10.1.0.20", "main"), table(7)),
    OUTBOUND,
    ["2.25 doubted: priority 9 from 10.1.0.20 lookup 7 (its packets need another)"],
  ],
  [
    "with the main table for a destination",
    all(rule("from 10.1.0.20 to 192.0.2.70", "main"), table(7)),
    OUTBOUND,
    [],
  ],
  ["with the main table for an interface", all(rule("iif eth1", "main"), table(7)), OUTBOUND, []],
  [
    "with the main table beside a VPN",
    all(rule("from 10.1.0.20", "main"), rule("", 7), table(7)),
    OUTBOUND,
    [],
  ],
])("marks and tables %s", check);

test.each<Row>([
  ["ip6tables", `ip6tables ${allow("-p icmp")}`, null, ["1 certain: -A FORWARD -p ipv6-icmp -j ACCEPT"]],
  [
    "a table for both families",
    nft("filter hook input", "meta l4proto icmp accept", "inet"),
    null,
    ["1 certain: meta l4proto { icmp, ipv6-icmp } accept"],
  ],
  ["iptables", allow("-p icmp"), null, []],
  ["a drop", "ip6tables -A INPUT -p icmp -j DROP", null, []],
  ["a rule with the right protocol", `ip6tables ${allow("-p icmpv6")}`, null, []],
])("the ICMP of IPv4 in %s", (_, commands, packet, expected) => {
  expect(inScene(commands, packet, icmpOfIpv4).map(shortForm)).toEqual(expected);
});

test.each<Row>([
  [
    "a port",
    forward("10.1.0.20:8081"),
    sentTo("10.1.0.20 8081"),
    [
      "nat-no-mapping, rule: Rule 1 of nat PREROUTING on gw has the server's port 8081, but web has no server on 8081/tcp: `-A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:8081` must be `-A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:8080`",
      "the line may be meant for a server that has stopped, and would lose that purpose",
      "gw$ iptables -t nat -R PREROUTING \"$(iptables -t nat -S PREROUTING | sed 1d | grep -nxF -m 1 -e '-A PREROUTING -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:8081' | cut -d: -f1)\" -p tcp -m tcp --dport 8000 -j DNAT --to-destination 10.1.0.20:8080",
    ],
  ],
  [
    "a mark",
    all(mark("", "16"), rule("fwmark 10 iif eth2", 7)),
    OUTBOUND,
    [
      "firewall, rule: Rule 1 of mangle PREROUTING on gw has the mark 0x10, but nothing tests it, and a policy rule has 0xa: `-A PREROUTING -j MARK --set-xmark 0x10/0xffffffff` must be `-A PREROUTING -j MARK --set-xmark 0xa/0xffffffff`",
      "gw$ iptables -t mangle -R PREROUTING \"$(iptables -t mangle -S PREROUTING | sed 1d | grep -nxF -m 1 -e '-A PREROUTING -j MARK --set-xmark 0x10/0xffffffff' | cut -d: -f1)\" -j MARK --set-xmark 0xa/0xffffffff",
    ],
  ],
  [
    "a next hop",
    route("via 10.1.0.177"),
    AT_WEB,
    [
      "no-route, route: A route on web has the next hop 10.1.0.177, but no machine has that address: `192.0.2.0/24 via 10.1.0.177 dev eth0` must be `192.0.2.0/24 via 10.1.0.1 dev eth0`",
      "the line may be meant for a machine that lacks its address here, and would lose that purpose",
      "web$ ip route replace 192.0.2.0/24 via 10.1.0.1 dev eth0",
    ],
  ],
])("the text and the commands for %s", (_, commands, packet, expected) => {
  expect(inScene(commands, packet, wrongValues).flatMap(longForm)).toEqual(expected);
});

const dnatTo = (port: number, server: string) =>
  `-A PREROUTING -p tcp -m tcp --dport ${port} -j DNAT --to-destination ${server}`;

test.each<Row>([
  [
    "the server of a ping",
    dnat("", "10.1.0.200"),
    { ...PING, to: "192.0.2.1", translated: "10.1.0.200" },
    ["10.1.0.20", "10.2.0.30", "192.0.2.70"].map((one) => `-A PREROUTING -j DNAT --to-destination ${one}`),
  ],
  [
    "a server that would become the called address",
    forward("10.1.0.200:8080"),
    { ...sentTo("10.1.0.200 8080"), to: "10.1.0.20 8000" },
    [],
  ],
  [
    "a port that the server drops, or admits for UDP",
    `${forward("10.1.0.20:8081")}; web$ -A INPUT -p tcp --dport 8081 -j DROP; web$ ${dnat("-p udp --dport 8081")}`,
    sentTo("10.1.0.20 8081"),
    [dnatTo(8000, "10.1.0.20:8080")],
  ],
  [
    "a port that contains the server's",
    forward("10.1.0.20:16379", 16379),
    sentTo("10.1.0.20 16379", 16379),
    ["6379", "8080"].map((port) => dnatTo(16379, `10.1.0.20:${port}`)),
  ],
  [
    "the port of a real server",
    "ipvsadm -A -t 192.0.2.1:8000; ipvsadm -a -t 192.0.2.1:8000 -r 10.1.0.20:77 -m; ipvsadm -a -t 192.0.2.1:8000 -r 10.1.0.21:8080 -m",
    sentTo("10.1.0.20 77"),
    ["-a -t 192.0.2.1:8000 -r 10.1.0.20:8080 -m -w 1"],
  ],
  ["a route's source on its own link", "ip route add 192.0.2.70 dev eth0 src 192.0.2.1", OUTBOUND, []],
  [
    "the local address of a lone tunnel",
    "web$ ip link add name t type gre local 10.1.0.200; web$ ip addr add 10.9.0.1/24 dev t; web$ -A INPUT -d 10.1.0.20",
    null,
    ["t type gre local 10.1.0.20"],
  ],
  [
    "a remote address behind NAT",
    "out$ ip link add name t type gre remote 192.0.2.11; -t nat -A POSTROUTING -j MASQUERADE",
    null,
    ["192.0.2.1", "10.1.0.1", "10.2.0.1"].map((one) => `t type gre remote ${one}`),
  ],
  [
    "a source beside an address of IPv6",
    "ip addr add fd00::1/64 dev eth0 nodad; -t nat -A POSTROUTING -j SNAT --to 192.0.2.111",
    OUTBOUND,
    ["-A POSTROUTING -j SNAT --to-source 192.0.2.1"],
  ],
  [
    "two unlike subnets of IPv6",
    "ip addr add fd00::1/64 dev eth0 nodad; out$ ip addr add fd01::2/64 dev eth0 nodad",
    null,
    [],
  ],
  [
    "a host's only address, without its subnet",
    "web$ ip addr flush dev eth0; web$ ip addr add 10.1.0.21/32 dev eth0",
    null,
    ["10.1.0.21/24 dev eth0"],
  ],
  [
    "marks with separate masks",
    `${mark("", "0x100/0xff00")}; ip rule add fwmark 1/0xff lookup main to 192.0.2.70`,
    OUTBOUND,
    [],
  ],
  [
    "a test beside a cleared mark",
    `${mark("", "0")}; ip rule add fwmark 1 lookup main to 192.0.2.70`,
    OUTBOUND,
    [],
  ],
  [
    "the address of a bridge port",
    "web$ ip link add name b up type bridge; web$ ip addr add 172.16.0.1/24 dev b; web$ ip link add name d up master b type dummy; web$ ip addr add 192.168.7.1/24 dev d",
    null,
    ["192.168.7.1/24 dev b"],
  ],
  [
    "a map whose other element has the server",
    nft("nat hook prerouting", "dnat to tcp dport map { 80 : 10.1.0.20, 8080 : 10.1.0.200 }"),
    sentTo("10.1.0.200 8080", 8080),
    ["dnat to tcp dport map { 80 : 10.1.0.20, 8080 : 10.1.0.20 }"],
  ],
  ["a range of sources", snat("192.0.2.8-192.0.2.9"), OUTBOUND, []],
  [
    "direct routing across a router",
    "db$ ip addr add 172.16.0.9/32 dev eth0; ipvsadm -A -f 1; ipvsadm -a -f 1 -r 172.16.0.9 -g",
    LOCAL,
    ["-i", "-m"].map((method) => `-a -f 1 -r 172.16.0.9:0 ${method} -w 1`),
  ],
  [
    "masquerading across it",
    "db$ ip addr add 172.16.0.9/32 dev eth0; ipvsadm -A -f 1; ipvsadm -a -f 1 -r 172.16.0.9 -m",
    LOCAL,
    [],
  ],
  ["direct routing on a link", "ipvsadm -A -f 1; ipvsadm -a -f 1 -r 10.1.0.20 -g", LOCAL, []],
  [
    "an absent server beside an admitted one",
    all(forward("10.1.0.200:8080"), allow("-d 10.1.0.33 -p tcp --dport 8080")),
    dropped(sentTo("10.1.0.200 8080")),
    [dnatTo(8000, "10.1.0.20:8080")],
  ],
  [
    "a server beside rules that drop, are in INPUT or miss twice",
    all(
      forward("10.1.0.20:8080"),
      "-A FORWARD -d 10.1.0.33 -p tcp --dport 8080 -j DROP",
      allow("-d 10.1.0.33 -p tcp --dport 8080", "INPUT"),
      allow("-d 10.1.0.33 -p tcp --dport 22"),
    ),
    dropped(FORWARDED),
    [],
  ],
  ["a chosen port that is part of the server's", forward("10.2.0.30:54"), sentTo("10.2.0.30 54"), []],
  [
    "a port that only another machine expects",
    `${TO_7777}; db$ ${allow("-p tcp --dport 6379")}`,
    AT_7777,
    [],
  ],
  ["a client's address that is like its server's", alias("10.1.0.21"), { ...AT_WEB, to: "10.1.0.22 80" }, []],
  [
    "the same on a router",
    alias("10.1.0.21"),
    { ...AT_WEB, in: "eth0", to: "10.1.0.22 80" },
    ["10.1.0.22/24 dev eth0"],
  ],
  ...[
    "ip route add default via",
    "ip link add name t type gre remote",
    "-t nat -A POSTROUTING -j SNAT --to",
  ].map(
    (start): Row => [
      `an address that is like that of \`${start}\``,
      `${alias("10.1.0.21")}; ${start} 10.1.0.22`,
      null,
      ["10.1.0.22/24 dev eth0"],
    ],
  ),
  [
    "similar subnets on one machine",
    all("web$ ip addr add 172.16.0.1/24 dev eth0", dummy("web", "172.16.1.2/24")),
    null,
    [],
  ],
  [
    "the main table beside rules for some packets",
    all(
      rule("from 10.1.0.20", "main"),
      ...["to 10.7.0.7", "fwmark 1", "iif eth2"].map((one) => rule(one, 7)),
      table(7),
    ),
    OUTBOUND,
    ["priority 9 from 10.1.0.20 lookup 7"],
  ],
  [
    "a prefix that only other rules have",
    all(
      "-t nat -A POSTROUTING -s 10.1.0.0/25 -j NETMAP --to 172.16.0.0/25",
      allow("-s 172.16.1.0/25 -d 172.16.2.0/25"),
    ),
    OUTBOUND,
    [1, 2].map((n) => `-A POSTROUTING -s 10.1.0.0/25 -j NETMAP --to 172.16.${n}.0/25`),
  ],
])("the proposals for %s", (_, commands, packet, expected) => {
  expect(inScene(commands, packet, wrongValues).map(({ fault }) => fault.correction!.working)).toEqual(
    expected,
  );
});

test("the device of a route is right if the packet has reached another machine through it", () => {
  const counts = inScene(
    `${GRE}; ip route add 172.16.0.0/12 dev eth0`,
    { ...TO_REMOTE, out: "eth0" },
    (scene) => {
      const [sent] = scene.packets;
      const received = { ...sent, ns: scene.config.lab.machine("out").hostNs, in: "eth0", out: undefined };
      return [[sent], [sent, received]].map((packets) => wrongValues({ ...scene, packets }).length);
    },
  );
  expect(counts).toEqual([1, 0]);
});
