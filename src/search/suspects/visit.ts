/** The input and the output of the functions in this directory. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { type Fault, fault } from "../../inspect/failure/failure.ts";
import type { FaultObject } from "../../inspect/failure/object.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import type { Step } from "../../inspect/fix/remedy.ts";
import type { CauseCode } from "../../inspect/types.ts";
import type { Lab } from "../../lab/lab.ts";
import { placeText } from "../../util/place-text.ts";

/** A packet of a failed connection in one namespace. */
export interface Visit {
  readonly lab: Lab;
  readonly trail: Trail;
  readonly hop: Hop;
  readonly ns: NetNs;
  /** The destination with which the packet leaves. */
  readonly address: number;
  readonly isReply: boolean;
}

/** A decision that a packet met. Its remedy undoes it, and it is a cause only if the request works then. */
export interface Suspect extends Fault {
  /** Working networks seldom decide so, so it is tested before the cause that a detector names. */
  readonly isUnusual: boolean;
  /** Working networks often decide so, so undoing it casts no doubt on another cause. */
  readonly isRoutine?: boolean;
  /** The packets of an old conntrack entry or redirect make right lines look mistyped, so it is tested before any correction. */
  readonly isOldEntry?: boolean;
}

/** `predicate` completes a sentence whose subject is the namespace. Each of `undos` is one remedy. */
export function suspect(
  object: FaultObject,
  code: CauseCode,
  isUnusual: boolean,
  predicate: string,
  ...undos: readonly Step[][]
): Suspect {
  const remedies = undos.map((steps) => ({ steps }));
  return { ...fault(code, object, `${placeText(object)} ${predicate}`, remedies), isUnusual };
}

export const packetNoun = ({ isReply }: Visit): string => (isReply ? "reply" : "request");
