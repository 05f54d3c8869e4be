/** Reads `MACHINE` or `MACHINE/NETNS`, the form in which every command names a sender. */

import type { NetNs } from "../engine/core/net-ns.ts";
import { EndpointError } from "../util/errors.ts";
import type { Lab, LabSpec } from "./lab.ts";

export interface Sender {
  readonly machine: string;
  readonly netns: string;
}

/** Throws EndpointError for an unknown machine. The namespace may not exist until the lab file has run. */
export function parseSender({ machines }: LabSpec, text: string): Sender {
  const [machine, netns = "host"] = text.split(/\/(.*)/s);
  const names = machines.map(({ name }) => name);
  if (names.includes(machine)) return { machine, netns };
  throw new EndpointError(`unknown machine ${machine}; available: ${names.join(", ")}`);
}

/** Returns the namespace of a sender in a running lab. Throws EndpointError if it cannot send. */
export function senderOf(lab: Lab, text: string): NetNs {
  const { machine, netns } = parseSender(lab.spec, text);
  const { isOn, kernel } = lab.machine(machine);
  if (!isOn) throw new EndpointError(`${machine} is powered off, so it cannot send`);
  const ns = kernel.findNs(netns);
  if (ns) return ns;
  const names = kernel.namespaces.map(({ name }) => name);
  throw new EndpointError(`${machine} has no namespace ${netns}; available: ${names.join(", ")}`);
}
