/** Puts the runs of a load into one report, and writes it as CSV, Markdown, a page or an image. */

import { MS } from "../../engine/sim/sim.ts";
import { runsCsv } from "../../questions/bench/csv.ts";
import { conditionClauses, conditionsParagraph } from "../../questions/conditions/text.ts";
import { assumptionsOf, coverageText } from "../../questions/load/assumptions-text.ts";
import { endsTooSoon } from "../../questions/load/chance.ts";
import {
  conclusionsOf,
  earlyStopTexts,
  hasTable,
  inTableOrder,
  type LoadPage,
  type LoadReport,
  type LoadRun,
  longestMs,
  ratesOf,
  runName,
} from "../../questions/load/comparison.ts";
import { outlookParagraphs } from "../../questions/load/outlook-text.ts";
import { hasAssertion, requestsIn, serverText } from "../../questions/load/plan.ts";
import { rateConclusions } from "../../questions/load/rates.ts";
import { seedRanges, seedsText } from "../../questions/load/seeds-text.ts";
import { siteConclusions } from "../../questions/load/site-text.ts";
import { causeCell, definitionsOf, headingOf, tableCells } from "../../questions/load/text.ts";
import { failuresText, outageTitle, secondsText } from "../../questions/load/wording.ts";
import type { CommonKeys } from "../../questions/question.ts";
import { sharedText } from "../../questions/set-ups.ts";
import type { PageVerdict } from "../../report/model.ts";
import { pageVerdict } from "../../report/page-verdict.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { escaped, list, markdownReport, tableLine } from "../../util/markdown.ts";
import { tryOutput } from "../io/failed-outputs.ts";
import { writeFile } from "../io/files.ts";
import { htmlPage } from "../io/html-page.ts";
import { images, isImage, isMarkdown, reportLine } from "../io/image.ts";
import type { Terminal } from "../io/terminal.ts";
import { type LoadJob, prepare } from "./job.ts";

const CSV_PATHS = [
  ...["rate", "failure", "verdict", "sent", "failed", "requestMs.p50", "requestMs.p95", "requestMs.p99"],
  ...["longestOutageMs", "recovered", "cause", "recovery.state", "recovery.afterMs", "connections"],
  ...["conditions.profile", "conditions.linux"],
];

/** A failure leaves some links unused, and only some restart a daemon. Both are conditions of the whole set-up. */
const withSharedConditions = (runs: readonly LoadRun[]): LoadRun[] =>
  groupBy(runs, ({ setUp }) => setUp).flatMap((own) => {
    const longestFirst = own.map(({ conditions }) => conditions.links).sort((a, b) => b.length - a.length);
    const links = distinct(longestFirst.flat(), (link) => JSON.stringify(link));
    const assumedStart = own.find(({ conditions }) => conditions.assumedStart)?.conditions.assumedStart;
    return own.map((run) => ({ ...run, conditions: { ...run.conditions, links, assumedStart } }));
  });

/** Leaves out what the lab file states itself: its links, and its tasks if all of them run. */
function withBriefConditions(run: LoadRun): LoadRun {
  const { tasks } = run.conditions;
  const isWhole = tasks?.running === tasks?.wanted;
  return { ...run, conditions: { ...run.conditions, links: [], tasks: isWhole ? null : tasks } };
}

/** What a report says beside the figures of its runs. */
export interface Answer {
  readonly job: LoadJob;
  readonly runs: readonly LoadRun[];
  readonly verdict: LoadReport["verdict"];
  /** The machines of each site, as sentences. */
  readonly sites: readonly string[];
}

export function reportOf({ job, runs, verdict, sites }: Answer, isFull: boolean): LoadReport {
  const { loaded, plan } = prepare(job);
  const shared = withSharedConditions(runs);
  return {
    file: job.paths.join(", "),
    verdict,
    heading: `${headingOf(job.url ?? serverText(plan), plan, ratesOf(runs))}, ${seedsText(runs)}`,
    conditions: conditionsParagraph(conditionClauses(isFull ? shared : shared.map(withBriefConditions))),
    parameters: sharedText(runs, loaded.declarations, isFull),
    runs,
    conclusions: [
      ...siteConclusions(runs),
      ...earlyStopTexts(runs, (rate) => requestsIn(plan.durationNs, rate)),
      ...rateConclusions(runs, hasAssertion(plan) || job.flags.for !== undefined),
      ...conclusionsOf(runs, plan.timeoutNs / MS),
      ...seedRanges(runs),
    ],
    assumptions: [
      ...sites,
      ...assumptionsOf(runs),
      ...(verdict.verdict === "true" && hasAssertion(plan) ? [coverageText(runs)] : []),
      ...(isFull ? definitionsOf(runs) : []),
    ],
  };
}

/** A run without a successful request has no latency. */
export const loadCsv = (runs: readonly LoadRun[]): string =>
  runsCsv(
    runs.map((run) => ({
      ...run,
      requestMs: run.failed === run.sent ? null : run.requestMs,
      longestOutageMs: longestMs(run),
      recovered: run.outages.every(({ recovered }) => recovered),
      cause: causeCell(run),
    })),
    CSV_PATHS,
  );

const outageTexts = (run: LoadRun): string[] =>
  run.outages.map((outage) =>
    [
      `${outageTitle(outage, endsTooSoon(run))}, from ${secondsText(outage.startMs)}: ${failuresText(outage)}.`,
      ...outage.causes.map(({ message }) => `Seen: ${message}.`),
    ].join(" "),
  );

function loadMarkdown(report: LoadReport, verdict: PageVerdict, command: string): string {
  const { file, heading, conditions, parameters, runs, conclusions, assumptions } = report;
  const [titles, ...rows] = tableCells(inTableOrder(runs).map((run) => [run])).map((cells) =>
    cells.slice(hasTable(runs) ? 0 : 1).map(escaped),
  );
  const losses = runs.flatMap((run) =>
    run.recovery?.state === "lost" ? `Not back (${runName(run)}): ${run.recovery.remains[0]}.` : [],
  );
  return markdownReport({ title: `Load on ${file}`, verdict, command }, [
    list([...conclusions, ...losses]),
    [escaped(heading)],
    [titles, titles.map(() => "---"), ...rows].map(tableLine),
    list([...(hasTable(runs) ? [] : outageTexts(runs[0])), ...outlookParagraphs(runs), ...verdict.remarks]),
    ["Assumptions:"],
    list([...assumptions, parameters, conditions].filter(Boolean)),
  ]);
}

export function writeReport(
  path: string,
  answer: Answer,
  common: CommonKeys,
  command: string,
  terminal: Terminal,
): void {
  const report = reportOf(answer, !isImage(path));
  const verdict = pageVerdict(common, report.verdict.headline, report.verdict.reasons);
  const data = { ...report, causes: report.runs.map((run) => causeCell(run)), verdict } satisfies LoadPage;
  const fallback = "`meshwire load --report FILE.md` writes the same table.";
  const content = isImage(path)
    ? images().loadImage(report, verdict)
    : isMarkdown(path)
      ? loadMarkdown(report, verdict, command)
      : htmlPage({ name: "load", title: `Load on ${data.file}`, data, fallback });
  if (tryOutput(() => writeFile(path, content))) terminal.out(`\n${reportLine(path)}`);
}
