/** The parts that `vrrp_instance` and `vrrp_sync_group` have in common: tracked objects and notify scripts. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { complain, type Statement } from "./blocks.ts";
import { notifyScript, type Script, scriptOf } from "./script.ts";
import { deviceOf, find, firstOfEach, integerOf, itemsOf, unmodelled } from "./values.ts";

export type VrrpState = "BACKUP" | "MASTER" | "FAULT";

interface Tracked {
  readonly name: string;
  /** Added to the priority while the object works or, if negative, while it fails. With 0, failure is a fault. */
  readonly weight: number;
}

/** A command whose exit status decides whether an instance may be master (`vrrp_script`). */
export interface ScriptConfig extends Tracked, Script {
  readonly intervalSec: number;
  readonly timeoutSec: number;
  /** The numbers of consecutive successes and failures that change the result. */
  readonly rise: number;
  readonly fall: number;
}

export interface Tracking {
  readonly scripts: readonly ScriptConfig[];
  /** The interfaces of `track_interface`. */
  readonly links: readonly Tracked[];
}

/** The script for each new state, and the one for `ANY`, which gets the state as an argument. */
export type Notify = Readonly<Record<VrrpState | "STOP" | "ANY", Script | undefined>>;

const MAX_WEIGHT = 254;
const MAX_INT = 0x7fffffff;

/** Returns the amount that a tracked object adds to a priority. */
export const adjustmentOf = (weight: number, works: boolean | null): number =>
  works === weight > 0 ? weight : 0;

/** Parses `weight N`, which follows a name or is a line of its own. */
function weightOf(statement: Statement | undefined, otherwise: number): number {
  if (statement === undefined) return otherwise;
  const [keyword, ...args] = statement.keyword === "weight" ? ["weight", ...statement.args] : statement.args;
  if (keyword === undefined) return otherwise;
  if (keyword !== "weight" || args[1] === "reverse") throw unmodelled(statement);
  return integerOf({ ...statement, keyword, args }, -MAX_WEIGHT, MAX_WEIGHT, otherwise);
}

function trackedScript(use: Statement): ScriptConfig[] {
  const block = use.file.statements.find(
    ({ keyword, args, order }) => keyword === "vrrp_script" && args[0] === use.keyword && order < use.order,
  );
  const line = block && find(block, "script");
  const script = line && scriptOf(line, find(block, "user")?.args[0]);
  if (block === undefined || script === undefined) {
    complain(use, `no vrrp_script ${use.keyword} is defined above this line - ignoring`);
    return [];
  }
  const intervalSec = integerOf(find(block, "interval"), 1, MAX_INT);
  return [
    {
      ...script,
      name: use.keyword,
      intervalSec,
      timeoutSec: integerOf(find(block, "timeout"), 0, MAX_INT) || intervalSec,
      weight: weightOf(use, weightOf(find(block, "weight"), 0)),
      rise: integerOf(find(block, "rise"), 1, MAX_INT),
      fall: integerOf(find(block, "fall"), 1, MAX_INT),
    },
  ];
}

export function trackingOf(owner: Statement, ns: NetNs): Tracking {
  const uses = (keyword: string): Statement[] => firstOfEach(itemsOf(owner, keyword), (use) => use.keyword);
  // keepalived ignores an instance's own interface in its list, with any weight.
  const links = uses("track_interface").filter(
    ({ keyword }) => keyword !== find(owner, "interface")?.args[0],
  );
  return {
    scripts: uses("track_script").flatMap(trackedScript),
    links: links.map((use) => ({
      name: deviceOf(ns, use, use.keyword).name,
      weight: weightOf(use, 0),
    })),
  };
}

/** Adds the objects of a group to those of its member. The member's own weights count only if the group allows them. */
export function memberTracking(member: Statement, group: Statement, ns: NetNs): Tracking {
  let { scripts, links } = trackingOf(member, ns);
  const hasWeights = [...scripts, ...links].some(({ weight }) => weight !== 0);
  if (hasWeights && find(group, "sync_group_tracking_weight", "global_tracking") === undefined) {
    complain(
      member,
      `${member.args[0]} is in a sync group - ignoring its scripts with a weight, and the weights of its interfaces`,
    );
    scripts = scripts.filter(({ weight }) => weight === 0);
    links = links.map(({ name }) => ({ name, weight: 0 }));
  }
  const shared = trackingOf(group, ns);
  const joined = <T extends Tracked>(own: readonly T[], more: readonly T[]): T[] => [
    ...own.filter(({ name }) => !more.some((one) => one.name === name)),
    ...more,
  ];
  return { scripts: joined(scripts, shared.scripts), links: joined(links, shared.links) };
}

export const notifyOf = (owner: Statement): Notify => ({
  MASTER: notifyScript(owner, "notify_master"),
  BACKUP: notifyScript(owner, "notify_backup"),
  FAULT: notifyScript(owner, "notify_fault"),
  STOP: notifyScript(owner, "notify_stop"),
  ANY: notifyScript(owner, "notify"),
});
