/** Suggests the first load of a new lab. */

import { ownRequests } from "../../prompt/example/candidates.ts";
import { callingRequest } from "../../prompt/example/requests.ts";
import { loadOperands, pastableCommand } from "../../prompt/example/text.ts";
import type { Trial } from "../../repair/trial/trial.ts";

/** Returns "" unless one of the lab's own requests leads to a call. */
export function loadHint(file: string, { run, results }: Trial): string {
  const found = callingRequest(run.live, ownRequests(results));
  if (found === undefined) return "";
  const command = pastableCommand([
    ["npx", "meshwire", "load", file],
    ...loadOperands(found.page, found.from),
  ]);
  return `\nTo time a request and its calls:\n\n${command}\n`;
}
