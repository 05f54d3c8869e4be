/**
 * Formats the output of `ipvsadm` 1.31: listings (print_service_entry, print_conn) and saved rules (`-S`).
 */

import type { ConnInfo, DestInfo, Forward, ServiceInfo } from "../../../engine/ctl/ipvs.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import { two } from "../../../engine/sim/wall-clock.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { type IpAddr, ip6Word, isIp6 } from "../../../engine/wire/ip-address.ts";
import { IPPROTO_TCP } from "../../../engine/wire/ipv4.ts";
import type { EndpointFormatter } from "./names.ts";
import type { ListFormat } from "./parse.ts";

export const FORWARD_OPTION: Record<Forward, string> = { Masq: "-m", Route: "-g", Tunnel: "-i", Local: "-g" };

/** Formats the service table for `ipvsadm -L`. */
export function renderList(
  services: readonly ServiceInfo[],
  format: ListFormat,
  endpoint: EndpointFormatter,
): string {
  const lines = ["IP Virtual Server version 1.2.1 (size=4096)", ...title(format)];
  for (const service of format.has("nosort") ? services : services.toSorted(byKey)) {
    lines.push(serviceLine(service, format, endpoint));
    const dests = format.has("nosort") ? service.dests : service.dests.toSorted(byAddress);
    for (const dest of dests)
      lines.push(destLine(dest, format, endpoint(dest.addr, dest.port, service.key.protocol)));
  }
  return `${lines.join("\n")}\n`;
}

/** Column headings for persistence engines (SIP). These are not modelled, so the columns stay empty. */
const PE_COLUMNS = "        pe name          pe_data";

/** Formats the connection table for `ipvsadm -Lc`. */
export function renderConns(
  conns: readonly ConnInfo[],
  endpoint: EndpointFormatter,
  format: ListFormat,
): string {
  const lines = [
    "IPVS connection entries",
    `pro expire state       source             virtual            destination${format.has("persistent-conn") ? PE_COLUMNS : ""}`,
  ];
  for (const conn of conns) {
    const seconds = Math.floor(conn.expiresNs / SEC);
    const expire = `${two(Math.floor(seconds / 60))}:${two(seconds % 60)}`;
    const protocol = conn.protocol === 0 ? "IP" : conn.protocol === IPPROTO_TCP ? "TCP" : "UDP";
    const source = endpoint(conn.caddr, conn.cport, conn.protocol).padEnd(18);
    const virtual = endpoint(conn.vaddr, conn.vport, conn.protocol).padEnd(18);
    lines.push(
      `${protocol.padEnd(3)} ${expire.padEnd(6)} ${conn.state.padEnd(11)} ${source} ${virtual} ${endpoint(conn.daddr, conn.dport, conn.protocol)}`,
    );
  }
  return `${lines.join("\n")}\n`;
}

/** Formats rules for `ipvsadm -S`. Like the real program, it omits thresholds. */
export function renderRules(services: readonly ServiceInfo[], endpoint: EndpointFormatter): string {
  let out = "";
  for (const service of [...services].sort(byKey)) {
    const name = serviceOption(service, endpoint);
    out += `-A ${name} -s ${service.options.scheduler}${ruleFlags(service)}\n`;
    for (const dest of [...service.dests].sort(byAddress)) {
      const method = FORWARD_OPTION[dest.forward];
      const tunnel = dest.forward === "Tunnel" ? " --tun-type ipip" : "";
      out += `-a ${name} -r ${endpoint(dest.addr, dest.port, service.key.protocol)} ${method} -w ${dest.weight}${tunnel}\n`;
    }
  }
  return out;
}

/** The options that replace the columns of a listing, by precedence. */
const COLUMNS: Readonly<Record<string, string>> = {
  stats: "   Conns   InPkts  OutPkts  InBytes OutBytes",
  rate: "     CPS    InPPS   OutPPS    InBPS   OutBPS",
  thresholds: "Uthreshold Lthreshold ActiveConn InActConn ",
  "persistent-conn": "Weight    PersistConn ActiveConn InActConn ",
};

function title(format: ListFormat): string[] {
  const special = Object.keys(COLUMNS).find((option) => format.has(option));
  if (special !== undefined)
    return [`${"Prot LocalAddress:Port".padEnd(33)} ${COLUMNS[special]}`, "  -> RemoteAddress:Port"];
  const tunnel = format.has("tun-info") ? " TunnelInfo   " : "";
  return [
    "Prot LocalAddress:Port Scheduler Flags",
    `  -> RemoteAddress:Port           Forward${tunnel} Weight ActiveConn InActConn`,
  ];
}

function serviceLine(service: ServiceInfo, format: ListFormat, endpoint: EndpointFormatter): string {
  const name = serviceName(service, endpoint);
  if (format.has("stats")) return name.padEnd(33) + counters(service.stats, format.has("exact"));
  if (format.has("rate")) return name.padEnd(33) + counters(service.rates, format.has("exact"));
  const { options } = service;
  let line = `${name} ${options.scheduler}`;
  const flags = schedulerFlags(service);
  if (flags.length > 0) line += ` (${flags.join(",")})`;
  if (options.persistentSec > 0) {
    line += ` persistent ${options.persistentSec}`;
    if (options.netmask !== -1) line += ` mask ${netmaskText(service)}`;
  }
  return options.onePacket ? `${line} ops` : line;
}

/** Formats a real server. An IPv4 address that is too long for its column is truncated. */
function destLine(dest: DestInfo, format: ListFormat, endpoint: string): string {
  const name = `  -> ${(isIp6(dest.addr) ? endpoint : endpoint.slice(0, 28)).padEnd(28)}`;
  if (format.has("stats")) return name + counters(dest.stats, format.has("exact"));
  if (format.has("rate")) return name + counters(dest.rates, format.has("exact"));
  const conns = `${String(dest.activeConns).padEnd(10)} ${String(dest.inactConns).padEnd(10)}`;
  if (format.has("thresholds"))
    return `${name} ${String(dest.upperThreshold).padEnd(10)} ${String(dest.lowerThreshold).padEnd(10)} ${conns}`;
  if (format.has("persistent-conn"))
    return `${name} ${String(dest.weight).padEnd(9)} ${String(dest.persistConns).padEnd(11)} ${conns}`;
  const tunnel = format.has("tun-info") ? ` ${(dest.forward === "Tunnel" ? "ipip" : "n/a").padEnd(13)}` : "";
  return `${name} ${dest.forward.padEnd(7)}${tunnel} ${String(dest.weight).padEnd(6)} ${conns}`;
}

function counters(stats: ServiceInfo["stats"], exact: boolean): string {
  return [stats.conns, stats.inPackets, stats.outPackets, stats.inBytes, stats.outBytes]
    .map((value) => largeNumber(value, exact))
    .join("");
}

/** Formats a counter, scaling values from 100 million up to K, M, G or T (print_largenum). */
function largeNumber(value: number, exact: boolean): string {
  if (exact || value < 100_000_000) return String(value).padStart(9);
  const units = ["K", "M", "G", "T"];
  let rest = value;
  let unit = -1;
  do {
    rest = Math.floor(rest / 1000);
    unit++;
  } while (rest >= 100_000_000 && unit < units.length - 1);
  return String(rest).padStart(8) + units[unit];
}

function serviceName({ key }: ServiceInfo, endpoint: EndpointFormatter): string {
  if (key.fwmark !== 0) return `FWM  ${key.fwmark >>> 0}${key.family === 6 ? " IPv6" : ""}`;
  return `${key.protocol === IPPROTO_TCP ? "TCP" : "UDP"}  ${endpoint(key.addr, key.port, key.protocol)}`;
}

function serviceOption({ key }: ServiceInfo, endpoint: EndpointFormatter): string {
  if (key.fwmark !== 0) return `-f ${key.fwmark >>> 0}${key.family === 6 ? " -6" : ""}`;
  return `${key.protocol === IPPROTO_TCP ? "-t" : "-u"} ${endpoint(key.addr, key.port, key.protocol)}`;
}

function netmaskText({ key, options }: ServiceInfo): string {
  return key.family === 6 ? String(options.netmask) : formatIp4(options.netmask);
}

function schedulerFlags({ options }: ServiceInfo): string[] {
  const [first, second] = options.scheduler === "sh" ? ["sh-fallback", "sh-port"] : ["flag-1", "flag-2"];
  return [...(options.shFallback ? [first] : []), ...(options.shPort ? [second] : [])];
}

function ruleFlags(service: ServiceInfo): string {
  const { options } = service;
  let out = "";
  if (options.persistentSec > 0) {
    out += ` -p ${options.persistentSec}`;
    if (options.netmask !== -1) out += ` -M ${netmaskText(service)}`;
  }
  if (options.onePacket) out += " -o";
  const flags = schedulerFlags(service);
  return flags.length > 0 ? `${out} -b ${flags.join(",")}` : out;
}

/**
 * Orders services like ipvs_cmp_services, which compares marks and addresses by their signed 32-bit
 * difference. ipvs_cmp_dests does the same for real servers.
 */
function byKey({ key: a }: ServiceInfo, { key: b }: ServiceInfo): number {
  return (
    (a.fwmark - b.fwmark) | 0 ||
    (a.family ?? 4) - (b.family ?? 4) ||
    a.protocol - b.protocol ||
    difference(a.addr, b.addr) ||
    a.port - b.port
  );
}

export function byAddress(a: DestInfo, b: DestInfo): number {
  return difference(a.addr, b.addr) || a.port - b.port;
}

function difference(a: IpAddr, b: IpAddr): number {
  if (!isIp6(a)) return (a - b) | 0;
  return [0, 1, 2, 3].map((i) => (ip6Word(a, i) - ip6Word(b, i)) | 0).find(Boolean) ?? 0;
}
