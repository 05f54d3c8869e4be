/** Labs with faults of servers, load balancers and DNS. */
import {
  BOX,
  curl,
  file,
  fromBox,
  HOME,
  HOST,
  LAN,
  MASQUERADE,
  type ReportedFault,
  SERVER,
  TWO_HOSTS,
} from "./sites.ts";

/** A load balancer between a client and its real server. */
const DIRECTOR = `segments:
  front: { subnet: 10.1.0.0/24 }
  back: { subnet: 10.2.0.0/24 }
machines:
  lb: { front: 10.1.0.1, back: 10.2.0.1, forward: true }
  client: { front: 10.1.0.50 }
  server: { back: 10.2.0.80 }`;

const virtualServer = (address: string, options = ""): string =>
  `lb$ ipvsadm -A -t ${address}:80 -s wrr; ipvsadm -a -t ${address}:80 -r 10.2.0.80:80 -m ${options}`;

const nginxSite = (upstream: string): string[] =>
  file(
    "n1",
    "/srv/nginx/default.conf",
    `server {\n  listen 80;\n  location /api/ {\n    ${upstream}\n  }\n}`,
  );

const haproxyConfig = (check: string): string[] =>
  file(
    "proxy",
    "/etc/haproxy/haproxy.cfg",
    `defaults
  mode tcp
  timeout connect 5s
  timeout client 30s
  timeout server 30s
frontend metrics
  bind *:3834
  default_backend intake
backend intake
  server mothership 203.0.113.80:443 check port ${check}`,
  );

export const SERVICES: Readonly<Record<string, ReportedFault>> = {
  "a port is published on 127.0.0.1 only": {
    topology: LAN,
    lines: ["n1$ docker run -d --name web -p 127.0.0.1:8080:80 whoami"],
    request: `client$ ${curl("192.168.1.11:8080")}`,
    causes: /^no-listener on n1$/,
  },
  "HAProxy's backend node is off, and ufw blocks the other": {
    topology: LAN,
    lines: [
      "n2$ whoami --port 80 &",
      "n2$ ufw --force enable",
      "lab$ crash n3",
      "n1$ printf 'defaults\\n mode http\\n timeout connect 1s\\n timeout client 9s\\n timeout server 9s\\n retries 0\\nlisten w\\n bind :80\\n server a 192.168.1.12:80\\n server b 192.168.1.13:80\\n' > h.cfg; haproxy -D -f h.cfg",
    ],
    request: `client$ ${curl("-f 192.168.1.11")}`,
    causes: /^firewall on n2/,
  },
  // MASQUERADE applies to IPVS connections only with net.ipv4.vs.conntrack=1.
  "IPVS connections are not masqueraded": {
    source: "https://github.com/aledbf/kube-keepalived-vip/issues/108",
    topology: DIRECTOR,
    lines: [
      SERVER,
      "server$ ip route del default",
      virtualServer("10.1.0.1"),
      "lb$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE",
    ],
    request: `client$ ${curl("10.1.0.1")}`,
    cure: ["lb$ sysctl -w net.ipv4.vs.conntrack=1"],
    causes: /^(nat-no-mapping|hairpin|firewall) on lb$/,
  },
  // Without net.ipv4.vs.conntrack=1, a stateful firewall takes the packets of IPVS connections for invalid.
  "a stateful firewall on an IPVS director": {
    source: "https://github.com/projectcalico/calico/issues/5747",
    topology: DIRECTOR,
    lines: [
      SERVER,
      virtualServer("10.1.0.1"),
      "lb$ for chain in INPUT FORWARD OUTPUT; do iptables -A $chain -m conntrack --ctstate INVALID -j DROP; done",
    ],
    request: `client$ ${curl("10.1.0.1")}`,
    cure: ["lb$ sysctl -w net.ipv4.vs.conntrack=1"],
    causes: /^(firewall|nat-no-mapping) on lb$/,
  },
  // IPVS sees only packets for local addresses, and no interface has the virtual address.
  "an IPVS director lacks its virtual address": {
    source: "https://github.com/kubernetes/kubernetes/issues/44063",
    topology: DIRECTOR,
    lines: [SERVER, virtualServer("10.9.8.7")],
    request: `client$ ${curl("10.9.8.7")}`,
    cure: ["lb$ ip addr add 10.9.8.7/32 dev eth0"],
    causes: /^no-route on lb$/,
  },
  // A failed check set the weight to 0, and a reload left it there.
  "a real server keeps the weight 0": {
    source: "https://github.com/acassen/keepalived/issues/187",
    topology: DIRECTOR,
    lines: [SERVER, virtualServer("10.1.0.1", "-w 0")],
    request: `client$ ${curl("10.1.0.1")}`,
    cure: ["lb$ ipvsadm -e -t 10.1.0.1:80 -r 10.2.0.80:80 -m -w 9"],
    causes: /^no-backend on lb$/,
  },
  // The server in the container listens on 127.0.0.1.
  "a container listens on its loopback address": {
    source: "https://github.com/moby/moby/issues/27315",
    topology: LAN,
    lines: ["n1$ docker run -d --name app -p 9000:9000 nicolaka/netshoot nc -lk 127.0.0.1 9000"],
    request: "client$ nc -z -w 3 192.168.1.11 9000",
    cure: ["n1$ docker rm -f app; docker run -d --name app -p 9000:9000 nicolaka/netshoot nc -lk 9000"],
    causes: /^no-listener on n1$/,
  },
  // Docker replaces the host's loopback resolver with public servers, which the lab cannot reach.
  "containers do not get the host's local resolver": {
    source: "https://github.com/openshift/vagrant-openshift/pull/109",
    topology: LAN,
    lines: [
      "client$ whoami --port 80 &",
      "n1$ dnsmasq --address=/mirror.example/192.168.1.99; echo nameserver 127.0.0.1 > /etc/resolv.conf",
      BOX,
    ],
    request: fromBox("mirror.example"),
    cure: ["n1$ echo nameserver 172.17.0.1 > /etc/resolv.conf; docker rm -f box", BOX],
    causes: /^dns on n1$/,
  },
  // Cause: nginx resolves the upstream once, and two restarted containers swap their addresses.
  // Fix: resolve it for each request, through Docker's name server and a variable.
  "nginx keeps the old address of a restarted container": {
    source: "https://github.com/medic/cht-core/issues/8205",
    topology: HOST,
    lines: [
      ...nginxSite("proxy_pass http://api:80;"),
      "n1$ docker network create cht",
      "n1$ docker run -d --name api --network cht whoami; docker run -d --name db --network cht postgres",
      "n1$ docker run -d --name nginx --network cht -p 80:80 -v /srv/nginx:/etc/nginx/conf.d nginx",
      "lab$ wait 2s",
      `client$ ${curl("-f 192.168.1.11/api/")}`,
      "n1$ docker stop -t 0 db api; docker start db; docker start api",
      "lab$ wait 60s",
    ],
    request: `client$ ${curl("-f 192.168.1.11/api/")}`,
    cure: [
      ...nginxSite("resolver 127.0.0.11 valid=10s; set $api api; proxy_pass http://$api:80;"),
      "n1$ docker exec nginx nginx -s reload",
      "lab$ wait 2s",
    ],
    causes: /^(dns|no-listener|no-backend) on n1$/,
  },
  // Cause: with vrrp_strict, keepalived adds a rule that drops packets to the virtual address. The lab adds that of the iptables build by hand.
  // Fix: turn on accept mode, which omits the rule.
  "strict VRRP drops packets to the virtual address": {
    source: "https://github.com/acassen/keepalived/issues/474",
    topology: TWO_HOSTS,
    lines: [
      ...file(
        "server",
        "/etc/keepalived/keepalived.conf",
        `vrrp_instance VI_1 {
  state MASTER
  interface eth0
  virtual_router_id 51
  priority 101
  advert_int 1
  virtual_ipaddress {
    192.168.1.10
  }
}`,
      ),
      "server$ systemctl start keepalived; iptables -A INPUT -d 192.168.1.10/32 -j DROP",
      SERVER,
      "lab$ wait 10s",
    ],
    request: `client$ ${curl("192.168.1.10")}`,
    cure: ["server$ iptables -D INPUT -d 192.168.1.10/32 -j DROP"],
    causes: /^firewall on server$/,
  },
  // Cause: a real server had the virtual address before arp_ignore was set, so the router cached its MAC address and
  // bypasses the director. Fix: announce the address from the director. In the lab, that server does not listen yet.
  "a router has cached a real server's MAC address for the virtual one": {
    source: "https://github.com/google/seesaw/issues/111",
    topology: `segments:
  lan: { subnet: 192.168.1.0/24 }
  wan: { subnet: 203.0.113.0/24 }
machines:
  gw: { lan: 192.168.1.1, wan: 203.0.113.1, forward: true }
  lb: { lan: 192.168.1.5 }
  rs1: { lan: 192.168.1.21 }
  rs2: { lan: 192.168.1.22 }
  client: { wan: 203.0.113.99 }`,
    lines: [
      "lb$ ip addr add 192.168.1.100/32 dev eth0; ipvsadm -A -t 192.168.1.100:80 -s rr",
      "lb$ ipvsadm -a -t 192.168.1.100:80 -r 192.168.1.21 -g",
      "rs1$ sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2",
      "rs1$ ip addr add 192.168.1.100/32 dev lo; whoami --port 80 &",
      `client$ ${curl("192.168.1.100")}`,
      "lab$ wait 5s",
      "rs2$ ip addr add 192.168.1.100/32 dev lo; arping -U -c 1 -I eth0 192.168.1.100",
      "rs2$ sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2",
    ],
    request: `client$ ${curl("192.168.1.100")}`,
    cure: ["lb$ arping -c 1 -I eth0 -s 192.168.1.100 192.168.1.1"],
    causes: /^no-neighbour on (gw|rs2)$/,
  },
  // Cause: the health check uses port 80, which the egress firewall blocks, so HAProxy marks a working server as down.
  // Fix: check the port that carries the data.
  "HAProxy checks a port that the egress firewall blocks": {
    source: "https://github.com/DataDog/documentation/pull/5608",
    topology: `${HOME}\n  proxy: { lan: 192.168.1.8 }`,
    lines: [
      SERVER,
      "server$ whoami --port 443 &",
      MASQUERADE,
      "gw$ iptables -P FORWARD DROP; iptables -A FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
      "gw$ iptables -A FORWARD -s 192.168.1.8 -p tcp --dport 443 -j ACCEPT",
      ...haproxyConfig("80"),
      "proxy$ haproxy -D -f /etc/haproxy/haproxy.cfg",
      "lab$ wait 20s",
    ],
    request: `laptop$ ${curl("192.168.1.8:3834")}`,
    cure: [
      ...haproxyConfig("443"),
      "proxy$ haproxy -D -f /etc/haproxy/haproxy.cfg -sf $(pidof haproxy)",
      "lab$ wait 5s",
    ],
    causes: /^(no-backend on proxy|firewall on gw)$/,
  },
};
