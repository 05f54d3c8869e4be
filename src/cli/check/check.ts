/** `meshwire check`: finds problems between the nodes of a lab, or of a real cluster given as node dumps. */

import type { LabCheck } from "../../lab/check/check-lab.ts";
import { checkExposure, familyOf } from "../../lab/check/exposure.ts";
import { commandsOf } from "../../lab/diagnosis/remedy.ts";
import { addOutside } from "../../lab/file/dumps.ts";
import type { ParameterValues } from "../../lab/file/parameters.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import type { Lab } from "../../lab/lab.ts";
import { byCause, printCheck, printProblems, printWarnings } from "../../lab/prompt/check-text.ts";
import { reachText } from "../../lab/reach/text.ts";
import type { ReachQuery } from "../../lab/reach/types.ts";
import { VERDICT_STATUS } from "../../lab/verdict.ts";
import { UsageError } from "../../util/errors.ts";
import { assertWritableFile, writeFile } from "../io/files.ts";
import { readLabOrDumps } from "../io/lab-or-dumps.ts";
import type { Terminal } from "../io/terminal.ts";
import { runSetup } from "../setup.ts";

type HostOptions = Pick<ReachQuery, "family" | "entrance" | "publicAddress">;

export interface CheckOptions extends HostOptions {
  readonly seed: number | null;
  readonly set?: ParameterValues;
  /** The file to write the result to. */
  readonly json?: string;
}

/** Returns the exit status of the verdict. */
export function checkFiles(
  files: readonly string[],
  { seed, set, json, ...host }: CheckOptions,
  terminal: Terminal,
): number {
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
  const result = hasOnlyHosts
    ? printExposure(lab, host, terminal)
    : documentOf(printCheck(lab, terminal, familyOf(host)));
  if (json !== undefined) writeFile(json, `${JSON.stringify(result, null, 2)}\n`);
  return VERDICT_STATUS[result.verdict];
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

function documentOf({ nodes, findings, notes, warnings, verdict, doubts }: LabCheck) {
  const causes = byCause(findings).map((group) => {
    const [{ cause, advice }] = group;
    const { code, machine, message, remedies } = cause;
    const evidence = group.map(({ where, problem: what }) => `${where}: ${what}`);
    const [remedy] = remedies;
    const fix = remedy === undefined ? null : { commands: commandsOf(remedy), verified: false };
    return { code, machine, message, certainty: "suspected", evidence, fix, advice };
  });
  return { version: 1, ok: verdict === "true", verdict, doubts, nodes, causes, notes, warnings };
}
