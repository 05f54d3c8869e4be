/** The response with status 501 that the model of a proxy gives if the real response is unknown. */
import type { NetNs } from "../../engine/core/net-ns.ts";
import { noteOpaque } from "../../engine/core/opaque.ts";
import { realRemedy } from "./replaceable.ts";

/** Records that a request needs `what`, which the model of `program` lacks. Returns the body of the response. */
export function notePlaceholderResponse(ns: NetNs, program: string, what: string): string {
  const { notes, name } = ns.kernel;
  noteOpaque(ns, what, "the request is answered with 501");
  const meetings = notes.omitIfMet({
    what: `${what} on ${name}`,
    effect: "none",
    remedy: realRemedy(program),
    hasPlaceholderResponse: true,
  });
  meetings.meet();
  return `meshwire: not modelled: ${what}\n`;
}
