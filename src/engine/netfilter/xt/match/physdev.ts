/** The physdev match (libxt_physdev.c, net/netfilter/xt_physdev.c) tests a packet's bridge ports. */

import { interfaceMatches } from "../../../core/interface-pattern.ts";
import { nfBridgeOf } from "../../../core/nf-bridge.ts";
import type { Skb } from "../../../core/skb.ts";
import { withOptionBit } from "../../../libxtables/options.ts";
import { interfaceName } from "../../../libxtables/values.ts";
import { forbidHooks, OUT } from "../checks.ts";
import { matchIf, pathOnly, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface PhysdevMatch {
  readonly name: "physdev";
  /** Interface pattern, or "" if the option is absent. */
  readonly inDev: string;
  readonly outDev: string;
  /** XT_PHYSDEV_OP_* bits. */
  readonly flags: number;
  readonly invert: number;
}

const BRIDGED_ONLY =
  "xt_physdev: --physdev-out and --physdev-is-out only supported in the FORWARD and POSTROUTING chains with bridged traffic";
const OP_IN = 1;
const OP_OUT = 2;
const OP_BRIDGED = 4;
const OP_ISIN = 8;
const OP_ISOUT = 16;

/** Option names and bits, in print order. */
const OPTIONS: readonly (readonly [string, number])[] = [
  ["physdev-is-in", OP_ISIN],
  ["physdev-in", OP_IN],
  ["physdev-is-out", OP_ISOUT],
  ["physdev-out", OP_OUT],
  ["physdev-is-bridged", OP_BRIDGED],
];

/** Tests a packet. One without bridge state matches only if every option is inverted. */
function matches({ flags, invert, inDev, outDev }: PhysdevMatch, skb: Skb): boolean {
  const info = nfBridgeOf(skb);
  if (info === null) return (flags & ~invert) === 0;
  const { physIn, physOut } = info;
  const leaves = OP_BRIDGED | OP_ISOUT;
  if ((flags & (physOut === null ? ~invert : invert) & leaves) !== 0) return false;
  if ((flags & invert & OP_ISIN) !== 0) return false;
  if ((flags & OP_IN) !== 0 && interfaceMatches(inDev, physIn.name) === ((invert & OP_IN) !== 0))
    return false;
  if ((flags & OP_OUT) === 0) return true;
  return interfaceMatches(outDev, physOut === null ? "" : physOut.name) !== ((invert & OP_OUT) !== 0);
}

function formatOptions({ flags, invert, inDev, outDev }: PhysdevMatch): string {
  return OPTIONS.filter(([, bit]) => (flags & bit) !== 0)
    .map(([name, bit]) => {
      const dev = bit === OP_IN ? ` ${inDev}` : bit === OP_OUT ? ` ${outDev}` : "";
      return `${not((invert & bit) !== 0)} --${name}${dev}`;
    })
    .join("");
}

export const PHYSDEV: XtMatch<PhysdevMatch> = {
  name: "physdev",
  family: "both",
  options: OPTIONS.map(([name, bit]) => ({ name, arg: (bit & (OP_IN | OP_OUT)) !== 0, invert: true })),
  noOptionError: "PHYSDEV: no physdev option specified",
  init: () => ({ name: "physdev", inDev: "", outDev: "", flags: 0, invert: 0 }),
  parse: ({ name, value, invert, warn }, spec) => {
    if (value !== "") interfaceName(value, warn);
    const bit = OPTIONS.find((entry) => entry[0] === name)![1];
    return {
      ...withOptionBit(spec, bit, invert),
      inDev: bit === OP_IN ? value : spec.inDev,
      outDev: bit === OP_OUT ? value : spec.outDev,
    };
  },
  pure: true,
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "path",
  save: formatOptions,
  print: (spec) => ` PHYSDEV match${formatOptions(spec)}`,
  check: ({ flags, invert }, ctx) => {
    // Locally generated packets have no output port yet, so OUTPUT requires --physdev-is-bridged.
    const bridged = (flags & ~invert & OP_BRIDGED) !== 0;
    if ((flags & (OP_OUT | OP_ISOUT)) !== 0 && !bridged) forbidHooks(ctx, OUT, "physdev", BRIDGED_ONLY);
  },
  start: (_, { kernel }) => kernel.loadBridgeNetfilter(),
  run: (spec) => (skb) => matchIf(matches(spec, skb)),
};
