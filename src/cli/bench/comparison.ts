/** The notes on a benchmark's figures. */

import { faultOf } from "../../questions/bench/figures.ts";
import { P99_REQUESTS } from "../../questions/bench/request.ts";
import { bySetUp } from "../../questions/bench/summary.ts";
import { scopedTexts, withScope } from "../../questions/set-ups.ts";
import { plural } from "../../util/plural.ts";
import type { BenchRun } from "./run.ts";

export const NOISY_NOTE =
  "this computer is too noisy for the emulator's times; the other figures are not affected";

function runNotes(run: BenchRun, hasAllFigures: boolean): string[] {
  const { kernel, path, responsePath, network, loaded, loadNotes, noisy } = run;
  const fault = faultOf(run);
  const ways = [...(path.fragmented ? ["to"] : []), ...(responsePath?.fragmented ? ["from"] : [])];
  const direction = `on the way ${ways.join(" and ")} the server`;
  return [
    ...[...(kernel?.notes ?? []), ...(kernel?.failure ? [`not measured: ${kernel.failure}`] : [])].map(
      (text) => `--kernel: ${text}`,
    ),
    ways.length > 0 &&
      (path.mssBytes === null
        ? `the datagrams are fragmented ${direction}, because an MTU is too small for them`
        : `full packets are fragmented ${direction}; lower the MTU of the inner network`),
    fault !== null && `\`meshwire explain\` finds why ${fault}`,
    network.goodputBitsPerSecond === null &&
      "goodput has no value, because no link limits it and CPU time is not modelled",
    [network.account, network.responseAccount].some((account) => account?.[0]?.carriesAcks) &&
      "ACKs fill the return path, so the goodput depends on how many of them its queue drops; in a cluster, the idle transfer keeps that queue short, and its goodput may be too low",
    ...loadNotes,
    hasAllFigures &&
      loaded !== null &&
      loaded.requests < P99_REQUESTS &&
      `under load, p99 is only the slowest of ${plural(loaded.requests, "request")}; a longer --duration sends more`,
    hasAllFigures && noisy && NOISY_NOTE,
  ].filter((note) => typeof note === "string");
}

/** Returns a note if a run uses fewer backends than another with the same path and tasks, as a hash scheduler can. */
function unusedBackendNotes(run: BenchRun, runs: readonly BenchRun[]): string[] {
  const used = ({ loaded, network }: BenchRun): number => (loaded ?? network).backends.length;
  const alike = runs.filter(
    ({ path, conditions }) =>
      path.namespaces === run.path.namespaces && conditions.tasks?.running === run.conditions.tasks?.running,
  );
  // A task that was replaced during one run adds a name, and no backend.
  const counts = bySetUp(alike).map((seeds) => Math.min(...seeds.map(used)));
  const most = Math.min(Math.max(...counts), run.conditions.tasks?.running ?? Infinity);
  return run.network.failedRequests === 0 && used(run) > 0 && used(run) < most
    ? [
        `only ${used(run)} of ${most} backends answered; if the load balancer hashes addresses, the figures depend on those of the clients, so give more with --from`,
      ]
    : [];
}

/** Returns the warnings that the figures alone do not show. Without `hasAllFigures`, it omits those about percentiles and the emulator. */
export const notesOf = (runs: readonly BenchRun[], hasAllFigures = true): string[] =>
  scopedTexts(runs, (run) => [...runNotes(run, hasAllFigures), ...unusedBackendNotes(run, runs)]).map(
    withScope,
  );
