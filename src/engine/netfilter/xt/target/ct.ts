/**
 * The CT and NOTRACK targets (libxt_CT.c, net/netfilter/xt_CT.c) configure how a new connection is tracked.
 */

import { SysError } from "../../../../util/errors.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import { hasConntrack, IP_CT_NEW, IP_CT_UNTRACKED } from "../../../core/skb.ts";
import { parseNumber } from "../../../libxtables/names.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { bitNames, truncateBytes } from "../../../libxtables/values.ts";
import { ipProtocol } from "../../../wire/inet.ts";
import {
  type Conn,
  NF_CT_DEFAULT_ZONE_DIR,
  NF_CT_FLAG_MARK,
  NF_CT_ZONE_DIR_ORIG,
  NF_CT_ZONE_DIR_REPL,
} from "../../conntrack/conn.ts";
import { conntrackOf } from "../../conntrack/conntrack.ts";
import { findHelper, isPassiveHelper } from "../../conntrack/helper/helpers.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { EventCache } from "../../conntrack/track.ts";
import { pathOnly, type TargetFn, XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface CtTarget {
  readonly name: "CT";
  /** Whether --notrack was given, which overrides all other options. */
  readonly notrack: boolean;
  /** The zone ID, or 0 with `--zone mark`. */
  readonly zone: number;
  /** NF_CT_ZONE_DIR_* and NF_CT_FLAG_MARK bits. No direction bit means both directions. */
  readonly zoneFlags: number;
  /** The helper name, or "". */
  readonly helper: string;
  readonly timeout: string;
  /** A bit mask of the events to report, or 0 for all. */
  readonly events: number;
  readonly expectEvents: boolean;
}

export interface NotrackTarget {
  readonly name: "NOTRACK";
}

/** The direction bits of each zone option. */
const ZONES: Readonly<Record<string, number>> = {
  zone: 0,
  "zone-orig": NF_CT_ZONE_DIR_ORIG,
  "zone-reply": NF_CT_ZONE_DIR_REPL,
};
const MAX_ZONE = 0xffff;
const MAX_HELPER = 15;
const MAX_TIMEOUT = 31;

/** Event names and bits (enum ip_conntrack_events), in print order. */
const EVENTS: ReadonlyMap<string, number> = new Map(
  "new related destroy reply assured protoinfo helper mark natseqinfo secmark"
    .split(" ")
    .map((name, bit) => [name, 1 << bit]),
);

function eventBits(text: string, known: ReadonlyMap<string, number>): number {
  return text
    .split(",")
    .reduce((bits, name) => bits | (known.get(name) ?? parameterProblem(`Unknown event type "${name}"`)), 0);
}

function zoneId(text: string): number {
  const id = parseNumber(text);
  return id === null || id > MAX_ZONE ? parameterProblem(`Cannot parse ${text} as a zone ID`) : id;
}

/** Formats the zone, as in `zone 5` or `zone-orig mark`. Returns "" for zone 0. */
function zoneText({ zone, zoneFlags }: CtTarget): string {
  const value = (zoneFlags & NF_CT_FLAG_MARK) !== 0 ? "mark" : String(zone);
  if (value === "0") return "";
  const dirs = zoneFlags & NF_CT_DEFAULT_ZONE_DIR;
  if (dirs === NF_CT_ZONE_DIR_ORIG) return `zone-orig ${value}`;
  return dirs === NF_CT_ZONE_DIR_REPL ? `zone-reply ${value}` : `zone ${value}`;
}

/** Returns the template that the rule attaches to packets. */
function template({ zone, zoneFlags, helper, events }: CtTarget, ns: NetNs, proto: number): Conn {
  const directional = (zoneFlags & NF_CT_DEFAULT_ZONE_DIR) !== 0;
  const flags = directional ? zoneFlags : zoneFlags | NF_CT_DEFAULT_ZONE_DIR;
  if (helper === "" && events === 0) return conntrackOf(ns).template(zone, flags);
  const created = conntrackOf(ns).createTemplate(zone, flags);
  const ext = created.extend();
  ext.helper = findHelper(helper, proto) ?? null;
  if (events !== 0) ext.ecache = new EventCache(events);
  return created;
}

/** Creates the target function. Only the first CT rule that a packet matches takes effect. */
function runner(spec: CtTarget): TargetFn {
  let wanted: Conn | null = null;
  return (skb, ns) => {
    if (hasConntrack(skb)) return XT_CONTINUE;
    if (spec.notrack) {
      skb.ctInfo = IP_CT_UNTRACKED;
      return XT_CONTINUE;
    }
    wanted ??= template(spec, ns, ipProtocol(skb.view, skb.data));
    skb.ct = wanted;
    skb.ctInfo = IP_CT_NEW;
    return XT_CONTINUE;
  };
}

function formatOptions(spec: CtTarget, prefix: string): string {
  const { notrack, helper, timeout, events, expectEvents } = spec;
  const zone = zoneText(spec);
  return (
    (notrack ? ` ${prefix}notrack` : "") +
    (helper === "" ? "" : ` ${prefix}helper ${helper}`) +
    (timeout === "" ? "" : ` ${prefix}timeout ${timeout}`) +
    (events === 0 ? "" : ` ${prefix}ctevents ${bitNames(events, EVENTS)}`) +
    (expectEvents ? ` ${prefix}expevents new` : "") +
    (zone === "" ? "" : ` ${prefix}${zone}`)
  );
}

export const CT: XtTarget<CtTarget> = {
  name: "CT",
  family: "both",
  lacksIpv6: ({ notrack, helper }) => !notrack && helper !== "",
  options: [
    { name: "notrack", arg: false },
    ...["helper", "timeout", "ctevents", "expevents", ...Object.keys(ZONES)].map((name) => ({
      name,
      arg: true,
    })),
  ],
  init: () => ({
    name: "CT",
    notrack: false,
    zone: 0,
    zoneFlags: 0,
    helper: "",
    timeout: "",
    events: 0,
    expectEvents: false,
  }),
  parse: ({ name, value }, spec) => {
    if (name === "notrack") return { notrack: true };
    if (name === "helper") return { helper: truncateBytes(value, MAX_HELPER) };
    if (name === "timeout") return { timeout: truncateBytes(value, MAX_TIMEOUT) };
    if (name === "ctevents") return { events: eventBits(value, EVENTS) };
    if (name === "expevents") return { expectEvents: eventBits(value, new Map([["new", 1]])) !== 0 };
    const isMark = value.toLowerCase() === "mark";
    const zoneFlags = spec.zoneFlags | ZONES[name] | (isMark ? NF_CT_FLAG_MARK : 0);
    return { zoneFlags, zone: isMark ? 0 : zoneId(value) };
  },
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "path",
  save: (spec) => formatOptions(spec, "--"),
  print: (spec) => ` CT${formatOptions(spec, "")}`,
  check: ({ notrack, helper, timeout }, { proto }) => {
    if (notrack) return;
    if (helper !== "" && findHelper(helper, proto) === undefined) throw new SysError("ENOENT", helper);
    // nfct is not modelled, so no timeout policy can exist.
    if (timeout !== "") throw new SysError(proto === 0 ? "EINVAL" : "ENOENT", timeout);
  },
  table: "raw",
  holds: ({ notrack }) => (notrack ? 0 : HOLDS_CONNTRACK),
  start: ({ notrack, helper }, ns) => {
    if (!notrack && isPassiveHelper(helper))
      ns.kernel.noteNotModelled(`the conntrack helper ${helper}`, "it creates no expectations", "none");
  },
  run: runner,
};

export const NOTRACK: XtTarget<NotrackTarget> = {
  name: "NOTRACK",
  family: "both",
  options: [],
  init: () => ({ name: "NOTRACK" }),
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "path",
  save: () => "",
  print: () => " NOTRACK",
  listedAs: "CT",
  table: "raw",
  run: () => (skb) => {
    if (!hasConntrack(skb)) skb.ctInfo = IP_CT_UNTRACKED;
    return XT_CONTINUE;
  },
};
