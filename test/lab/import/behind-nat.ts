/** Labs of clusters behind Linux gateways, and the answers of `check` for them and for their dumps. */

import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import type { LoadedLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import type { LiveLab } from "../../../src/lab/live/live-lab.ts";
import { rootFindings } from "../../../src/repair/plan/reasons.ts";
import { block, COLLECT } from "./round-trip/collect.ts";

export const [PUBLIC_A, PUBLIC_B] = ["203.0.113.11", "198.51.100.3"];

export interface Shape {
  readonly isSwarm: boolean;
  /** The ports that gw-b forwards to b1. Default: those of the cluster. */
  readonly forwards?: readonly string[];
  /** b1 advertises its private address. */
  readonly isPrivate?: boolean;
  /** Both sites use 10.1.0.0/24. */
  readonly isSameSubnet?: boolean;
  /** A second node behind gw-b advertises the same address. */
  readonly hasSecond?: boolean;
  /** Commands before and after the cluster is created. */
  readonly before?: readonly string[];
  readonly after?: readonly string[];
}

/** a1 is behind one-to-one NAT with iptables, and b1 behind a home router with nftables. */
export function natSource(shape: Shape): string {
  const { isSwarm, isPrivate, isSameSubnet, hasSecond, before = [], after = [] } = shape;
  const { forwards = isSwarm ? ["tcp 7946", "udp 7946", "udp 4789"] : ["udp 8472"] } = shape;
  const net = isSameSubnet ? "10.1.0" : "10.2.0";
  const key = (address: string | null): string =>
    isSwarm ? "docker: true" : `kubernetes: ${address === null ? "true" : `{ public-ip: ${address} }`}`;
  const workers = hasSecond ? ["b1", "b2"] : ["b1"];
  const gateways = [
    `gw-a$ ip addr add ${PUBLIC_A}/32 dev eth1`,
    `gw-a$ iptables -t nat -A PREROUTING -d ${PUBLIC_A} -j DNAT --to-destination 10.1.0.11`,
    `gw-a$ iptables -t nat -A POSTROUTING -s 10.1.0.11 -o eth1 -j SNAT --to-source ${PUBLIC_A}`,
    `gw-a$ iptables -t nat -A POSTROUTING -s 10.1.0.11 -m conntrack --ctstate DNAT -j SNAT --to-source ${PUBLIC_A}`,
    "gw-b$ nft add table ip home",
    "gw-b$ nft 'add chain ip home in { type nat hook prerouting priority -100; }'",
    "gw-b$ nft 'add chain ip home out { type nat hook postrouting priority 100; }'",
    "gw-b$ nft add rule ip home out oifname eth1 masquerade",
    ...forwards.map(
      (one) => `gw-b$ nft add rule ip home in iifname eth1 ${one.replace(" ", " dport ")} dnat to ${net}.11`,
    ),
  ];
  const cluster = isSwarm
    ? [
        `a1$ docker swarm init --advertise-addr ${PUBLIC_A}`,
        "a1$ docker swarm join-token -q worker",
        "<token>",
        ...workers.map(
          (name) =>
            `${name}$ docker swarm join --token <token> ${isPrivate ? "" : `--advertise-addr ${PUBLIC_B} `}${PUBLIC_A}:2377`,
        ),
        "a1$ docker service create -d --name web -p 8080:80 --mode global whoami",
      ]
    : [
        "a1$ kubectl create deployment web --image app --replicas 2",
        "a1$ kubectl expose deployment web --port 80",
      ];
  return `---
${isSwarm ? "profile: docker-28" : "kubernetes: { control-plane: a1 }\nimages: { app: { http: 80 } }"}
segments:
  a: { subnet: 10.1.0.0/24 }
  b: { subnet: ${net}.0/24 }
  wan-a: { subnet: 203.0.113.0/24 }
  wan-b: { subnet: 198.51.100.0/24 }
machines:
  a1: { a: 10.1.0.11, ${key(PUBLIC_A)} }
${workers.map((name, i) => `  ${name}: { b: ${net}.${11 + i}, ${key(isPrivate ? null : PUBLIC_B)} }`).join("\n")}
  gw-a: { a: 10.1.0.1, wan-a: 203.0.113.2, forward: true, gateway: 203.0.113.1 }
  gw-b: { b: ${net}.1, wan-b: ${PUBLIC_B}, forward: true, gateway: 198.51.100.1 }
  isp: { wan-a: 203.0.113.1, wan-b: 198.51.100.1, forward: true }
---${block([...gateways, ...before, ...cluster, "lab$ wait 40s", ...after])}`;
}

export function start(loaded: LoadedLabFile): LiveLab {
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  run.run();
  return run.live;
}

/** Returns the dump of each machine, by its name. */
export const collectAll = (live: LiveLab): Map<string, string> =>
  new Map([...live.lab.machines.keys()].map((name) => [name, live.shell(name, COLLECT).stdout]));

/** Returns the lab that `check` makes of the dumps of some machines. */
export const labOfDumps = (dumps: ReadonlyMap<string, string>, names: readonly string[]): LiveLab =>
  start(
    loadDumps(
      names.map((name) => ({ name, text: dumps.get(name)! })),
      null,
    ),
  );

/** `causes` are `CODE on MACHINE`. */
export function summaryOf({ lab }: LiveLab) {
  const { verdict, findings, doubts, nodes } = checkLab(lab);
  const roots = rootFindings(findings);
  const causes = [...new Set(roots.map(({ cause }) => `${cause.code} on ${cause.machine}`))].sort();
  return { verdict, causes, nodes, roots, doubts };
}
