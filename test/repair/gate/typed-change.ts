/** Labs for the gate, and a typed change that cures a request in one of them. */

import { expect } from "vitest";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import type { Remedy, Step, StepKind } from "../../../src/inspect/fix/remedy.ts";
import { attempt } from "../../../src/questions/explain/attempt.ts";
import { RequestGoal } from "../../../src/questions/explain/goal.ts";
import { settledTrial } from "../../../src/repair/gate/baseline.ts";
import { Gate } from "../../../src/repair/gate/gate.ts";
import type { Move } from "../../../src/repair/trial/goal.ts";
import { load, stepsFrom } from "../../support/labs.ts";
import { block } from "../labs.ts";
import { moveOf } from "../moves.ts";

export const SITE = `
segments: { net: { subnet: 198.51.100.0/24 }, lan: { subnet: 10.7.0.0/24 } }
machines:
  edge: { net: 198.51.100.1, lan: 10.7.0.1, forward: true }
  ann: { net: 198.51.100.30 }
  shop: { lan: 10.7.0.20 }
  wiki: { lan: 10.7.0.21 }
  desk: { lan: 10.7.0.40 }`;
export const serving = (name: string): string => `${name}$ whoami --port 80 &`;

/** The node n2 joins after the commands `early`. `files` are blocks of the lab file. */
export const swarm = (early: readonly string[], late: readonly string[], files = "") => `---
profile: docker-29
segments: { office: { subnet: 10.1.0.0/24 }, dc: { subnet: 10.2.0.0/24 } }
machines:
  client: { office: 10.1.0.99 }
  banned: { office: 10.1.0.66 }
  router: { office: 10.1.0.1, dc: 10.2.0.1, forward: true }
  n1: { dc: 10.2.0.11, docker: true }
  n2: { dc: 10.2.0.12, docker: true }
---
${files}
${block([
  ...early,
  "n1$ docker swarm init >/dev/null; docker swarm join-token -q worker",
  "<token>",
  "n2$ docker swarm join --token <token> 10.2.0.11:2377",
  ...late,
])}`;
export const WEB = ["n1$ docker service create -d --name web -p 8080:80 whoami", "lab$ wait 5s"];

const KINDS: readonly (readonly [RegExp, StepKind])[] = [
  [/\$ iptables/, "iptables"],
  [/\$ ip (route|rule)/, "route"],
  [/\$ ip /, "interface"],
  [/\$ sysctl/, "sysctl"],
];

export const typedSteps = (lines: readonly string[]): Step[] =>
  lines.flatMap((line) => stepsFrom(KINDS.find(([start]) => start.test(line))?.[1] ?? "workload", line));

export interface TypedChange {
  readonly topology?: string;
  /** They follow the start of the servers on shop and wiki. */
  readonly lines: readonly string[];
  /** The client, and the address that it calls. */
  readonly request?: readonly [from: string, to: string];
  readonly change: readonly string[] | ((fault: Fault) => Remedy);
  /** Keys that replace those of the fault that the request has met. */
  readonly fault?: Partial<Fault>;
  readonly remedy?: Partial<Remedy>;
  readonly move?: Partial<Move>;
  /** The gate judges it as a repair of `check`, which has no client. */
  readonly isForCheck?: true;
}

/** Returns the arguments of the gate for a change, after which the request must work. */
export function typed(row: TypedChange) {
  const { topology = SITE, lines, request: [machine, to] = ["desk", "10.7.0.20"], change } = row;
  const loaded = load(topology, ...["shop", "wiki"].map(serving), ...lines);
  const request = { machine, command: `curl -s -m 2 ${to}` };
  const goal = new RequestGoal(loaded, request);
  expect(goal.initial.faults, "the request must fail without the change").not.toEqual([]);
  const fault = { ...goal.initial.faults[0], ...row.fault };
  const remedy = typeof change === "function" ? change(fault) : { steps: typedSteps(change), ...row.remedy };
  const trial = settledTrial(loaded);
  expect(trial.apply(remedy.steps)).toBeNull();
  const { result, trails } = attempt(trial, request);
  expect(result.status, "the request must work after the change").toBe(0);
  const gate = new Gate(goal.failing, row.isForCheck ? { client: null, isSymptom: () => false } : goal);
  const moves = [moveOf(remedy.steps, { fault, ...row.move }, remedy)];
  return { gate, trial, candidate: { before: goal.trial.lab, after: trial.lab, moves, trails } };
}
