/** Substitutes parameters in the body of a lab file, and checks that the declarations fit it. */
import { suggestion } from "../../util/suggestion.ts";
import { wildcardNames } from "./expectation.ts";
import type { ParsedFrontMatter } from "./front-matter.ts";
import { fillParameters } from "./parameters.ts";
import type { LabFile } from "./parse.ts";

/**
 * Returns the lab file with values in its commands and embedded files. Expected output keeps `<name>`, which matches
 * like a wildcard that is already bound. Throws ScenarioError for an unused parameter or a measure without a wildcard.
 */
export function applyParameters(
  labFile: LabFile,
  { declarations, values, used, root }: ParsedFrontMatter,
): LabFile {
  const { commands, files } = labFile;
  const inOutput = commands.flatMap(({ expected }) => expected.flatMap(wildcardNames));
  const inInput = [...commands.map(({ text }) => text), ...files.values()].flatMap(wildcardNames);
  const mentioned = new Set(["profile", ...used, ...inInput, ...inOutput]);
  for (const name of declarations.parameters.keys())
    if (!mentioned.has(name))
      throw root
        .at("parameters", name)
        .keyError(`parameter \`${name}\` is never used: write \`<${name}>\` where its value belongs`);
  for (const name of declarations.measures)
    if (!inOutput.includes(name))
      throw root
        .at("sweep", "measure")
        .keyError(
          `no expected output has the wildcard \`<${name}>\`${suggestion(name, [...new Set(inOutput)])}`,
        );
  return {
    ...labFile,
    commands: commands.map((command) => ({ ...command, text: fillParameters(command.text, values) })),
    files: new Map([...files].map(([name, text]) => [name, fillParameters(text, values)])),
  };
}
