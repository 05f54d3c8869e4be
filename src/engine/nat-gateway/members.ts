/**
 * A security group's filter between its members (`members: filtered`). Their packets need not cross the gateway, so it
 * works at the switch ports of the inside segments. As in a cloud, each member has its own session for a flow.
 */
import { applyLazyHeaders } from "../core/flow-cache/lazy-encap.ts";
import { type HookFn, NF_ACCEPT, NF_INET_PRE_ROUTING, type Verdict } from "../core/hooks.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { Skb } from "../core/skb.ts";
import { nicOf } from "../drivers/nic.ts";
import { type PortFilter, type Segment, SwitchPort } from "../drivers/segment.ts";
import { type IfAddr, inDevOf, inetIfaMatch } from "../ipv4/in-device.ts";
import {
  ETH_HLEN,
  ETH_P_ARP,
  ETH_P_IP,
  ETH_P_IPV6,
  ethDstHi,
  ethDstLo,
  ethSrcHi,
  ethSrcLo,
  ethType,
} from "../wire/ethernet.ts";
import { ICMP_HLEN } from "../wire/icmp.ts";
import { isNdiscType } from "../wire/icmpv6.ts";
import {
  IP_HLEN,
  IP_OFFSET,
  IPPROTO_ICMPV6,
  IPPROTO_TCP,
  ipFragOff,
  ipHeaderLen,
  ipSaddr,
} from "../wire/ipv4.ts";
import { IP6_HLEN, ip6NextHeader } from "../wire/ipv6.ts";
import { dropPacket } from "./decision.ts";
import type { Opening } from "./hosts.ts";
import { Flow } from "./packet.ts";
import { INBOUND, OUTBOUND, type Session } from "./session.ts";
import { recordEnd } from "./session-history.ts";
import type { SessionTable } from "./session-table.ts";
import { admits } from "./sources.ts";

const NO_ADDRESSES: readonly IfAddr[] = [];

function segmentOf(dev: NetDevice): Segment | null {
  const port = nicOf(dev)?.port;
  return port instanceof SwitchPort ? port.segment : null;
}

function hasAddress(dev: NetDevice, addr: number): boolean {
  const addresses = inDevOf(dev)?.addresses ?? NO_ADDRESSES;
  for (let i = 0; i < addresses.length; i++) if (addresses[i].local === addr) return true;
  return false;
}

/** Reports whether an address belongs to another host in a subnet of a device. */
function isNeighbour(dev: NetDevice, addr: number): boolean {
  const addresses = inDevOf(dev)?.addresses ?? NO_ADDRESSES;
  for (let i = 0; i < addresses.length; i++)
    if (inetIfaMatch(addr, addresses[i])) return !hasAddress(dev, addr);
  return false;
}

const isNdisc = ({ view, data, tail }: Skb): boolean =>
  ethType(view, data) === ETH_P_IPV6 &&
  data + ETH_HLEN + IP6_HLEN < tail &&
  ip6NextHeader(view, data + ETH_HLEN) === IPPROTO_ICMPV6 &&
  isNdiscType(view.getUint8(data + ETH_HLEN + IP6_HLEN));

/** The filter of one inside segment. */
export class MemberFilter implements PortFilter {
  /** Judges an IPv4 packet for the NIC `inDev`. It has the form of a hook, so that `reach` can watch it as one. */
  fn: HookFn = (_ns, skb, _hook, inDev) => this.judge(skb, inDev!);
  /** The gateway's NIC on the segment, which traces name as the place of a drop. */
  private readonly dev: NetDevice;
  /** The gateway's NICs on all inside segments. */
  private readonly inside: readonly NetDevice[];
  private readonly table: SessionTable;
  private readonly flow = new Flow();

  constructor(table: SessionTable, dev: NetDevice, inside: readonly NetDevice[]) {
    this.table = table;
    this.dev = dev;
    this.inside = inside;
  }

  /** Applies the settings to the segment. */
  install(): void {
    const segment = segmentOf(this.dev);
    if (segment === null) return;
    const { preset, traits, members } = this.table.settings;
    segment.cloud = traits.isCloud ? preset : null;
    if (members === "filtered") segment.filter = this;
    else if (segment.filter === this) segment.filter = null;
  }

  passes(skb: Skb, to: NetDevice): boolean {
    if (to === this.dev) return true;
    applyLazyHeaders(skb);
    const { view, data } = skb;
    const hi = ethDstHi(view, data);
    const isForHost = (hi === to.addrHi && ethDstLo(view, data) === to.addrLo) || to.rxHandler !== null;
    const type = ethType(view, data);
    if ((hi & 0x100) !== 0 || !isForHost || type === ETH_P_ARP) return true;
    const isRouted = ethSrcHi(view, data) === this.dev.addrHi && ethSrcLo(view, data) === this.dev.addrLo;
    if (type !== ETH_P_IP) {
      if (!isNdisc(skb) && (!isRouted || this.inside.length > 1))
        this.table.kernel.noteMet("`members: filtered` for IPv6 and VLANs", "their packets pass", "any");
      return true;
    }
    const ip = data + ETH_HLEN;
    if (ip + IP_HLEN > skb.tail || (isRouted && !this.isMember(ipSaddr(view, ip)))) return true;
    // Later fragments have no ports, and are useless without the first.
    if ((ipFragOff(view, ip) & IP_OFFSET) !== 0) return true;
    skb.data = ip;
    skb.netOff = ip;
    if (this.fn(this.dev.ns, skb, NF_INET_PRE_ROUTING, to, null, null) !== NF_ACCEPT) return false;
    skb.data = data;
    return true;
  }

  /** Reports whether an int32 address is that of a host on an inside segment. */
  isMember(addr: number): boolean {
    for (let i = 0; i < this.inside.length; i++) if (isNeighbour(this.inside[i], addr)) return true;
    return false;
  }

  private judge(skb: Skb, to: NetDevice): Verdict {
    const { flow } = this;
    if (!flow.read(skb, skb.netOff, true)) return NF_ACCEPT;
    if (!flow.isIcmpError) this.trackSender();
    // Another gateway on the segment is no member.
    if (to.ns.natGateway !== null || (flow.isIcmpError && this.isRelated(skb))) return NF_ACCEPT;
    flow.read(skb, skb.netOff, false);
    const known = flow.isIcmpError ? null : this.find();
    if (known?.carries(flow.isOpening)) {
      known.track(INBOUND, flow.tcpFlags);
      return NF_ACCEPT;
    }
    const { preset, traits } = this.table.settings;
    const opening = this.opening(to, true);
    const isStale = known !== null && flow.proto === IPPROTO_TCP && !flow.isOpening;
    if (opening?.sources === null && !traits.tracksOpenPorts) return NF_ACCEPT;
    if (opening !== null && !isStale) {
      if (!flow.isIcmpError) this.add().track(INBOUND, flow.tcpFlags);
      return NF_ACCEPT;
    }
    skb.dev = this.dev;
    if (!isStale) {
      const event = this.opening(to, false) === null ? "between-members" : "other-source";
      return dropPacket(skb, preset, event, { key: "members" });
    }
    recordEnd(this.dev.ns, known);
    return dropPacket(skb, preset, known.isFlushed ? "flushed" : "expired", { timer: known.timer });
  }

  /** A member may send anything. A TCP connection that is older than the filter gets a session too. */
  private trackSender(): void {
    const { flow } = this;
    const known = this.find();
    if (known?.carries(flow.isOpening)) known.track(OUTBOUND, flow.tcpFlags);
    else if (flow.isOpening || (known === null && flow.proto === IPPROTO_TCP))
      this.add().track(OUTBOUND, flow.tcpFlags);
  }

  /** Reports whether an ICMP error quotes a packet that its receiver has sent in a live session. */
  private isRelated(skb: Skb): boolean {
    const quoted = skb.netOff + ipHeaderLen(skb.view, skb.netOff) + ICMP_HLEN;
    return this.flow.read(skb, quoted, true) && this.find()?.isLive === true;
  }

  private find(): Session | null {
    const { proto, addr, port, remoteAddr, remotePort } = this.flow;
    return this.table.outbound.find(proto, addr, port, remoteAddr, remotePort);
  }

  private add(): Session {
    const { proto, addr, port, remoteAddr, remotePort } = this.flow;
    return this.table.add(
      {
        proto,
        insideAddr: addr,
        insidePort: port,
        publicAddr: addr,
        publicPort: port,
        remoteAddr,
        remotePort,
      },
      false,
    );
  }

  /** The entries of a member also cover the packets that it forwards, such as those of its pods. */
  private opening(to: NetDevice, checksSource: boolean): Opening | null {
    const { proto, addr, port, remoteAddr } = this.flow;
    const { open } = this.table.settings;
    for (let i = 0; i < open.length; i++) {
      const one = open[i];
      if (one.proto !== proto || (one.insidePort !== 0 && one.insidePort !== port)) continue;
      if (one.insideAddr !== addr && !hasAddress(to, one.insideAddr)) continue;
      if (!checksSource || admits(one.sources, remoteAddr)) return one;
    }
    return null;
  }
}
