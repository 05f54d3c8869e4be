/** Labs in which a program owns a part of the network. */
import { createLab, type FixCommand } from "../../../src/index.ts";

function labOf(front: string, files: string, setUp: string[]) {
  const source = (...lines: string[]): string =>
    `---\n${front}\n---\n${files}\n\`\`\`console\n${[...setUp, ...lines].join("\n")}\n\`\`\`\n`;
  const start = (...lines: string[]) => createLab({ file: "lab.md", source: source(...lines) });
  return Object.assign(start, { source });
}

export const typed = (commands: readonly FixCommand[] = []): string[] =>
  commands.map(({ machine, command }) => `${machine}$ ${command}`);

const keepalived = (conf: string): string =>
  `\`\`\`sh vrrp.sh\nmkdir -p /etc/keepalived\ncat >/etc/keepalived/keepalived.conf <<END\n${conf}\nEND\nsystemctl enable --now keepalived\n\`\`\``;

const instance = (name: string, id: number, dev: string, address: string, more: string): string =>
  `vrrp_instance ${name} {\n interface ${dev}\n virtual_router_id ${id}\n priority $1\n ${more}\n virtual_ipaddress {\n ${address}/24\n }\n}`;

/** Two servers share 10.4.0.50, for which `edge` has a port forward, while they reach a database. */
export const pair = labOf(
  `segments: { wan: { subnet: 192.0.2.0/24 }, lan: { subnet: 10.4.0.0/24 } }
machines:
  client: { wan: 192.0.2.9 }
  edge: { wan: 192.0.2.1, lan: 10.4.0.1, forward: true }
  a: { lan: 10.4.0.51 }
  b: { lan: 10.4.0.52 }
  db: { lan: 10.4.0.7 }`,
  keepalived(
    `vrrp_script db {\n script "/usr/bin/nc -z -w 1 10.4.0.7 5432"\n interval 2\n}\n${instance("WEB", 4, "eth0", "10.4.0.50", "track_script {\n db\n }")}`,
  ),
  [
    "db$ whoami --port 5432 &",
    "a$ whoami --port 80 &",
    "b$ whoami --port 80 &",
    "edge$ iptables -t nat -A PREROUTING -i eth0 -p tcp --dport 80 -j DNAT --to 10.4.0.50",
    "a$ sh vrrp.sh 150",
    "b$ sh vrrp.sh 100",
  ],
);

/** Two routers share an address on each side, without preemption. */
export const routers = labOf(
  `segments: { wan: { subnet: 192.0.2.0/24 }, lan: { subnet: 10.4.0.0/24 } }
machines:
  client: { wan: 192.0.2.9 }
  r1: { lan: 10.4.0.2, wan: 192.0.2.2, forward: true }
  r2: { lan: 10.4.0.3, wan: 192.0.2.3, forward: true }
  web: { lan: 10.4.0.20 }`,
  keepalived(
    [
      instance("OUT", 1, "eth1", "192.0.2.1", "nopreempt"),
      instance("IN", 2, "eth0", "10.4.0.1", "nopreempt"),
    ].join("\n"),
  ),
  [
    "web$ whoami --port 80 &",
    ...["r1", "r2"].map(
      (name) =>
        `${name}$ iptables -t nat -A PREROUTING -d 192.0.2.1 -p tcp --dport 80 -j DNAT --to 10.4.0.20`,
    ),
    "r1$ sh vrrp.sh 150",
    "r2$ sh vrrp.sh 100",
  ],
);

export const gateway = labOf(
  `segments: { wan: { subnet: 192.0.2.0/24 }, lan: { subnet: 10.4.0.0/24 } }
machines:
  client: { wan: 192.0.2.9 }
  edge: { wan: 192.0.2.1, lan: 10.4.0.1, forward: true }
  web: { lan: 10.4.0.20 }`,
  "",
  [
    "web$ whoami --port 80 &",
    "web$ whoami --port 81 &",
    "edge$ iptables -t nat -A PREROUTING -i eth0 -p tcp --dport 80:90 -j DNAT --to 10.4.0.20",
  ],
);

export const HAPROXY =
  "defaults\n  mode http\n  timeout connect 500ms\n  timeout client 5s\n  timeout server 5s\nlisten www\n  bind :80\n  server app app:80\n";

/** HAProxy resolves `app` once, when it starts. */
export const proxied = (orchestrator: string, files = "") =>
  labOf(
    `segments: { wan: { subnet: 192.0.2.0/24 } }
machines:
  client: { wan: 192.0.2.9 }
  host: { wan: 192.0.2.1${orchestrator && `, ${orchestrator}: true`} }
  one: { wan: 192.0.2.11 }
  two: { wan: 192.0.2.12 }`,
    `\`\`\`text proxy.cfg\n${HAPROXY}\`\`\`\n${files}`,
    [],
  );

/** Two directors balance 10.4.0.50 over one real server by direct routing. They check its port 81. */
export const directors = (more = "") =>
  labOf(
    `segments: { lan: { subnet: 10.4.0.0/24 } }
machines:
  client: { lan: 10.4.0.9 }
  lb1: { lan: 10.4.0.2 }
  lb2: { lan: 10.4.0.3 }
  web: { lan: 10.4.0.20 }`,
    keepalived(
      `${instance("WEB", 4, "eth0", "10.4.0.50", "")}\nvirtual_server 10.4.0.50 80 {\n protocol TCP\n delay_loop 3\n lb_algo rr\n lb_kind DR\n real_server 10.4.0.20 80 {\n ${more}\n TCP_CHECK {\n connect_port 81\n connect_timeout 1\n }\n }\n}`,
    ),
    [
      "web$ sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2",
      "web$ ip addr add 10.4.0.50/32 dev lo",
      "web$ whoami --port 80 &",
      "web$ whoami --port 81 &",
      "lb1$ sh vrrp.sh 150",
      "lb2$ sh vrrp.sh 100",
    ],
  );
