/**
 * Files that expose kernel state: /sys/class/net (net/core/net-sysfs.c), /proc/net (arp.c, fib_trie.c,
 * net-procfs.c) and the directories of /proc/sys.
 */

import { bridgeOf } from "../../engine/bridge/br-private.ts";
import type { Kernel } from "../../engine/core/kernel.ts";
import { operStateOf } from "../../engine/core/link-watch.ts";
import { IFF_UP, type NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { addresses6Of } from "../../engine/ctl/address.ts";
import { formatMac } from "../../engine/wire/address.ts";
import { ip6Word } from "../../engine/wire/ip-address.ts";
import { Ip6Error } from "../../host/ipv6.ts";
import { SysError } from "../../util/errors.ts";
import { procNetConntrack } from "../net/conntrack/proc.ts";
import { statsJson } from "../net/ip/link-stats.ts";
import { procNetXt, procNetXtDirectory, writeProcNetXt } from "../net/iptables/proc.ts";
import { procNetIpvs } from "../net/ipvsadm/proc.ts";
import { procNetArp } from "../net/net-tools/arp.ts";
import { scope6Of } from "../net/net-tools/interfaces.ts";
import { procNetRoute } from "../net/net-tools/route-table.ts";
import { netstatRows, snmp6FileText, snmpFileText, snmpRows, xfrmStatText } from "../net/snmp-files.ts";
import { bridgeFiles, type SysfsFile } from "./bridge-files.ts";
import { procNetTcp, procNetUdp } from "./proc-sockets.ts";

const PROC_NET = "/proc/net/";
const CLASS_NET = "/sys/class/net";
const ARPHRD_LOOPBACK = 772;
const ARPHRD_ETHER = 1;

/** The sysfs attributes of a device, one value per file. */
const ATTRIBUTES: Record<string, (dev: NetDevice) => string | number | null> = {
  address: (dev) => formatMac(dev.addrHi, dev.addrLo),
  mtu: (dev) => dev.mtu,
  ifindex: (dev) => dev.ifindex,
  iflink: (dev) => dev.link?.ifindex ?? (dev.linkIndex || dev.ifindex),
  operstate: (dev) => operStateOf(dev).toLowerCase(),
  carrier_changes: (dev) => dev.carrierChanges,
  carrier: (dev) => ((dev.flags & IFF_UP) === 0 ? null : Number(dev.carrier)),
  flags: (dev) => `0x${(dev.flags & 0xffff).toString(16)}`,
  tx_queue_len: (dev) => dev.txQueueLen,
  addr_len: () => 6,
  addr_assign_type: (dev) => dev.addrAssign,
  type: (dev) => (dev.ops.kind === "loopback" ? ARPHRD_LOOPBACK : ARPHRD_ETHER),
};
const STATISTICS: Record<string, readonly [direction: "rx" | "tx", field: string]> = {
  rx_packets: ["rx", "packets"],
  rx_bytes: ["rx", "bytes"],
  rx_errors: ["rx", "errors"],
  rx_dropped: ["rx", "dropped"],
  multicast: ["rx", "multicast"],
  tx_packets: ["tx", "packets"],
  tx_bytes: ["tx", "bytes"],
  tx_errors: ["tx", "errors"],
  tx_dropped: ["tx", "dropped"],
  collisions: ["tx", "collisions"],
};

/** Returns the contents of a kernel file, or null if it does not exist. */
export function kernelFile(ns: NetNs, path: string): string | null {
  if (path === "/proc/net/dev") return procNetDev(ns);
  if (path === "/proc/net/snmp") return snmpFileText(snmpRows(ns));
  if (path === "/proc/net/xfrm_stat") return xfrmStatText(ns);
  if (path === "/proc/net/netstat") return snmpFileText(netstatRows(ns));
  if (path === "/proc/uptime") return procUptime(ns);
  if (path === "/proc/net/tcp") return procNetTcp(ns);
  if (path === "/proc/net/udp") return procNetUdp(ns);
  if (path === "/proc/net/route") return procNetRoute(ns);
  if (path === "/proc/net/arp") return procNetArp(ns);
  if (path.startsWith(PROC_NET)) {
    const name = path.slice(PROC_NET.length);
    return (
      procNet6(ns, name) ?? procNetConntrack(ns, name) ?? procNetIpvs(ns, name) ?? procNetXt(ns, name) ?? null
    );
  }
  if (!path.startsWith(`${CLASS_NET}/`)) return null;
  const option = bridgeFile(ns, path);
  if (option !== undefined) return `${option.value}\n`;
  const [name, attribute, counter] = path.slice(CLASS_NET.length + 1).split("/");
  const dev = ns.device(name);
  if (dev === undefined || attribute === undefined) return null;
  if (attribute === "statistics") {
    const entry = STATISTICS[counter];
    return entry === undefined ? null : `${statsJson(dev)[entry[0]][entry[1]]}\n`;
  }
  const value = ATTRIBUTES[attribute]?.(dev) ?? null;
  return value === null || counter !== undefined ? null : `${value}\n`;
}

/** Returns the files of `DEV/bridge`, `DEV/brport` or `BRIDGE/brif/DEV`, or null for another directory. */
function bridgeDirectory(ns: NetNs, path: string): ReadonlyMap<string, SysfsFile> | null {
  const [, name = "", directory, port] =
    /^\/sys\/class\/net\/([^/]+)\/(?:(bridge|brport)|brif\/([^/]+))$/.exec(path) ?? [];
  const dev = ns.device(port ?? name);
  if (dev === undefined || (port !== undefined && dev.master?.name !== name)) return null;
  return bridgeFiles(dev, directory ?? "brport");
}

function bridgeFile(ns: NetNs, path: string): SysfsFile | undefined {
  const slash = path.lastIndexOf("/");
  return bridgeDirectory(ns, path.slice(0, slash))?.get(path.slice(slash + 1));
}

function procNet6(ns: NetNs, name: string): string | null {
  if (ns.ipv6 === null) return null;
  if (name === "snmp6") return snmp6FileText(ns);
  if (/^(?:ipv6_route|rt6_stats|(?:tcp|udp|raw|icmp|igmp|anycast|sockstat)6)$/.test(name))
    throw new Ip6Error(PROC_NET + name);
  if (name !== "if_inet6") return null;
  const digits = (value: number, width: number): string => (value >>> 0).toString(16).padStart(width, "0");
  const lines = ns.devices().flatMap((dev) =>
    addresses6Of(dev).map((ifa) => {
      const address = [0, 1, 2, 3].map((i) => digits(ip6Word(ifa.local, i), 8)).join("");
      const fields = [dev.ifindex, ifa.prefixLen, scope6Of(ifa).id, ifa.flags & 0xff];
      return `${address} ${fields.map((field) => digits(field, 2)).join(" ")} ${dev.name.padStart(8)}\n`;
    }),
  );
  return lines.join("");
}

/** Writes to a file that {@link kernelFile} reads. Returns false if no such file is writable. */
export function writeKernelFile(ns: NetNs, path: string, text: string): boolean {
  if (path.startsWith(PROC_NET)) return writeProcNetXt(ns, path.slice(PROC_NET.length), text);
  const option = bridgeFile(ns, path);
  if (option === undefined) return false;
  if (option.write === undefined) throw new SysError("EACCES", path);
  // Truncating the file changes nothing.
  if (text !== "") option.write(text.trim());
  return true;
}

/** Formats uptime and idle time in seconds (fs/proc/uptime.c). The emulated CPU is always idle. */
function procUptime({ kernel }: NetNs): string {
  const seconds = (uptimeNs(kernel) / 1e9).toFixed(2);
  return `${seconds} ${seconds}\n`;
}

/** Returns the machine's uptime in nanoseconds. */
export const uptimeNs = ({ sim, upSinceNs }: Kernel): number => sim.now - upSinceNs;

/** Returns the entries of a kernel directory, or null if it does not exist. */
export function kernelDirectory(ns: NetNs, path: string): readonly string[] | null {
  if (path.startsWith(PROC_NET)) return procNetXtDirectory(ns, path.slice(PROC_NET.length));
  if (path === CLASS_NET) return ns.devices().map(({ name }) => name);
  const options = bridgeDirectory(ns, path);
  if (options !== null) return [...options.keys()];
  const device = /^\/sys\/class\/net\/([^/]+)(\/statistics|\/brif)?$/.exec(path);
  if (device !== null) return deviceDirectory(ns, device[1], device[2] ?? "");
  if (!path.startsWith("/proc/sys/")) return null;
  const prefix = `${path.slice("/proc/sys/".length).replaceAll("/", ".")}.`;
  const below = ns.sysctl.names().filter((name) => name.startsWith(prefix));
  return below.length === 0
    ? null
    : [...new Set(below.map((name) => name.slice(prefix.length).split(".")[0]))];
}

function deviceDirectory(ns: NetNs, name: string, subdir: string): readonly string[] | null {
  const dev = ns.device(name);
  if (dev === undefined) return null;
  const br = bridgeOf(dev);
  if (subdir === "/brif") return br?.ports.map((port) => port.dev.name) ?? null;
  const bridging = br !== null ? ["bridge", "brif"] : dev.bridgePort !== null ? ["brport"] : [];
  return subdir === "" ? [...Object.keys(ATTRIBUTES), ...bridging, "statistics"] : Object.keys(STATISTICS);
}

/** The widths of the counters in /proc/net/dev. */
const DEV_WIDTHS = [7, 7, 4, 4, 4, 5, 10, 9, 8, 7, 4, 4, 4, 5, 7, 10];

/** dev_seq_printf_stats */
function procNetDev(ns: NetNs): string {
  const lines = ns.devices().map((dev) => {
    const { rx, tx } = statsJson(dev);
    const received = [rx.bytes, rx.packets, rx.errors, rx.dropped, 0, 0, 0, rx.multicast];
    const sent = [tx.bytes, tx.packets, tx.errors, tx.dropped, 0, tx.collisions, tx.carrier_errors, 0];
    const cells = [...received, ...sent].map((value, i) => String(value).padStart(DEV_WIDTHS[i]));
    return `${dev.name.padStart(6)}: ${cells.join(" ")}\n`;
  });
  return `Inter-|   Receive                                                |  Transmit\n face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed\n${lines.join("")}`;
}
