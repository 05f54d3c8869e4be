/** `ip link add` (iproute2 6.1 ip/iplink.c, link_veth.c). */

import { BRIDGE_OPTIONS } from "../../../engine/bridge/bridge-options.ts";
import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { TUNNEL_KINDS } from "../../../engine/core/tunnel-kinds.ts";
import {
  type LinkSpec,
  linkAdd,
  linkDel,
  linkSetGroup,
  linkSetMaster,
  linkSetMtu,
  linkSetNetns,
  linkSetUp,
} from "../../../engine/ctl/link.ts";
import { linkSetBridge } from "../../../engine/ctl/link-bridge.ts";
import type { VxlanConfig } from "../../../engine/vxlan/vxlan-private.ts";
import type { IpFamily } from "../../../engine/wire/ip-address.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { ArgReader, deviceNamed } from "./args.ts";
import { parseXfrmLink } from "./ip-xfrm-args.ts";
import { isIfname, type LinkRequest, macOf, parseLinkRequest } from "./link-args.ts";
import { parseBridgeOptions } from "./link-bridge.ts";
import { parseGre } from "./link-gre.ts";
import { ipTunnelSettings, parseIpip } from "./link-iptnl.ts";
import { applyFlags } from "./link-set.ts";
import { parseVlan } from "./link-vlan.ts";
import { parseVxlan } from "./link-vxlan.ts";
import { VETH_USAGE } from "./usage.ts";

type TypeOptions = { -readonly [K in keyof (LinkSpec & { kind: "veth" })]?: unknown } & {
  -readonly [K in keyof VxlanConfig]?: VxlanConfig[K];
};

const DEFAULT_TX_QUEUE_LEN = 1000;

/** Link types that Linux has but that are not modelled. */
const UNMODELLED: ReadonlySet<string> = new Set(
  "amt bareudp batadv bond can dsa erspan geneve gtp hsr ifb ip6erspan ip6gre ip6gretap ip6tnl ipoib ipvlan ipvtap macsec macvtap netdevsim nlmon sit team vcan vrf vti vti6 vxcan wwan".split(
    " ",
  ),
);

/**
 * Creates a device from `[name] NAME [address MAC] [mtu N] [txqueuelen N] [up] [netns NS] type KIND ARGS`.
 */
export function addLink(argv: readonly string[], family: IpFamily | 0, context: ToolContext): void {
  const reader = new ArgReader(argv);
  const request = parseLinkRequest(reader, context);
  const { kind } = request;
  if (kind === "") throw new UsageError('Not enough information: "type" argument is required', 255);
  if (request.name !== null && request.name !== request.dev)
    throw new UsageError('both "name" and "dev" cannot be used when creating devices.', 255);
  if (request.dev !== null) (request.netns ?? context.ns).expectDevice(request.dev);
  const typeOptions: TypeOptions =
    kind === "vxlan" && family === 6 && context.ns.ipv6 !== null ? { family } : {};
  const bridgeOptions = kind === "bridge" ? parseBridgeOptions(BRIDGE_OPTIONS, reader, context.ns) : null;
  parseTypeOptions(request, reader, typeOptions, context);
  if (request.addrGenMode !== null) throw new SysError("EAFNOSUPPORT");
  const given = request.dev;
  if (given !== null && !isIfname(given))
    throw new SysError("EINVAL", "Error: Attribute failed policy validation.");
  // A tunnel's underlay stays in the namespace where it was created, so create it here and then move it.
  const movesAfterCreation = TUNNEL_KINDS.has(kind);
  const name = given ?? freeName(kind, request.netns ?? context.ns);
  const spec = { ...typeOptions, ...commonSpec(request), name, kind } as unknown as LinkSpec;
  const dev = linkAdd(movesAfterCreation ? context.ns : (request.netns ?? context.ns), spec);
  try {
    // In a LinkSpec, 0 means the default.
    if (request.mtu === 0) linkSetMtu(dev, 0);
    if (bridgeOptions !== null) linkSetBridge(dev, bridgeOptions);
    configureNewLink(dev, movesAfterCreation ? request.netns : null, request);
  } catch (error) {
    linkDel(dev);
    throw error;
  }
}

/**
 * Applies the settings that take effect after creation: group, namespace, flags and master
 * (rtnl_newlink_create).
 */
function configureNewLink(dev: NetDevice, moveTo: NetNs | null, request: LinkRequest): void {
  if (request.group !== null) linkSetGroup(dev, request.group);
  if (moveTo !== null) linkSetNetns(dev, moveTo);
  applyFlags(dev, request);
  if (request.up === true) linkSetUp(dev);
  if (request.master) linkSetMaster(dev, request.master);
}

function commonSpec(request: LinkRequest): Partial<LinkSpec> {
  return {
    ...(request.address === null ? {} : { address: macOf(request.address) }),
    ...(request.mtu === null ? {} : { mtu: request.mtu }),
    ...(request.txQueueLen === null ? {} : { txQueueLen: request.txQueueLen }),
    ...(request.index === 0 ? {} : { ifindex: request.index }),
  };
}

function parseTypeOptions(
  request: LinkRequest,
  reader: ArgReader,
  typeOptions: TypeOptions,
  context: ToolContext,
): void {
  const { kind } = request;
  const lower = request.link === null ? null : deviceNamed(context.ns, request.link);
  if (lower !== null && !["vlan", "macvlan", "xfrm"].includes(kind))
    throw new NotModelledError(`ip link add link, type ${kind}`);
  if (kind === "vxlan") Object.assign(typeOptions, parseVxlan("add", reader, context.ns));
  else if (kind === "macvlan") {
    parseMacvlan(reader);
    typeOptions.lower = lower ?? undefined;
  } else if (kind === "vlan") Object.assign(typeOptions, parseVlan(reader), { lower });
  else if (kind === "xfrm") Object.assign(typeOptions, parseXfrmLink(reader, context.ns, lower));
  else if (kind === "veth") parseVeth(request, reader, typeOptions, context);
  else if (kind === "ipip")
    Object.assign(typeOptions, ipTunnelSettings(null, parseIpip(reader, context), 255));
  else if (kind === "gre" || kind === "gretap")
    Object.assign(typeOptions, parseGre(kind, reader, null, context));
  else if (kind === "bridge" || kind === "dummy" || kind === "wireguard") {
    if (!reader.done)
      throw new UsageError(`Garbage instead of arguments "${reader.peek()} ...". Try "ip link help".`, 1);
  } else if (UNMODELLED.has(kind)) throw new NotModelledError(`ip link add type ${kind}`);
  else throw new SysError("EOPNOTSUPP", "Error: Unknown device type.");
}

/** Returns the first unused name of the form `KINDn` other than `taken` (dev_alloc_name). */
export function freeName(kind: string, ns: NetNs, taken = ""): string {
  let no = 0;
  while (ns.device(`${kind}${no}`) !== undefined || `${kind}${no}` === taken) no++;
  return `${kind}${no}`;
}

function parseMacvlan(reader: ArgReader): void {
  while (!reader.done) {
    const arg = reader.next();
    if (arg !== "mode" || reader.next() !== "bridge")
      throw new NotModelledError(`ip link add type macvlan ${arg}`);
  }
}

/** Parses `peer` and its arguments, which are general link options. */
function parseVeth(
  request: LinkRequest,
  reader: ArgReader,
  typeOptions: TypeOptions,
  context: ToolContext,
): void {
  if (!reader.done && reader.peek() !== "peer") throw new UsageError(VETH_USAGE, 1);
  const isImplied = reader.done;
  const peer = parseLinkRequest(reader.done ? reader : new ArgReader(reader.rest().slice(1)), context);
  // iproute2 looks up a lower device, although a veth ignores it.
  if (peer.link !== null) deviceNamed(context.ns, peer.link);
  if (peer.up !== null || peer.master !== undefined || peer.flags.size > 0)
    throw new NotModelledError("ip link add type veth peer: up, master, flags");
  const peerNs = peer.netns ?? context.ns;
  typeOptions.peerNs = peerNs;
  const peerName = peer.dev ?? freeName("veth", peerNs);
  typeOptions.peer = peerName;
  // The kernel creates the peer first, so it gets the lower number.
  const ns = request.netns ?? context.ns;
  request.dev ??= freeName("veth", ns, ns === peerNs ? peerName : "");
  if (peer.address !== null) typeOptions.peerAddress = macOf(peer.address);
  // Only without `peer` does the kernel use the device's attributes for both ends.
  const { mtu, txQueueLen, group } = isImplied ? request : peer;
  typeOptions.peerMtu = mtu ?? 0;
  typeOptions.peerTxQueueLen = txQueueLen ?? DEFAULT_TX_QUEUE_LEN;
  typeOptions.peerGroup = group ?? 0;
  if (peer.index !== 0) typeOptions.peerIfindex = peer.index;
}
