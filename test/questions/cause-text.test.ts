/** Tests the text of causes, fixes and duties. */
import { expect, test } from "vitest";
import type { Finding } from "../../src/check/duties/finding.ts";
import { type Fault, fault } from "../../src/inspect/failure/failure.ts";
import type { Remedy } from "../../src/inspect/fix/remedy.ts";
import { commandText, printSeen, printWarnings } from "../../src/questions/cause-text.ts";
import { dependenciesText, printDuties, printProbes, printProblems } from "../../src/questions/check-text.ts";
import { colours, type Output, printNote } from "../../src/questions/output.ts";
import { expectText } from "../support/expect-text.ts";
import { stepsFrom } from "../support/labs.ts";
import { printed } from "./printed.ts";

const LONG = "this sentence is so long that it cannot fit into the eighty columns of one line";
const FIX: Remedy = { steps: stepsFrom("entry", "db$ ip link set eth0 up") };
const cause = (key: string, ...remedies: Remedy[]): Fault =>
  fault(
    "no-route",
    { machine: "db", netns: "host", kind: "route", key },
    `Route ${key} is missing`,
    remedies,
  );
const finding = (found: Fault, more: Partial<Finding> = {}): Finding => ({
  ends: ["app", "db"],
  problem: "no reply",
  cause: found,
  ...more,
});

test.each<[string, string, (output: Output) => void]>([
  [
    "what was seen, without a certainty or a fix",
    "lab.md:7: <red>Seen: no-route on db/web</> A typo. present: old",
    (output) => {
      const correction = { reason: "A typo", present: "old", working: LONG };
      printSeen({ ...cause("a", FIX), file: "lab.md", line: 7, netns: "web", correction }, output);
    },
  ],
  [
    "a fix of a suspected cause, with its warnings",
    "Not confirmed, because the setting may be intended. <green>Fix:",
    (output) => {
      const remedy = { ...FIX, disruption: "interrupts all connections", remainder: "Save it." };
      printProblems([finding({ ...cause("a", remedy), isVerified: true })], output);
    },
  ],
  [
    "the remedy of a third party",
    "No fix: ask the operator of isp",
    (output) => printProblems([finding(cause("c", { ...FIX, thirdParty: "isp" }, FIX))], output),
  ],
  [
    "problems, with each fix once",
    "Not tried: as above",
    (output) =>
      printProblems(
        [
          finding(cause("a", FIX)),
          finding(cause("b", FIX)),
          finding(cause("a", FIX), { problem: LONG }),
          finding(cause("c"), { advice: LONG }),
          finding(cause("d")),
        ],
        output,
      ),
  ],
  [
    "probes without fixes",
    "app -> db: no reply",
    (output) => printProbes([finding(cause("a", FIX))], output),
  ],
  [
    "duties",
    "not examined calls",
    (output) =>
      printDuties(
        [
          { id: "calls", state: "works", what: LONG },
          { id: "calls", state: "not-examined", what: "calls" },
        ],
        output,
      ),
  ],
  ["warnings", "warning: this sentence", (output) => printWarnings([LONG], output)],
  ["a note", "stderr: note: a note", (output) => printNote("a note", output)],
  [
    "dependencies",
    "A real network can still break it:",
    (output) =>
      output.out(
        dependenciesText([LONG, "short"].map((message) => ({ kind: "icmp", place: "db", message }))),
      ),
  ],
])("prints %s", (_, statement, print) => {
  expectText(printed(print), statement);
});

test("no dependencies have no heading", () => {
  expect([null, []].map(dependenciesText)).toEqual(["", ""]);
});

test("colours are escape sequences, if they are enabled", () => {
  expect([colours(true).red("a"), colours(false).red("a")]).toEqual(["\x1b[31ma\x1b[0m", "a"]);
});

const [A, B] = ["a", "b"].map((letter) => letter.repeat(40));
const x = (count: number) => "x".repeat(count);
test.each([
  ["db", `ip ${x(71)}`, [`db$ ip ${x(71)}`]],
  ["db", `ip ${x(72)}`, ["db$ ip \\", `    ${x(72)}`]],
  ["db", `sh '${A} ${B}'`, ["db$ sh \\", `    '${A} ${B}'`]],
  ["db", `nft '${A} ${B}'`, [`db$ nft '${A}' \\`, `    '${B}'`]],
  ["db", `nft '${A} ${x(31)}'`, ["db$ nft \\", `    '${A} ${x(31)}'`]],
  ["db", `nft '${A} ${x(32)}'`, [`db$ nft '${A}' \\`, `    '${x(32)}'`]],
  ["db", `nft '"${A} ${B}"'`, ["db$ nft \\", `    '"${A} ${B}"'`]],
  ["db", `nft '${A}${B}'`, ["db$ nft \\", `    '${A}${B}'`]],
  [
    "db",
    `nft "$(awk '${A} ${B}' f)" '${A} ${B}'`,
    ['db$ nft "$(awk \\', `    '${A} ${B}' \\`, `    f)" '${A}' \\`, `    '${B}'`],
  ],
  ["lab", `set gw open=${A},${x(22)}`, [`lab$ set gw open=${A},${x(22)}`]],
  ["lab", `set gw open=${A},${B}`, [`lab$ set gw open=${A}`, `lab$ set gw open=${B}`]],
  ["lab", `set gw open=${A},${B} c=d`, [`lab$ set gw open=${A},${B} c=d`]],
])("command %# is broken only where it can still be pasted", (machine, command, lines) => {
  expect(commandText({ machine, command }, "").split("\n")).toEqual(lines);
});
