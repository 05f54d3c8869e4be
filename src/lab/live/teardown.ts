/** Reads from the rest of a waiting script whether it only takes its network down again. */

import type { Process } from "../../host/process.ts";
import { UNKNOWN_TEXT } from "../../userland/shell/runtime/planned-programs.ts";
import { type Invocation, roleOf } from "../../userland/shell/runtime/program-roles.ts";
import type { AwaitedKey } from "../../userland/shell/runtime/tty.ts";
import { remainingPrograms } from "../../userland/shell/runtime/upcoming.ts";
import { NETWORK_TOOLS } from "./failed-step.ts";

/** Programs that change no network, and that a teardown often starts with. */
const INERT = /^(?:exit|return|set|unset|trap|local|export|cd|popd|clear|tput|stty|logger|jobs|tee|shift)$/;
const WAITING = /^(?:read|(?:ba|da|a|z)?sh)$/;
const ADDING = /^(?:add(?:br|if)?|insert|replace|up|master|-[AIN]|--append|--insert)$/;
const UNDOING = /^(?:down|nomaster|-P|\S+forward\w*=\S+)$/;

/** A variable in place of the program is usually `$IP` or `$SUDO`. */
const withKnownName = (program: Invocation): Invocation =>
  program.name.includes(UNKNOWN_TEXT) ? { ...program, name: "ip" } : program;

const removesTopology = (program: Invocation): boolean =>
  roleOf(program) === "removal" &&
  ["ip", "brctl"].includes(program.name) &&
  program.args.some((word) => /^(?:netns|l|li|link|delbr)$/.test(word));

const startsStage = (program: Invocation): boolean =>
  roleOf(program) === "client" ||
  WAITING.test(program.name) ||
  (NETWORK_TOOLS.test(program.name) && program.args.some((word) => ADDING.test(word)));

const mayConfigure = (program: Invocation): boolean =>
  roleOf(program) === "change" &&
  !INERT.test(program.name) &&
  !program.args.some((word) => UNDOING.test(word));

/** Reports whether a key would only start the teardown. `foreground` has the innermost process last. */
export function precedesTeardown(foreground: readonly Process[], key: AwaitedKey): boolean {
  const signals = key === "Ctrl-C" ? ["INT", "EXIT"] : ["EXIT"];
  const rest = foreground
    .toReversed()
    .flatMap((process) => remainingPrograms(process, signals))
    .map(withKnownName);
  // After a prompt, the removal of a rule may be the last step of the set-up.
  if (key === "Enter" && !rest.some(removesTopology)) return false;
  const start = rest.findIndex((program) => roleOf(program) === "removal");
  return start >= 0 && !rest.slice(0, start).some(mayConfigure) && !rest.some(startsStage);
}
