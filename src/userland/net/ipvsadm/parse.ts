/** Converts a command line of `ipvsadm` 1.31 to a request. */

import type {
  DestSpec,
  Forward,
  SchedulerName,
  ServiceKey,
  ServiceOptions,
} from "../../../engine/ctl/ipvs.ts";
import {
  defaultServiceOptions,
  fwmarkService,
  SCHEDULERS,
  UNMODELLED_SCHEDULERS,
} from "../../../engine/ctl/ipvs.ts";
import { inetAton } from "../../../engine/libxtables/values.ts";
import { isIp6 } from "../../../engine/wire/ip-address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { type DaemonArgs, parseDaemon } from "./daemon.ts";
import { type HostNames, NO_NAMES, parseEndpoint } from "./names.ts";
import { type CommandLine, scan, usage, wholeNumber } from "./options.ts";

/** The long names of the options of a listing. */
export type ListFormat = Pick<ReadonlySet<string>, "has">;

export type IpvsadmArgs =
  | { readonly kind: "list"; readonly format: ListFormat; readonly key: ServiceKey | null }
  | { readonly kind: "save"; readonly numeric: boolean }
  | { readonly kind: "help" | "version" | "restore" | "clear" }
  | DaemonArgs
  | { readonly kind: "zero"; readonly key: ServiceKey | null }
  | { readonly kind: "set"; readonly seconds: readonly [number, number, number] }
  | {
      readonly kind: "service";
      readonly verb: "add" | "edit" | "delete";
      readonly key: ServiceKey;
      readonly options: ServiceOptions;
    }
  | {
      readonly kind: "dest";
      readonly verb: "add" | "edit" | "delete";
      readonly key: ServiceKey;
      readonly dest: DestSpec;
    };

export const NO_SCHEDULER = "Scheduler or persistence engine not found";

/** Parses the command line. Throws UsageError. */
export function parseIpvsadm(argv: readonly string[], hosts: HostNames = NO_NAMES): IpvsadmArgs {
  const line = scan(argv.length === 0 ? ["-L"] : argv);
  const { options } = line;
  switch (line.command) {
    case "list":
      return { kind: "list", format: options, key: serviceKey(options, hosts) };
    case "save":
      return { kind: "save", numeric: options.has("numeric") };
    case "start-daemon":
    case "stop-daemon":
      return parseDaemon(line);
    case "help":
    case "version":
    case "restore":
    case "clear":
      return { kind: line.command };
    case "zero":
      return { kind: "zero", key: serviceKey(options, hosts) };
    case "set":
      return { kind: "set", seconds: setSeconds(line.rest) };
    default:
      return change(line, hosts);
  }
}

function change(line: CommandLine, hosts: HostNames): IpvsadmArgs {
  const [verb, what] = line.command.split("-") as ["add" | "edit" | "delete", string];
  const key = serviceKey(line.options, hosts);
  if (key === null)
    throw usage(`You need to supply the 'service-address' option for the '${line.command}' command`);
  if (what === "service") {
    const options = serviceOptions(line.options, key);
    if (verb !== "delete") checkService(key, options);
    if (!SCHEDULERS.includes(options.scheduler) || line.options.get("pe"))
      throw new UsageError(NO_SCHEDULER, 255);
    return { kind: "service", verb, key, options };
  }
  if (!line.options.has("real-server"))
    throw usage(`You need to supply the 'real-server' option for the '${line.command}' command`);
  return { kind: "dest", verb, key, dest: destSpec(line.options, key, verb, hosts) };
}

/** Applies the checks that ipvsadm makes before it calls the kernel. */
function checkService(key: ServiceKey, options: ServiceOptions): void {
  if (key.fwmark !== 0) return;
  if (key.port === 0 && options.persistentSec === 0)
    throw usage("Zero port specified for non-persistent service");
  if (options.onePacket && key.protocol !== IPPROTO_UDP)
    throw usage("One-Packet Scheduling is only for UDP virtual services");
}

function serviceKey(options: Map<string, string>, hosts: HostNames): ServiceKey | null {
  const mark = options.get("fwmark-service");
  if (mark !== undefined) {
    const fwmark = wholeNumber(mark, 1, 0xffffffff, `invalid fwmark value \`${mark}' specified`);
    return { ...fwmarkService(fwmark | 0), ...(options.has("ipv6") && { family: 6 }) };
  }
  const tcp = options.get("tcp-service");
  const udp = options.get("udp-service");
  if (options.has("sctp-service")) throw new NotModelledError("ipvsadm --sctp-service");
  const text = tcp ?? udp;
  if (text === undefined) return null;
  const protocol = tcp !== undefined ? IPPROTO_TCP : IPPROTO_UDP;
  const endpoint = parseEndpoint(text, protocol, hosts);
  if (endpoint === null) throw usage(`illegal virtual server address[:port] specified`);
  return {
    fwmark: 0,
    protocol,
    addr: endpoint.addr,
    port: endpoint.port ?? 0,
    ...(isIp6(endpoint.addr) && { family: 6 }),
  };
}

function serviceOptions(options: Map<string, string>, { family }: ServiceKey): ServiceOptions {
  const scheduler = options.get("scheduler") ?? "wlc";
  if (scheduler === "none" || UNMODELLED_SCHEDULERS.includes(scheduler))
    throw new NotModelledError(`IPVS scheduler ${scheduler}`);
  if (options.get("pe") === "sip") throw new NotModelledError("ipvsadm --pe sip");
  const out = defaultServiceOptions(scheduler as SchedulerName);
  const persistent = options.get("persistent");
  if (persistent !== undefined) out.persistentSec = persistent === "" ? 360 : timeout(persistent, 1);
  const netmask = options.get("netmask");
  if (netmask !== undefined) {
    // ipvsadm reads the mask in the family that it has seen so far, and an IPv6 service resets it.
    if (family !== 6) out.netmask = parseNetmask(netmask);
    else if (followsService(options, "netmask")) out.netmask = parsePrefixLen(netmask);
  }
  out.onePacket = options.has("ops");
  for (const flag of (options.get("sched-flags") ?? "").split(",").filter(Boolean)) {
    if (flag === "flag-3") throw new NotModelledError("ipvsadm --sched-flags flag-3");
    if (!/^(?:flag-[12]|[sm]h-(?:fallback|port))$/.test(flag))
      throw usage(`invalid scheduler flag \`${flag}'`);
    if (!["flag", scheduler].includes(flag.split("-")[0]))
      throw usage(`incompatible scheduler flag \`${flag}'`);
    out[flag === "flag-1" || flag === "sh-fallback" ? "shFallback" : "shPort"] = true;
  }
  return out;
}

/** Reports whether an option comes after all those that name the service. */
function followsService(options: Map<string, string>, name: string): boolean {
  const names = [...options.keys()];
  return !names.slice(names.indexOf(name)).some((later) => later === "ipv6" || later.endsWith("-service"));
}

function parsePrefixLen(text: string): number {
  const length = wholeNumber(text, 1, 128, "illegal ipv6 netmask specified");
  return length === 128 ? -1 : length;
}

function parseNetmask(text: string): number {
  const mask = inetAton(text);
  if (mask === null) throw usage("illegal virtual server persistent mask specified");
  return mask;
}

function checkTunnel(options: Map<string, string>): void {
  const type = options.get("tun-type") ?? "ipip";
  if (!["ipip", "gue", "gre"].includes(type)) throw usage("illegal tunnel type specified");
  const given = [...options.keys()].filter((name) => name.startsWith("tun-"));
  if (given.length > 0 && !options.has("ipip")) throw usage("Tunnel options conflict with forward method");
  if (type !== "ipip") throw new NotModelledError(`ipvsadm --tun-type ${type}`);
  const illegal = given.find((name) => name !== "tun-type");
  if (illegal !== undefined) throw usage(`Illegal '${illegal}' option with the 'ipip' tunnel type`);
}

function destSpec(options: Map<string, string>, key: ServiceKey, verb: string, hosts: HostNames): DestSpec {
  checkTunnel(options);
  const endpoint = parseEndpoint(options.get("real-server")!, key.protocol, hosts);
  if (endpoint === null) throw usage("illegal real server address[:port] specified");
  const weight = wholeNumber(options.get("weight") ?? "1", 0, 0x7fffffff, "illegal weight specified");
  const forward: Forward = options.has("masquerading") ? "Masq" : options.has("ipip") ? "Tunnel" : "Route";
  if (verb !== "delete" && forward !== "Tunnel" && isIp6(endpoint.addr) !== (key.family === 6))
    throw usage("Different address family is allowed only for tunneling servers");
  // Without NAT, a real server always uses the service's port, unless the service is selected by fwmark.
  const fixed = forward !== "Masq" && key.fwmark === 0 && verb !== "delete";
  const port = fixed ? key.port : (endpoint.port ?? (followsService(options, "real-server") ? key.port : 0));
  const upperThreshold = threshold(options, "u-threshold");
  const lowerThreshold = threshold(options, "l-threshold");
  return { addr: endpoint.addr, port, weight, forward, upperThreshold, lowerThreshold };
}

function threshold(options: Map<string, string>, name: string): number {
  return wholeNumber(options.get(name) ?? "0", 0, 0x7fffffff, `illegal ${name.replace("-", "_")} specified`);
}

function setSeconds(rest: readonly string[]): readonly [number, number, number] {
  if (rest.length < 3) throw usage("--set option requires 3 timeout values");
  return [timeout(rest[0], 0), timeout(rest[1], 0), timeout(rest[2], 0)];
}

function timeout(text: string, min: number): number {
  return wholeNumber(text, min, 31 * 24 * 3600, `invalid timeout value \`${text}' specified`);
}
