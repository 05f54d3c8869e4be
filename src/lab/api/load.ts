/** The library's `load`. */
import { checkNotInHandler } from "../../engine/api/context.ts";
import { anObject, badArgument } from "../../util/arguments.ts";
import { suggestion } from "../../util/suggestion.ts";
import type { LiveLab } from "../live/live-lab.ts";
import { runLoad } from "../load/load.ts";
import { planLoad } from "../load/plan.ts";
import type { LoadOptions, LoadResult } from "../load/types.ts";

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
