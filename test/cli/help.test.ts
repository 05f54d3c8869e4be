/** Tests the help texts of all commands. */

import { expect, test } from "vitest";
import { buildProgram } from "../../src/cli/commands/index.ts";
import { processTerminal } from "../../src/cli/io/terminal.ts";
import { shellWords } from "../../src/userland/docker/opts/shell-words.ts";

// Each terminal adds listeners to standard output, so all programs share one.
const context = { terminal: processTerminal(), status: 0 };
const program = buildProgram(context);

test.each([program, ...program.commands].map((command) => [command.name(), command] as const))(
  "the help of %s describes every argument and option within 80 columns",
  (_name, command) => {
    command.configureOutput({ getOutHelpWidth: () => 80 });
    const descriptions = [...command.registeredArguments, ...command.options].map((one) => one.description);
    expect([command.description(), ...descriptions]).not.toContain("");
    expect(
      command
        .helpInformation()
        .split("\n")
        .filter((line) => line.length > 80),
    ).toEqual([]);
  },
);

test("the rare commands share one line of the help", () => {
  const lines = program.helpInformation().split("\n");
  expect(lines.filter((line) => /\b(worker|extcap|pcap)\b/.test(line))).toEqual([
    "Other commands: worker, extcap, pcap",
  ]);
});

test("every command that runs a lab file has --seed and --set", () => {
  const without = program.commands.filter(
    ({ options }) => !["--seed", "--set"].every((name) => options.some(({ long }) => long === name)),
  );
  expect(without.map((command) => command.name())).toEqual([
    "new",
    "web",
    "collect",
    "stitch",
    "worker",
    "extcap",
    "pcap",
  ]);
});

test.each(program.commands.map((command) => command.name()))(
  "the help of %s has an example that it accepts",
  async (name) => {
    const own = buildProgram(context);
    const command = own.commands.find((one) => one.name() === name)!;
    let help = "";
    let isAccepted = false;
    command.configureOutput({ writeOut: (text) => (help += text) }).action(() => void (isAccepted = true));
    command.outputHelp();
    const [, example] = /^Example:\n(.{1,80})$/m.exec(help)!;
    await own.parseAsync(shellWords(example.split("|")[0]).slice(1), { from: "user" });
    expect(isAccepted).toBe(true);
  },
);
