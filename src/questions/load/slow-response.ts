/**
 * Tells a slow URL from a broken one. At its timeout, a request shows only that nothing has come yet, and a packet that
 * it lost by chance need not be the reason. So further requests wait for longer.
 */

import { MS, SEC } from "../../engine/sim/sim.ts";
import { goDuration } from "../../engine/sim/time-units.ts";
import { nicsOf } from "../../inspect/causes/switch.ts";
import { causeOf } from "../../inspect/command/faults.ts";
import { Observation } from "../../inspect/command/observation.ts";
import { fault, isKnown } from "../../inspect/failure/failure.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import type { Cause, CauseCode } from "../../inspect/types.ts";
import type { Lab } from "../../lab/lab.ts";
import { steadyLink, withLinks } from "../../search/exchange/conditions.ts";
import type { Request } from "./client.ts";
import type { LoadPlan } from "./plan.ts";
import { requestFault } from "./request-cause.ts";
import type { Outage } from "./types.ts";
import { secondsText } from "./wording.ts";

/** How long a request waits beyond the timeout. */
const PATIENCE_NS = 30 * SEC;
/** The first may also wait for ARP, or for a server that is just starting. */
const TIMED_REQUESTS = 2;
const MAX_REQUESTS = 5;
/** A healthy path that is slow, or slow and lossy, can seem to have these causes. */
const INCONCLUSIVE: readonly CauseCode[] = ["unknown", "loss", "no-neighbour"];

/** Makes a request that is not counted, and waits for its end for at most that time. */
type Resend = (timeoutNs: number) => Request;

/** Returns the time until the response: null if none came, and `disturbed` if the request met a fault such as a loss. */
function timedRequest(lab: Lab, plan: LoadPlan, resend: Resend): number | "disturbed" | null {
  return new Observation(lab).during(({ capture }) => {
    const request = resend(plan.timeoutNs + PATIENCE_NS);
    if (request.failure !== null && !request.failure.startsWith("status")) return null;
    const found = requestFault(lab, plan, request, capture, nicsOf(lab));
    return found === null || isKnown(found) ? "disturbed" : request.endNs! - request.startNs;
  });
}

/** Returns the time of a response without any loss, in ms, if that exceeds the timeout. Virtual time passes. */
export function slowResponseMs(
  lab: Lab,
  plan: LoadPlan,
  { kinds, causes }: Outage,
  resend: Resend,
): number | null {
  const hasTimedOut = "connect timeout" in kinds || "response timeout" in kinds || "dns" in kinds;
  if (!hasTimedOut || causes.some(({ code }) => !INCONCLUSIVE.includes(code))) return null;
  return withLinks(lab, steadyLink, () => {
    const times: number[] = [];
    for (let i = 0; i < MAX_REQUESTS; i++) {
      const ns = timedRequest(lab, plan, resend);
      if (ns === "disturbed") continue;
      if (ns === null || ns < plan.timeoutNs) return null;
      if (times.push(ns) === TIMED_REQUESTS) return Math.min(...times) / MS;
    }
    return null;
  });
}

export function slowCause({ machine, timeoutNs }: LoadPlan, responseMs: number): Cause {
  const message = `Even without loss, the response takes ${secondsText(responseMs)}, and so misses the timeout of ${goDuration(timeoutNs)}`;
  return causeOf(fault("unknown", objectAt(machine, "unknown"), message));
}
