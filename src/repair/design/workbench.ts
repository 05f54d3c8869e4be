/** A copy of the lab in which the ports of a design are opened one round of probes at a time, since one drop hides the next. */

import type { Flow } from "../../check/deployment/deployment.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import { objectId } from "../../inspect/failure/object.ts";
import type { PlanStep } from "../../inspect/fix/remedy.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import type { Lab } from "../../lab/lab.ts";
import { oldEntriesBehind } from "../../search/listers/old-entries.ts";
import { groupBy } from "../../util/group-by.ts";
import { Trial } from "../trial/trial.ts";
import { type Probed, portLabel, probeFlows } from "./flows.ts";
import { isObstacle, type Need, needOf, type Obstacle } from "./needs.ts";
import { type Met, meet, type Repair, repairsOf } from "./repairs.ts";
import type { Positions } from "./sites.ts";

const MAX_ROUNDS = 10;

export interface Opened {
  readonly repairs: readonly Repair[];
  /** The probes that pass after the repairs. */
  readonly passed: readonly Probed[];
  /** If there are any, the design cannot work. */
  readonly obstacles: readonly Obstacle[];
}

const pairOf = (flow: Flow): string =>
  flow.isEitherWay
    ? `${[flow.from, flow.to].sort()} ${flow.use === "IKE" ? flow.port : flow.use}`
    : `${flow.from},${flow.to} ${portLabel(flow)}`;

/** A firewall that was opened for a translated source drops the flow again once that NAT is repaired. */
const needKey = (need: Need): string =>
  `${pairOf(need.flow)} ${need.kind} ${need.machine} ${need.kind === "accept" ? `${need.rule.chain} ${need.source}` : ""} ${need.kind === "remedy" ? objectId(need.fault.object) : ""}`;

/** The source NAT of a whole site may also give a node its address, so a rule for that node waits for the next round. */
const isUrgent = ({ kind, machine }: Need, _: number, all: readonly Need[]): boolean =>
  kind !== "snat" ||
  !all.some(
    (one) => one.kind === "remedy" && one.machine === machine && one.fault.object.kind === "source-nat",
  );

/** Returns the repairs of a source NAT that follow a rule for the source which they replace. */
const lateTranslations = (met: readonly Met[]): Met[] =>
  met.filter(({ needs }, i) => {
    const admitted = met.slice(0, i).flatMap((one) => one.needs.filter((need) => "source" in need));
    return needs.some(
      (one) =>
        (one.kind === "snat" || (one.kind === "remedy" && one.fault.code === "node-address")) &&
        admitted.some(({ flow }) => flow === one.flow),
    );
  });

interface Rounds extends Omit<Opened, "repairs"> {
  readonly met: readonly Met[];
}

export class Workbench {
  private trial: Trial | null = null;
  private readonly loaded: LoadedLabFile;
  private readonly positions: Positions;
  private readonly corrections: readonly PlanStep[];

  /** Each copy starts with the `corrections`. */
  constructor(loaded: LoadedLabFile, positions: Positions, corrections: readonly PlanStep[] = []) {
    this.corrections = corrections;
    this.loaded = loaded;
    this.positions = positions;
  }

  get lab(): Lab {
    return this.started().lab;
  }

  private started(): Trial {
    if (this.trial !== null) return this.trial;
    this.trial = new Trial(this.loaded);
    this.trial.apply(this.corrections);
    return this.trial;
  }

  /** Undoes all changes. A copy without any is kept. */
  reset(): void {
    if (this.trial?.applied.size !== this.corrections.length) this.trial = null;
  }

  /** Returns an obstacle if a step fails. */
  apply(steps: readonly PlanStep[]): Obstacle[] {
    const message = this.started().apply(steps);
    return message === null ? [] : [{ kind: "other", code: "unknown", machine: steps[0].machine, message }];
  }

  /** Changes what the operator owns until all flows pass, or one meets an obstacle. */
  open(flows: readonly Flow[]): Opened {
    const earlier = [...this.started().applied.keys()];
    const first = this.inRounds(flows, []);
    const { met, ...rest } = this.withNatFirst(flows, earlier, lateTranslations(first.met)) ?? first;
    return { repairs: repairsOf(this.lab, this.positions, met), ...rest };
  }

  /** Starts again from the `earlier` steps and the `translations`, so that only the rules for the final sources remain. */
  private withNatFirst(
    flows: readonly Flow[],
    earlier: readonly PlanStep[],
    translations: readonly Met[],
  ): Rounds | null {
    if (translations.length === 0) return null;
    const { trial } = this;
    this.trial = new Trial(this.loaded);
    // A test among them may fail again.
    for (const one of earlier) this.apply([one]);
    const isApplied = this.apply(translations.flatMap(({ steps }) => steps)).length === 0;
    const rounds = isApplied ? this.inRounds(flows, translations) : null;
    if (rounds?.obstacles.length === 0) return rounds;
    this.trial = trial;
    return null;
  }

  private inRounds(flows: readonly Flow[], applied: readonly Met[]): Rounds {
    const { lab } = this;
    const met = [...applied];
    const passed: Probed[] = [];
    const tried = new Set<string>();
    let pending = flows;
    for (let round = 0; pending.length > 0; round++) {
      const groups = groupBy(probeFlows(lab, pending), ({ flow }) => pairOf(flow));
      const lost = groups.filter((group) => group.every(({ loss }) => loss !== null));
      passed.push(...groups.flatMap((group) => group.find(({ loss }) => loss === null) ?? []));
      const outcomes = this.outcomesOf(lost, (need) => round < MAX_ROUNDS && !tried.has(needKey(need)));
      const needs = outcomes.filter((one): one is Need => !isObstacle(one)).filter(isUrgent);
      const next = meet(lab, needs);
      const obstacles = outcomes.filter(isObstacle);
      if (obstacles.length === 0) obstacles.push(...this.apply(next.flatMap(({ steps }) => steps)));
      if (obstacles.length > 0) return { met: [], passed, obstacles };
      for (const need of needs) tried.add(needKey(need));
      met.push(...next);
      pending = lost.flatMap((group) => group.map(({ flow }) => flow));
    }
    return { met, passed, obstacles: [] };
  }

  /** Each group holds the flows of which one must pass. */
  private outcomesOf(lost: readonly Probed[][], isNew: (need: Need) => boolean): (Need | Obstacle)[] {
    const faults = new Map<string, Fault>();
    const rootOf = (found: Fault): Fault => oldEntriesBehind(this.lab, [found])[0] ?? found;
    const outcomeOf = (probed: Probed): Need | Obstacle => {
      const { flow } = probed;
      const { place, reason, cause, isReply, diagnose } = probed.loss!;
      const key = `${flow.to} ${place?.machine} ${cause} ${isReply} ${cause === "OTHER_SENDER" && flow.from} ${cause === "NETFILTER_DROP" && portLabel(flow)}`;
      const fault = (): Fault => faults.getOrInsertComputed(key, () => rootOf(diagnose()));
      const need = needOf(this.lab, this.positions, probed, fault);
      if (isObstacle(need) || isNew(need)) return need;
      const message = `${portLabel(flow)} from ${flow.from} does not reach ${flow.to}: ${reason}`;
      return { kind: "other", flow, code: fault().code, machine: need.machine, message };
    };
    return lost.map((group) => {
      const outcomes = group.map(outcomeOf);
      return outcomes.find((one) => !isObstacle(one)) ?? outcomes[0];
    });
  }
}
