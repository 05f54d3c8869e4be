/** Decides what a further run of a stopped plan does with each step. */

import { isKind, type Step, type StepKind } from "../../inspect/fix/remedy.ts";
import { command } from "../../inspect/fix/shell-line.ts";

export interface Repetition {
  /** A `check` runs again, an `ensure` is made again unless it is in place, and a `once` is skipped. */
  readonly mode: "check" | "ensure" | "once";
  /** The later step whose start makes this one obsolete; undefined if it must hold to the end. */
  readonly until?: Step | undefined;
  /** The commands whose output shows whether a setting is still in the kernel. */
  readonly listing?: readonly string[] | undefined;
}

export const changesCluster = (one: Step): boolean => isKind(one, "workload", "daemon");

/** A second run of these has no further effect. */
const IDEMPOTENT: readonly StepKind[] = ["sysctl", "module", "ufw", "firewalld", "wireguard"];

/** They show all that a second run would duplicate or fail at. A step that changes none of it is simply repeated. */
const LISTINGS: Partial<Record<StepKind, readonly string[]>> = {
  nft: ["nft -s list ruleset"],
  route: ["ip route show table all", "ip rule", "ip -6 rule"],
  interface: [
    'ip -o link | grep -v veth | cut -d " " -f 2,5',
    'ip -o addr | grep -v fe80: | tr -s " " | cut -d " " -f 2,4',
    'tc qdisc | grep -v veth | cut -d " " -f 2,5',
  ],
  ipsec: ["ip xfrm policy", "ip xfrm state | grep spi"],
  ipvs: ["ipvsadm -Sn"],
};

const listingOf = (one: Step): readonly string[] | undefined =>
  isKind(one, "iptables", "ip6tables")
    ? [command(one.program ?? one.kind, "-t", one.object, "-S")]
    : LISTINGS[one.kind];

/** `later` are the steps that follow it in the plan. */
export function repetitionOf(one: Step, later: readonly Step[]): Repetition {
  const { kind, restsOn, done, present, atBoot, owner, netns } = one;
  const mode = kind === "condition" ? "check" : "ensure";
  if (restsOn !== undefined)
    return { mode, until: later.find(({ alters }) => alters !== undefined && restsOn.includes(alters)) };
  const until = later.find(changesCluster);
  if (mode === "check" || (done ?? present) !== undefined) return { mode, until };
  const listing = listingOf(one);
  const isSetting = atBoot?.length !== 0 && (listing !== undefined || isKind(one, ...IDEMPOTENT));
  if (!isSetting) return { mode: "once" };
  // An orchestrator replaces its own state and namespaces when the cluster changes.
  return { mode, listing, until: owner === "user" && netns === null ? undefined : until };
}

/** Returns those `later` steps of the same item that bring a step into force, such as a restart after a new file. */
export const followersOf = (one: Step, later: readonly Step[]): Step[] =>
  later.filter(
    (next) =>
      next.machine === one.machine &&
      (isKind(next, "daemon", "entry", "interface") || next.object === one.object) &&
      repetitionOf(next, []).mode === "once",
  );
