/** Each rule and each exemption of the gate has a lab in which it decides. A missing row is a type error. */

import { expect, test } from "vitest";
import type { Exemption } from "../../../src/repair/gate/exemptions.ts";
import { Measurement } from "../../../src/repair/gate/measurement.ts";
import type { RuleName } from "../../../src/repair/gate/rules.ts";
import { explained } from "../explained.ts";
import { itemOf } from "../moves.ts";
import { checkSource } from "../plan/judge.ts";
import { SITE, serving, swarm, type TypedChange, typed, typedSteps, WEB } from "./typed-change.ts";

const input = (name: string, rule: string): string => `${name}$ iptables -A INPUT ${rule}`;
const nat = (rule: string): string => `edge$ iptables -t nat ${rule}`;
const HTTP = "-p tcp --dport 80";
const BLOCK = `shop$ iptables -I INPUT ${HTTP} -j DROP`;
const CURE = BLOCK.replace("-I", "-D");
const ADMIT = BLOCK.replace("DROP", "ACCEPT");
const FLUSH = "shop$ iptables -F";

/** The change cures a blocked port of shop, and has the side effect `change`. */
const beside = (change: readonly string[], lines: readonly string[] = []): TypedChange => ({
  lines: [...lines, BLOCK],
  change: [CURE, ...change],
});

const CERTAIN = { correction: { reason: "", present: "old", working: "new" } };
const GUESS = { ...CERTAIN, doubt: "the line may be right" };
const FROM_ANN = ["ann", "10.7.0.20"] as const;
const TO_FORWARD = ["ann", "198.51.100.1:8000"] as const;
const forward = (to: string, match = "-p tcp"): string =>
  `PREROUTING -i eth0 -d 198.51.100.1 ${match} --dport 8000 -j DNAT --to ${to}:80`;
const BALANCER = [
  "desk$ ip addr add 10.7.0.100/32 dev eth0; ipvsadm -A -t 10.7.0.100:80 -s rr",
  "desk$ ipvsadm -a -t 10.7.0.100:80 -r 10.7.0.20 -g",
];
const SECOND_ADDRESS = "shop$ ip addr add 10.7.0.22/24 dev eth0";
const SECOND_SOURCE = "shop$ ip route add 10.7.0.40 dev eth0 src 10.7.0.22";
const UDP_SERVER = "socat UDP-RECVFROM:5000,fork PIPE & sleep 1";
const vxlan = (name: string): string =>
  `${name}$ ip link add vx up type vxlan id 7 remote 198.51.100.30 dstport 8472`;
const withKey = (key: string, ...hosts: number[]): string =>
  hosts.reduce((text, host) => text.replace(`10.7.0.${host} }`, `10.7.0.${host}, ${key}: true }`), SITE);
const CLUSTER = withKey("kubernetes", 20, 21);

const LATE_BAN = `~~~text fw.service
[Unit]
After=docker.service
[Service]
Type=oneshot
ExecStart=iptables -A DOCKER-USER -s 10.1.0.66 -j DROP
ExecStart=iptables -A DOCKER-USER -i eth0 -p tcp --dport 8000:8999 -j DROP
[Install]
WantedBy=multi-user.target
~~~`;

/** A function runs a whole search, and returns the rule that has rejected its best change. */
const RULES: Record<RuleName, TypedChange | (() => string | undefined)> = {
  "third-party": {
    ...beside(["edge$ iptables -A FORWARD -j ACCEPT"]),
    topology: SITE.replace("forward: true", "$&, owner: provider"),
  },
  "deleted-ban": {
    lines: [BLOCK, input("shop", "-m mac --mac-source 02:00:00:00:00:66 -j DROP")],
    change: [FLUSH],
  },
  "deleted-drop": { lines: [input("shop", "-p tcp -j DROP")], change: [FLUSH] },
  "weakened-interface": beside(
    ["edge$ sysctl -w net.ipv4.conf.eth0.rp_filter=0"],
    ["edge$ sysctl -w net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0.rp_filter=1"],
  ),
  "absent-nic": {
    lines: [input("shop", `-i enp3s0 ${HTTP} -j ACCEPT`), "shop$ iptables -P INPUT DROP"],
    change: [ADMIT],
  },
  "wide-rule": beside([input("shop", "-p tcp --sport 53 -j ACCEPT")]),
  "virtual-ip": beside(
    ["wiki$ ip addr del 10.7.0.100/32 dev lo"],
    [...BALANCER, "wiki$ ip addr add 10.7.0.100/32 dev lo"],
  ),
  "lost-protection": {
    lines: BALANCER,
    request: ["ann", "10.7.0.100"],
    change: [nat("-A PREROUTING -d 10.7.0.100 -j DNAT --to 10.7.0.20")],
  },
  "bypassed-limit": {
    lines: [BLOCK, input("shop", `${HTTP} -m limit --limit 5/s -j ACCEPT`)],
    change: [ADMIT],
  },
  "ban-before-dnat": {
    lines: [
      nat(`-A ${forward("10.7.0.20")}`),
      "edge$ iptables -P FORWARD DROP; iptables -A FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT",
      "edge$ iptables -A FORWARD -s 198.51.100.66 -p tcp --dport 8000 -j DROP",
    ],
    request: TO_FORWARD,
    change: ({ remedies }) => {
      const narrow = remedies.find(({ steps }) => steps[0].wider)!;
      return { ...narrow, steps: narrow.steps.map((one) => one.wider!) };
    },
  },
  "lost-data": () => {
    const late = [
      "n1$ docker service create -d --name db -p 8080:80 --replicas 2 --mount 'source=db{{.Task.Slot}},target=/d' whoami",
      "lab$ wait 10s",
      "n2$ iptables -t nat -F; iptables -F",
    ];
    const { disruptions, rejected } = checkSource(swarm([], late)).plan!;
    expect(disruptions).toEqual([]);
    return rejected?.[0].rule;
  },
  "arp-race": () => {
    const holders = ["shop", "wiki", "desk"].map((name) => `${name}$ ip addr add 10.7.0.100/24 dev eth0`);
    const { fix, rejected } = explained(SITE, [serving("wiki"), ...holders], "ann", "10.7.0.100 80");
    expect(fix).toBeNull();
    return rejected?.[0].rule;
  },
  "other-service": {
    lines: [BLOCK, "shop$ whoami --port 81 &", input("shop", "-p tcp --dport 81 -j DROP")],
    change: [FLUSH],
  },
  "working-traffic": beside([input("wiki", `${HTTP} -j DROP`)]),
  "other-server": {
    lines: [
      "shop$ ip route del default",
      nat(`-A ${forward("10.7.0.21", "-p udp")}`),
      nat(`-A ${forward("10.7.0.20")}`),
    ],
    request: TO_FORWARD,
    change: [nat(`-R ${forward("10.7.0.21").replace(" ", " 1 ")}`)],
    fault: CERTAIN,
    remedy: { effect: "corrects" },
  },
  "disputed-opening": { ...beside([]), fault: { ...GUESS, rivals: [] } },
  lockout: beside([input("wiki", "-p tcp --dport 22 -j DROP")]),
  "tunnel-leak": beside(
    ["edge$ ip route replace default via 198.51.100.30"],
    [
      "ann$ ip addr add 192.0.2.7/32 dev eth0",
      "edge$ ip link add wg0 type wireguard && ip link set wg0 up && ip route replace default dev wg0",
    ],
  ),
  "diverted-network": beside(
    ["edge$ ip rule add from 198.51.100.0/24 to 10.9.0.0/24 prohibit"],
    ["edge$ ip route add 10.9.0.0/24 via 10.7.0.21"],
  ),
  "stopped-ping": beside([input("wiki", "-p icmp -j DROP")]),
  "blocked-port": { ...beside([input("wiki", "-p tcp --dport 83 -j DROP")]), fault: GUESS },
  "absent-client": beside([input("wiki", `-s 10.7.0.99 ${HTTP} -j DROP`)]),
  "udp-reply": { ...beside([SECOND_SOURCE], [SECOND_ADDRESS, `shop$ ${UDP_SERVER}`]), fault: CERTAIN },
  "open-to-strangers": {
    ...beside(["edge$ iptables -F"], [vxlan("edge"), input("edge", "-p udp --dport 8472 -j DROP")]),
    remedy: { effect: "reconnects" },
  },
  "disabled-ban": {
    lines: [input("shop", `-s 10.7.0.0/24 ${HTTP} -j DROP`)],
    change: [FLUSH],
    fault: GUESS,
    isForCheck: true,
  },
  "routing-ban": {
    lines: ["shop$ ip route add blackhole 10.7.0.40"],
    change: ["shop$ ip route del 10.7.0.40"],
  },
  "lifted-ban": { lines: [input("shop", `-s 10.7.0.40 ${HTTP} -j DROP`)], change: [FLUSH] },
  "refused-client": {
    lines: [
      nat("-A POSTROUTING -o eth1 -j MASQUERADE"),
      input("shop", `-s 198.51.100.0/24 ${HTTP} -j ACCEPT`),
      input("shop", `${HTTP} -j DROP`),
    ],
    request: FROM_ANN,
    change: [`shop$ iptables -I INPUT -s 10.7.0.1 ${HTTP} -j ACCEPT`],
    remedy: { effect: "admits" },
  },
  "hidden-client": () => {
    const hairpin = (banned: string) => {
      const config = `events {} http { server { listen 81; deny ${banned}; return 200; } }`;
      const lines = [
        `shop$ echo '${config}' >/etc/nginx/nginx.conf; nginx`,
        nat("-A PREROUTING -d 198.51.100.1 -p tcp --dport 81 -j DNAT --to 10.7.0.20"),
      ];
      return explained(SITE, lines, "desk", "198.51.100.1 81");
    };
    expect(hairpin("198.51.100.30").fix).not.toBeNull();
    const { fix, rejected } = hairpin("10.7.0.21");
    expect(fix).toBeNull();
    return rejected?.[0].rule;
  },
  "ban-of-plan": {
    lines: [BLOCK, input("shop", "-s 10.7.0.99 -j DROP")],
    change: [ADMIT],
    fault: { trails: [] },
    isForCheck: true,
  },
  "new-fault": {
    ...beside(["wiki$ ip link set eth0 mtu 1000"]),
    topology: CLUSTER,
  },
  restart: {
    ...beside([], ["wiki$ iptables -I OUTPUT -p tcp --syn -j DROP"]),
    topology: `${CLUSTER}\nkubernetes: { control-plane: shop }`,
    move: { changes: itemOf(typedSteps([CURE])).changes! },
    isForCheck: true,
  },
  "opened-at-boot": () => {
    const early = [
      "n2$ cp fw.service /etc/systemd/system/ && systemctl enable fw",
      ...["crash n2", "boot n2", "wait 10s"].map((one) => `lab$ ${one}`),
    ];
    const { status, rejected } = checkSource(swarm(early, WEB, LATE_BAN)).plan!;
    expect(status).toBe("not-found");
    return rejected?.[0].rule;
  },
};

function ruleAgainst(row: TypedChange): string | undefined {
  const { gate, trial, candidate } = typed(row);
  return gate.measure(trial, candidate).rule;
}

test.each(Object.entries(RULES))("the rule %s", (name, row) => {
  expect(typeof row === "function" ? row() : ruleAgainst(row)).toBe(name);
});

const WITH_BOB = `${SITE}\n  bob: { net: 198.51.100.31 }`;
/** A connection starts, and then loses its data. */
const stall = (name: string): string => input(name, "-p tcp --tcp-flags PSH PSH -j DROP");
const NEW_SERVER: TypedChange = {
  topology: WITH_BOB,
  lines: [stall("wiki"), nat(`-A ${forward("10.7.0.21")}`)],
  request: TO_FORWARD,
  change: [nat(`-I ${forward("10.7.0.20")}`)],
};
const everySecond = (to: string): string =>
  forward(to, "-m statistic --mode nth --every 2 --packet 0 -p tcp");

const EXEMPTIONS: Record<Exemption[0], TypedChange> = {
  "no-reply": beside(
    [nat("-A POSTROUTING -s 10.7.0.0/24 -d 203.0.113.0/24 -j MASQUERADE")],
    ["edge$ ip route replace default via 198.51.100.254"],
  ),
  "dead-next-hop": {
    lines: [serving("ann"), "desk$ ip route replace default via 10.7.0.254"],
    request: ["desk", "198.51.100.30"],
    change: ["desk$ ip route replace default via 10.7.0.1"],
  },
  broadcast: beside([input("wiki", "-d 10.7.0.255 -p udp --dport 5000 -j DROP")], [`wiki$ ${UDP_SERVER}`]),
  "tunnel-port": beside([input("wiki", "-p udp --dport 8472 -j DROP")], [vxlan("wiki")]),
  "no-server": beside([input("wiki", "-p tcp --dport 83 -j DROP")]),
  request: NEW_SERVER,
  "container-address": {
    ...beside(["wiki$ docker rm -f old"], ["wiki$ docker run -d --name old traefik/whoami"]),
    topology: withKey("docker", 21),
  },
  plan: {
    ...beside([input("wiki", "-p tcp --dport 2377 -j DROP")], ["wiki$ docker swarm init"]),
    topology: withKey("docker", 21),
    move: { basis: "design" },
  },
  "same-service": NEW_SERVER,
  diverted: {
    topology: WITH_BOB,
    lines: [
      ...["ann", "edge"].map(serving),
      stall("edge"),
      nat(`-A PREROUTING -i eth1 -d 198.51.100.30/31 ${HTTP} -j REDIRECT`),
    ],
    request: ["desk", "198.51.100.30"],
    change: [nat("-F")],
  },
  "own-source": {
    lines: [
      nat("-A POSTROUTING -s 198.51.100.30 -j MASQUERADE"),
      input("shop", `-s 10.7.0.1 ${HTTP} -j DROP`),
    ],
    request: FROM_ANN,
    change: [nat("-F")],
    fault: { machine: "edge" },
    move: { basis: "unusual" },
  },
  "new-owner": {
    ...beside(
      ["bob$ ip addr del 198.51.100.50/24 dev eth0", "ann$ ip addr add 198.51.100.50/24 dev eth0"],
      ["bob$ ip addr add 198.51.100.50/24 dev eth0"],
    ),
    topology: WITH_BOB,
  },
  pool: beside(
    [nat(`-R ${everySecond("10.7.0.20").replace(" ", " 1 ")}`)],
    [serving("desk"), nat(`-A ${everySecond("10.7.0.40")}`), nat(`-A ${forward("10.7.0.21")}`)],
  ),
  "called-server": {
    lines: [SECOND_ADDRESS, "shop$ iptables -A OUTPUT -p tcp --sport 80 -j DROP"],
    change: [FLUSH, SECOND_SOURCE],
  },
  "between-nodes": {
    ...beside(["shop$ ip route add 10.7.0.21 dev eth0 src 10.7.0.22"], [SECOND_ADDRESS]),
    topology: CLUSTER,
    isForCheck: true,
  },
  router: beside([input("wiki", `-s 10.7.0.1 ${HTTP} -j DROP`)]),
  "translating-router": beside([nat("-A POSTROUTING -s 10.7.0.1 -d 10.7.0.21 -j SNAT --to 198.51.100.1")]),
  "certain-correction": {
    ...beside([nat("-A POSTROUTING -s 198.51.100.30 -d 10.7.0.21 -j MASQUERADE")]),
    fault: CERTAIN,
  },
  "same-ends": {
    ...beside(["ann$ ip route add 10.7.0.21 via 198.51.100.2"]),
    topology: `${SITE}\n  spare: { net: 198.51.100.2, lan: 10.7.0.2, forward: true }`,
  },
  "resumed-tunnel": {
    topology: `
segments: { net: { subnet: 198.51.100.0/24 }, lan: { subnet: 10.7.0.0/24 }, far: { subnet: 10.8.0.0/24 } }
machines:
  edge: { net: 198.51.100.1, lan: 10.7.0.1, forward: true, gateway: 198.51.100.2 }
  branch: { net: 198.51.100.2, far: 10.8.0.1, forward: true }
  shop: { lan: 10.7.0.20 }
  wiki: { lan: 10.7.0.21 }
  desk: { far: 10.8.0.40 }
tunnels:
  t0:
    type: wireguard
    peers: { edge: 10.99.0.1/24, branch: 10.99.0.2/24 }
    endpoints: { edge: "198.51.100.1:4500", branch: "198.51.100.2:4500" }
    routes: { edge: 10.7.0.0/24, branch: 10.8.0.0/24 }`,
    lines: [nat("-A POSTROUTING -s 10.7.0.0/24 -o eth0 -j MASQUERADE"), "edge$ ip link set t0 down"],
    change: ({ remedies }) => remedies[0],
  },
};

test.each(Object.entries(EXEMPTIONS))("the exemption %s", (name, row) => {
  const { gate, trial, candidate } = typed(row);
  const { harm, changes } = new Measurement(gate, trial, candidate).traffic();
  expect([harm, changes.map(({ exemption }) => exemption?.[0])]).toEqual([
    undefined,
    expect.arrayContaining([name]),
  ]);
});
