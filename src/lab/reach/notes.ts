/** Points out what is dangerous in a result, and what it does not cover. */

import { xtOf } from "../../engine/netfilter/x-tables.ts";
import type { Lab } from "../lab.ts";
import type { Exploration } from "./explore.ts";
import { isFromOutside } from "./host-scope.ts";
import type { Probed } from "./prober.ts";
import { senderOf } from "./query.ts";
import { mergeServices, type Row } from "./rows.ts";
import { endText, isOpen, reachesSocket, ruleName, serviceText, shortList } from "./wording.ts";

type Describe = (row: Row<Probed>) => string | null;

const bypassedFirewall =
  (lab: Lab): Describe =>
  ({ facts: { bypassed } }) => {
    if (bypassed === null) return null;
    const hasUfw = xtOf(senderOf(lab, bypassed.at))
      .find("filter")
      ?.chain("INPUT")
      ?.rules.some(({ text }) => /-j ufw-/.test(text));
    return `is open although ${hasUfw === true ? "ufw" : "the firewall"} denies it (${ruleName(bypassed)}): DNAT forwards it to a container, so INPUT never sees it.`;
  };

function exposedControlPort(lab: Lab, from: string): Describe {
  const clusters = lab.orchestrators
    .clusters()
    .filter(([, nodes]) => !nodes.some(({ name }) => name === from));
  return ({ protocol, facts }) => {
    for (const [{ kind }, nodes] of clusters)
      for (const { at, port } of facts.outcomes.filter(reachesSocket)) {
        const node = nodes.find(({ name }) => name === at);
        const isData = protocol === "udp" && port === node?.dataPort;
        if (!isData && node?.controlPorts.includes(`${port}/${protocol}`) !== true) continue;
        const use = isData
          ? "VXLAN"
          : kind.conventions.controlPorts.find((control) => control.port === port)?.use;
        return `is the ${kind.clusterNoun}'s ${use ?? "control"} port, and is open to ${from}, which is not a node.`;
      }
    return null;
  };
}

const partlyAnswered =
  (lab: Lab): Describe =>
  ({ facts }) => {
    // A backend on a node without a dump may well answer.
    const hasDumps = lab.spec.machines.some(({ imported }) => imported !== undefined);
    const outcomes = facts.outcomes.filter(({ verdict }) => !hasDumps || verdict !== "leaves");
    const failing = outcomes.filter((outcome) => !isOpen(outcome));
    if (facts.isAmbiguous === true || failing.length === 0 || failing.length === outcomes.length) return null;
    const places = new Set(failing.map((outcome) => `${outcome.verdict} at ${endText(outcome)}`));
    return `is open for only some connections; others end as ${shortList([...places])}.`;
  };

/** Returns a note for each machine whose dump has a global IPv6 address. */
function ipv6Notes(lab: Lab): string[] {
  const isGlobal = (info: string): boolean => /"inet6"/.test(info) && /"scope":\s*"global"/.test(info);
  return lab.spec.machines.flatMap(({ name, imported }) => {
    const infos = imported?.dump.namespaces[0].sections.get("addr")?.text.match(/\{[^{}]*\}/g) ?? [];
    return infos.some(isGlobal)
      ? [`${name} has a global IPv6 address, and its IPv6 ports were not examined.`]
      : [];
  });
}

/** Returns a note for each published service without a running task, such as one that was just created. */
const idleServiceNotes = (lab: Lab): string[] =>
  lab.orchestrators
    .collect((orchestrator) => orchestrator.services())
    .filter(({ ports, hostPorts }) => ports.length + hostPorts.length > 0)
    .filter(({ tasks }) => !tasks.some(({ state }) => /^running/i.test(state)))
    .map(({ name }) => `The service ${name} has no running task. Its ports may open when one starts.`);

/** Returns the notes on what a result does not cover. */
export const coverageNotes = (lab: Lab, from: string): string[] => [
  ...idleServiceNotes(lab),
  ...(isFromOutside({ from }, [lab]) ? [] : ipv6Notes(lab)),
];

export const INCOMPLETE_NOTE =
  "The search stopped at its limit, and the rest is unexplored. Narrow it with --to, --source or --ports.";

export function notesOf(lab: Lab, from: string, { classes, isComplete }: Exploration): string[] {
  const dangers = [bypassedFirewall(lab), exposedControlPort(lab, from), partlyAnswered(lab)].flatMap(
    (describe) => {
      const found = classes
        .map((row) => ({ ...row, facts: describe(row) }))
        .filter(({ facts }) => facts !== null);
      return mergeServices(found).map((row) => `${serviceText(row)} ${row.facts}`);
    },
  );
  return [...new Set(dangers), ...coverageNotes(lab, from), ...(isComplete ? [] : [INCOMPLETE_NOTE])];
}
