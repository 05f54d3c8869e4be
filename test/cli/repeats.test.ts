/** Tests options that are given more than once. */
import { expect, test } from "vitest";
import { buildProgram } from "../../src/cli/commands/index.ts";
import { processTerminal } from "../../src/cli/io/terminal.ts";

const base = processTerminal();

async function parse(line: string) {
  const args = line.split(" ");
  let notes = "";
  const terminal = { ...base, err: (text: string) => (notes += text) };
  const program = buildProgram({ terminal, status: 0 });
  const command = program.commands.find((one) => one.name() === args[0])!;
  command.action(() => {}).configureOutput({ outputError() {} });
  await program.parseAsync(args, { from: "user" });
  return { ...command.opts(), notes };
}

test.each([
  ["reach x --from a --open 1 --open 2,3", { open: "1,2,3" }],
  ["reach x --from a --from a --only-open none --only-open 1 --only-open 2", { onlyOpen: "1,2" }],
  ["diff x --from a --to b --to c --ports 1 --ports 2", { to: "b,c", ports: "1,2" }],
  [
    "diff x --from a --source b --source c --source-ports 1 --source-ports 2",
    { source: "b,c", sourcePorts: "1,2" },
  ],
  ["diff x --from a --protocol tcp --protocol udp --run a --run b", { protocol: undefined, run: ["a", "b"] }],
  [
    "load x --real a --real b --site a --site b --allow-service a --allow-service b",
    { real: ["a", "b"], site: ["a", "b"], allowService: ["a", "b"] },
  ],
  ["run x --set a=1 --set b=2", { set: { a: 1, b: 2 } }],
])("values add up: %s", async (line, flags) => {
  expect(await parse(line)).toMatchObject({ ...flags, notes: "" });
});

test.each([
  "reach x --from a --from b --open 1",
  "reach x --from a --from b --only-open 1",
  "diff x --from a --from b",
  "check x --to a:1 --to b:1 --keeps-address",
  "check x --min-rate 9 --min-rate 1",
  "bench x --baseline a --baseline b",
  "bench x --baseline a --to a --to b",
  "sweep x --expect a --expect b",
  "sweep x --shard 1/2 --shard 2/2",
])("no assertion is dropped: %s", async (line) => {
  await expect(parse(line)).rejects.toThrow("takes one value");
});

test.each([
  ["sweep x --seed 1 --seed 2", { seed: 2 }],
  ["run x --set a=1 --set a=2", { set: { a: 2 } }],
  ["bench x --to a --to b", { to: "b" }],
])("a later setting overrides an earlier one: %s", async (line, flags) => {
  expect(await parse(line)).toMatchObject({ ...flags, notes: expect.stringContaining("last value") });
});
