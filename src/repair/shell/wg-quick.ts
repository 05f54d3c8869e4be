/** Writes the commands that build a WireGuard network with `wg-quick`, and that test it. Addresses are int32 values. */

import type { Change, Flow, Layout } from "../../check/deployment/deployment.ts";
import { admissionTest, SEND } from "../../check/deployment/port-probes.ts";
import { formatIp, formatIpPrefix } from "../../engine/wire/ip-address.ts";
import {
  invocation,
  lastingUntil,
  type PlanStep,
  type Step,
  step,
  tested,
  waitUntil,
} from "../../inspect/fix/remedy.ts";
import { CREATE, FAIL, RETRY, shellFunction } from "../../inspect/fix/shell-function.ts";
import {
  absent,
  allOf,
  anyOf,
  command,
  concatenated,
  installed,
  newFile,
  outputOf,
  pipeline,
  placeholder,
  polled,
  printLines,
  type Test,
  type Word,
} from "../../inspect/fix/shell-line.ts";
import { namesOf } from "../../inspect/reach/wording.ts";
import { subnetText } from "../../lab/network/underlay.ts";
import { hashString } from "../../util/hash.ts";

/** Not `wg0`, which most hosts with a VPN already have. */
export const VPN_DEVICE = "wg-mesh";
export const VPN_PREFIX_LEN = 24;
/** A shorter prefix stands for the internet, as the halves of a default route do. */
export const MIN_PREFIX_LEN = 8;
const KEEPALIVE_S = 25;
/** A handshake is repeated every 5 s, and a keepalive starts one every 25 s. */
export const HANDSHAKE_LIMIT_S = 60;
export const PING_HEADER_BYTES = 28;

const TUNNEL_FAILURE = "A peer does not answer. Check wg show and the gateways.";

const PING_PEERS = shellFunction(
  "ping_peers BYTES ADDRESS... waits until each peer answers a ping with that payload.",
  [
    "size=$1; shift",
    'for peer in "$@"; do',
    `  retry ${HANDSHAKE_LIMIT_S} ping -c 1 -W 2 -M do -s "$size" "$peer" >/dev/null || fail "$peer does not answer. Check wg show, the gateways, and iptables-save on both peers."`,
    "done",
  ],
  RETRY,
  FAIL,
);

/** The pings of BusyBox and inetutils cannot forbid fragments. */
export const HAS_PING: Test = {
  line: "ping -V 2>&1 | grep -q iputils",
  failure: "The plan needs the ping of iputils. Install it.",
};

export interface Peer {
  readonly name: string;
  /** Its address inside the tunnel. */
  readonly address: number;
  readonly port: number;
  /** It runs Docker or k3s, which turn forwarding on. */
  readonly isNode: boolean;
  /** Its addresses outside the tunnel that other peers call through it, by the names of those peers. */
  readonly routed?: ReadonlyMap<string, number>;
}

export interface Vpn {
  readonly device: string;
  /** The nodes, and then the hub if that is no node. */
  readonly peers: readonly Peer[];
  /** One for each pair of peers with a session. The sender knows the receiver's endpoint, and keeps the session alive. */
  readonly calls: readonly Flow[];
  /** The peer that forwards between those without a session; undefined if all have one. */
  readonly hub: string | undefined;
  /** The lab's routes leave no subnet free, so the plan does not ask that of the real routes. */
  readonly overlapsRoute?: boolean;
}

/** The address at which one peer can call another. Of the two directions, the one with the lower cost is used. */
export interface Endpoint {
  readonly address: number;
  readonly cost: number;
}

/** Gives each pair of peers a session if one can call the other. `endpointOf` takes their indexes. Null if none can be the hub. */
export function connected(
  device: string,
  peers: readonly Peer[],
  endpointOf: (from: number, to: number) => Endpoint | null,
): Vpn | null {
  const callOf = (i: number, j: number): (Flow & Endpoint)[] => {
    const endpoint = endpointOf(i, j);
    const ends = { from: peers[i].name, to: peers[j].name, port: peers[j].port };
    return endpoint === null ? [] : [{ ...ends, ...endpoint, protocol: "udp", use: "WireGuard" }];
  };
  const calls = peers.flatMap((_, i) =>
    peers
      .slice(0, i)
      .flatMap((_, j) => [...callOf(i, j), ...callOf(j, i)].sort((a, b) => a.cost - b.cost).slice(0, 1)),
  );
  const hubs = peers.filter(
    ({ name }) => calls.filter(({ from, to }) => from === name || to === name).length === peers.length - 1,
  );
  return hubs.length === 0
    ? null
    : { device, peers, calls, hub: hubs.length === peers.length ? undefined : hubs[0].name };
}

/** Returns the files that a tunnel has on a peer. Only a hub has the last. */
export const vpnFiles = (device: string): [key: string, config: string, forwarding: string] => [
  `/etc/wireguard/${device}.key`,
  `/etc/wireguard/${device}.conf`,
  `/etc/sysctl.d/99-${device}.conf`,
];

const subnetOf = ({ peers }: Vpn): string =>
  subnetText({ addr: peers[0].address, prefixLen: VPN_PREFIX_LEN });

/** Returns the lines of a peer's `[Interface]`, except its key. `mtu` is in bytes. */
export function interfaceSettings({ hub }: Vpn, own: Peer, mtu: number): string[] {
  const forwarding = "FORWARD -i %i -o %i -j ACCEPT";
  return [
    `Address = ${formatIpPrefix(own.address, VPN_PREFIX_LEN)}`,
    `ListenPort = ${own.port}`,
    `MTU = ${mtu}`,
    ...(own.name === hub
      ? [`PostUp = iptables -I ${forwarding}`, `PostDown = iptables -D ${forwarding}`]
      : []),
  ];
}

/** Returns the lines of each `[Peer]` in the file of `own`, except its key. */
export function peerSettings(vpn: Vpn, own: Peer): { name: string; lines: string[] }[] {
  const { peers, calls, hub } = vpn;
  const outgoing = new Map(calls.filter(({ from }) => from === own.name).map((call) => [call.to, call]));
  const callers = new Set(calls.filter(({ to }) => to === own.name).map(({ from }) => from));
  const hasSession = ({ name }: Peer): boolean => outgoing.has(name) || callers.has(name);
  return peers.filter(hasSession).map((peer) => {
    const call = outgoing.get(peer.name);
    const served = peer.name === hub ? peers.filter((one) => one === peer || !hasSession(one)) : [peer];
    const prefixes = [
      peer.name === hub ? subnetOf(vpn) : formatIpPrefix(peer.address),
      ...served.flatMap(({ routed }) => routed?.get(own.name) ?? []).map((addr) => formatIpPrefix(addr)),
    ];
    const lines = [
      `AllowedIPs = ${prefixes.join(", ")}`,
      ...(call === undefined
        ? []
        : [`Endpoint = ${formatIp(call.address)}:${call.port}`, `PersistentKeepalive = ${KEEPALIVE_S}`]),
    ];
    return { name: peer.name, lines };
  });
}

const configOf = (vpn: Vpn, own: Peer, mtu: number): Word[] => [
  ...interfaceSettings(vpn, own, mtu),
  ...peerSettings(vpn, own).flatMap(({ name, lines }) => [
    "[Peer]",
    concatenated("PublicKey = ", placeholder(`key-${name}`)),
    ...lines,
  ]),
];

/** Each test passes if the machine already has this very tunnel, which `isBuilt` tests. */
function tunnelNeeds(vpn: Vpn, { port }: Peer, isBuilt: string): Test[] {
  const { device } = vpn;
  const files = vpnFiles(device);
  const subnet = subnetOf(vpn);
  const routes = pipeline(
    `for kind in root match; do ip -4 route show table all $kind ${subnet}; done`,
    command("grep", "-vE", `(^| )(default|[0-9.]+/[0-${MIN_PREFIX_LEN - 1}]|dev ${device}) |nexthop `),
    "sed 's/^/Only the cluster has the route /'",
    "grep . >&2",
  );
  const tests = [
    {
      line: `{ ${allOf(...files.map((path) => absent(path).line))}; }`,
      failure: `Only the cluster has files of another tunnel ${device}. If a stopped plan has left them, and no node advertises an address in it, run this on each of its machines: systemctl disable --now wg-quick@${device}; rm -f ${files.join(" ")}`,
    },
    {
      line: `! ss -lun | grep -q ':${port} '`,
      failure: `Only the cluster has a program or a tunnel on ${port}/udp.`,
    },
    ...(vpn.overlapsRoute
      ? []
      : [{ line: `! ${routes}`, failure: `The tunnel would take ${subnet} from that route.` }]),
  ];
  return [installed("wg"), ...tests.map(({ line, failure }) => ({ line: anyOf(isBuilt, line), failure }))];
}

/**
 * Returns the change that sets the tunnel up. Each machine makes its own private key. `mtu` is in bytes.
 * A comment identifies the design, so that a plan for a corrected lab takes over the tunnel of a stopped one.
 */
export function vpnChange(vpn: Vpn, mtu: number): Change {
  const { device, peers, hub } = vpn;
  const [key, config, forwarding] = vpnFiles(device);
  const design = hashString(JSON.stringify(peers.map((peer) => configOf(vpn, peer, mtu)))) >>> 0;
  const mark = `# meshwire design ${design.toString(16)}`;
  const isBuilt = command("grep", "-qsx", mark, config);
  const withKey = shellFunction("make_key prints this machine's public key. The private one stays here.", [
    "mkdir -p /etc/wireguard",
    anyOf(command("test", "-s", key), `(umask 077; wg genkey >${key})`),
    `wg pubkey <${key}`,
  ]);
  const secret = concatenated("PrivateKey = ", outputOf(command("cat", key)));
  const configure = shellFunction(
    "configure_tunnel LINE... writes the file of wg-quick, with the private key.",
    [`${isBuilt} && skip`, "umask 077", `${command(CREATE.name, config, mark, "[Interface]", secret)} "$@"`],
    CREATE,
  );
  const makeKey = (peer: Peer): PlanStep => {
    // Without the first test, a missing package would leave an empty key that blocks the next try.
    const line = allOf(
      "command -v wg >/dev/null",
      "mkdir -p /etc/wireguard",
      newFile("wg genkey", key, true),
      `wg pubkey < ${command(key)}`,
    );
    return {
      ...step("file", peer.name, key, line)[0],
      code: invocation(withKey),
      binds: `key-${peer.name}`,
      needs: tunnelNeeds(vpn, peer, isBuilt),
    };
  };
  const start = (peer: Peer): Step[] => {
    const lines = configOf(vpn, peer, mtu);
    const write = newFile(printLines(["[Interface]", secret, ...lines]), config, true);
    const enable = command("systemctl", "enable", "--now", `wg-quick@${device}`);
    const [writing, enabling] = step("file", peer.name, config, write, enable);
    return [
      { ...writing, code: invocation(configure, ...lines) },
      { ...enabling, enablesTunnel: device },
    ];
  };
  // Docker gives FORWARD the policy DROP only if it turns forwarding on itself, so nodes get no such file.
  const relay = peers.find(({ name, isNode }) => name === hub && !isNode);
  const [setting, load] = ["net.ipv4.ip_forward = 1", command("sysctl", "-p", forwarding)];
  const forward = ({ name }: Peer): Step => ({
    ...step("file", name, forwarding, allOf(newFile(printLines([setting]), forwarding), load))[0],
    code: { statements: [allOf(command(CREATE.name, forwarding, setting), load)], uses: [CREATE] },
  });
  return {
    title: `Connect ${namesOf(peers)} with WireGuard (${device}: ${subnetOf(vpn)}, MTU ${mtu}${hub === undefined ? "" : `; ${hub} is the hub`})`,
    steps: lastingUntil(
      [],
      [...peers.map(makeKey), ...(relay === undefined ? [] : [forward(relay)]), ...peers.flatMap(start)],
    ),
    note: `First install the package wireguard-tools${relay === undefined ? "" : `, and iptables on ${relay.name}`}.`,
  };
}

/** Returns the step that waits until a machine gets answers to pings of `mtu` bytes from each address. */
export function pingSteps(machine: string, addresses: readonly number[], mtu: number): Step[] {
  const ping = (target: string): string =>
    polled(
      `ping -c 1 -W 2 -M do -s ${mtu - PING_HEADER_BYTES} ${target} >/dev/null`,
      HANDSHAKE_LIMIT_S,
      TUNNEL_FAILURE,
    );
  const targets = addresses.map((address) => formatIp(address));
  if (targets.length === 0) return [];
  const line =
    targets.length === 1
      ? ping(targets[0])
      : `(for a in ${targets.join(" ")}; do ${ping("$a")} || exit 1; done)`;
  const code = invocation(PING_PEERS, mtu - PING_HEADER_BYTES, ...targets);
  return [{ ...step("condition", machine, "the tunnel", line)[0], code, needs: [HAS_PING], restsOn: [] }];
}

/** Returns the change that tests each pair of peers with full-size packets. */
export const pingTest = ({ peers }: Vpn, mtu: number): Change => ({
  title: "Test the tunnel with full-size pings",
  steps: peers.flatMap(({ name }, i) =>
    pingSteps(
      name,
      peers.slice(0, i).map(({ address }) => address),
      mtu,
    ),
  ),
});

/** Returns the change that tests each session, for peers whose firewalls drop pings. */
export function handshakeTest({ device, calls }: Vpn): Change {
  const line = pipeline(
    command("wg", "show", device, "latest-handshakes"),
    command("awk", "$2 == 0 { missing = 1 } END { exit missing || !NR }"),
  );
  const callers = [...new Set(calls.map(({ from }) => from))];
  return {
    title: "Wait for the tunnel's handshakes",
    steps: callers.flatMap((name) =>
      lastingUntil([], waitUntil(name, "the tunnel", { line, failure: TUNNEL_FAILURE }, HANDSHAKE_LIMIT_S)),
    ),
  };
}

/** Returns the change in which each node sends a datagram to the overlay's port of the next, inside a new tunnel. */
export function dataPortTest({ addresses, transport: { port } }: Layout): Change {
  const nodes = [...addresses].map(([name, { dataPath }]) => ({ name, address: formatIp(dataPath) }));
  const steps = nodes.flatMap((from, i) => {
    const to = nodes[(i + 1) % nodes.length];
    return admissionTest(
      tested(from.name, `${port}/udp`, SEND, "udp", to.address, port),
      to.name,
      ["-s", from.address, "-p", "udp", "--dport", port],
      `${from.name} does not reach ${port}/udp of ${to.name} in the tunnel. Open it on both.`,
      [],
    );
  });
  return { title: `Test ${port}/udp inside the tunnel`, steps };
}
