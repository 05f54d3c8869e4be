/** The prompt's `reach`, which examines the running lab from the current machine. */

import type { Lab } from "../lab/lab.ts";
import { reach } from "../lab/reach/reach.ts";
import { reachText } from "../lab/reach/text.ts";
import type { ReachOptions } from "../lab/reach/types.ts";
import { UsageError } from "../util/errors.ts";
import { suggestion } from "../util/suggestion.ts";

const VALUE_OPTIONS: Readonly<Record<string, keyof ReachOptions>> = {
  "--from": "from",
  "--to": "to",
  "--ports": "ports",
  "--protocol": "protocol",
  "--family": "family",
  "--source": "source",
  "--source-ports": "sourcePorts",
  "--only-open": "onlyOpen",
  "--open": "open",
};

export const REACH_OPTIONS: readonly string[] = [...Object.keys(VALUE_OPTIONS), "--all", "--shadowed"];

/** Returns the text to print. Throws UsageError. */
export function runReach(lab: Lab, machine: string, args: string): string {
  const words: readonly string[] = args.match(/[^\s='"]+/g) ?? [];
  const values: Record<string, string> = { from: machine };
  for (let i = 0; i < words.length; i++) {
    const word = words[i];
    if (!REACH_OPTIONS.includes(word))
      throw new UsageError(`reach: unknown option ${word}${suggestion(word, REACH_OPTIONS)}`, 2);
    if (!Object.hasOwn(VALUE_OPTIONS, word)) continue;
    if (++i === words.length) throw new UsageError(`reach: ${word} needs a value`, 2);
    values[VALUE_OPTIONS[word]] = words[i];
  }
  const { from } = values;
  if (from === "lab")
    throw new UsageError("reach: the lab console sends no packets; use reach --from MACHINE", 2);
  const result = reach(lab, { ...values, from, shadowed: words.includes("--shadowed") });
  return reachText(result, { all: words.includes("--all"), labs: [lab] });
}
