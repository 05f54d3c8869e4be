/** The prompt's `check`, which examines the cluster, or one path from the current machine. */

import type { Lab } from "../lab/lab.ts";
import { printCheck, printPath } from "../questions/check-text.ts";
import { failUsage } from "../questions/ends.ts";
import type { Output } from "../questions/output.ts";
import { checkPath } from "../questions/path/check-path.ts";
import { type GivenOptions, PATH_FLAGS, planPath } from "../questions/path/plan.ts";
import { pathHint } from "./example/text.ts";

export const CHECK_OPTIONS: readonly string[] = Object.values(PATH_FLAGS);

function parseOptions(args: string): GivenOptions {
  const words: readonly string[] = args.match(/[^\s='"]+/g) ?? [];
  const given: Record<string, string | true> = {};
  for (let i = 0; i < words.length; i++) {
    const word = words[i];
    const [key] =
      Object.entries(PATH_FLAGS).find(([, flag]) => flag === word) ??
      failUsage(`check: unexpected argument \`${word}\`; the options are those of \`meshwire check --to\``);
    given[key] =
      word === PATH_FLAGS.keepsAddress || (words[++i] ?? failUsage(`check: ${word} needs a value`));
  }
  return given;
}

/** Throws UsageError. */
export function runCheck(lab: Lab, machine: string, args: string, output: Output): void {
  if (args === "") {
    const hint = (): string => pathHint(lab, [["check"]]);
    printCheck(lab, output, hint);
    output.out(`${hint()}\n`);
    return;
  }
  const plan = planPath({ ...(machine !== "lab" && { from: machine }), ...parseOptions(args) });
  printPath(checkPath(lab, plan), output);
}
