/** The captures that `meshwire new --from` gets beside a project's files, and the figures that it prints from them. */

import { statSync } from "node:fs";
import { SEC } from "../../engine/sim/sim.ts";
import type { CallEntry } from "../../generate/calls.ts";
import { type Measurement, measureCalls } from "../../generate/capture/measure.ts";
import type { LabPlan } from "../../generate/plan.ts";
import { oneLine } from "../../generate/render.ts";
import { aligned } from "../../util/aligned.ts";
import { UsageError } from "../../util/errors.ts";
import { distinct } from "../../util/group-by.ts";
import { wrap } from "../../util/wrap.ts";
import { chunksOf, readChunks } from "../io/files.ts";
import { isCapture } from "./recordings.ts";

/** pcap in microseconds and nanoseconds, in both byte orders, and pcapng. */
const MAGIC = /^(?:a1b2c3d4|d4c3b2a1|a1b23c4d|4d3cb2a1|0a0d0d0a)/;

function hasMagic(path: string): boolean {
  if (!statSync(path, { throwIfNoEntry: false })?.isFile()) return false;
  const [start] = chunksOf(path);
  return start !== undefined && MAGIC.test(start.subarray(0, 4).toHex());
}

/** Divides the values of `--from`. Throws UsageError if all are captures. */
export function splitCaptures(paths: readonly string[]): { captures: string[]; others: string[] } {
  const captures = distinct(paths).filter((path) => isCapture(path) || hasMagic(path));
  const others = paths.filter((path) => !captures.includes(path));
  if (others.length === 0)
    throw new UsageError(
      "a capture measures the calls of a project; add --from with its stack or manifests",
      2,
    );
  return { captures, others };
}

const secondsOf = (ns: number): string => (ns / SEC).toFixed(2);

function figuresText({ requests, calls, unplaced }: Measurement): string {
  const sources = requests.map(({ path, count, startNs, endNs }) => {
    const which = count === 1 ? "the only request" : `the last of ${count} requests`;
    return wrap(`Measured ${which} in ${path} (${secondsOf(startNs)}-${secondsOf(endNs)} s).`, "");
  });
  const rowOf = ({ from, to, times, size, sent, "keep-alive": isKept }: CallEntry): string[] => [
    oneLine(`${from} > ${to}`),
    ...[times ?? "not measured", size, sent, isKept].map((cell) => String(cell ?? "")),
  ];
  const rows = calls.filter(({ optional, to }) => !optional && /:\d+$/.test(to)).map(rowOf);
  const table = aligned([["CALL", "TIMES", "SIZE", "SENT", "KEEP-ALIVE"], ...rows]);
  const advice =
    "The lab's key `calls` has these figures. Correct them there, or add a capture from the namespace of another caller.";
  const entries = unplaced.map(
    ({ from, to, times, size, sent, "keep-alive": isKept }) =>
      `  - { from: ${oneLine(from)}, to: "${to}",\n      times: ${times}, size: ${size}, sent: ${sent}, keep-alive: ${isKept} }`,
  );
  const paragraphs = [
    sources.join("\n"),
    ...(rows.length > 0 ? [table.join("\n"), wrap(advice, "")] : []),
    ...(entries.length > 0
      ? [
          "The request also made these calls. To add one, replace its addresses with names:",
          entries.join("\n"),
        ]
      : []),
  ];
  return `\n${paragraphs.join("\n\n")}\n`;
}

/** Returns the plan with the figures of the captures, and their text. Throws for a bad capture. */
export function withCaptures(plan: LabPlan, paths: readonly string[]): { plan: LabPlan; figures: string } {
  if (paths.length === 0) return { plan, figures: "" };
  const sources = paths.map((path) => ({ name: path, path, read: () => readChunks(path) }));
  const found = measureCalls(sources, plan.workloads, plan.settings.calls ?? []);
  return {
    plan: {
      ...plan,
      settings: { ...plan.settings, calls: found.calls },
      warnings: [...plan.warnings, ...found.warnings],
    },
    figures: figuresText(found),
  };
}
