/** ifconfig, route, arp and netstat of busybox 1.35: the same data as net-tools, in busybox's layout. */

import { IFF_BROADCAST, IFF_LOOPBACK, type NetDevice } from "../../../engine/core/net-device.ts";
import { addresses6Of, addressesOf } from "../../../engine/ctl/address.ts";
import { formatIp4, formatMac, parseIp4, prefixToMask } from "../../../engine/wire/address.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { NotModelledError, strerror, UsageError, withError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import type { Tool, ToolContext } from "../../command/tool.ts";
import { statsJson } from "../ip/link-stats.ts";
import { type ArpArgs, arpEntries, changeArp, isComplete, isPermanent, parseArp } from "../net-tools/arp.ts";
import { ifconfig } from "../net-tools/ifconfig.ts";
import { bytesText, flagNames, type Interface, interfacesOf, scope6Of } from "../net-tools/interfaces.ts";
import { addressTexts } from "../net-tools/names.ts";
import { socketTable } from "../net-tools/netstat.ts";
import { changeRoute, parseRouteArgs, type RouteArgs } from "../net-tools/route.ts";
import { routeTable } from "../net-tools/route-table.ts";
import { formatUsage } from "../usage.ts";

const BANNER = "BusyBox v1.35.0 (Debian 1:1.35.0-4+deb12u1+b1) multi-call binary.\n\n";

function hardwareText(dev: NetDevice): string {
  if (dev.hardHeaderLen === 0) throw new NotModelledError("busybox ifconfig output for a tunnel");
  if ((dev.flags & IFF_LOOPBACK) !== 0) return "Local Loopback  ";
  return `Ethernet  HWaddr ${formatMac(dev.addrHi, dev.addrLo).toUpperCase()}  `;
}

function interfaceText({ name, dev, isAlias }: Interface): string {
  const lines = [`${name.padEnd(9)} Link encap:${hardwareText(dev)}`];
  const address = dev.in4 === null ? undefined : addressesOf(dev).find(({ label }) => label === name);
  if (address !== undefined) {
    const broadcast = (dev.flags & IFF_BROADCAST) === 0 ? "" : `  Bcast:${formatIp4(address.broadcast)}`;
    const mask = formatIp4(prefixToMask(address.prefixLen));
    lines.push(`          inet addr:${formatIp4(address.local)}${broadcast}  Mask:${mask}`);
  }
  for (const ifa of isAlias ? [] : addresses6Of(dev))
    lines.push(`          inet6 addr: ${formatIp(ifa.local)}/${ifa.prefixLen} Scope:${scope6Of(ifa).name}`);
  const names = flagNames(dev);
  lines.push(`          ${names.length === 0 ? "[NO FLAGS]" : names.join(" ")}  MTU:${dev.mtu}  Metric:1`);
  if (!isAlias) lines.push(...countLines(dev));
  return `${lines.join("\n")}\n\n`;
}

function countLines(dev: NetDevice): string[] {
  const { rx, tx } = statsJson(dev);
  const bytes = (direction: string, count: number): string => `${direction} bytes:${bytesText(count)}`;
  return [
    `          RX packets:${rx.packets} errors:${rx.errors} dropped:${rx.dropped} overruns:0 frame:0`,
    `          TX packets:${tx.packets} errors:${tx.errors} dropped:${tx.dropped} overruns:0 carrier:${tx.carrier_errors}`,
    `          collisions:${tx.collisions} txqueuelen:${dev.txQueueLen} `,
    `          ${bytes("RX", rx.bytes)}  ${bytes("TX", tx.bytes)}`,
  ];
}

export const busyboxIfconfig: Tool<readonly string[]> = {
  name: "ifconfig",
  parse: (argv) => argv,
  run(argv, context) {
    const operands = argv.filter((arg) => arg !== "-a");
    if (operands.length > 1) return ifconfig.run(argv, context);
    const all = operands.length < argv.length || operands.length === 1;
    const shown = interfacesOf(context.ns, all).filter(
      ({ name }) => operands.length === 0 || name === operands[0],
    );
    if (operands.length === 1 && shown.length === 0)
      throw new UsageError(
        `ifconfig: ${operands[0]}: error fetching interface information: Device not found`,
        1,
      );
    return shown.map(interfaceText).join("");
  },
  failure: ({ code }) => ({ stdout: "", stderr: `ifconfig: SIOCSIFADDR: ${strerror(code)}\n`, status: 1 }),
};

/** Reports usage errors as not modelled, because busybox words them differently from net-tools. */
function orNotModelled<T>(what: string, action: () => T): T {
  const errorOf = () => new NotModelledError(`the error of busybox ${what} for these arguments`);
  return withError(UsageError, action, errorOf);
}

export const busyboxRoute: Tool<RouteArgs> = {
  name: "route",
  parse: (argv) => orNotModelled("route", () => parseRouteArgs(argv)),
  *run(args, context) {
    if (args.kind === "show") return yield* routeTable(args.numeric, args.extended, context, true);
    const { kind, operands: words } = args;
    orNotModelled("route", () => changeRoute(kind, words, context));
    return "";
  },
  failure(error, args) {
    if (args === null) return null;
    const call = args.kind === "del" ? "SIOCDELRT" : "SIOCADDRT";
    return { stdout: "", stderr: `route: ${call}: ${strerror(error.code)}\n`, status: 1 };
  },
};

export const busyboxArp: Tool<ArpArgs> = {
  name: "arp",
  parse: (argv) => orNotModelled("arp", () => parseArp(argv)),
  *run(args, context) {
    if (args.verb !== "show") return orNotModelled("arp", () => changeArp(args, context));
    const all = arpEntries(context.ns);
    const [host] = args.operands;
    const shown = all.filter(
      (n) =>
        (host === undefined || n.ip === parseIp4(host)) && (args.device === "" || n.dev.name === args.device),
    );
    if (shown.length === 0 && (host !== undefined || args.device !== ""))
      return `No match found in ${all.length} entries\n`;
    const addrs = shown.map(({ ip }) => ip);
    const names = yield* addressTexts(addrs, args.numeric, context.process);
    const lines = shown.map((n) => {
      const number = formatIp4(n.ip);
      const name = names.get(n.ip)!;
      const hardware = isComplete(n) ? `${formatMac(n.haHi, n.haLo)} [ether]` : "<incomplete>";
      return `${name === number ? "?" : name} (${number}) at ${hardware} ${isPermanent(n) ? "PERM" : ""} on ${n.dev.name}\n`;
    });
    return lines.join("");
  },
};

const NETSTAT_USAGE =
  BANNER + formatUsage("netstat [OPTIONS]", { Options: ["-a", "-l", "-n", "-r", "-t", "-u"] });

function netstatLetters(argv: readonly string[]): ReadonlySet<string> {
  const { options } = readOptions("busybox netstat", argv, { letters: "ralntu", usage: NETSTAT_USAGE });
  const letters = new Set(options.map(({ option }) => option));
  if (letters.has("r")) return letters;
  if (!letters.has("t") && !letters.has("u")) throw new NotModelledError("busybox netstat without -t or -u");
  if (!letters.has("n")) throw new NotModelledError("port names in busybox netstat; use -n");
  return letters;
}

export const busyboxNetstat: Tool<ReadonlySet<string>> = {
  name: "netstat",
  parse: netstatLetters,
  *run(letters, context: ToolContext) {
    if (letters.has("r")) return yield* routeTable(letters.has("n"), true, context, true);
    return socketTable(letters, context, true);
  },
};
