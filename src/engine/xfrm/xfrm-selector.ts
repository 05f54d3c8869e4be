/**
 * Traffic selectors of policies and states (struct xfrm_selector, xfrm_selector_match in
 * net/xfrm/xfrm_policy.c).
 */

import { rec } from "../core/flow-cache/recorder.ts";
import type { Skb } from "../core/skb.ts";
import { icmpCode, icmpType } from "../wire/icmp.ts";
import { ipDaddr, ipHeaderLen, ipIsFragment, ipProtocol, ipSaddr, ipTos, isIp6Header } from "../wire/inet.ts";
import { type IpFamily, ipFamily, ipInPrefix } from "../wire/ip-address.ts";
import { IPPROTO_ICMP, IPPROTO_ICMPV6, IPPROTO_SCTP, IPPROTO_TCP, IPPROTO_UDP } from "../wire/ipv4.ts";
import { l4Dport, l4Sport } from "../wire/ports.ts";

/**
 * A traffic selector. Addresses are int32, and a port mask of 0 matches any port. For ICMP, `sport` is the
 * type and `dport` the code.
 */
export interface XfrmSelector {
  /** Defaults to the family of the addresses, or to 4 if both are 0. */
  readonly family?: IpFamily;
  readonly saddr: number;
  readonly prefixLenS: number;
  readonly daddr: number;
  readonly prefixLenD: number;
  /** The IP protocol, or 0 for any. */
  readonly proto: number;
  readonly sport: number;
  readonly sportMask: number;
  readonly dport: number;
  readonly dportMask: number;
  /** The ifindex, or 0 for any. */
  readonly ifindex: number;
}

export const ANY_SELECTOR: XfrmSelector = {
  saddr: 0,
  prefixLenS: 0,
  daddr: 0,
  prefixLenD: 0,
  proto: 0,
  sport: 0,
  sportMask: 0,
  dport: 0,
  dportMask: 0,
  ifindex: 0,
};

/** Matches if `(mark & mask) === value`, with both as int32. A mask of 0 matches every packet. */
export interface XfrmMark {
  readonly value: number;
  readonly mask: number;
}

export const ANY_MARK: XfrmMark = { value: 0, mask: 0 };

/** The packet fields that selectors match (struct flowi4). */
export class XfrmFlow {
  family: IpFamily = 4;
  saddr = 0;
  daddr = 0;
  proto = 0;
  sport = 0;
  dport = 0;
  /** No selector matches this, but it can select the route of a tunnel. */
  tos = 0;
  mark = 0;
  /** The output ifindex, or 0 for an inbound packet. */
  oif = 0;
}

/** Fills `flow` from the packet with its IP header at `netOff` (xfrm_decode_session). */
export function decodeSession(
  flow: XfrmFlow,
  skb: Skb,
  mark: number,
  oif: number,
  netOff = skb.netOff,
): void {
  const { view } = skb;
  const transOff = netOff + ipHeaderLen(view, netOff);
  const proto = ipProtocol(view, netOff);
  flow.family = isIp6Header(view, netOff) ? 6 : 4;
  flow.saddr = ipSaddr(view, netOff);
  flow.daddr = ipDaddr(view, netOff);
  flow.proto = proto;
  flow.tos = ipTos(view, netOff);
  flow.mark = mark;
  flow.oif = oif;
  flow.sport = 0;
  flow.dport = 0;
  if (ipIsFragment(view, netOff)) return;
  if (proto === IPPROTO_UDP || proto === IPPROTO_TCP || proto === IPPROTO_SCTP) {
    if (skb.tail < transOff + 4) return;
    flow.sport = l4Sport(view, transOff);
    flow.dport = l4Dport(view, transOff);
  } else if (proto === (flow.family === 6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP) && skb.tail >= transOff + 2) {
    flow.sport = icmpType(view, transOff);
    flow.dport = icmpCode(view, transOff);
  }
}

export function selectorFamily({ family, saddr, daddr }: XfrmSelector): IpFamily {
  return family ?? ipFamily(saddr || daddr);
}

export function selectorMatch(sel: XfrmSelector, flow: XfrmFlow): boolean {
  if (sel.proto !== 0 && sel.proto !== flow.proto) return false;
  if (sel.sportMask !== 0) rec?.shared?.readsPort(true);
  if (sel.dportMask !== 0) rec?.shared?.readsPort(false);
  return (
    ipInPrefix(flow.daddr, sel.daddr, sel.prefixLenD) &&
    ipInPrefix(flow.saddr, sel.saddr, sel.prefixLenS) &&
    ((flow.dport ^ sel.dport) & sel.dportMask) === 0 &&
    ((flow.sport ^ sel.sport) & sel.sportMask) === 0 &&
    (sel.ifindex === 0 || sel.ifindex === flow.oif)
  );
}

export function sameSelector(a: XfrmSelector, b: XfrmSelector): boolean {
  // The addresses come first, because a gateway compares each new policy with all others.
  if (a.daddr !== b.daddr || a.saddr !== b.saddr || selectorFamily(a) !== selectorFamily(b)) return false;
  return (Object.keys(ANY_SELECTOR) as (keyof XfrmSelector)[]).every((key) => a[key] === b[key]);
}
