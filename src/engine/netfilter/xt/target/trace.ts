/** The TRACE target (libxt_TRACE.c, net/netfilter/xt_TRACE.c). */
import { XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface TraceTarget {
  readonly name: "TRACE";
}

export const TRACE: XtTarget<TraceTarget> = {
  name: "TRACE",
  family: "both",
  options: [],
  init: () => ({ name: "TRACE" }),
  onlyLogs: true,
  save: () => "",
  print: () => "",
  table: "raw",
  start: (_, ns) => {
    ns.kernel.nfLogSyslog = true;
  },
  run: () => (skb) => {
    skb.nfTrace = true;
    return XT_CONTINUE;
  },
};
