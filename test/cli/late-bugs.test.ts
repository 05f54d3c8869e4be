/** A bug after the verdict. The callbacks of a question stand for the code that throws. */
import { expect, test } from "vitest";
import { InterruptedError } from "../../src/cli/failure.ts";
import { keepingBugs, withLateBugs } from "../../src/cli/late-bugs.ts";
import { explainRequest } from "../../src/questions/explain/explain.ts";
import { afterVerdict } from "../../src/util/after-verdict.ts";
import { UsageError } from "../../src/util/errors.ts";
import { load } from "../support/labs.ts";

const BUG = new TypeError("a test bug");
const throwing = (error: Error) => (): never => {
  throw error;
};
const labWith = (...commands: string[]) =>
  load(
    `segments: { lan: { subnet: 10.5.0.0/24 } }
machines: { a: { lan: 10.5.0.9 }, b: { lan: 10.5.0.5 } }
tunnels:
  wg0: { type: wireguard, peers: { a: 10.9.0.1/24, b: 10.9.0.2/24 }, endpoints: { a: "10.5.0.9:51820" }, keepalive: off }`,
    "b$ whoami --port 80 >/dev/null &",
    "b$ ping -c 1 10.9.0.1",
    ...commands,
  );
const REQUEST = { machine: "a", netns: "host", command: "curl -m 2 10.9.0.2" };

test("a failure keeps its cause if the search for a fix throws, but only in the program", () => {
  const explain = () =>
    explainRequest(labWith("b$ iptables -A INPUT -p tcp -j DROP"), REQUEST, { onProgress: throwing(BUG) });
  const bugs: unknown[] = [];
  expect(keepingBugs(bugs, explain)).toMatchObject({
    verdict: "false",
    causes: [{ machine: "b" }],
    fix: null,
  });
  expect(bugs).toEqual([BUG]);
  expect(explain).toThrow(BUG);
});

test("a pass whose cold start throws is undecided", () => {
  const found = keepingBugs([], () => explainRequest(labWith(), REQUEST, { watchSamples: throwing(BUG) }));
  expect(found).toMatchObject({
    verdict: "undecided",
    doubts: [{ what: "the cold start ended with an internal error" }],
  });
});

test.each([
  [BUG, ["known"]],
  [new UsageError("bad input"), []],
  [new InterruptedError(2), []],
])("%s ends the command after the output %j", (error, expected) => {
  const printed: string[] = [];
  expect(() => withLateBugs(() => printed.push(afterVerdict(throwing(error), () => "known")))).toThrow(error);
  expect(printed).toEqual(expected);
});
