/** Generates swarms on one, two or three sites, and injects a fault with a known cause into each. */
import type { CauseCode } from "../../../src/inspect/types.ts";

/** Returns a random element. */
type Pick = <T>(items: readonly T[]) => T;

/** A client in site 1 calls the manager `n1`, and the only task runs on `task`, the node of the last site. */
interface World {
  readonly sites: number;
  readonly task: string;
  readonly taskAddress: string;
  /** The router of the task's site, and that site's segment. */
  readonly router: string;
  readonly segment: string;
  readonly pick: Pick;
}

interface Injection {
  readonly code: CauseCode;
  readonly machine: string;
  /** Console lines before the swarm is created, and after its service runs. */
  readonly before?: readonly string[];
  readonly after?: readonly string[];
  /** Replaces the default request, a curl from `client` to the published port. */
  readonly command?: string;
  readonly from?: string;
  /** Changes the text of the lab file. */
  readonly edit?: (text: string) => string;
}

const CURL = "curl -sS -m 3 10.1.0.10:8080";
const LARGE = "curl -sS -m 5 -o /dev/null 10.1.0.10:8080/data?size=20000";
/** A server outside the swarm, at 203.0.113.80 behind r1. */
const SERVER = "server$ whoami --port 80 &";
const withPreset = (preset: string) => (text: string) =>
  text.replace(/(r1: .*)forward: true/, `$1nat: ${preset}`);

/** Each fault has the least number of sites that it needs. */
const FAULTS: Readonly<Record<string, readonly [sites: number, inject: (world: World) => Injection]>> = {
  "VXLAN port closed": [
    1,
    ({ task, pick }) => ({
      code: "firewall",
      machine: task,
      after: [
        `${task}$ iptables ${pick(["-I INPUT", "-t raw -A PREROUTING", "-A OUTPUT"])} -p udp --dport 4789 -j DROP`,
      ],
    }),
  ],
  "published port closed": [
    1,
    ({ pick }) => ({
      code: "firewall",
      machine: "n1",
      after: [
        `n1$ iptables -I DOCKER-USER -p tcp ${pick(["--dport", "--sport"])} 8080 -j ${pick(["DROP", "REJECT"])}`,
      ],
    }),
  ],
  "nftables policy": [
    1,
    ({ task }) => ({
      code: "firewall",
      machine: task,
      after: [
        `${task}$ nft 'add table inet f; add chain inet f in { type filter hook input priority 0; policy drop; }; add rule inet f in th dport { 2377, 7946 } accept; add rule inet f in ct state established accept'`,
      ],
    }),
  ],
  "gossip closed": [
    1,
    () => ({
      code: "firewall",
      machine: "n1",
      before: ["tcp", "udp"].flatMap((protocol) =>
        ["INPUT", "OUTPUT"].map((chain) => `n1$ iptables -A ${chain} -p ${protocol} --dport 7946 -j DROP`),
      ),
    }),
  ],
  "route deleted": [
    2,
    ({ router }) => ({ code: "no-route", machine: router, after: [`${router}$ ip route del 10.1.0.0/24`] }),
  ],
  "blackhole route": [
    1,
    ({ taskAddress, pick }) => ({
      code: "no-route",
      machine: "n1",
      after: [`n1$ ip route add ${pick(["blackhole", "unreachable"])} ${taskAddress}/32`],
    }),
  ],
  "default route deleted": [
    2,
    ({ task }) => ({ code: "no-route", machine: task, after: [`${task}$ ip route del default`] }),
  ],
  "forwarding off": [
    1,
    ({ sites, router, pick }) => {
      const machine = sites > 1 ? pick(["n1", router]) : "n1";
      return { code: "forwarding-off", machine, after: [`${machine}$ sysctl -qw net.ipv4.ip_forward=0`] };
    },
  ],
  "wrong gateway": [
    2,
    ({ task, sites }) => ({
      code: "no-neighbour",
      machine: task,
      after: [`${task}$ ip route replace default via 10.${sites}.0.254`],
    }),
  ],
  "wrong MAC address": [
    1,
    () => ({
      code: "no-neighbour",
      machine: "client",
      after: ["client$ ip neigh replace 10.1.0.10 lladdr 02:00:00:00:00:99 dev eth0 nud permanent"],
    }),
  ],
  "strict reverse path": [
    1,
    () => ({
      code: "rp-filter",
      machine: "n1",
      from: "server",
      after: ["n1$ ip route add 203.0.113.80 via 10.9.0.1; sysctl -qw net.ipv4.conf.all.rp_filter=1"],
      edit: (text) =>
        text
          .replace("segments:", "$&\n  back: { subnet: 10.9.0.0/24 }")
          .replace(/r1: .*wan: [\d.]+/, "$&, back: 10.9.0.1")
          .replace(/n1: \{ s1: [\d.]+/, "$&, back: 10.9.0.10"),
    }),
  ],
  "fragments dropped": [
    2,
    ({ pick }) => {
      const mtu = pick([1300, 1400, 1420]);
      return {
        code: "mtu",
        machine: "r1",
        after: ["r1$ iptables -A FORWARD -f -j DROP"],
        command: LARGE,
        edit: (text) => text.replace("latency: 5ms", `latency: 5ms, mtu: ${mtu}`),
      };
    },
  ],
  hairpin: [
    1,
    () => ({
      code: "hairpin",
      machine: "r1",
      after: [
        "r1$ iptables -t nat -A PREROUTING -d 203.0.113.1 -p tcp --dport 80 -j DNAT --to-destination 10.1.0.10:8080",
      ],
      command: "curl -sS -m 3 203.0.113.1",
    }),
  ],
  "wrong target port": [
    1,
    ({ task }) => ({
      code: "no-listener",
      machine: task,
      edit: (text) => text.replace("8080:80", "8080:81"),
    }),
  ],
  "no task": [
    1,
    ({ pick }) => ({
      code: "no-backend",
      machine: "n1",
      after: [
        pick([
          "n1$ docker service scale -d web=0",
          "n1$ docker service update -d --constraint-add node.labels.disk==ssd web",
        ]),
        "lab$ wait 20s",
      ],
    }),
  ],
  "no port forward": [
    1,
    ({ pick }) => ({
      code: "nat-no-mapping",
      machine: "r1",
      edit: withPreset(pick(["home", "pfsense"])),
      from: "server",
      command: "curl -sS -m 3 203.0.113.1:8080",
    }),
  ],
  "idle connection": [
    1,
    ({ pick }) => ({
      code: "nat-expired",
      machine: "r1",
      after: [SERVER],
      edit: withPreset(`{ like: ${pick(["azure-nat", "gcp-nat"])}, tcp: 20s }`),
      command: "curl -sS -m 40 203.0.113.80/wait?s=30",
    }),
  ],
  "port quota": [
    1,
    () => ({
      code: "ports-exhausted",
      machine: "r1",
      after: [SERVER, "client$ for i in 1 2 3 4; do curl -s 203.0.113.80/wait?s=100 & done", "lab$ wait 1s"],
      edit: withPreset("{ like: gcp-nat, quota: 4 }"),
      command: "curl -sS -m 3 203.0.113.80",
    }),
  ],
  "conntrack full": [
    1,
    () => ({
      code: "conntrack-full",
      machine: "n1",
      after: [
        "client$ for i in $(seq 12); do curl -s 10.1.0.10:8080/wait?s=100 & done",
        "lab$ wait 1s",
        "n1$ sysctl -qw net.netfilter.nf_conntrack_max=4",
      ],
    }),
  ],
  "link cut": [
    1,
    ({ task, segment, pick }) => ({
      code: "link-down",
      machine: task,
      after: [
        pick([`lab$ cut ${segment} ${task}`, `${task}$ ip link set eth0 down`, `lab$ crash ${task}`]),
        `lab$ wait ${pick([1, 60])}s`,
      ],
    }),
  ],
  "netem loss": [
    1,
    ({ task }) => ({
      code: "loss",
      machine: task,
      after: [`${task}$ tc qdisc add dev eth0 root netem loss 100%`],
    }),
  ],
  "checksum offload": [
    1,
    ({ task }) => ({
      code: "bad-checksum",
      machine: task,
      edit: (text) =>
        text.replace(new RegExp(`(${task}: \\{ s\\d: )([\\d.]+)`), "$1{ address: $2, driver: vmxnet3 }"),
    }),
  ],
  "unreachable data path": [
    1,
    ({ task }) => ({
      code: "node-address",
      machine: task,
      before: [`${task}$ ip addr add 192.168.77.5/24 dev eth0`],
      edit: (text) => text.replace(`${task}$ docker swarm join`, "$& --data-path-addr 192.168.77.5"),
    }),
  ],
  "ingress overlaps the LAN": [
    1,
    () => ({
      code: "subnet-overlap",
      machine: "n1",
      edit: (text) => text.replace("swarm init", "$& --default-addr-pool 10.1.0.0/16"),
    }),
  ],
  "wrong name server": [
    1,
    () => ({
      code: "dns",
      machine: "client",
      after: [
        "r1$ dnsmasq --address=/web.example/10.1.0.10",
        "client$ echo 'nameserver 10.1.0.53' >/etc/resolv.conf",
      ],
      command: "curl -sS -m 30 web.example:8080",
    }),
  ],
};

export const FAULT_NAMES = Object.keys(FAULTS);

function labText({ sites, task, pick }: World, { before = [], after = [] }: Partial<Injection>): string {
  const ids = Array.from({ length: sites }, (_, i) => i + 1);
  const workers =
    sites === 1 ? [["n2", "s1: 10.1.0.11"]] : ids.slice(1).map((i) => [`n${i}`, `s${i}: 10.${i}.0.10`]);
  return [
    "---",
    `seed: ${pick([1, 2, 3, 4, 5])}`,
    `profile: ${pick(["docker-20.10", "docker-28"])}`,
    "segments:",
    ...ids.map((i) => `  s${i}: { subnet: 10.${i}.0.0/24 }`),
    "  wan: { subnet: 203.0.113.0/24, latency: 5ms }",
    "machines:",
    "  client: { s1: 10.1.0.99 }",
    "  server: { wan: 203.0.113.80 }",
    ...ids.map((i) => `  r${i}: { s${i}: 10.${i}.0.1, wan: 203.0.113.${i}, forward: true }`),
    ...[["n1", "s1: 10.1.0.10"], ...workers].map(([name, nic]) => `  ${name}: { ${nic}, docker: true }`),
    "---",
    "```console",
    ...ids.flatMap((i) =>
      ids.filter((j) => j !== i).map((j) => `r${i}$ ip route add 10.${j}.0.0/24 via 203.0.113.${j}`),
    ),
    ...before,
    "n1$ docker swarm init --advertise-addr 10.1.0.10",
    "n1$ docker swarm join-token -q worker",
    "<token>",
    ...workers.map(([name]) => `${name}$ docker swarm join --token <token> 10.1.0.10:2377`),
    `n1$ docker service create -d --name web --constraint node.hostname==${task} -p 8080:80 whoami`,
    "lab$ wait 15s",
    ...after,
    "```",
    "",
  ].join("\n");
}

export interface GeneratedLab {
  readonly text: string;
  readonly machine: string;
  readonly command: string;
  /** null for a healthy lab. */
  readonly cause: { readonly code: CauseCode; readonly machine: string } | null;
}

/** Returns a lab with the named fault, or a healthy one for null. With `isSmall`, it has only the sites that the fault needs. */
export function generateLab(name: string | null, pick: Pick, isSmall = false): GeneratedLab {
  const [least, inject] = name === null ? [1, null] : FAULTS[name];
  // A NAT preset on r1 would also cut the swarm off from its other sites.
  const isBehindNat = /port forward|idle connection|port quota/.test(name ?? "");
  const sites = isBehindNat || isSmall ? least : pick([1, 2, 3].filter((count) => count >= least));
  const taskAddress = sites === 1 ? "10.1.0.11" : `10.${sites}.0.10`;
  const world = {
    sites,
    task: `n${Math.max(2, sites)}`,
    taskAddress,
    router: `r${sites}`,
    segment: `s${sites}`,
    pick,
  };
  const injection = inject?.(world);
  const text = labText(world, injection ?? {});
  const { from: machine = "client", command = name === null ? pick([CURL, LARGE]) : CURL } = injection ?? {};
  const cause = injection === undefined ? null : { code: injection.code, machine: injection.machine };
  return { text: injection?.edit?.(text) ?? text, machine, command, cause };
}
