/**
 * The rpfilter match (libxt_rpfilter.c, net/ipv4/netfilter/ipt_rpfilter.c) tests whether a reply would leave
 * through the packet's input device.
 */

import { RTN_LOCAL, RTN_UNICAST } from "../../../core/dst.ts";
import { FLOWI_FLAG_IGNORE_LINKSTATE } from "../../../core/flowi.ts";
import { IFF_LOOPBACK, type NetDevice } from "../../../core/net-device.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import { PACKET_LOOPBACK, type Skb } from "../../../core/skb.ts";
import { fibLookup } from "../../../inet/fib-rules.ts";
import { ipv4Of } from "../../../ipv4/ipv4-net.ts";
import { ipv6Of } from "../../../ipv6/ipv6-net.ts";
import { ip6RouteOutput } from "../../../ipv6/route.ts";
import { ETH_P_IPV6 } from "../../../wire/ethernet.ts";
import { ipDaddr, ipSaddr, ipTos } from "../../../wire/inet.ts";
import { ipNeedsZone } from "../../../wire/ip-address.ts";
import { forbidHooks, PRE, rejectRuleWithLog } from "../checks.ts";
import { matchIf, pathOnly, type XtMatch } from "../extension.ts";

export interface RpfilterMatch {
  readonly name: "rpfilter";
  /** One bit per entry of OPTIONS. */
  readonly flags: number;
}

const OPTIONS = ["loose", "validmark", "accept-local", "invert"];
const LOOSE = 1;
const VALID_MARK = 2;
const ACCEPT_LOCAL = 4;
const INVERT = 8;
const LOOPBACK_IFINDEX = 1;
const MULTICAST_BITS = 0xf0000000 | 0;
const MULTICAST = 0xe0000000 | 0;

/** The lookup prefers the input device among equal routes (ip6t_rpfilter.c). */
function matches6(flags: number, ns: NetNs, { view, data, mark }: Skb, inDev: NetDevice): boolean {
  const saddr = ipSaddr(view, data);
  if (saddr === 0) return true;
  const isLoose = (flags & LOOSE) !== 0;
  const oif = isLoose && !ipNeedsZone(saddr) ? 0 : inDev.ifindex;
  const fl = ipv6Of(ns).fl.initOutput(
    saddr,
    ipDaddr(view, data),
    oif,
    (flags & VALID_MARK) === 0 ? 0 : mark,
    ipTos(view, data),
  );
  const dst = ip6RouteOutput(ns, fl);
  if (dst?.type === RTN_LOCAL) return (flags & ACCEPT_LOCAL) !== 0;
  return dst?.type === RTN_UNICAST && (isLoose || dst.dev === inDev);
}

function matches(flags: number, ns: NetNs, skb: Skb, inDev: NetDevice | null): boolean {
  if (inDev === null || skb.pktType === PACKET_LOOPBACK || (inDev.flags & IFF_LOOPBACK) !== 0) return true;
  if (skb.protocol === ETH_P_IPV6) return matches6(flags, ns, skb, inDev);
  const { view, data } = skb;
  const saddr = ipSaddr(view, data);
  const daddr = ipDaddr(view, data);
  const isMulticast = daddr === -1 || (daddr & MULTICAST_BITS) === MULTICAST;
  if (saddr >>> 24 === 0 && isMulticast) return true;
  const net = ipv4Of(ns);
  const mark = (flags & VALID_MARK) === 0 ? 0 : skb.mark;
  const reverse = net.reverseFl4.initOutput(
    saddr,
    isMulticast || daddr >>> 24 === 0 ? 0 : daddr,
    0,
    mark,
    ipTos(view, data) & 0x1c,
  );
  reverse.setTransport(0, 0, 0);
  reverse.iif = LOOPBACK_IFINDEX;
  reverse.flags = FLOWI_FLAG_IGNORE_LINKSTATE;
  const found = fibLookup(net, reverse);
  if (found === null || (found.type !== RTN_UNICAST && found.type !== RTN_LOCAL)) return false;
  if (found.type === RTN_LOCAL && (flags & ACCEPT_LOCAL) === 0) return false;
  return (flags & LOOSE) !== 0 || found.uses(inDev);
}

function formatOptions(flags: number, prefix: string): string {
  return OPTIONS.map((name, i) => ((flags & (1 << i)) === 0 ? "" : ` ${prefix}${name}`)).join("");
}

export const RPFILTER: XtMatch<RpfilterMatch> = {
  name: "rpfilter",
  family: "both",
  options: OPTIONS.map((name) => ({ name, arg: false })),
  init: () => ({ name: "rpfilter", flags: 0 }),
  parse: ({ name }, { flags }) => ({ flags: flags | (1 << OPTIONS.indexOf(name)) }),
  cacheable: true,
  sharedReads: pathOnly,
  pure: true,
  reads: () => "path",
  save: ({ flags }) => formatOptions(flags, "--"),
  print: ({ flags }) => ` rpfilter${formatOptions(flags, "")}`,
  check: (_, ctx) => {
    forbidHooks(ctx, ~PRE, "rpfilter");
    if (ctx.table !== "raw" && ctx.table !== "mangle")
      rejectRuleWithLog(
        ctx,
        "rpfilter",
        `xt_rpfilter: only valid in 'raw' or 'mangle' table, not '${ctx.table}'`,
      );
  },
  run: ({ flags }) => {
    const inverted = (flags & INVERT) !== 0;
    return (skb, ns, inDev) => matchIf(matches(flags, ns, skb, inDev) !== inverted);
  },
};
