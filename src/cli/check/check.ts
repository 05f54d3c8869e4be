/** `meshwire check`: finds problems between the nodes or on one path, in a lab or in a real cluster given as node dumps. */

import type { LabCheck } from "../../lab/check/check-lab.ts";
import { checkExposure, familyOf } from "../../lab/check/exposure.ts";
import type { Fault } from "../../lab/diagnosis/failure.ts";
import { commandsOf } from "../../lab/diagnosis/remedy.ts";
import { addOutside } from "../../lab/file/dumps.ts";
import type { ParameterValues } from "../../lab/file/parameters.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import type { Lab } from "../../lab/lab.ts";
import { reachText } from "../../lab/reach/text.ts";
import type { ReachQuery } from "../../lab/reach/types.ts";
import { type Judgement, VERDICT_STATUS } from "../../lab/verdict.ts";
import { pathHint } from "../../prompt/example/text.ts";
import { byCause, printCheck, printPath, printProblems, printWarnings } from "../../questions/check-text.ts";
import { checkPath } from "../../questions/path/check-path.ts";
import { type GivenOptions, PATH_FLAGS, planPath } from "../../questions/path/plan.ts";
import { UsageError } from "../../util/errors.ts";
import { assertWritableFile, writeFile } from "../io/files.ts";
import { readLabOrDumps } from "../io/lab-or-dumps.ts";
import type { Terminal } from "../io/terminal.ts";
import { readWithSender, runSetup } from "../setup.ts";
import { commandWords } from "../typed-line.ts";

type HostOptions = Pick<ReachQuery, "family" | "entrance" | "publicAddress">;

export interface CheckOptions extends HostOptions, GivenOptions {
  readonly seed: number | null;
  readonly set?: ParameterValues;
  /** The file to write the result to. */
  readonly json?: string;
}

/** Returns the exit status of the verdict. */
export function checkFiles(files: readonly string[], options: CheckOptions, terminal: Terminal): number {
  const isPath = Object.keys(PATH_FLAGS).some((key) => key in options);
  const result = (isPath ? checkOnePath : checkNodes)(files, options, terminal);
  if (options.json !== undefined) writeFile(options.json, `${JSON.stringify(result, null, 2)}\n`);
  return VERDICT_STATUS[result.verdict];
}

function checkOnePath(files: readonly string[], options: CheckOptions, terminal: Terminal): Judgement {
  if ((options.family ?? options.entrance ?? options.publicAddress) !== undefined)
    throw new UsageError(
      "check: --family, --entrance and --public-address do not apply to one path; give its address in --to",
      2,
    );
  const { loaded, from } = readWithSender("check", files, options);
  const plan = planPath({ ...options, from });
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  if (options.json !== undefined) assertWritableFile(options.json);
  runSetup(run, terminal);
  // A capture that the lab file left running would keep every probe in memory.
  for (const capture of run.live.captures) capture.stop();
  const result = checkPath(run.live.lab, plan, terminal.progress);
  printPath(result, terminal);
  const { faults, ...rest } = result;
  const common = documentOf({ ...rest, nodes: [], findings: [], notes: [] });
  return Object.assign(common, rest, { causes: faults.map(causeDocument) });
}

function checkNodes(
  files: readonly string[],
  { seed, set, json, ...host }: CheckOptions,
  terminal: Terminal,
): Judgement {
  const loaded = readLabOrDumps("check", files, seed, set);
  const dumps = loaded.spec.machines.flatMap(({ imported }) => imported ?? []);
  const hasOnlyHosts =
    dumps.length > 0 && dumps.every(({ isNode, standIns }) => !isNode && standIns !== undefined);
  if (!hasOnlyHosts && (host.entrance ?? host.publicAddress) !== undefined)
    throw new UsageError(
      "check: --entrance and --public-address need dumps of hosts without a cluster; use `meshwire reach` or `meshwire explain`",
      2,
    );
  const run = new LabFileRun(hasOnlyHosts ? addOutside(loaded) : loaded, { traces: true, recordRun: false });
  if (json !== undefined) assertWritableFile(json);
  runSetup(run, terminal);
  const { lab } = run.live;
  const command = [
    commandWords("check"),
    ...files.map((file) => [file]),
    ...Object.entries(set ?? {}).map(([name, value]) => ["--set", `${name}=${value}`]),
    ...(seed === null ? [] : [["--seed", `${seed}`]]),
  ];
  const hint = (): string => pathHint(lab, command, run.results);
  const result = hasOnlyHosts
    ? printExposure(lab, host, terminal)
    : documentOf(printCheck(lab, terminal, hint, familyOf(host)));
  terminal.out(`${hint()}\n`);
  return result;
}

function printExposure(lab: Lab, host: HostOptions, terminal: Terminal) {
  const { findings, warnings, ...exposure } = checkExposure(lab, host);
  printProblems(findings, terminal);
  printWarnings(warnings, terminal);
  terminal.out(reachText(exposure, { labs: [lab] }));
  return {
    ...documentOf({
      ...exposure,
      nodes: [],
      findings,
      notes: [],
      warnings: [...exposure.notes, ...warnings],
    }),
    exposure,
  };
}

function causeDocument({ code, machine, message, evidence, remedies: [remedy] }: Fault): object {
  const fix = remedy === undefined ? null : { commands: commandsOf(remedy), verified: false };
  return { code, machine, message, certainty: "suspected", evidence, fix };
}

function documentOf({ nodes, findings, notes, warnings, verdict, doubts }: LabCheck) {
  const causes = byCause(findings).map((group) => {
    const [{ cause, advice }] = group;
    const evidence = group.map(({ where, problem: what }) => `${where}: ${what}`);
    return { ...causeDocument(cause), evidence, advice };
  });
  return { version: 1, ok: verdict === "true", verdict, doubts, nodes, causes, notes, warnings };
}
