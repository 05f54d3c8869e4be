/** Reports the settings of a keepalived.conf that are not modelled, each for the answers that it can change. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { Meetings, type Omission } from "../../../engine/core/notes.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import type { Process } from "../../../host/process.ts";
import { NotModelledError } from "../../../util/errors.ts";
import type { Statement } from "./blocks.ts";
import type { VrrpInstance } from "./instance.ts";
import { KEEPALIVED_SUPPORT, LOCAL_GROUPS } from "./support.ts";
import { find } from "./values.ts";

/** The blocks that hold keywords, and not addresses or names. */
const BLOCKS =
  /^(?:global_defs|vrrp_(?:script|instance|sync_group)|authentication|(?:virtual|real)_server|check|url)$/;
const SECURITY = "enable_script_security";
/** Instances that change together do so within this time. */
const TRANSITION_NS = 2 * SEC;

/** Omits the value, which may be a password. */
const nameOf = (keyword: string): string => `keepalived's \`${keyword.split("=")[0]}\``;

export function noteKeywords(statements: readonly Statement[], ns: NetNs, prefix: string = ""): void {
  for (const { keyword, args, block } of statements) {
    const withValue = `${prefix}${keyword} ${args[0]}`;
    const key = KEEPALIVED_SUPPORT.find(withValue)?.keys.includes(withValue) ? withValue : prefix + keyword;
    const shortfall = KEEPALIVED_SUPPORT.shortfall(key);
    if (shortfall !== null) {
      const meetings = ns.kernel.noteIfMet(nameOf(keyword), shortfall.instead, shortfall.effect);
      if (shortfall.effect !== "any" || LOCAL_GROUPS.includes(KEEPALIVED_SUPPORT.find(key)!))
        meetings.meetIn(ns);
      else meetings.meetAlways();
    }
    const name = keyword === "TCP_CHECK" || keyword === "HTTP_GET" ? "check" : keyword;
    if (BLOCKS.test(name)) noteKeywords(block, ns, `${name}.`);
  }
}

/** Reads the blocks with a keyword. It leaves out one with a value that is not modelled, such as an IPv6 address. */
export function readBlocks<T>(
  all: readonly Statement[],
  keyword: string,
  ns: NetNs,
  read: (block: Statement) => T,
): T[] {
  return all.flatMap((block) => {
    try {
      return block.keyword === keyword ? [read(block)] : [];
    } catch (error) {
      if (!(error instanceof NotModelledError)) throw error;
      ns.kernel.noteIfMet(error.what, `its ${keyword} is left out`, "any").meetAlways();
      return [];
    }
  });
}

/** A setting that does nothing until something fails. While it `wouldAct`, the lab differs from a real system. */
class DormantSetting {
  private readonly ns: NetNs;
  private readonly wouldAct: () => boolean;
  private readonly past: Meetings;
  private sinceNs = Infinity;

  constructor(ns: NetNs, keyword: string, wouldAct: () => boolean) {
    const { notes, name: machine } = ns.kernel;
    const omission: Omission = { what: `${nameOf(keyword)} on ${machine}`, machine, effect: "any" };
    const meetings = new Meetings(notes);
    meetings.meetAlways();
    notes.derive(() => (wouldAct() ? [{ ...omission, meetings }] : []));
    this.ns = ns;
    this.wouldAct = wouldAct;
    this.past = notes.omitIfMet(omission);
  }

  /** Remembers a difference for the traffic so far, because it may end before the verdict. */
  update(): void {
    const { now } = this.ns.kernel.sim;
    if (now - this.sinceNs >= TRANSITION_NS) this.past.meet();
    this.sinceNs = this.wouldAct() ? Math.min(this.sinceNs, now) : Infinity;
  }
}

/** A group also changes how the weight of a failed script counts. */
const isOutOfStep = (group: readonly VrrpInstance[]): boolean =>
  group.some(
    ({ state, scripts }) =>
      state !== group[0].state || scripts.some((one) => one.succeeds === false && !one.isFault),
  );

/** Anything but a running process without further conditions may change the priority or the state. */
function isPlainlyRunning(use: Statement, all: readonly Statement[], { machine }: Process): boolean {
  const tracker = all.find(
    ({ keyword, args }) => keyword === "vrrp_track_process" && args[0] === use.keyword,
  );
  const isMet = ({ keyword, args }: Statement): boolean =>
    keyword === "process"
      ? args.length === 1 && machine.processes.some(({ comm }) => comm === args[0])
      : keyword.endsWith("delay") ||
        (keyword === "quorum" && args[0] === "1") ||
        isPenalty([keyword, ...args]);
  return isPenalty(use.args) && tracker?.block.every(isMet) === true;
}

/** Reports whether the options of a tracked object change nothing while it works. */
const isPenalty = (words: readonly string[]): boolean => /^(?:weight (?:0|-\d+))?$/.test(words.join(" "));

const hasPreempted = ({ state, outrankedNs, sk }: VrrpInstance, withinSec: number): boolean =>
  state === "MASTER" && sk.ns.kernel.sim.now < outrankedNs + withinSec * SEC;

/** Reports whether a script acts that keepalived would drop for lack of a user, unless the machine has `keepalived_script`. */
function runsWithoutUser(all: readonly Statement[], instances: readonly VrrpInstance[]): boolean {
  const blocks = (keyword: string): Statement[] => all.filter((one) => one.keyword === keyword);
  const isSet = (keyword: string): boolean => blocks("global_defs").some((one) => find(one, keyword));
  if (!isSet(SECURITY) || isSet("script_user")) return false;
  const hasUser = (name: string): boolean =>
    blocks("vrrp_script").some((one) => one.args[0] === name && find(one, "user"));
  return (
    blocks("vrrp_instance").some(({ block }) =>
      block.some(({ keyword, args }) => keyword.startsWith("notify_") && args.length === 1),
    ) ||
    instances.some(({ scripts }) =>
      scripts.some((one) => (one.succeeds === false || one.adjustment !== 0) && !hasUser(one.config.name)),
    )
  );
}

export function dormantSettings(
  all: readonly Statement[],
  instances: readonly VrrpInstance[],
  daemon: Process,
): DormantSetting[] {
  const { ns, machine } = daemon;
  const named = (name: string): VrrpInstance[] => instances.filter(({ config }) => config.name === name);
  const isPlainlyUp = ({ keyword, args }: Statement): boolean =>
    isPenalty(args) && ns.device(keyword)?.isUp === true && ns.device(keyword)!.carrier;
  const whileRunning = (keyword: string, wouldAct: () => boolean): DormantSetting =>
    new DormantSetting(ns, keyword, () => daemon.exitStatus === null && wouldAct());
  // Without immediate preemption, a real address would stay on the backup after the fault has ended.
  const isSticky =
    instances.some(({ config }) => !config.preempts) || all.some((one) => find(one, "preempt_delay"));
  const afterFault = (keyword: string, hasFault: () => boolean): DormantSetting => {
    let hadFault = false;
    return whileRunning(keyword, () => {
      hadFault = (isSticky && hadFault) || hasFault();
      return hadFault;
    });
  };
  return all.flatMap((owner) => {
    if (find(owner, SECURITY)) return afterFault(SECURITY, () => runsWithoutUser(all, instances));
    if (owner.keyword === "vrrp_script") {
      const uses = instances
        .flatMap(({ scripts }) => scripts)
        .filter(({ config }) => config.name === owner.args[0]);
      const timeout = find(owner, "timeout")?.args[0];
      return whileRunning("timeout", () =>
        uses.some((one) => one.longestNs > Number(timeout ?? one.config.intervalSec) * SEC),
      );
    }
    if (owner.keyword === "vrrp_sync_group") {
      const group = (find(owner, "group")?.block ?? [])
        .flatMap(({ keyword, args }) => [keyword, ...args])
        .flatMap(named);
      const hasFault = (): boolean => group.some(({ state }) => state === "FAULT") && isOutOfStep(group);
      return [
        whileRunning(owner.keyword, () => isOutOfStep(group)),
        afterFault(owner.keyword, () => isSticky && hasFault()),
      ];
    }
    return (owner.keyword === "vrrp_instance" ? owner.block : []).flatMap(({ keyword, args, block }) => {
      switch (keyword) {
        case "track_interface":
          return afterFault(keyword, () => !block.every(isPlainlyUp));
        case "track_process":
          return afterFault(keyword, () => !block.every((use) => isPlainlyRunning(use, all, daemon)));
        case "dont_track_primary":
          return afterFault(keyword, () => named(owner.args[0]).some(({ state }) => state === "FAULT"));
        case "preempt_delay":
          return whileRunning(keyword, () =>
            named(owner.args[0]).some((one) => hasPreempted(one, Number(args[0]))),
          );
        case "notify_stop":
          return new DormantSetting(
            ns,
            keyword,
            () => daemon.exitStatus === 0 && machine.kernel === ns.kernel,
          );
        default:
          return [];
      }
    });
  });
}
