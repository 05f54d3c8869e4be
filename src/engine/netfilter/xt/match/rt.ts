/** The ip6tables rt match (libip6t_rt.c) for the IPv6 routing header. */
import { NotModelledError } from "../../../../util/errors.ts";
import { numberOption } from "../../../libxtables/values.ts";
import type { XtMatch } from "../extension.ts";
import { MATCH_NO } from "../extension.ts";
import { not } from "../packet.ts";

export interface RtMatch {
  readonly name: "rt";
  /** The routing type, or null to match any. */
  readonly type: number | null;
  readonly invert: boolean;
}

export const RT: XtMatch<RtMatch> = {
  name: "rt",
  family: "ip6",
  options: [
    { name: "rt-type", arg: true, invert: true },
    { name: "rt-segsleft", arg: true, invert: true },
    { name: "rt-len", arg: true, invert: true },
    { name: "rt-0-res", arg: false },
    { name: "rt-0-addrs", arg: true },
    { name: "rt-0-not-strict", arg: false },
  ],
  init: () => ({ name: "rt", type: null, invert: false }),
  parse: (opt) => {
    if (opt.name !== "rt-type") throw new NotModelledError(`ip6tables -m rt --${opt.name}`);
    return { type: numberOption("rt", opt, 0, 0xffffffff), invert: opt.invert };
  },
  save: ({ type, invert }) => (type === null ? "" : `${not(invert)} --rt-type ${type}`),
  print: ({ type, invert }) => ` rt${type === null ? "" : ` type:${invert ? "!" : ""}${type}`}`,
  cacheable: true,
  pure: true,
  reads: () => "path",
  // IPv6 input reports a packet with a routing header as not modelled, so none gets here.
  run: () => () => MATCH_NO,
};
