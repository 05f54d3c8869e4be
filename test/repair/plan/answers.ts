/** Surveys and the outcomes of searches, as plain data. */
import type { Finding } from "../../../src/check/duties/finding.ts";
import type { LabCheck } from "../../../src/check/verdict/check-lab.ts";
import { type Fault, fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import type { CauseCode } from "../../../src/inspect/types.ts";
import type { ClusterState } from "../../../src/repair/plan/goal.ts";
import type { Survey } from "../../../src/repair/plan/survey.ts";
import type { Tried } from "../../../src/repair/search.ts";

/** Its message is `CODE on MACHINE`. */
export const findingOf = (
  code: CauseCode,
  machine: string,
  cause: Partial<Fault> = {},
  more: Partial<Finding> = {},
): Finding => ({
  ends: [machine],
  problem: "it fails",
  cause: { ...fault(code, objectAt(machine, "design", code), `${code} on ${machine}`), ...cause },
  ...more,
});

export const LINK = { link: { from: "a", to: "b", state: "fails" } } as const;

export const checkOf = (more: Partial<LabCheck> = {}): LabCheck => ({
  nodes: ["a", "b"],
  findings: [],
  duties: [],
  links: [],
  unprobed: [],
  absent: [],
  notes: [],
  warnings: [],
  doubts: [],
  verdict: more.findings?.length ? "false" : "true",
  ...more,
});

export const surveyOf = (check: Partial<LabCheck> = {}, more: Partial<Survey> = {}): Survey => ({
  check: checkOf(check),
  mesh: { nodes: ["a", "b"].map((name) => ({ name, site: name })), links: [], entrances: [] },
  assumed: [],
  deployment: null,
  positions: new Map(),
  missingEntrances: [],
  lacksDoor: false,
  family: undefined,
  ...more,
});

export function outcomeOf(
  more: Partial<Tried<ClusterState>> = {},
  state: Partial<ClusterState> = {},
): Tried<ClusterState> {
  const found = {
    faults: [],
    trails: () => [],
    check: checkOf(),
    isInMesh: false,
    lacksDoor: false,
    choices: [],
    further: [],
    plainNetworks: [],
    ...state,
  };
  return {
    found,
    moves: [],
    completed: [],
    verified: true,
    faults: [],
    breaks: [],
    opens: [],
    notes: [],
    added: [],
    breaksRequest: false,
    applied: new Map(),
    tookNs: 0,
    ...more,
  };
}
