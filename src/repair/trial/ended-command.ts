/** Describes a command of a lab file for its diagnosis. */

import type { EndedCommand } from "../../inspect/command/observation.ts";
import type { CommandResult } from "../../lab/file/command-result.ts";
import { fillWildcards } from "../../lab/file/expectation.ts";

export const endedCommand = ({ command, result, atNs, ok, bindings }: CommandResult): EndedCommand => ({
  machine: command.machine,
  text: fillWildcards(command.text, (name) => bindings.get(name)),
  result,
  startNs: atNs,
  isUnexpected: ok === false,
  isExpected: ok === true,
});
