/**
 * The DNAT, SNAT, MASQUERADE, REDIRECT and NETMAP targets (libxt_NAT.c, libipt_NETMAP.c; xt_nat.c and its
 * siblings in net/netfilter).
 */

import type { Hook } from "../../../core/hooks.ts";
import { NF_ACCEPT, type Verdict } from "../../../core/hooks.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import type { Skb } from "../../../core/skb.ts";
import { host6MaskOption, host6Net, ip6Address, ip6NetHandles } from "../../../libxtables/ip6-hosts.ts";
import { leadingNumber, parseNumber } from "../../../libxtables/names.ts";
import { type ParsedOption, parameterProblem } from "../../../libxtables/options.ts";
import { servicePort } from "../../../libxtables/services.ts";
import { hostMaskOption, maskSuffix } from "../../../libxtables/values.ts";
import { formatIp4, parseIp4 } from "../../../wire/address.ts";
import { ip6Combine } from "../../address-mask.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { manipOf, natMasquerade, natNetmap, natRedirect, nfNatSetupInfo } from "../../nat/nat.ts";
import {
  type NatRange,
  NF_NAT_RANGE_MAP_IPS,
  NF_NAT_RANGE_PERSISTENT,
  NF_NAT_RANGE_PROTO_OFFSET,
  NF_NAT_RANGE_PROTO_RANDOM,
  NF_NAT_RANGE_PROTO_RANDOM_FULLY,
  NF_NAT_RANGE_PROTO_SPECIFIED,
} from "../../nat/nat-range.ts";
import { IN, OUT, POST, PRE } from "../checks.ts";
import type { TargetFn, XtTarget } from "../extension.ts";
import { pathOnly } from "../extension.ts";

type NatName = "DNAT" | "SNAT" | "MASQUERADE" | "REDIRECT" | "NETMAP";

export interface NatTarget<N extends NatName = NatName> extends Operands {
  readonly name: N;
}

interface Operands extends Required<NatRange> {
  /** The addresses of an ip6tables rule, such as `fd00::2`, `fd00::2-fd00::5` or NETMAP's `fd00::/64`. */
  readonly addr6?: string;
}

const PORT_PROTOS: ReadonlySet<number> = new Set([1, 6, 17, 33, 132]);

function notAPort(text: string): never {
  return parameterProblem(`Port \`${text}' not valid`);
}

/** Parses `PORT`, `LOW-HIGH` or `LOW-HIGH/BASE`. PORT and BASE may be service names. */
function withPorts(spec: Operands, text: string, opt: ParsedOption): Operands {
  if (!PORT_PROTOS.has(opt.proto)) parameterProblem("Need TCP, UDP, SCTP or DCCP with port specification");
  const flags = spec.flags | NF_NAT_RANGE_PROTO_SPECIFIED;
  const low = leadingNumber(text);
  if (low === null || low.value > 0xffff || low.rest === "") {
    const port = (low === null || low.value > 0xffff ? servicePort(text, "") : low.value) ?? notAPort(text);
    return { ...spec, flags, minPort: port, maxPort: port };
  }
  if (low.rest.startsWith(":")) parameterProblem("Invalid port:port syntax - use dash");
  if (!low.rest.startsWith("-")) parameterProblem(`Garbage after port value: \`${low.rest}'`);
  const highText = low.rest.slice(1);
  const high = leadingNumber(highText);
  if (high === null || high.value > 0xffff) notAPort(highText);
  if (high.value < low.value) parameterProblem(`Port range \`${highText}' funky`);
  const ports = { ...spec, flags, minPort: low.value, maxPort: high.value };
  if (high.rest === "") return ports;
  if (!high.rest.startsWith("/")) parameterProblem(`Garbage after port range: \`${high.rest}'`);
  return { ...ports, flags: flags | NF_NAT_RANGE_PROTO_OFFSET, basePort: basePort(high.rest.slice(1)) };
}

function basePort(text: string): number {
  const number = parseNumber(text);
  return number !== null && number >= 1 && number <= 0xffff
    ? number
    : (servicePort(text, "") ?? notAPort(text));
}

function hostAddress(text: string): number {
  const addr = parseIp4(text);
  if (addr === null) parameterProblem(`Bad IP address "${text}"`);
  return addr;
}

function hostAddress6(text: string): string {
  return ip6Address(text) ?? parameterProblem(`Bad IP address "${text}"`);
}

/**
 * Parses `ADDR[-ADDR][:PORTS]`, where the addresses are optional and IPv6 addresses may be in brackets. Text
 * with several colons and no brackets is an address without a port.
 */
function withAddress(spec: Operands, text: string, opt: ParsedOption): Operands {
  const open = text.indexOf("[");
  const close = text.indexOf("]", open);
  if (open >= 0 && (close < 0 || opt.family === "ip")) parameterProblem("Invalid address format");
  const first = text.indexOf(":", open < 0 ? 0 : close);
  const colon = open < 0 && text.includes(":", first + 1) ? -1 : first;
  const addrText = open >= 0 ? text.slice(open + 1, close) : colon < 0 ? text : text.slice(0, colon);
  const withPort = colon < 0 ? spec : withPorts(spec, text.slice(colon + 1), opt);
  if (addrText === "" && colon >= 0 && open < 0) return withPort;
  const dash = addrText.indexOf("-");
  const low = dash < 0 ? addrText : addrText.slice(0, dash);
  const high = dash < 0 ? low : addrText.slice(dash + 1);
  const mapped = { ...withPort, flags: withPort.flags | NF_NAT_RANGE_MAP_IPS };
  if (opt.family === "ip") return { ...mapped, minAddr: hostAddress(low), maxAddr: hostAddress(high) };
  const ends = new Set([hostAddress6(low), hostAddress6(high)]);
  return { ...mapped, addr6: [...ends].join("-") };
}

const FLAG_OPTIONS: Readonly<Record<string, number>> = {
  random: NF_NAT_RANGE_PROTO_RANDOM,
  "random-fully": NF_NAT_RANGE_PROTO_RANDOM_FULLY,
  persistent: NF_NAT_RANGE_PERSISTENT,
};

/** Formats ports as `80`, `80-90` or `80-90/70`. Returns "" if there are none. */
function portsText({ flags, minPort, maxPort, basePort }: Operands): string {
  if ((flags & NF_NAT_RANGE_PROTO_SPECIFIED) === 0) return "";
  const high = maxPort === minPort ? "" : `-${maxPort}`;
  return `${minPort}${high}${(flags & NF_NAT_RANGE_PROTO_OFFSET) === 0 ? "" : `/${basePort}`}`;
}

/** Formats a range, as in `1.2.3.4-1.2.3.9:80-90` or `[fd00::2]:80`. */
function addressText(spec: Operands): string {
  const { flags, minAddr, maxAddr, addr6 } = spec;
  const ports = portsText(spec);
  if (addr6 !== undefined) return ports === "" ? addr6 : `[${addr6}]:${ports}`;
  const high = maxAddr === minAddr ? "" : `-${formatIp4(maxAddr)}`;
  const addr = (flags & NF_NAT_RANGE_MAP_IPS) === 0 ? "" : formatIp4(minAddr) + high;
  return ports === "" ? addr : `${addr}:${ports}`;
}

/** Formats the flags, each preceded by `prefix`. */
function flagsText({ flags }: Operands, prefix: string): string {
  return Object.entries(FLAG_OPTIONS)
    .filter(([, bit]) => (flags & bit) !== 0)
    .map(([name]) => `${prefix}${name}`)
    .join("");
}

/** Returns the target with the addresses of `addr6`, if it has any, in `minAddr` and `maxAddr`. */
export function withNatHandles<T extends NatTarget>(spec: T): T {
  if (spec.addr6 === undefined) return spec;
  const [first, last = first] = spec.addr6.split("-").map((text) => ip6NetHandles(host6Net(text)));
  const maxAddr = ip6Combine((addr, mask) => addr | ~mask, ...last);
  return { ...spec, addr6: undefined, minAddr: first[0], maxAddr };
}

/** Builds a NAT target with the shared parts: flag options, the nat table and connection tracking. */
function natTarget<N extends NatName>(
  name: N,
  main: string,
  flagNames: readonly string[],
  rest: Pick<XtTarget<NatTarget<N>>, "family" | "save" | "print" | "hooks" | "run"> & {
    read: (spec: Operands, opt: ParsedOption) => Operands;
    mandatory: boolean;
  },
): XtTarget<NatTarget<N>> {
  const { read, mandatory, ...part } = rest;
  return {
    name,
    options: [{ name: main, arg: true, mandatory }, ...flagNames.map((flag) => ({ name: flag, arg: false }))],
    init: () => ({ name, flags: 0, minAddr: 0, maxAddr: 0, minPort: 0, maxPort: 0, basePort: 0 }),
    parse: (opt, spec) =>
      opt.name === main ? read(spec, opt) : { flags: spec.flags | FLAG_OPTIONS[opt.name] },
    finish: (spec) =>
      name !== "DNAT" && (spec.flags & NF_NAT_RANGE_PROTO_OFFSET) !== 0
        ? parameterProblem("Shifted portmap ranges not supported with this kernel")
        : spec,
    table: "nat",
    sharedReads: pathOnly,
    holds: () => HOLDS_CONNTRACK,
    ...part,
    run: (spec) => part.run(withNatHandles(spec)),
  };
}

const toAddress = (spec: Operands, opt: ParsedOption): Operands => withAddress(spec, opt.value, opt);
const toPorts = (spec: Operands, opt: ParsedOption): Operands => withPorts(spec, opt.value, opt);

function rewrite(spec: NatRange): TargetFn {
  return (skb, ns, hook) => setupInfo(ns, skb, hook, spec);
}

function setupInfo(ns: NetNs, skb: Skb, hook: Hook, range: NatRange): Verdict {
  const conn = ctOf(skb);
  return conn === null ? NF_ACCEPT : nfNatSetupInfo(ns, skb, conn, range, manipOf(hook));
}

export const DNAT = natTarget("DNAT", "to-destination", ["random", "persistent"], {
  family: "both",
  mandatory: true,
  read: toAddress,
  save: (spec) => ` --to-destination ${addressText(spec)}${flagsText(spec, " --")}`,
  print: (spec) => ` to:${addressText(spec)}${flagsText(spec, " ")}`,
  hooks: PRE | OUT,
  run: rewrite,
});

export const SNAT = natTarget("SNAT", "to-source", ["random", "random-fully", "persistent"], {
  family: "both",
  mandatory: true,
  read: toAddress,
  save: (spec) => ` --to-source ${addressText(spec)}${flagsText(spec, " --")}`,
  print: (spec) => ` to:${addressText(spec)}${flagsText(spec, " ")}`,
  hooks: POST | IN,
  run: rewrite,
});

/** Formats ports and flags, as in ` LABEL 80-90 random`. */
function portsAndFlags(spec: Operands, label: string, prefix: string): string {
  const ports = portsText(spec);
  return `${ports === "" ? "" : ` ${label} ${ports}`}${flagsText(spec, prefix)}`;
}

export const MASQUERADE = natTarget("MASQUERADE", "to-ports", ["random", "random-fully"], {
  family: "both",
  mandatory: false,
  read: toPorts,
  save: (spec) => portsAndFlags(spec, "--to-ports", " --"),
  print: (spec) => portsAndFlags(spec, "masq ports:", " "),
  hooks: POST,
  run: (spec) => (skb, ns, _hook, _inDev, outDev) => natMasquerade(ns, skb, outDev!, spec),
});

export const REDIRECT = natTarget("REDIRECT", "to-ports", ["random"], {
  family: "both",
  mandatory: false,
  read: toPorts,
  save: (spec) => portsAndFlags(spec, "--to-ports", " --"),
  print: (spec) => portsAndFlags(spec, "redir ports", " "),
  hooks: PRE | OUT,
  run: (spec) => (skb, ns, hook, inDev) => natRedirect(ns, skb, hook, inDev, spec),
});

/** Formats the network that NETMAP maps to. */
function networkText({ minAddr, maxAddr, addr6 }: Operands): string {
  return addr6 ?? formatIp4(minAddr) + maskSuffix(~(minAddr ^ maxAddr), false);
}

export const NETMAP = natTarget("NETMAP", "to", [], {
  family: "both",
  mandatory: true,
  read: (spec, opt) => {
    if (opt.family === "ip6") {
      const given = host6MaskOption("NETMAP", opt);
      return {
        ...spec,
        flags: NF_NAT_RANGE_MAP_IPS,
        addr6: host6Net(given.addr + given.mask).addr + given.mask,
      };
    }
    const [addr, mask] = hostMaskOption("NETMAP", opt);
    const minAddr = addr & mask;
    return { ...spec, flags: NF_NAT_RANGE_MAP_IPS, minAddr, maxAddr: minAddr | ~mask };
  },
  save: (spec) => ` --to ${networkText(spec)}`,
  print: (spec) => ` to:${networkText(spec)}`,
  hooks: PRE | POST | OUT | IN,
  run: (spec) => (skb, ns, hook) => natNetmap(ns, skb, hook, spec),
});
