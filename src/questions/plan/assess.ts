/** Answers whether a cluster works from every node: the table of its nodes, the reasons, and one plan. */

import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { checkLab, type LabCheck } from "../../lab/check/check-lab.ts";
import type { Deployment, Flow, Member } from "../../lab/check/deployment.ts";
import type { Finding } from "../../lab/check/finding.ts";
import type { Focus } from "../../lab/check/focus.ts";
import { fault } from "../../lab/diagnosis/failure.ts";
import { commandsOf, type Remedy } from "../../lab/diagnosis/remedy.ts";
import type { CommandResult } from "../../lab/file/command-result.ts";
import type { LoadedLabFile } from "../../lab/file/run.ts";
import type { Lab } from "../../lab/lab.ts";
import { shortList } from "../../lab/reach/wording.ts";
import { judge } from "../../lab/verdict.ts";
import { sharedAddressObstacles } from "./designs.ts";
import { entrancesOf } from "./entrances.ts";
import { portLabel } from "./flows.ts";
import { isExposed, presentLayout } from "./layouts.ts";
import { reasonsOf, rootFindings, suspectedReasons } from "./reasons.ts";
import { distinct, type Repair } from "./repairs.ts";
import { searchPlan, type Unsolved, type Verified } from "./search.ts";
import { type Positions, positionsOf } from "./sites.ts";
import { deploymentOf } from "./trial.ts";
import type { Assessment, LinkState, Mesh, Plan } from "./types.ts";

const UNENCRYPTED = "overlay traffic crosses the internet unencrypted";
const NO_DOOR =
  "no client outside can enter: obtain a public address for a node, or run a proxy on a public host";
const AT_PROMPT =
  "A plan needs fresh runs of a lab file: save the lab, and run `meshwire check` on the file.";
const OF_DUMPS = "Dumps have no daemons on which to try one.";

/** A lab whose commands have finished. */
export interface Examined {
  readonly lab: Lab;
  /** The file from which fresh runs start, and the results of its commands. The prompt has neither. */
  readonly loaded?: LoadedLabFile | undefined;
  readonly results?: readonly CommandResult[] | undefined;
}

/** What is known before any plan is tried. */
export interface Survey {
  readonly check: LabCheck;
  readonly mesh: Mesh;
  readonly deployment: Deployment | null;
  readonly positions: Positions;
  readonly missingEntrances: readonly Flow[];
  readonly lacksDoor: boolean;
  /** Only some nodes were probed, and the trials of a plan probe only those that it changes. */
  readonly isFocused: boolean;
}

/** Adds the faults that no probe of a running node shows. A join that the network stopped is such a fault, and no doubt. */
function withIntent(
  check: LabCheck,
  { loaded }: Examined,
  deployment: Deployment | null,
  shut: readonly Flow[],
  relay: Repair | null,
): LabCheck {
  const absent = (deployment?.members ?? []).filter(
    ({ name, state }) => state === "absent" && !check.nodes.includes(name),
  );
  const added = [
    ...absent.map(({ name }): Finding => {
      const cause = fault("node-address", name, `The join of ${name} did not reach a manager`);
      return { where: name, problem: "it is not in the cluster", cause };
    }),
    ...shut.map((flow): Finding => {
      const cause = fault("nat-no-mapping", flow.to, "No gateway lets clients call a published port");
      return {
        where: `${flow.from} -> ${flow.to}`,
        problem: `${portLabel(flow)} (${flow.use}) is closed`,
        cause,
      };
    }),
    ...(relay === null
      ? []
      : [
          {
            where: relay.machine,
            problem: "it forwards no published port",
            cause: fault(relay.code, relay.machine, relay.message),
          },
        ]),
  ];
  const places = (deployment?.stoppedJoins ?? []).map((line) => `${loaded?.labFile.source.file}:${line}:`);
  const doubts = check.doubts.filter(({ what }) => !places.some((place) => what.startsWith(place)));
  const findings = [...check.findings, ...added];
  // Findings without the verdict `false` rest on something that is not modelled.
  const isUnproven = check.verdict !== "false" && check.findings.length > 0;
  const judgement = isUnproven ? {} : judge(findings.length > 0, doubts);
  return { ...check, findings, ...judgement };
}

function linksOf(check: LabCheck, names: readonly string[], members: readonly Member[]): LinkState[][] {
  const hasJoined = (name: string): boolean =>
    check.nodes.includes(name) && !members.some((one) => one.name === name && one.state === "absent");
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

/** Probes the cluster. Virtual time passes. */
export function surveyCluster(examined: Examined, family?: IpFamily, focus: Focus = null): Survey {
  const { lab, results = [] } = examined;
  const probed = checkLab(lab, family, focus);
  const deployment = deploymentOf(lab, results);
  const positions = positionsOf(lab);
  const intended = [...probed.nodes, ...(deployment?.members ?? []).map(({ name }) => name)];
  const names = [...lab.machines.keys()].filter((name) => intended.includes(name));
  // Dumps do not show the gateways.
  const {
    entrances: all,
    missing,
    lacksDoor,
    relay,
  } = deployment === null || family === 6
    ? { entrances: [], missing: [], lacksDoor: false, relay: null }
    : entrancesOf(lab, positions, names);
  // A node that has yet to join can become the entrance, but is none now.
  const entrances = all.filter(({ node }) => probed.nodes.includes(node));
  const check = withIntent(probed, examined, deployment, missing, relay);
  const nodes = names.map((name) => ({ name, site: positions.get(name)?.site ?? name }));
  return {
    check,
    mesh: { nodes, links: linksOf(check, names, deployment?.members ?? []), entrances },
    deployment,
    positions,
    missingEntrances: missing,
    lacksDoor,
    isFocused: focus !== null,
  };
}

const withoutCommands = (status: Plan["status"], advice: string | null): Plan => ({
  status,
  commands: [],
  steps: [],
  disruptions: [],
  advice,
});

function verifiedPlan(
  { repairs, applied }: Verified,
  findings: readonly Finding[],
): Pick<Assessment, "plan" | "reasons"> {
  const changes = repairs.flatMap((repair) => repair.changes);
  const parts = repairs.map((repair) =>
    repair.changes
      .flatMap(({ steps }) => steps)
      .map((step) => applied.get(step) ?? commandsOf({ steps: [step] })[0]),
  );
  const plan: Plan = {
    status: "verified",
    commands: parts.flat(),
    steps: changes.map(({ title, steps }) => ({
      title,
      machines: distinct(steps.filter(({ kind }) => kind !== "wait").map(({ machine }) => machine)),
      commands: steps.map((step) => ({
        ...commandsOf({ steps: [step] })[0],
        ...(step.binds !== undefined && { output: `<${step.binds}>` }),
      })),
    })),
    disruptions: distinct(changes.flatMap(({ disruption }) => disruption ?? [])),
    advice: null,
  };
  return { plan, reasons: reasonsOf(repairs, findings, parts) };
}

function outcomeOf(
  { lab, loaded }: Examined,
  survey: Survey,
  progress: (text: string) => void,
): Verified | Unsolved {
  const { check, deployment, positions, missingEntrances: entrances, lacksDoor, isFocused } = survey;
  const untried = (advice: string): Unsolved => {
    const [reason = null] = sharedAddressObstacles(deployment?.members ?? []);
    return { status: "not-found", reason, advice };
  };
  if (lab.spec.machines.some(({ name, imported }) => imported && check.nodes.includes(name)))
    return untried(OF_DUMPS);
  if (loaded === undefined) return untried(AT_PROMPT);
  if (deployment === null) return untried("No manager is running, so no plan was tried.");
  if (!deployment.members.every(({ name }) => positions.has(name)))
    return untried("A plan needs an IPv4 address on every node.");
  return searchPlan({ loaded, lab, deployment, positions, entrances, lacksDoor, isFocused }, check, progress);
}

export interface Assessed extends LabCheck, Assessment {
  /** The steps of a verified plan, or null. */
  readonly remedy: Remedy | null;
}

/** Searches for a plan if the survey has found a fault. */
export function assess(examined: Examined, survey: Survey, progress: (text: string) => void): Assessed {
  const { check, mesh, deployment } = survey;
  const { findings, verdict } = check;
  const plain = deployment?.plainNetworks ?? [];
  const exposure = (layout = deployment && presentLayout(deployment)) =>
    layout && isExposed(layout) && plain.length > 0 ? [`${UNENCRYPTED} (${shortList(plain)})`] : [];
  const shut = ({ lacksDoor }: Pick<Survey, "lacksDoor">) => (lacksDoor ? [NO_DOOR] : []);
  if (verdict !== "false") {
    const plan =
      verdict === "true"
        ? withoutCommands("not-needed", null)
        : withoutCommands("not-found", "The check is undecided, so no plan was tried.");
    return {
      ...check,
      mesh,
      plan,
      remedy: null,
      reasons: suspectedReasons(findings),
      warnings: [...check.warnings, ...shut(survey), ...exposure()],
    };
  }
  const outcome = outcomeOf(examined, survey, progress);
  if (outcome.status === "verified") {
    // The warnings and doubts that the plan removes were consequences.
    const left = outcome.warnings.map((one) =>
      check.warnings.includes(one) ? one : `after the plan, ${one}`,
    );
    const warnings = [...left, ...shut(outcome), ...exposure(outcome.layout)];
    const doubts = check.doubts.filter(({ what }) => outcome.doubts.some((one) => one.what === what));
    const remedy = { steps: [...outcome.applied.keys()] };
    return { ...check, mesh, ...verifiedPlan(outcome, findings), remedy, warnings, doubts };
  }
  const { status, reason, advice } = outcome;
  const isExplained = ({ link, isStaleState, cause }: Finding) =>
    reason !== null && (link !== undefined || isStaleState || cause.code === "node-address");
  const reasons = [
    ...reasonsOf(reason === null ? [] : [reason], findings.filter(isExplained), null),
    ...suspectedReasons(rootFindings(findings).filter((one) => !isExplained(one))),
  ];
  return {
    ...check,
    mesh,
    plan: withoutCommands(status, advice),
    remedy: null,
    reasons,
    warnings: [...check.warnings, ...exposure()],
  };
}
