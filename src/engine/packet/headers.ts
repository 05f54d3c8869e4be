/** Finds the headers of a frame, through tunnels and ICMP errors. The decoder, traces and the report share this walk. */
import { ARP_LEN, arpIsEthIp4 } from "../wire/arp.ts";
import { ESP_HLEN } from "../wire/esp.ts";
import { ETH_HLEN, ETH_P_ARP, ETH_P_IP, ETH_P_IPV6, ethType } from "../wire/ethernet.ts";
import { ETH_P_TEB, GRE_HLEN, greFlags, greHeaderLen, greProtocol } from "../wire/gre.ts";
import { ICMP_HLEN, icmpIsError, icmpType } from "../wire/icmp.ts";
import { icmpv6IsError } from "../wire/icmpv6.ts";
import { ipFragOff, ipHeaderLen, ipProtocol, ipTotLen, isIp6Header } from "../wire/inet.ts";
import {
  IP_HLEN,
  IP_OFFSET,
  IPPROTO_ESP,
  IPPROTO_GRE,
  IPPROTO_ICMP,
  IPPROTO_ICMPV6,
  IPPROTO_IPIP,
  IPPROTO_TCP,
  IPPROTO_UDP,
  ipVersion,
} from "../wire/ipv4.ts";
import { IP6_HLEN } from "../wire/ipv6.ts";
import { TCP_HLEN, tcpDoff } from "../wire/tcp.ts";
import { UDP_HLEN, udpDport } from "../wire/udp.ts";
import { VXLAN_HF_VNI, VXLAN_HLEN, vxlanFlags } from "../wire/vxlan.ts";

export type HeaderName =
  "ethernet" | "arp" | "ip" | "ip6" | "icmp" | "icmp6" | "udp" | "tcp" | "vxlan" | "gre" | "esp";

/** Captures of real networks also have headers that the emulator's own traces do not look into. */
export type CapturedHeaderName = HeaderName | "vlan" | "geneve";

/** The position of a header in a frame, in bytes. */
export interface Header<Name = HeaderName> {
  readonly name: Name;
  readonly off: number;
  /** 0 if the previous header announces this one, but it is truncated or malformed. It is then the last. */
  readonly length: number;
  /** The end of its payload, which excludes Ethernet padding. */
  readonly end: number;
}

interface Format<Name = HeaderName> {
  readonly minLength: number;
  /** Returns the length of a header that is not always `minLength` long, or 0 if it is malformed. */
  readonly length?: (view: DataView, off: number) => number;
  /** Returns the header that follows, if it is known. */
  readonly next?: (view: DataView, off: number, end: number) => Name | undefined;
}

/** Deeper headers count as payload, so that a crafted frame cannot exhaust the stack of a reader. */
const MAX_HEADERS = 33;

const BY_ETHER_TYPE: Readonly<Record<number, HeaderName>> = {
  [ETH_P_IP]: "ip",
  [ETH_P_IPV6]: "ip6",
  [ETH_P_ARP]: "arp",
};
const BY_GRE_PROTOCOL: Readonly<Record<number, HeaderName>> = {
  [ETH_P_IP]: "ip",
  [ETH_P_IPV6]: "ip6",
  [ETH_P_TEB]: "ethernet",
};
const BY_IP_PROTOCOL: Readonly<Record<number, HeaderName>> = {
  [IPPROTO_ICMP]: "icmp",
  [IPPROTO_ICMPV6]: "icmp6",
  [IPPROTO_IPIP]: "ip",
  [IPPROTO_TCP]: "tcp",
  [IPPROTO_UDP]: "udp",
  [IPPROTO_GRE]: "gre",
  [IPPROTO_ESP]: "esp",
};

/** VXLAN can use any port, so it is recognized by its flags and its reserved bytes. */
export const isVxlan = (view: DataView, off: number, end: number): boolean =>
  end >= off + VXLAN_HLEN + ETH_HLEN &&
  vxlanFlags(view, off) === VXLAN_HF_VNI &&
  view.getUint8(off + VXLAN_HLEN - 1) === 0;

function afterIp(view: DataView, off: number): HeaderName | undefined {
  const name = BY_IP_PROTOCOL[ipProtocol(view, off)];
  const isOtherFamily = name === (isIp6Header(view, off) ? "icmp" : "icmp6");
  return (ipFragOff(view, off) & IP_OFFSET) !== 0 || isOtherFamily ? undefined : name;
}

const FORMATS: Readonly<Record<HeaderName, Format>> = {
  ethernet: { minLength: ETH_HLEN, next: (view, off) => BY_ETHER_TYPE[ethType(view, off)] },
  arp: { minLength: ARP_LEN, length: (view, off) => (arpIsEthIp4(view, off) ? ARP_LEN : 0) },
  ip: {
    minLength: IP_HLEN,
    length: (view, off) => (ipVersion(view, off) === 4 ? ipHeaderLen(view, off) : 0),
    next: afterIp,
  },
  ip6: {
    minLength: IP6_HLEN,
    length: (view, off) => (isIp6Header(view, off) ? ipHeaderLen(view, off) : 0),
    next: afterIp,
  },
  icmp6: {
    minLength: ICMP_HLEN,
    next: (view, off) => (icmpv6IsError(icmpType(view, off)) ? "ip6" : undefined),
  },
  icmp: { minLength: ICMP_HLEN, next: (view, off) => (icmpIsError(icmpType(view, off)) ? "ip" : undefined) },
  udp: {
    minLength: UDP_HLEN,
    next: (view, off, end) => (isVxlan(view, off + UDP_HLEN, end) ? "vxlan" : undefined),
  },
  tcp: { minLength: TCP_HLEN, length: tcpDoff },
  vxlan: { minLength: VXLAN_HLEN, next: () => "ethernet" },
  gre: {
    minLength: GRE_HLEN,
    length: (view, off) => greHeaderLen(greFlags(view, off)),
    next: (view, off) => BY_GRE_PROTOCOL[greProtocol(view, off)],
  },
  esp: { minLength: ESP_HLEN },
};

const VLAN_HLEN = 4;
const VLAN_ETHER_TYPES = [0x8100, 0x88a8];
const GENEVE_HLEN = 8;
const GENEVE_PORT = 6081;
const IPPROTO_IPV6 = 41;

const afterEtherType = (type: number): CapturedHeaderName | undefined =>
  VLAN_ETHER_TYPES.includes(type) ? "vlan" : BY_ETHER_TYPE[type];

function afterCapturedIp(view: DataView, off: number): HeaderName | undefined {
  const carriesIp6 = ipProtocol(view, off) === IPPROTO_IPV6 && (ipFragOff(view, off) & IP_OFFSET) === 0;
  return carriesIp6 ? "ip6" : afterIp(view, off);
}

/** The flags of VXLAN with the group policy extension. */
const VXLAN_GBP_FLAGS = 0x88;
const VXLAN_PORTS = [4789, 8472];

/** Any datagram can start as a tunnel header does, so the port or the inner EtherType must agree. */
function afterCapturedUdp(view: DataView, udp: number, end: number): CapturedHeaderName | undefined {
  const off = udp + UDP_HLEN;
  if (off + VXLAN_HLEN > end) return undefined;
  const port = udpDport(view, udp);
  const flags = view.getUint8(off);
  if (port === GENEVE_PORT && flags >> 6 === 0 && view.getUint16(off + 2) in BY_GRE_PROTOCOL) return "geneve";
  if (VXLAN_PORTS.includes(port) && (flags === VXLAN_GBP_FLAGS || vxlanFlags(view, off) === VXLAN_HF_VNI))
    return "vxlan";
  return isVxlan(view, off, end) && afterEtherType(ethType(view, off + VXLAN_HLEN)) ? "vxlan" : undefined;
}

const capturedFormats = (): Readonly<Record<CapturedHeaderName, Format<CapturedHeaderName>>> => ({
  ...FORMATS,
  ethernet: { minLength: ETH_HLEN, next: (view, off) => afterEtherType(ethType(view, off)) },
  vlan: { minLength: VLAN_HLEN, next: (view, off) => afterEtherType(view.getUint16(off + 2)) },
  ip: { ...FORMATS.ip, next: afterCapturedIp },
  ip6: { ...FORMATS.ip6, next: afterCapturedIp },
  udp: { minLength: UDP_HLEN, next: afterCapturedUdp },
  geneve: {
    minLength: GENEVE_HLEN,
    length: (view, off) => GENEVE_HLEN + 4 * (view.getUint8(off) & 0x3f),
    next: (view, off) => BY_GRE_PROTOCOL[view.getUint16(off + 2)],
  },
});

/** The annotation lets the bundler omit the table from the pages. */
const CAPTURED_FORMATS = /* @__PURE__ */ capturedFormats();

function lengthOf({ minLength, length }: Format<string>, view: DataView, off: number, end: number): number {
  if (off + minLength > end) return 0;
  const found = length?.(view, off) ?? minLength;
  return found < minLength || off + found > end ? 0 : found;
}

/** Returns the headers of a frame or packet that starts with `first`, outermost first. There is at least one. */
export function walkHeaders(view: DataView, first: "ethernet" | "ip" | "ip6"): Header[] {
  const isIp6 = first === "ip" && view.byteLength >= IP6_HLEN && isIp6Header(view, 0);
  return walk(FORMATS, view, isIp6 ? "ip6" : first, 0, view.byteLength);
}

/** Returns the headers of a real frame between `off`, where its link header ends, and `end`. There may be none. */
export function walkCaptured(
  view: DataView,
  etherType: number,
  off: number,
  end: number,
): Header<CapturedHeaderName>[] {
  return walk(CAPTURED_FORMATS, view, afterEtherType(etherType), off, end);
}

/** The end of {@link walkCaptured}, found without allocating. It stops at ICMP, and before a malformed header. */
export class InnermostHeaders {
  /** The last header and its offset. */
  name: CapturedHeaderName | undefined = undefined;
  last = 0;
  /** The offsets of the last IP header, and of the first byte after all headers. */
  ip = 0;
  payload = 0;

  read(view: DataView, etherType: number, start: number, end: number): void {
    this.name = undefined;
    this.payload = start;
    if (etherType === ETH_P_IP && this.readsPlainTcp(view, start, end)) return;
    let name = afterEtherType(etherType);
    for (let count = 0; name !== undefined && count < MAX_HEADERS; count++) {
      const format: Format<CapturedHeaderName> = CAPTURED_FORMATS[name];
      const off = this.payload;
      const length = lengthOf(format, view, off, end);
      if (length === 0) return;
      if (name === "ip" || name === "ip6") this.ip = off;
      this.name = name;
      this.last = off;
      this.payload = off + length;
      name = name === "icmp" || name === "icmp6" ? undefined : format.next?.(view, off, end);
    }
  }

  /** Most frames of a transfer need no walk. */
  private readsPlainTcp(view: DataView, ip: number, end: number): boolean {
    const tcp = ip + IP_HLEN;
    if (tcp + TCP_HLEN > end || ipHeaderLen(view, ip) !== IP_HLEN) return false;
    if (ipProtocol(view, ip) !== IPPROTO_TCP || (ipFragOff(view, ip) & IP_OFFSET) !== 0) return false;
    this.name = "tcp";
    this.ip = ip;
    this.last = tcp;
    this.payload = tcp + tcpDoff(view, tcp);
    return true;
  }
}

function walk<Name extends string>(
  formats: Readonly<Record<Name, Format<Name>>>,
  view: DataView,
  first: Name | undefined,
  start: number,
  frameEnd: number,
): Header<Name>[] {
  const headers: Header<Name>[] = [];
  let name = first;
  let off = start;
  let end = frameEnd;
  while (name !== undefined && headers.length < MAX_HEADERS) {
    const format: Format<Name> = formats[name];
    const length = lengthOf(format, view, off, end);
    if ((name === "ip" || name === "ip6") && length > 0 && ipTotLen(view, off) >= length)
      end = Math.min(end, off + ipTotLen(view, off));
    headers.push({ name, off, length, end });
    name = length === 0 ? undefined : format.next?.(view, off, end);
    off += length;
  }
  return headers;
}
