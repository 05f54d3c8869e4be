/** A tunnel is a link like any other: its ends are routers, and a reply may have to return through it. */

import { expect, test } from "vitest";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { load } from "../../support/labs.ts";
import { sampled } from "../../support/sample.ts";

interface End {
  readonly name: string;
  readonly outer: string;
  readonly inner: string;
  /** The networks behind it. */
  readonly nets: string;
}

const KEYS = [
  ["kIGpQYxRU1JQC1o4OftOOIIsAetvxyIMPMPb9WOBFlE=", "PUB0"],
  ["yAnz5TF+lXXJte14tji3zlMNq+hd2rYUIgJBgB3fBmk=", "PUB1"],
];

const sa = (from: End, to: End, spi: number, more: string): string =>
  `ip xfrm state add src ${from.outer} dst ${to.outer} proto esp spi ${spi} reqid 1 mode tunnel ${more} aead 'rfc4106(gcm(aes))' 0x${"ab".repeat(20)} 128`;

const policy = (dir: string, from: End, to: End, selector: string): string =>
  `ip xfrm policy add ${selector} dir ${dir} tmpl src ${from.outer} dst ${to.outer} proto esp reqid 1 mode tunnel`;

/** Each returns the commands that make the device `t0` on the end with the index `i`. */
const DEVICES: Record<string, (own: End, far: End, i: number) => string> = {
  WireGuard: (_, far, i) =>
    `ip link add t0 type wireguard; echo ${KEYS[i][0]} >k; wg set t0 private-key k listen-port 51820 peer $(echo ${KEYS[1 - i][0]} | wg pubkey) endpoint ${far.outer}:51820 allowed-ips 0.0.0.0/0,::/0`,
  GRE: (own, far) => `ip tunnel add t0 mode gre local ${own.outer} remote ${far.outer} ttl 64`,
  VXLAN: (own, far) => `ip link add t0 type vxlan id 7 local ${own.outer} remote ${far.outer} dstport 4789`,
  IPsec: (own, far, i) =>
    [
      "ip link add t0 type xfrm dev lo if_id 7",
      sa(own, far, 256 + i, "if_id 7"),
      sa(far, own, 257 - i, "if_id 7"),
      policy("out", own, far, "src 0.0.0.0/0 dst 0.0.0.0/0 if_id 7"),
      ...["in", "fwd"].map((dir) => policy(dir, far, own, "src 0.0.0.0/0 dst 0.0.0.0/0 if_id 7")),
    ].join("; "),
};

const bothEnds = (ends: readonly End[], lineOf: (own: End, far: End, i: number) => string): string[] =>
  ends.map((own, i) => `${own.name}$ ${lineOf(own, ends[1 - i], i)}`);

const device = (kind: string, ends: readonly End[], prefixLen = 24): string[] =>
  bothEnds(
    ends,
    (own, far, i) =>
      `${DEVICES[kind](own, far, i)}; ip addr add ${own.inner}/${prefixLen} dev t0; ip link set t0 up`,
  );

function explained(topology: string, lines: readonly string[], machine: string, command: string) {
  const { causes, fix } = explainRequest(load(topology, ...lines), { machine, command });
  return {
    causes: causes.filter((one) => !one.isAlternative).map(({ code, machine }) => `${code} on ${machine}`),
    verified: fix?.verified,
    commands: fix?.commands.map(({ machine, command }) => `${machine}$ ${command}`),
  };
}

/** The routers know both sites, so the tunnel between the two hosts is not the only path. */
const SITES = `
segments:
  office: { subnet: 10.1.0.0/24, subnet6: "fd00:1::/64" }
  wan: { subnet: 198.51.100.0/24 }
  dc: { subnet: 10.2.0.0/24, subnet6: "fd00:2::/64" }
machines:
  desk: { office: 10.1.0.20 }
  near: { office: 10.1.0.5 }
  r1: { office: 10.1.0.1, wan: 198.51.100.1, forward: true, gateway: 198.51.100.2 }
  r2: { dc: 10.2.0.1, wan: 198.51.100.2, forward: true, gateway: 198.51.100.1 }
  far: { dc: 10.2.0.5 }
  db: { dc: 10.2.0.9 }`;
const BOXES: End[] = [
  { name: "near", outer: "10.1.0.5", inner: "10.9.0.1", nets: "10.1.0.16/28" },
  { name: "far", outer: "10.2.0.5", inner: "10.9.0.2", nets: "10.2.0.8/29" },
];
const HOSTS = [
  "desk$ ip route add 10.2.0.0/24 via 10.1.0.5",
  "db$ ip route add 10.1.0.0/24 via 10.2.0.5; whoami --port 80 &",
];
const routed = (kind: string): string[] => [
  ...device(kind, BOXES),
  ...bothEnds(BOXES, (_, far) => `ip route add ${far.nets} via ${far.inner}`),
];
const BY_POLICY = bothEnds(BOXES, (own, far, i) =>
  [
    sa(own, far, 256 + i, ""),
    sa(far, own, 257 - i, ""),
    policy("out", own, far, `src ${own.nets} dst ${far.nets}`),
    ...["in", "fwd"].map((dir) => policy(dir, far, own, `src ${far.nets} dst ${own.nets}`)),
  ].join("; "),
);
const BOTH_OFF = { causes: ["forwarding-off on near", "forwarding-off on far"], verified: true };

test.each(
  sampled<[string, string[]]>(
    [
      ["IPsec policies", BY_POLICY],
      ...Object.keys(DEVICES).map((kind): [string, string[]] => [kind, routed(kind)]),
    ],
    2,
  ),
)("hosts with one NIC that do not forward are the cause, with %s", (_, tunnel) => {
  expect(explained(SITES, [...tunnel, ...HOSTS], "desk", "curl -m 3 10.2.0.9")).toMatchObject({
    ...BOTH_OFF,
    commands: ["near", "far"].map((name) => `${name}$ sysctl -w net.ipv4.ip_forward=1`),
  });
});

test("hosts that do not forward IPv6 into their tunnel are the cause", () => {
  const lines = [
    ...device("WireGuard", BOXES),
    "near$ ip addr add fd00:1::a5/64 dev eth0 nodad; ip route add fd00:2::/64 dev t0",
    "far$ ip addr add fd00:2::a5/64 dev eth0 nodad; ip route add fd00:1::/64 dev t0",
    "desk$ ip addr add fd00:1::20/64 dev eth0 nodad; ip route add fd00:2::/64 via fd00:1::a5",
    "db$ ip addr add fd00:2::a9/64 dev eth0 nodad; ip route add fd00:1::/64 via fd00:2::a5; whoami --port 80 &",
  ];
  expect(explained(SITES, lines, "desk", "curl -m 3 http://[fd00:2::a9]/")).toMatchObject(BOTH_OFF);
});

/** A provider's router lies between the two ends. */
const RELAYED = `
segments:
  net: { subnet: 198.51.100.0/24 }
  access: { subnet: 203.0.113.0/24 }
  far: { subnet: 192.0.2.0/24 }
  lan: { subnet: 192.168.3.0/24 }
machines:
  client: { far: 192.0.2.99 }
  isp: { net: 198.51.100.1, access: 203.0.113.1, far: 192.0.2.1, forward: true, owner: provider }
  relay: { net: 198.51.100.60, forward: true, gateway: 198.51.100.1, owner: provider }
  gw: { lan: 192.168.3.1, access: 203.0.113.33, forward: true, gateway: 203.0.113.1 }
  nas: { lan: 192.168.3.40 }`;
const RELAY: End[] = [
  { name: "relay", outer: "198.51.100.60", inner: "10.9.0.1", nets: "" },
  { name: "gw", outer: "203.0.113.33", inner: "10.9.0.2", nets: "" },
];
const FORWARDS = [
  "relay$ iptables -t nat -A PREROUTING -i eth0 -p tcp --dport 80 -j DNAT --to 10.9.0.2",
  "gw$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE",
];
const SERVERS = {
  "a port forward": [
    "gw$ iptables -t nat -A PREROUTING -i t0 -p tcp --dport 80 -j DNAT --to 192.168.3.40",
    "nas$ whoami --port 80 &",
  ],
  "a server": ["gw$ whoami --port 80 &"],
};
const TUNNELS = [
  ...Object.keys(DEVICES).map((kind) => [kind, device(kind, RELAY)] as const),
  [
    "WireGuard without a subnet",
    [...device("WireGuard", RELAY, 32), "relay$ ip route add 10.9.0.2 dev t0"],
  ] as const,
];

// VXLAN routes its outer packets by the mark of the inner ones, so the mark of a port forward would make a loop.
test.each(
  sampled(
    TUNNELS.flatMap(([kind, tunnel]) =>
      Object.entries(SERVERS).map(
        ([what, server]) => [what, kind, [...tunnel, ...FORWARDS, ...server]] as const,
      ),
    ).filter(([what, kind]) => kind !== "VXLAN" || what === "a server"),
    3,
  ),
)("the replies of %s return through %s", (_what, _kind, lines) => {
  const { causes, verified, commands } = explained(RELAYED, lines, "client", "curl -m 10 198.51.100.60");
  expect([causes, verified]).toEqual([["no-route on gw"], true]);
  expect(commands).toContainEqual(expect.stringMatching(/^gw\$ ip route add default .*dev t0 table/));
});

test("no partial fix replaces a route of the user, only to lose the request elsewhere", () => {
  const topology = SITES.replace("forward: true, gateway: 198.51.100.1", "nat: home");
  const lines = [HOSTS[0], "db$ whoami --port 80 &"];
  expect(explained(topology, lines, "desk", "curl -m 3 10.2.0.9")).toMatchObject({
    causes: ["no-route on desk"],
    commands: undefined,
  });
});

test("a tunnel is no path for its own packets", () => {
  const topology = SITES.replace(", gateway: 198.51.100.1", "");
  const forwarding = BOXES.map(({ name }) => `${name}$ sysctl -w net.ipv4.ip_forward=1`);
  const lines = [...routed("GRE"), ...forwarding, ...HOSTS];
  expect(explained(topology, lines, "desk", "curl -m 3 10.2.0.9")).toMatchObject({
    causes: ["no-route on r2"],
    verified: true,
  });
});
