/** The VPNs that run both as declared tunnels and with strongSwan. The path is a - gw - r - ge - b, and a calls b. */

export interface Vpn {
  /** With `one-calls`, only gw has an endpoint. The first two use ESP in UDP. */
  readonly kind: "one-calls" | "both-call" | "plain";
  /** Lines of a lab file. The real daemons start after the `rules`, and have connected before the `events`. */
  readonly rules: readonly string[];
  readonly events?: readonly string[];
}

export const SELECTS = ["route", "policy"] as const;
export type Select = (typeof SELECTS)[number];

export const NAT = [
  "r$ iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE --random",
  "r$ iptables -A INPUT -i eth0 -j DROP",
];

/** Returns a gateway's firewall, which admits replies and some matches. */
export const admitting = (machine: string, ...matches: string[]): string[] => [
  ...["-m conntrack --ctstate ESTABLISHED,RELATED", ...matches].map(
    (match) => `${machine}$ iptables -A INPUT ${match} -j ACCEPT`,
  ),
  `${machine}$ iptables -A INPUT -i eth1 -j DROP`,
];

const forwarding = (match: string): string[] => [
  "ge$ iptables -P FORWARD DROP",
  ...["in", "out"].map((dir) => `ge$ iptables -A FORWARD -m policy --dir ${dir} ${match} -j ACCEPT`),
];

export const VPNS: Readonly<Record<string, Vpn>> = {
  "NAT, and both ports of IKE": {
    kind: "one-calls",
    rules: [...NAT, ...admitting("gw", "-p udp -m multiport --dports 500,4500")],
  },
  "NAT, and only 4500/udp": { kind: "one-calls", rules: [...NAT, ...admitting("gw", "-p udp --dport 4500")] },
  "NAT, and only replies": { kind: "one-calls", rules: [...NAT, ...admitting("gw")] },
  "NAT that loses its mapping": {
    kind: "one-calls",
    rules: NAT,
    events: ["lab$ wait 60s", "r$ conntrack -F", "lab$ wait 60s"],
  },
  "ports, and ESP is dropped": { kind: "both-call", rules: ["r$ iptables -A FORWARD -p esp -j DROP"] },
  "ports, and two idle firewalls": {
    kind: "both-call",
    rules: [...admitting("gw"), ...admitting("ge")],
    events: ["lab$ wait 700s"],
  },
  "plain ESP, and UDP is dropped": { kind: "plain", rules: ["r$ iptables -A FORWARD -p udp -j DROP"] },
  "plain ESP, and only 500/udp": {
    kind: "plain",
    rules: ["gw", "ge"].flatMap((name) => [
      `${name}$ iptables -A INPUT -p udp --dport 4500 -j DROP`,
      ...admitting(name, "-p esp", "-p udp --sport 500 --dport 500"),
    ]),
  },
  "plain ESP, and MASQUERADE": {
    kind: "plain",
    rules: ["gw", "ge"].map((name) => `${name}$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE`),
  },
  "plain ESP, and rules with -m policy": {
    kind: "plain",
    rules: forwarding("--reqid 1 --proto esp --mode tunnel"),
  },
};

const ENDPOINTS = {
  "one-calls": 'gw: "203.0.113.1:4500"',
  "both-call": 'gw: "203.0.113.1:4500", ge: "198.51.100.2:4500"',
  plain: "gw: 203.0.113.1, ge: 198.51.100.2",
};

/** Returns the lab file of the path, with a web server on b. `tunnel` has the keys of a tunnel between the gateways. */
export const sitesText = (tunnel: string | null, lines: readonly string[]): string => `---
segments:
  west: { subnet: 10.1.0.0/24 }
  east: { subnet: 10.2.0.0/24 }
  wan1: { subnet: 203.0.113.0/24, latency: 5ms }
  wan2: { subnet: 198.51.100.0/24 }
machines:
  a: { west: 10.1.0.10 }
  gw: { west: 10.1.0.1, wan1: 203.0.113.1, forward: true, gateway: 203.0.113.2 }
  r: { wan1: 203.0.113.2, wan2: 198.51.100.1, forward: true }
  ge: { east: 10.2.0.1, wan2: 198.51.100.2, forward: true, gateway: 198.51.100.1 }
  b: { east: 10.2.0.10 }
${tunnel === null ? "" : `tunnels:\n  vpn: { ${tunnel}, peers: { gw: 10.99.0.1/24, ge: 10.99.0.2/24 }, routes: { gw: 10.1.0.0/24, ge: 10.2.0.0/24 } }`}
---
\`\`\`console
b$ whoami --port 80 >/dev/null &
${lines.join("\n")}
\`\`\`
`;

export const labText = ({ kind, rules, events = [] }: Vpn, select: Select): string =>
  sitesText(`type: ipsec, select: ${select}, endpoints: { ${ENDPOINTS[kind]} }`, [...rules, ...events]);
