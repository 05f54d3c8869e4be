/** The TEE target (libxt_TEE.c, xt_TEE.c, nf_dup_ipv4.c) sends a copy of the packet to a gateway. */

import { DROP } from "../../../core/drop-reason.ts";
import { RTN_LOCAL } from "../../../core/dst.ts";
import { type Hook, NF_INET_LOCAL_IN, NF_INET_PRE_ROUTING } from "../../../core/hooks.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import { IP_CT_UNTRACKED, type Skb } from "../../../core/skb.ts";
import { ipFinishHeader, ipLocalOut } from "../../../ipv4/ip-output.ts";
import { ipRouteOutput, skbSetRoute } from "../../../ipv4/route/route.ts";
import { hostName, hostOption, truncateBytes } from "../../../libxtables/values.ts";
import { formatIp4 } from "../../../wire/address.ts";
import { IP_DF, ipFragOff, ipTos, ipTtl, setIpFragOff, setIpTtl } from "../../../wire/ipv4.ts";
import { rejectRule } from "../checks.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";
import { sharedOf } from "../shared-state.ts";

export interface TeeTarget {
  readonly name: "TEE";
  readonly gateway: number;
  /** The output interface, or "". While no device has this name, the copy follows the route to the gateway. */
  readonly outIface: string;
  /** The `dup` statement of nftables holds its device by this ifindex instead. */
  readonly oif?: number;
}

const MAX_IFACE = 15;

/** State that all TEE rules of a namespace share. */
class TeeState {
  /** Set while a copy is being sent, so that it is not copied again (nf_skb_duplicated). */
  duplicating = false;
}

const STATE_KEY = "tee";
const newState = (): TeeState => new TeeState();

function duplicate({ gateway, outIface, oif }: TeeTarget, ns: NetNs, hook: Hook, original: Skb): void {
  const state = sharedOf(ns).getOrCreate(STATE_KEY, newState);
  if (state.duplicating) return;
  const skb = original.clone();
  skb.ct = null;
  skb.ctInfo = IP_CT_UNTRACKED;
  const { view, data } = skb;
  setIpFragOff(view, data, ipFragOff(view, data) | IP_DF);
  if (hook === NF_INET_PRE_ROUTING || hook === NF_INET_LOCAL_IN) setIpTtl(view, data, ipTtl(view, data) - 1);
  const dst = ipRouteOutput(
    ns,
    gateway,
    0,
    oif ?? ns.device(outIface)?.ifindex ?? 0,
    0,
    ipTos(view, data) & 0x1c,
  );
  if (dst === null) {
    skb.drop(DROP.IP_NOROUTE);
    return;
  }
  // Virtual time would never pass while a copy for this host is copied again on each arrival.
  if (dst.type === RTN_LOCAL && original.ctInfo === IP_CT_UNTRACKED && original.dev === dst.dev) {
    ns.kernel.noteNotModelled(
      "a loop of TEE copies to the host's own address",
      "a copy is not copied again",
      "none",
    );
    skb.consume();
    return;
  }
  skbSetRoute(skb, dst, gateway);
  skb.dev = dst.dev;
  state.duplicating = true;
  ipFinishHeader(skb);
  ipLocalOut(ns, skb);
  state.duplicating = false;
}

export const TEE: XtTarget<TeeTarget> = {
  name: "TEE",
  options: [
    { name: "gateway", arg: true, mandatory: true },
    { name: "oif", arg: true },
  ],
  init: () => ({ name: "TEE", gateway: 0, outIface: "" }),
  parse: ({ name, value }) =>
    name === "gateway" ? { gateway: hostOption(value) } : { outIface: truncateBytes(value, MAX_IFACE) },
  save: ({ gateway, outIface }) =>
    ` --gateway ${formatIp4(gateway)}${outIface === "" ? "" : ` --oif ${outIface}`}`,
  print: ({ gateway, outIface }, numeric) =>
    ` TEE gw:${hostName(gateway, -1, numeric)}${outIface === "" ? "" : ` oif=${outIface}`}`,
  sharedKeys: () => STATE_KEY,
  check: ({ gateway }) => {
    if (gateway === 0) rejectRule("TEE");
  },
  run: (spec) => (skb, ns, hook) => {
    duplicate(spec, ns, hook, skb);
    return XT_CONTINUE;
  },
};
