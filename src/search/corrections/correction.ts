/** What the finders of mistakes are given, and the edits that they return. */

import { fault } from "../../inspect/failure/failure.ts";
import type { FaultObject } from "../../inspect/failure/object.ts";
import type { Step } from "../../inspect/fix/remedy.ts";
import { deletion } from "../../inspect/fix/rule-edits.ts";
import type { CauseCode, Correction } from "../../inspect/types.ts";
import type { Role } from "../../lab/rules/clause.ts";
import { placeText } from "../../util/place-text.ts";
import { editDistance } from "../../util/suggestion.ts";
import type { Edit } from "../listers/edit.ts";
import { bare, type Configuration } from "../settings/configuration.ts";
import type { Field, Listed, ListedSetting } from "../settings/setting.ts";
import type { SeenPacket } from "./packets.ts";

/** A failed connection in its lab. */
export interface Scene {
  readonly config: Configuration;
  readonly packets: readonly SeenPacket[];
}

/** How unlikely a mistake is. Among the corrections that work, the lowest sum wins. */
export const COSTS = {
  /** The object can serve no traffic as it stands. */
  useless: 1,
  /** Other objects lead to one that is missing. */
  omitted: 3,
  /** The object may be meant for a machine or a port that the lab lacks. */
  doubtful: 3,
  /** Added if it can serve machines of the lab. */
  inUse: 3,
  /** Added if the two values are not alike. */
  unlike: 1.5,
  /** Added for each other object that has the present value, and subtracted for each with the new one. */
  agreement: 0.25,
} as const;

export interface Likelihood {
  readonly cost: number;
  /** Why the object may be right after all, as a clause. */
  readonly doubt?: string | undefined;
  /** As it stands, the object can serve machines of the lab. */
  readonly isInUse?: boolean;
}

export const USELESS: Likelihood = { cost: COSTS.useless };

export const doubtful = (purpose: string): Likelihood => ({
  cost: COSTS.doubtful,
  doubt: `the line may be meant for ${purpose}, and would lose that purpose`,
});

/** Reports whether one slip of the finger turns a value into the other: a character, two neighbours, or a number off by one. */
export function isTypo(a: string, b: string): boolean {
  if (editDistance(a, b) <= 1) return true;
  const [left, right] = [a, b].map((one) => one.split(/[./:]/));
  const gaps = left.flatMap((part, i) =>
    part === right[i] ? [] : Math.abs(Number(part) - Number(right[i])),
  );
  return left.length === right.length && gaps.length === 1 && gaps[0] === 1;
}

/** Adds the likeness of two values to a likelihood, and what the lab's other objects say. */
export function weighed(
  config: Configuration,
  field: Field,
  value: string,
  likelihood: Likelihood,
): Likelihood {
  const votes = config.agreeing(field).length - config.agreeing(field, value).length;
  const likeness = isTypo(bare(field.role, field.value), bare(field.role, value)) ? 0 : COSTS.unlike;
  return {
    ...likelihood,
    cost: likelihood.cost + likeness + COSTS.agreement * Math.max(-3, Math.min(3, votes)),
  };
}

function editOf(
  object: FaultObject,
  code: CauseCode,
  correction: Correction,
  steps: readonly Step[],
  { cost, doubt, isInUse }: Likelihood,
): Edit {
  const { reason, present, working } = correction;
  const message =
    present === null
      ? `${reason}. It lacks \`${working}\``
      : `${reason}: \`${present}\` must be \`${working}\``;
  const effect = present === null || isInUse ? "completes" : "corrects";
  const found = fault(code, object, message, [
    { steps, effect, ...(doubt && { remainder: `The cause is not confirmed, because ${doubt}.` }) },
  ]);
  return {
    fault: { ...found, correction, doubt },
    steps,
    rank: isInUse ? "ordinary" : doubt === undefined ? "unusual" : "plausible",
    cost: cost + (isInUse ? COSTS.inUse : 0),
  };
}

/** Returns the edit that gives an object another listing. `predicate` says what is wrong with it. */
export function corrected(
  listed: Listed,
  working: string,
  predicate: string,
  likelihood: Likelihood,
  steps: readonly Step[] = listed.replace(working),
): Edit {
  const { object, code, title, text } = listed;
  const reason = `${title} ${object.netns === "host" ? "on" : "in"} ${placeText(object)} ${predicate}`;
  return editOf(object, code, { reason, present: text, working }, steps, likelihood);
}

/** Returns the edit that adds a missing object. `predicate` completes a sentence whose subject is the namespace. */
export const completion = (
  object: FaultObject,
  code: CauseCode,
  predicate: string,
  steps: readonly Step[],
  likelihood: Likelihood = { cost: COSTS.omitted },
): Edit =>
  editOf(
    object,
    code,
    { reason: `${placeText(object)} ${predicate}`, present: null, working: steps.at(0)?.line ?? "" },
    steps,
    likelihood,
  );

/** Returns the edit that leaves a rule as it is, and adds another like it. `reason` is a sentence without its full stop. */
export const addition = (
  { object, code }: Listed,
  reason: string,
  steps: readonly Step[],
  likelihood: Likelihood,
): Edit =>
  editOf(object, code, { reason, present: null, working: steps.at(-1)?.line ?? "" }, steps, likelihood);

/** A lab lacks most real hosts, so a value that nothing in it uses stays beside the new one. */
export const kept = ({ role, value }: Field, likelihood: Likelihood): Likelihood => ({
  ...likelihood,
  doubt: `${bare(role, value)} may be mistyped, or the block intended`,
});

/** Returns the edit that keeps the object of a field, and adds one with the listing `working`, if there can be two. */
export function extended(field: Field, working: string, predicate: string, likelihood: Likelihood): Edit {
  const { object, code, text, extend } = field.owner;
  if (extend === undefined) return corrected(field.owner, working, predicate, likelihood);
  const place = object.kind === "set" ? ` in the set ${object.key}` : "";
  const reason = `${placeText(object)} has \`${text}\`${place}, which ${predicate}`;
  return editOf(object, code, { reason, present: null, working }, extend(working), kept(field, likelihood));
}

export const NOUNS: Readonly<Partial<Record<Role, string>>> = {
  src: "the source",
  dst: "the destination",
  sport: "the source port",
  dport: "the destination port",
  protocol: "the protocol",
  in: "the input interface",
  out: "the output interface",
  state: "the state",
  peer: "the address",
  server: "the server",
  "server-port": "the server's port",
  method: "the forwarding method",
  source: "the source address",
  address: "the address",
  map: "the prefix",
  gateway: "the next hop",
  device: "the device",
  bridge: "the bridge",
  remote: "the remote address",
  "tunnel-port": "the port",
  id: "the ID",
  mark: "the mark",
  "new-mark": "the mark",
  table: "the table",
  "in-table": "the table",
};

/** Names the object of a field inside a sentence. */
export const titleOf = ({ owner }: Field): string =>
  owner.title.replace(/^./, (first) => first.toLowerCase());

/** Marks edits that must cure by making a rule or route match, and not by making it miss another packet. */
export function withControl({ rule, object, unset }: ListedSetting, edits: readonly Edit[]): Edit[] {
  const removal = object.kind === "route" || object.kind === "policy-rule" ? unset : undefined;
  return edits.map((one) => ({ ...one, control: rule ? deletion(rule) : removal }));
}

export type Finder = (scene: Scene, packet: SeenPacket) => Edit[];

/** Returns a finder that compares a packet with each setting of its namespace. */
export const atSettings =
  (find: (scene: Scene, setting: ListedSetting, packet: SeenPacket) => Edit | Edit[]): Finder =>
  (scene, packet) =>
    scene.config.in(packet.ns).flatMap((setting) => find(scene, setting, packet));

/** Joins finders that examine each packet in the operator's namespaces. */
export const atPackets =
  (...finders: readonly Finder[]) =>
  (scene: Scene): Edit[] =>
    scene.packets
      .filter(({ ns }) => scene.config.namespaces.includes(ns))
      .flatMap((packet) => finders.flatMap((find) => find(scene, packet)));
