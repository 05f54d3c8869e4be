/** `meshwire bench --packet-rate`: times the emulator for each set-up, and measures nothing else. */

import { formatDoubts, judge, VERDICT_STATUS } from "../../../lab/verdict.ts";
import { dropCountJson } from "../../../questions/bench/delivery.ts";
import { valueAt } from "../../../questions/bench/figures.ts";
import { UNDER_LOAD_OPTIONS } from "../../../questions/bench/load-plan.ts";
import { remarksText, tablesText } from "../../../questions/bench/overview/text.ts";
import type { Overview } from "../../../questions/bench/page/data.ts";
import { bySetUp, withoutSeed } from "../../../questions/bench/summary.ts";
import { printNote } from "../../../questions/output.ts";
import { commonKeys } from "../../../questions/question.ts";
import { scopedTexts, withScope } from "../../../questions/set-ups.ts";
import { csvText } from "../../../questions/sweep/csv.ts";
import { wrap } from "../../../util/wrap.ts";
import { withoutRepeatedNotes } from "../../ask/ask.ts";
import { tryOutput } from "../../io/failed-outputs.ts";
import { prepareOutputFile, writeFile } from "../../io/files.ts";
import { checkReportName, isImage } from "../../io/image.ts";
import { JsonFile } from "../../io/json-file.ts";
import type { Terminal } from "../../io/terminal.ts";
import { jobProgress } from "../../launch/thread-pool.ts";
import type { TypedLine } from "../../typed-line.ts";
import { type BenchFlags, printCauses } from "../bench.ts";
import { BENCH_FORMATS, commandText, printNoReport, reportNotes, writeReport } from "../files.ts";
import { type SetUp, setUpsOf, sharedLines } from "../set-up.ts";
import { ROUND_NS } from "../timed.ts";
import { brokenTexts, printVerdict, verdictLines } from "../verdict.ts";
import { measureSetUp, type RateResult } from "./measure.ts";
import { rateOverview, ratePlots, trafficLines } from "./table.ts";

const RATE_KEYS = ["packetsPerSecond", "nsPerPacket", "spread.minNs", "spread.maxNs", "noisy"];
/** The JSON paths that follow the parameters in a CSV file. */
const CSV_KEYS = [
  "seed",
  ...RATE_KEYS,
  ...RATE_KEYS.map((key) => `uncached.${key}`),
  ...[
    "flowCache.hitRate",
    "sockets",
    "flows",
    "flowsWanted",
    "bytes",
    "sent",
    "arrived",
    "resent",
    "omitsCipher",
    "newConnections.perSecond",
    "newConnections.uncached.perSecond",
  ],
];

function runObject({
  parameters,
  seed,
  from,
  to,
  address,
  causes,
  omitsCipher,
  figures,
}: RateResult): object {
  const run = { parameters, seed, from, to, address, causes };
  if (figures === null) return run;
  const [losses, refusals] = [figures.losses, figures.refusals].map((drops) => drops.map(dropCountJson));
  return { ...run, ...figures, losses, refusals, sockets: figures.receivers.length, omitsCipher };
}

function csvOf(results: readonly RateResult[]): string {
  const names = Object.keys(withoutSeed(results[0].parameters));
  const rows = results.map((one) => [
    ...names.map((name) => one.parameters[name]),
    ...CSV_KEYS.map((key) => valueAt(runObject(one), key) as number | boolean | undefined),
    one.causes[0]?.message ?? (one.figures === null ? one.doubts.at(-1)?.what : undefined),
  ]);
  // No parameter has a dot in its name, or is called `message`.
  const keys = CSV_KEYS.map((key) => (names.includes(key) ? `measured.${key}` : key));
  return csvText([[...names, ...keys, "message"], ...rows]);
}

/** Returns a note for each option that cannot affect the rates. */
function unusedOptions(flags: BenchFlags, hasRepeats: boolean): string[] {
  return [
    ...Object.keys(UNDER_LOAD_OPTIONS).flatMap((key) =>
      key in flags ? `--packet-rate ignores --${key}; --flows and --bytes set its traffic` : [],
    ),
    ...(flags.from?.includes(",") ? ["--packet-rate uses only the first client"] : []),
    ...(hasRepeats ? ["--packet-rate uses only the first seed"] : []),
  ];
}

/** The set-ups run in turn on this thread, because `cpuNs` counts the whole process. */
function measureAll(setUps: readonly SetUp[], flags: BenchFlags, terminal: Terminal): RateResult[] {
  const options = {
    flows: flags.flows,
    bytes: flags.bytes ?? null,
    captures: flags.captureCost,
    roundNs: ROUND_NS,
    settles: true,
  };
  let isWarm = false;
  return setUps.map((setUp, i) => {
    const own = { err: terminal.err, progress: jobProgress(terminal, i, setUps.length) };
    const result = measureSetUp(setUp, options, own);
    if (isWarm || result.figures === null) return result;
    // V8 compiles the engine during the first measurement, which would make the first row the slowest.
    isWarm = true;
    return measureSetUp(setUp, options, { ...own, err() {} });
  });
}

/** Returns the exit status, which is 1 if a path is broken. */
export function benchPacketRate(file: string, flags: BenchFlags, plain: Terminal, line?: TypedLine): number {
  checkReportName(flags.report, BENCH_FORMATS);
  const all = setUpsOf(file, flags);
  const setUps = bySetUp(all).map(([first]) => first);
  const json = new JsonFile(flags.json, plain, true);
  const terminal = withoutRepeatedNotes(json.terminal);
  const { report, csv } = flags;
  for (const path of [report, csv]) if (path !== undefined) prepareOutputFile(path);
  const unused = unusedOptions(flags, setUps.length < all.length);
  for (const note of unused) printNote(note, terminal);
  const results = measureAll(setUps, flags, terminal);
  const overviewOf = (advises: boolean): Overview =>
    rateOverview(results, flags.captureCost, sharedLines(all, advises), advises);
  const overview = overviewOf(flags.verbose === true);
  const heading = trafficLines(results, flags.flows);
  const hasRates = results.some(({ figures }) => figures !== null);
  // As for the other figures, what is not modelled stays a note while the path works.
  const doubts = results.flatMap((one) =>
    one.doubts.filter(({ kind }) => one.figures === null || one.causes.length > 0 || kind === "failed"),
  );
  const judgement = judge(
    results.some(({ verdict }) => verdict === "false"),
    doubts,
  );
  const broken = scopedTexts(results, (one) => brokenTexts(one)).map(withScope);
  const verdict = verdictLines(judgement, results, setUps, broken);
  printVerdict(verdict, terminal);
  if (hasRates)
    terminal.out(`\n${tablesText(overview)}${remarksText(overview)}${wrap(heading.join("; "))}\n`);
  printCauses(results, setUps, terminal);
  const common = commonKeys(judgement, [...new Set([...results.flatMap(({ notes }) => notes), ...unused])]);
  for (const note of common.notes) printNote(note, terminal);
  terminal.err(formatDoubts(judgement.doubts));
  const runs = results.map(runObject);
  json.write(() => ({ ...common, ...(runs.length === 1 ? runs[0] : { runs }) }));
  if (csv !== undefined) tryOutput(() => writeFile(csv, csvOf(results)));
  if (report !== undefined && !hasRates) printNoReport(report, terminal);
  else if (report !== undefined) {
    const notes = reportNotes({ common, results });
    const data = {
      file,
      command: commandText(file, line),
      verdict,
      overview: overviewOf(!isImage(report)),
      heading,
      notes,
      mainPlots: ratePlots(results, isImage(report)),
    };
    writeReport(
      report,
      { ...data, legend: [], curvePlots: [], backends: [], columns: [], sections: [] },
      terminal,
    );
  }
  return VERDICT_STATUS[judgement.verdict];
}
