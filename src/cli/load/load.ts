/** `meshwire load`: plans the runs, spreads them over threads, and writes their results. */

import { join } from "node:path";
import { MS } from "../../engine/sim/sim.ts";
import type { LabSpec } from "../../lab/lab.ts";
import { formatDoubts, judge, VERDICT_STATUS } from "../../lab/verdict.ts";
import { setUpText, variedNames } from "../../questions/bench/figures.ts";
import {
  conclusionsOf,
  FAILURE_MS,
  type LoadReport,
  type LoadRun,
  runName,
} from "../../questions/load/comparison.ts";
import { singleFailures, startNsOf } from "../../questions/load/plan.ts";
import { seedRanges, seedsText } from "../../questions/load/seeds-text.ts";
import { parseSite, type Site, siteFailures, sitesBySegment } from "../../questions/load/sites.ts";
import { RECOVERY_NS } from "../../questions/load/tally.ts";
import { headingOf, printReport, printSuccess, printViolations } from "../../questions/load/text.ts";
import { comparedRuns } from "../../questions/sweep/plan.ts";
import { quotedWord } from "../../userland/shell/runtime/tracing.ts";
import { badArgument } from "../../util/arguments.ts";
import { EndpointError } from "../../util/errors.ts";
import { assertWritableDirectory, prepareOutputFile, writeFile } from "../io/files.ts";
import { htmlPage } from "../io/html-page.ts";
import { readInputs } from "../io/lab-or-dumps.ts";
import type { Terminal } from "../io/terminal.ts";
import { throwIfInterrupted } from "../launch/lab-thread.ts";
import { runJobs } from "../launch/thread-pool.ts";
import { printNote, readWithSender, splitRequest } from "../setup.ts";
import { type JobOutput, LOAD_RUN, type LoadFlags, type LoadJob, prepare } from "./job.ts";

const FORMAT_VERSION = 1;
const COINCIDENCE_MS = 5;
export const MAX_LOAD_RUNS = 1000;

function sitesOf(spec: LabSpec, client: string, { site, sites }: LoadFlags): Site[] {
  if (site === undefined) return sites ? sitesBySegment(spec, client) : [];
  const named = site.map((text) => parseSite(spec, text));
  if (new Set(named.map(({ name }) => name)).size < named.length)
    throw badArgument("--site", "two sites have the same name; list all machines of a site in one option");
  return named;
}

/** Lists the machines of the sites, which the user has to check if they were inferred. */
function siteLines(spec: LabSpec, client: string, flags: LoadFlags): string[] {
  return sitesOf(spec, client, flags).map(
    ({ name, machines }) => `Site ${name}: ${machines.map((one) => one.name).join(", ")}.`,
  );
}

function withFailures(job: LoadJob): LoadJob[] {
  const { loaded, plan } = prepare(job);
  if (!job.flags.eachFailure) return [job];
  if (startNsOf(plan.requests - 1, plan.rate) < FAILURE_MS * MS + RECOVERY_NS)
    throw badArgument(
      "--each-failure",
      "a failure starts at 10s and a recovery takes 5s; use a longer --duration",
    );
  const failures = [
    ...singleFailures(loaded.spec, plan),
    ...sitesOf(loaded.spec, plan.machine, job.flags).flatMap((site) =>
      siteFailures(loaded.spec, site, plan.machine),
    ),
  ];
  if (failures.length === 0) throw badArgument("--each-failure", "the lab has no machine except the client");
  return failures.map(({ name, commands }) => ({ ...job, failure: name, commands }));
}

function jobsOf(paths: readonly string[], url: string, flags: LoadFlags): LoadJob[] {
  const inputs = readInputs(paths);
  const { loaded } = readWithSender("load", paths, { from: flags.from, seed: flags.seed }, inputs);
  const setUps = comparedRuns(loaded.declarations, loaded.spec.seed, flags.set ?? {});
  const names = variedNames(setUps);
  const jobs = setUps.flatMap((one) =>
    withFailures({
      ...one,
      paths,
      inputs,
      url,
      flags,
      setUp: setUpText(one.parameters, names),
      failure: null,
    }),
  );
  if (jobs.length > MAX_LOAD_RUNS)
    throw badArgument(
      "load",
      `${jobs.length} runs exceed the limit of ${MAX_LOAD_RUNS}; use fewer values, or choose failures with --at`,
    );
  const { captures } = flags;
  if (captures === undefined) return jobs;
  assertWritableDirectory(captures);
  return jobs.map((job, i) => {
    const name = jobs.length === 1 ? "load" : `${i + 1}-${runName(job).replace(/\W+/g, "-").slice(0, 100)}`;
    return { ...job, captureDirectory: join(captures, name) };
  });
}

/** Timers and requests both fall on round times, so a race that is rare in reality can occur with every seed. */
const hasCoincidence = ({ outages, events }: LoadRun): boolean =>
  outages.some(
    ({ failed, kinds, startMs }) =>
      failed === 1 &&
      (kinds.closed ?? kinds.reset) === 1 &&
      events.some(
        ({ kind, atMs }) => kind === "container-exited" && Math.abs(atMs - startMs) <= COINCIDENCE_MS,
      ),
  );

function notesOf(outputs: readonly JobOutput[], { keepAlive, at = [], eachFailure }: LoadFlags): Set<string> {
  const notes = new Set(outputs.flatMap((output) => output.notes));
  if (keepAlive && outputs.every(({ run }) => run.connections === run.sent))
    notes.add("--keep-alive had no effect: no connection stayed open until the next request");
  else if (keepAlive && (eachFailure || at.length > 0))
    notes.add(
      "--keep-alive models one client that stays on a working connection; also run without it, because new connections may fail for longer",
    );
  if (outputs.some(({ run }) => hasCoincidence(run)))
    notes.add(
      "a failed request started just as a container exited; move the command by 30ms to see whether that is a coincidence",
    );
  return notes;
}

/** `words` are the files, followed by the URL. Resolves to the exit status. */
export async function loadFiles(
  words: readonly string[],
  flags: LoadFlags,
  terminal: Terminal,
): Promise<number> {
  const { paths, request: url } = splitRequest(words);
  if (url === undefined) throw new EndpointError("load: give a URL after the lab file or the dumps");
  const jobs = jobsOf(paths, url, flags);
  for (const path of [flags.json, flags.report]) if (path !== undefined) prepareOutputFile(path);
  const results = await runJobs(LOAD_RUN, jobs, flags.jobs, terminal);
  throwIfInterrupted();
  const outputs = results.filter((output) => output !== null);
  const runs = outputs.map(({ run }) => run);
  const { loaded, plan } = prepare(jobs[0]);
  const file = paths.join(", ");
  const report: LoadReport = {
    file,
    heading: `${headingOf(url, plan)}, ${seedsText(runs)}`,
    runs,
    conclusions: [
      ...siteLines(loaded.spec, plan.machine, flags),
      ...seedRanges(runs),
      ...conclusionsOf(runs, plan.timeoutNs / MS),
    ],
  };
  const { verdict } = judge(
    runs.some((run) => run.verdict === "false"),
    runs.flatMap(({ ok, doubts }) => (ok ? [] : doubts)),
  );
  for (const note of notesOf(outputs, flags)) printNote(note, terminal);
  printReport(report, terminal);
  if (verdict === "false") printViolations(runs, terminal);
  else if (verdict === "true" && (flags.maxOutage ?? flags.maxFailed) !== undefined)
    printSuccess(runs, terminal);
  terminal.err(
    formatDoubts(
      judge(
        false,
        runs.flatMap(({ doubts }) => doubts),
      ).doubts,
    ),
  );
  if (flags.json !== undefined)
    writeFile(
      flags.json,
      `${JSON.stringify({ version: FORMAT_VERSION, ok: verdict === "true", verdict, runs }, null, 1)}\n`,
    );
  if (flags.report !== undefined) {
    const fallback = "`meshwire load --json` writes the same results.";
    writeFile(flags.report, htmlPage({ name: "load", title: `Load on ${file}`, data: report, fallback }));
  }
  const { capture } = outputs[0];
  if (capture !== undefined)
    terminal.out(
      `\nOpen ${runs.length === 1 ? "the" : "a"} capture: npx meshwire wireshark ${quotedWord(capture)}\n`,
    );
  return VERDICT_STATUS[verdict];
}
