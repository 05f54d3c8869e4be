/**
 * The interface of iptables matches and targets. One object combines the two halves of a Linux extension:
 * option parsing and printing (libxt_NAME.c), and validation and packet handling (xt_NAME.c).
 *
 * To add an extension, create a file in match/ or target/ and list it in matches.ts or targets.ts.
 */

import type { Prng } from "../../../util/prng.ts";
import type { Hook, Verdict } from "../../core/hooks.ts";
import type { NetDevice } from "../../core/net-device.ts";
import type { NetNs } from "../../core/net-ns.ts";
import type { Reads } from "../../core/reads.ts";
import type { Skb } from "../../core/skb.ts";
import type { Extension, Family } from "../../libxtables/options.ts";
import type { AllowanceReader } from "../allowance.ts";
import type { Holds } from "../conntrack/holds.ts";
import type { IpSpec, RuleSpec } from "../rule-spec.ts";
import type { TableName } from "../x-tables.ts";
import type { Range } from "./packet.ts";

/** Match results. */
export const MATCH_NO = 0;
export const MATCH_YES = 1;
/** The packet is malformed and must be dropped (par->hotdrop). */
export const MATCH_HOTDROP = 2;
export type MatchResult = 0 | 1 | 2;

export function matchIf(matched: boolean): MatchResult {
  return matched ? MATCH_YES : MATCH_NO;
}

/** Tests a packet whose `data` points at the IP header. Created once per rule and called for each packet. */
export interface MatchFn {
  (skb: Skb, ns: NetNs, inDev: NetDevice | null, outDev: NetDevice | null): MatchResult;
  allowance?: AllowanceReader;
  /** Set if the result depends only on the numbers that the match draws from this generator. */
  prng?: Prng;
}

/** The verdict of a non-terminating target: continue with the next rule. */
export const XT_CONTINUE = -1;

export type TargetFn = (
  skb: Skb,
  ns: NetNs,
  hook: Hook,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
) => Verdict | typeof XT_CONTINUE;

/** The context in which a rule is validated (struct xt_mtchk_param, xt_tgchk_param). */
export interface RuleContext {
  readonly ns: NetNs;
  readonly table: TableName;
  /** A bit mask of the hooks that reach the rule's chain. */
  readonly hooks: number;
  /** The rule's protocol, or 0 if it has none or inverts it. */
  readonly proto: number;
  readonly spec: RuleSpec;
}

/**
 * What an extension reads of the values that differ between the packets of a shared path (core/flow-cache/README.md):
 * the ranges with which it compares each port, and a mask of TCP flags.
 */
export interface SharedReads {
  readonly sports?: readonly Range[];
  readonly dports?: readonly Range[];
  readonly tcpFlags?: number;
}

/** The `sharedReads` of an extension that reads no such value, or whose layer reports them to `rec.shared`. */
export const pathOnly = (): SharedReads => ({});

interface XtExtension<S, D> extends Extension<S, D> {
  /**
   * The family that has this extension, or "both" if the options are identical. If omitted, the extension is
   * for IPv4, and the ip6tables extension of the same name is not modelled.
   */
  readonly family?: Family | "both";
  /** Reports whether ip6tables accepts these options, but their effect on packets is not modelled. */
  lacksIpv6?(spec: S): boolean;
  /** Formats the options as iptables-save does, each with a leading space. */
  save(spec: S): string;
  /** Validates the rule like the kernel's checkentry. Throws SysError, usually EINVAL. */
  check?(spec: S, ctx: RuleContext): void;
  /** Returns what runs for as long as the rule exists, as a HOLDS_* value. */
  holds?(spec: S): Holds;
  /** Makes the changes that outlast the rule, such as loading a module, once the rule is accepted. */
  start?(spec: S, ns: NetNs): void;
  /** Returns the keys of the state that the rule shares with other rules (shared-state.ts). */
  sharedKeys?(spec: S, rule: RuleSpec): string | readonly string[];
  /**
   * Whether the result is the same for every packet of a flow until the flow cache is invalidated, or the extension
   * reports what else it depends on (core/flow-cache/README.md).
   * Flows that reach an extension without this flag are not cached.
   */
  readonly cacheable?: boolean;
  /** Without this declaration, or if it returns undefined, no shared path passes the extension. */
  sharedReads?(spec: S): SharedReads | undefined;
  /** Returns the input on which the result depends, or undefined if no single kind describes it. */
  reads?(spec: S): Reads | undefined;
}

export interface XtMatch<S, D = S> extends XtExtension<S, D> {
  /** Formats the match as `iptables -L` does, with a leading space. */
  print(spec: S, numeric: boolean, ip: IpSpec): string;
  /** Whether the match has no side effects and never drops a packet, so that it can be reordered. */
  readonly pure?: boolean;
  /** Returns the result of a match that reads "history" if there were no earlier packets. */
  whenQuiet?(spec: S): boolean;
  /**
   * Creates the match function, or returns null if the match is always true. All rules of a table share
   * `getPrng`.
   */
  run(spec: S, ns: NetNs, getPrng: () => Prng): MatchFn | null;
}

export interface XtTarget<S, D = S> extends XtExtension<S, D> {
  print(spec: S, numeric: boolean): string;
  /** The name that `iptables -L` shows, if it differs. */
  readonly listedAs?: string;
  /** The only table that accepts the target, and a bit mask of its valid hooks. Both default to all. */
  readonly table?: TableName;
  readonly hooks?: number;
  /** Whether the target only logs or counts, and leaves the packet as it is. */
  readonly onlyLogs?: boolean;
  run(spec: S): TargetFn;
}
