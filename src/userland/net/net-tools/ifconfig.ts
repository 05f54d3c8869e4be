/** `ifconfig` (net-tools 2.10): shows interfaces and sets their address, netmask, MTU and state. */

import { IFF_NOARP, type NetDevice } from "../../../engine/core/net-device.ts";
import { addressAdd, addressDel, addressesOf, broadcastOf } from "../../../engine/ctl/address.ts";
import {
  linkSetAddress,
  linkSetDown,
  linkSetFlag,
  linkSetMtu,
  linkSetPromisc,
  linkSetUp,
} from "../../../engine/ctl/link.ts";
import { parseIp4, parseMac } from "../../../engine/wire/address.ts";
import { NotModelledError, SysError, strerror, UsageError } from "../../../util/errors.ts";
import type { Tool, ToolContext } from "../../command/tool.ts";
import { deviceNamed } from "../ip/args.ts";
import { interfacesText, interfaceTable } from "./interfaces.ts";

/** Returns the classful prefix length of an address (inet_abc_len). */
function classLength(addr: number): number {
  const first = addr >>> 24;
  return first < 128 ? 8 : first < 192 ? 16 : 24;
}

const maskLength = (mask: number) => Math.clz32(~mask);

const UNMODELLED =
  /^-?(?:add|allmulti|broadcast|del|dstaddr|dynamic|metric|multicast|name|pointopoint|txqueuelen)$/;

/** Applies an operand that changes the link, and takes its values from `rest`. Returns false for any other. */
function changeLink(dev: NetDevice, arg: string, rest: string[]): boolean {
  if (arg === "mtu") linkSetMtu(dev, Number(rest.shift()));
  else if (arg === "promisc" || arg === "-promisc") linkSetPromisc(dev, arg === "promisc");
  else if (arg === "arp" || arg === "-arp") linkSetFlag(dev, IFF_NOARP, arg === "-arp");
  else if (arg === "hw") {
    const [, text = ""] = rest.splice(0, 2);
    const mac = parseMac(text);
    if (mac === null) throw new UsageError(`${text}: invalid ether address.`, 1);
    linkSetAddress(dev, mac.hi, mac.lo);
  } else if (UNMODELLED.test(arg))
    throw new NotModelledError(`ifconfig ${arg}`, "use `ip link` or `ip address`");
  else return false;
  return true;
}

interface AddressChange {
  /** 0 removes the address. */
  local?: number;
  prefixLen?: number;
  broadcast?: number | null;
}

function changeAddress(dev: NetDevice, label: string, wanted: AddressChange): void {
  const old = addressesOf(dev).find((one) => one.label === label);
  const local = wanted.local ?? old?.local;
  if (local === undefined) throw new SysError("EADDRNOTAVAIL");
  if (old !== undefined) addressDel(dev, old.local, old.prefixLen);
  if (local === 0) return;
  const prefixLen = wanted.prefixLen ?? (local === old?.local ? old.prefixLen : classLength(local));
  addressAdd(dev, { local, prefixLen, broadcast: wanted.broadcast ?? broadcastOf(local, prefixLen), label });
}

function change(argv: readonly string[], context: ToolContext): void {
  const [name, ...operands] = argv;
  const dev = deviceNamed(context.ns, name);
  const wanted: AddressChange = {};
  let up: boolean | null = null;
  for (let arg = operands.shift(); arg !== undefined; arg = operands.shift()) {
    if (arg === "up" || arg === "down") up = arg === "up";
    else if (arg === "netmask") wanted.prefixLen = maskLength(parseIp4(operands.shift() ?? "") ?? 0);
    else if (arg === "broadcast") wanted.broadcast = parseIp4(operands.shift() ?? "");
    else if (arg !== "inet" && !changeLink(dev, arg, operands)) {
      const [host, length] = arg.split("/");
      const addr = host === "0" ? 0 : parseIp4(host);
      if (addr === null)
        throw new UsageError(`${arg}: Unknown host\nifconfig: \`--help' gives usage information.`, 1);
      wanted.local = addr;
      if (length !== undefined) wanted.prefixLen = Number(length);
      up ??= true;
    }
  }
  if (Object.keys(wanted).length > 0) changeAddress(dev, name, wanted);
  if (up === false && name !== dev.name) {
    // Bringing an alias down only deletes its address (devinet.c, SIOCSIFFLAGS).
    const alias = addressesOf(dev).find(({ label }) => label === name);
    if (alias !== undefined) addressDel(dev, alias.local, alias.prefixLen);
  } else if (up !== null) (up ? linkSetUp : linkSetDown)(dev);
}

const TABLE = "Iface      MTU    RX-OK RX-ERR RX-DRP RX-OVR    TX-OK TX-ERR TX-DRP TX-OVR Flg\n";

/** Lists interfaces, or changes one without output. */
function perform(argv: readonly string[], context: ToolContext): string {
  const operands = argv.filter((arg) => !/^-[as]$/.test(arg));
  const options = argv.filter((arg) => arg.startsWith("-") && !operands.includes(arg));
  if (operands.some((arg) => /^-[vV]|^--?(?:version|help|h|\?)$/.test(arg)))
    throw new NotModelledError(`ifconfig ${argv.join(" ")}`);
  const all = options.includes("-a");
  if (options.includes("-s")) return interfaceTable(context.ns, all, TABLE);
  if (operands.length < 2) return interfacesText(context.ns, all, operands[0] ?? "");
  change(operands, context);
  return "";
}

export const ifconfig: Tool<readonly string[], string> = {
  name: "ifconfig",
  parse: (argv) => argv,
  run: perform,
  failure: ({ code }) => ({ stdout: "", stderr: `SIOCSIFADDR: ${strerror(code)}\n`, status: 255 }),
};
