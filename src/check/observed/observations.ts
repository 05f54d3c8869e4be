/** Joins what was observed on the real nodes with the result of the emulation. */

import type { Journey } from "../../engine/trace/journey.ts";
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ESP } from "../../engine/wire/ipv4.ts";
import { fault } from "../../inspect/failure/failure.ts";
import { causeKey, pathFinding } from "../../inspect/failure/mismatch.ts";
import { objectAt, objectId } from "../../inspect/failure/object.ts";
import type { Observation } from "../../lab/import/probes.ts";
import type { Lab } from "../../lab/lab.ts";
import { type Doubt, guessed, skipped } from "../../lab/verdict.ts";
import { groupBy } from "../../util/group-by.ts";
import { shortList } from "../../util/list-text.ts";
import { combine, type Evidence, leftOpen, withEvidence } from "../duties/duties.ts";
import type { Duty } from "../duties/duty-list.ts";
import type { CheckResult, Finding } from "../duties/finding.ts";
import { type Comparison, isDescribed, type Observed, observedIn, pairOf } from "./compare.ts";
import { faultsOutside, type PathLoss } from "./contrast.ts";
import { untestedBetween } from "./coverage.ts";
import {
  absentHosts,
  checkNodeStates,
  type DumpedMember,
  driverWarnings,
  dumpedMembers,
  uncheckedNodeDoubts,
} from "./dumped-members.ts";
import { lostNodeAdvice, rootOf } from "./inference.ts";
import type { PathCoverage } from "./types.ts";
import { COLLECT_PROBES, commonEnd, DESCRIBE, probeText } from "./wording.ts";

function dutyOf({ observation: { role }, outer }: Comparison): Duty {
  if (role === "gossip") return "control";
  if (role === "server") return "published-ports";
  return role === "overlay" && outer?.proto === IPPROTO_ESP ? "encryption" : role;
}

/** Reports whether a loss follows from dumped state that the lab does not copy, such as IPsec keys or a rate limit's tokens. */
const isDueTo = ({ cause, duty, isStaleState }: Finding, { from, to, lost, criterion }: PathLoss): boolean =>
  (duty === "rate" && criterion === "chance") ||
  (!isStaleState &&
    [from, to].includes(cause.machine) &&
    (cause.code === "node-address" || (cause.code === "overlay-state" && duty === dutyOf(lost[0]))));

/** The lost probes that a fault in the dumps accounts for. They stay so in the fresh runs in which that fault is repaired. */
const accounted = new WeakSet<Comparison>();

/** Returns a finding for each direction and duty of one fault. */
function findingsOf(losses: readonly PathLoss[]): Finding[] {
  const { code, message, advice } = DESCRIBE[losses[0].criterion](losses);
  const standIn = commonStandIn(losses);
  const cause = fault(
    code,
    objectAt(
      standIn ?? commonEnd(losses),
      "path",
      `${losses[0].criterion} ${losses.map(pairOf)} ${losses[0].lost[0].observation.role}`,
    ),
    message,
  );
  return losses.flatMap((loss) =>
    groupBy(loss.lost, dutyOf).flatMap(([first]) => {
      const { from, to } = loss;
      // The request or its reply may have been lost, whichever node has sent the probe.
      const ways = [[from, to], ...(loss.isDirected ? [] : [[to, from]])];
      const duty = dutyOf(first);
      const problem = `on ${first.observation.protocol === "udp" ? first.to : first.from}, ${probeText(first)}, although the lab delivers the same packets`;
      return ways.map(
        ([sender, receiver]): Finding => ({
          ...pathFinding(sender, receiver, problem, cause),
          advice: losses.some(({ isDirected }) => isDirected)
            ? advice
            : `${advice} The probes do not show the direction.`,
          duty,
          blocksControl: duty === "control" || duty === "api",
        }),
      );
    }),
  );
}

/** Returns the middle one of the machines without a dump on a path, which stands for all of them. */
function commonStandIn(losses: readonly PathLoss[]): string | undefined {
  const { standIns } = losses[0].lost[0].outer!;
  return standIns[standIns.length >> 1];
}

/** Returns the findings whose traffic has really passed. Where one real probe fails too, the cause stands. */
function refutedFindings(findings: readonly Finding[], comparisons: readonly Comparison[]): Finding[] {
  return groupBy(findings, causeKey).flatMap((group) => {
    const pairs = group.flatMap(({ link }) => (link?.state === "fails" ? pairOf(link) : []));
    const own = comparisons.filter(
      (one) => pairs.includes(pairOf(one)) && group.some(({ duty }) => duty === dutyOf(one)),
    );
    const outcomes = own.map(({ outcome }) => outcome);
    return outcomes.includes("only-emulated-fails") && !outcomes.includes("both-fail") ? group : [];
  });
}

function modelDoubts(comparisons: readonly Comparison[], refuted: readonly Finding[]): Evidence[] {
  const wrong = comparisons.find(({ outcome }) => outcome === "only-emulated-fails");
  if (wrong === undefined) return [];
  const reason = refuted.length === 0 ? "" : ` (${refuted[0].cause.message})`;
  const what = `from ${wrong.from} to ${wrong.to}, ${probeText(wrong)}, but the lab loses them${reason}, so it differs from the real network`;
  const remedy = "collect again while nothing changes, and add the dumps of the routers";
  return leftOpen([dutyOf(wrong)], guessed(what, remedy));
}

/** Warns of what slows traffic down without stopping it. */
function lossWarnings({ runs, comparisons }: Observed): string[] {
  const lossy = comparisons.find(
    ({ outcome, observation: { sent, answered } }) => outcome === "both-work" && answered < sent,
  );
  const reassembling = [...runs].flatMap(([name, { growth }]) => (growth.ReasmOKs > 0 ? name : []));
  return [
    ...(lossy ? [`from ${lossy.from} to ${lossy.to}, ${probeText(lossy)}`] : []),
    ...(reassembling.length > 0
      ? [
          `${shortList(reassembling)} reassembled fragments during the probes, so full-size overlay packets exceed the path's MTU, or one that a node has learned earlier; \`tracepath\` shows it`,
        ]
      : []),
  ];
}

/** Reports the unanswered probes that have led to no finding. A peer without a dump leaves the reason open. */
function unansweredProbes(
  { runs, comparisons }: Observed,
  nodes: readonly string[],
): Pick<Evidence, "doubts" | "warnings"> {
  const outcomes = new Map(comparisons.map(({ observation, outcome }) => [observation, outcome]));
  const silent = nodes.flatMap((name) =>
    (runs.get(name)?.observations ?? [])
      .filter(({ protocol, answered }) => protocol !== "icmp" && answered === 0)
      .map((one) => ({
        outcome: outcomes.get(one),
        text: `the probe of ${formatIpPort(one.address, one.port)}/${one.protocol} on ${name} got no answer`,
      })),
  );
  const unknown = silent.filter(({ outcome }) => outcome === undefined);
  const excused = silent.filter(({ outcome }) => outcome === "untested" || outcome === "only-real-fails");
  return {
    doubts: unknown
      .slice(0, 1)
      .map(({ text }) => skipped(text, "add the dump of the machine with that address")),
    warnings: excused
      .slice(0, 1)
      .map(({ text }) => `${text}, and the dumps do not show why; ${COLLECT_PROBES}`),
  };
}

/** Returns what stands against a result without any other fault or doubt. */
const leftOver = (lab: Lab, members: readonly DumpedMember[], nodes: readonly string[]): Evidence[] => [
  { duty: "control", scope: "unused", ...unansweredProbes(observedIn(lab), nodes) },
  { duty: "control", scope: "unused", doubts: uncheckedNodeDoubts(members, lab.orchestrators.nodes()) },
];

/** Adds the real probes, the nodes' states and their drivers to the result for one cluster. */
export function withObservations(lab: Lab, result: CheckResult): CheckResult {
  const members = dumpedMembers(lab.spec, result.nodes);
  if (members.length === 0) return result;
  const all = observedIn(lab);
  const comparisons = all.comparisons.filter(({ from }) => result.nodes.includes(from));
  const observed = { ...all, comparisons };
  const refuted = refutedFindings(result.findings, comparisons);
  const kept = result.findings.filter((one) => !refuted.includes(one));
  const faults = faultsOutside(observed);
  const outside = faults.flatMap((group): Evidence[] => {
    for (const loss of group) if (kept.some((finding) => isDueTo(finding, loss))) accounted.add(loss.lost[0]);
    const losses = group.filter(({ lost }) => !accounted.has(lost[0]));
    if (losses.length === 0) return [];
    const judged = losses.map((loss) => ({
      loss,
      root: loss.criterion === "port" ? rootOf(lab, members, loss) : null,
    }));
    const findings = groupBy(judged, ({ root }) => (root ? objectId(root.cause.object) : "")).flatMap(
      (same) => findingsOf(same.map(({ loss }) => loss)).map((one) => ({ ...one, ...same[0].root })),
    );
    const [{ duty, cause }] = findings;
    if (!isDescribed(lab.spec)) return [{ duty: duty!, scope: "part", findings }];
    const what = `real probes failed that work in this lab. ${cause.message}`;
    const remedy = `give that fault to a router of the lab, or repair it and ${COLLECT_PROBES}`;
    return leftOpen([duty!], guessed(what, remedy));
  });
  const own = combine([
    ...outside,
    ...(result.findings.length + result.doubts.length + faults.length === 0
      ? leftOver(lab, members, result.nodes)
      : []),
    ...modelDoubts(comparisons, refuted),
    ...checkNodeStates(members, (from, to) => lostNodeAdvice(lab, { from, to }), absentHosts(lab.spec)),
  ]);
  const links = result.links ?? result.findings.flatMap(({ link }) => link ?? []);
  const open = refuted.flatMap(({ link }) => (link ? pairOf(link) : []));
  const warnings = [
    ...own.warnings,
    ...(faults.length > 0 ? [] : lossWarnings(observed)),
    ...(members.length > 1 ? driverWarnings(members) : []),
  ];
  return {
    ...withEvidence({ ...result, findings: kept }, { ...own, warnings }),
    links: [
      ...links.map((link) => (open.includes(pairOf(link)) ? { ...link, state: "unchecked" as const } : link)),
      ...own.findings.flatMap(({ link }) => link ?? []),
    ],
  };
}

/** Returns what real probes have tested, or nothing unless a cluster has several dumped nodes. */
export function coverageOf(lab: Lab, clusters: readonly CheckResult[]): { observed?: PathCoverage } {
  const groups = clusters.map(({ nodes }) => dumpedMembers(lab.spec, nodes).map(({ name }) => name));
  if (groups.every(({ length }) => length < 2)) return {};
  const observed = observedIn(lab);
  const probedBy = groups.flat().filter((name) => observed.runs.has(name));
  const untested = probedBy.length === 0 ? [] : groups.flatMap((names) => untestedBetween(observed, names));
  return { observed: { probedBy, untested } };
}

/** Returns the real probe of `collect --to` that has repeated a request from the same machine. */
export function serverProbeOf(lab: Lab, { hops: [first], packet }: Journey): Observation | undefined {
  const { daddr, dport } = first.before;
  const isSame = ({ role, address, port }: Observation): boolean =>
    role === "server" && packet.protocol === "tcp" && address === daddr && port === dport;
  return observedIn(lab).runs.get(first.machine)?.observations.find(isSame);
}

/** Returns a doubt if a request arrives in the lab, but its real probe has failed. */
export function serverDoubt(lab: Lab, request: Journey): Doubt | [] {
  const probe = request.fate.kind === "arrived" ? serverProbeOf(lab, request) : undefined;
  if (probe === undefined || (probe.answered > 0 && !probe.isRefused)) return [];
  const { address, port, isRefused } = probe;
  return guessed(
    `the real probe of ${formatIpPort(address, port)} from ${request.hops[0].machine} ${isRefused ? "was refused" : "got no reply"}, so the network outside the dumps blocks it`,
    `open ${port}/tcp in each security group, firewall and router on that path, and probe again`,
  );
}

/** Returns a doubt for each fault that real probes have met between the machines of a request. */
export const probeDoubts = (lab: Lab, machines: readonly string[]): Doubt[] =>
  faultsOutside(observedIn(lab))
    .map((losses) => losses.filter(({ from, to }) => machines.includes(from) && machines.includes(to)))
    .map((losses) =>
      losses.filter(({ lost }) => lost.some(({ observation }) => observation.role !== "server")),
    )
    .filter(({ length }) => length > 0)
    .map((losses) =>
      guessed(
        `real probes failed that work in the lab. ${DESCRIBE[losses[0].criterion](losses).message}`,
        "run `meshwire check` on the dumps, repair that fault, and repeat the real request",
      ),
    );
