/** Finds the part of a dump from which a namespace of a lab was imported. */

import type { NetNs } from "../engine/core/net-ns.ts";
import type { DumpNetns } from "./import/dump.ts";
import type { Lab } from "./lab.ts";

export function dumpedNetns({ spec }: Lab, ns: NetNs): DumpNetns | undefined {
  const imported = spec.machines.find(({ name }) => name === ns.kernel.name)?.imported;
  return imported?.dump.namespaces[imported.namespaces.findIndex(({ name }) => name === ns.name)];
}
