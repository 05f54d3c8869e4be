/** Divides a lab into sites, and lists the failures of each whole site. */

import type { LabSpec, MachineSpec } from "../../lab/lab.ts";
import { badArgument } from "../../util/arguments.ts";
import { checkMachine, type Failure } from "./plan.ts";
import { linkFaultCommands, NO_FAULTS, type StandingFaults } from "./standing-faults.ts";

export interface Site {
  readonly name: string;
  readonly machines: readonly MachineSpec[];
}

const isRouter = ({ forward, nat, orchestrator }: MachineSpec): boolean =>
  (forward || nat !== undefined) && orchestrator === undefined;

/** Returns a machine's segments of the lowest latency, without the outside of a NAT. */
export function nearestSegments({ segments }: LabSpec, { nics, nat }: MachineSpec): string[] {
  const names = nics.map(({ segment }) => segment).filter((name) => name !== nat?.outside);
  const latencies = names.map((name) => segments.find((one) => one.name === name)?.options.latencyNs ?? 0);
  return names.filter((_, i) => latencies[i] === Math.min(...latencies));
}

/** A site is a segment with servers, and the routers that serve only it. Throws UsageError for fewer than two. */
export function sitesBySegment(spec: LabSpec, client: string): Site[] {
  const machines = spec.machines.filter(
    ({ isInvented, isOutside, nics }) => !isInvented && !isOutside && nics.length > 0,
  );
  const servers = machines.filter(
    (one) => !isRouter(one) && (one.name !== client || one.orchestrator !== undefined),
  );
  const names = new Set(servers.map((one) => nearestSegments(spec, one)[0]));
  if (names.size < 2)
    throw badArgument(
      "--sites",
      "all servers are on one segment; list the machines of each site, as in `--site west=n1,n2`",
    );
  const members = Map.groupBy(machines, (machine) => {
    const nearest = nearestSegments(spec, machine);
    if (!isRouter(machine)) return nearest[0];
    const isHub = machine.nics.filter(({ segment }) => names.has(segment)).length > 2;
    const served = nearest.filter((name) => names.has(name));
    return served.length === 1 && !isHub ? served[0] : null;
  });
  return [...names].map((name) => ({ name, machines: members.get(name)! }));
}

/** Reads `NAME=MACHINE,...`. Throws UsageError. */
export function parseSite(spec: LabSpec, text: string): Site {
  const [, name, list] = /^([\w.-]+)=(.+)$/.exec(text) ?? [];
  if (name === undefined) throw badArgument("--site", "expected NAME=MACHINES, such as `west=n1,n2`");
  const names = list.split(",");
  for (const machine of names) checkMachine(spec, machine, "--site");
  const machines = spec.machines.filter((one) => names.includes(one.name));
  if (machines.length === spec.machines.length)
    throw badArgument("--site", `${name} has every machine of the lab; leave out those of other sites`);
  return { name, machines };
}

const listOf = (machines: readonly MachineSpec[]): string => machines.map(({ name }) => name).join(",");

/** The client survives the loss of its own site, and so do the routers that it needs to reach the others. */
export function siteFailures(
  spec: LabSpec,
  { name, machines }: Site,
  client: string,
  standing: StandingFaults = NO_FAULTS,
): Failure[] {
  const hasClient = machines.some((one) => one.name === client);
  const lost = machines.filter(
    (one) => one.name !== client && !(hasClient && isRouter(one)) && !standing.stopped.includes(one.name),
  );
  const others = spec.machines.filter((one) => !machines.includes(one));
  return [
    {
      name: `lose ${name}`,
      commands: lost.map((one) => `crash ${one.name}`),
      undo: lost.map((one) => `boot ${one.name}`),
      lost: lost.map((one) => one.name),
    },
    {
      name: `isolate ${name}`,
      commands: [`partition ${listOf(machines)} | ${listOf(others)}`],
      undo: [...spec.segments.map((one) => `heal ${one.name}`), ...linkFaultCommands(standing)],
    },
  ].filter(({ commands }) => commands.length > 0);
}
