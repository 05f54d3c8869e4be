/** Outbound IPsec: encapsulation and encryption (net/xfrm/xfrm_output.c). */

import type { Pinned } from "../../util/pinned.ts";
import { DROP } from "../core/drop-reason.ts";
import { MISS } from "../core/flow-cache/miss-log.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import { skbFinishOffloads, skbSegment } from "../core/gso.ts";
import type { Kernel } from "../core/kernel.ts";
import { Pauses } from "../core/pauses.ts";
import { IP_CT_NEW, IPSKB_IGNORE_DF, IPSKB_XFRM_TRANSFORMED, type Skb } from "../core/skb.ts";
import { MIB, snmpInc } from "../core/snmp.ts";
import { TRACE_XFRM_OUT } from "../core/trace.ts";
import { icmpSend } from "../ipv4/icmp.ts";
import { ignoresDf, ipFinishHeader, ipLocalOut } from "../ipv4/ip-output.ts";
import { ETH_P_IPV6 } from "../wire/ethernet.ts";
import { ICMP_DEST_UNREACH, ICMP_FRAG_NEEDED } from "../wire/icmp.ts";
import { ipHeaderLen } from "../wire/inet.ts";
import { IP_DF, ipDaddr, ipFragOff } from "../wire/ipv4.ts";
import { espOutput } from "./esp4.ts";
import { xfrmOf } from "./xfrm-net.ts";
import type { XfrmState } from "./xfrm-state.ts";
import { tunnelEncap } from "./xfrm-tunnel.ts";

/** Encrypts and consumes a packet with `data` at its IP header, whose route has the state `x` (xfrm_output). */
export function xfrmOutput(skb: Skb, x: XfrmState): void {
  skb.netOff = skb.data;
  if (skb.protocol !== ETH_P_IPV6 && ignoresDf(skb)) skb.ipcb |= IPSKB_IGNORE_DF;
  if (rec !== null && x.isTunnel && !mayFragment(skb)) {
    const room = skb.dst!.xfrm!.mtu(ipDaddr(skb.view, skb.data)) - (skb.length - skb.gsoExcess);
    if (room < 0) rec.abort(MISS.TOO_LONG);
    else rec.limitLength(room);
  }
  // A replay counts its rules before it waits in the backlog, where another packet could use up the state.
  if (rec !== null && x.hasLimitAhead) rec.abort("an SA with a limit");
  // The next lookup point needs a flow ID, which a shared path does not give.
  rec?.shared?.abort("ESP");
  const { drops } = skb.pool;
  const loops = drops[DROP.LOOP];
  if (rec === null) transform(skb, x);
  else rec.replace(transform, x, skb);
  // A replay does not count towards the limits of nesting.
  if (rec !== null && drops[DROP.LOOP] !== loops) rec.abort("a routing loop");
}

function transform(skb: Skb, x: XfrmState): void {
  if (x.isTunnel) tunnelOutput(skb, x);
  else xfrmOutputOne(skb, x);
}

function mayFragment({ view, data, ipcb }: Skb): boolean {
  return (ipFragOff(view, data) & IP_DF) === 0 || (ipcb & IPSKB_IGNORE_DF) !== 0;
}

/** Sends a packet through a tunnel, unless it is too long and has DF set (xfrm4_tunnel_check_size). */
function tunnelOutput(skb: Skb, x: XfrmState): void {
  if (skb.gsoSize !== 0) {
    skbSegment(skb, skb.data, true, x, tunnelOutput);
    return;
  }
  const { ns } = skb.dst!.dev;
  const bundle = skb.dst!.xfrm!;
  const mtu = bundle.mtu(ipDaddr(skb.view, skb.data));
  if (skb.length > mtu && !mayFragment(skb)) {
    snmpInc(ns, MIB.XfrmOutStateModeError);
    // A local socket gets only an error, which TCP ignores (xfrm_local_error).
    if (skb.sk === null) icmpSend(ns, skb, ICMP_DEST_UNREACH, ICMP_FRAG_NEEDED, mtu);
    else ns.kernel.xmitError = "EMSGSIZE";
    skb.drop(DROP.PKT_TOO_BIG, mtu);
    return;
  }
  tunnelEncap(ns, x, skb, bundle.path);
  xfrmOutputOne(skb, x);
}

/**
 * Encrypts and consumes a packet. The result is a new local packet with its own connection. A cached path
 * ends here, because each packet has its own sequence number and ciphertext.
 */
function xfrmOutputOne(skb: Skb, x: XfrmState): void {
  if (skb.csumStart !== 0) {
    skbFinishOffloads(skb, skb.data, x, xfrmOutputOne);
    return;
  }
  const { ns } = skb.dst!.dev;
  // Sequence numbers must not wrap under one key.
  if (!x.checkExpire(ns.kernel.sim.now) || x.replayOseq === -1) {
    if (x.expired) xfrmOf(ns).removeState(x);
    if (x.expired && skb.sk !== null) ns.kernel.xmitError = "EINVAL";
    snmpInc(ns, x.expired ? MIB.XfrmOutStateExpired : MIB.XfrmOutStateSeqError);
    skb.drop(DROP.XFRM_STATE);
    return;
  }
  const seq = (x.replayOseq + 1) | 0;
  x.replayOseq = seq;
  x.count(skb.tail - skb.data - ipHeaderLen(skb.view, skb.data), ns.kernel.sim);
  if (skb.trace !== null) skb.trace.keepCleartext(skb.bytes.subarray(skb.data, skb.tail));
  espOutput(x, skb, seq);
  if (skb.trace !== null) skb.trace.add(TRACE_XFRM_OUT, x.spec.spi, seq, x);
  skb.dst = skb.dst!.plain;
  skb.secPath = null;
  skb.fragList = null;
  skb.fragMaxSize = 0;
  skb.ipcb = IPSKB_XFRM_TRANSFORMED | (skb.ipcb & IPSKB_IGNORE_DF);
  skb.ct = null;
  skb.ctInfo = IP_CT_NEW;
  const { espPauses } = ns.kernel;
  if (espPauses === null) sendEncrypted(skb);
  else espPauses.arrive(skb);
}

function sendEncrypted(skb: Skb): void {
  ipFinishHeader(skb);
  ipLocalOut(skb.dst!.dev.ns, skb);
}

/** Overrides the pauses between the packets that a machine encrypts, in ns. */
export function xfrmPinPauses(kernel: Kernel, pauses: Pinned<number>): void {
  kernel.espPauses = new Pauses(kernel, pauses, sendEncrypted);
}
