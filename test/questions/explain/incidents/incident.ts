/** Joins a working network and an event into one file, and runs it. */
import { createLab, type FixCommand, type LabHandle } from "../../../../src/index.ts";

export interface Network {
  /** A script if it ends in `.sh`, and otherwise a lab file. */
  readonly file: string;
  /** The text before the event. A lab file leaves its last code block open. */
  readonly setUp: string;
  /** The client's machine, or its namespace in a script. */
  readonly from: string;
  readonly request: string;
  /** A request of the same client that the network blocks on purpose. */
  readonly blocked?: string;
  /** Matches the commands, as `MACHINE$ COMMAND`, that no fix may have. */
  readonly forbidden?: RegExp;
}

export interface NetworkEvent {
  readonly commands: readonly string[];
  /** Harmless commands that follow. */
  readonly later?: readonly string[];
  /** The request, if the event has changed the server's address. */
  readonly newRequest?: string;
  /** The machines or namespaces on which the cause may be. */
  readonly at: readonly string[];
  readonly object: RegExp;
  /** Applies besides the network's pattern. */
  readonly forbidden?: RegExp;
}

export interface Incident {
  readonly name: string;
  readonly network: Network;
  readonly event: NetworkEvent;
  readonly source: string;
  readonly request: string;
  /** The 1-based lines of the event, without its waits. */
  readonly eventLines: readonly number[];
}

/** Starts a script. `wire A NIC ADDRESS B NIC ADDRESS` joins two namespaces. */
export const SCRIPT_HEAD = `#!/bin/bash
on() { ip netns exec "$@"; }
nic() { ip -n $1 addr add $3 dev $2; ip -n $1 link set dev $2 up; ip -n $1 link set lo up; }
wire() {
  ip link add name $2 netns $1 type veth peer name $5 netns $4
  nic $1 $2 $3
  nic $4 $5 $6
}`;

export const get = (url: string): string => `curl -sf -m 4 -o /dev/null '${url}'`;

const isScript = ({ file }: Network): boolean => file.endsWith(".sh");

const sourceOf = (network: Network, commands: readonly string[]): string =>
  [network.setUp, ...commands, isScript(network) ? "" : "```\n"].join("\n");

export function incidentsOf(network: Network, events: Readonly<Record<string, NetworkEvent>>): Incident[] {
  const start = network.setUp.split("\n").length + 1;
  return Object.entries(events).map(([name, event]) => ({
    name: `${network.file.split(".")[0]}:${name}`,
    network,
    event,
    source: sourceOf(network, [...event.commands, ...(event.later ?? [])]),
    request: event.newRequest ?? network.request,
    eventLines: event.commands.flatMap((line, i) => (/^(lab\$ wait|sleep) /.test(line) ? [] : start + i)),
  }));
}

export function works(lab: LabHandle, network: Network, command: string): boolean {
  const [machine, netns] = isScript(network) ? ["host", network.from] : [network.from, "host"];
  return lab.shell(machine, command, { netns }).status === 0;
}

/** Runs a file, types a fix, and waits for a minute without a request, which could keep a mapping alive. */
export function runToRest({ file }: Network, source: string, fix: readonly FixCommand[] = []): LabHandle {
  const lab = createLab({ file, source });
  for (const { machine, command } of fix) lab.shell(machine, command);
  lab.shell("lab", "wait 60s");
  return lab;
}

/** Lists what contradicts the claim that the event, and nothing else, breaks the request for good. */
export function defectsOf({ network, event, source, request }: Incident): string[] {
  const { file, blocked } = network;
  const before = createLab({ file, source: sourceOf(network, []) });
  const control = runToRest(network, sourceOf(network, event.later ?? []));
  const after = createLab({ file, source });
  const defects = after.results
    .filter(({ result }) => result.status !== 0 || (isScript(network) && result.stderr !== ""))
    .map(({ result }) => `a command ends with status ${result.status}: ${result.stderr}`);
  if (!works(before, network, network.request)) defects.push("the request fails before the event");
  if (!works(control, network, network.request)) defects.push("the request fails without the event");
  if (blocked !== undefined && works(before, network, blocked)) defects.push("the blocked request works");
  if (works(after, network, request)) defects.push("the request works after the event");
  if (works(runToRest(network, source), network, request)) defects.push("the request recovers without a fix");
  return defects;
}
