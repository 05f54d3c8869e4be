/** Hints for common mistakes in a lab file, printed in addition to the failed program's own error. */

import type { LabSpec } from "../lab.ts";
import { ORCHESTRATORS } from "../registry.ts";
import type { CommandResult } from "./command-result.ts";
import { WILDCARD } from "./line-pattern.ts";

/** Returns a hint on how to fix a failed command, or null if there is none. */
export function hintFor({ command, result, bindings }: CommandResult, spec: LabSpec): string | null {
  if (result.status === 0) return null;
  for (const [word, name] of command.text.matchAll(WILDCARD))
    if (!bindings.has(name) && result.text.includes(`${name}: No such file or directory`))
      return `${word} has no value yet: write ${word} in the expected output of an earlier command, where that command prints the value`;
  const machine = spec.machines.find(({ name }) => name === command.machine);
  if (machine === undefined) return null;
  return ORCHESTRATORS.flatMap(({ syntax }) => syntax.hint?.(result.text, machine) ?? []).at(0) ?? null;
}
