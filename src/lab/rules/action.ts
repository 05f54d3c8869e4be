/** What a rule does, in the words of iptables, and the groups of actions that the diagnosis treats alike. */

import type { NftVerdictName } from "../../engine/netfilter/nft/nft-rule.ts";
import type { TargetSpec } from "../../engine/netfilter/rule-spec.ts";
import type { NatTarget } from "../../engine/netfilter/xt/target/nat.ts";

/**
 * An iptables target such as `DNAT` or `NOTRACK`, `chain` for a jump, or "" for none. A traced step of nftables has
 * `JUMP` for a jump, and `MANGLE` if it sets a header field.
 */
export type RuleAction = TargetSpec["name"] | Uppercase<NftVerdictName> | "MANGLE" | "";

type Side = "source" | "destination";

/** `NETMAP` can translate a source too, but the diagnosis follows only its destinations. */
const TRANSLATED: Readonly<Partial<Record<RuleAction, Side>>> = {
  SNAT: "source",
  MASQUERADE: "source",
  DNAT: "destination",
  REDIRECT: "destination",
  NETMAP: "destination",
} satisfies Record<NatTarget["name"], Side>;

/** Reports whether an action is NAT. With `side`, it must translate that end of a packet. */
export const translates = (action: RuleAction = "", side?: Side): boolean =>
  action in TRANSLATED && (side === undefined || TRANSLATED[action] === side);

/** Reports whether an action is NAT to the addresses that it names, whereas `NETMAP` keeps the host part. */
export const replacesAddress = (action: RuleAction | undefined, side?: Side): boolean =>
  action !== "NETMAP" && translates(action, side);

export const discards = (action: RuleAction): boolean => action === "DROP" || action === "REJECT";

/** Reports whether an action ends its chain without harm to the packet. */
export const letsPass = (action: RuleAction): boolean => action === "ACCEPT" || action === "RETURN";
