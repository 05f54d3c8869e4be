/** The image of a load: the failed requests of each run, and the timeline of the worst one. */

import * as Plot from "@observablehq/plot";
import type { PageVerdict } from "../../../report/model.ts";
import { endsTooSoon } from "../../load/chance.ts";
import {
  type LoadReport,
  type LoadRun,
  longestOutageText,
  runName,
  worstFirst,
} from "../../load/comparison.ts";
import { figuresOf, markersOf, panelsOf, REQUESTS, timeAxis } from "../../load/page/plots.ts";
import { ratePanels } from "../../load/page/rate-plots.ts";
import { type Legend, waterfallsOf } from "../../load/page/waterfall.ts";
import {
  callTexts,
  eventText,
  failedCallText,
  failuresText,
  historyOf,
  latencyText,
  outageTitle,
  outlookTexts,
  returnText,
  secondsText,
  timeOf,
} from "../../load/wording.ts";
import { namedRows } from "./rows.ts";
import { BOLD, SHEET_WIDTH, Sheet, SOFT, type TextStyle, textWidth } from "./sheet.ts";

/** The most runs, backends or events that a list shows. */
const MAX_LISTED = 24;
/** The most set-ups whose requests it draws. */
const MAX_WATERFALLS = 4;
const BAD: TextStyle = { fill: "var(--bad)" };
/** A single failed request is visible with this fraction of a row's height. */
const MIN_HEIGHT = 0.2;

const moreText = ({ length }: readonly unknown[], shown = MAX_LISTED): string =>
  length > shown ? `and ${length - shown} more; the HTML report has all` : "";

const resultText = (run: LoadRun): string =>
  `${run.failed} failed, outage: ${longestOutageText(run)}, p50: ${latencyText(run, "p50")}, p99: ${latencyText(run, "p99")}${run.recovery ? `, back: ${returnText(run.recovery)}` : ""}`;

function runsChart(runs: readonly LoadRun[]): Plot.PlotOptions {
  const rows = runs.map((run) => ({ run, name: runName(run), endMs: run.timeline.at(-1)!.endMs }));
  const { placed, frame, names } = namedRows(rows, SHEET_WIDTH);
  const failures = placed.flatMap(({ run, y1, y2 }) =>
    run.timeline
      .filter(({ failed }) => failed > 0)
      .map((one) => ({ ...one, y1: y2 - Math.max(MIN_HEIGHT, one.failed / one.sent) * (y2 - y1), y2 })),
  );
  const [[, lost], [, good]] = REQUESTS;
  const band = { x2: "endMs", y1: "y1", y2: "y2", shapeRendering: "crispEdges" };
  const text = ({ run }: { run: LoadRun }): string => resultText(run);
  return {
    ...frame,
    marginRight: Math.max(...rows.map((row) => textWidth(text(row)))) + 12,
    x: { ...timeAxis(Math.max(...rows.map(({ endMs }) => endMs))), ticks: 6 },
    marks: [
      Plot.rect(placed, { ...band, x1: 0, fill: good }),
      Plot.rect(failures, { ...band, x1: "startMs", fill: lost }),
      Plot.text(placed, { y: "y", text, frameAnchor: "right", textAnchor: "start", dx: 8 }),
      names,
    ],
  };
}

function addHistory(sheet: Sheet, run: LoadRun): void {
  const markers = markersOf(run, SHEET_WIDTH);
  const history = historyOf(run);
  // A marker's further reactions go first, so that the commands and the outages stay.
  const main = history.filter(
    (entry) => !("atMs" in entry) || entry.kind === "command" || markers.some(([first]) => first === entry),
  );
  const listed = (history.length > MAX_LISTED ? main : history).slice(0, MAX_LISTED);
  for (const entry of listed) {
    const time = secondsText(timeOf(entry));
    if ("atMs" in entry)
      sheet.text(`(${markers.findIndex((group) => group.includes(entry)) + 1}) ${time}: ${eventText(entry)}`);
    else {
      const causes = entry.causes.map(({ message }) => ` Seen: ${message}.`).join("");
      sheet.text(
        `${outageTitle(entry, endsTooSoon(run))} (shaded), from ${time}: ${failuresText(entry)}. ${failedCallText(entry)}${causes}`,
        BAD,
      );
    }
  }
  sheet.text(moreText(history, listed.length), SOFT);
}

function addPanel(sheet: Sheet, title: string, legend: Legend, chart: Plot.PlotOptions): void {
  sheet.gap();
  sheet.text(title, BOLD);
  sheet.legend(legend.slice(0, MAX_LISTED));
  sheet.text(moreText(legend), SOFT);
  sheet.charts([chart]);
}

function addRun(sheet: Sheet, run: LoadRun): void {
  const figures = figuresOf(run).map(([name, value]) => `${name}: ${value}`);
  sheet.text(`${figures.join("; ")}.`);
  for (const text of run.violations) sheet.text(`Failed: ${text}.`, BAD);
  for (const text of run.recovery?.remains ?? []) sheet.text(`Not back: ${text}.`, BAD);
  for (const text of [...callTexts(run), ...outlookTexts(run)]) sheet.text(text);
  for (const [title, legend, chart] of panelsOf(run)) addPanel(sheet, title, legend, chart(run, SHEET_WIDTH));
  sheet.gap();
  addHistory(sheet, run);
}

export function loadImage(report: LoadReport, verdict: PageVerdict): string {
  const { file, heading, conditions, parameters, runs, conclusions, assumptions } = report;
  const ranked = worstFirst(runs);
  const sheet = new Sheet(`Load on ${file}`, verdict);
  sheet.text(heading, SOFT);
  sheet.gap();
  for (const text of conclusions.slice(0, MAX_LISTED)) sheet.text(text);
  sheet.text(moreText(conclusions), SOFT);
  for (const [title, legend, chart] of ratePanels(runs)) addPanel(sheet, title, legend, chart(SHEET_WIDTH));
  if (runs.length > 1) {
    sheet.gap();
    sheet.text("Requests of each run over time, worst first", BOLD);
    sheet.legend(REQUESTS);
    sheet.charts([runsChart(ranked.slice(0, MAX_LISTED))]);
    sheet.text(moreText(ranked), SOFT);
    sheet.gap();
  }
  const name = runName(ranked[0]);
  sheet.text(runs.length > 1 ? `The worst run: ${name}` : name, { ...BOLD, "font-size": 15 });
  addRun(sheet, ranked[0]);
  for (const run of ranked.slice(1, MAX_WATERFALLS).filter(({ failure }) => failure === null))
    for (const [title, legend, chart] of waterfallsOf(run))
      addPanel(sheet, `${title}: ${runName(run)}`, legend, chart(run, SHEET_WIDTH));
  sheet.gap();
  for (const text of [...assumptions, parameters, conditions]) sheet.text(text, SOFT);
  return sheet.toString();
}
