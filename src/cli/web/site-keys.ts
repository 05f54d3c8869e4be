/** Runs a lab whose keys have substitutes, to find the keys that it still holds and the results that have changed. */
import type { LoadedLabFile } from "../../lab/file/load.ts";
import type { LabSource } from "../../web/work.ts";
import { loadSource } from "../../web/worker/lab-source.ts";
import { type Outcome, REHEARSAL_MS, rehearse } from "./rehearsal.ts";

const holds = ({ keys }: Outcome, key: Uint8Array): boolean =>
  keys.some((other) => Buffer.compare(other, key) === 0);

const reseeded = (loaded: LoadedLabFile): LoadedLabFile => ({
  ...loaded,
  spec: { ...loaded.spec, seed: (loaded.spec.seed ?? 1) ^ 0x5eed },
});

/**
 * `real` has the outcomes with the user's keys. Calls `warn` if a result differs. Returns the outcomes with the
 * substitutes, and the message for a key that the site can still compute, in whatever encoding.
 */
export function checkSiteKeys(
  source: LabSource,
  real: readonly Outcome[],
  warn: (text: string) => void,
): { outcomes: Outcome[]; exposure: string | null } {
  const loaded = loadSource(source);
  const place = (index: number): string => `${source.name}:${loaded.labFile.commands[index].line}`;
  const trial = rehearse(loaded, real.length, REHEARSAL_MS);
  const changed = trial.findIndex(({ summary }, i) => summary !== real[i].summary);
  if (changed >= 0)
    warn(
      `${place(changed)}: this command gives another result on the site, which has substitutes for your keys; expect output that does not depend on a key's characters`,
    );
  const kept = trial.at(-1)?.keys.filter((key) => holds(real.at(-1)!, key)) ?? [];
  if (kept.length === 0) return { outcomes: trial, exposure: null };
  // A key from the lab's random numbers changes with the seed, and is no secret.
  const other = rehearse(reseeded(loadSource(source)), real.length, REHEARSAL_MS);
  const index = other.findIndex((outcome) => kept.some((key) => holds(outcome, key)));
  const exposure =
    index < 0
      ? null
      : `${place(index)}: this command assembles or decodes a key, so the site would reveal it; write the key as one word, or generate it in the lab`;
  return { outcomes: trial, exposure };
}
