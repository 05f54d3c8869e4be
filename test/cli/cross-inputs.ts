/** The rows of the cross tests: each kind of input, with a request and a fault that breaks it. */
import { block } from "../lab/import/round-trip/collect.ts";
import { HAPROXY } from "./real/lab.ts";

export interface Example {
  /** The front matter. It has a machine `client`. */
  readonly topology: string;
  readonly files?: Readonly<Record<string, string>>;
  readonly setUp: string;
  /** Lines of the form `MACHINE$ COMMAND`. */
  readonly fault: string;
  /** The words that every diagnosis of the fault has. */
  readonly cause: RegExp;
  readonly url: string;
  /** Where the request's connection goes. */
  readonly address: string;
  readonly port: number;
  /** The name by which the client calls the server, in place of `address`. */
  readonly name?: string;
  /** The lab file ends while its tasks are starting. */
  readonly isStarting?: true;
  /** Gives the commands the dumps of these machines, in place of the lab file. */
  readonly dumps?: readonly string[];
  /** Gives the commands the output of this command on n1, in place of the lab file. */
  readonly rules?: string;
}

export function labText(
  { topology, files = {}, setUp, fault, isStarting }: Example,
  isBroken: boolean,
): string {
  const embedded = Object.entries(files).map(([name, text]) => `~~~text ${name}\n${text}\n~~~\n`);
  const commands = block([setUp, ...(isBroken ? [fault] : []), ...(isStarting ? [] : ["lab$ wait 2s"])]);
  return `---\n${topology}\n---\n${embedded.join("")}${commands}`;
}

export const endpoint = (address: string, port: number | undefined): string =>
  `${address.includes(":") ? `[${address}]` : address}:${port}`;

/** `bench` limits a transfer in virtual time, so on a slow link it sends few packets. */
const LINK = "bandwidth: 200kbit, queue: 30000";
const LAN = `segments: { lan: { subnet: 10.1.0.0/24, ${LINK} } }`;
const DUAL_LAN = `segments: { lan: { subnet: 10.1.0.0/24, subnet6: "2001:db8::/64", ${LINK} } }`;
const dualNic = (host: number) => `lan: { address: 10.1.0.${host}, address6: "2001:db8::${host}" }`;

const swarmOn = (manager: string, worker: string, afterInit = "") => `
n1$ docker swarm init --advertise-addr ${manager}${afterInit}
n1$ docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> --advertise-addr ${worker} ${manager}:2377
n1$ docker service create -d --name web --constraint node.hostname==n2 -p 8080:80 whoami
lab$ wait 10s`;

const SWARM: Example = {
  topology: `${LAN}
machines:
  client: { lan: 10.1.0.9 }
  n1: { lan: 10.1.0.1, docker: true }
  n2: { lan: 10.1.0.2, docker: true }`,
  setUp: swarmOn("10.1.0.1", "10.1.0.2"),
  fault: "n2$ iptables -I INPUT -p udp --dport 4789 -j DROP",
  cause: /firewall of n2 drops 4789\/udp/,
  url: "http://10.1.0.1:8080/",
  address: "10.1.0.1",
  port: 8080,
};

const pod = (name: string, node: string) => `apiVersion: v1
kind: Pod
metadata: { name: ${name}, labels: { app: web } }
spec: { nodeName: ${node}, containers: [{ name: web, image: traefik/whoami }] }`;

const policy = (app: string) => `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: web }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress: [{ from: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: ${app} } } }] }]`;

const KUBERNETES: Example = {
  topology: `${LAN}
kubernetes: { ingress: traefik, network-policy: true }
machines:
  client: { lan: 10.1.0.9 }
  n1: { lan: 10.1.0.1, kubernetes: true }
  n2: { lan: 10.1.0.2, kubernetes: true }`,
  files: {
    "web.yaml": `${pod("web", "n2")}
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { selector: { app: web }, ports: [{ port: 80 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: web }
spec: { defaultBackend: { service: { name: web, port: { number: 80 } } } }`,
    "allow.yaml": policy("kube-system"),
    "deny.yaml": policy("monitoring"),
  },
  setUp: "n1$ kubectl apply -f web.yaml -f allow.yaml",
  fault: "n1$ kubectl apply -f deny.yaml",
  cause: /NetworkPolicy default\/web isolates/,
  url: "http://10.1.0.1/",
  address: "10.1.0.1",
  port: 80,
};

/** n2 loses the API server, so it goes on sending requests to a pod that has been replaced. */
const CONTROL_PLANE: Example = {
  ...KUBERNETES,
  topology: KUBERNETES.topology.replace(/^kubernetes: .*/m, "kubernetes: { control-plane: n1 }"),
  files: {
    "old.yaml": pod("old", "n1"),
    "new.yaml": pod("new", "n1"),
    "service.yaml": `apiVersion: v1
kind: Service
metadata: { name: web }
spec: { type: NodePort, selector: { app: web }, ports: [{ port: 80, nodePort: 30080 }] }`,
  },
  setUp: "n1$ kubectl apply -f old.yaml -f service.yaml\nlab$ wait 5s",
  fault: `n1$ iptables -I INPUT -s 10.1.0.2 -p tcp --dport 6443 -j DROP
lab$ wait 60s
n1$ kubectl apply -f new.yaml; kubectl delete pod old
lab$ wait 60s`,
  cause: /firewall of n1 drops 6443\/tcp/,
  url: "http://10.1.0.2:30080/",
  address: "10.1.0.2",
  port: 30080,
};

/** On the slow link, a transfer between the sites stalls. This one loses nothing, so the rate is soon steady. */
const SITE_LINK = "bandwidth: 2Mbit, queue: 100000000";

const SITES: Example = {
  topology: `segments:
  cloud: { subnet: 172.31.0.0/24, ${SITE_LINK} }
  home: { subnet: 192.168.1.0/24, ${SITE_LINK} }
  net: { subnet: 203.0.113.0/24, ${SITE_LINK} }
machines:
  client: { net: 203.0.113.99 }
  vpc:
    cloud: 172.31.0.1
    net: 203.0.113.2
    nat: { like: aws-sg, public: { n1: 203.0.113.11 }, open: { 51820/udp: n1, 8080/tcp: n1 } }
  router: { home: 192.168.1.1, net: 203.0.113.3, nat: home }
  n1: { cloud: 172.31.0.11, docker: true }
  n2: { home: 192.168.1.20, docker: true }
tunnels:
  wg0:
    type: wireguard
    peers: { n1: 10.99.0.1/24, n2: 10.99.0.2/24 }
    endpoints: { n1: "203.0.113.11:51820" }`,
  setUp: swarmOn(
    "10.99.0.1",
    "10.99.0.2",
    `
n1$ yes | docker network rm ingress; sleep 5
n1$ docker network create -d overlay --ingress --opt com.docker.network.driver.mtu=1420 ingress`,
  ),
  fault: "n1$ iptables -I INPUT -p udp --dport 51820 -j DROP",
  cause: /firewall of n1 drops 51820\/udp/,
  url: "http://203.0.113.11:8080/",
  address: "203.0.113.11",
  port: 8080,
};

const NAT: Example = {
  topology: `segments:
  vpc: { subnet: 10.1.0.0/24, ${SITE_LINK} }
  net: { subnet: 203.0.113.0/24, latency: 10ms }
  dmz: { subnet: 10.2.0.0/24 }
machines:
  client: { vpc: 10.1.0.9 }
  gw: { vpc: 10.1.0.1, net: 203.0.113.2, nat: gcp-nat }
  fw: { dmz: 10.2.0.1, net: 203.0.113.3, nat: { like: linux, open: { 8080/tcp: "n1:80" } } }
  n1: { dmz: 10.2.0.10 }`,
  setUp: "n1$ whoami --port 80 &",
  fault: "fw$ iptables -I FORWARD -p tcp --dport 80 -j DROP",
  cause: /firewall of fw drops \d+\/tcp/,
  url: "http://203.0.113.3:8080/",
  address: "203.0.113.3",
  port: 8080,
};

const DUAL_STACK: Example = {
  topology: `profile: docker-28
${DUAL_LAN}
machines:
  client: { ${dualNic(9)} }
  n1: { ${dualNic(1)}, docker: true }`,
  setUp: `n1$ docker swarm init --advertise-addr 10.1.0.1
n1$ docker network create --ipv6 six
n1$ docker run -d --name web --network six -p 8080:80 whoami`,
  fault: "n1$ ip6tables -I DOCKER-USER -p tcp --dport 80 -j DROP",
  cause: /IPv6 firewall of n1 drops 80\/tcp/,
  url: "http://[2001:db8::1]:8080/",
  address: "2001:db8::1",
  port: 8080,
};

const HTTPS: Example = {
  ...SWARM,
  files: {
    "nginx.conf": `events {}
http {
  server {
    listen 443 ssl;
    server_name n1;
    ssl_certificate /etc/ssl/n1.crt;
    ssl_certificate_key /etc/ssl/n1.key;
    location / { proxy_pass http://127.0.0.1:8080; }
  }
}`,
  },
  setUp: `${SWARM.setUp}\nn1$ nginx -c nginx.conf`,
  fault: "n1$ iptables -I INPUT -p tcp --dport 443 -j DROP",
  cause: /firewall of n1 drops 443\/tcp/,
  url: "https://n1/",
  port: 443,
};

const HOST: Example = {
  topology: `${DUAL_LAN}
machines:
  client: { ${dualNic(9)} }
  n1: { ${dualNic(1)}, docker: true }`,
  setUp: `n1$ docker run -d --network host whoami
n1$ iptables -A INPUT -p tcp --dport 80 -j ACCEPT; iptables -P INPUT DROP`,
  fault: "n1$ iptables -D INPUT 1",
  cause: /firewall of n1 drops 80\/tcp/,
  url: "http://10.1.0.1/",
  address: "10.1.0.1",
  port: 80,
};

/** The task gets traffic only after its first health check. */
const STARTING: Example = {
  ...SWARM,
  files: {
    "stack.yml": `version: "3.8"
services:
  web:
    image: whoami
    ports: ["8080:80"]
    healthcheck: { test: ["CMD", "true"], interval: 30s }
    deploy: { placement: { constraints: [node.hostname==n2] } }`,
  },
  setUp: SWARM.setUp.replace(/n1\$ docker service create.*/s, "n1$ docker stack deploy -c stack.yml s"),
  isStarting: true,
};

const TWO_SERVERS = {
  topology: `${LAN}
machines:
  client: { lan: 10.1.0.9 }
  db: { lan: 10.1.0.1, docker: true }
  n2: { lan: 10.1.0.2, docker: true }`,
  fault: "n2$ iptables -I DOCKER-USER -j DROP",
  cause: /firewall of n2 drops 80\/tcp/,
  url: "http://db/",
  name: "db",
  address: "10.1.0.2",
  port: 80,
};
const SERVERS = `db$ docker swarm init --advertise-addr 10.1.0.1; docker run -d -p 80:80 whoami
n2$ docker run -d -p 80:80 whoami`;

/** The machine that has the name still works. */
const HOSTS_FILE: Example = { ...TWO_SERVERS, setUp: `${SERVERS}\nclient$ echo 10.1.0.2 db >/etc/hosts` };

export const TWO_ADDRESSES: Example = {
  ...TWO_SERVERS,
  setUp: `${SERVERS}\nclient$ printf '10.1.0.1 db\\n10.1.0.2 db\\n' >/etc/hosts`,
};

export const EXAMPLES = {
  Swarm: SWARM,
  Kubernetes: KUBERNETES,
  "control plane": CONTROL_PLANE,
  sites: SITES,
  NAT,
  "dual stack": DUAL_STACK,
  HTTPS,
  "starting stack": STARTING,
  "hosts file": HOSTS_FILE,
  "dump of a host": { ...HOST, dumps: ["n1"] },
  "dumps of a swarm": { ...SWARM, dumps: ["n1", "n2"] },
  "rule file": { ...HOST, rules: "iptables-save" },
} satisfies Record<string, Example>;

const proxy = (command: string, config: string): Example => ({
  ...SWARM,
  files: { "proxy.conf": config },
  setUp: `${SWARM.setUp}\nn1$ ${command} proxy.conf`,
  fault: "n2$ iptables -I FORWARD -p tcp --dport 8080 -j REJECT --reject-with tcp-reset",
  cause: /firewall of n2 rejects 8080\/tcp/,
  url: "http://10.1.0.1/",
  port: 80,
});

/** The programs that `--real` replaces, in front of the routing mesh. */
export const PROXIES = {
  nginx: proxy(
    "nginx -c",
    "events {} http { server { listen 80; location / { proxy_pass http://10.1.0.2:8080; } } }",
  ),
  haproxy: proxy("haproxy -D -f", `${HAPROXY}\n  retries 0\n  server n2 10.1.0.2:8080`),
};
