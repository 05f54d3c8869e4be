/** Labs in which a failure leads to a fault long after the requests have recovered. */
import { ENABLE, MASQUERADE, unit } from "./load-recovery-labs.ts";

export interface LateLab {
  readonly source: string;
  readonly request: string;
  /** The machine whose crash leads to the fault. */
  readonly crashed: string;
}

const RULE = "FORWARD -p tcp --syn";
const RESET = "-j REJECT --reject-with tcp-reset";

const service = (name: string, command: string): string => `\`\`\`ini /etc/systemd/system/${name}.service
[Service]
ExecStart=${command}
[Install]
WantedBy=multi-user.target
\`\`\``;

const lateUnit = (script: string): string => `${service("late", "/bin/sh /etc/late.sh")}
\`\`\`sh /etc/late.sh
${script}
\`\`\``;

/** `start` installs `script` as the unit `late` of one machine. */
const labText = (script: string, start: string): string => `---
segments:
  lan: { subnet: 10.1.0.0/24 }
  wan: { subnet: 203.0.113.0/24 }
machines:
  client: { lan: 10.1.0.99, gateway: 10.1.0.1 }
  gw: { lan: 10.1.0.1, wan: 203.0.113.1, forward: true }
  srv: { wan: 203.0.113.10, gateway: none }
---
\`\`\`text /etc/haproxy/haproxy.cfg
defaults
  mode http
  timeout connect 1s
  timeout client 9s
  timeout server 9s
listen web
  bind :80
  server first 127.0.0.1:81 check
  server second 127.0.0.1:82 check
\`\`\`
${service("first", "/usr/bin/whoami --port 81")}
${service("second", "/usr/bin/whoami --port 82")}
${lateUnit(script)}
\`\`\`console
${unit("gw", "nat", ENABLE, MASQUERADE).join("\n")}
srv$ systemctl ${ENABLE} first second haproxy
${start} late
lab$ wait 5s
\`\`\`
`;

const GATEWAY_REQUEST = { request: "http://203.0.113.10/", crashed: "gw" };

/** Only a boot of the gateway runs the script. */
const afterBoot = (script: string): LateLab => ({
  source: labText(script, "gw$ systemctl enable"),
  ...GATEWAY_REQUEST,
});

export const QUOTA = afterBoot(
  `iptables -A ${RULE} -m quota --quota 12000 -j ACCEPT; iptables -A ${RULE} ${RESET}`,
);

/** A job renews the client's entry every 46 s. After a boot it lasts 45 s, which changes no rule and ends no process. */
export const EXPIRING_ENTRY: LateLab = {
  source: labText(
    `lifetime=45; test -e /run/first && lifetime=60
ipset create partners hash:ip timeout 0
iptables -A ${RULE} -m set ! --match-set partners src ${RESET}
while :; do ipset add -exist partners 10.1.0.99 timeout $lifetime; sleep 46; done`,
    `gw$ touch /run/first; systemctl ${ENABLE}`,
  ),
  ...GATEWAY_REQUEST,
};

const WORKERS = ["n2", "n3"];

/** `router` separates `n2` from the other nodes. `managerAddress` belongs to `n1`. */
const swarmText = (header: string, commands: readonly string[], managerAddress: string): string => `---
profile: docker-29
segments:
  east: { subnet: 192.168.1.0/24, mtu: 9000 }
  west: { subnet: 192.168.2.0/24, mtu: 9000 }
machines:
  client: { east: 192.168.1.2 }
  router: { east: 192.168.1.1, west: 192.168.2.1, forward: true }
  n1: { east: 192.168.1.11, docker: 29.9.0 }
  n2: { west: 192.168.2.12, docker: 29.9.0 }
  n3: { east: 192.168.1.13, docker: 29.9.0 }
${header}
---
\`\`\`console
${[
  ...unit("router", "nat", ENABLE, `${MASQUERADE} -d 203.0.113.0/24`),
  ...commands,
  `n1$ docker swarm init --advertise-addr ${managerAddress}`,
  "n1$ docker swarm join-token -q worker",
  "<token>",
  ...WORKERS.map((name) => `${name}$ docker swarm join --token <token> ${managerAddress}:2377`),
].join("\n")}
n1$ docker service create -d --name web --mode global -p 8080:80 whoami
lab$ wait 20s
\`\`\`
`;

const SWARM_REQUEST = { request: "http://192.168.1.11:8080/", crashed: "router" };

const redirects = (verb: string): string[] =>
  ["-s", "-d"].map((end) => `iptables -t nat ${verb} PREROUTING ${end} 192.168.1.13 -j REDIRECT`);

/**
 * For a few seconds after its boot, the router redirects the tunnel between two workers. The entry remains, and no request
 * uses it. Only gossip makes the tunnel send, and so keeps the entry alive.
 */
export const STALE_GOSSIP: LateLab = {
  source: swarmText(
    `tunnels:
  vpn:
    type: wireguard
    mtu: 8000
    peers: { n1: 10.77.0.1/24, n2: 10.77.0.2/24, n3: 10.77.0.3/24 }
    endpoints: { n1: "192.168.1.11:51820", n2: "192.168.2.12:51820", n3: "192.168.1.13:51820" }`,
    unit("router", "early", "enable", ...redirects("-A"), "sleep 10", ...redirects("-D")),
    "10.77.0.1",
  ),
  ...SWARM_REQUEST,
};
