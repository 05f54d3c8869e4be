/** Usage errors, `help` and the limits of the lab console. */
import { expect, test } from "vitest";
import { MAX_SEGMENT_MTU } from "../../../src/engine/drivers/segment.ts";
import { createLab } from "../../../src/index.ts";
import { CONSOLE_COMMANDS } from "../../../src/lab/live/lab-command.ts";

const labWith = (mtu = 1500) =>
  createLab({
    topology: {
      segments: { lan: { subnet: "10.0.0.0/24", mtu } },
      machines: { a: { lan: "10.0.0.1" }, b: { lan: "10.0.0.2" } },
    },
  });

test.each(CONSOLE_COMMANDS.filter(({ name }) => name !== "help"))(
  "$name without arguments shows the usage $usage",
  ({ name, usage }) => {
    const run = () => labWith().shell("lab", name);
    expect(run).toThrow("; usage: `");
    expect(run).toThrow(`\`${usage}\``);
  },
);

test.each([
  ["cut lan", "missing machine; usage: `cut SEGMENT MACHINE`"],
  ["crash a b", "unexpected argument `b`; usage: `crash MACHINE`"],
  ["", "missing console command; available: wait, skip, capture, cut"],
  ["set lan constructor=1", "unknown segment property `constructor`"],
  ["wait 1constructor", "invalid duration `1constructor`"],
])("rejects %j", (command, message) => {
  expect(() => labWith().shell("lab", command)).toThrow(message);
});

test("help prints one line for each command", () => {
  const { stdout, status } = labWith().shell("lab", "help");
  const rows = stdout.split("\n\n")[0].split(/\n(?! )/);
  expect(status).toBe(0);
  expect(rows.map((row) => row.split(/\s{2,}/))).toEqual(
    CONSOLE_COMMANDS.map((one) => [one.usage, one.summary]),
  );
});

test("the front matter and set accept an MTU up to MAX_SEGMENT_MTU", () => {
  const lab = labWith(MAX_SEGMENT_MTU);
  const ping = () => lab.shell("a", `ping -c 1 -W 1 -M do -s ${MAX_SEGMENT_MTU - 28} 10.0.0.2`).status;
  expect(ping()).toBe(0);
  lab.shell("lab", "set lan mtu=9000");
  expect(ping()).toBe(1);
  lab.shell("lab", `set lan mtu=${MAX_SEGMENT_MTU}`);
  expect(ping()).toBe(0);
  expect(() => lab.shell("lab", `set lan mtu=${MAX_SEGMENT_MTU + 1}`)).toThrow(`68 to ${MAX_SEGMENT_MTU}`);
  expect(() => labWith(MAX_SEGMENT_MTU + 1)).toThrow(`must be at most ${MAX_SEGMENT_MTU}`);
});
