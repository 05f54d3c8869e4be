/** The library's `load`. */
import { checkNotInHandler } from "../engine/api/context.ts";
import type { LiveLab } from "../lab/live/live-lab.ts";
import { runLoad } from "../questions/load/load.ts";
import { planLoad } from "../questions/load/plan.ts";
import type { LoadOptions, LoadResult } from "../questions/load/types.ts";
import { anObject, badArgument } from "../util/arguments.ts";
import { suggestion } from "../util/suggestion.ts";

const KEYS: readonly string[] = [
  "url",
  "from",
  "rate",
  "duration",
  "timeout",
  "keepAlive",
  "host",
  "insecure",
  "at",
  "allowService",
  "maxOutage",
  "maxFailed",
] satisfies (keyof LoadOptions)[];

export function sendLoad(live: LiveLab, options: LoadOptions): LoadResult {
  checkNotInHandler(live.lab, "load");
  // A misspelled assertion would pass.
  const unknown = Object.keys(anObject(options, "load")).find((key) => !KEYS.includes(key));
  if (unknown !== undefined)
    throw badArgument("load", `unknown option \`${unknown}\`${suggestion(unknown, KEYS)}`);
  return runLoad(
    live,
    planLoad(live.lab.spec, options, (key) => `load: ${key}`),
  );
}
