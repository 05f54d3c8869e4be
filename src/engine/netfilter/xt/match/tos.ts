/** The tos and dscp matches (libxt_tos.c, libxt_dscp.c, net/netfilter/xt_dscp.c). */

import { dscpClass, hexByte, tosName, tosOption } from "../../../libxtables/tos.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { ipTos } from "../../../wire/inet.ts";
import { matchIf, pathOnly, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface TosMatch {
  readonly name: "tos";
  readonly tos: number;
  readonly mask: number;
  readonly invert: boolean;
}

export interface DscpMatch {
  readonly name: "dscp";
  readonly dscp: number;
  readonly invert: boolean;
}

export const TOS_MATCH: XtMatch<TosMatch> = {
  name: "tos",
  family: "both",
  options: [{ name: "tos", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "tos", tos: 0, mask: 0xff, invert: false }),
  parse: (opt) => {
    const [tos, mask] = tosOption(opt);
    return { tos, mask, invert: opt.invert };
  },
  pure: true,
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "client",
  save: ({ tos, mask, invert }) => `${not(invert)} --tos ${hexByte(tos)}/${hexByte(mask)}`,
  print: ({ tos, mask, invert }, numeric) => {
    const name = numeric ? null : tosName(tos, mask);
    return ` tos match${invert ? "!" : ""}${name === null ? `${hexByte(tos)}/${hexByte(mask)}` : ` ${name}`}`;
  },
  run:
    ({ tos, mask, invert }) =>
    ({ view, data }) =>
      matchIf(((ipTos(view, data) & mask) === tos) !== invert),
};

export const DSCP_MATCH: XtMatch<DscpMatch> = {
  name: "dscp",
  family: "both",
  options: [
    { name: "dscp", arg: true, invert: true, excludes: ["dscp-class"] },
    { name: "dscp-class", arg: true, invert: true, excludes: ["dscp"] },
  ],
  noOptionError: "DSCP match: Parameter --dscp is required",
  init: () => ({ name: "dscp", dscp: 0, invert: false }),
  parse: (opt) => ({
    dscp: opt.name === "dscp" ? numberOption("dscp", opt, 0, 63) : dscpClass(opt.value),
    invert: opt.invert,
  }),
  pure: true,
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "client",
  save: ({ dscp, invert }) => `${not(invert)} --dscp ${hexByte(dscp)}`,
  print: ({ dscp, invert }) => ` DSCP match ${invert ? "!" : ""}${hexByte(dscp)}`,
  run:
    ({ dscp, invert }) =>
    ({ view, data }) =>
      matchIf((ipTos(view, data) >> 2 === dscp) !== invert),
};
