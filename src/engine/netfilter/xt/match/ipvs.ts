/**
 * The ipvs match (libxt_ipvs.c, net/netfilter/xt_ipvs.c) selects packets that IPVS has forwarded, by virtual
 * service.
 */

import { SysError } from "../../../../util/errors.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import { IP_CT_ESTABLISHED_REPLY, type Skb } from "../../../core/skb.ts";
import { protocolNumber } from "../../../libxtables/names.ts";
import { badValue, type ParsedOption, parameterProblem, withOptionBit } from "../../../libxtables/options.ts";
import { hostMaskOption, hostName, portOption } from "../../../libxtables/values.ts";
import { ipDaddr, ipProtocol, ipSaddr } from "../../../wire/inet.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../wire/ipv4.ts";
import { udpDport, udpSport } from "../../../wire/udp.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { not, transportOffset } from "../packet.ts";

const PROPERTY = 1;
const PROTO = 2;
const VADDR = 4;
const VPORT = 8;
const DIR = 16;
const METHOD = 32;
const VPORTCTL = 64;

/** Forwarding methods (IP_VS_CONN_F_FWD_MASK). */
const METHODS: ReadonlyMap<string, number> = new Map([
  ["GATE", 3],
  ["IPIP", 2],
  ["MASQ", 0],
]);

/** The parts of an IPVS connection that the match reads. IPVS is a higher layer and cannot be imported. */
interface ServiceConn {
  readonly vaddr: number;
  readonly vport: number;
  readonly method: number;
  readonly control: ServiceConn | null;
}

interface ServiceConns {
  readonly conns: {
    findOut(protocol: number, saddr: number, sport: number, caddr: number, cport: number): ServiceConn | null;
  };
}

export interface IpvsMatch {
  readonly name: "ipvs";
  /** Bit masks of the given and the inverted options. An inverted {@link DIR} means REPLY. */
  readonly flags: number;
  readonly invert: number;
  readonly proto: number;
  readonly addr: number;
  readonly mask: number;
  readonly port: number;
  readonly method: number;
  readonly controlPort: number;
}

/** Parses one option and returns its flag bit and fields. */
function operandOf(opt: ParsedOption): [number, Partial<IpvsMatch>] {
  const { name, value } = opt;
  if (name === "ipvs") return [PROPERTY, {}];
  if (name === "vproto") {
    const proto = protocolNumber(value);
    if (proto === null) parameterProblem(`unknown protocol "${value}" specified`);
    return [PROTO, { proto }];
  }
  if (name === "vaddr") {
    const [addr, mask] = hostMaskOption("ipvs", opt);
    return [VADDR, { addr, mask }];
  }
  if (name === "vport") return [VPORT, { port: portOption(value) }];
  if (name === "vportctl") return [VPORTCTL, { controlPort: portOption(value) }];
  const word = value.toUpperCase();
  if (name === "vdir") {
    if (word !== "ORIGINAL" && word !== "REPLY") badValue("ipvs", name, value);
    return [DIR, {}];
  }
  return [METHOD, { method: METHODS.get(word) ?? badValue("ipvs", name, value) }];
}

function finished(spec: IpvsMatch): IpvsMatch {
  if (spec.flags === PROPERTY) return spec;
  if ((spec.invert & PROPERTY) !== 0) parameterProblem("! --ipvs cannot be together with other options");
  return { ...spec, flags: spec.flags & ~PROPERTY };
}

/** Formats the options. `prefix` is `--` for iptables-save and empty for `iptables -L`. */
function formatOptions(spec: IpvsMatch, prefix: string, numeric: boolean): string {
  const { flags, invert, addr, mask } = spec;
  const option = (bit: number, text: string): string =>
    (flags & bit) === 0 ? "" : `${not((invert & bit) !== 0 && bit !== DIR)} ${prefix}${text}`;
  const host = !numeric && addr === 0 ? "anywhere" : hostName(addr, mask, numeric);
  const method = [...METHODS].find((entry) => entry[1] === spec.method)?.[0] ?? "";
  return [
    option(PROPERTY, "ipvs"),
    option(PROTO, `vproto ${spec.proto}`),
    option(VADDR, `vaddr ${host}`),
    option(VPORT, `vport ${spec.port}`),
    option(DIR, `vdir ${(invert & DIR) === 0 ? "ORIGINAL" : "REPLY"}`),
    option(METHOD, `vmethod ${method}`),
    option(VPORTCTL, `vportctl ${spec.controlPort}`),
  ].join("");
}

/** Finds the IPVS connection of a packet to a real server by looking up the reverse tuple. */
function connOf(ns: NetNs, skb: Skb): ServiceConn | null {
  const { view, data, tail } = skb;
  const proto = ipProtocol(view, data);
  const off = transportOffset(skb);
  if ((proto !== IPPROTO_TCP && proto !== IPPROTO_UDP) || off + 4 > tail) return null;
  const { conns } = ns.ipvs as ServiceConns;
  return conns.findOut(
    proto,
    ipDaddr(view, data),
    udpDport(view, off),
    ipSaddr(view, data),
    udpSport(view, off),
  );
}

function isReply(skb: Skb): boolean {
  return skb.ctInfo >= IP_CT_ESTABLISHED_REPLY;
}

function connMatches(spec: IpvsMatch, skb: Skb, conn: ServiceConn): boolean {
  const { flags, invert } = spec;
  if ((flags & VPORT) !== 0 && (conn.vport === spec.port) === ((invert & VPORT) !== 0)) return false;
  if ((flags & VPORTCTL) !== 0) {
    const { control } = conn;
    const matches = control !== null && control.vport === spec.controlPort;
    if (matches === ((invert & VPORTCTL) !== 0)) return false;
  }
  if ((flags & DIR) !== 0 && (ctOf(skb) === null || isReply(skb) !== ((invert & DIR) !== 0))) return false;
  if ((flags & METHOD) !== 0 && (conn.method === spec.method) === ((invert & METHOD) !== 0)) return false;
  const sameAddr = ((conn.vaddr ^ spec.addr) & spec.mask) === 0;
  return (flags & VADDR) === 0 || sameAddr !== ((invert & VADDR) !== 0);
}

function matches(spec: IpvsMatch, ns: NetNs, skb: Skb): boolean {
  if (!skb.ipvsProperty) return false;
  const { flags, invert, proto } = spec;
  if ((flags & PROTO) !== 0 && (ipProtocol(skb.view, skb.data) === proto) === ((invert & PROTO) !== 0))
    return false;
  const conn = connOf(ns, skb);
  return conn !== null && connMatches(spec, skb, conn);
}

export const IPVS: XtMatch<IpvsMatch> = {
  name: "ipvs",
  options: [
    { name: "ipvs", arg: false, invert: true },
    { name: "vproto", arg: true, invert: true },
    { name: "vaddr", arg: true, invert: true },
    { name: "vport", arg: true, invert: true },
    { name: "vdir", arg: true },
    { name: "vmethod", arg: true, invert: true },
    { name: "vportctl", arg: true, invert: true },
  ],
  noOptionError: "IPVS: At least one option is required",
  init: () => ({
    name: "ipvs",
    flags: 0,
    invert: 0,
    proto: 0,
    addr: 0,
    mask: 0,
    port: 0,
    method: 0,
    controlPort: 0,
  }),
  parse: (opt, spec) => {
    const [bit, operand] = operandOf(opt);
    const isInverted = bit === DIR ? opt.value.toUpperCase() === "REPLY" : opt.invert;
    return { ...operand, ...withOptionBit(spec, bit, isInverted) };
  },
  finish: finished,
  check: (_, { ns }) => {
    if (!ns.kernel.modules.request("xt_ipvs")) throw new SysError("ENOENT");
  },
  pure: true,
  cacheable: true,
  sharedReads: ({ flags }) => (flags === PROPERTY ? {} : undefined),
  reads: ({ flags }) => ((flags & (VADDR | VPORT | VPORTCTL)) === 0 ? "path" : "tuple"),
  save: (spec) => formatOptions(spec, "--", true),
  print: (spec, numeric) => formatOptions(spec, "", numeric),
  run: (spec) => {
    const { flags, invert } = spec;
    if (flags === PROPERTY) return (skb) => matchIf(skb.ipvsProperty === (invert === 0));
    return (skb, ns) => matchIf(matches(spec, ns, skb));
  },
};
