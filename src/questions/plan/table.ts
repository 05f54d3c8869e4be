/** Summarises a mesh in one sentence and one table. The terminal and the report's page both show them. */

import { DUTIES } from "../../check/duties/duty-list.ts";
import { isOfQuorum } from "../../check/duties/finding.ts";
import { coverageText } from "../../check/observed/wording.ts";
import type { LabCheck } from "../../check/verdict/check-lab.ts";
import type { Assumption } from "../../lab/verdict.ts";
import type { Entrance, LinkState, Mesh, Plan } from "../../repair/plan/types.ts";
import { groupBy } from "../../util/group-by.ts";
import { listText, shortList } from "../../util/list-text.ts";

/** A table of more nodes has a row and a column for each site. */
const MAX_NODES = 6;
const MAX_PAIRS = 4;
const WORST_FIRST: readonly LinkState[] = ["fails", "fragments", "unchecked"];

export interface Table {
  readonly labels: readonly string[];
  /** A cell has the worst state of its pairs of nodes. It has no state if it has no pair. */
  readonly rows: readonly (readonly { readonly state: LinkState | null; readonly text: string }[])[];
}

export function tableOf({ nodes, links }: Mesh, maxNodes = MAX_NODES): Table {
  const isBySite = nodes.length > maxNodes;
  const groups = groupBy([...nodes.keys()], (i) => (isBySite ? nodes[i].site : nodes[i].name));
  const cell = (senders: number[], receivers: number[]) => {
    const states = senders.flatMap((i) => receivers.filter((j) => j !== i).map((j) => links[i][j]));
    const state = WORST_FIRST.find((one) => states.includes(one)) ?? (states.length === 0 ? null : "ok");
    const count = states.filter((one) => one === state).length;
    return {
      state,
      text: state === null ? "-" : count === states.length ? state : `${state} ${count}/${states.length}`,
    };
  };
  return {
    labels: groups.map(([first, ...rest]) =>
      isBySite ? `${nodes[first].site} (${rest.length + 1})` : nodes[first].name,
    ),
    rows: groups.map((senders) => groups.map((receivers) => cell(senders, receivers))),
  };
}

/** Names the failing pairs, which a table with a row for each site only counts. Returns null for other tables. */
export function pairsText({ nodes, links }: Mesh): string | null {
  const state = WORST_FIRST.find((one) => links.some((row) => row.includes(one)));
  if (nodes.length <= MAX_NODES || state === undefined || state === "unchecked") return null;
  const pairs = links.flatMap((row, i) =>
    row.flatMap((one, j) => (one === state ? [[nodes[i].name, nodes[j].name]] : [])),
  );
  const start = state === "fails" ? "Traffic fails" : "Packets are fragmented";
  if (pairs.length <= MAX_PAIRS) return `${start} ${pairs.map(([a, b]) => `from ${a} to ${b}`).join(", ")}.`;
  const common = pairs[0].find((name) => pairs.every((pair) => pair.includes(name)));
  return common === undefined ? null : `${start} only between ${common} and other nodes.`;
}

export type Outcome = Pick<LabCheck, "verdict" | "findings" | "observed"> & {
  readonly doubts?: LabCheck["doubts"];
  readonly assumed?: readonly Assumption[];
};

export function headlineOf(
  { nodes, links, failingNetworks }: Mesh,
  { verdict, findings, observed, assumed = [], doubts = [] }: Outcome,
): string {
  const states = links.flat();
  const scope = nodes.length === 1 ? `on ${nodes[0].name}, the only node` : "from every node";
  const names = nodes.length > MAX_NODES ? `${nodes.length} nodes` : nodes.map(({ name }) => name).join(", ");
  const untested = observed && coverageText(observed);
  const claim = untested
    ? `No problems found on ${names}: the nodes are configured correctly. ${untested}`
    : `The mesh works ${scope}. No problems found between ${names}.${observed ? " Real probes confirm the path between them." : ""}`;
  if (verdict === "true")
    return nodes.length === 1
      ? `No problems found ${scope}.`
      : [claim, ...assumed.map(({ what }) => `This assumes that ${what}.`)].join(" ");
  if (verdict === "undecided" && doubts.some(({ failsCold }) => failsCold))
    return "Undecided: the nodes reach each other now, but not from a cold start.";
  if (verdict === "undecided")
    return `The check is incomplete: it is undecided whether the mesh works ${scope}.`;
  const quorum = findings.some(isOfQuorum) ? " The control plane has no quorum." : "";
  if (failingNetworks !== undefined)
    return `Overlay traffic in ${listText(failingNetworks, MAX_PAIRS)} does not work ${scope}.${quorum}`;
  if (states.includes("fails") || nodes.length === 1) return `The mesh does not work ${scope}.${quorum}`;
  if (states.includes("fragments") && findings.every(({ cause }) => cause.code === "mtu"))
    return "The nodes reach each other, but full-size packets are fragmented.";
  // The tests of these two duties would read as the opposite of the sentence's start.
  const duty = findings.find((one) => one.duty && one.duty !== "overlay" && one.duty !== "control")?.duty;
  const test = duty ? `the test that ${DUTIES[duty]}` : "another test";
  return `The nodes reach each other, but the cluster fails ${test}.${quorum}`;
}

export const FRESH_START = "If you have built nothing yet, skip the plan, and start from this lab:";
export const BREAKS = "After it, these commands of the lab no longer give their expected result:";

/** Joins clauses such as "restarts k3s on a" and "restarts k3s on a, b". */
function withMachinesJoined(clauses: readonly string[]): string[] {
  const parts = clauses.map((one) => /^(.* on )([\w.-]+(?:, [\w.-]+)*)$/.exec(one)?.slice(1) ?? [one, ""]);
  return groupBy(parts, ([action]) => action).map(
    (group) => group[0][0] + [...new Set(group.flatMap(([, names]) => names.split(", ")))].join(", "),
  );
}

/** Returns the disruptions of a plan as sentences. Those with the same single verb share one. */
export const disruptionText = (disruptions: readonly string[]): string =>
  groupBy(withMachinesJoined(disruptions), (one) => (one.includes(" and ") ? one : one.split(" ")[0]))
    .map(([first, ...rest]) => `It ${[first, ...rest.map((one) => one.replace(/^\S+ /, ""))].join(" and ")}.`)
    .join(" ") || "It restarts nothing.";

/** Says what the optional steps of a plan are for, and what they cost. */
export const optionalText = (disruptions: readonly string[]): string =>
  `This part only avoids fragments. ${disruptionText(disruptions)}`;

/** Returns what a plan disrupts, and which of its steps are optional. */
export function costText({ steps, disruptions, isOutageOptional }: Plan): string {
  const numbers = steps.flatMap(({ isOptional, number }) => (isOptional ? `${number}` : []));
  if (numbers.length === 0) return disruptionText(disruptions);
  const optional =
    numbers.length === 1
      ? `The optional step ${numbers[0]} only avoids fragments.`
      : `The optional steps ${listText(numbers)} only avoid fragments.`;
  return `${disruptionText(disruptions)} ${optional}${isOutageOptional ? " The other steps restart nothing." : ""}`;
}

/** Returns a sentence for the addresses at which each published port is open, and one for those at which it is closed. */
export function entranceLines(
  { nodes, links, failingNetworks, entrances }: Mesh,
  findings: Outcome["findings"] = [],
): string[] {
  // The calls inside a failing network have its cause.
  const inner = findings.filter(({ link }) => link?.networks).map(({ cause }) => cause);
  const mayFail = findings.some(
    ({ duty = "", cause, networks }) =>
      (/^(published-ports|subnets)$/.test(duty) && !networks) ||
      (duty === "services" && !inner.includes(cause)),
  );
  const isCutOff = ({ node }: Entrance): boolean => {
    const i = nodes.findIndex(({ name }) => name === node);
    return !failingNetworks && links.some((row, j) => row[i] === "fails" || links[i]?.[j] === "fails");
  };
  const byPort = groupBy(entrances, ({ port, isOpen }) => `${port} ${isOpen}`).map((group) => {
    const listed = shortList(group.map(({ address }) => address));
    return { ...group[0], listed, isPartial: group.some(isCutOff) };
  });
  return groupBy(byPort, ({ listed, isOpen }) => `${listed} ${isOpen}`)
    .sort(([a], [b]) => Number(b.isOpen) - Number(a.isOpen))
    .map((group) => {
      const [{ isOpen, listed }] = group;
      const doors = `${group.map(({ port }) => port).join(", ")} of ${listed}`;
      if (!isOpen) return `Clients cannot enter at ${doors}.`;
      return group.some(({ isPartial }) => isPartial)
        ? `Clients reach ${doors}, but requests that go on to another node can fail.`
        : mayFail
          ? `Clients reach ${doors}, but their requests can fail.`
          : `Clients can enter at ${doors}.`;
    });
}
