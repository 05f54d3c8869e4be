/** Finds the dump from which a machine or a namespace of a lab was imported. */

import type { NetNs } from "../engine/core/net-ns.ts";
import { parseIp4 } from "../engine/wire/address.ts";
import type { DumpNetns, NodeDump } from "./import/dump.ts";
import { rowsOf } from "./import/state/sections.ts";
import type { Lab } from "./lab.ts";

export const hasDumps = ({ spec }: Lab): boolean => spec.machines.some(({ imported }) => imported);

/** Returns the dump that a machine was imported from. */
export const dumpOf = (lab: Lab, name: string): NodeDump | undefined =>
  lab.spec.machines.find((machine) => machine.name === name)?.imported?.dump;

export function dumpedNetns({ spec }: Lab, ns: NetNs): DumpNetns | undefined {
  const imported = spec.machines.find(({ name }) => name === ns.kernel.name)?.imported;
  return imported?.dump.namespaces[imported.namespaces.findIndex(({ name }) => name === ns.name)];
}

/** Returns the UDP flows in a dump's conntrack table: the called int32 address and port, and the address that receives them. */
export function dumpedFlows(lab: Lab, ns: NetNs): { address: number; port: number; server: number }[] {
  const dump = dumpedNetns(lab, ns);
  return (dump ? rowsOf(dump, "udp-conntrack") : []).flatMap(([called, port, target = ""]) => {
    const [address, server] = [parseIp4(called), parseIp4(target)];
    return address === null || server === null ? [] : { address, port: Number(port), server };
  });
}
