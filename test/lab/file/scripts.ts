/** Runs a shell script as a lab. */
import { loadLabFile } from "../../../src/lab/file/load.ts";
import type { ParameterValues } from "../../../src/lab/file/parameters.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import type { Doubt } from "../../../src/util/doubt.ts";

export function runScript(
  text: string,
  values: ParameterValues = {},
  files: Record<string, string> = {},
): LabFileRun {
  const read = (name: string): string | null => files[name] ?? null;
  const run = new LabFileRun(loadLabFile("up.sh", `${text}\n`, null, read, read, values), {
    traces: false,
    recordRun: false,
  });
  run.run();
  return run;
}

/** A known uplink saves the run that looks for a conflicting name. */
export const KNOWN_UPLINK = { uplink: "eth0" };

export const doubtText = ({ kind, what, remedy }: Doubt): string => `${kind}: ${what}; ${remedy}`;

/** Returns the doubts about any request that works after the script. */
export const doubtsAfter = ({ live }: LabFileRun): string[] => live.lab.doubts("delivered").map(doubtText);
