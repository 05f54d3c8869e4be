/** Argument parsing for `ip xfrm`: IDs, selectors, marks and templates (iproute2 6.1 ip/ipxfrm.c). */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  IPPROTO_ICMP,
  IPPROTO_ICMPV6,
  IPPROTO_SCTP,
  IPPROTO_TCP,
  IPPROTO_UDP,
} from "../../../engine/wire/ipv4.ts";
import type { XfrmTmpl } from "../../../engine/xfrm/xfrm-policy.ts";
import { ANY_SELECTOR, type XfrmMark, type XfrmSelector } from "../../../engine/xfrm/xfrm-selector.ts";
import type { XfrmMode } from "../../../engine/xfrm/xfrm-state.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import {
  type ArgReader,
  deviceNamed,
  type InetReader,
  invarg,
  isCommand,
  type Prefix,
  parseDeviceArg,
  parseNumberArg,
} from "./args.ts";
import { UPPER_PROTOCOLS } from "./ip-xfrm-format.ts";

/** The fields of an ID, `src ADDR dst ADDR proto esp spi SPI`. All are optional. */
export interface IdArgs {
  saddr?: number;
  daddr?: number;
  spi?: number;
}

const ID_KEYWORDS = ["src", "dst", "proto", "spi"];

/** Consumes the arguments of an ID and stops at the first other argument. */
export function parseXfrmId(reader: InetReader): IdArgs {
  const id: IdArgs = {};
  while (ID_KEYWORDS.includes(reader.peek())) {
    const arg = reader.next();
    const value = reader.next();
    if (arg === "src") id.saddr = reader.prefix(value).addr;
    else if (arg === "dst") id.daddr = reader.prefix(value).addr;
    else if (arg === "spi") id.spi = parseNumberArg(value, "SPI value is invalid") | 0;
    else checkProto(value);
  }
  return id;
}

export function isId(arg: string): boolean {
  return ID_KEYWORDS.includes(arg);
}

function checkProto(arg: string): void {
  if (["ah", "comp", "route2", "hao", "ipsec-any"].includes(arg))
    throw new NotModelledError(`xfrm proto ${arg}`);
  if (arg !== "esp") throw invarg('"XFRM-PROTO" is invalid', arg);
}

/** Parses the value of `mode`. */
export function parseMode(arg: string): XfrmMode {
  if (isCommand(arg, "transport")) return "transport";
  if (isCommand(arg, "tunnel")) return "tunnel";
  if (isCommand(arg, "ro", "in_trigger", "beet")) throw new NotModelledError(`xfrm mode ${arg}`);
  throw invarg("MODE value is invalid", arg);
}

/** Parses the value of `if_id`. */
export function parseIfId(arg: string): number {
  return parseNumberArg(arg, "IF_ID value is invalid") | 0;
}

/** Parses the arguments of `ip link add type xfrm`. `link` is the lower device that was given before `type`. */
export function parseXfrmLink(
  reader: ArgReader,
  ns: NetNs,
  link: NetDevice | null,
): { ifId: number; lower: NetDevice | null } {
  const options = { ifId: 0, lower: link };
  while (!reader.done) {
    const arg = reader.next();
    if (arg === "dev") options.lower = deviceNamed(ns, reader.next());
    else if (arg === "if_id") options.ifId = parseIfId(reader.next());
    else if (arg === "external") throw new NotModelledError("ip link add type xfrm external");
    else throw new UsageError(`xfrm: unknown command "${arg}"?`, 255);
  }
  return options;
}

/** Parses the value of `mark` and its optional `mask`. */
export function parseMark(reader: ArgReader): XfrmMark {
  const value = parseNumberArg(reader.next(), 'Illegal "mark" value') | 0;
  if (!reader.take("mask")) return { value, mask: -1 };
  return { value, mask: parseNumberArg(reader.next(), 'Illegal "mark" mask') | 0 };
}

const SELECTOR_KEYWORDS = ["src", "dst", "dev", "proto", "sport", "dport", "type", "code"];

export function isSelector(arg: string): boolean {
  return SELECTOR_KEYWORDS.includes(arg);
}

type MutableSelector = { -readonly [K in keyof XfrmSelector]: XfrmSelector[K] };

/** Consumes the arguments of a selector and stops at the first other argument. */
export function parseSelector(reader: InetReader, ns: NetNs): XfrmSelector {
  const sel: MutableSelector = { ...ANY_SELECTOR };
  let ports = false;
  let types = false;
  while (isSelector(reader.peek())) {
    const arg = reader.next();
    const value = reader.next();
    if (arg === "src" || arg === "dst") setPrefix(sel, arg, reader.prefix(value));
    else if (arg === "dev")
      sel.ifindex = value === "none" ? 0 : parseDeviceArg(ns, value, '"DEV" is invalid').ifindex;
    else if (arg === "proto") sel.proto = value === "any" ? 0 : UPPER_PROTOCOLS.parse(value);
    else {
      const isType = arg === "type" || arg === "code";
      types ||= isType;
      ports ||= !isType;
      setPort(sel, arg === "sport" || arg === "type", value, isType);
    }
  }
  checkUpper(sel.proto, ports, types);
  return reader.family === 6 ? { ...sel, family: 6 } : sel;
}

function setPrefix(sel: MutableSelector, arg: string, { addr, len }: Prefix): void {
  if (arg === "src") [sel.saddr, sel.prefixLenS] = [addr, len];
  else [sel.daddr, sel.prefixLenD] = [addr, len];
}

/** Parses a port or an ICMP type or code. Port 0 is a wildcard; type or code 0 matches only 0. */
function setPort(sel: MutableSelector, source: boolean, text: string, isType: boolean): void {
  const port = parseNumberArg(text, isType ? "value is invalid" : '"PORT" is invalid');
  const mask = port !== 0 || isType ? 0xffff : 0;
  if (source) [sel.sport, sel.sportMask] = [port, mask];
  else [sel.dport, sel.dportMask] = [port, mask];
}

function checkUpper(proto: number, ports: boolean, types: boolean): void {
  const name = UPPER_PROTOCOLS.text(proto);
  if (ports && proto !== IPPROTO_TCP && proto !== IPPROTO_UDP && proto !== IPPROTO_SCTP)
    throw new UsageError(`"sport" and "dport" are invalid with proto=${proto === 0 ? "ip" : name}`, 1);
  if (types && proto !== IPPROTO_ICMP && proto !== IPPROTO_ICMPV6)
    throw new UsageError(`"type" and "code" are invalid with proto=${proto === 0 ? "ip" : name}`, 1);
}

/** Parses the template that follows `tmpl`. */
export function parseTmpl(reader: InetReader): XfrmTmpl {
  // A tunnel may have another family than the packets in it.
  reader.family = 0;
  let id: IdArgs | null = null;
  let reqid = 0;
  let mode: XfrmMode = "transport";
  let optional = false;
  while (!reader.done) {
    const arg = reader.peek();
    if (isId(arg)) {
      if (id !== null) break;
      id = parseXfrmId(reader);
      continue;
    }
    if (arg !== "mode" && arg !== "reqid" && arg !== "level") break;
    reader.next();
    const value = reader.next();
    if (arg === "mode") mode = parseMode(value);
    else if (arg === "reqid") reqid = parseNumberArg(value, "REQID value is invalid") | 0;
    else if (value === "required" || value === "use") optional = value === "use";
    else throw invarg("LEVEL value is invalid", value);
  }
  return { saddr: id?.saddr ?? 0, daddr: id?.daddr ?? 0, spi: id?.spi ?? 0, reqid, mode, optional };
}
