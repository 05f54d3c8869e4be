/** Generates a bash script that joins two sites with a random stack of layers, and prints what crosses it. */
import { readdirSync, readFileSync } from "node:fs";
import { Prng } from "../../../src/util/prng.ts";
import { drawEvents, type Gateway, schedule } from "./events.ts";
import { EXTRAS, type Extra } from "./extras.ts";
import { toIpv6 } from "./ipv6.ts";
import { type End, LAYERS, type Layer, policyLayer } from "./layers.ts";

export interface Stack {
  /** The seed, the layers from the WAN upwards, the extras, and the events. */
  readonly name: string;
  readonly script: string;
}

type Kind = keyof typeof LAYERS | "policy" | "policy-udp";

const read = (name: string): string => readFileSync(new URL(name, import.meta.url), "utf8");
const [PRELUDE, PROBES, FLOWS] = ["prelude.sh", "probes.sh", "flows.sh"].map(read);
const NAT = "on w iptables -t nat -A POSTROUTING -o east -j MASQUERADE";
const OVER_UDP: readonly Kind[] = ["policy-udp", "xfrmi-udp", "wireguard"];
const DEVICES: readonly Kind[] = [
  "xfrmi",
  "xfrmi-udp",
  "wireguard",
  "vxlan",
  "vxlan",
  "gre",
  "gretap",
  "ipip",
];
const POLICIES: readonly Kind[] = ["policy", "policy", "policy", "policy-udp", "transport", "transport"];
const OVER_ETHERNET: readonly Kind[] = ["vlan", "bridge", "bridge", "macvlan"];
/** The usual stacks of clusters, which the lab also models with IPv6. */
const USUAL: readonly (readonly Kind[])[] = [
  ["routed"],
  ["routed"],
  ["routed"],
  ["wireguard"],
  ["vxlan"],
  ["wireguard", "vxlan"],
  ["transport", "vxlan"],
  ["vxlan", "macvlan"],
  ["vxlan", "vlan"],
  ["vxlan", "bridge"],
];

function drawKinds(random: Prng, hasNat: boolean): Kind[] {
  const kinds = [random.pick(hasNat ? OVER_UDP : [...DEVICES, ...POLICIES])];
  for (let more = random.pick([0, 0, 1, 1, 2]); more > 0 || kinds.at(-1) === "transport"; more--) {
    // ESP packets get no second policy, so only another kind of tunnel can run inside one.
    const isPolicy = POLICIES.includes(kinds.at(-1)!);
    kinds.push(random.pick(isPolicy ? DEVICES.slice(2) : [...DEVICES, ...POLICIES]));
  }
  return kinds.flatMap((kind) =>
    (kind === "vxlan" || kind === "gretap") && random.fraction() < 0.5
      ? [kind, random.pick(OVER_ETHERNET)]
      : [kind],
  );
}

/** Returns the commands for the layers and the sites' routes, and the gateways' devices. */
function buildLayers(
  random: Prng,
  kinds: readonly Kind[],
  hasNat: boolean,
): { commands: string[]; devices: string[]; gateways: Gateway[] } {
  let a: End = {
    ns: "a",
    number: 1,
    address: "192.0.2.2",
    seen: hasNat ? "198.51.100.1" : "192.0.2.2",
    dev: "wan",
    via: "via 192.0.2.1",
  };
  let b: End = {
    ns: "b",
    number: 2,
    address: "198.51.100.2",
    seen: "198.51.100.2",
    dev: "wan",
    via: "via 198.51.100.1",
  };
  const commands: string[] = [];
  const built: Layer[][] = [];
  const devices = new Set(["wan"]);
  for (const [index, kind] of kinds.entries()) {
    const seed = random.below(1e9);
    const level = index + 1;
    const build = (own: End, peer: End): Layer =>
      kind === "policy" || kind === "policy-udp"
        ? policyLayer(
            own,
            peer,
            level,
            new Prng(seed, "stack"),
            kind === "policy-udp",
            level === kinds.length,
          )
        : LAYERS[kind](own, peer, level, new Prng(seed, "stack"));
    const sides = [build(a, b), build(b, a)];
    commands.push(...sides.flatMap((side) => side.commands));
    built.push(sides);
    [a, b] = sides.map((side) => side.end);
    devices.add(a.dev);
  }
  const gateways = [a, b].map(({ ns, via }, side) => ({
    ns,
    via,
    far: `10.${2 - side}.0.0/16`,
    layers: built.map((sides) => sides[side]),
  }));
  commands.push(...gateways.map(({ ns, far, via }) => `ip -n ${ns} route add ${far} ${via}`));
  return { commands, devices: [...devices], gateways };
}

/** Returns a stack that changes while flows are open. */
export function generate(seed: number): Stack {
  const random = new Prng(seed, "events");
  const isIpv6 = random.fraction() < 0.25;
  const isUsual = isIpv6 || random.fraction() < 0.5;
  const hasNat = !isUsual && random.fraction() < 0.2;
  const kinds = isUsual ? random.pick(USUAL) : drawKinds(random, hasNat);
  const { commands, devices, gateways } = buildLayers(random, kinds, hasNat);
  const events = drawEvents(random, isIpv6);
  const harmless = ["masquerade", "snat", "dnat", "ipvs", "stateful", "clamp", "narrow"] as const;
  const chosen = new Set(Array.from({ length: 1 + random.below(3) }, () => random.pick(harmless)));
  if (events.includes("new-servers")) chosen.add("ipvs").delete("dnat");
  // Conntrack takes the replies of real servers for new flows.
  if (chosen.has("ipvs")) chosen.delete("stateful");
  const extras: Extra[] = [...chosen].map((name) => EXTRAS[name](random, devices));
  const { server = "10.2.0.2", director = "b" } = extras.findLast((extra) => extra.server) ?? {};
  const offloads = random.pick(["none", "none", "checksums", "segments"]);
  const client = random.pick(["left", "left", "left", "a"]);
  const script = [
    PRELUDE,
    FLOWS,
    "modprobe -a nf_conntrack ip_vs",
    `sites ${offloads} ${events.includes("redirect") ? "bridge" : random.pick(["plain", "plain", "vlan", "bridge"])}`,
    ...(hasNat ? [NAT] : []),
    ...commands,
    ...extras.flatMap((extra) => extra.commands),
    ...schedule(random, events, { gateways, client, server, director }),
    "",
  ].join("\n");
  const features = [
    isIpv6 && "IPv6",
    hasNat && "behind NAT",
    ...chosen,
    `offloads ${offloads}`,
    `from ${client}`,
  ];
  return {
    name: `${seed}: ${kinds.join(" < ")}; ${features.filter(Boolean).join(", ")}; ${events.join(", ")}`,
    script: isIpv6 ? toIpv6(script) : script,
  };
}

/** Returns the scripts of `endings/`, which cover the rules that random events rarely meet. */
export function endings(): Stack[] {
  const routed =
    "routed() { sites $1 bridge; ip -n w route add 10.1.0.0/16 via 192.0.2.2; ip -n w route add 10.2.0.0/16 via 198.51.100.2; sleep 3; }";
  return readdirSync(new URL("endings", import.meta.url)).flatMap((name) => {
    const script = [PRELUDE, FLOWS, routed, read(`endings/${name}`)].join("\n");
    return [
      { name, script },
      ...(["routes.sh", "fragments.sh"].includes(name)
        ? [{ name: `${name} in IPv6`, script: toIpv6(script) }]
        : []),
    ];
  });
}

/** Returns a stack in which nothing changes. Its probes also compare sizes and rule counters. */
export function generateStill(seed: number): Stack {
  const random = new Prng(seed, "stack");
  const hasNat = random.fraction() < 0.15;
  const kinds = drawKinds(random, hasNat);
  const { commands, devices } = buildLayers(random, kinds, hasNat);
  const names = Object.keys(EXTRAS) as (keyof typeof EXTRAS)[];
  const frequent = ["narrow", "narrow", "masquerade", "clamp", "ipvs"] as const;
  const chosen = new Set(Array.from({ length: random.below(5) }, () => random.pick([...names, ...frequent])));
  const extras = [...chosen].map((name) => EXTRAS[name](random, devices));
  const offloads = random.pick(["none", "none", "none", "checksums", "segments"]);
  const client = random.pick(["left", "left", "left", "a"]);
  const script = [
    PRELUDE,
    PROBES,
    `sites ${offloads} ${random.pick(["plain", "plain", "vlan", "bridge"])}`,
    ...(hasNat ? [NAT] : []),
    ...commands,
    `patient ${devices.join(" ")}`,
    `count ${devices.join(" ")}`,
    ...extras.flatMap((extra) => extra.commands),
    `probe ${client} ${extras.findLast((extra) => extra.server)?.server ?? "10.2.0.2"}\n`,
  ].join("\n");
  const features = [...(hasNat ? ["behind NAT"] : []), ...chosen, `offloads ${offloads}`, `from ${client}`];
  return { name: `${seed}: ${kinds.join(" < ")}; ${features.join(", ")}`, script };
}
