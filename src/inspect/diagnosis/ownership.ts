/** Tells the connections of a command, and those that they led to, from the other traffic of a lab. */

import { hopsOf } from "../../engine/trace/hops.ts";
import type { Place } from "../../engine/trace/packet-fate.ts";
import { formatIpPort, parseIp } from "../../engine/wire/ip-address.ts";
import type { Process } from "../../host/process.ts";
import type { BackendFailure } from "../../host/socket-records.ts";
import type { Lab } from "../../lab/lab.ts";
import { activitiesOf } from "../../userland/shell/runtime/activity.ts";
import { roleOf } from "../../userland/shell/runtime/program-roles.ts";
import { sleepers } from "../../userland/shell/runtime/upcoming.ts";
import type { FinishedCommand } from "../failure/failure.ts";
import { hostsOf } from "./command-line.ts";
import type { Observed } from "./diagnoser.ts";

/** The builtin `sleep` runs in the process of its loop. */
const sleepsInLoop = (job: Process): boolean =>
  sleepers.has(job) && activitiesOf(job).some((one) => one.kind === "loop" && one.classify() !== "idle");

/** Reports whether a job that is older than the command still runs a client on its machine, or sleeps between two runs. */
export function hasBackgroundClient(lab: Lab, { machine, startNs }: FinishedCommand): boolean {
  const { processes } = lab.machine(machine);
  if (processes.some((job) => job.startedNs <= startNs && sleepsInLoop(job))) return true;
  return processes.some(
    ({ comm, argv, parent, exitStatus }) =>
      exitStatus === null &&
      parent !== null &&
      parent.startedNs <= startNs &&
      (comm === "sleep" || roleOf({ name: comm, args: argv?.slice(1) ?? [] }) === "client"),
  );
}

/** Returns the connections of a command, among those that started while it ran. */
export function ownConnections(lab: Lab, during: readonly Observed[], command: FinishedCommand): Observed[] {
  const { machine, clients } = command;
  const local = during.filter(({ connection }) => connection.at.machine === machine);
  // Other programs than clients open connections too, and the shell records neither their namespaces nor their targets.
  if (clients.every(({ status }) => status === 0) && command.result.status !== 0) return local;
  const isPlaced = clients.length > 0 && clients.every(({ ns }) => ns?.kernel.name === machine);
  const namespaces = new Set(clients.map(({ ns }) => ns?.name));
  const placed = isPlaced ? local.filter(({ connection }) => namespaces.has(connection.at.netns)) : local;
  if (!hasBackgroundClient(lab, command)) return placed;
  const { hosts, ip6Hosts } = lab.machine(machine);
  const addressesOf = (word: string) => [hosts.get(word), parseIp(ip6Hosts.get(word) ?? word)];
  const targets = new Set(clients.flatMap(hostsOf).flatMap(addressesOf));
  const named = placed.filter(({ connection }) => targets.has(connection.address));
  return named.length > 0 ? named : placed;
}

function firstArrival({ packets }: Observed): Observed["packets"][number] {
  return packets.find(({ isReply, path }) => !isReply && path.arrived) ?? packets[0];
}

/** Returns where the requests of a connection ended. */
export const receiverOf = (request: Observed): Place => firstArrival(request).path.stops.at(-1)!.at;

/** Returns what a proxy has recorded about the servers that it tried for a connection. */
export function backendFailureOf(lab: Lab, request: Observed): BackendFailure | undefined {
  const { path } = firstArrival(request);
  if (!path.arrived || request.connection.protocol !== "tcp") return undefined;
  const { machine, after } = hopsOf(path).at(-1)!;
  const local = formatIpPort(after.daddr, after.dport);
  const remote = formatIpPort(after.saddr, after.sport);
  return lab.machines.get(machine)?.backendFailures.find(machine, local, remote, path.stops[0].timeNs);
}

/** Returns the connections that the receiver of a request opened: to the servers that it has recorded, or else all. */
export function openedFor(lab: Lab, request: Observed, all: readonly Observed[]): Observed[] {
  if (!firstArrival(request).path.arrived) return [];
  const { machine, netns } = receiverOf(request);
  const opened = all.filter(({ connection: { at } }) => at.machine === machine && at.netns === netns);
  const servers = backendFailureOf(lab, request)?.servers;
  if (servers === undefined) return opened;
  return opened.filter(({ connection: { address, dport } }) =>
    servers.some(({ addr, port }) => addr === address && port === dport),
  );
}

/** Returns `own` and the connections that they led to, the nearest to the client first. */
export function withUpstreams(lab: Lab, own: readonly Observed[], all: readonly Observed[]): Observed[] {
  const found = new Set(own);
  let others = all.filter((one) => !found.has(one));
  // The loop also visits the connections that it adds.
  for (const request of found) {
    if (others.length === 0) break;
    const opened = openedFor(lab, request, others);
    for (const one of opened) found.add(one);
    if (opened.length > 0) others = others.filter((one) => !found.has(one));
  }
  return [...found];
}
