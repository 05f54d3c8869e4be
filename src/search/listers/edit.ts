/** What the listers of kernel objects are given, and what they return. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import type { Cidr } from "../../engine/wire/address.ts";
import { formatIp, formatIpPrefix } from "../../engine/wire/ip-address.ts";
import { type Fault, fault } from "../../inspect/failure/failure.ts";
import { type FaultObject, objectAt } from "../../inspect/failure/object.ts";
import { ipAddr, ipRoute, type Remedy, type Step } from "../../inspect/fix/remedy.ts";
import type { WrittenRules } from "../../inspect/state/missing-rules.ts";
import type { CauseCode } from "../../inspect/types.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Attachment } from "../../lab/network/underlay.ts";
import type { RuleView } from "../../lab/rules/view.ts";
import { placeText } from "../../util/place-text.ts";

/**
 * How likely an object is to be a mistake, the likeliest first.
 *   unusual: working machines seldom have it.
 *   intended: it differs from what an orchestrator has written.
 *   plausible: it may be right, as a firewall's policy is, or the packets suggest its change.
 *   ordinary: working machines have it too.
 */
export const RANKS = ["unusual", "intended", "plausible", "ordinary"] as const;
export type Rank = (typeof RANKS)[number];

/** A change of one object: its removal, or the value that an orchestrator, a peer or a fresh kernel has. */
export interface Edit {
  /** The cause that it would prove. Its message shows the object as the object's own tool lists it. */
  readonly fault: Fault;
  readonly steps: readonly Step[];
  readonly rank: Rank;
  /** The rule or policy that it removes. */
  readonly rule?: RuleView;
  /** The addresses of the route or policy rule that it changes. */
  readonly prefix?: Cidr;
  /** The interface that it brings up, or whose address it restores. The routes and entries on it went with that. */
  readonly device?: string;
  /** Present for a correction: how unlikely its mistake is. */
  readonly cost?: number;
  /** Many other objects are as likely to be the mistyped one, so it is not worth a fresh run. */
  readonly isOneOfMany?: true;
  /** The steps that remove the corrected object. If they cure too, the correction has only put a harmful object out of the way. */
  readonly control?: readonly Step[];
  /** It comes from a diagnosis, and not from a lister. */
  readonly isSuggested?: true;
  /**
   * Returns its rank for one packet that has passed the namespace, or null if the object had no say. A fresh run costs
   * much more than a snapshot, so `explain` spends one only on the edits that have such a rank.
   */
  readonly rankAt?: (hop: Hop) => Rank | null;
}

/** A namespace, with the states to compare it with. */
export interface Site {
  readonly lab: Lab;
  readonly ns: NetNs;
  /** Some namespaces with the same role. */
  readonly peers: readonly NetNs[];
  readonly written: readonly WrittenRules[];
  /** The namespace of a machine that has just booted. */
  readonly fresh: NetNs;
}

/** Returns the edit that tries the first remedy of a fault. */
export const editFor = (fault: Fault, rank: Rank): Edit => ({ fault, steps: fault.remedies[0].steps, rank });

/** `predicate` completes a sentence whose subject is the object's namespace. */
export function edit(
  object: FaultObject,
  code: CauseCode,
  rank: Rank,
  predicate: string,
  steps: readonly Step[],
): Edit {
  return editFor(fault(code, object, `${placeText(object)} ${predicate}`, [{ steps }]), rank);
}

/** Returns the edit that gives an interface another attribute. */
export function deviceEdit(dev: NetDevice, code: CauseCode, rank: Rank, text: string, steps: Step[]): Edit {
  return edit(objectAt(dev.ns, code === "mtu" ? "mtu" : "interface", dev.name), code, rank, text, steps);
}

export function routeAddition(ns: NetNs, rank: Rank, prefix: string, hop: string): Edit {
  const text = `lacks the route \`${prefix} ${hop}\``;
  return edit(objectAt(ns, "route", prefix), "no-route", rank, text, ipRoute(ns, "add", prefix, hop));
}

/** `more` are the steps that restore what went with the address. */
export function addressAddition(link: Attachment, code: CauseCode, more: Step[] = []): Edit {
  const [{ ns, name }, cidr] = [link.dev, formatIpPrefix(link.addr, link.prefixLen)];
  const text = `lacks the address ${cidr} on ${name}`;
  const steps = [...ipAddr(ns, "add", cidr, name), ...more];
  return edit(objectAt(ns, "address", formatIp(link.addr)), code, "unusual", text, steps);
}

/** Gives an edit a rank for the packets that meet its object. */
export const metBy = (found: Edit, rank: Rank, meets: (hop: Hop) => boolean): Edit => ({
  ...found,
  rankAt: (hop) => (meets(hop) ? rank : null),
});

/** Sets fields in each remedy of an edit. */
export const withRemedyFields = (found: Edit, fields: Partial<Remedy>): Edit => ({
  ...found,
  fault: { ...found.fault, remedies: found.fault.remedies.map((one) => ({ ...one, ...fields })) },
});

export const stepsOfEdits = (edits: readonly Edit[]): Step[] => edits.flatMap(({ steps }) => steps);
