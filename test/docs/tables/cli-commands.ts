/** A section for each of the program's commands, and the options that several commands share. */
import type { Argument, Command, Option } from "commander";
import { buildProgram } from "../../../src/cli/commands/index.ts";
import { code, sentence, table } from "../markdown.ts";

/** The number of commands from which an option is described only once. */
const MIN_SHARED = 2;
/** That number for an option that means something else in another command. */
const MIN_SHARED_AMBIGUOUS = 4;

function argumentUsage(argument: Argument): string {
  const name = `${argument.name()}${argument.variadic ? "..." : ""}`;
  return argument.required ? `<${name}>` : `[${name}]`;
}

/** Prefers the description of a default to its value, which can depend on the computer. */
function defaultOf({ mandatory, defaultValue, defaultValueDescription }: Option): string {
  if (mandatory) return "Required";
  if (defaultValue === undefined || typeof defaultValue === "boolean") return "";
  return defaultValueDescription ?? code(String(defaultValue));
}

/** Adds the allowed values to a description, unless it names them all. */
function withChoices(text: string, { argChoices }: Argument | Option): string {
  if (argChoices === undefined || argChoices.every((choice) => text.includes(choice))) return sentence(text);
  return sentence(`${text} (${argChoices.map((choice) => code(choice)).join(" or ")})`);
}

function optionRow(option: Option): string[] {
  const [, text, stated] = /^(.*?)(?: \(default: (.*)\))?$/s.exec(option.description)!;
  return [code(option.flags), stated ?? defaultOf(option), withChoices(text, option)];
}

const optionsOf = ({ options }: Command): Option[] => options.filter(({ hidden }) => !hidden);
const keyOf = (option: Option): string => optionRow(option).join();

/** Returns the options that several commands describe alike, by `keyOf`. */
function sharedOptions(commands: readonly Command[]): Map<string, Option> {
  const options = commands.flatMap(optionsOf);
  const uses = (option: Option): number => options.filter((other) => keyOf(other) === keyOf(option)).length;
  const hasOneMeaning = (option: Option): boolean =>
    options.every((other) => other.long !== option.long || keyOf(other) === keyOf(option));
  const shared = options.filter(
    (option) => uses(option) >= (hasOneMeaning(option) ? MIN_SHARED : MIN_SHARED_AMBIGUOUS),
  );
  return new Map(shared.map((option) => [keyOf(option), option]));
}

/** Returns the first command that describes an option in the same words. */
const homeOf = (option: Option, commands: readonly Command[]): Command =>
  commands.find((command) => optionsOf(command).some((other) => keyOf(other) === keyOf(option)))!;

/** Links to the earlier commands that describe these options. */
function references(options: readonly Option[], commands: readonly Command[]): string[] {
  return commands.flatMap((home) => {
    const names = options
      .filter((option) => homeOf(option, commands) === home)
      .map(({ long }) => code(long!));
    return names.length > 0 ? [`As in [${code(home.name())}](#${home.name()}): ${names.join(", ")}.`] : [];
  });
}

/** Returns the example at the end of a command's `--help` as a block. */
function exampleOf(command: Command): string[] {
  let help = "";
  command.configureOutput({ writeOut: (text) => void (help += text) }).outputHelp();
  const [, example] = help.split(/^Examples?:\n/m);
  return example === undefined ? [] : [`\`\`\`sh\n${example.replace(/^ {2}/gm, "").trim()}\n\`\`\``];
}

function section(
  command: Command,
  commands: readonly Command[],
  shared: ReadonlyMap<string, Option>,
): string {
  const common = optionsOf(command).filter((option) => shared.has(keyOf(option)));
  const others = optionsOf(command).filter((option) => !common.includes(option));
  const own = others.filter((option) => homeOf(option, commands) === command);
  const repeated = others.filter((option) => !own.includes(option));
  const usage = [
    command.name(),
    ...command.registeredArguments.map(argumentUsage),
    ...(optionsOf(command).length > 0 ? ["[options]"] : []),
  ];
  const isAmbiguous = ({ long }: Option): boolean =>
    [...shared.values()].filter((other) => other.long === long).length > 1;
  const names = common.map((option) => code(isAmbiguous(option) ? option.flags : option.long!));
  const rows = [
    ...command.registeredArguments
      .filter((argument) => argument.name() !== "lab")
      .map((argument) => [code(argumentUsage(argument)), "", withChoices(argument.description, argument)]),
    ...own.map(optionRow),
  ];
  return [
    `## ${command.name()}`,
    code(`meshwire ${usage.join(" ")}`),
    // The page of results has the exit statuses.
    sentence(command.description().replace(/ The exit status is .*/, "")),
    ...exampleOf(command),
    ...(rows.length > 0 ? [optionTable(rows)] : []),
    ...references(repeated, commands),
    ...(names.length > 0 ? [`[Shared options](#shared-options): ${names.join(", ")}.`] : []),
  ].join("\n\n");
}

/** Omits the column of defaults if it is empty. */
function optionTable(rows: readonly string[][]): string {
  if (rows.some(([, initial]) => initial !== "")) return table(["Argument", "Default", "Description"], rows);
  return table(
    ["Argument", "Description"],
    rows.map(([name, , text]) => [name, text]),
  );
}

export function generate(): string {
  const { commands } = buildProgram();
  const shared = sharedOptions(commands);
  return [
    `Commands: ${commands.map((command) => `[${code(command.name())}](#${command.name()})`).join(", ")}.`,
    "`<lab>` is a [lab file](../guides/lab-files.md).",
    ...commands.map((command) => section(command, commands, shared)),
    "## Shared options",
    optionTable([...shared.values()].sort((a, b) => a.long!.localeCompare(b.long!, "en")).map(optionRow)),
  ].join("\n\n");
}
