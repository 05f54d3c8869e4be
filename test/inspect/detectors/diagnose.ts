/** Diagnoses a broken lab without experiments, and notes what each detector makes of its failures. */
import { readFileSync } from "node:fs";
import { vi } from "vitest";
import { kernelModuleFault } from "../../../src/inspect/causes/kernel-module.ts";
import { diagnoseCommand } from "../../../src/inspect/command/observation.ts";
import { DETECTORS, Diagnoser } from "../../../src/inspect/diagnosis/diagnoser.ts";
import type { Detector, Failure, Fault } from "../../../src/inspect/failure/failure.ts";
import { diagnosesOf } from "../../../src/inspect/registry.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { withStandInCipher } from "../../../src/lab/file/unread-traffic.ts";
import type { Lab } from "../../../src/lab/lab.ts";
import { settle, UNRECORDED } from "../../../src/repair/trial/settle.ts";
import { dumpsOf, linesOf, startDumps } from "../../support/labs.ts";
import { LABS } from "./labs.ts";

/** Wrappers hide the names of many detectors, so the names come from the lists in the source. */
function namesIn(path: string, list: RegExp): string[] {
  const text = readFileSync(new URL(`../../../src/inspect/${path}`, import.meta.url), "utf8");
  return list.exec(text)![1].match(/\w+(Fault|Detector)\b|stage\(/g)!;
}

const NAMES = [
  "kernelModuleFault",
  ...namesIn("diagnosis/diagnoser.ts", /const DETECTORS.*?= \[(.*?)\];/s),
  ...["kubernetes", "swarm"].flatMap((kind) =>
    namesIn(`${kind}/diagnosis.ts`, /detectors: \{(.*?)\n {4}\}/s).map((name) => `${kind} ${name}`),
  ),
];

/** A stage only asks the detectors of the orchestrators. */
const isStage = (name: string): boolean => name === "stage(";

/** A detector can belong to several stages. */
export const DETECTOR_NAMES = [...new Set(NAMES.filter((name) => !isStage(name)))];

function detectorsOf(lab: Lab): Map<string, Detector> {
  const all = [
    kernelModuleFault,
    ...DETECTORS,
    ...diagnosesOf(lab).flatMap(({ detectors }) => Object.values(detectors).flat()),
  ];
  if (all.length !== NAMES.length) throw new Error("the name of a detector must end in Fault or Detector");
  return new Map(NAMES.map((name, i) => [name, all[i]]));
}

export interface Diagnosed {
  readonly faults: readonly Fault[];
  /** Returns what one detector makes of each failure that the diagnosis has examined. */
  ask(detector: string): (Fault | null)[];
}

export function diagnose(name: string): Diagnosed {
  const { source, request, dumped } = LABS[name];
  const [, machine, text] = /^(\S+)\$ (.*)/.exec(request)!;
  const loaded = loadLabFile(source.startsWith("#!") ? "up.sh" : "lab.md", source);
  const run = new LabFileRun(withStandInCipher(loaded, text), UNRECORDED);
  run.run();
  const live = dumped ? startDumps(dumpsOf(run.live, ...dumped)) : run.live;
  settle(live.lab);
  const spy = vi.spyOn(Diagnoser.prototype as unknown as { failureOf(): Failure }, "failureOf");
  try {
    const { faults } = diagnoseCommand(live.lab, () => ({
      machine,
      text,
      result: live.shell(machine, text),
    }));
    const failures: Failure[] = spy.mock.results.map(({ value }) => value);
    const detectors = detectorsOf(live.lab);
    return { faults, ask: (detector) => failures.map((one) => detectors.get(detector)!(one)) };
  } finally {
    spy.mockRestore();
  }
}

/** Returns the cause, its object, its words and the commands of each remedy. */
function briefText({ code, object, message, evidence, doubt, advice, remedies }: Fault): string {
  return [
    `${code}: ${Object.values(object)
      .filter((part) => typeof part === "string")
      .join(" ")
      .trim()}`,
    message,
    ...evidence.map((line) => `  ${line.replace(/:[3-6]\d{4} ->/, " ->")}`),
    ...(doubt ? [`doubt: ${doubt}`] : []),
    ...(advice ? [`advice: ${advice}`] : []),
    ...remedies.flatMap(({ steps }, i) => linesOf(steps).map((line) => `fix ${i + 1}: ${line}`)),
  ].join("\n");
}

export const reportOf = ({ faults }: Diagnosed, textOf: (fault: Fault) => string = briefText): string =>
  faults.map(textOf).join("\n\n") || "works";
