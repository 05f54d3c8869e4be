/** Defines the command of a question from its help and its table of options. */

import { type Command, Option } from "commander";
import { flagOf, type Given, type Option as QuestionOption, valueOfTexts } from "../../questions/options.ts";
import type { Question } from "../../questions/question.ts";
import type { AnswerFiles } from "../ask/answer-files.ts";
import type { LabFlags } from "../setup.ts";
import { addCaptureOptions } from "./capture-options.ts";
import { addLabCommand, type CommandContext, jsonOption, setUpOptions, withExample } from "./common.ts";
import { withRepeats } from "./repeats.ts";

const FILES_HELP = "one lab file, or node dumps made with `meshwire collect`";

/** For each question, the options that write its answer to a file, with their help. */
const FILE_OPTIONS: Readonly<Record<string, AnswerFiles | undefined>> = {
  trace: { report: "write an HTML report with the path on the map; NAME.svg gives the map" },
  explain: { patch: "write the fix as a unified diff of the lab's files" },
  check: {
    report:
      "for a cluster, write an HTML report with the table and the plan on the map; NAME.svg gives the map",
    script: "for a cluster, write the plan as a shell script that applies it over ssh",
  },
};

type Described = Pick<Question, "name" | "help" | "options" | "operand" | "hasSamples">;

function commanderOption(key: string, spec: QuestionOption): Option {
  const { short, value, help, choices, repeats, role } = spec;
  const flags = `${short ? `-${short}, ` : ""}${flagOf(key)}${value ? ` <${value}>` : ""}`;
  const option = new Option(flags, repeats === "list" ? `${help} (repeatable)` : help);
  if (choices) option.choices(choices);
  const texts: string[] = [];
  const checkChoice = option.parseArg;
  if (value)
    option.argParser((text) => {
      checkChoice?.(text, undefined);
      texts.push(text);
      return valueOfTexts(spec, texts);
    });
  return withRepeats(option, { addsUp: repeats !== undefined, role });
}

/** Adds the command with its help and options. The caller adds its arguments and its action. */
export function describeQuestion(
  program: Command,
  { name, help, options, operand, hasSamples }: Described,
): Command {
  const command = addLabCommand(program, name).summary(help.summary).description(help.description);
  for (const [key, spec] of Object.entries(options))
    if (key !== operand && spec.only !== "library") command.addOption(commanderOption(key, spec));
  command.hook("preAction", () => {
    // Commander stores an empty string where the values have cancelled the option.
    for (const [key, { repeats }] of Object.entries(options))
      if (repeats === "any" && command.getOptionValue(key) === "") command.setOptionValue(key, undefined);
  });
  if (hasSamples)
    addCaptureOptions(command.option("--captures <dir>", "write captures of the traffic behind the answer"));
  return withExample(command, help.example).addOption(jsonOption());
}

export function addFiles(command: Command, { help, options, operand }: Described): Command {
  if (operand === undefined) return command.argument("<files...>", help.files ?? FILES_HELP);
  return command
    .usage(`[options] <files...> [${operand}]`)
    .argument(`<files-and-${operand}...>`, `one lab file or node dumps, then ${options[operand].help}`);
}

/** Adds a question that needs nothing from the program but its lab, and the files for its answer. */
export function addQuestion(question: Question, program: Command, context: CommandContext): Command {
  const command = setUpOptions(addFiles(describeQuestion(program, question), question));
  const fileOptions = Object.entries(FILE_OPTIONS[question.name] ?? {});
  for (const [key, help] of fileOptions) command.option(`--${key} <file>`, help);
  return command.action(async (operands: string[], flags: LabFlags & Given) => {
    const ask = fileOptions.some(([key]) => key in flags)
      ? (await import("../ask/answer-files.ts")).askAndWrite
      : (await import("../ask/ask.ts")).askFiles;
    context.status = ask(question, operands, flags, context.terminal);
  });
}
