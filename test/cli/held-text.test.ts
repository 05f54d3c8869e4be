import { expect, test } from "vitest";
import { HeldText, MAX_HOLD_MS } from "../../src/cli/run/held-text.ts";

function setUp() {
  const printed: string[] = [];
  const clock = { nowMs: 500 };
  const terminal = {
    out: (text: string) => printed.push(`out ${text}`),
    err: (text: string) => printed.push(`err ${text}`),
  };
  return { printed, clock, text: new HeldText(terminal as never, () => clock.nowMs) };
}

test("the verdict precedes the held text, whose streams keep their order", () => {
  const { printed, clock, text } = setUp();
  text.terminal.out("command");
  text.terminal.err("note");
  clock.nowMs += MAX_HOLD_MS;
  text.releaseIfOverdue();
  text.release("verdict");
  text.terminal.out("summary");
  expect(printed).toEqual(["out verdict", "out command", "err note", "out summary"]);
});

test("a slow run prints its transcript without waiting for the verdict", () => {
  const { printed, clock, text } = setUp();
  text.terminal.out("first");
  clock.nowMs += MAX_HOLD_MS + 1;
  text.releaseIfOverdue();
  text.terminal.out("second");
  text.release("verdict");
  expect(printed).toEqual(["out first", "out second"]);
});
