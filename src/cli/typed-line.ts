/** The command line as the user typed it, from which suggested commands start. */
import type { Command, OptionValues } from "commander";

export interface TypedLine {
  readonly name: string;
  readonly operands: readonly string[];
  /** Each option's long name, followed by its value unless it is a switch. */
  readonly options: readonly (readonly string[])[];
  /** The parsed options. */
  readonly values: OptionValues;
}

/** Calls `report` just before the command runs. */
export function watchTypedLine(command: Command, report: (line: TypedLine) => void): void {
  const options: string[][] = [];
  for (const option of command.options)
    command.on(`option:${option.name()}`, (value: string) =>
      options.push(option.required ? [option.long!, value] : [option.long!]),
    );
  command.hook("preAction", () =>
    report({ name: command.name(), operands: command.args, options, values: command.opts() }),
  );
}

/** Returns the words before `meshwire`. After `npx`, the program may not be on the user's PATH. */
export function launcherWords(): string[] {
  const { npm_command: npmCommand, npm_lifecycle_script: script = "" } = process.env;
  const isNpx = npmCommand === "exec" && /^["']?meshwire\b/.test(script);
  return isNpx ? ["npx"] : [];
}

/** Returns the words that start a command. */
export const commandWords = (name: string): string[] => [...launcherWords(), "meshwire", name];
