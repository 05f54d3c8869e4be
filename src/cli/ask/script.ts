/** Writes the file of `check --script`. */

import { chmodSync, existsSync, statSync } from "node:fs";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import type { Lab } from "../../lab/lab.ts";
import { scriptOf } from "../../questions/plan/script.ts";
import { scriptText } from "../../questions/plan/script-text.ts";
import type { Assessed } from "../../repair/plan/assess.ts";
import { tryOutput } from "../io/failed-outputs.ts";
import { writeFile } from "../io/files.ts";

const OWNER_EXECUTES = 0o100;

/** Returns the line that says what it has done. Throws UsageError if the plan cannot be a script. */
export function writeScript(path: string, loaded: LoadedLabFile, lab: Lab, answer: Assessed): string {
  if (answer.plan.status !== "verified")
    return `There is no plan, so no script was written.${existsSync(path) ? ` ${path} is from before.` : ""}\n`;
  if (!tryOutput(() => writeFile(path, scriptText(scriptOf(loaded, lab, answer))))) return "";
  const file = statSync(path);
  if (file.isFile()) chmodSync(path, file.mode | OWNER_EXECUTES);
  return `Script: ${path}\n`;
}
