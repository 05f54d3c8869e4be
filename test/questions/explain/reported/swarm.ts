/** Labs with faults of a swarm and its overlay networks. */
import {
  ACROSS,
  curl,
  edge,
  file,
  fromBox,
  HOST,
  LAN,
  MASQUERADE,
  overlay,
  type ReportedFault,
  SERVER,
  SITES,
  swarm,
  web,
} from "./sites.ts";

const PAIR = swarm("192.168.1.11", "n2");
const IN_BALANCER = "n1$ nsenter --net=$(ls /var/run/docker/netns/lb_*)";

export const SWARM: Readonly<Record<string, ReportedFault>> = {
  "ufw allows 4789 for TCP only": {
    topology: LAN,
    lines: [
      ...["n1", "n2", "n3"].map(
        (node) => `${node}$ ufw allow 2377/tcp; ufw allow 7946; ufw allow 4789/tcp; ufw --force enable`,
      ),
      ...swarm("192.168.1.11", "n2", "n3"),
      ...web("n3"),
    ],
    request: `client$ ${curl("192.168.1.12:8080")}`,
    causes: /^firewall on n3,firewall on n2$/,
  },
  "ufw allows only the management port": {
    topology: LAN,
    lines: [
      ...["n1", "n2"].map((node) => `${node}$ ufw allow 2377/tcp; ufw --force enable`),
      ...swarm("192.168.1.11", "n2"),
      ...overlay("n2"),
    ],
    request: `n1$ docker exec box ${curl("web")}`,
    causes: /^(firewall on n[12],?)+$/,
  },
  "a final REJECT rule blocks the join": {
    topology: LAN,
    lines: [
      ...swarm("192.168.1.11"),
      "n1$ iptables -A INPUT -m state --state ESTABLISHED,RELATED -j ACCEPT; iptables -A INPUT -i lo -j ACCEPT",
      "n1$ iptables -A INPUT -j REJECT --reject-with icmp-host-prohibited",
    ],
    request: "n2$ nc -z -w 3 192.168.1.11 2377",
    causes: /^firewall on n1$/,
  },
  "an nftables forward chain beside Docker's": {
    topology: LAN,
    lines: [
      ...swarm("192.168.1.11", "n2"),
      ...web("n2"),
      "n1$ nft 'add table inet filter; add chain inet filter forward { type filter hook forward priority 0; policy drop; }'",
    ],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    causes: /^firewall on n1$/,
  },
  "a ban list rejects the client with a reset": {
    topology: LAN,
    lines: [
      ...swarm("192.168.1.11"),
      ...web("n1", "-p mode=host,published=8080,target=80"),
      "n1$ ipset create banned hash:ip; ipset add banned 192.168.1.99; iptables -N f2b; iptables -I DOCKER-USER -j f2b",
      "n1$ iptables -A f2b -p tcp -m set --match-set banned src -j REJECT --reject-with tcp-reset",
    ],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    causes: /^firewall on n1$/,
  },
  "a home router forwards to the wrong port": {
    topology: edge('nat: { like: home, open: { 80/tcp: "n1:80" } }'),
    lines: [...swarm("192.168.1.11"), ...web("n1")],
    request: `client$ ${curl("203.0.113.1")}`,
    causes: /^no-listener on n1$/,
  },
  "pfSense without NAT reflection": {
    topology: edge('nat: { like: pfsense, open: { 80/tcp: "n1:8080" } }'),
    lines: [...swarm("192.168.1.11"), ...web("n1")],
    request: `n1$ docker run --rm nicolaka/netshoot ${curl("203.0.113.1")}`,
    causes: /^hairpin on gw$/,
  },
  "a security group opens the swarm's ports for TCP only": {
    topology: SITES.replace(
      /(rb: .*)forward: true/,
      "$1nat: { like: aws-sg, open: { 7946/tcp: n2, 4789/tcp: n2 } }",
    ),
    lines: [...swarm("10.1.0.10", "n2"), ...web("n2")],
    request: `client$ ${curl("10.1.0.10:8080")}`,
    causes: /^(nat-no-mapping|firewall) on rb$/,
  },
  "forwarding is off after a reboot, and the VXLAN port is closed": {
    topology: SITES,
    lines: [
      ...swarm("10.1.0.10", "n2"),
      ...web("n2"),
      "n1$ sysctl -w net.ipv4.ip_forward=0",
      "rb$ iptables -A FORWARD -p udp --dport 4789 -j REJECT",
    ],
    request: `client$ ${curl("10.1.0.10:8080")}`,
    causes: /^forwarding-off on n1,firewall on rb$/,
  },
  "ufw denies outgoing traffic on a worker": {
    topology: LAN,
    lines: [
      ...PAIR,
      ...web("n2"),
      "n2$ ufw default allow incoming; ufw default deny outgoing; ufw --force enable",
    ],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    causes: /^firewall on n2$/,
  },
  "NOTRACK for a published port": {
    topology: LAN,
    lines: [
      ...PAIR,
      ...web("n2"),
      "n1$ iptables -t raw -A PREROUTING -i eth0 -p tcp --dport 8080 -j NOTRACK",
    ],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    causes: /^firewall on n1$/,
  },
  "a worker joins from behind a home router": {
    topology: edge("nat: home")
      .replace("n1:", "n2:")
      .replace("server: { wan: 203.0.113.80,", "n1: { wan: 203.0.113.80, docker: true,"),
    lines: [...swarm("203.0.113.80", "n2"), ...web("n2")],
    request: `client$ ${curl("203.0.113.80:8080")}`,
    causes: /^node-address on n2/,
  },
  "an encrypted overlay meets closed ESP and a closed gossip port": {
    topology: SITES,
    lines: [
      "rb$ iptables -A FORWARD -p esp -j DROP; iptables -A FORWARD -p tcp --dport 7946 -j REJECT; iptables -A FORWARD -p udp --dport 7946 -j DROP",
      ...ACROSS,
      ...overlay("n2", "--opt encrypted"),
    ],
    request: `n1$ docker exec box ${curl("web")}`,
    causes: /^firewall on rb,firewall on rb$/,
  },
  "the only node of a service is drained, and the client's route is missing": {
    topology: SITES,
    lines: [
      ...ACROSS,
      ...web("n2"),
      "n1$ docker node update --availability drain n2; sleep 15",
      "server$ ip route del default",
    ],
    request: `server$ ${curl("10.1.0.10:8080")}`,
    causes: /^no-route on server,no-backend on n[12]$/,
  },
  "a service is on another network than its internal client": {
    topology: LAN,
    lines: [
      ...PAIR,
      "n1$ docker network create -d overlay --attachable --internal back; docker network create -d overlay front",
      "n1$ docker run -d --name box --network back nicolaka/netshoot sleep 100000",
      ...web("n2", "--network front"),
    ],
    request: `n1$ docker exec box ${curl("web")}`,
    causes: /^dns on n1$/,
  },
  "a service publishes the wrong target port": {
    topology: LAN,
    lines: [...PAIR, ...web("n2", "-p 8080:8080")],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    causes: /^no-listener on n2$/,
  },
  "a service with four replicas, and one node drops VXLAN in nftables": {
    topology: LAN,
    lines: [
      ...swarm("192.168.1.11", "n2", "n3"),
      "n1$ docker service create -d --name web --replicas 4 -p 8080:80 whoami; sleep 15",
      "n3$ nft 'add table inet f; add chain inet f in { type filter hook input priority 0; }; add rule inet f in udp dport 4000-5000 reject'",
    ],
    request: `client$ (for i in 1 2 3 4; do ${curl("192.168.1.11:8080")} || exit 1; done)`,
    causes: /^firewall on n3$/,
  },
  "a worker's daemon is stopped": {
    topology: LAN,
    lines: [...PAIR, ...web("n2"), "n2$ systemctl stop docker", "lab$ wait 60s"],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    causes: /^no-backend on n2$/,
  },
  "docker_gwbridge is down": {
    topology: LAN,
    lines: [...PAIR, ...web("n2"), "n1$ ip link set docker_gwbridge down"],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    causes: /^link-down on n1$/,
  },
  "an overlay client reaches a service whose worker is partitioned": {
    topology: LAN,
    lines: [...PAIR, ...overlay("n2"), "lab$ partition n1,client | n2"],
    request: `n1$ docker exec box ${curl("web")}`,
    causes: /^link-down on n[12]$/,
  },
  // Docker 28.0.0 put the DROP rules of its DOCKER chain before the jump to DOCKER-INGRESS.
  "the DOCKER chain precedes the routing mesh's rules": {
    source: "https://github.com/moby/moby/issues/49536",
    topology: LAN,
    lines: [
      ...swarm("192.168.1.11"),
      ...web("n1"),
      "n1$ iptables -I FORWARD -o docker_gwbridge -m conntrack --ctstate NEW -j DOCKER",
    ],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    cure: ["n1$ iptables -I FORWARD -j DOCKER-INGRESS"],
    causes: /^firewall on n1$/,
  },
  // ufw allows the swarm's TCP and UDP ports, but an encrypted overlay needs IP protocol 50.
  "ufw has no rule for the ESP of an encrypted overlay": {
    source: "https://github.com/moby/moby/issues/26523",
    topology: LAN,
    lines: [
      "n2$ ufw allow 2377/tcp; ufw allow 7946; ufw allow 4789; ufw --force enable",
      ...swarm("192.168.1.11", "n2"),
      ...overlay("n2", "--opt encrypted"),
    ],
    request: fromBox("web"),
    cure: ["n2$ ufw allow proto esp from 192.168.1.11"],
    causes: /^firewall on n2$/,
  },
  // The company's network has the subnet of the ingress network, so tasks cannot reach its servers.
  "the ingress network hides a database from a task": {
    source: "https://github.com/moby/moby/issues/24220",
    topology: edge().replaceAll("203.0.113.", "10.0.0."),
    lines: [
      SERVER,
      MASQUERADE,
      ...swarm("192.168.1.11"),
      "n1$ docker service create -d --name app -p 8080:80 nicolaka/netshoot sleep 100000",
      "lab$ wait 15s",
    ],
    request: `n1$ docker exec $(docker ps -qf name=app) ${curl("10.0.0.80")}`,
    cure: [
      "n1$ docker service rm app",
      "lab$ wait 20s",
      "n1$ echo y | docker network rm ingress",
      "lab$ wait 5s",
      "n1$ docker network create -d overlay --ingress --subnet 10.77.0.0/24 ingress",
      "n1$ docker service create -d --name app -p 8080:80 nicolaka/netshoot sleep 100000",
      "lab$ wait 15s",
    ],
    causes: /^subnet-overlap on n1$/,
  },
  // Checksum offload corrupts overlay packets between virtual machines. The lab assumes vmxnet3, from the name ens192.
  "an agent cannot reach its manager across VMware NICs": {
    source: "https://github.com/swarmpit/swarmpit/issues/688",
    topology: LAN.replace(/lan: (192\.168\.1\.1\d)/g, "lan: { address: $1, driver: vmxnet3 }"),
    lines: [...swarm("192.168.1.11", "n2"), ...overlay("n2")],
    request: fromBox("web"),
    cure: ["n1", "n2"].map((node) => `${node}$ ethtool -K eth0 tx-checksum-ip-generic off`),
    causes: /^bad-checksum on n[12](,bad-checksum on n[12])?$/,
  },
  // The manager advertises a secondary address, but the kernel sends VXLAN from the primary one.
  "a manager advertises its secondary address": {
    source: "https://github.com/moby/moby/issues/53004",
    topology: LAN,
    lines: ["n1$ ip addr add 192.168.1.200/32 dev eth0", ...swarm("192.168.1.200", "n2"), ...overlay("n2")],
    request: fromBox("web"),
    cure: ["n1$ ip route add 192.168.1.12/32 dev eth0 src 192.168.1.200"],
    causes: /^node-address on n1$/,
  },
  // Inside LXC, the namespace of the load balancer inherits ip_forward=0 from the physical host.
  "a load balancer namespace does not forward": {
    source: "https://github.com/moby/moby/issues/38723",
    topology: LAN,
    lines: [...swarm("192.168.1.11"), ...overlay("n1"), `${IN_BALANCER} sysctl -w net.ipv4.ip_forward=0`],
    request: fromBox("web"),
    cure: [`${IN_BALANCER} sysctl -w net.ipv4.ip_forward=1`],
    causes: /^forwarding-off on n1$/,
  },
  // IPVS forgets a connection to a virtual IP after 900 idle seconds.
  "a long query through a service's virtual IP never returns": {
    source: "https://github.com/Flowminder/FlowKit/issues/1771",
    topology: LAN,
    lines: [
      ...swarm("192.168.1.11"),
      "n1$ docker network create -d overlay --attachable app",
      "n1$ docker run -d --name box --network app nicolaka/netshoot sleep 100000",
      "n1$ docker service create -d --name db --network app postgres",
      "lab$ wait 15s",
    ],
    request: "n1$ docker exec box curl -sS -m 1000 --no-keepalive -o /dev/null db:5432/wait?s=950",
    cure: ["n1$ docker service update -d --sysctl-add net.ipv4.tcp_keepalive_time=600 db", "lab$ wait 30s"],
    causes: /^nat-expired on n1$/,
  },
  // Cause: the service is on two overlays, and Traefik picks its address on the one that Traefik has not joined.
  // Fix: name the shared network in a label. The pick is random; this seed gives the wrong one.
  "Traefik calls a task on a network that it has not joined": {
    source: "https://github.com/traefik/traefik/issues/979",
    topology: `seed: 2\n${HOST}`,
    lines: [
      ...swarm("192.168.1.11"),
      "n1$ docker network create -d overlay backend; docker network create -d overlay traefik-net",
      "n1$ docker service create -d --name db --network backend postgres",
      "n1$ docker service create -d --name app --network traefik-net --network backend -l 'traefik.http.routers.app.rule=Host(`myapp.example.com`)' -l traefik.http.services.app.loadbalancer.server.port=80 whoami",
      "n1$ docker service create -d --name traefik --network traefik-net -p 80:80 --mount type=bind,src=/var/run/docker.sock,dst=/var/run/docker.sock traefik:v2.11 --providers.docker.swarmMode=true --entrypoints.web.address=:80",
      "lab$ wait 30s",
    ],
    request: `client$ ${curl("-f -H 'Host: myapp.example.com' 192.168.1.11")}`,
    cure: [
      "n1$ docker service update -d --label-add traefik.docker.network=traefik-net app",
      "lab$ wait 30s",
    ],
    causes: /^no-route on n1$/,
  },
  // Cause: a Kong service publishes its cluster port 7946, which takes the swarm's gossip. Fix: do not publish it.
  "a service publishes the swarm's gossip port": {
    source: "https://github.com/moby/moby/issues/27237",
    topology: `${HOST}\n  n2: { lan: 192.168.1.12, docker: true }\nimages:\n  gateway: { http: 8000 }`,
    lines: [
      ...swarm("192.168.1.11"),
      "n1$ docker service create -d --name kong -p 8000:8000 -p 7946:7946 -p 7946:7946/udp gateway",
      "lab$ wait 15s",
      "n2$ docker swarm join --token <token> 192.168.1.11:2377",
      "n1$ docker service create -d --name web --constraint node.hostname==n2 -p 8080:80 whoami",
      "lab$ wait 30s",
    ],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    cure: ["n1$ docker service update -d --publish-rm 7946 --publish-rm 7946/udp kong", "lab$ wait 120s"],
    causes: /^firewall on n[12]$/,
  },
  // Cause: two stacks on one network each have a service `server`, and the name resolves to both.
  // Fix: use the name with the stack's prefix.
  "two stacks share a service name on one network": {
    source: "https://github.com/moby/moby/issues/41961",
    topology: `${HOST}\nimages:\n  shop-server: { http: 8080 }\n  blog-server: { http: 3000 }`,
    lines: [
      ...swarm("192.168.1.11"),
      "n1$ docker network create -d overlay frontend",
      ...["shop", "blog"].flatMap((stack) =>
        file(
          "n1",
          `${stack}.yml`,
          `version: "3.8"
networks:
  frontend: { external: true }
services:
  server: { image: ${stack}-server, networks: [frontend] }${
    stack === "shop"
      ? `
  api: { image: nicolaka/netshoot, command: sleep 100000, networks: [frontend], environment: { URL: "server:8080" } }`
      : ""
  }`,
        ),
      ),
      "n1$ docker stack deploy -c shop.yml shop; docker stack deploy -c blog.yml blog",
      "lab$ wait 20s",
    ],
    request: `n1$ docker exec $(docker ps -qf name=shop_api) sh -c 'for i in 1 2 3 4 5 6; do nc -z -w 2 $(dig +short \${URL%:*} | head -1) 8080 || exit 1; done'`,
    cure: ["n1$ docker service update -d --env-add URL=shop_server:8080 shop_api", "lab$ wait 40s"],
    causes: /^dns on n1$/,
  },
  // Cause: each health check needs the other member, but Swarm publishes a name only for a healthy task.
  // Fix: remove the health checks.
  "two services wait for each other's health checks": {
    source: "https://github.com/jakubhajek/elasticsearch-docker-swarm/issues/12",
    topology: HOST,
    lines: [
      ...swarm("192.168.1.11"),
      "n1$ docker network create -d overlay --attachable esnet",
      "n1$ docker service create -d --name master1 --network esnet --endpoint-mode dnsrr --health-cmd 'curl -fs master2:9200' --health-interval 30s nicolaka/netshoot whoami --port 9200",
      "n1$ docker service create -d --name master2 --network esnet --endpoint-mode dnsrr --health-cmd 'curl -fs master1:9200' --health-interval 30s nicolaka/netshoot whoami --port 9200",
      "n1$ docker run -d --name box --network esnet nicolaka/netshoot sleep 100000",
      "lab$ wait 45s",
    ],
    request: `n1$ docker exec box ${curl("master1:9200")}`,
    cure: [
      "n1$ docker service update -d --no-healthcheck master1; docker service update -d --no-healthcheck master2",
      "lab$ wait 40s",
    ],
    causes: /^no-backend on n1$/,
  },
};
