/** Lab files with common faults, for the tests of the report. */

import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import type { Report } from "../../src/report/model.ts";
import { ReportBuilder } from "../../src/report/report.ts";

const OFFICES = `---
seed: 3
segments:
  north: { subnet: 10.1.0.0/24 }
  middle: { subnet: 10.9.0.0/30, mtu: 1400 }
  south: { subnet: 10.2.0.0/24 }
machines:
  web: { north: 10.1.0.10, gateway: 10.1.0.1, docker: true }
  r1: { north: 10.1.0.1, middle: 10.9.0.1, gateway: 10.9.0.2, forward: true }
  r2: { south: 10.2.0.1, middle: 10.9.0.2, gateway: 10.9.0.1, forward: true }
  desk: { south: 10.2.0.50, gateway: 10.2.0.1 }
images:
  whoami: { http: 80 }
---
# Two offices
`;

/** Returns a lab file in which `web` serves port 80, two routers away from `desk`. */
export function officesLab(commands: readonly string[]): string {
  return `${OFFICES}\`\`\`console\nweb$ docker run -d -p 80:80 whoami\n${commands.join("\n")}\n\`\`\`\n`;
}

const NODES = `---
seed: 5
segments:
  lan: { subnet: 192.168.5.0/24, gateway: 192.168.5.9 }
machines:
  n1: { lan: 192.168.5.1, docker: true }
  n2: { lan: 192.168.5.2, docker: true }
  pc: { lan: 192.168.5.9 }
images:
  whoami: { http: 80 }
---
# Why does my request not arrive?
`;

/** Returns a lab file with a swarm of two nodes. */
export function swarmLab(commands: readonly string[]): string {
  const setup = [
    "n1$ docker swarm init",
    "...",
    "n1$ docker swarm join-token -q worker",
    "<token>",
    "n2$ docker swarm join --token <token> 192.168.5.1:2377",
  ];
  return `${NODES}\`\`\`console\n${[...setup, ...commands].join("\n")}\n\`\`\`\n`;
}

/** A lab file whose second request is dropped in the VXLAN tunnel between the nodes. */
export const SWARM = swarmLab([
  "n1$ docker service create -d --name web -p 80:80 --constraint node.hostname==n2 whoami",
  "lab$ wait 5s",
  "pc$ curl -s 192.168.5.1",
  "n2$ iptables -I INPUT -p udp --dport 4789 -j DROP",
  "pc$ curl -m 2 192.168.5.1",
]);

/** A lab file whose request goes from a cloud through a WireGuard hub to a worker at home. */
export const THREE_SITES = `---
segments:
  vpc: { subnet: 172.31.0.0/20 }
  net: { subnet: 203.0.113.0/24, latency: 20ms }
  home: { subnet: 192.168.1.0/24 }
  office: { subnet: 192.168.8.0/24 }
machines:
  igw: { vpc: 172.31.0.1, net: 203.0.113.1, nat: { like: aws-nat, public: { m1: 203.0.113.11 } } }
  m1: { vpc: 172.31.0.11, docker: true }
  router: { home: 192.168.1.1, net: 203.0.113.2, nat: home }
  w1: { home: 192.168.1.10, docker: true }
  fw: { office: 192.168.8.1, net: 203.0.113.3, nat: pfsense }
  desk: { office: 192.168.8.10 }
  hub: { net: 203.0.113.9 }
  user: { net: 203.0.113.99 }
tunnels:
  vpn:
    type: wireguard
    peers: { hub: 10.99.0.1/24, m1: 10.99.0.2/24, w1: 10.99.0.3/24, desk: 10.99.0.4/24 }
    endpoints: { hub: "203.0.113.9:51820" }
---
\`\`\`console
m1$ docker swarm init --advertise-addr 10.99.0.2
m1$ docker swarm join-token -q worker
<token>
w1$ docker swarm join --advertise-addr 10.99.0.3 --token <token> 10.99.0.2:2377
m1$ docker service create -d --name web -p 80:80 --constraint node.hostname==w1 whoami
lab$ wait 10s
user$ curl -s 203.0.113.11
\`\`\`
`;

/** With `isStreamed`, the captures hold only a selection of their frames, as those of `meshwire run` do. */
export function reportOf(text: string, isStreamed = false): Report {
  const run = new LabFileRun(loadLabFile("t.md", text), { traces: true, recordRun: true });
  if (isStreamed) for (const capture of run.live.captures) capture.streamAndSelect();
  const builder = new ReportBuilder(run);
  run.run(() => builder.after());
  return builder.finish();
}
