/** The ttl match and its ip6tables counterpart hl (libipt_ttl.c, libip6t_hl.c, net/netfilter/xt_hl.c). */

import type { Family } from "../../../libxtables/options.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { ipTtl } from "../../../wire/inet.ts";
import { matchIf, pathOnly, type XtMatch } from "../extension.ts";

export interface HopsMatch<N extends "ttl" | "hl"> {
  readonly name: N;
  readonly op: "eq" | "ne" | "lt" | "gt";
  readonly hops: number;
}

const SIGNS = { eq: "==", ne: "!=", lt: "<", gt: ">" } as const;

function matches(op: keyof typeof SIGNS, wanted: number, ttl: number): boolean {
  if (op === "eq") return ttl === wanted;
  if (op === "ne") return ttl !== wanted;
  return op === "lt" ? ttl < wanted : ttl > wanted;
}

function hopsMatch<N extends "ttl" | "hl">(name: N, family: Family, missing: string): XtMatch<HopsMatch<N>> {
  const [lt, gt, eq] = [`${name}-lt`, `${name}-gt`, `${name}-eq`];
  const title = name.toUpperCase();
  return {
    name,
    family,
    options: [
      { name: lt, arg: true, excludes: [gt, eq] },
      { name: gt, arg: true, excludes: [lt, eq] },
      { name: eq, arg: true, invert: true, excludes: [lt, gt] },
      { name, arg: true, alias: eq, excludes: [lt, gt] },
    ],
    order: [eq, lt, gt],
    noOptionError: `${title} match: You must specify one of ${missing}`,
    init: () => ({ name, op: "eq", hops: 0 }),
    parse: (opt) => ({
      op: opt.name === lt ? "lt" : opt.name === gt ? "gt" : opt.invert ? "ne" : "eq",
      hops: numberOption(name, opt, 0, 255),
    }),
    pure: true,
    cacheable: true,
    sharedReads: pathOnly,
    reads: () => "client",
    save: ({ op, hops }) => `${op === "ne" ? ` ! --${eq}` : ` --${name}-${op}`} ${hops}`,
    print: ({ op, hops }) => ` ${title} match ${title} ${SIGNS[op]} ${hops}`,
    run:
      ({ op, hops }) =>
      ({ view, data }) =>
        matchIf(matches(op, hops, ipTtl(view, data))),
  };
}

export const TTL_MATCH = hopsMatch("ttl", "ip", "`--ttl-eq', `--ttl-lt', `--ttl-gt");
export const HL_MATCH = hopsMatch("hl", "ip6", "`--hl-eq', `--hl-lt', `--hl-gt'");
