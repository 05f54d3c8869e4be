/** Repeats a request after its fix until it takes the path that failed, because a load balancer may choose another. */
import type { Connection, ReportCapture } from "../../report/model.ts";
import type { LoggedRequest, RequestLog } from "./request-log.ts";

const MAX_TRIES = 12;

/** Returns the machines that the selected connections crossed, their TCP targets, and the servers that IPVS chose. */
function waypoints(capture: ReportCapture, isSelected: (connection: Connection) => boolean): Set<string> {
  const found = new Set<string>();
  for (const connection of capture.connections) {
    if (connection.isBackground || !isSelected(connection)) continue;
    if (connection.protocol === "tcp") found.add(connection.target);
    for (const packet of connection.packets)
      for (const { machine, decisions } of capture.packets[packet].journey.hops) {
        found.add(machine);
        for (const decision of decisions)
          if (decision.kind === "ipvs" && decision.field === "dst") found.add(decision.to);
      }
  }
  return found;
}

/**
 * Calls `runAgain` until the request has passed the waypoints of `failed`, fails again, or has had all its tries. Only
 * the last try stays in the log, with a note on how it was chosen.
 */
export function retryOnRepairedPath(log: RequestLog, failed: LoggedRequest, runAgain: () => void): void {
  const wanted = [...waypoints(log.packetsOf(failed), ({ keyPacket }) => keyPacket >= 0)];
  for (let tries = 1; ; tries++) {
    const attempt = log.loggedBy(runAgain);
    if (attempt === undefined) return;
    const passed = waypoints(log.packetsOf(attempt), () => true);
    const missed = wanted.filter((waypoint) => !passed.has(waypoint));
    if (missed.length === 0 || attempt.end?.state === "failed") {
      if (tries > 1 && missed.length === 0)
        attempt.note += `Try ${tries} was the first to use the repaired path.`;
      return;
    }
    if (tries === MAX_TRIES) {
      attempt.note += `None of ${tries} tries took the path that failed (through ${missed.join(", ")}), so they may not have tested the fix.`;
      return;
    }
    log.remove(attempt);
  }
}
