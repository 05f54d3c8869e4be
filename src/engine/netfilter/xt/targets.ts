/** The list of iptables target extensions. */

import type { OpaqueSpec } from "./opaque.ts";
import { CHECKSUM } from "./target/checksum.ts";
import { CLASSIFY } from "./target/classify.ts";
import { CLUSTERIP } from "./target/clusterip.ts";
import { CONNSECMARK } from "./target/connsecmark.ts";
import { CT, NOTRACK } from "./target/ct.ts";
import { ECN } from "./target/ecn.ts";
import { HMARK } from "./target/hmark.ts";
import { IDLETIMER } from "./target/idletimer.ts";
import { LED } from "./target/led.ts";
import { LOG } from "./target/log.ts";
import { CONNMARK, MARK } from "./target/mark.ts";
import { DNAT, MASQUERADE, NETMAP, REDIRECT, SNAT } from "./target/nat.ts";
import { AUDIT, NFLOG } from "./target/nflog-audit.ts";
import { NFQUEUE } from "./target/nfqueue.ts";
import { RATEEST } from "./target/rateest.ts";
import { REJECT } from "./target/reject.ts";
import { SECMARK } from "./target/secmark.ts";
import { SET } from "./target/set.ts";
import { SYNPROXY } from "./target/synproxy.ts";
import { TCPMSS } from "./target/tcpmss.ts";
import { TCPOPTSTRIP } from "./target/tcpoptstrip.ts";
import { TEE } from "./target/tee.ts";
import { DSCP, TOS } from "./target/tos.ts";
import { TPROXY } from "./target/tproxy.ts";
import { TRACE } from "./target/trace.ts";
import { HL, TTL } from "./target/ttl.ts";

export const TARGETS = [
  AUDIT,
  CHECKSUM,
  CLASSIFY,
  CLUSTERIP,
  CONNMARK,
  CONNSECMARK,
  CT,
  DNAT,
  DSCP,
  ECN,
  HL,
  HMARK,
  IDLETIMER,
  LED,
  LOG,
  MARK,
  MASQUERADE,
  NETMAP,
  NFLOG,
  NFQUEUE,
  NOTRACK,
  RATEEST,
  REDIRECT,
  REJECT,
  SECMARK,
  SET,
  SNAT,
  SYNPROXY,
  TCPMSS,
  TCPOPTSTRIP,
  TEE,
  TOS,
  TPROXY,
  TRACE,
  TTL,
] as const;

/** A parsed target extension: plain data, discriminated by `name`. */
export type ExtensionTarget = Parameters<(typeof TARGETS)[number]["save"]>[0] | OpaqueSpec<"OPAQUE">;

/** Targets of iptables 1.8.9 that are not modelled. */
export const UNMODELLED_TARGETS: ReadonlySet<string> = new Set("QUEUE ULOG".split(" "));

/** Targets of ip6tables 1.8.9 that are not modelled. */
export const UNMODELLED_TARGETS6: ReadonlySet<string> = new Set("DNPT QUEUE SNPT".split(" "));
