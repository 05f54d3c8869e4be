/** Parsers for the option values of conntrack(8) 1.4.7: numbers, addresses and names. */
import type { Masked, NatTo } from "../../../engine/ctl/conntrack.ts";
import { ip6NetHandles } from "../../../engine/libxtables/ip6-hosts.ts";
import { leadingNumber } from "../../../engine/libxtables/names.ts";
import { inetAton } from "../../../engine/libxtables/values.ts";
import {
  IPS_ASSURED,
  IPS_EXPECTED,
  IPS_FIXED_TIMEOUT,
  IPS_SEEN_REPLY,
  TCP_CONNTRACK_NAMES,
} from "../../../engine/netfilter/conntrack/conn.ts";
import type { ConntrackEventType } from "../../../engine/netfilter/conntrack/ecache.ts";
import { CT_DCCP_NAMES, SCTP_CONNTRACK_NAMES } from "../../../engine/netfilter/conntrack/track.ts";
import { prefixToMask } from "../../../engine/wire/address.ts";
import { parseIp6 } from "../../../engine/wire/ip-address.ts";
import {
  IPPROTO_DCCP,
  IPPROTO_GRE,
  IPPROTO_ICMP,
  IPPROTO_ICMPV6,
  IPPROTO_SCTP,
  IPPROTO_TCP,
  IPPROTO_UDP,
  IPPROTO_UDPLITE,
} from "../../../engine/wire/ipv4.ts";
import { UsageError } from "../../../util/errors.ts";

export const CONNTRACK_VERSION = "conntrack v1.4.7 (conntrack-tools)";

export const PROTOCOLS: Readonly<Record<string, number>> = {
  tcp: IPPROTO_TCP,
  udp: IPPROTO_UDP,
  udplite: IPPROTO_UDPLITE,
  icmp: IPPROTO_ICMP,
  icmpv6: IPPROTO_ICMPV6,
  sctp: IPPROTO_SCTP,
  dccp: IPPROTO_DCCP,
  gre: IPPROTO_GRE,
};

export const PROTOCOL_NAMES: ReadonlyMap<number, string> = new Map(
  Object.entries(PROTOCOLS).map(([name, proto]) => [proto, name]),
);

/** For each protocol, its state names and the error message for an unknown state. */
export const STATES: Readonly<Record<number, readonly [names: readonly string[], message: string]>> = {
  [IPPROTO_TCP]: [[...TCP_CONNTRACK_NAMES.slice(0, 9), "LISTEN"], "unknown TCP state"],
  [IPPROTO_SCTP]: [SCTP_CONNTRACK_NAMES, "unknown SCTP state"],
  [IPPROTO_DCCP]: [CT_DCCP_NAMES, "Unknown DCCP state"],
};

export const STATUS_BITS: Readonly<Record<string, number>> = {
  ASSURED: IPS_ASSURED,
  SEEN_REPLY: IPS_SEEN_REPLY,
  UNSET: 0,
  FIXED_TIMEOUT: IPS_FIXED_TIMEOUT,
  EXPECTED: IPS_EXPECTED,
  OFFLOAD: 1 << 14,
};

/** Additional options that -I requires: the SCTP verification tags and the DCCP role. */
export const CREATE_ONLY: Readonly<Record<number, readonly string[]>> = {
  [IPPROTO_SCTP]: ["--orig-vtag", "--reply-vtag"],
  [IPPROTO_DCCP]: ["--role"],
};

/** Index 0 means that the original source is the client. */
const DCCP_ROLES: readonly string[] = ["client", "server"];

export function parseCreateOnly(option: string, text: string): number {
  if (option !== "--role") return looseNumber(text);
  const role = DCCP_ROLES.indexOf(text.toLowerCase());
  if (role < 0) throw usageError(`Unknown DCCP role \`${text}'`);
  return role;
}

/** Values of -e. */
export const EVENT_TYPES: Readonly<Record<string, readonly ConntrackEventType[]>> = {
  ALL: ["NEW", "UPDATE", "DESTROY"],
  NEW: ["NEW"],
  UPDATES: ["UPDATE"],
  DESTROY: ["DESTROY"],
};

/** Returns a usage error with exit status 2. */
export function usageError(text: string): UsageError {
  return new UsageError(
    `${CONNTRACK_VERSION}: ${text}\nTry \`conntrack -h' or 'conntrack --help' for more information.\n`,
    2,
  );
}

/** Parses a leading number like strtoul. Returns 0 if there is none. */
export function looseNumber(text: string): number {
  return leadingNumber(text)?.value ?? 0;
}

/** Parses a leading decimal number like atoi and truncates it to 16 bits. */
export function loosePort(text: string): number {
  return Number(/^\s*(\d+)/.exec(text)?.[1] ?? 0) & 0xffff;
}

export function parseMasked(text: string): Masked {
  const [value, mask] = text.split("/");
  return { value: looseNumber(value) | 0, mask: mask === undefined ? -1 : looseNumber(mask) | 0 };
}

/** Parses `ADDRESS[/PREFIXLEN]`. */
export function parseAddress(text: string): Masked {
  const [address, prefix] = text.split("/");
  const is6 = address.includes(":");
  const value = is6 ? parseIp6(address) : inetAton(address);
  if (value === null) throw usageError(`Invalid IP address \`${address}'`);
  if (prefix === undefined) return { value, mask: -1 };
  if (!/^\d*$/.test(prefix) || Number(prefix) > (is6 ? 128 : 32)) throw usageError("Invalid netmask");
  return {
    value,
    mask: is6
      ? ip6NetHandles({ addr: address, mask: `/${Number(prefix)}` })[1]
      : prefixToMask(Number(prefix)),
  };
}

export function parseProtocol(text: string): number {
  const proto = PROTOCOLS[text.toLowerCase()] ?? (/^[0-9]+$/.test(text) ? Number(text) : -1);
  if (proto < 0 || proto > 255) throw usageError(`\`${text}' unsupported protocol`);
  return proto;
}

/** Parses the `ADDRESS[:PORT]` argument of -n, -g and -j. */
export function parseNat(text: string): NatTo {
  const [address, port] =
    /^\[(.*)\](?::(.*))?$/.exec(text)?.slice(1) ?? (/:.*:/.test(text) ? [text] : text.split(":"));
  if (port === undefined) return { addr: parseAddress(address) };
  if (!/^\d+$/.test(port) || Number(port) > 0xffff) throw usageError(`Invalid port \`${port}'`);
  return { addr: parseAddress(address), port: Number(port) };
}
