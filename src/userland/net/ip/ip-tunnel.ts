/**
 * `ip tunnel`: add, change, del and show for ipip and gre tunnels (iproute2 6.1 ip/iptunnel.c, ip/tunnel.c).
 */
import { linkAddTunnel, linkDel, linkSetIpTunnel } from "../../../engine/ctl/link.ts";
import { devLoad, moduleLoad } from "../../../engine/ctl/module.ts";
import {
  IP_TUNNEL_ANY,
  type IpTunnel,
  ipTunnelFind,
  ipTunnelNetOf,
  ipTunnelOf,
  isFallbackTunnel,
} from "../../../engine/drivers/ip-tunnel.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { GRE_KEY } from "../../../engine/wire/gre.ts";
import { IPPROTO_GRE, IPPROTO_IPIP } from "../../../engine/wire/ipv4.ts";
import { NotModelledError, SysError, UsageError, withSysError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { ArgReader, garbage, isCommand } from "./args.ts";
import type { IpOptions } from "./ip-options.ts";
import { freeName } from "./link-add.ts";
import { toJson } from "./link-format.ts";
import { greFlagDescriptions, greKeys, parseGreField } from "./link-gre.ts";
import {
  endpointText,
  type IpTunnelChanges,
  ipTunnelLower,
  ipTunnelSettings,
  orInherit,
  parseIpTunnelOption,
} from "./link-iptnl.ts";

/** Runs `ip tunnel` with the arguments that follow the object name. */
export function ipTunnel(argv: readonly string[], options: IpOptions, context: ToolContext): string {
  const [command = "show", ...rest] = argv;
  if (isCommand(command, "add")) addTunnel(rest, context);
  else if (isCommand(command, "change")) changeTunnel(rest, context);
  else if (isCommand(command, "delete")) deleteTunnel(rest, context);
  else if (isCommand(command, "show", "lst", "list")) return showTunnels(rest, options, context);
  else if (["prl", "6rd", "help"].includes(command)) throw new NotModelledError(`ip tunnel ${command}`);
  else throw new UsageError(`Command "${command}" is unknown, try "ip tunnel help".`, 255);
  return "";
}

type TunnelKind = "ipip" | "gre";

interface TunnelSpec {
  readonly name: string;
  /** The tunnel type, or "" if neither the mode nor the name determines it. */
  readonly kind: TunnelKind | "";
  readonly parms: IpTunnelChanges;
}

const MODES: Readonly<Record<string, TunnelKind>> = {
  ipip: "ipip",
  "ip/ip": "ipip",
  gre: "gre",
  "gre/ip": "gre",
};
const PROTOCOLS: Readonly<Record<TunnelKind, number>> = { ipip: IPPROTO_IPIP, gre: IPPROTO_GRE };

/** The fallback device of each type, which receives packets that match no other tunnel. */
const FALLBACKS: Readonly<Record<TunnelKind, string>> = { ipip: "tunl0", gre: "gre0" };
const MODULES: Readonly<Record<TunnelKind, string>> = { ipip: "ipip", gre: "ip_gre" };

/**
 * Parses a tunnel specification. Endpoints, TTL and similar options have the syntax of `ip link`. `old` is
 * the tunnel being changed. Without it or a mode, the name prefix determines the type.
 */
function parseTunnel(argv: readonly string[], context: ToolContext, old: IpTunnel | null = null): TunnelSpec {
  const reader = new ArgReader(argv);
  const parms: IpTunnelChanges = { ...old?.parms };
  let name = "";
  let kind: TunnelSpec["kind"] = old === null ? "" : (old.dev.ops.kind as TunnelKind);
  while (!reader.done) {
    const arg = reader.next();
    if (arg === "mode") kind = parseMode(reader.next(), kind);
    else if (arg === "external") throw new NotModelledError("ip tunnel external");
    else if (!parseTunnelOption(arg, reader, parms, context)) {
      if (name !== "" && arg !== "name") throw garbage("name", arg);
      name = arg === "name" ? reader.next() : arg;
    }
  }
  if (kind === "") kind = (["ipip", "gre"] as const).find((start) => name.startsWith(start)) ?? "";
  if (kind !== "") parms.protocol = old?.parms.protocol ?? PROTOCOLS[kind];
  if (kind !== "gre") clearGreFlags(parms);
  return { name, kind, parms };
}

function parseMode(mode: string, before: TunnelSpec["kind"]): TunnelKind {
  const kind = MODES[mode];
  if (kind === undefined) throw new NotModelledError(`ip tunnel mode ${mode}`);
  if (before !== "" && before !== kind)
    throw new UsageError("You managed to ask for more than one tunnel mode.", 255);
  return kind;
}

/**
 * Parses one tunnel option. Unlike `ip link`, `ip tunnel` has no `no...` options to clear GRE header fields.
 */
function parseTunnelOption(
  arg: string,
  reader: ArgReader,
  parms: IpTunnelChanges,
  context: ToolContext,
): boolean {
  return (
    (!arg.startsWith("no") && parseGreField(arg, reader, parms)) ||
    parseIpTunnelOption(arg, reader, parms, context)
  );
}

/** Clears the GRE flags of a non-GRE tunnel. A key is an error; the other flags are ignored. */
function clearGreFlags(parms: IpTunnelChanges): void {
  if ((((parms.iFlags ?? 0) | (parms.oFlags ?? 0)) & GRE_KEY) !== 0)
    throw new UsageError("Keys are not allowed with ipip and sit tunnels", 1);
  parms.iFlags = 0;
  parms.oFlags = 0;
}

function addTunnel(argv: readonly string[], context: ToolContext): void {
  const { name, kind, parms } = parseTunnel(argv, context);
  const settings = ipTunnelSettings(null, parms, 1);
  if (kind === "") throw new UsageError("cannot determine tunnel mode (ipip, gre, vti or sit)", 1);
  moduleLoad(context.ns.kernel, MODULES[kind]);
  withTunnelErrors("add", FALLBACKS[kind], () => {
    linkAddTunnel(context.ns, { ...settings, kind, name: name || freeName(kind, context.ns) });
  });
}

function tunnelNamed(name: string, { ns }: ToolContext): IpTunnel {
  const dev = devLoad(ns, name);
  const tunnel = dev === undefined ? null : ipTunnelOf(dev);
  if (tunnel === null) throw new SysError("ENODEV", name);
  if (tunnel.isTap) throw new SysError("EOPNOTSUPP", name);
  return tunnel;
}

/** Finds a tunnel by its endpoints. Like the ioctl, it returns the fallback device if none matches. */
function tunnelByEndpoints(kind: TunnelKind, parms: IpTunnelChanges, { ns }: ToolContext): IpTunnel {
  moduleLoad(ns.kernel, MODULES[kind]);
  const net = ipTunnelNetOf(ns, kind);
  return ipTunnelFind(net, { ...IP_TUNNEL_ANY, ...parms }) ?? net.fallback!;
}

function changeTunnel(argv: readonly string[], context: ToolContext): void {
  // Existing settings are kept only if the name comes first. Otherwise the arguments specify the whole
  // tunnel.
  const [first = ""] = argv;
  const name = first === "name" ? (argv[1] ?? "") : first;
  const isFirst = !parseTunnelOption(name, new ArgReader(argv.slice(1)), {}, context) && name !== "mode";
  const old = isFirst ? withTunnelErrors("get", name, () => tunnelNamed(name, context)) : null;
  const line = parseTunnel(argv, context, old);
  const settings = ipTunnelSettings(old?.parms ?? null, line.parms, 1);
  withTunnelErrors("add", line.name, () =>
    linkSetIpTunnel(tunnelNamed(line.name, context).dev, line.kind, settings),
  );
}

function deleteTunnel(argv: readonly string[], context: ToolContext): void {
  const { name, kind, parms } = parseTunnel(argv, context);
  const byEndpoints = name === "" && kind !== "";
  withTunnelErrors("delete", byEndpoints ? FALLBACKS[kind] : name, () => {
    const { dev } = byEndpoints ? tunnelByEndpoints(kind, parms, context) : tunnelNamed(name, context);
    if (isFallbackTunnel(dev)) throw new SysError("EPERM", name);
    linkDel(dev);
  });
}

/** Runs a tunnel request and converts a kernel error to the message that `ip` prints. */
function withTunnelErrors<T>(verb: string, name: string, run: () => T): T {
  return withSysError(run, (reason) => new UsageError(`${verb} tunnel "${name}" failed: ${reason}`, 1));
}

/**
 * Lists tunnels. If the type is known, looks up one tunnel by name or endpoints and prints it without
 * counters. Otherwise filters all tunnels.
 */
function showTunnels(argv: readonly string[], options: IpOptions, context: ToolContext): string {
  const { name, kind, parms } = parseTunnel(argv, context);
  if (kind !== "") {
    const find = () => (name === "" ? tunnelByEndpoints(kind, parms, context) : tunnelNamed(name, context));
    return tunnelsText([withTunnelErrors("get", name || FALLBACKS[kind], find)], {
      ...options,
      stats: false,
    });
  }
  const wanted = ({ dev, parms: { local, remote } }: IpTunnel): boolean =>
    (name === "" || dev.name === name) &&
    (!parms.local || parms.local === local) &&
    (!parms.remote || parms.remote === remote);
  const all = context.ns.devices().map(ipTunnelOf);
  const tunnels = all.filter((tunnel): tunnel is IpTunnel => tunnel !== null && !tunnel.isTap);
  return tunnelsText(tunnels.filter(wanted), options);
}

function tunnelsText(tunnels: readonly IpTunnel[], options: IpOptions): string {
  if (options.json) return `[${tunnels.map((tunnel) => `${toJson(tunnelJson(tunnel))}\n`).join(",")}]\n`;
  return tunnels.map((tunnel) => tunnelText(tunnel, options)).join("");
}

function tunnelText(tunnel: IpTunnel, options: IpOptions): string {
  const { dev, parms } = tunnel;
  let text = `${dev.name}: ${modeText(tunnel)} remote ${endpointText(parms.remote)} local ${endpointText(parms.local)}`;
  if (parms.link !== 0) text += ` dev ${ipTunnelLower(tunnel)}`;
  text += ` ttl ${orInherit(parms.ttl, 0)}`;
  if (parms.tos !== 0) text += ` tos ${parms.tos === 1 ? "inherit" : `0x${parms.tos.toString(16)}`}`;
  if (!parms.pmtudisc) text += " nopmtudisc";
  for (const [key, value] of greKeys(parms)) text += ` ${key} ${value}`;
  for (const description of greFlagDescriptions(parms, "text")) text += `\n  ${description}`;
  return `${text}\n${options.stats ? statsText(tunnel) : ""}`;
}

function modeText({ parms }: IpTunnel): string {
  if (parms.protocol === IPPROTO_GRE) return "gre/ip";
  return parms.protocol === 0 ? "any/ip" : "ip/ip";
}

const RX_WIDTHS = [10, 12, 6, 8, 8, 8];
const TX_WIDTHS = [10, 12, 6, 8, 8, 6];

/**
 * Formats the counters. DeadLoop and NoRoute are the device's collision and carrier error counters
 * (tnl_print_stats).
 */
function statsText({
  dev,
  rxErrors,
  rxFrameErrors,
  txErrors,
  collisions,
  txCarrierErrors,
}: IpTunnel): string {
  const line = (widths: readonly number[], ...values: number[]) =>
    `    ${values.map((value, i) => String(value).padEnd(widths[i])).join(" ")}\n`;
  return [
    "RX: Packets    Bytes        Errors CsumErrs OutOfSeq Mcasts\n",
    line(RX_WIDTHS, dev.rxPackets, dev.rxBytes, rxErrors, 0, rxFrameErrors, dev.rxMulticast),
    "TX: Packets    Bytes        Errors DeadLoop NoRoute  NoBufs\n",
    line(TX_WIDTHS, dev.txPackets, dev.txBytes, txErrors, collisions, txCarrierErrors, dev.txDropped),
  ].join("");
}

function tunnelJson(tunnel: IpTunnel): Record<string, unknown> {
  const { dev, parms } = tunnel;
  const out: Record<string, unknown> = {
    ifname: dev.name,
    mode: modeText(tunnel),
    remote: formatIp4(parms.remote),
    local: formatIp4(parms.local),
  };
  if (parms.link !== 0) out.dev = ipTunnelLower(tunnel);
  if (parms.ttl !== 0) out.ttl = parms.ttl;
  if (parms.tos > 1) out.tos = `0x${parms.tos.toString(16)}`;
  if (!parms.pmtudisc) out.nopmtudisc = null;
  Object.assign(out, Object.fromEntries(greKeys(parms)));
  const flags = greFlagDescriptions(parms, "json");
  if (flags.length > 0) out.flags = flags;
  return out;
}
