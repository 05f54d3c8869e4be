/** Loads dumps of real nodes as a lab, with the network that `around/` infers from them. */

import { parseDump } from "../import/dump.ts";
import { OUTSIDE } from "../import/outside.ts";
import type { MachineSpec } from "../lab.ts";
import { inventedMachine } from "../lab.ts";
import { DumpedHost, subnets6Of } from "./around/dumped-host.ts";
import type { Network } from "./around/network.ts";
import { buildNetwork } from "./around/sites.ts";
import { standInOf, topologyOf } from "./around/topology.ts";
import { type LoadedLabFile, loadLabFile } from "./load.ts";
import { PORT_HOLDERS } from "./machine-import.ts";

export interface DumpFile {
  readonly name: string;
  readonly text: string;
}

function networkOf(files: readonly DumpFile[]): Network {
  const hosts = new Map<string, DumpedHost>();
  for (const [i, { name, text }] of files.entries()) {
    const dump = parseDump(name, text);
    let unique = dump.machine;
    while (hosts.has(unique)) unique += `-${i + 1}`;
    hosts.set(unique, new DumpedHost(dump, name));
  }
  return buildNetwork(hosts, null, "between-the-nodes");
}

const sourceOf = (network: Network): string => `---\n${JSON.stringify(topologyOf(network), null, 1)}\n---\n`;

/** Returns a lab file without commands. Throws a ScenarioError for an invalid dump. */
export const labFileOfDumps = (files: readonly DumpFile[]): string => sourceOf(networkOf(files));

/**
 * Loads the lab of {@link labFileOfDumps}. Built-in servers stand in for the dumped sockets. `withOutside` adds the
 * machine `outside`. Several nodes always get it, as their router, if the uplink of one has no subnet,
 * or if IPv6 needs a router between them.
 */
export function loadDumps(
  files: readonly DumpFile[],
  seed: number | null,
  withOutside = false,
): LoadedLabFile {
  const network = networkOf(files);
  const hosts = network.machines.flatMap(({ dumped }) => dumped ?? []);
  const prefixes = new Set(hosts.flatMap(({ nics }) => nics.flatMap(subnets6Of).join() || []));
  const isLinkless =
    hosts.length > 1 &&
    (hosts.some((host) => host.hasLoneUplink()) || network.segments.some(({ subnet6 }) => subnet6));
  const read = (name: string): string | null => files.find((one) => one.name === name)?.text ?? null;
  const loaded = loadLabFile("dumps", sourceOf(network), seed, read);
  const machines = loaded.spec.machines.map((machine, i): MachineSpec => {
    const { name, imported, nics } = machine;
    if (imported) return { ...machine, imported: { ...imported, standIns: { except: PORT_HOLDERS } } };
    const standIn = standInOf(network, network.named(name)!);
    if (!isLinkless || standIn.translations.length > 0 || i < network.machines.length - 1)
      return { ...machine, isInvented: true, standIn };
    // `outside` takes the router's place, and attaches itself to every dumped machine.
    const transit = nics.filter(({ segment }) => network.transit?.name === segment);
    return {
      ...machine,
      name: OUTSIDE,
      isInvented: true,
      isOutside: true,
      nics: transit,
      standIn: { ...standIn, aliases: [] },
    };
  });
  const forward = isLinkless || prefixes.size > 1;
  const bare = { ...loaded, spec: { ...loaded.spec, machines } };
  return withOutside || forward ? addOutside(bare, forward) : bare;
}

/** Adds the machine `outside` to a lab of dumps that lacks it. */
export function addOutside(loaded: LoadedLabFile, forward = false): LoadedLabFile {
  const { spec } = loaded;
  if (spec.machines.some(({ isOutside }) => isOutside)) return loaded;
  const outside = { ...inventedMachine(OUTSIDE), isOutside: true, forward };
  return { ...loaded, spec: { ...spec, machines: [...spec.machines, outside] } };
}
