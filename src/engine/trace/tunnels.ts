/**
 * Describes every type of tunnel in one form. A new type needs two record kinds in core/trace.ts and its rows here.
 * If it does not encrypt, packet/headers.ts must also know its header.
 */
import type { NetDevice } from "../core/net-device.ts";
import {
  isLateEspSeq,
  TRACE_IPTUNNEL_DECAP,
  TRACE_IPTUNNEL_ENCAP,
  TRACE_VXLAN_DECAP,
  TRACE_VXLAN_ENCAP,
  TRACE_WIREGUARD_IN,
  TRACE_WIREGUARD_OUT,
  TRACE_XFRM_IN,
  TRACE_XFRM_OUT,
  type TraceRecord,
} from "../core/trace.ts";
import type { Handshake, HandshakeKeys } from "../drivers/wireguard/noise.ts";
import { vxlanOf } from "../vxlan/vxlan-private.ts";
import { formatIp, formatIpPort } from "../wire/ip-address.ts";
import { IPPROTO_ESP, IPPROTO_GRE, IPPROTO_UDP } from "../wire/ipv4.ts";
import type { XfrmState } from "../xfrm/xfrm-state.ts";

/** The types of tunnels by their iproute2 names. `label` is the name in sentences. */
export const TUNNEL_TYPES = {
  vxlan: { label: "VXLAN", encrypts: false },
  geneve: { label: "Geneve", encrypts: false },
  ipip: { label: "IPIP", encrypts: false },
  gre: { label: "GRE", encrypts: false },
  esp: { label: "ESP", encrypts: true },
  wireguard: { label: "WireGuard", encrypts: true },
} as const;

export type TunnelType = keyof typeof TUNNEL_TYPES;

/** A packet entered or left a tunnel. */
export interface Tunnel {
  readonly type: TunnelType;
  /** True if the packet entered the tunnel. */
  readonly isEncap: boolean;
  /** The IP protocol of the outer packet. */
  readonly proto: number;
  /** The int32 address of the other end. */
  readonly remote: number;
  /** The UDP port of a VXLAN device, or of a peer of WireGuard or ESP in UDP; 0 for other protocols. */
  readonly port: number;
  readonly vni?: number;
  /** The security association of an ESP packet, and its sequence number. */
  readonly esp?: { readonly state: XfrmState; readonly seq: number };
  /** The keys of a WireGuard handshake initiation. */
  readonly keys?: HandshakeKeys;
  /** The handshake behind a WireGuard data message. */
  readonly handshake?: Handshake;
}

const vxlan = ({ a, b, ref }: TraceRecord<NetDevice>, isEncap: boolean): Tunnel => ({
  type: "vxlan",
  isEncap,
  proto: IPPROTO_UDP,
  remote: a,
  port: vxlanOf(ref)!.cfg.dstPort,
  vni: b,
});

const ipTunnel = ({ a, b }: TraceRecord, isEncap: boolean): Tunnel => ({
  type: b === IPPROTO_GRE ? "gre" : "ipip",
  isEncap,
  proto: b,
  remote: a,
  port: 0,
});

const esp = ({ b, ref }: TraceRecord<XfrmState>, isEncap: boolean): Tunnel => ({
  type: "esp",
  isEncap,
  proto: ref.encap === null ? IPPROTO_ESP : IPPROTO_UDP,
  remote: isEncap ? ref.spec.daddr : ref.spec.saddr,
  port: (isEncap ? ref.encap?.dport : ref.encap?.sport) ?? 0,
  esp: { state: ref, seq: b >>> 0 },
});

const wireguard = (
  { a, b, ref }: TraceRecord<HandshakeKeys | Handshake | null>,
  isEncap: boolean,
): Tunnel => ({
  type: "wireguard",
  isEncap,
  proto: IPPROTO_UDP,
  remote: a,
  port: b,
  keys: ref !== null && "ephemeral" in ref ? ref : undefined,
  handshake: ref !== null && "response" in ref ? ref : undefined,
});

type TunnelReader = readonly [kind: number, read: (record: TraceRecord<never>) => Tunnel];

const readers = (
  encap: number,
  decap: number,
  read: (record: TraceRecord<never>, isEncap: boolean) => Tunnel,
): TunnelReader[] => [
  [encap, (record) => read(record, true)],
  [decap, (record) => read(record, false)],
];

/** The record kinds of tunnels, for events.ts. */
export const TUNNEL_READERS: readonly TunnelReader[] = [
  ...readers(TRACE_VXLAN_ENCAP, TRACE_VXLAN_DECAP, vxlan),
  ...readers(TRACE_IPTUNNEL_ENCAP, TRACE_IPTUNNEL_DECAP, ipTunnel),
  ...readers(TRACE_XFRM_OUT, TRACE_XFRM_IN, esp),
  ...readers(TRACE_WIREGUARD_OUT, TRACE_WIREGUARD_IN, wireguard),
];

/** Returns 1 if a record encrypts the packet, -1 if it decrypts it, otherwise 0. */
export function encryptionStep({ kind }: TraceRecord): number {
  if (kind === TRACE_XFRM_OUT || kind === TRACE_WIREGUARD_OUT) return 1;
  return kind === TRACE_XFRM_IN || kind === TRACE_WIREGUARD_IN ? -1 : 0;
}

/** Returns the number of tunnels that a packet is in after `count` records. It allocates nothing. */
export function tunnelDepthAt(records: readonly TraceRecord[], count: number): number {
  let depth = 0;
  for (let i = 0; i < count; i++) {
    const { kind } = records[i];
    if (kind === TRACE_VXLAN_ENCAP || kind === TRACE_IPTUNNEL_ENCAP) depth++;
    else if (kind === TRACE_VXLAN_DECAP || kind === TRACE_IPTUNNEL_DECAP) depth--;
    else depth += encryptionStep(records[i]);
  }
  return depth;
}

/** Returns the line of a frame comment, such as `vxlan encap vni 4096 to 10.0.0.7`. */
export function tunnelText({ type, isEncap, proto, remote, port, vni, esp }: Tunnel): string {
  const action = `${type} ${isEncap ? "en" : "de"}${TUNNEL_TYPES[type].encrypts ? "crypt" : "cap"}`;
  if (esp !== undefined) {
    const spi = (esp.state.spec.spi >>> 0).toString(16).padStart(8, "0");
    const seq = isLateEspSeq(esp.seq) ? "" : ` seq ${esp.seq}`;
    return `${action} spi 0x${spi}${seq}${proto === IPPROTO_UDP ? " in udp" : ""}`;
  }
  const peer = `${isEncap ? "to" : "from"} ${vni !== undefined || port === 0 ? formatIp(remote) : formatIpPort(remote, port)}`;
  return vni === undefined ? `${action} ${peer}` : `${action} vni ${vni} ${peer}`;
}
