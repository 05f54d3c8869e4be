/** Seeds are repeats, and one table goes to the terminal, Markdown, CSV and HTML. */

import { describe, expect, test } from "vitest";
import { compareRounds } from "../../../src/cli/bench/kernel/statistics.ts";
import { benchCsv } from "../../../src/questions/bench/csv.ts";
import type { SetUpFigures } from "../../../src/questions/bench/figures.ts";
import { headingText, sectionText } from "../../../src/questions/bench/layout.ts";
import { overviewOf } from "../../../src/questions/bench/overview/overview.ts";
import { markdownOf, reportOf } from "../../../src/questions/bench/report.ts";
import { requestFigures } from "../../../src/questions/bench/request.ts";
import { idleSeries } from "../../../src/questions/bench/series.ts";
import { requestIntervals } from "../../../src/questions/bench/spread.ts";
import { summarize } from "../../../src/questions/bench/summary.ts";
import { tableOf } from "../../../src/questions/bench/table.ts";
import { GOODPUT, runsOf, WORKS } from "./runs.ts";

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

  test("under load is undecided with one seed, whatever its intervals", () => {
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
    expect(differs).toEqual([null, null, null]);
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
      /With mode=b: lan: .*1% loss\n.*about 0\.92x\n.*\nabout: /s,
    );
  });

  test("does not call distant medians equal because their ranges overlap", () => {
    const first = runsOf("a", [90, 91, 92, 93, 94]);
    expect(textOf(first, runsOf("b", [70, 71, 72, 73, 90]))).toMatch(/about 0\.78x\n.*the spreads overlap/s);
    expect(textOf(first, runsOf("b", [87, 88, 89, 90, 91]))).not.toContain("about");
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
    verdict: WORKS,
    overview: overviewOf(summarize([...runsOf("a|b", [8]), ...runsOf("<i>", [9])])),
    notes: ["Note: see `--kernel`."],
  };
  const report = (...modes: string[]) =>
    reportOf(summarize(modes.flatMap((mode) => runsOf(mode, [8, 9]))), about);

  test("in Markdown, the user's text stays text", () => {
    const text = markdownOf(report("a|b", "<i>"));
    expect(text).toContain(
      "| mode | Goodput Mbit/s | Idle ms mean | Idle ms p99 | Goodput limit |\n| --- | ---: | ---: | ---: | --- |\n| a\\|b | 8 | 4 | 4 | rate of lan |",
    );
    expect(text).toContain("Limits:\n\n- goodput: the rate of lan\n");
    expect(text).toContain("| mode | a\\|b | \\<i> |\n| --- | --- | --- |\n| **Network");
    expect(text).toContain("| Goodput (Mbit/s) | 8.50 (8-9) | 8.50 (8-9) |\n");
    expect(text).toContain("- Note: see `--kernel`.\n\nMeasured with:\n\n    meshwire bench lab.md\n");
  });

  const rising = (modes: string[]) =>
    reportOf(summarize(modes.flatMap((mode, i) => runsOf(mode, [8 + i, 9 + i]))), about);

  test.each([
    [["500us", "1ms", "1s"], "mode", [5e5, 1e6, 1e9]],
    [["0", "0.5%", "1%"], "mode", [0, 0.5, 1]],
  ])("the plot of %j", (modes, axis, places) => {
    const [plot] = rising(modes).mainPlots;
    expect(plot).toMatchObject({
      axis,
      points: places.map((x, i) => ({ x, median: 8.5 + i, min: 8 + i, max: 9 + i })),
    });
  });

  test.each([[["a", "b", "c"]], [["1", "2"]]])("the values %j get bars", (modes) => {
    const { mainPlots, sections } = rising(modes);
    const points = modes.map((mode, x) => ({ x, label: `mode=${mode}`, series: "" }));
    expect(mainPlots).toMatchObject([{ title: "Goodput, one connection (Mbit/s)", axis: null, points }]);
    expect(sections[0].plots).toEqual([]);
  });

  test("bars are coloured by the last parameter, and grouped by the others", () => {
    const runs = ["ax", "ay", "bx", "by"].map(([mode, tcp], i) => ({
      ...runsOf(mode, [9 + i])[0],
      parameters: { mode, tcp },
    }));
    const [{ points }] = reportOf(summarize(runs), about).mainPlots;
    expect(points.map(({ series, label, x }) => `${series} ${label} ${x}`)).toEqual([
      "mode=a tcp=x 0",
      "mode=a tcp=y 1",
      "mode=b tcp=x 0",
      "mode=b tcp=y 1",
    ]);
  });

  test("the page has the backends by their latency, and not the emulator's time", () => {
    const times = Object.entries({ "a/t:80": 80, "b/t:80": 1, "c/t:80": 1, "c/u:80": 1.01 });
    const series = idleSeries(times.map(([backend, ms]) => ({ backend, startNs: 0, tookNs: 1e6 * ms })));
    const { backends, sections } = reportOf(
      summarize([{ ...runsOf("a", [9])[0], series, nsPerPacket: 5 }]),
      about,
    );
    expect(backends).toMatchObject([
      { label: "b, c (75%)", median: 1 },
      { label: "a (25%)", median: 80 },
    ]);
    expect(sections.at(-1)!.title).toBe("Path (counted)");
  });

  test.each([
    [1.0001, 0],
    [2, 1],
  ])("requests of 1 ms and %f ms get %i plot of curves and of backends", (other, plots) => {
    const runs = [1, other].map((ms) => ({
      ...runsOf(`${ms}`, [9])[0],
      series: idleSeries([{ backend: "a/t:80", startNs: 0, tookNs: 1e6 * ms }]),
    }));
    const { curvePlots, backends } = reportOf(summarize(runs), about);
    expect([curvePlots.length, backends.length]).toEqual([plots, 2 * plots]);
  });

  test("only the figures that vary get a plot", () => {
    expect(report("a").mainPlots).toEqual([]);
    const setUps = summarize(
      [4, 4.5, 5].flatMap((ms) =>
        runsOf(`${ms}`, [ms], { tailMs: ms, loaded: {}, network: { unequalBackends: true } }),
      ),
    );
    const { mainPlots, sections } = reportOf(setUps, about);
    expect([...mainPlots, ...sections.flatMap(({ plots }) => plots)].map(({ title }) => title)).toEqual([
      "Goodput, most distant backend (Mbit/s)",
      "Goodput, under load (Mbit/s)",
      "Request latency, p99, idle (ms)",
      "Request latency, p95 (ms)",
    ]);
  });

  test("CSV has a row for each run", () => {
    const [header, ...rows] = benchCsv(runsOf("a", [8, 9]))
      .trimEnd()
      .split("\n")
      .map((line) => line.split(","));
    const columns = ["mode", "seed", GOODPUT, "network.backends"].map((name) => header.indexOf(name));
    expect(rows.map((row) => columns.map((i) => row[i]).join())).toEqual([
      "a,1,8000000,b/host:80=1000",
      "a,2,9000000,b/host:80=1000",
    ]);
  });
});

test("a name with several addresses stays a name, and a given cost marks only the times", () => {
  const [a, b] = ["a", "b"].map((mode, i) =>
    runsOf(mode, [9]).map((run) => ({
      ...run,
      to: "web:80",
      address: `10.0.0.${i}:80`,
      conditions: { ...run.conditions, encryptionNs: 1000 },
    })),
  );
  expect(textOf(a, b)).toMatch(/^a\/host -> web:80\n/);
  expect(textOf(a)).toMatch(/ 9 Mbit\/s\n.* 4 ms\*\n.*\* IPsec takes 1 µs/s);
});

test.each([
  [[], "\nTitle\n"],
  [[{ label: "n", cells: [{ value: "1" }, { value: "2" }] }], "\nTitle\nmode a b\nn 1 2\n"],
])("a section with the rows %j lists none as equal", (rows, text) => {
  const table = tableOf(summarize([...runsOf("a", [9]), ...runsOf("b", [9])]));
  expect(sectionText(table, { kind: "Path", title: "Title", rows, remarks: [] }).replace(/ +/g, " ")).toBe(
    text,
  );
});
