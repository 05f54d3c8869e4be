/** Seeds are repeats, and one table goes to the terminal, Markdown, CSV and HTML. */

import { describe, expect, test } from "vitest";
import { compareRounds } from "../../../src/cli/bench/kernel/statistics.ts";
import { answerOf } from "../../../src/questions/bench/answer.ts";
import { benchCsv } from "../../../src/questions/bench/csv.ts";
import type { SetUpFigures } from "../../../src/questions/bench/figures.ts";
import { answerText, headingText, sectionText } from "../../../src/questions/bench/layout.ts";
import { criteriaOf, undecidedSetUps } from "../../../src/questions/bench/ranking.ts";
import { markdownOf, reportOf } from "../../../src/questions/bench/report.ts";
import { requestFigures } from "../../../src/questions/bench/request.ts";
import { requestIntervals } from "../../../src/questions/bench/spread.ts";
import { summarize } from "../../../src/questions/bench/summary.ts";
import { tableOf } from "../../../src/questions/bench/table.ts";

const GOODPUT = "network.goodputBitsPerSecond";
const COUNTS = { namespaces: 2, interfaces: 2, translations: 0, conntrackEntries: 0, overheadBytes: 0 };

interface Variation {
  /** With loss, the goodput of each run has an interval of 10% each way. */
  readonly loss?: number;
  readonly ms?: number;
  readonly tailMs?: number;
  readonly limit?: string;
  readonly assumed?: string[];
  readonly backendsOf?: (seed: number) => string[];
}

/** Returns one run for each rate in Mbit/s, with the seeds from 1 on. */
function runsOf(mode: string, rates: readonly number[], variation: Variation = {}): SetUpFigures[] {
  const { loss = 0, ms = 4, limit = "the link", assumed = [], backendsOf = () => ["b/host:80"] } = variation;
  const { tailMs = ms } = variation;
  const link = {
    name: "lan",
    kind: "segment",
    bitsPerSecond: 1e8,
    latencyMs: 1,
    jitterMs: 0,
    loss,
    reorder: 0,
  };
  return rates.map((rate, i) => ({
    parameters: { mode, seed: i + 1 },
    seed: i + 1,
    from: "a/host",
    to: "10.0.0.2:80",
    address: "10.0.0.2:80",
    conditions: {
      profile: "docker-29",
      linux: "6.12",
      links: [link],
      services: ["web"],
      tasks: { running: 2, wanted: 4 },
      assumed,
      encryptionNs: assumed.length > 0 ? 25_000 : null,
      assumedFree: [],
    },
    path: { ...COUNTS, rulesFirst: 3, rulesEstablished: 1, mssBytes: 1448, fragmented: false },
    responsePath: null,
    network: {
      goodputBitsPerSecond: rate * 1e6,
      responseBitsPerSecond: null,
      encryptionNs: 0,
      requestMs: { p50: ms, p95: tailMs, p99: tailMs },
      account: [{ kind: "rate", share: 1, machine: "a", cause: limit }],
      requests: 10 * backendsOf(i).length,
      failedRequests: 0,
      backends: backendsOf(i).map((name) => ({ name, requests: 10 })),
    },
    intervals: Object.fromEntries(loss === 0 ? [] : [[GOODPUT, [0.9e6 * rate, 1.1e6 * rate] as const]]),
    loaded: null,
  }));
}

function textOf(...setUps: SetUpFigures[][]): string {
  const table = tableOf(summarize(setUps.flat()));
  return headingText(table) + table.sections.map((section) => sectionText(table, section)).join("");
}

describe("a difference", () => {
  test.each([
    ["apart", [90, 91, 92, 93, 94], [70, 71, 72, 73, 89], 0.01, true],
    ["with ranges that overlap", [90, 91, 92, 93, 94], [70, 71, 72, 73, 90], 0.01, false],
    ["within 1%", [100], [99.5], 0, false],
    ["of one seed without random links", [100], [98], 0, true],
    ["beyond the spread of one run", [90], [81], 0.01, true],
    ["within that spread", [90], [83], 0.01, null],
    ["within the spread of too few seeds", [90, 91, 92, 93], [80, 81, 82, 83], 0.01, null],
  ])("%s", (_, first, second, loss, differs) => {
    const [, { parameters, figures }] = summarize([...runsOf("a", first), ...runsOf("b", second, { loss })]);
    expect(parameters).toEqual({ mode: "b" });
    expect(figures[GOODPUT]).toMatchObject({ differs, min: second[0] * 1e6 });
    expect(figures["path.rulesFirst"]).toEqual({ median: 3, min: 3, max: 3, ratio: 1, differs: false });
  });

  test("under load is undecided for the percentiles that drops at a full queue can move", () => {
    const [first, second] = [1, 2].map((ms) => {
      const [run] = runsOf(`${ms}`, [9]);
      // Eight of the requests lose their SYN.
      const requests = Array.from({ length: 200 }, (_, i) => ({
        startNs: i,
        tookNs: 1e6 * (i % 25 === 0 ? 1000 + i * ms : ms),
        backend: "b",
      }));
      return {
        ...run,
        loaded: requestFigures(requests),
        intervals: requestIntervals("loaded", requests),
      } as SetUpFigures;
    });
    const { figures } = summarize([first, second])[1];
    const differs = ["p50", "p95", "p99"].map((rank) => figures[`loaded.requestMs.${rank}`].differs);
    expect(differs).toEqual([true, null, null]);
  });

  test("in the kernel survives a computer that slows both copies, and needs 5%", () => {
    const first = Array.from({ length: 100 }, (_, i) => 10 + (i % 7) * 10);
    const times = (factor: number) => first.map((ns, i) => ns * (factor + (i - 49.5) / 1000));
    const { ratio, interval, differs } = compareRounds(times(1.2), first);
    expect([ratio!, ...interval!].map((one) => one.toFixed(4))).toEqual(["1.2000", "1.1895", "1.2105"]);
    expect(differs).toBe(true);
    expect(compareRounds(times(1.04), first).differs).toBe(false);
  });
});

describe("the answer", () => {
  const answer = (...setUps: SetUpFigures[][]) => answerText(answerOf(summarize(setUps.flat())));
  const LOSSY = { loss: 0.01 };

  test("has the winner, the factor and each limit", () => {
    expect(answer(runsOf("a", [2.7], { ...LOSSY, limit: "random loss" }), runsOf("b", [579]))).toBe(
      `mode=b is better:
  goodput: 579 Mbit/s with mode=b; 2.70 with mode=a (214 times lower)
  idle latency: no difference, 4 ms
Limits:
  goodput with mode=a: random loss
  goodput with mode=b: the link

`,
    );
  });

  test.each([
    ["The path gives:", []],
    ["The set-ups perform equally in virtual time:", [runsOf("b", [90.5])]],
    ["No set-up is clearly better:", [runsOf("b", [85], LOSSY)]],
    ["mode=b is better:", [runsOf("b", [90], { ms: 3 })]],
    ["mode=b is better, at the cost of 6% lower goodput:", [runsOf("b", [85], { ms: 1 })]],
    [
      "mode=c is best, at the cost of 2% lower goodput:",
      [runsOf("b", [85], { ms: 1 }), runsOf("c", [88], { ms: 1 })],
    ],
    ["mode=a and mode=c are best:", [runsOf("b", [80]), runsOf("c", [90])]],
    [
      "It is a trade-off. Choose mode=b for idle latency, or mode=a for goodput:",
      [runsOf("b", [80], { ms: 3 })],
    ],
    [
      "mode=a is better, with the assumed cost of encryption:",
      [runsOf("b", [80], { assumed: ["encryption-cost"] })],
    ],
    ["mode=b is broken: a bulk transfer", [runsOf("b", [0], { ms: 1 })]],
  ])("starts with %j", (start, others) => {
    expect(answer(runsOf("a", [90]), ...others).slice(0, start.length)).toBe(start);
  });

  test.each([
    [[90, 50], ""],
    [[90, 89], ""],
    [[90, 80], "90 80"],
    [[20, 80, 90], "90 80"],
    [[50, 45, 90], "50 45"],
  ])("for the rates %j needs further seeds of %j", (rates, repeated) => {
    const setUps = summarize(rates.flatMap((rate) => runsOf(`${rate}`, [rate], LOSSY)));
    expect(
      undecidedSetUps(setUps)
        .map(({ parameters }) => parameters["mode"])
        .join(" "),
    ).toBe(repeated);
  });
});

describe("the terminal's table", () => {
  test("has the conditions, medians with ranges, equal rows and every backend", () => {
    const text = textOf(
      runsOf("host", [85, 88, 90]),
      runsOf("mesh", [70, 74, 77], {
        assumed: ["encryption-cost"],
        backendsOf: () => ["b/host:80", "c/host:80"],
      }),
    );
    expect(text.split("\n").slice(0, 3)).toEqual([
      "a/host -> 10.0.0.2:80",
      "docker-29 (Linux 6.12), seeds 1 to 3: medians and ranges",
      "lan: 100 Mbit/s, 1 ms",
    ]);
    for (const row of [
      /Equal in all set-ups:\n +Tasks running +2 of 4 +Failed requests +0\n/,
      /Goodput \(Mbit.s\) +88 \(85-90\) +74 \(70-77\)\*\n +relative to the first +0\.84x\n/,
      /p99 \(ms\) +4 +4\*\n +relative to the first +no difference\n/,
      /Answered by c.host:80 +0% +50%\n/,
      /\n\* IPsec is assumed to take 25 µs/,
    ])
      expect(text).toMatch(row);
  });

  test("marks a factor that chance could explain", () => {
    expect(textOf(runsOf("a", [90]), runsOf("b", [83], { loss: 0.01 }))).toMatch(
      /With mode=b: lan: .*1% loss\n.*0\.92x\?\n.*\n\? Undecided/s,
    );
  });

  test("does not call distant medians equal because their ranges overlap", () => {
    const first = runsOf("a", [90, 91, 92, 93, 94]);
    expect(textOf(first, runsOf("b", [70, 71, 72, 73, 90]))).toMatch(/0\.78x\?\n.*the spreads overlap/s);
    expect(textOf(first, runsOf("b", [87, 88, 89, 90, 91]))).not.toContain("?");
  });

  test("ranks backends that depend on the seed, and counts many", () => {
    expect(textOf(runsOf("a", [1, 1], { backendsOf: (seed) => [`n${seed}`] }))).toMatch(
      /busiest backend +100%/,
    );
    expect(textOf(runsOf("a", [1], { backendsOf: () => [..."abcdefghij"] }))).toMatch(
      /Backends that answered +10\n +Largest share of a backend +10%/,
    );
  });

  test("fits many set-ups into 80 columns", () => {
    const text = textOf(...Array.from({ length: 30 }, (_, i) => runsOf(`mode-${i}`, [i + 1])));
    expect(text).toMatch(/mode-29.*\nPath \(counted\)\nEqual in all/s);
    expect(text.split("\n").filter(({ length }) => length > 80)).toEqual([]);
  });
});

describe("the files", () => {
  const about = {
    file: "lab.md",
    command: "meshwire bench lab.md",
    answer: [],
    notes: ["Note: see `--kernel`."],
  };
  const report = (...modes: string[]) =>
    reportOf(summarize(modes.flatMap((mode) => runsOf(mode, [8, 9]))), about);

  test("Markdown has one table, in which the user's text stays text", () => {
    const text = markdownOf(report("a|b", "<i>"));
    expect(text).toContain("| mode | a\\|b | \\<i> |\n| --- | --- | --- |\n| **Network");
    expect(text).toContain("| Goodput (Mbit/s) | 8.50 (8-9) | 8.50 (8-9) |\n");
    expect(text).toContain("- Note: see `--kernel`.\n\nMeasured with:\n\n    meshwire bench lab.md\n");
  });

  test.each([
    [["500us", "1ms", "1s"], "mode", [5e5, 1e6, 1e9]],
    [["0", "0.5%", "1%"], "mode", [0, 0.5, 1]],
  ])("the plot of %j", (modes, axis, places) => {
    const [plot] = report(...modes).sections[0].plots;
    expect(plot).toMatchObject({ axis, points: places.map((x) => ({ x, median: 8.5, min: 8, max: 9 })) });
  });

  test("no plot repeats the table", () => {
    expect([report("a", "b", "c"), report("1", "2")].map(({ sections }) => sections[0].plots)).toEqual([
      [],
      [],
    ]);
  });

  test("CSV has a row for each run", () => {
    const [header, ...rows] = benchCsv(runsOf("a", [8, 9]))
      .trimEnd()
      .split("\n")
      .map((line) => line.split(","));
    const columns = ["mode", "seed", GOODPUT, "network.backends"].map((name) => header.indexOf(name));
    expect(rows.map((row) => columns.map((i) => row[i]).join())).toEqual([
      "a,1,8000000,b/host:80=10",
      "a,2,9000000,b/host:80=10",
    ]);
  });
});

test.each([
  [{ tailMs: 40 }, true],
  [{ ms: 20, tailMs: 40 }, false],
  [{}, false],
])("beside 4 ms, %j makes the tail a criterion: %s", (variation, expected) => {
  const criteria = criteriaOf(summarize([...runsOf("a", [90]), ...runsOf("b", [90], variation)]));
  expect(criteria.some(({ name }) => name === "p95 of idle latency")).toBe(expected);
});
