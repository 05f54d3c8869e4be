/**
 * The CHECKSUM target (libxt_CHECKSUM.c, net/netfilter/xt_CHECKSUM.c) finishes an offloaded checksum,
 * except that of a GSO packet.
 */
import { rec } from "../../../core/flow-cache/recorder.ts";
import { skbChecksumHelp } from "../../../core/skb-checksum.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface ChecksumTarget {
  readonly name: "CHECKSUM";
}

export const CHECKSUM: XtTarget<ChecksumTarget> = {
  name: "CHECKSUM",
  family: "both",
  options: [{ name: "checksum-fill", arg: false, mandatory: true }],
  init: () => ({ name: "CHECKSUM" }),
  cacheable: true,
  reads: () => "path",
  save: () => " --checksum-fill",
  print: () => " CHECKSUM fill",
  table: "mangle",
  run: () => (skb) => {
    if (skb.csumStart === 0 || skb.gsoSize !== 0) return XT_CONTINUE;
    if (rec !== null) rec.abort("CHECKSUM");
    skbChecksumHelp(skb);
    return XT_CONTINUE;
  },
};
