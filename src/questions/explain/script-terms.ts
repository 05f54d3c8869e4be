/** Words the explanation of a script for the user's computer, whose uplink differs from the lab's. */

import type { FixCommand } from "../../inspect/types.ts";
import type { Lab } from "../../lab/lab.ts";
import { causeWithUplinkRoles, withRealNic, withUplinkRoles } from "../../lab/uplink-names.ts";
import type { Explanation } from "./types.ts";

export function inScriptTerms(lab: Lab, explanation: Explanation): Explanation {
  const { facts, repeated, rivals, causes, fix, obstacle, rejected } = explanation;
  const reworded = (lines: readonly string[]): string[] => lines.map((line) => withUplinkRoles(lab, line));
  const typed = (commands: readonly FixCommand[]): FixCommand[] =>
    commands.map((one) => ({ ...one, command: withRealNic(lab, one.command) }));
  return {
    ...explanation,
    facts: reworded(facts),
    ...(repeated && { repeated: reworded(repeated) }),
    ...(rivals && { rivals: reworded(rivals) }),
    ...(obstacle && { obstacle: withUplinkRoles(lab, obstacle) }),
    ...(rejected && {
      rejected: rejected.map(({ change, commands, rule, harm, effects }) => ({
        change: withUplinkRoles(lab, change),
        commands: typed(commands),
        rule,
        harm: withUplinkRoles(lab, harm),
        ...(effects && { effects: reworded(effects) }),
      })),
    }),
    causes: causes.map((cause) => ({
      ...causeWithUplinkRoles(lab, cause),
      ...(cause.doubt && { doubt: withUplinkRoles(lab, cause.doubt) }),
    })),
    fix: fix && {
      ...fix,
      commands: typed(fix.commands),
      notes: reworded(fix.notes),
      ...(fix.scope && { scope: withUplinkRoles(lab, fix.scope) }),
      warnings: reworded(fix.warnings),
    },
  };
}
