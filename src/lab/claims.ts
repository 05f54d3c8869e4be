/** Decides which entries of the record of omissions could change what a command claims. */

import type { Omission } from "../engine/core/notes.ts";
import type { Effect } from "../util/setting-table.ts";
import type { Doubt } from "./verdict.ts";

/**
 * - `closed`: no packet gets through, or the packets take the path shown.
 * - `delivered`: the packets or requests arrive.
 * - `timely`: they also arrive in time while servers come and go.
 * - `expected`: the commands of a lab file print what it expects.
 * - `failed`: what failed in the lab would also fail in reality.
 * - `lasting`: as `failed`, and requests work in reality after a failure if they do in the lab.
 */
export type Claim = "closed" | "delivered" | "timely" | "expected" | "failed" | "lasting";

interface Threats {
  /** The effects that count wherever the traffic went. */
  readonly anywhere: readonly Effect[];
  /** The effects that count if the examined traffic met the setting. */
  readonly met: readonly Effect[];
  readonly opaque: boolean;
}

/** `reach` applies `listens` to the closed ports of the machine concerned. */
const THREATS: Readonly<Record<Claim, Threats>> = {
  closed: { anywhere: ["any"], met: ["any"], opaque: true },
  delivered: { anywhere: ["any", "filters"], met: ["any", "filters", "blocks"], opaque: true },
  timely: {
    anywhere: ["any", "filters", "failover"],
    met: ["any", "filters", "blocks", "failover"],
    opaque: true,
  },
  // A lab file may show on purpose what the emulator does with an opaque object.
  // `file/placeholder-responses.ts` judges the status 501 of a proxy.
  expected: { anywhere: ["any", "filters"], met: ["any", "filters", "blocks"], opaque: false },
  failed: { anywhere: [], met: ["any"], opaque: true },
  lasting: { anywhere: [], met: ["any", "blocks"], opaque: true },
};

export { NO_TRAFFIC } from "../engine/core/notes.ts";

export function threatens({ effect, isOpaque, meetings, step }: Omission, claim: Claim): boolean {
  const { anywhere, met, opaque } = THREATS[claim];
  if (isOpaque || step?.mayCauseFailures) return opaque;
  // The run of a lab file judges its own steps.
  if (claim === "expected" && step !== undefined) return false;
  return (meetings === undefined || step !== undefined ? anywhere : met).includes(effect);
}

/** Drops the characters that would need escapes in YAML, and the line breaks of a wrapped message. */
const plainName = (what: string): string =>
  what
    .replace(/[`"\\]/g, "")
    .replace(/\s+/g, " ")
    .trim();

/** Reports whether `assume-harmless` names an omission. A name without ` on MACHINE` applies to every machine. */
export function isAssumedHarmless(omission: Omission, names: readonly string[]): boolean {
  // The lab does not merely ignore these: it drops the packets, or lacks a part.
  if (omission.isOpaque || omission.step !== undefined) return false;
  const own = plainName(omission.what);
  return names.map(plainName).some((name) => own === name || own === `${name} on ${omission.machine}`);
}

export function omissionDoubt({
  what,
  isPlural,
  remedy = `try ${isPlural ? "them" : "it"} on the real host`,
  isOpaque,
  step,
  missing,
}: Omission): Doubt {
  const own = step ?? missing;
  if (own !== undefined) return own;
  const key = `assume-harmless: ["${plainName(what)}"]`;
  return {
    kind: "not-modelled",
    what: `${what} ${isPlural ? "are" : "is"} not modelled`,
    remedy: isOpaque ? "try it on the real host" : `${remedy}, or add \`${key}\` to the lab's front matter`,
  };
}
