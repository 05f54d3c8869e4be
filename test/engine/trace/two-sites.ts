/** Lab files in which `a` downloads from `b` in another site, through the tunnels and NATs that captures must handle. */
import { stringify } from "yaml";

export interface Sites {
  readonly wan?: object;
  readonly tunnels?: object;
  readonly offloads?: boolean;
  readonly setUp?: readonly string[];
  /** The address of `b` for `a`. */
  readonly target: string;
}

/** Returns a lab with the capture `late`, which starts after a first request. */
export function sitesText(
  { wan, tunnels, offloads, setUp = [], target }: Sites,
  captured: readonly string[],
): string {
  const open = { "80/tcp": "b", "4789/udp": "b", "8472/udp": "b", "1194/udp": "b" };
  const topology = {
    segments: {
      west: { subnet: "10.1.0.0/24" },
      east: { subnet: "10.2.0.0/24" },
      wan: { subnet: "203.0.113.0/24", latency: "5ms", ...wan },
    },
    machines: {
      gw: {
        west: "10.1.0.1",
        wan: "203.0.113.1",
        nat: { like: "linux", open: { "4789/udp": "a", "8472/udp": "a" } },
      },
      ge: { east: "10.2.0.1", wan: "203.0.113.2", nat: { like: "linux", open } },
      a: { west: "10.1.0.10" },
      b: { east: "10.2.0.10" },
    },
    tunnels,
  };
  for (const machine of Object.values(topology.machines)) Object.assign(machine, { offloads });
  const start = [
    "b$ whoami --port 80 >/dev/null &",
    ...setUp,
    download(target, 1),
    "lab$ wait 1s",
    "lab$ capture start late",
  ];
  return `---\n${stringify(topology)}---\n${["```console", ...start, ...captured, "lab$ wait 1s", "```"].join("\n")}\n`;
}

export const download = (target: string, bytes: number): string =>
  `a$ curl -s -m 20 -o /dev/null '${target}/data?size=${bytes}'`;

export const vxlan = (port = 4789): Sites => ({
  target: "10.7.0.2",
  setUp: ["a", "b"].map(
    (host, i) =>
      `${host}$ ip link add vx mtu 1450 type vxlan id 7 remote 203.0.113.${2 - i} dstport ${port}; ip addr add 10.7.0.${i + 1}/24 dev vx; ip link set vx up`,
  ),
});

export const GRE: Sites = {
  target: "10.2.0.10",
  setUp: ["gw", "ge"].map(
    (host, i) =>
      `${host}$ ip link add name t type gre local 203.0.113.${i + 1} remote 203.0.113.${2 - i}; ip link set dev t up; ip route add 10.${2 - i}.0.0/24 dev t; iptables -t mangle -A FORWARD -p tcp --tcp-flags SYN SYN -j TCPMSS --set-mss 1400`,
  ),
};

/** A tunnel between the hosts, through both NATs. Wireshark takes its port for OpenVPN. */
export const hostVpn = (type: string, keys: object = {}): Sites => ({
  target: "10.99.0.2",
  tunnels: {
    vpn: {
      type,
      peers: { a: "10.99.0.1/24", b: "10.99.0.2/24" },
      endpoints: { b: "203.0.113.2:1194" },
      ...keys,
    },
  },
});

/** The hosts encrypt their own packets, so no interface of the sender has the cleartext. */
export const HOST_POLICY: Sites = {
  ...hostVpn("ipsec", { select: "policy", routes: { a: "10.1.0.10/32", b: "10.2.0.10/32" } }),
  target: "10.2.0.10",
};
