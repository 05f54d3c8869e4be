/** Tests the help texts of all commands. */
import { expect, test } from "vitest";
import { buildProgram } from "../../src/cli/commands/index.ts";

const program = buildProgram();

test.each(
  [program, ...program.commands].map((command) => [command.name(), command] as const),
)("the help of %s describes every argument and option within 80 columns", (_name, command) => {
  command.configureOutput({ getOutHelpWidth: () => 80 });
  const descriptions = [...command.registeredArguments, ...command.options].map((one) => one.description);
  expect([command.description(), ...descriptions]).not.toContain("");
  expect(
    command
      .helpInformation()
      .split("\n")
      .filter((line) => line.length > 80),
  ).toEqual([]);
});

test("every command that runs a lab file has --seed and --set", () => {
  const without = program.commands.filter(
    ({ options }) => !["--seed", "--set"].every((name) => options.some(({ long }) => long === name)),
  );
  expect(without.map((command) => command.name())).toEqual([
    "new",
    "web",
    "collect",
    "worker",
    "stitch",
    "extcap",
    "pcap",
  ]);
});
