/**
 * The osf match (libxt_osf.c, net/netfilter/xt_osf.c) identifies a sender's operating system from its SYN. It
 * never matches, because nfnl_osf, which loads the fingerprints, is not modelled.
 */

import { numberOption, truncateBytes } from "../../../libxtables/values.ts";
import { IPPROTO_TCP } from "../../../wire/ipv4.ts";
import { forbidHooks, OUT, POST, requireProtocol } from "../checks.ts";
import { MATCH_NO, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface OsfMatch {
  readonly name: "osf";
  readonly genre: string;
  readonly invert: boolean;
  readonly ttl: number | null;
  readonly log: number | null;
}

const MAX_GENRE = 31;

export const OSF: XtMatch<OsfMatch> = {
  name: "osf",
  family: "ip",
  options: [
    { name: "genre", arg: true, invert: true, mandatory: true },
    { name: "ttl", arg: true },
    { name: "log", arg: true },
  ],
  init: () => ({ name: "osf", genre: "", invert: false, ttl: null, log: null }),
  parse: (opt) => {
    if (opt.name === "genre") return { genre: truncateBytes(opt.value, MAX_GENRE), invert: opt.invert };
    const level = numberOption("osf", opt, 0, 2);
    return opt.name === "ttl" ? { ttl: level } : { log: level };
  },
  pure: true,
  cacheable: true,
  reads: () => "content",
  save: ({ genre, invert, ttl, log }) =>
    `${not(invert)} --genre ${genre}` +
    (ttl === null ? "" : ` --ttl ${ttl}`) +
    (log === null ? "" : ` --log ${log}`),
  print: ({ genre, invert }) => ` OS fingerprint match ${invert ? "! " : ""}${genre}`,
  check: (_, ctx) => {
    requireProtocol(ctx, IPPROTO_TCP, "osf");
    forbidHooks(ctx, OUT | POST, "osf");
  },
  run: () => () => MATCH_NO,
};
