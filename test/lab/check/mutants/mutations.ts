/** Removes or changes one piece of kernel state. The candidates come from the listings of the node's own tools. */

import type { Prng } from "../../../../src/util/prng.ts";
import { type Design, linesOf, type Shell } from "./clusters.ts";

/** Returns command lines for one namespace. `list` runs a listing there. */
type Mutator = (list: (command: string) => string[], prng: Prng, design: Design) => string[];

const WRONG_MAC = "02:00:00:ba:d0:01";

const next = (_: string, start: string, number: string): string => `${start}${Number(number) + 1}`;

const rule: Mutator = (list, prng) => {
  const legacy = ["filter", "nat", "mangle", "raw"].flatMap((table) => {
    const counts = new Map<string, number>();
    return list(`iptables -t ${table} -S`).flatMap((line) => {
      const [verb, chain, ...words] = line.split(" ");
      if (verb === "-P" && table === "filter") return `iptables -P ${chain} DROP`;
      if (verb !== "-A") return [];
      counts.set(chain, (counts.get(chain) ?? 0) + 1);
      const spec = words.join(" ");
      const changed = prng.pick([
        spec.replace(/(--to-destination \d+\.\d+\.\d+\.|--to-source \d+\.\d+\.\d+\.|--to-ports )(\d+)/, next),
        spec.replace(/(--set-xmark )(0x\w+)/, next),
        spec.replace(/(--dport )(\d+)/, next),
        spec.replace(/-j .*/, table === "nat" ? "-j RETURN" : "-j DROP"),
      ]);
      const place = `${chain} ${counts.get(chain)}`;
      return `iptables -t ${table} ${changed === spec ? `-D ${place}` : `-R ${place} ${changed}`}`;
    });
  });
  let chain = "";
  const nft = list("nft -a list table ip kube-proxy").flatMap((line) => {
    const [, block, name] = /^(table|chain|set|map) (\S+)/.exec(line) ?? [];
    if (block === "chain") chain = name;
    const handle = block ? undefined : /# handle (\d+)$/.exec(line)?.[1];
    return handle ? `nft delete rule ip kube-proxy ${chain} handle ${handle}` : [];
  });
  return [...legacy, ...nft];
};

const route: Mutator = (list) =>
  list("ip -4 route").flatMap((line) => [
    `ip route del ${line.split(" ")[0]}`,
    `ip route replace blackhole ${line.split(" ")[0]}`,
    ...(line.includes(" via ")
      ? [`ip route replace ${line.replace(/(via \d+\.\d+\.\d+\.)(\d+)/, next)}`]
      : []),
  ]);

const PARAMETERS =
  /\.(ip_forward|forwarding|rp_filter|arp_ignore|arp_filter|ip_default_ttl|vs\.conntrack|bridge-nf-call-iptables|nf_conntrack_max) = /;

const sysctl: Mutator = (list, prng) => {
  const all = list("sysctl -a").filter(
    (line) => PARAMETERS.test(line) && !/ipv6|\.(lo|default)\./.test(line),
  );
  const name = PARAMETERS.exec(prng.pick(all))![1];
  return all
    .filter((line) => line.includes(`.${name} = `) || !line.includes(".conf."))
    .map((line) => line.split(" = "))
    .map(([key, value]) => `sysctl -w ${key}=${key.endsWith("arp_ignore") ? 8 : value === "1" ? 0 : 1}`);
};

const realServer: Mutator = (list, prng) => {
  const servers = list("ipvsadm -Sn")
    .filter((line) => line.startsWith("-a"))
    .map((line) => line.split(" "));
  return servers.flatMap(([, kind, service, , server]) => {
    const at = `${kind} ${service} -r`;
    return [
      `ipvsadm -d ${at} ${server}`,
      `ipvsadm -e ${at} ${server} -m -w 0`,
      `ipvsadm -e ${at} ${server} -g -w 1`,
      `ipvsadm -a ${at} ${prng.pick(servers)[4]} -m`,
      `ipvsadm -a ${at} ${server.replace(/\d+:/, "199:")} -m`,
    ];
  });
};

const fdb: Mutator = (list, prng, { nodes }) =>
  list("bridge fdb").flatMap((line) => {
    const [, entry, dst] = /^(\S+ dev \S+) dst (\S+)/.exec(line) ?? [];
    if (entry === undefined) return [];
    const others = [...nodes.map(({ address }) => address), dst.replace(/\d+$/, "199")];
    const wrong = prng.pick(others.filter((address) => address !== dst));
    return [`bridge fdb del ${entry} self`, `bridge fdb replace ${entry} dst ${wrong} self permanent`];
  });

const neighbour: Mutator = (list, prng) => {
  const entries = list("ip -4 neigh")
    .map((line) => /^(\S+ dev \S+) lladdr (\S+)/.exec(line))
    .filter((match) => match !== null);
  return entries.flatMap(([, entry]) => [
    `ip neigh del ${entry}`,
    `ip neigh replace ${entry} lladdr ${prng.pick([WRONG_MAC, prng.pick(entries)[2]])} nud permanent`,
  ]);
};

/** Rules are listed twice, because a node has most of those. */
const MUTATORS = [rule, rule, route, sysctl, realServer, fdb, neighbour];

export interface Mutation {
  readonly machine: string;
  readonly line: string;
}

/** Applies one mutation to a random namespace of `node` or of a random one, and returns it. */
export function mutate(design: Design, sh: Shell, prng: Prng, node?: string): Mutation {
  for (;;) {
    const machine = node ?? prng.pick(design.nodes).name;
    const directory = design.isSwarm ? "/var/run/docker/netns" : "/var/run/netns";
    const others = linesOf(sh(machine, `ls ${directory}`)).map(
      (file) => `nsenter --net=${directory}/${file} `,
    );
    const mutator = prng.pick(MUTATORS);
    // The host's namespace has most of the state, so it gets a third of the mutations.
    for (const enter of prng.shuffle([...others, ...Array<string>(1 + (others.length >> 1)).fill("")])) {
      const candidates = mutator((command) => linesOf(sh(machine, enter + command)), prng, design);
      if (candidates.length === 0) continue;
      const line = enter + prng.pick(candidates);
      if (sh(machine, line).status === 0) return { machine, line };
    }
  }
}
