/** The template of `meshwire new --template sites`. */
export const sitesTemplate = (title: string): string => `---
seed: 1
profile: docker-29

# One segment for each site, and one for the internet.
segments:
  cloud: { subnet: 172.31.0.0/24 }
  home:  { subnet: 192.168.1.0/24 }
  net:   { subnet: 203.0.113.0/24, latency: 10ms }

# A gateway has the first address of its site, and its last segment is outside.
# Other presets: linux, pfsense, cgnat, aws-nat, azure-nat, azure-lb, gcp-nat,
# gcp-firewall.
machines:
  vpc:
    cloud: 172.31.0.1
    net: 203.0.113.2
    nat:
      like: aws-sg
      public: { manager: 203.0.113.11 }
      open: { 51820/udp: manager, 8080/tcp: manager }
  router:  { home: 192.168.1.1, net: 203.0.113.3, nat: home }
  manager: { cloud: 172.31.0.11, docker: true }
  worker:  { home: 192.168.1.20, docker: true }
  client:  { net: 203.0.113.99 }

# Each peer gets a device wg0, and calls the peers that have an endpoint. Those
# without one reach each other through the first peer that has one.
# Other keys: mtu, keepalive.
tunnels:
  wg0:
    type: wireguard
    peers: { manager: 10.99.0.1/24, worker: 10.99.0.2/24 }
    endpoints: { manager: "203.0.113.11:51820" }
---
# ${title}

A manager in a cloud and a worker at home form a swarm over WireGuard. The nodes
advertise their tunnel addresses, and the ingress network gets the tunnel's MTU.

\`\`\`console
manager$ docker swarm init --advertise-addr 10.99.0.1 >/dev/null
manager$ yes | docker network rm ingress >/dev/null 2>&1
lab$ wait 5s
manager$ docker network create -d overlay --ingress \\
    --opt com.docker.network.driver.mtu=1420 ingress >/dev/null
manager$ docker swarm join-token -q worker
<token>
worker$ docker swarm join --token <token> --advertise-addr 10.99.0.2 \\
    10.99.0.1:2377
This node joined a swarm as a worker.
manager$ docker service create -d --name web -p 8080:80 \\
    --constraint node.role==worker whoami >/dev/null
lab$ wait 20s
\`\`\`

A request to the manager's public address reaches the task at home:

\`\`\`console
lab$ capture start run
client$ curl -sS -m 5 203.0.113.11:8080 | head -1
Hostname: <task>
\`\`\`
`;
