/** Stands for a part of a real host that is not modelled, so that only the packets that meet it are in doubt. */

import { ETH_P_IPV6 } from "../wire/ethernet.ts";
import { icmpType } from "../wire/icmp.ts";
import { NDISC_ROUTER_SOLICITATION } from "../wire/icmpv6.ts";
import { ipSaddr } from "../wire/inet.ts";
import { IPPROTO_ICMPV6 } from "../wire/ipv4.ts";
import { IP6_HLEN, ip6NextHeader } from "../wire/ipv6.ts";
import { DROP } from "./drop-reason.ts";
import { rec } from "./flow-cache/recorder.ts";
import { NF_DROP } from "./hooks.ts";
import type { NetNs } from "./net-ns.ts";
import type { Skb } from "./skb.ts";
import { TRACE_CAUSE } from "./trace.ts";

export interface Opaque {
  /** A short name for tables, such as `XDP` or `-j TARPIT`. */
  readonly name: string;
  /** A noun phrase that ends with the file and line. */
  readonly what: string;
  /** It is a device that hands its packets to a program, a guest or another host. */
  readonly leaves?: true;
}

/** Notes that the fate of a packet or a request depends on `what`, which leaves the lab's verdicts undecided. */
export function noteOpaque({ kernel }: NetNs, what: string, instead: string): void {
  kernel.notes.omit({
    what: `${what} on ${kernel.name}`,
    effect: "any",
    machine: kernel.name,
    isOpaque: true,
  });
  kernel.noteNotModelled(what, instead, "none");
}

function note(ns: NetNs, opaque: Opaque, instead: string): void {
  if (rec !== null) rec.abort(opaque.name);
  noteOpaque(ns, opaque.what, instead);
}

/** Returns the result of an opaque condition. `reach` also tries the other one. */
export function opaqueMatches(ns: NetNs, opaque: Opaque): false {
  note(ns, opaque, "it matches no packet");
  return false;
}

function mark(ns: NetNs, skb: Skb, opaque: Opaque): void {
  if (skb.protocol !== ETH_P_IPV6 || !isAutoconfiguration(skb))
    note(ns, opaque, "packets that reach it are dropped");
  if (skb.trace !== null) skb.trace.opaque = opaque;
}

/** Ends a packet at an opaque object. Consumes the packet. */
export function opaqueDrop(ns: NetNs, skb: Skb, opaque: Opaque): void {
  mark(ns, skb, opaque);
  skb.drop(DROP.NOT_MODELLED);
}

/** As {@link opaqueDrop}, for a netfilter hook or target, whose caller frees the packet. */
export function opaqueVerdict(ns: NetNs, skb: Skb, opaque: Opaque): typeof NF_DROP {
  mark(ns, skb, opaque);
  skb.trace?.add(TRACE_CAUSE, DROP.NOT_MODELLED, 0, null);
  return NF_DROP;
}

/** Describes a feature that is modelled for IPv4 only, such as `GRE`, for the IPv6 packets that meet it. */
export function ipv6Opaque(feature: string): Opaque {
  return { name: feature, what: `${feature} for IPv6` };
}

/**
 * Ends an IPv6 packet at a `feature` that is modelled for IPv4 only. Returns false for any other packet, and in a network
 * without IPv6.
 */
export function dropsIpv6(ns: NetNs, skb: Skb, feature: string): boolean {
  if (skb.protocol !== ETH_P_IPV6 || ns.ipv6 === null) return false;
  if (isAutoconfiguration(skb)) skb.drop(DROP.NDISC_IGNORED);
  else opaqueDrop(ns, skb, ipv6Opaque(feature));
  return true;
}

/** Every device sends these probes when it comes up, so they must not put all verdicts in doubt. */
function isAutoconfiguration({ view, netOff, tail }: Skb): boolean {
  if (netOff < 0 || tail <= netOff + IP6_HLEN || ip6NextHeader(view, netOff) !== IPPROTO_ICMPV6) return false;
  return ipSaddr(view, netOff) === 0 || icmpType(view, netOff + IP6_HLEN) === NDISC_ROUTER_SOLICITATION;
}
