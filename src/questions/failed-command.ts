/** Connects a cause with an earlier command of the lab file that has failed. */

import { writtenAt } from "../engine/core/provenance.ts";
import type { Fault } from "../inspect/failure/failure.ts";
import type { CommandResult } from "../lab/file/command-result.ts";
import { errorLine, ignoredFailure } from "../lab/live/failed-step.ts";
import { programsOf } from "../lab/live/terminal.ts";

/** Starts a cause with the first change that has failed. One that the file expects to fail explains only an absent server. */
export function afterFailure<Found extends Pick<Fault, "code" | "message">>(
  fault: Found,
  earlier: readonly CommandResult[],
): Found {
  const isAbsence = ["no-listener", "no-backend", "dns"].includes(fault.code);
  for (const { command, result, ok } of earlier) {
    const isExpected = ok === true && (result.status !== 0 || command.expected.length > 0);
    const failed = isExpected && !isAbsence ? undefined : ignoredFailure(programsOf(result));
    if (failed === undefined) continue;
    const written = failed.passage && writtenAt(failed.passage);
    const place = written ? `${written.file}:${written.first}` : `line ${command.line}`;
    const words = [failed.name, ...failed.args.slice(0, 2)].join(" ");
    const error = errorLine(failed.error) ?? `status ${failed.status}`;
    const message = `\`${words}\` failed at ${place} (${error}), before the request. ${fault.message}`;
    return { ...fault, message };
  }
  return fault;
}
