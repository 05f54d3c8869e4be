/** The tables of front matter keys. The parser supplies the keys, and each must have a description here. */
import { deepStrictEqual } from "node:assert";
import { KNOWN_KEYS } from "../../../src/lab/file/front-matter.ts";
import { MACHINE_KEYS } from "../../../src/lab/file/front-matter-check.ts";
import { DEFAULT_PROFILE, PROFILE_NAMES } from "../../../src/swarm/profile/profiles.ts";
import { code, table } from "../markdown.ts";

type Descriptions = Readonly<Record<string, readonly [type: string, initial: string, meaning: string]>>;

const TOP: Descriptions = {
  segments: ["map", "Required", "The [segments](#segments) by name."],
  machines: ["map", "Required", "The [machines](#machines) by name."],
  tunnels: ["map", "None", "WireGuard and IPsec [tunnels](#tunnels) by device name."],
  images: ["map", "None", "Container [images](#images) by name."],
  ipv6: ["boolean", "If used", "Enables [IPv6](linux.md#ipv6)."],
  seed: ["integer", "1", "The seed of all randomness, so the same seed gives the same run."],
  profile: [
    PROFILE_NAMES.map(code).join(" or "),
    code(DEFAULT_PROFILE.name),
    "The [Docker release](docker.md#releases) and the kernel of all machines, also of those without Docker.",
  ],
  kubernetes: ["map", "None", "The settings of the [Kubernetes cluster](kubernetes.md#the-lab-file)."],
  pins: ["map", "None", "[Overrides](#pins) for random outcomes."],
  prompt: ["machine name", "None", "The machine for commands whose prompt names none."],
  calls: ["list", "For `check`, those of the running workloads", "The [calls](#calls) between services."],
  replaced: ["list", "None", "Parts of the real system that the lab replaces."],
  undecided: ["list", "None", "Missing inputs, which prevent a pass."],
  "assume-harmless": [
    "list",
    "None",
    "Settings that are not modelled and that [verdicts](results.md#a-setting-is-not-modelled) may ignore.",
  ],
  pace: ["duration", "0", "The delay between commands, such as `2s`, which gives tasks time to start."],
  "encryption-cost": [
    "duration or rate",
    "`25us`",
    "The [CPU time](figures.md#the-cost-of-encryption) for a packet of an encrypted overlay, up to `1ms`, or the goodput that it allows.",
  ],
  parameters: ["map", "None", "Values for `<name>`, which `--set` and sweeps vary."],
  sweep: ["map", "None", "The settings of a [sweep](#parameters)."],
};

const SEGMENT: Descriptions = {
  subnet: [
    "IPv4 prefix",
    "Required without `subnet6`",
    "The segment's addresses, which cannot overlap another segment of the same machine.",
  ],
  gateway: ["address", "The subnet's first address", "The next hop of its machines' default routes."],
  subnet6: ["IPv6 prefix", "None", "The IPv6 addresses."],
  gateway6: ["address", "The prefix's `::1`", "The next hop for IPv6."],
  ra: [
    "boolean",
    "`false`",
    "The gateway advertises the prefix and the default route, and the first command waits 3 s for hosts to configure themselves.",
  ],
  latency: ["duration", "`200us`", "The one-way delay between two machines."],
  jitter: ["duration", "0", "The upper limit of a random addition to the delay."],
  bandwidth: ["rate", "`1Gbit`", "The rate of each link."],
  mtu: ["68 to 9216", "1500", "The MTU of the segment and its NICs."],
  loss: ["percentage", "0", "The probability that a frame is lost."],
  rtt: ["map", "None", "The [round trips](#distances) of pairs that differ from `latency`."],
  reorder: ["percentage", "0", "The probability that a frame is delayed by another `latency`."],
  queue: [
    "size",
    "1,000,000 bytes",
    "The size of each link's drop-tail queue, which a NIC's qdisc replaces for the frames that it sends.",
  ],
};

const MACHINE: Descriptions = {
  docker: [
    "boolean or version",
    "`false`",
    "Runs a Docker daemon, optionally of [another release](docker.md#mixed-releases).",
  ],
  kubernetes: [
    "boolean or map",
    "`false`",
    "Makes the machine a [Kubernetes node](kubernetes.md#the-lab-file).",
  ],
  forward: ["boolean", "`false`", "Makes the machine a router, which has no default route."],
  offloads: ["boolean", "`false`", "Turns on [GSO, TSO, GRO and checksum offload](linux.md#offloads)."],
  nat: ["preset or map", "None", "Makes the machine a [NAT gateway](nat-gateways.md)."],
  gateway: [
    "address or `none`",
    "See [Default routes](../guides/lab-files.md#the-topology)",
    "The next hop of the default route.",
  ],
  gateway6: ["address or `none`", "As `gateway`", "The same for IPv6."],
  dns: ["address or list", "None", "Name servers, without which machines resolve each other's names."],
  sysctl: ["map", "None", "Kernel parameters, such as `{ net.ipv4.conf.all.rp_filter: 1 }`."],
  alias: ["name or list", "None", "Other names for the machine in prompts."],
  owner: [
    "`me`, `provider` or `visitor`",
    "[A guess](results.md#the-scope-of-a-plan)",
    "Fixes and plans change only your own machines.",
  ],
  import: ["file name", "None", "The [dump of a real node](../guides/real-servers.md) to load."],
  listen: [
    "map or `dumped`",
    "None",
    "Servers in an imported node's namespaces: `{ ctr-web.1: { http: 80 } }`, or one for each dumped socket.",
  ],
  observed: [
    "list",
    "None",
    "Causes that captures show on an imported node and that its dump leaves undecided: `[nat-expired]`.",
  ],
};

const TUNNEL: Descriptions = {
  type: [
    "`wireguard` or `ipsec`",
    "Required",
    "A WireGuard device, or an xfrm interface with ESP in tunnel mode.",
  ],
  peers: ["map", "Required", "Each machine's address, all in one subnet: `{ n1: 10.99.0.1/24 }`."],
  endpoints: ["map", "Required", 'Where peers can be called: `{ n1: "203.0.113.9:51820" }`, or `none`.'],
  routes: ["map", "None", "The subnet behind a peer, or a list: `{ gw: 10.1.0.0/24 }`."],
  mtu: [
    "68 to 65535",
    "1420",
    "The MTU of the devices. WireGuard adds 60 bytes, ESP up to 57, and ESP in UDP up to 65.",
  ],
  port: [
    "port",
    "Random",
    "The WireGuard port of peers without an endpoint. With it, peers on one segment call each other there.",
  ],
  "one-way": [
    "boolean",
    "`false`",
    "Of two WireGuard peers that could call each other, only the later one gets an endpoint for the other.",
  ],
  keepalive: ["duration or `off`", "`25s`", "The interval of the keepalives to each endpoint."],
  select: [
    "`route` or `policy`",
    "`route`",
    "IPsec by `policy` has no device, address or route, but a policy for each pair of subnets in `routes`.",
  ],
};

const IMAGE: Descriptions = {
  http: ["port or list", "None", "The ports of the HTTP server."],
  "udp-echo": ["port or list", "None", "The ports of the UDP echo server."],
  command: ["list", "The declared servers", "The command that a container starts with."],
  expose: ["list", "None", "The ports that `docker run -P` publishes, such as `[80, 53/udp]`."],
  from: ["image", "None", "The built-in image that it extends, such as `nginx:alpine`."],
  files: [
    "map",
    "None",
    "The text of its own files, by absolute path, or `null` to remove a file or directory of the base image.",
  ],
  copy: [
    "map",
    "None",
    "Files that the lab reads in place, such as `{ /etc/nginx/nginx.conf: web/nginx.conf }`.",
  ],
  variables: ["map", "None", "The values that replace `$NAME` in those files, as with `envsubst`."],
};

const CALL: Descriptions = {
  from: ["name", "Required", "A service, or `WORKLOAD[.NAMESPACE]`."],
  to: ["`HOST[:PORT[/udp]]`", "Required", "The server."],
  origin: ["text", "None", "The [setting](inputs.md#declared-calls) that declares it."],
  optional: ["boolean", "`false`", "Only `check` makes it, and a failure is a warning."],
  times: ["0 to 1,000", "1", "The round trips of each request, one after another."],
  size: ["size", "0", "The body of each response, up to `100MB`."],
  sent: ["size", "0", "The same for each request."],
  "keep-alive": ["boolean", "`true`", "With `false`, each request resolves the name and connects."],
  pool: [
    "1 to 1,000",
    "Unlimited",
    "The connections of each task, used in turn. A request holds one for all its `times`, and others wait.",
  ],
  timeout: ["duration", "`300s`", "The limit of one exchange, with its wait, lookup and handshake."],
  retries: ["0 to 10", "0", "The failed exchanges that a request repeats at once, on another connection."],
  "tcp-keepalive": [
    "duration or boolean",
    "`false`",
    "The idle time before keepalives, or `true` for the container's sysctl.",
  ],
};

const SECTIONS: Readonly<Record<string, readonly [readonly string[], Descriptions]>> = {
  top: [KNOWN_KEYS[""], TOP],
  segment: [KNOWN_KEYS["segments/*"], SEGMENT],
  machine: [MACHINE_KEYS, MACHINE],
  tunnel: [KNOWN_KEYS["tunnels/*"], TUNNEL],
  call: [KNOWN_KEYS["calls/*"], CALL],
  image: [KNOWN_KEYS["images/*"], IMAGE],
};

export function generate(section: string): string {
  const [keys, descriptions] = SECTIONS[section];
  deepStrictEqual(Object.keys(descriptions).sort(), [...keys].sort());
  const rows = Object.entries(descriptions).map(([key, cells]) => [code(key), ...cells]);
  return table(["Key", "Type", "Default", "Meaning"], rows);
}
