/** Prints the results of `meshwire load`: the history of a single run, or a table of several. */

import { goDuration } from "../../engine/sim/time-units.ts";
import type { Cause } from "../../inspect/types.ts";
import { endsTooSoon } from "../../questions/load/chance.ts";
import {
  FULL_TABLES,
  hasTable,
  inTableOrder,
  type LoadReport,
  type LoadRun,
  longestOutageText,
  runName,
  showsP95,
  staysDown,
  worstFirst,
} from "../../questions/load/comparison.ts";
import type { LoadPlan } from "../../questions/load/plan.ts";
import {
  eventText,
  failedCallText,
  failedText,
  failuresText,
  historyOf,
  latencyText,
  NO_CAUSE,
  outageTitle,
  percentText,
  returnText,
} from "../../questions/load/wording.ts";
import { aligned } from "../../util/aligned.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { placeText } from "../../util/place-text.ts";
import { plural } from "../../util/plural.ts";
import { exceedsTolerance } from "../../util/tolerance.ts";
import { COLUMNS, wrap } from "../../util/wrap.ts";
import type { Output } from "../output.ts";
import { callLines } from "./call-text.ts";
import { outlookParagraphs, runsText } from "./outlook-text.ts";
import { siteObstacle } from "./site-text.ts";
import { mainCounts } from "./tally.ts";
import type { LoadEvent } from "./types.ts";

const MAX_LISTED = 20;
const MAX_REACTIONS = 40;
/** Without `-v`, longer output of a command loses its middle. */
const MAX_PRINTED = 24;
const INDENT = " ".repeat(11);

export function headingOf(
  url: string,
  { rate, durationNs, timeoutNs, machine, netns, keepAlive, connections, host, protocol }: LoadPlan,
  rates: readonly number[] = [rate],
): string {
  const target = host === undefined ? url : `${url} (${host})`;
  const from = placeText({ machine, netns });
  const [start, flows] =
    protocol === "udp"
      ? ["Datagrams to", keepAlive ? ", old flows" : ", old and new flows"]
      : ["GET", connections ? `, ${plural(connections, "connection")}` : keepAlive ? ", keep-alive" : ""];
  return `${start} ${target} from ${from}, ${rates.join("/s, ")}/s for ${goDuration(durationNs)}, timeout ${goDuration(timeoutNs)}${flows}`;
}

const plain = (text: string): string => text.replace(/\p{Cc}+/gu, " ");

const moreLines = (hidden: number): string[] =>
  hidden > 0 ? [`  and ${hidden} more; --json lists them`] : [];

const causeLine = ({ message }: Cause): string => `Seen: ${message}.`;

const timeText = (ms: number): string => `${(ms / 1000).toFixed(1)} s  `.padStart(INDENT.length);

/** What a command has printed keeps its own columns, so it is not wrapped. */
function eventLines(event: LoadEvent, isFull: boolean): string[] {
  const printed = event.output?.replace(/\n+$/, "").split("\n") ?? [];
  const hidden = isFull ? 0 : printed.length - MAX_PRINTED;
  if (hidden > 1) printed.splice(MAX_PRINTED / 2, hidden, `[${hidden} more lines; -v prints them]`);
  return [
    wrap(timeText(event.atMs) + plain(eventText(event)), INDENT),
    ...printed.map((line) => `${INDENT}  ${line.replace(/[^\P{Cc}\t]+/gu, " ")}`.trimEnd()),
  ];
}

/** A table has no history, so the output of the commands follows it. Runs with the same output share a paragraph. */
function outputParagraphs(runs: readonly LoadRun[], isFull: boolean): string[][] {
  const linesOf = ({ events }: LoadRun): string[] =>
    events.flatMap((event) => (event.output === undefined ? [] : eventLines(event, isFull)));
  return groupBy(runs, (run) => linesOf(run).join("\n"))
    .map((same) => [wrap(`${same.map(runName).join("; ")}:`), ...linesOf(same[0])])
    .filter(({ length }) => length > 1);
}

function historyLines({ events, outages, timeline }: LoadRun, isFull: boolean, output: Output): string[] {
  const isCutShort = endsTooSoon({ outages, timeline });
  const history = historyOf({
    events: events.filter(({ kind }, i) => i < MAX_REACTIONS || kind === "command"),
    outages: outages.slice(0, MAX_LISTED),
  });
  let earlier: readonly Cause[] = [];
  const lines = history.flatMap((entry) => {
    if ("atMs" in entry) return eventLines(entry, isFull);
    const time = timeText(entry.startMs);
    const isRepeated = earlier.length > 0 && `${entry.causes.map(causeLine)}` === `${earlier.map(causeLine)}`;
    const causes = isRepeated
      ? ["Seen: as above."]
      : entry.causes.flatMap((cause) => [
          causeLine(cause),
          ...cause.evidence.slice(1, 3).map((line) => `- ${line}`),
        ]);
    earlier = entry.causes;
    return [
      output.red(wrap(`${time}${outageTitle(entry, isCutShort)}: ${failuresText(entry)}`, `${INDENT}  `)),
      ...[failedCallText(entry), ...(causes.length > 0 ? causes : [`${NO_CAUSE}.`])]
        .filter(Boolean)
        .map((line) => wrap(`${INDENT}  ${line}`, `${INDENT}    `)),
    ];
  });
  return [...lines, ...moreLines(events.length + outages.length - history.length)];
}

/** `headline` may already have the count. */
function runParagraphs(
  run: LoadRun,
  heading: string,
  headline: string,
  isFull: boolean,
  output: Output,
): string[][] {
  const { sent, failed, backends, idleBackends = [] } = run;
  const latency = (["p50", "p95", "p99"] as const).map((key) => `${key} ${latencyText(run, key)}`);
  const shares = backends
    .slice(0, MAX_LISTED)
    .map(({ at, requests }) => [at, `${requests}`, percentText(requests, sent - failed)]);
  const idle = idleBackends.slice(0, MAX_LISTED).map((at) => [at, "0", "0%"]);
  return [
    [
      wrap(heading),
      ...(headline.endsWith(failedText(run)) ? [] : [wrap(`${failedText(run)}.`)]),
      ...(failed < sent ? [`Successful requests: ${latency.join(", ")}.`] : []),
    ],
    callLines([run], isFull),
    historyLines(run, isFull, output),
    shares.length === 0
      ? []
      : [
          ...aligned([["BACKEND", "REQUESTS", "SHARE"], ...shares, ...idle]),
          ...moreLines(backends.length + idleBackends.length - shares.length - idle.length),
        ],
  ];
}

/** If something remains after a failure, the cause of the outage itself no longer matters. */
export function causeCell({ outages, recovery }: LoadRun, hasPlace = true): string {
  const textOf = ({ code, machine }: Pick<Cause, "code" | "machine">): string => {
    // Each namespace has its own tables, with their own timeouts.
    const table = outages
      .flatMap(({ causes }) => causes)
      .find((one) => FULL_TABLES.includes(code) && one.code === code && one.machine === machine);
    return hasPlace ? `${code} at ${placeText({ machine, netns: table?.netns ?? "host" })}` : code;
  };
  if (recovery?.remains.length) return recovery.cause === null ? "see below" : textOf(recovery.cause);
  const [main] = mainCounts(outages);
  if (main !== undefined) return textOf(main);
  const kinds = outages.flatMap((one) => Object.entries(one.kinds));
  return kinds.sort((a, b) => b[1]! - a[1]!)[0]?.[0] ?? "";
}

function flowsCell({ outages }: LoadRun): string {
  const kinds = distinct(outages.flatMap(({ flows = {} }) => Object.keys(flows)));
  return kinds.length > 1 ? "both" : (kinds[0] ?? "");
}

/** Returns the cells of the table of several runs, with its headings. Each group of runs has the figures of its first. */
export function tableCells(groups: readonly (readonly LoadRun[])[]): string[][] {
  const runs = groups.flat();
  const hasFlows = runs.some((run) => flowsCell(run) !== "");
  const hasReturns = runs.some(({ recovery }) => recovery);
  const ranks = (["p50", "p95", "p99"] as const).filter((key) => key !== "p95" || showsP95(runs));
  return [
    [
      runs.every(({ failure }) => failure === null) ? "SET-UP" : "FAILURE",
      "FAILED",
      ...(hasFlows ? ["FLOWS"] : []),
      "OUTAGE",
      ...(hasReturns ? ["BACK"] : ranks.map((key) => key.toUpperCase())),
      "CAUSE",
    ],
    ...groups.map(([run, ...others]) => [
      runsText([run, ...others]),
      `${run.failed}`,
      ...(hasFlows ? [flowsCell(run)] : []),
      longestOutageText(run),
      ...(hasReturns
        ? [run.recovery ? returnText(run.recovery) : "-"]
        : ranks.map((key) => latencyText(run, key))),
      others.every((one) => causeCell(one) === causeCell(run)) ? causeCell(run) : causeCell(run, false),
    ]),
  ];
}

/** Equal rows differ only in the place of their cause, and in a latency by less than a tenth. */
function equalRows(runs: readonly LoadRun[]): LoadRun[][] {
  const keyOf = (run: LoadRun): string =>
    `${[run.setUp, run.failed, flowsCell(run), longestOutageText(run), run.recovery && returnText(run.recovery), causeCell(run, false)]}`;
  const isEqual = (a: LoadRun, b: LoadRun): boolean =>
    keyOf(a) === keyOf(b) &&
    (a.recovery !== undefined ||
      (["p50", "p99"] as const).every((key) => !exceedsTolerance(a.requestMs[key], b.requestMs[key], 10)));
  const groups: LoadRun[][] = [];
  for (const run of runs) groups.find(([first]) => isEqual(first, run))?.push(run) ?? groups.push([run]);
  return groups;
}

function tableLines(groups: readonly (readonly LoadRun[])[], output: Output): string[] {
  const cells = tableCells(groups);
  const runs = groups.map(([first]) => first);
  const names = cells.map(([name]) => name);
  const figures = aligned(cells.map((row) => row.slice(1)));
  const widthOf = (texts: readonly string[]): number => Math.max(...texts.map(({ length }) => length));
  const width = Math.max(0, Math.min(widthOf(names), COLUMNS - 2 - widthOf(figures)));
  return names.map((name, i) => {
    // The figures follow the last line of a name, if they fit there.
    const label = wrap(name).replace(/.*$/, (last) =>
      last.length > width ? `${last}\n${" ".repeat(width)}` : last.padEnd(width),
    );
    const line = `${label}  ${figures[i]}`;
    return i > 0 && (staysDown(runs[i - 1]) || runs[i - 1].recovery?.state === "lost")
      ? output.red(line)
      : line;
  });
}

function outlookLines(runs: readonly LoadRun[], stated: readonly string[]): string[] {
  const paragraphs = outlookParagraphs(runs, stated);
  return [...paragraphs.slice(0, MAX_LISTED), ...moreLines(paragraphs.length - MAX_LISTED)];
}

const DEFINITIONS = [
  "A request fails without a response of status 2xx, or a UDP reply, within its timeout. Its time includes the work of the server, which `bench` omits.",
  "An outage is a series of failed requests less than 5 s apart. It is partial if a tenth of its requests succeed.",
];
const BACK =
  "BACK is the time from the end of the failure until no request fails, and as many backends answer as without it.";

export function definitionsOf(runs: readonly LoadRun[]): string[] {
  const [request, outage] = DEFINITIONS;
  if (!hasTable(runs)) return DEFINITIONS;
  return [
    request,
    `${outage} OUTAGE is the longest.`,
    ...(runs.some(({ recovery }) => recovery) ? [BACK] : []),
  ];
}

export function printVerdict({ verdict, headline, reasons }: LoadReport["verdict"], output: Output): void {
  const lines = [
    wrap(plain(headline)),
    ...reasons.slice(0, MAX_LISTED).map((text) => wrap(`  ${plain(text)}`, "    ")),
    ...moreLines(reasons.length - MAX_LISTED),
  ].join("\n");
  const paint = verdict === "false" ? output.red : headline.startsWith("works") ? output.green : String;
  output.out(`${paint(lines)}\n`);
}

/** Prints what follows the verdict. The findings about several runs precede their table. */
export function printReport(report: LoadReport, output: Output, isFull = false): void {
  const { verdict, heading, conditions, parameters, runs, conclusions, assumptions } = report;
  const ordered = inTableOrder(runs);
  const isBrief = !isFull && runs.some(({ lostServices }) => lostServices);
  const outlook = outlookLines(
    worstFirst(runs).map((run) =>
      run.recovery?.remains.length
        ? { ...run, obstacles: [], clusterFaults: [] }
        : runs.length > 1 && run.oldFlowCause
          ? { ...run, obstacles: [`${run.obstacles[0]}. ${run.oldFlowCause.message}`] }
          : run,
    ),
    isBrief ? runs.flatMap((run) => siteObstacle(run) ?? []) : [],
  );
  const findings = [conclusions.map((text) => wrap(text)), outlook];
  const isHistory = !hasTable(runs);
  const paragraphs = [
    ...(isHistory
      ? runParagraphs(runs[0], heading, verdict.headline, isFull, output).toSpliced(3, 0, ...findings)
      : [
          ...findings,
          [wrap(heading)],
          tableLines(isBrief ? equalRows(ordered) : ordered.map((run) => [run]), output),
          callLines(ordered, isFull),
          ...outputParagraphs(runs, isFull),
        ]),
    [...[...assumptions, parameters].filter(Boolean).map((text) => wrap(text)), conditions],
  ];
  for (const lines of paragraphs) if (lines.length > 0) output.out(`\n${lines.join("\n")}\n`);
}

/** Prints each thing that does not return, with the events of its first run. `nextCommand` goes on from those. */
export function printLosses(
  runs: readonly LoadRun[],
  nextCommand: (run: LoadRun) => string,
  output: Output,
): void {
  const lost = worstFirst(runs).filter(({ recovery }) => recovery?.state === "lost");
  const groups = groupBy(lost, ({ recovery }) => recovery!.remains[0]);
  for (const group of groups.slice(0, MAX_LISTED)) {
    const { remains, lines } = group[0].recovery!;
    const paragraph = [
      output.red(wrap(plain(`Not back (${group.map(runName).join("; ")}): ${remains[0]}.`))),
      ...(lines.length === 0
        ? []
        : [
            "To examine it, add these lines to the lab file:",
            ...lines.map((line) => `  ${plain(line)}`),
            "Then run:",
            nextCommand(group[0]),
          ]),
    ];
    output.out(`\n${paragraph.join("\n")}\n`);
  }
  for (const line of moreLines(groups.length - MAX_LISTED)) output.out(`${line}\n`);
}
