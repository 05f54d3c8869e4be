/** The text of a load. */
import { expect, test } from "vitest";
import { guessed } from "../../../src/lab/verdict.ts";
import { assumptionsOf, coverageText } from "../../../src/questions/load/assumptions-text.ts";
import { conclusionsOf, type LoadRun, longestOutageText } from "../../../src/questions/load/comparison.ts";
import { panelsOf } from "../../../src/questions/load/page/plots.ts";
import { causeCell, headingOf, printReport, printVerdict } from "../../../src/questions/load/text.ts";
import type { Recovery } from "../../../src/questions/load/types.ts";
import { verdictLines } from "../../../src/questions/load/verdict-text.ts";
import {
  eventText,
  outageTitle,
  outlookTexts,
  percentText,
  poolText,
  secondsText,
} from "../../../src/questions/load/wording.ts";
import type { Output } from "../../../src/questions/output.ts";
import { combined } from "../../../src/questions/question.ts";
import { expectText } from "../../support/expect-text.ts";
import { cause, EXHAUSTION, event, outage, planOf, runOf } from "./runs.ts";

function printed(print: (output: Output) => void): string {
  const parts: string[] = [];
  print({
    out: (text) => parts.push(text),
    err() {},
    red: (text) => `<${text}>`,
    green: (text) => `[${text}]`,
    dim: String,
  });
  return parts.join("");
}

const report = (...runs: LoadRun[]): string =>
  printed((output) =>
    printReport(
      {
        file: "",
        verdict: { verdict: "true", headline: "", reasons: [] },
        assumptions: ["Assumption"],
        heading: "Heading",
        conditions: "Conditions",
        parameters: "",
        runs,
        conclusions: ["Conclusion"],
      },
      output,
    ),
  );

test.each([
  ["command", [], "Swarm$ x"],
  ["command-ended", [], "ended: Swarm$ x"],
  ["node-down", ["d", "c", "b", "a"], "Swarm on a, b, c, d marks x down"],
  ["node-up", ["a", "b", "c", "d", "e"], "Swarm on 5 machines marks x up"],
  ["leader", [], "x becomes the Swarm leader"],
  ["disconnected", [], "Swarm loses x"],
  ["reconnected", [], "Swarm reaches x again"],
  ["evicted", [], "Swarm evicts x"],
  ["backend-removed", [], "Swarm removes backend x"],
  ["backend-added", [], "Swarm adds backend x"],
  ["address-moved", [], "Swarm takes over x"],
  ["container-exited", ["a"], "container x exits on a"],
] as const)("the event %s on %j is `%s`", (kind, machines, text) => {
  expect(eventText(event(kind, { machines }))).toBe(text);
});

test.each([
  ["local-ports", "source ports"],
  ["nat-ports", "NAT ports"],
  ["ipvs", "IPVS connections"],
  ["rule-packets", "packets allowed by the firewall"],
  ["rule-bytes", "bytes allowed by the firewall"],
] as const)("the pool %s has %s", (kind, noun) => {
  expect(poolText({ ...EXHAUSTION, kind })).toBe(`the 200 ${noun} of gw`);
});

test.each([
  ["conntrack-full", "conntrack-full at web/ingress_sbox"],
  ["firewall", "firewall at web"],
] as const)("a comparison shows the cause %s in a namespace as `%s`", (code, text) => {
  const causes = [{ ...cause(code), netns: "ingress_sbox" }];
  expect(
    causeCell(runOf([outage(1, 2, { causes, causeCounts: [{ code, machine: "web", failed: 10 }] })])),
  ).toBe(text);
});

test("a database without its volume is a possible single point of failure", () => {
  const run = runOf([outage(10, 20)], {
    failure: "crash db",
    withoutData: ["db"],
    doubts: [guessed("x", "y")],
  });
  expect(conclusionsOf([run], 2000)).toEqual(["Possible single points of failure (not proven): crash db."]);
});

test("a command at the very end has its marker inside the plots", () => {
  const run = runOf([], { events: [event("command", { atMs: 61_000 })] });
  const { marks } = panelsOf(run)[0][2](run, 800);
  expect(marks!.at(-1)).toMatchObject({ data: [{ atMs: 60_000 }] });
});

test("small figures do not round to zero", () => {
  expect([0, 2.54, 100].map(secondsText)).toEqual(["0.0 s", "2.5 ms", "0.1 s"]);
  expect([percentText(1, 1000), percentText(1, 1001)]).toEqual(["0.1%", "<0.1%"]);
});

test("the outlook has obstacles and forecasts", () => {
  const exhaustions = [EXHAUSTION, { ...EXHAUSTION, isRepeated: true as const }];
  expect(outlookTexts(runOf([], { obstacles: ["x"], evictionMs: 1, exhaustions }))).toEqual([
    "No recovery yet: x.",
    "At this rate, the 200 conntrack entries of gw run out after about 100 s (limit: max).",
    "During the load, the 200 conntrack entries of gw ran out (limit: max).",
  ]);
});

test.each([
  [{}, "GET URL from pc, 10/s for 1m0s, timeout 2s"],
  [{ host: "shop", keepAlive: true }, "GET URL (shop) from pc, 10/s for 1m0s, timeout 2s, keep-alive"],
])("%j has the heading `%s`", (options, heading) => {
  expect(headingOf("URL", planOf(options))).toBe(heading);
});

const FIREWALL = { ...cause("firewall"), evidence: ["first", "second", "third", "fourth"] };

test.each<[string, string, LoadRun[]]>([
  ["no failure", " 0 of 600 requests failed.", [runOf([])]],
  ["no success", "No recovery: web is off.", [runOf([outage(0, 60)], { obstacles: ["web is off"] })]],
  [
    "a history",
    "30 of 600 requests failed (5.0%), in 2 outages.",
    [
      runOf(
        [
          outage(10, 12, { causes: [FIREWALL], kinds: { refused: 15, "response timeout": 5 } }),
          outage(59, 60),
        ],
        {
          events: [event("command", { atMs: 9500, subject: "a\n\tb" }), event("node-up", { atMs: 12_000 })],
          backends: [
            { name: "", at: "a:80", requests: 380 },
            { name: "", at: "b:80", requests: 190 },
          ],
        },
      ),
    ],
  ],
  [
    "failures",
    "crash web 600 no recovery",
    [
      runOf([], { failure: "nat gw flush" }),
      runOf([outage(0, 60)], { failure: "crash web" }),
      runOf(
        [
          outage(1, 2, { causeCounts: [{ ...cause("mtu"), failed: 10 }] }),
          outage(10, 12, { causeCounts: [{ ...FIREWALL, failed: 20 }] }),
        ],
        { failure: "cut lan web" },
      ),
    ],
  ],
  [
    "a long name",
    "x=1 0 none 1 ms 3 ms",
    [runOf([], { setUp: "x=1" }), runOf([], { setUp: `x=${"2".repeat(60)}` })],
  ],
])("the report of %s", (_, statement, runs) => {
  expectText(report(...runs), statement);
});

test("long lists are cut, but keep every command", () => {
  const text = report(
    runOf(Array(21).fill(outage(1, 2)), {
      events: [...Array(42).fill(event("node-up")), event("command")],
      backends: Array(24).fill({ name: "", at: "a:80", requests: 1 }),
      obstacles: Array.from({ length: 25 }, (_, i) => `${i}`),
    }),
  );
  expect(text.match(/.*more.*/g)).toEqual([3, 5, 4].map((count) => `  and ${count} more; --json lists them`));
  expect([/a:80/g, /No recovery/g].map((line) => text.match(line)!.length)).toEqual([20, 20]);
});

test.each([
  [[1], "seed 1. Timers are random; `--set seed=1..10` tries more."],
  [[1, 5], "seeds 1, 5."],
])("a success names the seeds %j", (seeds, text) => {
  const runs = seeds.map((seed) => runOf([], { seed }));
  expect(coverageText(runs)).toBe(`The pass covers ${text}`);
});

const recovery = (state: Recovery["state"], fields: Partial<Recovery> = {}): Recovery => ({
  state,
  endMs: 20_000,
  afterMs: state === "back" ? 1500 : null,
  remains: [],
  cause: null,
  retyped: [],
  lines: [],
  ...fields,
});
const FAILED = { verdict: "false", violations: ["x"] } as const;
const OPEN = { verdict: "undecided", doubts: [{ kind: "skipped", what: "", remedy: "" }] } as const;
const BACK = { failure: "a", recovery: recovery("back") };

test.each<[Partial<LoadRun>[], boolean, string]>([
  [[{}], true, "[works: the assertions hold]"],
  [
    [{ failed: 6, lostAtRandom: 6 }],
    false,
    "measured: 6 of 600 requests failed (1.0%), all by the declared loss",
  ],
  [[{ failed: 6 }, {}], false, "measured: 1 of 2 runs had failed requests"],
  [[BACK, BACK], false, "[works: everything returns by itself after each of the 2 failures, within 1.5 s]"],
  [[{ ...FAILED, violations: ["x", "y"] }], true, "<fails: x\n  y.>"],
  [[{ ...FAILED, failure: "a" }, OPEN], true, "<fails: 1 of 2 runs\n  a: x.>"],
  [
    [BACK, { verdict: "false", recovery: recovery("lost") }],
    false,
    "<fails: something does not return after 1 of 2 failures>",
  ],
  [
    [BACK, { ...OPEN, failure: "b", recovery: recovery("undecided") }],
    true,
    "undecided: whether everything returns, for `b`",
  ],
  [[OPEN], true, "undecided: whether the assertions hold"],
  [
    [{ ...FAILED, violations: Array(22).fill("x") }],
    true,
    `<fails: x\n${"  x.\n".repeat(20)}  and 1 more; --json lists them>`,
  ],
])("the verdict of the runs %#", (fields, hasAssertion, text) => {
  const runs = fields.map((one) => runOf([], one));
  const lines = verdictLines(combined(runs, []).verdict, runs, hasAssertion);
  expect(printed((output) => printVerdict(lines, output))).toBe(`${text}\n`);
});

test("an outage in which most requests succeed is called partial", () => {
  const partial = outage(10, 19.2, { failed: 11 });
  expect([outageTitle(partial, false), longestOutageText(runOf([outage(1, 2), partial]))]).toEqual([
    "Partial outage of 9.2 s",
    "9.2 s partial, longest of 2",
  ]);
});

test("a late backend is told from a long outage", () => {
  const late = (afterMs: number) => [
    runOf([], { failure: "a", recovery: recovery("back", { afterMs, requestsAfterMs: 200 }) }),
  ];
  expect(assumptionsOf(late(116_000))).toEqual([expect.stringMatching(/succeed again after 0.2 s.*: a\.$/)]);
  expect(assumptionsOf(late(6000))).toEqual([]);
});

test("a row names the kind of failure if most of its failed requests have no cause", () => {
  const rare = { kinds: { reset: 1, refused: 19 }, causeCounts: [{ ...FIREWALL, failed: 1 }] };
  const rows = [runOf([outage(10, 12, rare)], { failure: "crash web" }), runOf([], { failure: "crash db" })];
  expect(report(...rows)).toMatch(/crash web .* refused\n/);
});

test("the output of a command follows it, or the table, without its middle and without control characters", () => {
  const output = `${Array.from({ length: 30 }, (_, i) => `line\t${i}\u001b`).join("\n")}\n`;
  const run = runOf([], { events: [event("command", { output })] });
  const text = report(run);
  expect(text).toMatch(
    /Swarm\$ x\n {13}line\t0\n.*line\t11\n +\[6 more lines; -v prints them\]\n +line\t18\n/s,
  );
  expect(report({ ...run, setUp: "n=1" }, { ...run, setUp: "n=2" })).toMatch(
    /\nn=1; n=2:\n.*\$ x\n +line\t0\n/,
  );
});
