/** Builds the report of `meshwire check`: its answer, and the map of the lab before the plan. */

import type { LoadedLabFile } from "../lab/file/run.ts";
import { headingOf } from "../lab/file/title.ts";
import type { Lab } from "../lab/lab.ts";
import { boundedCapture } from "../lab/live/bounded-capture.ts";
import type { Checked } from "../questions/check.ts";
import { reportCapture } from "./capture.ts";
import { REPORT_VERSION, type Report, type ReportCheck } from "./model.ts";
import { MapBuilder } from "./network-map.ts";

/** Returns the part of an answer that pages show. It must be that for a cluster. */
export function reportCheck({ mesh, plan, reasons, verdict, warnings, doubts }: Checked): ReportCheck {
  return { mesh: mesh!, plan: plan!, reasons: reasons!, verdict, warnings, doubts };
}

export function checkReport({ labFile: { source } }: LoadedLabFile, lab: Lab, answer: Checked): Report {
  const empty = boundedCapture(lab, "check", 0);
  empty.stop();
  return {
    version: REPORT_VERSION,
    title: headingOf(source.text) ?? source.file,
    file: source.file,
    seed: lab.seed,
    commands: [],
    captures: [reportCapture(lab, empty, new MapBuilder(lab), [], null)],
    findings: [],
    check: reportCheck(answer),
  };
}
