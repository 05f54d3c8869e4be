/**
 * `route` (net-tools 2.10 lib/inet_sr.c): lists the main table, and adds or deletes routes like the ioctls in
 * fib_frontend.c.
 */

import { RTN_UNREACHABLE } from "../../../engine/core/dst.ts";
import { addressesOf } from "../../../engine/ctl/address.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import { type RouteSpec, routeAdd, routeDel } from "../../../engine/ctl/route.ts";
import { formatIp4, parseIp4, prefixToMask } from "../../../engine/wire/address.ts";
import { NotModelledError, SysError, strerror, UsageError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import type { Tool, ToolContext } from "../../command/tool.ts";
import { formatUsage } from "../usage.ts";
import { littleEndianHex, routeTable } from "./route-table.ts";

const USAGE = formatUsage("route add|del [-net|-host] TARGET [OPTION]...", {
  Options: ["netmask MASK", "gw ADDRESS", "metric N", "dev DEV", "reject"],
});
const USAGE_ERROR = 3;
const FAILED = 7;

export type RouteArgs =
  | { readonly kind: "show"; readonly numeric: boolean; readonly extended: boolean }
  | { readonly kind: "add" | "del"; readonly operands: readonly string[] };

/** Parses the command line. BusyBox `route` uses this parser too. */
export function parseRouteArgs(argv: readonly string[]): RouteArgs {
  const at = argv.findIndex((arg) => arg === "add" || arg === "del" || arg === "flush");
  if (at >= 0) {
    if (argv[at] === "flush") throw new NotModelledError("route flush");
    const options = argv.slice(0, at).filter((arg) => !["-n", "-v", "-4"].includes(arg));
    if (options.length > 0) throw new NotModelledError(`route ${options.join(" ")}`);
    if (argv.length === at + 1) throw new UsageError(USAGE, USAGE_ERROR);
    return { kind: argv[at] as "add" | "del", operands: argv.slice(at + 1) };
  }
  // The real route exits with status 0 after an invalid option.
  const longs = { numeric: "n", extend: "e", verbose: "v", fib: "F" };
  const { options, operands } = readOptions("route", argv, { letters: "nevFN4", longs, status: 0 });
  const letters = options.map(({ option }) => option);
  if (letters.includes("N")) throw new NotModelledError("route -N");
  const extended = letters.filter((letter) => letter === "e").length;
  if (extended > 1) throw new NotModelledError("route -ee");
  if (operands.length > 0) throw new NotModelledError(`route ${operands.join(" ")}`);
  return { kind: "show", numeric: letters.includes("n"), extended: extended === 1 };
}

function failUsage(text: string): never {
  throw new UsageError(`route: ${text}\n${USAGE}`, USAGE_ERROR);
}

function parseHost(text: string): number {
  const addr = parseIp4(text);
  if (addr === null) throw new UsageError(`${text}: Host name lookup failure`, 1);
  return addr;
}

interface Target {
  readonly isNet: boolean;
  readonly addr: number;
  /** The prefix length, or null if none was given. */
  prefixLen: number | null;
}

function parseTarget(operands: string[]): Target {
  let kind = "";
  if (operands[0] === "-net" || operands[0] === "-host") kind = operands.shift()!;
  const text = operands.shift();
  if (text === undefined) throw new UsageError(USAGE, USAGE_ERROR);
  if (text === "default") return { isNet: true, addr: 0, prefixLen: 0 };
  const [host, length] = text.split("/");
  return {
    isNet: kind === "-net",
    addr: parseHost(host),
    prefixLen: length === undefined ? null : Number(length),
  };
}

function parseSpec(given: readonly string[], { ns }: ToolContext): RouteSpec {
  const operands = [...given];
  const target = parseTarget(operands);
  const spec: { -readonly [K in keyof RouteSpec]: RouteSpec[K] } = { dst: target.addr, dstLen: 32 };
  const value = (): string => operands.shift() ?? failWithUsageText();
  while (operands.length > 0) {
    const arg = operands.shift()!;
    if (arg === "gw" || arg === "gateway") spec.gateway = parseHost(value());
    else if (arg === "netmask" || arg === "mask") target.prefixLen = maskLength(value());
    else if (arg === "metric") spec.metric = Number(value());
    else if (arg === "reject") spec.type = RTN_UNREACHABLE;
    else if (["mss", "window", "irtt", "mod", "dyn", "reinstate"].includes(arg))
      throw new NotModelledError(`route ${arg}`);
    else {
      const name = arg === "dev" || arg === "device" ? value() : arg;
      // An alias selects its device and makes its address the preferred source (rtentry_to_fib_config).
      const dev = devLoad(ns, name.split(":")[0]) ?? noSuchDevice();
      const labelled = name.includes(":") ? addressesOf(dev).find(({ label }) => label === name) : undefined;
      if (name.includes(":") && labelled === undefined) noSuchDevice();
      spec.dev = dev;
      if (labelled !== undefined) spec.prefSrc = labelled.local;
    }
  }
  const { isNet, prefixLen } = target;
  if (!isNet && prefixLen !== null && prefixLen !== 32)
    failUsage(
      `netmask ${littleEndianHex(prefixToMask(prefixLen)).toLowerCase()} doesn't make sense with host route`,
    );
  // Without a netmask, `route` sends one that does not fit the address, and the kernel rejects it.
  if (isNet && prefixLen === null) throw new SysError("EINVAL");
  spec.dstLen = prefixLen ?? 32;
  if (spec.dstLen > 32 || (spec.dst & ~prefixToMask(spec.dstLen)) !== 0)
    failUsage("netmask doesn't match route address");
  return spec;
}

function failWithUsageText(): never {
  throw new UsageError(USAGE, USAGE_ERROR);
}

function noSuchDevice(): never {
  throw new SysError("ENODEV");
}

function maskLength(text: string): number {
  const mask = parseHost(text);
  const length = Math.clz32(~mask);
  if (prefixToMask(length) !== mask) failUsage(`bogus netmask ${formatIp4(mask)}`);
  return length;
}

/** Adds or deletes a route. */
export function changeRoute(kind: "add" | "del", operands: readonly string[], context: ToolContext): void {
  const spec = parseSpec(operands, context);
  if (kind === "del") routeDel(context.ns, spec);
  else {
    if (spec.dev === undefined && spec.gateway === undefined && spec.type === undefined) noSuchDevice();
    routeAdd(context.ns, spec, "prepend");
  }
}

export const route: Tool<RouteArgs, string> = {
  name: "route",
  parse: parseRouteArgs,
  run(args, context) {
    if (args.kind === "show") return routeTable(args.numeric, args.extended, context);
    changeRoute(args.kind, args.operands, context);
    return "";
  },
  failure(error, args) {
    if (args === null) return null;
    const call = args.kind === "del" ? "SIOCDELRT" : "SIOCADDRT";
    return { stdout: "", stderr: `${call}: ${strerror(error.code)}\n`, status: FAILED };
  },
};
