/** What a passing answer says about the real network. */

import { expect, test } from "vitest";
import { passText } from "../../src/questions/assumed-ports.ts";

test.each([
  ["plain hosts", false, undefined, /^$/, true],
  ["one node", false, [], /^`meshwire collect` examines/, true],
  ["several nodes", false, ["4789/udp"], /blocks 4789\/udp,\s+which `meshwire collect --probe` tests/, true],
  ["dumps", true, undefined, /^$/, false],
])("after a pass on %s, only -v has the known problems", (_, isOfDumps, ports, brief, hasPointer) => {
  const [text, verbose] = [false, true].map((isVerbose) => passText(isOfDumps, ports, isVerbose));
  expect(text).toMatch(brief);
  expect([text.includes("problems/"), verbose.includes("problems/")]).toEqual([false, hasPointer]);
});
