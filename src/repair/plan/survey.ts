/** Probes a cluster, and compares it with what its operator has asked for. */

import type { Deployment, Flow, Member } from "../../check/deployment/deployment.ts";
import { withFailures } from "../../check/duties/duties.ts";
import type { Finding } from "../../check/duties/finding.ts";
import type { Focus } from "../../check/duties/focus.ts";
import { assumptionsOf } from "../../check/verdict/assumptions.ts";
import { checkLab, type LabCheck } from "../../check/verdict/check-lab.ts";
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { distinctFaults, type Fault, fault, isKnown } from "../../inspect/failure/failure.ts";
import { ownRemedies } from "../../inspect/failure/machine-owner.ts";
import { localFinding } from "../../inspect/failure/mismatch.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import type { CommandResult } from "../../lab/file/command-result.ts";
import type { Lab } from "../../lab/lab.ts";
import { type Assumption, judge } from "../../lab/verdict.ts";
import { causesOfRequest, lossesOfRequest, type Wanted } from "../../search/request.ts";
import { distinct } from "../../util/group-by.ts";
import type { Problem } from "../design/designs.ts";
import { portLabel } from "../design/flows.ts";
import type { Repair } from "../design/repairs.ts";
import { type Positions, positionsOf } from "../design/sites.ts";
import { withSourceLine } from "../lines/source-line.ts";
import { coldVerdict, type Source } from "../trial/cold-start.ts";
import { deploymentOf, isDumped } from "../trial/trial.ts";
import { entrancesOf } from "./entrances.ts";
import { designFault, remedyMove } from "./items.ts";
import { rootFindings } from "./reasons.ts";
import type { LinkState, Mesh } from "./types.ts";

/** A lab whose commands have finished. */
export interface Examined extends Source {
  readonly lab: Lab;
  /** The results of the lab file's commands. The prompt has none. */
  readonly results?: readonly CommandResult[] | undefined;
  /** A program may have changed the lab since the file ran. */
  readonly mayDiffer?: boolean | undefined;
}

/** What is known before any plan is tried. */
export interface Survey {
  readonly check: LabCheck;
  readonly mesh: Mesh;
  readonly assumed: readonly Assumption[];
  readonly deployment: Deployment | null;
  readonly positions: Positions;
  readonly missingEntrances: readonly Flow[];
  readonly lacksDoor: boolean;
  /** The IP family to which the probes of workloads were limited. */
  readonly family: IpFamily | undefined;
}

/** Returns the mistakes in the operator's own lines that stop some connections. */
const mistakesOf = (lab: Lab, wanted: readonly Wanted[]): Fault[] =>
  (wanted.length === 0 ? [] : causesOfRequest(lab, wanted, undefined, true).proven)
    .filter(({ edit }) => edit.rank !== "ordinary")
    .map(({ cause }) => cause);

function entranceFault(lab: Lab, { from, to, protocol, address, port }: Flow): Fault {
  const [mistake] =
    protocol === "esp" ? [] : mistakesOf(lab, [{ from: lab.machine(from).hostNs, protocol, address, port }]);
  return (
    mistake ??
    fault("nat-no-mapping", objectAt(to, "forward"), "No gateway lets clients call a published port")
  );
}

/** Returns the mistakes that keep a machine from a manager. Without one, only a design can help. */
function joinFaults(lab: Lab, { name, called }: Member): Fault[] {
  const { isOn, hostNs: from } = lab.machine(name);
  const manager = lab.orchestrators.nodes().find(({ isManager }) => isManager);
  const ports = lab.orchestrators.controlPorts.filter(
    ({ port, usedBy }) => isOn && usedBy && manager?.controlPorts.includes(`${port}/tcp`),
  );
  const callsTo = (address?: number): Wanted[] =>
    ports.map(({ port }) => ({ from, protocol: "tcp", address: address ?? manager!.address, port }));
  const found = mistakesOf(lab, callsTo());
  if (found.length > 0) return found;
  const reasons = lossesOfRequest(lab, callsTo(called), ({ suspicion }) => suspicion).filter(isKnown);
  const message = [
    `The join of ${name} did not reach a manager`,
    ...reasons.slice(0, 1).map((one) => one.message),
  ];
  return [fault("node-address", objectAt(name, "node-address"), message.join(". "))];
}

/** Adds the faults that no probe of a running node shows. A join that the network stopped is such a fault, and no doubt. */
export function withIntent(
  lab: Lab,
  check: LabCheck,
  deployment: Deployment | null,
  shut: readonly Flow[],
  relay: Repair | null,
): LabCheck {
  const absent = (deployment?.members ?? []).filter(
    ({ name, state }) => state === "absent" && !check.nodes.includes(name),
  );
  const joins = absent.flatMap((member) =>
    joinFaults(lab, member).map(
      (cause): Finding => ({
        ends: [member.name],
        problem: "it is not in the cluster",
        cause,
        duty: "control",
        ...(cause.correction && { blocksControl: true }),
      }),
    ),
  );
  const closed = shut.map(
    (flow): Finding => ({
      ends: [flow.from, flow.to],
      problem: `${portLabel(flow)} (${flow.use}) is closed`,
      cause: entranceFault(lab, flow),
    }),
  );
  if (relay !== null) closed.push(localFinding("it forwards no published port", designFault(relay)));
  const added = [...joins, ...closed.map((one): Finding => ({ ...one, duty: "published-ports" }))];
  const doubts = check.doubts.filter(({ line }) => !deployment?.stoppedJoins?.some((one) => one === line));
  const findings = [...check.findings, ...added];
  // Findings without the verdict `false` rest on something that is not modelled.
  const isUnproven = check.verdict !== "false" && check.findings.length > 0;
  const judgement = isUnproven ? {} : judge(findings.length > 0, doubts);
  const duties = isUnproven ? check.duties : withFailures(check.duties, added);
  return { ...check, findings, duties, ...judgement };
}

export function linksOf(
  check: LabCheck,
  names: readonly string[],
  members: readonly Member[],
): LinkState[][] {
  const hasJoined = (name: string): boolean =>
    check.nodes.includes(name) &&
    !check.absent.includes(name) &&
    !members.some((one) => one.name === name && one.state === "absent");
  const states = new Map<string, LinkState>();
  for (const { from, to, state } of check.links)
    if (states.get(`${from} ${to}`) !== "fails") states.set(`${from} ${to}`, state);
  const stateOf = (from: string, to: string): LinkState => {
    if (from === to) return "ok";
    if (![from, to].every(hasJoined)) return "fails";
    return (
      states.get(`${from} ${to}`) ??
      ([from, to].some((name) => check.unprobed.includes(name)) ? "unchecked" : "ok")
    );
  };
  return names.map((from) => names.map((to) => stateOf(from, to)));
}

/** `general` has the states of the links without the faults of single networks. */
function failingNetworksOf({ links }: LabCheck, general: LinkState[][]): Pick<Mesh, "failingNetworks"> {
  const failing = distinct(links.flatMap(({ state, networks = [] }) => (state === "fails" ? networks : [])));
  return failing.length === 0 || general.flat().includes("fails") ? {} : { failingNetworks: failing };
}

/** Probes the cluster. Virtual time passes. */
export function surveyCluster(examined: Examined, family?: IpFamily, focus: Focus = null): Survey {
  const { lab, results = [] } = examined;
  const probed = checkLab(
    lab,
    family,
    focus,
    focus === null ? (found) => coldVerdict(lab, examined, found) : undefined,
  );
  const deployment = deploymentOf(lab, results);
  const positions = positionsOf(lab);
  const members = deployment?.members ?? [];
  const intended = [...probed.nodes, ...probed.absent, ...members.map(({ name }) => name)];
  const names = [...lab.machines.keys()].filter((name) => intended.includes(name));
  // Dumps do not show the gateways.
  const outside = deployment === null || family === 6 ? undefined : entrancesOf(lab, positions, names);
  const { entrances: all = [], missing = [], lacksDoor = false, relay = null } = outside ?? {};
  // A node that has yet to join can become the entrance, but is none now.
  const entrances = all.filter(({ node }) => probed.nodes.includes(node));
  const whole = withIntent(lab, probed, deployment, missing, relay);
  const corrected = distinct(whole.findings.map(({ cause }) => cause)).filter(({ correction }) => correction);
  const located = new Map(
    corrected.map((one) => [one, examined.loaded && withSourceLine(examined.loaded, lab, one)]),
  );
  const check = {
    ...whole,
    findings: whole.findings.map((one) => ({ ...one, cause: located.get(one.cause) ?? one.cause })),
  };
  const general = { ...check, links: check.links.filter(({ networks }) => !networks) };
  const nodes = names.map((name) => ({ name, site: positions.get(name)?.site ?? name }));
  return {
    check,
    mesh: {
      nodes,
      links: linksOf(check, names, members),
      ...failingNetworksOf(check, linksOf(general, names, members)),
      entrances,
    },
    assumed: assumptionsOf(lab),
    deployment,
    positions,
    missingEntrances: missing,
    lacksDoor,
    family,
  };
}

export const hasDumpedNodes = (lab: Lab, { check }: Survey): boolean =>
  [...check.nodes, ...check.absent].some((name) => isDumped(lab, name));

/** Returns null if no design can be computed: for dumps, without a manager, or if a node has no IPv4 address. */
export function problemOf({ lab, loaded }: Examined, survey: Survey): Problem | null {
  const { deployment, positions, missingEntrances: entrances } = survey;
  if (loaded === undefined || deployment === null || hasDumpedNodes(lab, survey)) return null;
  const isPlaced = deployment.members.every(({ name }) => positions.has(name));
  const mistakes = distinctFaults(
    survey.check.findings.flatMap(({ cause }) => (cause.correction ? cause : [])),
  );
  const corrections = mistakes.flatMap((one) =>
    ownRemedies(lab, one.remedies).map((remedy) => remedyMove(one, remedy)),
  );
  const causes = rootFindings(survey.check.findings).map(({ cause }) => cause);
  return isPlaced ? { loaded, lab, deployment, positions, entrances, corrections, causes } : null;
}
