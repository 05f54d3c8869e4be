/** Decodes the headers of a frame for display, and compares them between steps. */
import { type HeaderName, walkHeaders } from "../../engine/packet/headers.ts";
import { formatIp4, formatMac } from "../../engine/wire/address.ts";
import { arpOp, arpSpa, arpTpa } from "../../engine/wire/arp.ts";
import { espSeq, espSpi } from "../../engine/wire/esp.ts";
import { ethDstHi, ethDstLo, ethSrcHi, ethSrcLo, ethType } from "../../engine/wire/ethernet.ts";
import { greProtocol } from "../../engine/wire/gre.ts";
import { icmpCode, icmpType } from "../../engine/wire/icmp.ts";
import {
  ipDaddr,
  ipFragOff,
  ipId,
  ipProtocol,
  ipSaddr,
  ipTos,
  ipTotLen,
  ipTtl,
} from "../../engine/wire/inet.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { IP_DF, IP_MF, IP_OFFSET } from "../../engine/wire/ipv4.ts";
import { ip6FlowLabel } from "../../engine/wire/ipv6.ts";
import { tcpAckSeq, tcpDport, tcpFlags, tcpSeq, tcpSport, tcpWindow } from "../../engine/wire/tcp.ts";
import { udpDport, udpSport } from "../../engine/wire/udp.ts";
import { vxlanVni } from "../../engine/wire/vxlan.ts";

/** The values of a header, by name. */
type Fields = Readonly<Record<string, string | number>>;

export interface Layer {
  readonly name: string;
  readonly off: number;
  readonly fields: Fields;
}

const FLAG_NAMES = ["FIN", "SYN", "RST", "PSH", "ACK", "URG", "ECE", "CWR"];

const hex = (value: number, digits: number) => `0x${(value >>> 0).toString(16).padStart(digits, "0")}`;

function fragmentText(value: number): string {
  const flags = [(value & IP_DF) !== 0 ? "DF" : "", (value & IP_MF) !== 0 ? "MF" : ""].filter(
    (flag) => flag !== "",
  );
  const offset = (value & IP_OFFSET) * 8;
  return [...flags, ...(offset > 0 ? [`offset ${offset}`] : [])].join(" ") || "none";
}

type FieldReader = (view: DataView, off: number) => Fields;

const icmpFields: FieldReader = (view, off) => ({
  "type/code": `${icmpType(view, off)}/${icmpCode(view, off)}`,
});

const LABELS: Partial<Record<HeaderName, string>> = { ethernet: "Ethernet", ip6: "IPv6", icmp6: "ICMPv6" };

const FIELDS: Readonly<Record<HeaderName, FieldReader>> = {
  ethernet: (view, off) => ({
    destination: formatMac(ethDstHi(view, off), ethDstLo(view, off)),
    source: formatMac(ethSrcHi(view, off), ethSrcLo(view, off)),
    type: hex(ethType(view, off), 4),
  }),
  arp: (view, off) => ({
    operation: arpOp(view, off) === 1 ? "request" : "reply",
    sender: formatIp4(arpSpa(view, off)),
    target: formatIp4(arpTpa(view, off)),
  }),
  ip: (view, off) => ({
    source: formatIp4(ipSaddr(view, off)),
    destination: formatIp4(ipDaddr(view, off)),
    TTL: ipTtl(view, off),
    TOS: hex(ipTos(view, off), 2),
    id: ipId(view, off),
    flags: fragmentText(ipFragOff(view, off)),
    length: ipTotLen(view, off),
    protocol: ipProtocol(view, off),
  }),
  ip6: (view, off) => ({
    source: formatIp(ipSaddr(view, off), 6),
    destination: formatIp(ipDaddr(view, off), 6),
    "hop limit": ipTtl(view, off),
    "traffic class": hex(ipTos(view, off), 2),
    "flow label": hex(ip6FlowLabel(view, off), 5),
    fragment: fragmentText(ipFragOff(view, off) & ~IP_DF),
    length: ipTotLen(view, off),
    protocol: ipProtocol(view, off),
  }),
  icmp: icmpFields,
  icmp6: icmpFields,
  tcp: (view, off) => ({
    "source port": tcpSport(view, off),
    "destination port": tcpDport(view, off),
    flags: FLAG_NAMES.filter((_, bit) => (tcpFlags(view, off) & (1 << bit)) !== 0).join(" "),
    sequence: tcpSeq(view, off) >>> 0,
    acknowledgment: tcpAckSeq(view, off) >>> 0,
    window: tcpWindow(view, off),
  }),
  udp: (view, off) => ({ "source port": udpSport(view, off), "destination port": udpDport(view, off) }),
  vxlan: (view, off) => ({ VNI: vxlanVni(view, off) }),
  gre: (view, off) => ({ protocol: hex(greProtocol(view, off), 4) }),
  esp: (view, off) => ({ SPI: hex(espSpi(view, off), 8), sequence: espSeq(view, off) >>> 0 }),
};

/** Returns the complete layers of a frame, outermost first, without the packet that an ICMP error quotes. */
export function layersOf(bytes: Uint8Array, isRaw: boolean): Layer[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const layers: Layer[] = [];
  for (const { name, off, length } of walkHeaders(view, isRaw ? "ip" : "ethernet")) {
    if (length === 0) break;
    layers.push({ name: LABELS[name] ?? name.toUpperCase(), off, fields: FIELDS[name](view, off) });
    if (name === "icmp" || name === "icmp6") break;
  }
  return layers;
}

export interface Change {
  readonly text: string;
  readonly before: string;
  readonly after: string;
}

/** Returns the name of the tunnel whose last header is `layer`, or "". */
function tunnelName({ name }: Layer, i: number, layers: readonly Layer[]): string {
  if (name === "IP" && layers[i + 1]?.name === "IP") return "IPIP";
  return name === "VXLAN" || name === "GRE" || name === "ESP" ? name : "";
}

/** Returns the layers inside the innermost tunnel. */
function innermost(layers: readonly Layer[]): readonly Layer[] {
  return layers.slice(layers.map(tunnelName).findLastIndex((name) => name !== "") + 1);
}

/** Returns the header changes between two frames of one packet. */
export function changesBetween(before: readonly Layer[], after: readonly Layer[]): Change[] {
  const changes: Change[] = [];
  const tunnels = (layers: readonly Layer[]) => layers.map(tunnelName).filter((name) => name !== "");
  const [oldTunnels, newTunnels] = [tunnels(before), tunnels(after)];
  for (const name of newTunnels.slice(oldTunnels.length))
    changes.push({ text: `encapsulated in ${name}`, before: "", after: "" });
  for (const name of oldTunnels.slice(newTunnels.length))
    changes.push({ text: `decapsulated from ${name}`, before: "", after: "" });
  const old = innermost(before);
  for (const layer of innermost(after)) {
    const same = old.find(({ name }) => name === layer.name);
    for (const [name, was] of Object.entries(same?.fields ?? {}))
      if (was !== layer.fields[name])
        changes.push({ text: `${layer.name} ${name}`, before: `${was}`, after: `${layer.fields[name]}` });
  }
  return changes;
}
