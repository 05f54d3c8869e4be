/** Inbound IPsec: ESP reception and policy checks (net/xfrm/xfrm_input.c, net/ipv4/xfrm4_input.c). */

import { countRx } from "../core/dev.ts";
import { DROP } from "../core/drop-reason.ts";
import { RTN_LOCAL } from "../core/dst.ts";
import { FLOW_RECORDED, FLOW_REPLAYED, PLACE_BEFORE_QUEUE, PLACE_WITHIN } from "../core/flow-cache/key.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import { NF_ACCEPT, NF_INET_PRE_ROUTING, nfHook } from "../core/hooks.ts";
import type { Kernel } from "../core/kernel.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { IP_CT_NEW, type Skb } from "../core/skb.ts";
import { skbScrubPacket } from "../core/skb-scrub.ts";
import { MIB, snmpInc } from "../core/snmp.ts";
import { TRACE_XFRM_IN } from "../core/trace.ts";
import type { NetProtocol } from "../inet/inet-net.ts";
import { inDevOf } from "../ipv4/in-device.ts";
import { ipRcvFinish } from "../ipv4/ip-input.ts";
import { ipv4Of } from "../ipv4/ipv4-net.ts";
import { ipRouteOutput } from "../ipv4/route/route.ts";
import { updatePmtu } from "../ipv4/route/route-exception.ts";
import { ipDoRedirect } from "../ipv4/route/route-redirect.ts";
import { in6DevOf } from "../ipv6/inet6-device.ts";
import { ip6RcvFinish } from "../ipv6/ip6-input.ts";
import { ipv6Of } from "../ipv6/ipv6-net.ts";
import { icmpErrno, isIcmpAdvice } from "../socket/icmp-errno.ts";
import { ESP_HLEN, espSeq, espSpi } from "../wire/esp.ts";
import { ETH_P_IPV6 } from "../wire/ethernet.ts";
import { ICMP_DEST_UNREACH, ICMP_HLEN, ICMP_REDIRECT, ICMP_TIME_EXCEEDED } from "../wire/icmp.ts";
import { ipDaddr, ipHeaderLen, ipSaddr, ipSealHeader, isIp6Header } from "../wire/inet.ts";
import { IP_HLEN, IPPROTO_ICMP } from "../wire/ipv4.ts";
import { espInput } from "./esp4.ts";
import { type XfrmNet, xfrmOf } from "./xfrm-net.ts";
import {
  usePolicy,
  XFRM_POLICY_FWD,
  XFRM_POLICY_IN,
  type XfrmDir,
  type XfrmPolicy,
  type XfrmTmpl,
} from "./xfrm-policy.ts";
import { decodeSession, selectorMatch } from "./xfrm-selector.ts";
import type { XfrmState } from "./xfrm-state.ts";
import { tunnelDecap } from "./xfrm-tunnel.ts";

/** Receives an ESP packet with `data` at the ESP header (xfrm4_rcv, xfrm_input). Consumes it. */
export function espRcv(ns: NetNs, skb: Skb, isInUdp: boolean): void {
  const { view } = skb;
  skb.transOff = skb.data;
  const net = xfrmOf(ns);
  const whole = skb.tail - skb.data >= ESP_HLEN;
  const spi = whole ? espSpi(view, skb.data) : 0;
  const x = whole ? net.lookupState(skb.mark, ipDaddr(view, skb.netOff), spi) : null;
  if (x === null) {
    dropInbound(ns, skb, whole ? MIB.XfrmInNoStates : MIB.XfrmInHdrError);
    return;
  }
  if ((x.encap !== null) !== isInUdp) {
    snmpInc(ns, MIB.XfrmInStateMismatch);
    skb.drop(DROP.XFRM_ENCAP);
    return;
  }
  const seq = espSeq(view, skb.data);
  const now = ns.kernel.sim.now;
  if (!x.replayCheck(seq) || !x.checkExpire(now)) {
    if (x.expired) net.removeState(x);
    dropInbound(ns, skb, x.expired ? MIB.XfrmInStateExpired : MIB.XfrmInStateSeqError);
    return;
  }
  const reason = espInput(x, skb);
  if (reason !== 0) {
    snmpInc(ns, MIB.XfrmInStateProtoError);
    skb.drop(reason);
    return;
  }
  x.replayAdvance(seq);
  x.count(skb.tail - skb.data, ns.kernel.sim);
  if (skb.trace !== null) skb.trace.add(TRACE_XFRM_IN, spi, seq, x);
  const path = skb.secPath as readonly XfrmState[] | null;
  skb.secPath = path === null ? x.secPath : [...path, x];
  if (x.isTunnel && !tunnelDecap(x, skb)) {
    dropInbound(ns, skb, MIB.XfrmInStateModeError);
    return;
  }
  const dev = net.interfaces.get(x.ifId);
  if (dev?.isUp && !interfaceRcv(ns, skb, dev)) return;
  if (x.isTunnel) tunnelFinish(skb);
  else transportFinish(skb.dev!.ns, skb);
}

/**
 * Makes a decrypted packet arrive on an xfrm interface (xfrmi_rcv_cb). If the interface was moved to another
 * namespace, the policies of `ns` are checked now. Returns false if they dropped the packet.
 */
function interfaceRcv(ns: NetNs, skb: Skb, dev: NetDevice): boolean {
  skb.dev = dev;
  skb.dst = null;
  skb.macOff = skb.netOff;
  if (dev.ns !== ns) {
    if (!xfrmPolicyCheck(ns, XFRM_POLICY_IN, skb)) {
      skb.drop(DROP.XFRM_POLICY);
      return false;
    }
    skbScrubPacket(skb, true);
  }
  countRx(dev, skb.length);
  return true;
}

/** Receives the inner packet of a tunnel as a new packet that keeps only its mark and secpath. Consumes it. */
function tunnelFinish(skb: Skb): void {
  const { secPath } = skb;
  skbScrubPacket(skb, false);
  skb.secPath = secPath;
  skb.hash = 0;
  const { kernel } = skb.dev!.ns;
  if (!skb.hasFlowId) kernel.flowCache.missUpstream(skb);
  kernel.netifRx(skb);
}

function dropInbound(ns: NetNs, skb: Skb, counter: number): void {
  snmpInc(ns, counter);
  skb.drop(DROP.XFRM_STATE);
}

/**
 * Restarts the decrypted packet at PRE_ROUTING, where it gets its own connection (xfrm4_transport_finish).
 * Consumes it.
 */
function transportFinish(ns: NetNs, skb: Skb): void {
  skb.data = skb.netOff;
  ipSealHeader(skb.view, skb.data, skb.tail - skb.data);
  skb.ct = null;
  skb.ctInfo = IP_CT_NEW;
  const { kernel } = ns;
  const flow = kernel.flowCache.lookupById(skb, PLACE_WITHIN);
  if (flow === FLOW_REPLAYED) return;
  if (nfHook(ns, NF_INET_PRE_ROUTING, skb, skb.dev, null) === NF_ACCEPT) {
    if (rec !== null) rec.handOff(queueForKworker, kernel, skb);
    queueForKworker(skb, kernel);
  }
  if (flow === FLOW_RECORDED) kernel.flowCache.stopRecording();
}

function queueForKworker(skb: Skb, kernel: Kernel): void {
  kernel.kthreads.queueWork(skb, reinject);
}

/** Returns a decrypted packet from kworker to the stack (xfrm_trans_reinject). Consumes it. */
function reinject(skb: Skb): void {
  const { flowCache } = skb.dev!.ns.kernel;
  const flow = flowCache.lookupById(skb, PLACE_BEFORE_QUEUE);
  if (flow === FLOW_REPLAYED) return;
  if (skb.protocol === ETH_P_IPV6) ip6RcvFinish(skb);
  else ipRcvFinish(skb);
  if (flow === FLOW_RECORDED) flowCache.stopRecording();
}

/** Handles an ICMP error about a sent ESP packet: learns a path MTU or a redirect if the SA is known (esp4_err). */
function espErr(ns: NetNs, skb: Skb, type: number, code: number, info: number): void {
  const isRedirect = type === ICMP_REDIRECT && isIcmpAdvice(skb, type);
  if (!isRedirect && icmpErrno(skb, type, code) !== "EMSGSIZE") return;
  const { view, data } = skb;
  const daddr = ipDaddr(view, data);
  const spi = espSpi(view, data + ipHeaderLen(view, data));
  if (xfrmOf(ns).lookupState(skb.mark, daddr, spi) === null) return;
  const dst = ipRouteOutput(ns, daddr, ipSaddr(view, data), 0, 0);
  if (dst === null) return;
  if (isRedirect) ipDoRedirect(ns, skb, dst, code, info);
  else updatePmtu(ns, dst, daddr, info);
}

/** Returns the IP protocol handler for ESP. */
export function espProtocol(ns: NetNs): NetProtocol {
  return {
    rcv: (skb) => espRcv(ns, skb, false),
    err: (skb, type, code, info) => espErr(ns, skb, type, code, info),
  };
}

/**
 * Reports whether the packet at `netOff` satisfies the policies for `dir` (__xfrm_policy_check). Installed as
 * `Ipv4Net.xfrmPolicyCheck`.
 */
export function xfrmPolicyCheck(ns: NetNs, dir: XfrmDir, skb: Skb): boolean {
  if (isExempt(ns, skb)) return true;
  const net = xfrmOf(ns);
  const path = skb.secPath as readonly XfrmState[] | null;
  decodeSession(net.flow, skb, skb.mark, 0);
  net.natDecodeSession?.(net.flow, skb);
  if (path !== null)
    for (let i = 0; i < path.length; i++)
      if (!selectorMatch(path[i].sel, net.flow)) return mismatch(ns, MIB.XfrmInStateMismatch);
  const ifId = path === null ? 0 : interfaceId(net, path, skb.dev!);
  const policy =
    net.lookupPolicy(dir, ifId) ?? (dir === XFRM_POLICY_FWD ? quotedPolicy(net, skb, ifId) : null);
  // A packet from a tunnel can claim any source address, so a policy must ask for that tunnel.
  const isTunnelled = path !== null && path[path.length - 1].isTunnel;
  if (policy === null) return !isTunnelled || mismatch(ns, MIB.XfrmInNoPols);
  usePolicy(policy, ns.kernel.sim.now);
  const { action, tmpl } = policy.spec;
  if (action === "block") return mismatch(ns, MIB.XfrmInPolBlock);
  if (tmpl !== null && path !== null && satisfies(path, tmpl, ifId)) return true;
  if ((tmpl === null || tmpl.optional) && !isTunnelled) return true;
  return mismatch(ns, MIB.XfrmInTmplMismatch);
}

/** Returns the policy for the replies to the packet that a forwarded ICMP error quotes, or null (xfrm_in_fwd_icmp). */
function quotedPolicy(net: XfrmNet, skb: Skb, ifId: number): XfrmPolicy | null {
  const { flow } = net;
  if (flow.proto !== IPPROTO_ICMP || !net.ns.kernel.xfrmChecksIcmpErrors) return null;
  const type = flow.sport;
  const quoted = skb.netOff + IP_HLEN + ICMP_HLEN;
  if ((type !== ICMP_DEST_UNREACH && type !== ICMP_TIME_EXCEEDED) || skb.tail < quoted + IP_HLEN) return null;
  if (isIp6Header(skb.view, quoted)) return null;
  decodeSession(flow, skb, skb.mark, 0, quoted);
  const { saddr, sport } = flow;
  flow.saddr = flow.daddr;
  flow.daddr = saddr;
  if (flow.proto !== IPPROTO_ICMP) {
    flow.sport = flow.dport;
    flow.dport = sport;
  }
  net.natDecodeSession?.(flow, skb);
  return net.lookupPolicy(XFRM_POLICY_FWD, ifId);
}

/** Reports whether disable_policy applies. IPv6 reads it from the device of a local destination (DST_NOPOLICY). */
function isExempt(ns: NetNs, { protocol, dev, dst }: Skb): boolean {
  const is6 = protocol === ETH_P_IPV6;
  const inDev = is6 ? in6DevOf(dst?.type === RTN_LOCAL ? dst.idev : dev!) : inDevOf(dev!);
  return (
    inDev !== null && (inDev.conf.disablePolicy | (is6 ? ipv6Of(ns) : ipv4Of(ns)).confAll.disablePolicy) !== 0
  );
}

function mismatch(ns: NetNs, counter: number): false {
  snmpInc(ns, counter);
  return false;
}

/** Returns the ID of the xfrm interface on which a decrypted packet has arrived, or 0 (xfrmi_decode_session). */
function interfaceId(net: XfrmNet, path: readonly XfrmState[], dev: NetDevice): number {
  for (let i = 0; i < path.length; i++) if (net.interfaces.get(path[i].ifId) === dev) return path[i].ifId;
  return 0;
}

/** Reports whether a state of the path fits the template, with no further tunnel inside it (xfrm_policy_ok). */
function satisfies(path: readonly XfrmState[], tmpl: XfrmTmpl, ifId: number): boolean {
  for (let i = path.length - 1; i >= 0; i--) {
    if (fitsTemplate(path[i], tmpl) && (ifId === 0 || ifId === path[i].ifId)) return true;
    if (path[i].isTunnel) return false;
  }
  return false;
}

function fitsTemplate({ spec, isTunnel }: XfrmState, tmpl: XfrmTmpl): boolean {
  if (isTunnel !== (tmpl.mode === "tunnel")) return false;
  if (isTunnel && tmpl.saddr !== 0 && tmpl.saddr !== spec.saddr) return false;
  return (tmpl.spi === 0 || tmpl.spi === spec.spi) && (tmpl.reqid === 0 || tmpl.reqid === spec.reqid);
}
