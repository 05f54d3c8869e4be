/** The TTL target and its ip6tables counterpart HL (libipt_TTL.c, libip6t_HL.c, net/netfilter/xt_HL.c). */

import type { Skb } from "../../../core/skb.ts";
import { exclusiveOptions, type Family } from "../../../libxtables/options.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { csumReplace2 } from "../../../wire/checksum.ts";
import { ipTtl, isIp6Header } from "../../../wire/inet.ts";
import { setIpTtl } from "../../../wire/ipv4.ts";
import { IP6_HOP_LIMIT } from "../../../wire/ipv6.ts";
import { pathOnly, XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface HopsTarget<N extends "TTL" | "HL"> {
  readonly name: N;
  readonly mode: "set" | "dec" | "inc";
  readonly hops: number;
}

const MODE_TEXTS = { set: "set to", dec: "decrement by", inc: "increment by" } as const;

/** Updates the TTL, clamped to the range 0 to 255. */
function apply({ mode, hops }: HopsTarget<"TTL" | "HL">, { view, data }: Skb): void {
  const old = ipTtl(view, data);
  const wanted = mode === "set" ? hops : mode === "inc" ? old + hops : old - hops;
  const now = wanted < 0 ? 0 : wanted > 255 ? 255 : wanted;
  if (now === old) return;
  if (isIp6Header(view, data)) view.setUint8(data + IP6_HOP_LIMIT, now);
  else {
    csumReplace2(view, data + 10, old << 8, now << 8);
    setIpTtl(view, data, now);
  }
}

function hopsTarget<N extends "TTL" | "HL">(name: N, family: Family): XtTarget<HopsTarget<N>> {
  const prefix = `${name.toLowerCase()}-`;
  return {
    name,
    family,
    options: exclusiveOptions(["set", "dec", "inc"].map((mode) => prefix + mode)),
    order: ["set", "inc", "dec"].map((mode) => prefix + mode),
    noOptionError: `${name}: You must specify an action`,
    init: () => ({ name, mode: "set", hops: 0 }),
    parse: (opt) => {
      const mode = opt.name.slice(prefix.length) as keyof typeof MODE_TEXTS;
      return { mode, hops: numberOption(name, opt, mode === "set" ? 0 : 1, 255) };
    },
    cacheable: true,
    sharedReads: pathOnly,
    reads: () => "path",
    save: ({ mode, hops }) => ` --${prefix}${mode} ${hops}`,
    print: ({ mode, hops }) => ` ${name} ${MODE_TEXTS[mode]} ${hops}`,
    table: "mangle",
    run: (spec) => (skb) => {
      apply(spec, skb);
      return XT_CONTINUE;
    },
  };
}

export const TTL = hopsTarget("TTL", "ip");
export const HL = hopsTarget("HL", "ip6");
