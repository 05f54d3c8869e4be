/** A proxy has recorded that its servers failed a client. The connections to those servers may show why. */

import { SEC } from "../../engine/sim/sim.ts";
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import type { BackendFailure, BackendProblem, FailedServer } from "../../host/socket-records.ts";
import { namespaceOf } from "../../lab/network/underlay.ts";
import { strerror } from "../../util/errors.ts";
import { firstResult } from "../../util/first-result.ts";
import { placeText } from "../../util/place-text.ts";
import { limitFault, refusalsIn } from "../causes/table-limit.ts";
import { type Fault, fault, isKnown } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import { CONVERGE_S, thenWait } from "../fix/remedy.ts";
import { asFailed, type Diagnoser, type Observed } from "./diagnoser.ts";
import { backendFailureOf, openedFor, receiverOf } from "./ownership.ts";

const MAX_NAMED_SERVERS = 3;
/** The number of a proxy's failed connections that are examined. */
const MAX_UPSTREAMS = 6;

function problemText(problem: BackendProblem): string {
  switch (problem.kind) {
    case "check":
      return `failed its health checks (${problem.result})`;
    case "withheld":
      return `is out of rotation (${problem.setting})`;
    case "timeout":
      return `was silent for ${problem.limitNs / SEC} s (${problem.setting})`;
    case "error":
      return `failed with "${strerror(problem.errno)}"`;
    case "closed":
      return "closed the connection before its response";
    case "invalid":
      return "sent an invalid response";
  }
}

const isRemoved = ({ problem }: FailedServer): boolean =>
  problem.kind === "check" || problem.kind === "withheld";

function failureText({ program, pool, servers }: BackendFailure, place: string): string {
  const predicate = servers.every(isRemoved) ? "has no server left for" : "gives up on";
  const named = servers
    .slice(0, MAX_NAMED_SERVERS)
    .map(({ addr, port, problem }) => `${formatIpPort(addr, port)} ${problemText(problem)}`);
  if (servers.length > named.length) named.push(`and ${servers.length - named.length} more`);
  const start = `${program} (${place}) ${predicate} ${pool}`;
  return named.length === 0 ? start : `${start}: ${named.join("; ")}`;
}

/** Returns the first known fault among the connections that the receivers of some requests have opened, and that failed. */
export function upstreamFault(
  diagnoser: Diagnoser,
  requests: readonly Observed[],
  all: readonly Observed[],
  limit: number,
): Fault | undefined {
  return new Set(requests.flatMap((request) => openedFor(diagnoser.lab, request, all)))
    .values()
    .map(asFailed)
    .filter(({ keyPacket, outcome }) => keyPacket >= 0 && outcome !== "lossy")
    .take(limit)
    .map((one) => diagnoser.faultOf(one))
    .find(isKnown);
}

/** Returns the fault that kept a proxy from its servers, if the kernel or the packets show one. */
function rootFault(diagnoser: Diagnoser, request: Observed, { servers }: BackendFailure): Fault | undefined {
  const { lab, observed } = diagnoser;
  const { machine, netns } = receiverOf(request);
  const ns = namespaceOf(lab, machine, netns);
  const hasNoPort = servers.some(
    ({ problem }) => problem.kind === "error" && problem.errno === "EADDRNOTAVAIL",
  );
  const refusal =
    ns && hasNoPort && refusalsIn(ns, "local-ports", request.packets[0].path.stops[0].timeNs).at(-1);
  if (refusal) return diagnoser.faultOfDelivered(request, () => limitFault(lab, refusal))!;
  // Without a route, the proxy has sent no packet.
  const unrouted = servers.find(({ problem }) => problem.kind === "error" && problem.errno === "ENETUNREACH");
  const known =
    ns && unrouted && firstResult(diagnoser.diagnoses, (one) => one.missingRouteFault?.(ns, unrouted.addr));
  if (known) return diagnoser.faultOfDelivered(request, () => known)!;
  return upstreamFault(diagnoser, [request], observed, MAX_UPSTREAMS);
}

/** Explains a connection whose receiver is a proxy that has recorded a failure for it; otherwise returns null. */
export function proxyBackendFault(diagnoser: Diagnoser, request: Observed): Fault | null {
  const failure = backendFailureOf(diagnoser.lab, request);
  if (failure === undefined) return null;
  const proxy = receiverOf(request);
  const text = failureText(failure, placeText(proxy));
  const isChecked = failure.servers.some(({ problem }) => problem.kind === "check");
  const root = rootFault(diagnoser, request, failure);
  if (root === undefined) {
    const found = diagnoser.faultOfDelivered(request, () =>
      fault("no-backend", objectAt(proxy, "service"), text),
    )!;
    return isChecked ? { ...found, needsProbes: true, awaitsChecks: true } : found;
  }
  // A server returns only after it has passed several checks.
  const remedies = thenWait(root.remedies, isChecked ? CONVERGE_S : 0);
  return { ...root, ...(isChecked && { isRoot: true }), remedies, evidence: [...root.evidence, text] };
}
