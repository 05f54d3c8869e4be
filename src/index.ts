/** `meshwire`: labs with Docker Swarm and a shell on each machine, and the packet API of `meshwire/engine`. */

export * from "./engine/index.ts";
export type { RequestData, SpanData } from "./host/spans.ts";
export type * from "./inspect/reach/types.ts";
export type { Cause, CauseCode, FixCommand } from "./inspect/types.ts";
export type { CommandResult } from "./lab/file/command-result.ts";
export type {
  ImageTopology,
  MachineTopology,
  SegmentTopology,
  Topology,
  TunnelTopology,
} from "./lab/file/topology.ts";
export type { ShellResult } from "./lab/live/results.ts";
export type { Doubt, Judgement } from "./lab/verdict.ts";
export type { LabHandle, LabOptions } from "./library/create-lab.ts";
export { createLab } from "./library/create-lab.ts";
export type {
  BenchFigures,
  BenchOptions,
  BenchResult,
  LoadedFigures,
  NetworkFigures,
  PathFigures,
} from "./questions/bench/types.ts";
export type { ExplainOptions, ExplainProgress, Explanation, Fix } from "./questions/explain/types.ts";
export type * from "./questions/load/types.ts";
export type * from "./questions/path/types.ts";
export { bisect, changedVerdicts, shrink, sweep, sweepCsv, sweepJunit } from "./questions/sweep/library.ts";
export type { SweepResult, SweepRun, Verdict } from "./questions/sweep/result.ts";
export type * from "./questions/sweep/types.ts";
export type { ClusterCheck, ClusterOptions, Mesh, Plan, PlanItem, Reason } from "./repair/plan/types.ts";
export type { Dependency } from "./search/exchange/types.ts";
export { ScenarioError } from "./util/errors.ts";
