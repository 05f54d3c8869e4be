/**
 * Parses and formats the options of IP-in-IP tunnels for `ip link` (iproute2 6.1 ip/link_iptnl.c,
 * ip/tunnel.c).
 */
import { IP_TUNNEL_ANY, type IpTunnel, type IpTunnelParms } from "../../../engine/drivers/ip-tunnel.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { IPPROTO_IPIP } from "../../../engine/wire/ipv4.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { type ArgReader, deviceNamed, parseIp4Arg, parseNumberArg, parseTosArg } from "./args.ts";
import { type Field, field } from "./link-detail.ts";

export type IpTunnelChanges = { -readonly [K in keyof IpTunnelParms]?: IpTunnelParms[K] };

/** The first four bits of a multicast address. */
const MULTICAST_NIBBLE = 14;

/** Parses the arguments after `type ipip`. */
export function parseIpip(reader: ArgReader, context: ToolContext): IpTunnelChanges {
  const parms: IpTunnelChanges = {};
  while (!reader.done) {
    const arg = reader.next();
    if (arg === "mode") parms.protocol = parseMode(reader.next());
    else if (!parseIpTunnelOption(arg, reader, parms, context))
      throw new NotModelledError(`type ipip ${arg}`);
  }
  return parms;
}

function parseMode(mode: string): number {
  if (["ipv4/ipv4", "ipip", "ipip4", "ip4ip4"].includes(mode)) return IPPROTO_IPIP;
  if (mode === "any/ipv4" || mode === "any") return 0;
  throw new NotModelledError(`type ipip mode ${mode}`);
}

/** Parses one option that `ip link` and `ip tunnel` share. Returns false if it is unknown. */
export function parseIpTunnelOption(
  arg: string,
  reader: ArgReader,
  parms: IpTunnelChanges,
  context: ToolContext,
): boolean {
  if (arg === "remote" || arg === "local") parms[arg] = parseEndpoint(reader.next(), arg);
  else if (arg === "dev") parms.link = deviceNamed(context.ns, reader.next()).ifindex;
  else if (["ttl", "hoplimit", "hlim"].includes(arg)) parms.ttl = parseByte(reader.next(), "TTL", 0);
  else if (["tos", "tclass", "tc", "dsfield"].includes(arg)) parms.tos = parseByte(reader.next(), "TOS", 1);
  else if (arg === "pmtudisc") parms.pmtudisc = true;
  else if (arg === "nopmtudisc") parms.pmtudisc = false;
  else return false;
  return true;
}

function parseEndpoint(text: string, arg: string): number {
  const addr = text === "any" ? 0 : parseIp4Arg(text);
  if (addr >>> 28 === MULTICAST_NIBBLE)
    throw new NotModelledError(`multicast tunnel endpoint (${arg} ${text})`);
  return addr;
}

function parseByte(text: string, what: string, inherit: number): number {
  if (text === "inherit") return inherit;
  const message = `invalid ${what}\n`;
  return what === "TOS" ? parseTosArg(text, message) : parseNumberArg(text, message, 255);
}

/** Applies changes to the old or default settings. A fixed TTL requires path MTU discovery. */
export function ipTunnelSettings(
  old: IpTunnelParms | null,
  changes: IpTunnelChanges,
  status: number,
): IpTunnelParms {
  const parms = { ...(old ?? { ...IP_TUNNEL_ANY, pmtudisc: true }), ...changes };
  if (parms.ttl !== 0 && !parms.pmtudisc)
    throw new UsageError("ttl != 0 and nopmtudisc are incompatible", status);
  return parms;
}

/** Returns the name of the device that the tunnel is bound to, or `ifN` if that is in another namespace. */
export function ipTunnelLower({ dev, net, parms }: IpTunnel): string {
  const lower = dev.ns === net ? net.deviceByIndex(parms.link) : undefined;
  return lower === undefined ? `if${parms.link}` : lower.name;
}

/** Returns the outer header fields that all tunnel types show. */
export function outerHeaderFields(tunnel: IpTunnel): Field[] {
  const { parms } = tunnel;
  const fields = [field("remote", endpointText(parms.remote)), field("local", endpointText(parms.local))];
  if (parms.link !== 0) fields.push({ text: "dev", json: "link", value: ipTunnelLower(tunnel) });
  fields.push({ text: "ttl", json: "ttl", value: parms.ttl, show: orInherit(parms.ttl, 0) });
  if (parms.tos !== 0) {
    const tos = `0x${parms.tos.toString(16)}`;
    fields.push({ text: "tos", json: "tos", value: tos, show: parms.tos === 1 ? "inherit" : tos });
  }
  return fields;
}

export function ipTunnelFields(tunnel: IpTunnel): Field[] {
  const { pmtudisc, protocol } = tunnel.parms;
  const proto = protocol === 0 ? "any" : "ipip";
  return [
    { text: proto, json: "proto", value: proto, show: "" },
    ...outerHeaderFields(tunnel),
    { text: pmtudisc ? "pmtudisc" : "nopmtudisc", json: "pmtudisc", value: pmtudisc, show: "" },
  ];
}

export function endpointText(addr: number): string {
  return addr === 0 ? "any" : formatIp4(addr);
}

export function orInherit(value: number, inherit: number): string {
  return value === inherit ? "inherit" : String(value);
}
