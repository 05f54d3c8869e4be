/**
 * The topologies and setup commands that the labs with reported faults share. Kubernetes and VPN products appear as the
 * rules that they install. The diagnosis was corrected with these labs, so they detect regressions and measure no hit rate.
 */

/** A lab with a fault of a kind that users report, and the request that shows it. */
export interface ReportedFault {
  /** The front matter, and the console lines that follow it. */
  readonly topology: string;
  readonly lines: readonly string[];
  /** A console line, such as `client$ curl n1`. */
  readonly request: string;
  /** Matches the causes, each as `CODE on MACHINE`, joined by commas. A request that works has none. */
  readonly causes: RegExp;
  /** The URL of a public report. The lab and its causes are model-labelled, from excerpts of that thread. */
  readonly source?: string;
  /** The thread's fix as console lines, or else the reversal of its stated cause. The request works after them. */
  readonly cure?: readonly string[];
}

export const curl = (target: string): string => `curl -sS -m 4 -o /dev/null ${target}`;

/** Three nodes and a client on one segment. */
export const LAN = `profile: docker-28
segments:
  lan: { subnet: 192.168.1.0/24 }
machines:
  n1: { lan: 192.168.1.11, docker: true }
  n2: { lan: 192.168.1.12, docker: true }
  n3: { lan: 192.168.1.13, docker: true }
  client: { lan: 192.168.1.99 }`;

/** Two sites, whose routers `ra` and `rb` face each other across a WAN. */
export const SITES = `segments:
  a: { subnet: 10.1.0.0/24 }
  b: { subnet: 10.2.0.0/24 }
  wan: { subnet: 203.0.113.0/24, latency: 10ms }
machines:
  ra: { a: 10.1.0.1, wan: 203.0.113.1, forward: true, gateway: 203.0.113.2 }
  rb: { b: 10.2.0.1, wan: 203.0.113.2, forward: true, gateway: 203.0.113.1 }
  n1: { a: 10.1.0.10, docker: true }
  n2: { b: 10.2.0.10, docker: true }
  client: { a: 10.1.0.50 }
  server: { b: 10.2.0.80 }`;

/** A node and a laptop behind the router `gw`, and two hosts outside. `router` has the other keys of `gw`. */
export const edge = (router = "forward: true"): string => `segments:
  lan: { subnet: 192.168.1.0/24 }
  wan: { subnet: 203.0.113.0/24, latency: 10ms }
machines:
  gw: { lan: 192.168.1.1, wan: 203.0.113.1, ${router} }
  n1: { lan: 192.168.1.11, docker: true }
  laptop: { lan: 192.168.1.50 }
  server: { wan: 203.0.113.80, gateway: none }
  client: { wan: 203.0.113.99, gateway: none }`;

/** Creates a swarm whose manager is `n1`, at `address`. */
export const swarm = (address: string, ...workers: readonly string[]): string[] => [
  `n1$ docker swarm init --advertise-addr ${address} >/dev/null`,
  "n1$ docker swarm join-token -q worker",
  "<token>",
  ...workers.map((name) => `${name}$ docker swarm join --token <token> ${address}:2377`),
];

/** Starts the service `web` on one node. */
export const web = (node: string, options = "-p 8080:80"): string[] => [
  `n1$ docker service create -d --name web --constraint node.hostname==${node} ${options} whoami`,
  "lab$ wait 15s",
];

/** Starts `web` on `node` and the container `box` on `n1`, both on the overlay network `app`. */
export const overlay = (node: string, options = ""): string[] => [
  `n1$ docker network create -d overlay --attachable ${options} app`,
  "n1$ docker run -d --name box --network app nicolaka/netshoot sleep 100000",
  ...web(node, "--network app"),
];

const AEAD = "aead 'rfc4106(gcm(aes))' 0x000102030405060708090a0b0c0d0e0f10111213 128";

/** Joins the two SITES with IPsec in tunnel mode. */
export const IPSEC: readonly string[] = (
  [
    ["ra", 1, 2],
    ["rb", 2, 1],
  ] as const
).flatMap(([router, own, other]) => {
  const ends = (from: number, to: number) => `src 203.0.113.${from} dst 203.0.113.${to} proto esp`;
  const policy = (from: number, to: number, dir: string) =>
    `ip xfrm policy add src 10.${from}.0.0/24 dst 10.${to}.0.0/24 dir ${dir} tmpl ${ends(from, to)} mode tunnel`;
  return [
    `ip xfrm state add ${ends(1, 2)} spi 0x101 mode tunnel ${AEAD}`,
    `ip xfrm state add ${ends(2, 1)} spi 0x102 mode tunnel ${AEAD}`,
    policy(own, other, "out"),
    policy(other, own, "fwd"),
  ].map((command) => `${router}$ ${command}`);
});

/** Joins the two SITES with WireGuard. `allowedOnB` are the addresses that `rb` allows for its peer. */
export const wireguard = (allowedOnB = "10.9.0.1/32,10.1.0.0/24"): string[] => [
  ...["ra", "rb"].flatMap((router) => [`${router}$ wg genkey | tee key | wg pubkey`, `<${router}key>`]),
  "ra$ ip link add wg0 type wireguard; ip addr add 10.9.0.1/24 dev wg0; ip link set wg0 up",
  "rb$ ip link add wg0 type wireguard; ip addr add 10.9.0.2/24 dev wg0; ip link set wg0 up",
  "ra$ wg set wg0 private-key key listen-port 51820 peer <rbkey> endpoint 203.0.113.2:51820 allowed-ips 10.9.0.2/32,10.2.0.0/24",
  `rb$ wg set wg0 private-key key listen-port 51820 peer <rakey> endpoint 203.0.113.1:51820 allowed-ips ${allowedOnB}`,
  "ra$ ip route add 10.2.0.0/24 dev wg0",
  "rb$ ip route add 10.1.0.0/24 dev wg0",
];

export const UDP_SERVER = "server$ whoami --port 80 --udp 514 &";
export const MASQUERADE = "gw$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE";
export const BIG = "/data?size=50000";

export const BOX = "n1$ docker run -d --name box nicolaka/netshoot sleep 100000";
export const ACROSS = swarm("10.1.0.10", "n2");
export const SERVER = "server$ whoami --port 80 &";
export const FROM_BOX = `n1$ docker exec box ${curl("192.168.1.99")}`;
export const LAN_SERVER = "client$ whoami --port 80 &";

/** Creates `wg0` with the address 10.9.0.`host`, and stores the public key as `<MACHINEkey>`. */
export const wg0 = (machine: string, host: number): string[] => [
  `${machine}$ wg genkey | tee key | wg pubkey`,
  `<${machine}key>`,
  `${machine}$ ip link add wg0 type wireguard; wg set wg0 private-key key listen-port 51820`,
  `${machine}$ ip addr add 10.9.0.${host}/24 dev wg0; ip link set wg0 up`,
];

/** Makes `laptop` of `edge()` a WireGuard client of `server`. */
export const roadWarrior = (allowed: string): string[] => [
  MASQUERADE,
  ...wg0("server", 1),
  ...wg0("laptop", 2),
  "server$ wg set wg0 peer <laptopkey> allowed-ips 10.9.0.2/32",
  `laptop$ wg set wg0 peer <serverkey> endpoint 203.0.113.80:51820 allowed-ips ${allowed}`,
];

export const fromBox = (target: string): string => `n1$ docker exec box ${curl(target)}`;

/** A server with an interface towards each of two routers, and a client behind both. Its default route is `ra`. */
export const TWO_UPLINKS = `segments:
  a: { subnet: 10.1.0.0/24 }
  b: { subnet: 10.2.0.0/24 }
  wan: { subnet: 203.0.113.0/24 }
machines:
  ra: { a: 10.1.0.1, wan: 203.0.113.1, forward: true, gateway: none }
  rb: { b: 10.2.0.1, wan: 203.0.113.2, forward: true, gateway: none }
  server: { a: 10.1.0.80, b: 10.2.0.80, gateway: 10.1.0.1 }
  client: { wan: 203.0.113.99, gateway: 203.0.113.2 }`;

/** A Docker host and two other machines on one segment. */
export const HOST = `profile: docker-28
segments:
  lan: { subnet: 192.168.1.0/24 }
machines:
  gw: { lan: 192.168.1.1 }
  n1: { lan: 192.168.1.11, docker: true }
  client: { lan: 192.168.1.99 }`;

/** Two machines without Docker. */
export const TWO_HOSTS = `segments:
  lan: { subnet: 192.168.1.0/24 }
machines:
  server: { lan: 192.168.1.80 }
  client: { lan: 192.168.1.99 }`;

/** `edge()` without its Docker host. */
export const HOME = edge().replace(/ {2}n1:.*\n/, "");

/** Writes a file on `machine`. */
export const file = (machine: string, path: string, text: string): string[] => [
  `${machine}$ mkdir -p $(dirname ${path}); cat > ${path} <<'EOF'`,
  ...text.split("\n"),
  "EOF",
];
