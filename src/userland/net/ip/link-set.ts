/** `ip link set` (iproute2 6.1 ip/iplink.c). */

import { BRIDGE_OPTIONS } from "../../../engine/bridge/bridge-options.ts";
import { PORT_OPTIONS } from "../../../engine/bridge/port-options.ts";
import { IFF_ALLMULTI, IFF_PROMISC, type NetDevice } from "../../../engine/core/net-device.ts";
import {
  linkSetAddress,
  linkSetAddrGenMode,
  linkSetAlias,
  linkSetAllmulti,
  linkSetCarrier,
  linkSetDown,
  linkSetFlag,
  linkSetGroup,
  linkSetIpTunnel,
  linkSetMaster,
  linkSetMtu,
  linkSetName,
  linkSetNetns,
  linkSetPromisc,
  linkSetTxQueueLen,
  linkSetUp,
  linkSetVxlan,
} from "../../../engine/ctl/link.ts";
import { linkSetBridge, linkSetBrport } from "../../../engine/ctl/link-bridge.ts";
import { type IpTunnelParms, ipTunnelOf } from "../../../engine/drivers/ip-tunnel.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { ArgReader, deviceNamed } from "./args.ts";
import { type LinkRequest, macOf, parseLinkRequest } from "./link-args.ts";
import { parseBridgeOptions } from "./link-bridge.ts";
import { parseGre } from "./link-gre.ts";
import { ipTunnelSettings, parseIpip } from "./link-iptnl.ts";
import { parseVxlan } from "./link-vxlan.ts";

/**
 * Runs `ip link set [dev] NAME OPTIONS`. The name may appear anywhere. `group N` without a name selects every
 * device in that group.
 */
export function linkSet(argv: readonly string[], context: ToolContext): void {
  const reader = new ArgReader(argv);
  const request = parseLinkRequest(reader, context);
  if (request.dev === null && request.group !== null) {
    const members = context.ns.devices().filter(({ group }) => group === request.group);
    for (const dev of members) apply(dev, { ...request, group: null });
    return;
  }
  if (request.dev === null) throw new UsageError('Not enough information: "dev" argument is required.', 255);
  const applyTypeOptions =
    reader.done && request.kind !== "vxlan" ? null : parseTypeOptions(request.kind, reader, context);
  const dev = deviceNamed(context.ns, request.dev);
  checkAddress(dev, request);
  applyTypeOptions?.(dev);
  apply(dev, request);
}

/** Checks the length of a new link-layer address. Layer 3 tunnels have four bytes (nl_get_ll_addr_len). */
function checkAddress(dev: NetDevice, { address }: LinkRequest): void {
  const length = dev.hardHeaderLen === 0 ? 4 : 6;
  if (address !== null && address.length !== length)
    throw new UsageError(`Invalid address length ${address.length} - must be ${length} bytes`, 1);
}

/** Applies the changes in the kernel's order (do_setlink). */
function apply(dev: NetDevice, request: LinkRequest): void {
  if (request.netns !== null) linkSetNetns(dev, request.netns, request.name ?? dev.name);
  if (request.address !== null) {
    const { hi, lo } = macOf(request.address);
    linkSetAddress(dev, hi, lo);
  }
  if (request.mtu !== null) linkSetMtu(dev, request.mtu);
  if (request.group !== null) linkSetGroup(dev, request.group);
  if (request.name !== null && request.name !== dev.name) linkSetName(dev, request.name);
  if (request.alias !== null) linkSetAlias(dev, request.alias);
  applyFlags(dev, request);
  if (request.up !== null) (request.up ? linkSetUp : linkSetDown)(dev);
  if (request.master !== undefined) linkSetMaster(dev, request.master);
  if (request.carrier !== null) linkSetCarrier(dev, request.carrier);
  if (request.txQueueLen !== null) linkSetTxQueueLen(dev, request.txQueueLen);
  if (request.addrGenMode !== null) linkSetAddrGenMode(dev, request.addrGenMode);
}

/** Returns a tunnel's current settings, which the changes then override. */
function oldParms(dev: NetDevice, kind: string): IpTunnelParms {
  const tunnel = ipTunnelOf(dev);
  if (tunnel === null || (kind === "ipip" && dev.ops.kind !== kind))
    throw new UsageError("Failed to get existing tunnel info.", 1);
  return tunnel.parms;
}

function parseTypeOptions(kind: string, reader: ArgReader, context: ToolContext): (dev: NetDevice) => void {
  if (kind === "bridge_slave") {
    const values = parseBridgeOptions(PORT_OPTIONS, reader, context.ns);
    return (dev) => linkSetBrport(dev, values, true);
  }
  if (kind === "vxlan") {
    const changes = parseVxlan("set", reader, context.ns);
    return (dev) => linkSetVxlan(dev, changes);
  }
  if (kind === "ipip") {
    const parms = parseIpip(reader, context);
    return (dev) => linkSetIpTunnel(dev, kind, ipTunnelSettings(oldParms(dev, kind), parms, 255));
  }
  if (kind === "gre" || kind === "gretap")
    return (dev) => linkSetIpTunnel(dev, kind, parseGre(kind, reader, oldParms(dev, kind), context));
  if (kind !== "bridge") throw new NotModelledError(`ip link set type ${kind}`);
  const values = parseBridgeOptions(BRIDGE_OPTIONS, reader, context.ns);
  return (dev) => linkSetBridge(dev, values);
}

export function applyFlags(dev: NetDevice, request: LinkRequest): void {
  for (const [flag, on] of request.flags) {
    if (flag === IFF_PROMISC) linkSetPromisc(dev, on);
    else if (flag === IFF_ALLMULTI) linkSetAllmulti(dev, on);
    else linkSetFlag(dev, flag, on);
  }
}
