/** The WireGuard network of `meshwire new --connect wireguard`. */

import { WIREGUARD_OVERHEAD } from "../../engine/drivers/wireguard/messages.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { MAX_TUNNEL_LINKS } from "../../lab/limits.ts";
import {
  connected,
  type Endpoint,
  HANDSHAKE_LIMIT_S,
  interfaceSettings,
  type Peer,
  PING_HEADER_BYTES,
  peerSettings,
  VPN_DEVICE,
  VPN_PREFIX_LEN,
  type Vpn,
  vpnFiles,
} from "../../repair/shell/wg-quick.ts";
import { distinct } from "../../util/group-by.ts";
import { COLUMNS } from "../../util/wrap.ts";
import { fileStep, type Part, type Step, unchecked } from "../plan.ts";
import { hasDynamicAddress, INTERNET_MTU } from "./kinds.ts";
import { type Layout, outsideAddress, type SiteNode } from "./layout.ts";

export const WIREGUARD_PORT = 51820;
const [KEY_FILE, CONFIG_FILE] = vpnFiles(VPN_DEVICE);

/** Returns the largest packet that passes between all sites, in bytes. */
export const pathMtuOf = ({ sites }: Layout): number =>
  Math.min(INTERNET_MTU, ...sites.map(({ siteMtu }) => siteMtu));

export const tunnelMtuOf = (layout: Layout): number => pathMtuOf(layout) - WIREGUARD_OVERHEAD;

/** A session follows its caller to a new address, but an endpoint in a file does not. */
const costOf = ({ site }: SiteNode): number =>
  site.callable === "all" ? 1 : hasDynamicAddress(site) ? 3 : 2;

/** If no site admits anything, the peers still call the manager, and `check` says what is missing. */
const isCallable = (node: SiteNode, manager: SiteNode): boolean =>
  node.publicAddress !== null || node === manager;

/** Returns the nodes that other sites call, the most reliable first. */
const calleesOf = ({ nodes, manager }: Layout): SiteNode[] =>
  nodes.filter((node) => isCallable(node, manager)).sort((a, b) => costOf(a) - costOf(b));

function endpointOf(from: SiteNode, to: SiteNode, manager: SiteNode): Endpoint | null {
  if (from.site === to.site) return { address: parseIp4(to.address)!, cost: 0 };
  return isCallable(to, manager) ? { address: parseIp4(outsideAddress(to))!, cost: costOf(to) } : null;
}

/** Too many sessions for a lab become a star around the manager. */
function vpnOf(layout: Layout): Vpn & { readonly isStar: boolean } {
  const { nodes, manager } = layout;
  const peers = nodes.map(({ name, tunnelAddress }) => ({
    name,
    address: parseIp4(tunnelAddress)!,
    port: WIREGUARD_PORT,
    isNode: true,
  }));
  const among = (isCalled: (node: SiteNode) => boolean): Vpn =>
    connected(VPN_DEVICE, peers, (i, j) =>
      isCalled(nodes[j]) ? endpointOf(nodes[i], nodes[j], manager) : null,
    )!;
  const mesh = among(() => true);
  if (mesh.calls.length > MAX_TUNNEL_LINKS) return { ...among((node) => node === manager), isStar: true };
  return { ...mesh, hub: mesh.hub && calleesOf(layout)[0].name, isStar: false };
}

/** Returns the key `tunnels` that has the sessions and endpoints of {@link tunnelParts}. */
export function declaredTunnelLines(layout: Layout): string[] {
  const { isStar } = vpnOf(layout);
  const callees = isStar ? [layout.manager] : calleesOf(layout);
  const mapLine = (key: string, nodes: readonly SiteNode[], value: (node: SiteNode) => string): string[] => {
    const entries = nodes.map((node) => `${node.name}: ${value(node)}`);
    const line = `    ${key}: { ${entries.join(", ")} }`;
    return line.length <= COLUMNS ? [line] : [`    ${key}:`, ...entries.map((entry) => `      ${entry}`)];
  };
  return [
    "",
    "# Each peer calls those before it that it can reach.",
    "tunnels:",
    `  ${VPN_DEVICE}:`,
    "    type: wireguard",
    `    mtu: ${tunnelMtuOf(layout)}`,
    ...(isStar ? [] : [`    port: ${WIREGUARD_PORT}`]),
    "    one-way: true",
    ...mapLine(
      "peers",
      distinct([...callees, ...layout.nodes]),
      (node) => `${node.tunnelAddress}/${VPN_PREFIX_LEN}`,
    ),
    ...mapLine("endpoints", callees, (node) => `"${outsideAddress(node)}:${WIREGUARD_PORT}"`),
  ];
}

/** Without the first command, a missing package would leave an empty key that blocks the next try. */
const keyBlock = ({ name }: Peer): Step[] => [
  unchecked(name, "wg --version"),
  unchecked(name, "mkdir -p /etc/wireguard"),
  unchecked(name, `(umask 077; set -C; wg genkey > ${KEY_FILE})`),
  unchecked(name, `wg pubkey < ${KEY_FILE}`, `<key-${name}>`),
];

function configBlock(vpn: Vpn, own: Peer, mtu: number, hooks: readonly string[]): Step[] {
  const config = [
    "[Interface]",
    `PrivateKey = $(cat ${KEY_FILE})`,
    ...interfaceSettings(vpn, own, mtu),
    ...hooks,
    ...peerSettings(vpn, own).flatMap(({ name, lines }) => [
      "",
      "[Peer]",
      `PublicKey = <key-${name}>`,
      ...lines,
    ]),
  ];
  return [
    fileStep(own.name, CONFIG_FILE, config, true),
    unchecked(own.name, `systemctl enable --now wg-quick@${VPN_DEVICE}`),
  ];
}

/** Each session is tested from its caller, because the other end cannot send before that. One relayed path of each peer follows. */
function pingBlock(vpn: Vpn, mtu: number): Step[] {
  const { peers, calls } = vpn;
  const addresses = new Map(peers.map(({ name, address }) => [name, formatIp(address)]));
  const relayed = peers.flatMap((own, i) => {
    const direct = new Set(peerSettings(vpn, own).map(({ name }) => name));
    const far = peers.slice(0, i).find(({ name }) => !direct.has(name));
    return far === undefined ? [] : { from: own.name, to: far.name };
  });
  const ping = `ping -c 1 -w ${HANDSHAKE_LIMIT_S} -M do -s ${mtu - PING_HEADER_BYTES}`;
  return [...calls, ...relayed].map(({ from, to }) => unchecked(from, `${ping} ${addresses.get(to)}`));
}

/** Returns the parts that build the tunnel and test it. `hooksOf` returns further lines for a node's `[Interface]`. */
export function tunnelParts(layout: Layout, hooksOf: (node: SiteNode) => readonly string[]): Part[] {
  const vpn = vpnOf(layout);
  const mtu = tunnelMtuOf(layout);
  const relay = vpn.hub === undefined ? "" : ` ${vpn.hub} forwards between the nodes that are not peers.`;
  const keys = {
    heading: "Create a key on each node",
    blocks: [
      "These are the commands for real machines too. Install the package wireguard-tools, type them as root, and stop if one fails. No command overwrites a file, because `set -C` forbids that.",
      "A line such as `<key-a1>` stands for output that a later command needs.",
      ...vpn.peers.map(keyBlock),
    ],
  };
  const configs = {
    heading: "Connect the nodes with WireGuard",
    blocks: [
      `On real machines, put in the public keys, and give each \`Endpoint\` the real address of that peer, which must not change. The shell fills in the private key.${relay}`,
      ...vpn.peers.map((peer, i) => configBlock(vpn, peer, mtu, hooksOf(layout.nodes[i]))),
    ],
  };
  if (layout.manager.publicAddress === null) return [keys, configs];
  const test = `Each command waits up to ${HANDSHAKE_LIMIT_S} seconds for the answer to a full-size ping. If none arrives, stop, and check \`wg show\` and the gateways.`;
  return [keys, configs, { heading: "Test the tunnel", blocks: [test, pingBlock(vpn, mtu)] }];
}
