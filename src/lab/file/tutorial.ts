/** Reads Markdown without a topology, such as a tutorial. Its commands run on the machine of a script. */

import { SEC } from "../../engine/sim/sim.ts";
import { SCRIPT_HOST } from "../sender.ts";
import { type Doubt, skipped } from "../verdict.ts";
import { exampleTopology } from "./other-files.ts";
import type { LabFile } from "./parse.ts";
import { opensShell } from "./prompt.ts";
import type { PromptNames } from "./prompt-machine.ts";
import { SourceText } from "./source-text.ts";
import { strayLines } from "./stray-lines.ts";

/** A reader takes at least this long for a command, in which servers start and IPv6 addresses become usable. */
export const TUTORIAL_PACE_NS: number = 2 * SEC;

export const isTutorial = ({ frontMatter }: LabFile): boolean => frontMatter[1] === 0;

/** Returns the text that decides the machine's NIC and programs. The prose has no say. */
export const codeIn = ({ source, commands, files }: LabFile): SourceText =>
  new SourceText(source.file, [...commands.map(({ text }) => text), ...files.values()].join("\n"));

/** Returns a doubt for each line that may be a command, and does not run. `lost` has further ones. */
export const lostLineDoubts = (labFile: LabFile, lost: readonly number[]): Doubt[] =>
  [...lost, ...strayLines(labFile)].map((line) => ({
    ...skipped(
      `${labFile.source.file}:${line}: what looks like a command did not run`,
      "give it a `bash` block without prompts or prose, or mark its block as `text`",
    ),
    ...(!lost.includes(line) && { mayCauseFailures: true }),
  }));

/** Gives all prompts to the one machine. Throws ScenarioError if they name several, whose network is unknown. */
export function tutorialPrompts({ source, commands }: LabFile): PromptNames {
  const names = new Map<string, number>();
  for (const [i, { prompt, line }] of commands.entries()) {
    // The prompt of a shell that the previous command has opened names a container or a namespace.
    if (!("name" in prompt) || prompt.name === "lab" || opensShell(commands[i - 1]?.text ?? "")) continue;
    if (!names.has(prompt.name)) names.set(prompt.name, line);
  }
  if (names.size > 1)
    throw source.error(
      [...names.values()][1],
      1,
      `the prompts name ${names.size} machines, but no front matter connects them. Put this at the start of the file, with their real addresses:\n\n${exampleTopology([...names.keys()])}`,
    );
  const aliases = new Map([...names.keys()].map((name) => [name, SCRIPT_HOST]));
  return { machines: [SCRIPT_HOST], aliases, fallback: SCRIPT_HOST };
}
