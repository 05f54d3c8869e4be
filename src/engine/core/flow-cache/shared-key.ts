/** The key of a shared path: all that can affect a packet, except for its ports, its length and most TCP flags. */
import { ETH_HLEN, ETH_P_IP, ethTypeBefore } from "../../wire/ethernet.ts";
import { l4ChecksumOk } from "../../wire/inet.ts";
import { IP_HLEN, IPPROTO_TCP, IPPROTO_UDP, ipDaddr, ipProtocol, ipSaddr } from "../../wire/ipv4.ts";
import { l4Ports } from "../../wire/ports.ts";
import { TCP_ACK, TCP_HLEN, TCP_RST, TCP_SYN, tcpCheck, tcpFlags } from "../../wire/tcp.ts";
import { UDP_HLEN, udpCheck, udpLen } from "../../wire/udp.ts";
import { VXLAN_HF_VNI, vxlanFlags } from "../../wire/vxlan.ts";
import { hasConntrack, type Skb } from "../skb.ts";
import { skbSockHash } from "../skb-scrub.ts";
import { TUNNEL_HLEN } from "./headers.ts";
import { NEGATIVE_ZERO, plainIp4Fields } from "./key.ts";
import type { Probe } from "./shared-step.ts";

/** Enough for the metadata, and for two Ethernet and IP headers with VXLAN between them. */
const MAX_WORDS = 20;

/** Reports whether a packet has none of the metadata that a key or the end of a path would lose. */
export function isBare(skb: Skb): boolean {
  return (
    (skb.mark | skb.ipcb | skb.vlanProto | skb.gsoSize) === 0 &&
    !hasConntrack(skb) &&
    !skb.ipvsProperty &&
    !skb.nfTrace &&
    skb.nfBridge === null &&
    skb.secPath === null
  );
}

/** Reports whether the UDP header at `l4` precedes IPv4 in VXLAN. Only the path shows whether a tunnel receives it. */
function looksLikeTunnel({ view, tail }: Skb, l4: number): boolean {
  return (
    l4 + TUNNEL_HLEN <= tail &&
    vxlanFlags(view, l4 + UDP_HLEN) === VXLAN_HF_VNI &&
    ethTypeBefore(view, l4 + TUNNEL_HLEN) === ETH_P_IP
  );
}

export class SharedKey {
  readonly words = new Int32Array(MAX_WORDS);
  length = 0;
  /** The receiving device, or the route of a local packet. */
  place: unknown = null;
  /** Whether the key includes the headers inside a tunnel. */
  isTunnel = false;
  private ports = 0;
  private innerPorts = 0;
  private tcpFlags = 0;

  /** Reads the key of a packet with `data` at its IP header. Returns false if it has none. */
  read(skb: Skb, endsAtBacklog: boolean): boolean {
    const { view, data } = skb;
    this.length = 0;
    if (skb.protocol !== ETH_P_IP || !isBare(skb) || !this.addPacket(skb, data, 1)) return false;
    const l4 = data + IP_HLEN;
    this.isTunnel = ipProtocol(view, data) === IPPROTO_UDP && looksLikeTunnel(skb, l4);
    this.ports = l4Ports(view, l4);
    if (this.isTunnel) {
      const inner = l4 + TUNNEL_HLEN;
      if (!this.addPacket(skb, inner, 2)) return false;
      this.innerPorts = l4Ports(view, inner + IP_HLEN);
      // The VNI and both MAC addresses.
      this.addWords(view, inner - ETH_HLEN - 4, 4);
    }
    this.addMetadata(skb, endsAtBacklog);
    return true;
  }

  /** Starts the lookup of the packet that was read last. */
  start(probe: Probe): void {
    probe.start(this.ports, this.innerPorts, this.tcpFlags);
  }

  get hash(): number {
    const { words, length } = this;
    let hash = 0;
    for (let i = 0; i < length; i++) hash = (Math.imul(hash, 31) + words[i]) | 0;
    return Math.imul(hash ^ (hash >>> 15), 0x9e3779b1);
  }

  equals(place: unknown, other: Int32Array): boolean {
    const { words, length } = this;
    if (place !== this.place || other.length !== length) return false;
    for (let i = 0; i < length; i++) if (other[i] !== words[i]) return false;
    return true;
  }

  /** Adds the valid TCP or UDP packet at `ip`, or returns false. From `csumLevel` on, its checksum is known to be right. */
  private addPacket(skb: Skb, ip: number, csumLevel: number): boolean {
    const { view, tail } = skb;
    const fields = plainIp4Fields(view, ip, tail);
    if (fields < 0) return false;
    const l4 = ip + IP_HLEN;
    const proto = ipProtocol(view, ip);
    let variant: number;
    if (proto === IPPROTO_TCP && tail - l4 >= TCP_HLEN && tcpCheck(view, l4) !== NEGATIVE_ZERO) {
      this.tcpFlags = tcpFlags(view, l4);
      variant = this.tcpFlags & (TCP_SYN | TCP_ACK | TCP_RST);
    } else if (proto === IPPROTO_UDP && udpLen(view, l4) === tail - l4) {
      this.tcpFlags = 0;
      variant = udpCheck(view, l4) === 0 ? 0 : 1;
    } else return false;
    const { words, length } = this;
    words[length] = (variant << 24) | fields | proto;
    words[length + 1] = ipSaddr(view, ip);
    words[length + 2] = ipDaddr(view, ip);
    this.length = length + 3;
    return skb.csumLevel >= csumLevel || l4ChecksumOk(view, ip, l4, tail - l4);
  }

  private addMetadata(skb: Skb, endsAtBacklog: boolean): void {
    const { words } = this;
    this.place = skb.dev ?? skb.dst;
    if (skb.dev === null) words[this.length++] = skb.nextHop;
    else if (skb.macOff < skb.data) this.addWords(skb.view, skb.macOff, 3);
    words[this.length++] = (skb.data << 16) | skb.csumStart;
    words[this.length++] = skb.priority;
    words[this.length++] =
      (skb.csumLevel << 8) |
      (skb.pktType << 5) |
      (skb.csumValid ? 16 : 0) |
      (skb.csumComplete ? 8 : 0) |
      (skb.sk === null ? 0 : 4) |
      (skbSockHash(skb) === 0 ? 0 : 2) |
      (endsAtBacklog ? 1 : 0);
  }

  private addWords(view: DataView, off: number, count: number): void {
    const { words, length } = this;
    for (let i = 0; i < count; i++) words[length + i] = view.getInt32(off + 4 * i);
    this.length = length + count;
  }
}
