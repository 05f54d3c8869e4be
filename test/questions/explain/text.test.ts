/** Tests the text of each kind of explanation. */
import { expect, test } from "vitest";
import type { Cause } from "../../../src/inspect/types.ts";
import { skipped } from "../../../src/lab/verdict.ts";
import { inScriptTerms } from "../../../src/questions/explain/script-terms.ts";
import { printExplanation } from "../../../src/questions/explain/text.ts";
import type { Explanation, Fix } from "../../../src/questions/explain/types.ts";
import { EXPLAIN } from "../../../src/questions/explain.ts";
import { colours } from "../../../src/questions/output.ts";
import { runScript } from "../../lab/file/scripts.ts";
import { expectText } from "../../support/expect-text.ts";
import { printed } from "../printed.ts";

const LONG = "word ".repeat(17).trim();
const CAUSE: Cause = {
  code: "firewall",
  machine: "b",
  message: "b drops it",
  evidence: [],
  certainty: "confirmed",
};
const CORRECTED: Cause = { ...CAUSE, correction: { reason: "wrong port", present: "81", working: "80" } };
const FIX: Fix = {
  commands: [{ machine: "b", command: "repair" }],
  verified: true,
  disruptions: [],
  breaks: [],
  opens: [],
  notes: [],
  warnings: [],
  persistence: [],
};
const FAILED: Explanation = {
  ok: false,
  succeeded: false,
  verdict: "false",
  doubts: [],
  facts: [],
  dependencies: null,
  causes: [],
  fix: null,
  obstacle: "nothing helps",
  status: 7,
  output: "output\n",
  tries: 0,
};
const WORKS = { ok: true, succeeded: true, verdict: "true" } as const;
const UNDECIDED = {
  verdict: "undecided",
  doubts: [skipped("a step is missing", "add it")],
  facts: ["a fact"],
} as const;
const edit = (text: string, old = " old") => ({ file: "up.sh", line: 3, old, text });
const RULE = "iptables -A FORWARD -i eth0 -p udp --dport 80 -j ACCEPT";
const edited = (text: string, old = RULE): Partial<Explanation> => ({
  causes: [CORRECTED],
  fix: { ...FIX, edits: [edit(text, old)], persistence: ["Save it."] },
});

function textOf(fields: Partial<Explanation>, hasDumps = false, isVerbose = false): string {
  let text = "";
  const out = (part: string): void => void (text += part);
  const layout = { request: "a$ curl b", hasDumps, isVerbose };
  printExplanation({ ...FAILED, ...fields }, layout, { out, err: out, ...colours(false) });
  return text;
}

test.each<[string, string, Partial<Explanation>]>([
  ["a pass", "The command works. a$ curl b", { ...WORKS, output: "1\r2\n \n3\n", warnings: ["it is slow"] }],
  ["a pass in doubt", "works in the lab. The result is undecided. Undecided:", { ...WORKS, ...UNDECIDED }],
  ["a failure in doubt", "the cause is undecided", UNDECIDED],
  [
    "a fix below a doubt",
    "To decide, add it. Seen: a fact. Cause: firewall on b (suspected) b drops it. Fix: b$ repair",
    { ...UNDECIDED, causes: [{ ...CAUSE, certainty: "suspected" }], fix: FIX },
  ],
  [
    "an unknown cause",
    "Seen: Lost. Cause: unknown on b b drops it. ... 2 3",
    { causes: [{ ...CAUSE, code: "unknown" }], facts: ["Lost"], output: `1\n2\n3\n${LONG.repeat(3)}` },
  ],
  [
    "two causes",
    "Cause 2: firewall on b (suspected) b drops it. Not confirmed, because it may be intended. Fix:",
    {
      causes: [
        { ...CAUSE, evidence: [LONG] },
        { ...CAUSE, certainty: "suspected", doubt: "it may be intended" },
      ],
      fix: FIX,
    },
  ],
  ["a correction without a line", "present: 81 corrected: 80", { causes: [CORRECTED], fix: FIX }],
  ["a failure with status 0", "exits with status 0, but a request fails", { causes: [CAUSE], status: 0 }],
  ["advice", "No fix: nothing helps. Not tried: ask.", { causes: [{ ...CAUSE, advice: "ask" }] }],
  [
    "a doubt beside a failure",
    "warning: a step is missing",
    { causes: [CAUSE], fix: FIX, doubts: UNDECIDED.doubts },
  ],
  ["a wrong word", "in up.sh:3, replace `udp` with `tcp`", edited(RULE.replace("udp", "tcp"))],
  ["a missing option", "insert `-d 10.0.0.1` before `-p`", edited(RULE.replace("-p", "-d 10.0.0.1 -p"))],
  ["a missing last option", "append `-w`", edited(`${RULE} -w`)],
  ["a needless option", "delete `-i eth0`", edited(RULE.replace("-i eth0 ", ""))],
  ["a word in a long line", "word word old ... |", edited(`${LONG} new ${LONG}`, `${LONG} old ${LONG}`)],
  ["a removed line", "delete up.sh:3: - old", edited("", " old")],
  [
    "added lines",
    "Fix: add after up.sh:3: + new Also: add before",
    { fix: { ...FIX, edits: [" old\nnew", "new\n old"].map((text) => edit(text)) } },
  ],
  [
    "a fix with side effects",
    "word warning: it restarts a",
    { causes: [CAUSE], fix: { ...FIX, warnings: [LONG, "it restarts a"], persistence: ["Save it."] } },
  ],
])("%s", (_, statement, fields) => {
  expectText(textOf(fields), statement);
});

test.each([
  [["Lost. No route. Ask b", "  no route. ask b"], "Lost\n"],
  [["Lost. No route", "No route"], "Lost. No route\n"],
  [["  b. No route"], "  b. No route\n"],
])("with -v, the facts %j start with %j", (facts, first) => {
  expect(textOf({ facts }, false, true)).toContain(`\n${first}`);
});

test.each([WORKS, UNDECIDED])("dumps with the verdict $verdict", (fields) => {
  expectText(
    textOf(fields, true),
    fields === WORKS ? "The real request can still fail" : "the dumps cannot decide why",
  );
});

test("only -v prints the hops, the other changes that work, further suspects and the commands of an edit", () => {
  const fields: Partial<Explanation> = {
    ...edited("new"),
    causes: [
      { ...CAUSE, evidence: ["a rival", "own", "a hop"] },
      { ...CAUSE, message: "c drops it", isAlternative: true },
    ],
    facts: ["the end"],
    rivals: ["a rival"],
    repeated: ["a hop"],
  };
  const parts = ["own", "a rival", "a hop", "c drops it", "the end", "b$ repair", "Save it"];
  const found = (isVerbose: boolean) => parts.filter((one) => textOf(fields, false, isVerbose).includes(one));
  expect([found(false), found(true)]).toEqual([["own", "the end"], parts]);
  expect(textOf(fields)).toContain("1 further suspect");
});

test("no part of a script's explanation names the invented uplink", () => {
  const naming = (nic: string, command: string): Explanation => ({
    ...FAILED,
    facts: [nic],
    repeated: [nic],
    rivals: [nic],
    obstacle: nic,
    causes: [{ ...CAUSE, message: nic, doubt: nic }],
    fix: { ...FIX, notes: [nic], warnings: [nic], commands: [{ machine: "host", command }] },
  });
  expect(inScriptTerms(runScript("true").live.lab, naming("eth0", "ifup eth0"))).toEqual(
    naming("<uplink>", expect.stringContaining('ifup "$(ip route')),
  );
});

test.each([
  [{}, "repair", ""],
  [{}, "guard; repair", "For a live cluster, write a plan with `meshwire check --script FILE`.\n"],
  [
    { needsScript: true },
    "repair",
    "These commands are for reading, because they lack the guards and waits.\n",
  ],
] as const)("the steps of a design with %j and `%s`", (keys, command, hint) => {
  const steps = [
    {
      number: 1,
      title: "Do",
      machines: ["b"],
      commands: [{ machine: "b", command, plain: "repair" }],
      ...keys,
    },
  ];
  expect(textOf({ fix: { ...FIX, steps } })).toContain(`Fix:\n  1. Do.\n       b$ repair\n${hint}`);
});

test("a slow command gets its account", () => {
  const time = {
    durationMs: 100_000,
    bytes: 1,
    account: [{ kind: "rate", share: 1, machine: "", label: "", cause: LONG }],
  } as const;
  expect(textOf({ ...WORKS, time })).toMatch(
    /\n\nIts connections took 100 s. That time went to:\n 100% ( word)+\n {6}( word)+\nIf the real/,
  );
});

test.each([undefined, {}])("a pass speaks of dumps only if a machine has one: %j", (imported) => {
  const subject = { loaded: { labFile: {}, spec: { machines: [{}, { imported }] } } };
  const text = printed((output) =>
    EXPLAIN.print!({ ...FAILED, ...WORKS } as never, output, {} as never, subject as never),
  );
  expect(text).toContain(imported ? "<green>The dumped rules" : "<green>The command works.");
});

test("a pass lists what it needs from a real network", () => {
  const dependencies: Explanation["dependencies"] = [{ kind: "icmp", place: "b", message: "It needs ICMP." }];
  expect(textOf({ ...WORKS, dependencies })).toMatch(/still break it:\n {2}- It needs ICMP\.\nIf the real/);
});

test.each<[Partial<Explanation>, boolean, RegExp]>([
  [{}, false, /ask again:\n {2}meshwire collect --probe\n$/],
  [{ unprobed: "[fd00::1]:80" }, false, /\n {2}meshwire collect --probe --to \[fd00::1\]:80\n$/],
  [
    { unprobed: "10.0.0.1:80", assumedPorts: ["4789/udp"] },
    false,
    /blocks 80\/tcp,\s+4789\/udp\.\nIf the real/,
  ],
  [{ unprobed: "10.0.0.1:80" }, true, /collect --probe --to 10.0.0.1:80\n$/],
  [{}, true, /`meshwire trace`\.\n$/],
])("a pass with %j leads to the real machines; with dumps: %s", (fields, hasDumps, end) => {
  expect(textOf({ ...WORKS, ...fields }, hasDumps)).toMatch(end);
});
