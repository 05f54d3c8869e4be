/**
 * What can happen to a stack with open flows. To avoid races, the flows send at even seconds and the network changes at odd
 * ones, and results are read only after the longest backoff of TCP.
 */
import type { Prng } from "../../../src/util/prng.ts";
import type { End } from "./layers.ts";

export interface Gateway {
  readonly ns: "a" | "b";
  /** The commands of each layer, from the WAN upwards, with what the layer offers. */
  readonly layers: readonly { readonly commands: readonly string[]; readonly end: End }[];
  /** The other site's subnet, and the arguments of the route to it. */
  readonly far: string;
  readonly via: string;
}

export interface Scene {
  readonly gateways: readonly Gateway[];
  readonly client: string;
  readonly server: string;
  /** The gateway that translates `server`, or else `b`. */
  readonly director: string;
}

/** The flows send once after `change`, and once more after they have settled. */
interface Event {
  readonly idleSec?: number;
  readonly change?: readonly string[];
  /** Follows 20 to 60 s after `change`. */
  readonly undo?: readonly string[];
}

type Builder = (random: Prng, scene: Scene) => Event;

/** TCP's longest backoff is 120 s, and its timer ends up to an eighth late. */
const SETTLE_SEC = 150;
/** A connection that stalls in the first round ends from 925 s on, at a time that depends on the timer wheel. */
const LAST_SEC = 900;

const quiet = (command: string): string => `${command} >/dev/null 2>&1`;
const siteRoute = ({ ns, far, via }: Gateway): string => `ip -n ${ns} route replace ${far} ${via}`;
const rebuild = (gateway: Gateway, from = 0, to = Number.POSITIVE_INFINITY): string[] =>
  [...gateway.layers.slice(from, to).flatMap(({ commands }) => commands), siteRoute(gateway)].map(quiet);
const wanRoute = (ns: string): string =>
  `ip -n ${ns} route replace default via ${ns === "a" ? "192.0.2.1" : "198.51.100.1"}`;
const clientRoute = ({ client, gateways }: Scene): string =>
  client === "a" ? gateways[0].via : "via 10.1.0.1";
const services = ({ server }: Scene): string[] => [`-t ${server}:80`, `-u ${server}:7000`];

const OUTAGES = {
  filter: (random) => {
    const target = random.pick(["DROP", "DROP", "REJECT", "REJECT --reject-with icmp-net-unreachable"]);
    const rule = (verb: string): string[] => [`on ${ns} iptables ${verb} FORWARD -j ${target}`];
    const ns = random.pick(["w", "b"]);
    return { change: rule("-I"), undo: rule("-D") };
  },
  "error-route": (random, { client, server }) => {
    const [ns, address] = random.pick([
      ["b", "10.2.0.2"],
      ["w", "198.51.100.2"],
      [client, server],
    ]);
    const route = `${random.pick(["blackhole", "unreachable", "prohibit"])} ${address}/32 metric 1`;
    return { change: [`ip -n ${ns} route add ${route}`], undo: [`ip -n ${ns} route del ${route}`] };
  },
  flap: (random) => {
    const [ns, dev] = random.pick([
      ["w", "east"],
      ["w", "west"],
      ["b", "lan"],
      ["a", "lan"],
      ["right", "eth0"],
    ]);
    return {
      change: [`ip -n ${ns} link set ${dev} down`],
      undo: [`ip -n ${ns} link set ${dev} up`, "ip -n right route replace default via 10.2.0.1"],
    };
  },
  "layer-flap": (random, { gateways }) => {
    const gateway = random.pick(gateways);
    const { ns, dev } = random.pick(gateway.layers).end;
    return {
      change: [`ip -n ${ns} link set ${dev} down`],
      undo: [`links ${ns}`, quiet(`ip -n ${ns} link set ${dev} up`), wanRoute(ns), ...rebuild(gateway)],
    };
  },
} satisfies Record<string, Builder>;

const EVENTS = {
  ...OUTAGES,
  // These outlast UDP's entries, WireGuard's keys, FDB entries and redirects, and path MTUs.
  idle: (random) => ({ idleSec: random.pick([40, 140, 200, 350, 660]) }),
  "tcp-entries-expire": (random) => ({
    change: [
      `on ${random.pick(["a", "b"])} sysctl -qw net.netfilter.nf_conntrack_tcp_timeout_established=100`,
    ],
  }),
  "lost-entries": (random) => {
    const ns = random.pick(["a", "b"]);
    const loose = `on ${ns} sysctl -qw net.netfilter.nf_conntrack_tcp_loose=${random.pick([0, 1, 1])}`;
    return { change: [loose, quiet(`on ${ns} conntrack ${random.pick(["-F", "-F", "-D -p udp"])}`)] };
  },
  "reused-port": (random) => ({
    change: [`fresh TCP 80 2010,connect-timeout=1.5${random.pick(["", ",linger=0"])}`, "fresh UDP 7000 2010"],
  }),
  "new-address": (random, { gateways }) => {
    const [ns, dev, subnet, routes] = random.pick([
      ["a", "wan", "192.0.2", [wanRoute("a"), ...rebuild(gateways[0])]],
      ["left", "eth0", "10.1.0", ["ip -n left route replace default via 10.1.0.1"]],
    ] as const);
    const move = (from: number, to: number): string[] => [
      quiet(`ip -n ${ns} addr del ${subnet}.${from}/24 dev ${dev}`),
      quiet(`ip -n ${ns} addr add ${subnet}.${to}/24 dev ${dev}`),
      ...routes,
    ];
    return { change: move(2, 7), ...(random.fraction() < 0.6 && { undo: move(7, 2) }) };
  },
  failover: (random, { gateways }) => {
    const moved = random.pick([gateways, gateways, gateways.slice(0, 1)]);
    const change = [
      quiet("wire a back 203.0.113.1/24 b back 203.0.113.2/24"),
      ...moved.map((one) =>
        siteRoute({ ...one, via: `via ${one.ns === "a" ? "203.0.113.2" : "203.0.113.1"}` }),
      ),
    ];
    return { change, ...(random.fraction() < 0.7 && { undo: moved.map(siteRoute) }) };
  },
  // The server's gateway joins the client's LAN for a while, so `a` redirects the client to it.
  redirect: (random, { gateways: [a], server }) => ({
    change: [
      "on left sysctl -qw net.ipv4.conf.all.accept_redirects=1",
      'wire a side "" b side 10.1.0.3/32; ip -n a link set side master lan',
      siteRoute({ ...a, via: "via 10.1.0.3" }),
      `sleep 2; pings left -c 3 ${server} >/dev/null`,
    ],
    undo: ["path", siteRoute(a), ...(random.fraction() < 0.5 ? ["ip -n a link del side"] : [])],
  }),
  mtu: (random, { gateways }) => {
    const { dev } = random.pick(gateways[0].layers).end;
    const [mtu, ends] = random.pick([
      [1400, ["w link set east", "b link set wan"]],
      [1300, ["b link set lan", "right link set eth0"]],
      dev === "wan"
        ? [1450, ["w link set west", "a link set wan"]]
        : [1360, [`a link set ${dev}`, `b link set ${dev}`]],
    ] as const);
    const set = (to: number): string[] => [...ends.map((end) => `ip -n ${end} mtu ${to}`), "links a"];
    return { change: set(mtu), ...(random.fraction() < 0.4 && { undo: set(1500) }) };
  },
  "new-route": (random, scene) => {
    const prefix = random.pick([scene.client === "a" ? "10.2.0.0/16" : "default", scene.server]);
    const route = `${prefix} ${clientRoute(scene)} ${random.pick(["", "", "mtu 1290", "mtu 1480", "proto static"])}`;
    const deletion = random.fraction() < 0.3 ? [quiet(`ip -n ${scene.client} route del ${prefix}`)] : [];
    return { change: [...deletion, `ip -n ${scene.client} route replace ${route}`, "path"] };
  },
  // Only one layer comes back at once, as after the restart of a VPN.
  restart: (random, { gateways }) => {
    const gateway = random.pick(gateways);
    const level = random.below(gateway.layers.length);
    const { ns, dev } = gateway.layers[level].end;
    const removal = dev === `t${level + 1}` ? `link del ${dev}` : "xfrm state flush";
    return {
      change: [`ip -n ${ns} ${removal}`, ...rebuild(gateway, level, level + 1)],
      undo: [`links ${ns}`, ...rebuild(gateway)],
    };
  },
  "new-nat": (random, { director, server }) => ({
    change: [
      `on ${director} iptables -t nat ${random.pick([
        "-F",
        "-I POSTROUTING -d 10.2.0.2 -j MASQUERADE",
        `-I PREROUTING -d ${server} -j DNAT --to-destination 192.168.2.2`,
      ])}`,
      ...(random.fraction() < 0.4 ? [quiet(`on ${director} conntrack -F`)] : []),
    ],
  }),
  "new-servers": (random, scene) => {
    const each = (verb: string, rest = ""): string[] =>
      services(scene).map((service) => quiet(`on ${scene.director} ipvsadm ${verb} ${service} ${rest}`));
    const restore = [
      ...each("-A", "-s rr"),
      ...each("-a", "-r 10.2.0.2 -m"),
      ...each("-e", "-r 10.2.0.2 -m"),
    ];
    const change = random.pick([
      each("-D"),
      each("-d", "-r 10.2.0.2"),
      each("-e", "-r 10.2.0.2 -m -w 0"),
      [...each("-a", "-r 192.168.2.2 -m"), ...each("-d", "-r 10.2.0.2")],
    ]);
    const expiry = `on ${scene.director} sysctl -qw net.ipv4.vs.expire_nodest_conn=${random.below(2)}`;
    return { change: [expiry, ...change], ...(random.fraction() < 0.6 && { undo: restore }) };
  },
  // The outage lasts until TCP gives up.
  abandon: (random, scene) => ({
    change: [
      ...[scene.client, "right"].map((ns) => `on ${ns} sysctl -qw net.ipv4.tcp_retries2=5`),
      ...random.pick(Object.values(OUTAGES))(random, scene).change,
    ],
  }),
} satisfies Record<string, Builder>;

export type EventName = keyof typeof EVENTS;

/** Draws one to three events. */
export function drawEvents(random: Prng, isIpv6: boolean): EventName[] {
  const names = [...Object.keys(EVENTS), "idle", "restart", "new-route"] as EventName[];
  // The lab does not model the redirects of IPv6.
  const possible = names.filter((name) => !isIpv6 || name !== "redirect");
  const drawn = new Set(Array.from({ length: random.pick([1, 2, 3, 3]) }, () => random.pick(possible)));
  return drawn.delete("abandon") ? [...drawn, "abandon"] : [...drawn];
}

/** Returns the commands that open the flows, apply the events, and print the results. */
export function schedule(random: Prng, names: readonly EventName[], scene: Scene): string[] {
  const rounds: number[] = [];
  const commands: string[] = [];
  let now = 0;
  const send = (afterSec: number): void => void rounds.push((now += afterSec));
  const run = (afterSec: number, lines: readonly string[]): void =>
    void commands.push(`at ${(now += afterSec)}`, ...lines);
  const report = (title: string): void =>
    run(9, [`echo '# ${title}'; results; path`, "fresh TCP 80 2010,connect-timeout=1.5"]);
  send(10);
  send(6);
  report("start");
  for (const name of names) {
    const { idleSec = 0, change = [], undo }: Event = EVENTS[name](random, scene);
    const outageSec = undo === undefined ? 0 : random.pick([20, 30, 44, 60]);
    if (now + idleSec + outageSec + SETTLE_SEC + 30 > LAST_SEC) continue;
    run(4 + idleSec, change);
    send(7);
    send(4);
    run(3, [`entries ${scene.director}`]);
    if (undo !== undefined) run(outageSec - 14, undo);
    send(SETTLE_SEC + 1);
    report(name);
  }
  run(4, ["state", "fresh UDP 7000 2010", "echo end"]);
  return [`flows ${scene.client} ${scene.server} ${rounds.join(" ")}`, ...commands];
}
