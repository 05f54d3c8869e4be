/** Adds the decisions of nf_tables chains to a packet's trace (nf_tables_trace.c). It runs only for traced packets. */

import type { NetNs } from "../../core/net-ns.ts";
import { type PacketTrace, TRACE_NFT_DROP, TRACE_NFT_RULE } from "../../core/trace.ts";
import { formatIp, isIp6 } from "../../wire/ip-address.ts";
import { NF_NAT_RANGE_MAP_IPS, NF_NAT_RANGE_PROTO_SPECIFIED } from "../nat/nat-range.ts";
import type { CompiledTarget } from "../xt/run.ts";
import type { NftElement } from "./nft-set.ts";
import type { NftChain, NftCounter, NftRule } from "./nft-table.ts";

/** What a rule or the policy of a chain did. */
export interface NftStep {
  readonly ns: NetNs;
  readonly chain: NftChain;
  /** Null for the policy. */
  readonly rule: NftRule | null;
  /** In the words of iptables' traces, such as `ACCEPT` or `DNAT to 10.0.0.5:80`, or the name of the next chain. */
  readonly target: string;
  readonly isJump: boolean;
  /** The comment of the element that a verdict map selected, or else of the rule. */
  readonly comment: string;
  readonly counter: NftCounter | undefined;
}

/** A verdict, the chain of a jump, a target, or the packet's new mark. `MANGLE` sets a header field. */
type Action = "ACCEPT" | "DROP" | "CONNMARK" | "MANGLE" | NftChain | CompiledTarget | number;

/** Equal steps share one object, by which frame comments are cached. The keys are elements of maps, or actions. */
const steps = new WeakMap<NftRule | NftChain, Map<unknown, NftStep>>();
/** Bounds the cache of a rule that computes marks, or whose map changes often. */
const MAX_STEPS = 1024;

function actionText(action: Action): string {
  if (typeof action === "string") return action;
  if (typeof action === "number") return `MARK set 0x${(action >>> 0).toString(16)}`;
  if (!("spec" in action) || !("minAddr" in action.spec)) return action.name;
  const { flags, minAddr, maxAddr, minPort, maxPort } = action.spec;
  const range = (first: string | number, last: string | number) =>
    first === last ? first : `${first}-${last}`;
  const hasPorts = (flags & NF_NAT_RANGE_PROTO_SPECIFIED) !== 0;
  const address = (addr: number) => (hasPorts && isIp6(addr) ? `[${formatIp(addr)}]` : formatIp(addr));
  const ends = [
    ...((flags & NF_NAT_RANGE_MAP_IPS) === 0 ? [] : [range(address(minAddr), address(maxAddr))]),
    ...(hasPorts ? [range(minPort, maxPort)] : []),
  ];
  return ends.length === 0 ? action.name : `${action.name} to ${ends.join(":")}`;
}

/**
 * Records that a rule acted on a packet. `number` is the rule's 1-based position, or 0 for the policy. `selected` is
 * the element of its verdict map.
 */
export function nftTrace(
  trace: PacketTrace,
  ns: NetNs,
  chain: NftChain,
  number: number,
  action: Action,
  selected: NftElement | null,
  isDrop: boolean,
): void {
  const rule = chain.rules[number - 1] ?? null;
  let known = steps.get(rule ?? chain);
  if (known === undefined || known.size > MAX_STEPS) {
    known = new Map();
    steps.set(rule ?? chain, known);
  }
  const step = known.get(selected ?? action) ?? {
    ns,
    chain,
    rule,
    target: actionText(action),
    isJump: typeof action === "object" && "rules" in action,
    comment: selected?.comment || (rule?.comment ?? ""),
    counter: rule?.statements.find((statement) => statement.kind === "counter")?.counter,
  };
  known.set(selected ?? action, step);
  trace.add(
    isDrop ? TRACE_NFT_DROP : TRACE_NFT_RULE,
    number,
    0,
    step,
    step.counter?.packets,
    step.counter?.bytes,
    typeof action === "number" ? action : undefined,
  );
}
