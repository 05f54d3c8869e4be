/** Compares the answer of `check` on a mutant with the outcome of its requests. */

import { checkLab } from "../../../../src/lab/check/check-lab.ts";
import { labFileOfDumps } from "../../../../src/lab/file/dumps.ts";
import type { LiveLab } from "../../../../src/lab/live/live-lab.ts";
import { rootFindings, suspectedReasons } from "../../../../src/questions/plan/reasons.ts";
import type { Reason } from "../../../../src/questions/plan/types.ts";
import { Prng } from "../../../../src/util/prng.ts";
import { COLLECT } from "../../import/round-trip/collect.ts";
import {
  type Design,
  firstFailure,
  generateCluster,
  requestsOf,
  runLab,
  type Separation,
  type Shell,
} from "./clusters.ts";
import { type Mutation, mutate } from "./mutations.ts";

export interface Answer {
  /** `right` means that every cause is on the mutated machine, and `mixed` that some are. */
  readonly grade: "passes" | "undecided" | "right" | "mixed" | "elsewhere";
  readonly reasons: readonly Reason[];
  readonly doubts: readonly string[];
}

export function answerOf({ lab }: LiveLab, machine = ""): Answer {
  const { verdict, findings, doubts } = checkLab(lab);
  const reasons = suspectedReasons(rootFindings(findings));
  const named = reasons.filter((one) => one.machine === machine).length;
  const failure = named === 0 ? "elsewhere" : named === reasons.length ? "right" : "mixed";
  const grade = ({ true: "passes", undecided: "undecided", false: failure } as const)[verdict];
  return { grade, reasons, doubts: doubts.map(({ what }) => what) };
}

/** Collects the dumps of the nodes and their NAT, except the `known` ones, and returns the lab that `check` makes of them. */
export function dumpedLab(
  { nodes, natAddress }: Design,
  sh: Shell,
  known: ReadonlyMap<string, string> = new Map(),
): LiveLab {
  const machines = natAddress === undefined ? nodes : [...nodes, { name: "client" }];
  const dumps = machines.map(({ name }) => ({ name, text: known.get(name) ?? sh(name, COLLECT).stdout }));
  return runLab(labFileOfDumps(dumps), new Map(dumps.map(({ name, text }) => [name, text])));
}

const shellOf =
  (live: LiveLab): Shell =>
  (machine, line) =>
    live.shell(machine, line);

export interface Judged {
  readonly variant: string;
  readonly mutation: Mutation;
  /** A request failed, or reached another service. */
  readonly isBroken: boolean;
  /** Absent for a lab whose requests work, because dumps take most of the time. */
  readonly dumps?: Answer;
  /** Real nodes have no lab. */
  readonly lab?: Answer;
  /** The requests worked after the fixes that were printed for the dumps. Absent if there were none. */
  readonly isCured?: boolean;
}

/** Types the fixes of an answer. Returns false if it has none. */
export function applyFixes({ reasons }: Answer, sh: Shell): boolean {
  const commands = reasons
    .flatMap(({ fix }) => fix?.commands ?? [])
    .filter(({ machine }) => machine !== "lab");
  const distinct = new Map(commands.map((one) => [JSON.stringify(one), one]));
  for (const { machine, command } of distinct.values()) sh(machine, command);
  return commands.length > 0;
}

export function judgeMutant(seed: number, separation: Separation = "none"): Judged {
  const design = generateCluster(seed, 0, separation);
  // Requests and probes change a lab, so each gets its own.
  const start = () => {
    const live = runLab(design.source);
    const sh = shellOf(live);
    const requests = requestsOf(design, sh);
    // A node that has missed a gossip message catches up with the next synchronisation.
    const failure = firstFailure(requests, sh) && sh("lab", "wait 90s") && firstFailure(requests, sh);
    if (failure) throw new Error(`seed ${seed} fails without a mutation: ${failure.line}`);
    return { live, sh, requests, mutation: mutate(design, sh, new Prng(seed, "mutation")) };
  };
  const { live, sh, requests, mutation } = start();
  const known = { variant: design.variant, mutation, isBroken: firstFailure(requests, sh) !== undefined };
  if (!known.isBroken) return { ...known, lab: answerOf(live, mutation.machine) };
  const twin = start();
  const dumps = answerOf(dumpedLab(design, twin.sh), mutation.machine);
  const cure = applyFixes(dumps, sh) && { isCured: firstFailure(requests, sh) === undefined };
  return { ...known, dumps, lab: answerOf(twin.live, mutation.machine), ...cure };
}

export function judgeHealthy(seed: number, size: number): Record<"lab" | "dumps", Answer> {
  const design = generateCluster(seed, size);
  const live = runLab(design.source);
  const lab = answerOf(live);
  return { lab, dumps: answerOf(dumpedLab(design, shellOf(live))) };
}
