/** Finds in the ARP entries of dumps that another machine answers for a node's address. Probes cannot: that machine has no dump. */

import { formatIp4 } from "../../engine/wire/address.ts";
import { fault } from "../../inspect/failure/failure.ts";
import { pathFinding } from "../../inspect/failure/mismatch.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { ipAddr, remedy, run } from "../../inspect/fix/remedy.ts";
import { dumpedNetns } from "../../lab/dumped-netns.ts";
import { type DumpedNeighbour, macsOf, neighboursOf } from "../../lab/import/shared-links.ts";
import type { Lab } from "../../lab/lab.ts";
import { ANYWHERE } from "../../lab/network/translation.ts";
import { type Attachment, contains, routeTo, segmentOf, underlayOf } from "../../lab/network/underlay.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import type { Finding } from "../duties/finding.ts";

interface Host extends Attachment {
  readonly macs: readonly string[];
  /** The entries that it has learned. */
  readonly neighbours: readonly DumpedNeighbour[];
}

const hostsOf = (lab: Lab): Host[] =>
  underlayOf(lab).flatMap((one) => {
    const dump = dumpedNetns(lab, one.dev.ns);
    if (dump === undefined) return [];
    return { ...one, macs: macsOf(dump), neighbours: neighboursOf(dump).filter(({ isStatic }) => !isStatic) };
  });

/** Returns the entry of `witness` for the address of `owner`, if it has a foreign MAC address. */
const foreignEntry = (witness: Host, owner: Host): DumpedNeighbour | undefined =>
  witness.neighbours.find(({ address, mac }) => address === owner.addr && !owner.macs.includes(mac));

/** Clouds and proxy ARP answer for every host: in both directions, or with the gateway's MAC address. */
function isProxied(witness: Host, owner: Host, { mac }: DumpedNeighbour): boolean {
  if (owner.neighbours.some((one) => one.address === witness.addr && witness.macs.includes(one.mac)))
    return false;
  const gateway = routeTo(witness.dev.ns, ANYWHERE)?.dst.gateway;
  return (
    foreignEntry(owner, witness) !== undefined ||
    witness.neighbours.some((one) => one.address === gateway && one.mac === mac)
  );
}

function findingOf(witness: Host, owner: Host, mac: string, twin: Host | undefined): Finding {
  const address = formatIp4(owner.addr);
  const problem = `its ARP entry for ${address} has the MAC address ${mac}, which is not that of ${owner.machine}`;
  const announcement = ["arping", "-U", "-c", 2, "-I", owner.dev.name, address];
  const message = `${twin?.machine ?? "Another machine"} has the address ${address} of ${owner.machine} too: ${witness.machine} has learned the MAC address ${mac} for it, which is not that of ${owner.machine}`;
  const remedies = twin && [
    remedy(
      ipAddr(twin.machine, "del", `${address}/${twin.prefixLen}`, twin.dev.name),
      run("entry", owner.machine, address, ...announcement),
    ),
  ];
  const cause = fault(
    "no-neighbour",
    objectAt((twin ?? owner).machine, "address", address),
    message,
    remedies,
  );
  return {
    ...pathFinding(witness.machine, owner.machine, problem, cause),
    ...(twin === undefined && {
      advice: `find the machine with ${mac} and give it another address; then run \`${announcement.join(" ")}\` on ${owner.machine}`,
    }),

    blocksControl: true,
  };
}

/** `isCut` says that a node has lost contact with others. Only then is an entry that has aged more than a warning. */
export function checkDuplicateAddresses(
  lab: Lab,
  nodes: readonly ClusterNode[],
  isCut: (node: string) => boolean,
): { findings: Finding[]; warnings: string[] } {
  const hosts = hostsOf(lab);
  const findings: Finding[] = [];
  const warnings: string[] = [];
  for (const node of nodes)
    for (const owner of hosts.filter(({ machine }) => machine === node.name))
      for (const witness of hosts.filter((one) => one.machine !== node.name && contains(one, owner.addr))) {
        // The import takes such an entry for a sign of two sites, which matters only if the address is not advertised.
        const isLinked =
          segmentOf(lab, witness.dev) === segmentOf(lab, owner.dev) ||
          (owner.addr === node.dataPath && nodes.some(({ dataPath }) => dataPath === witness.addr));
        const entry = isLinked ? foreignEntry(witness, owner) : undefined;
        if (entry === undefined || isProxied(witness, owner, entry)) continue;
        const holders = hosts.filter(({ macs }) => macs.includes(entry.mac));
        const twin = holders.find(({ addr }) => addr === owner.addr);
        const isKnown = lab.spec.machines.some(
          ({ imported }) => imported && macsOf(imported.dump.namespaces[0]).includes(entry.mac),
        );
        // A dumped machine that lacks the address has given it up, or is a router that answers for it.
        if (isKnown && twin === undefined) continue;
        const finding = findingOf(witness, owner, entry.mac, twin);
        if (twin !== undefined || !entry.isStale || isCut(node.name)) findings.push(finding);
        else
          warnings.push(
            `${witness.machine}: ${finding.problem}; the entry is stale, so compare it with \`arping\``,
          );
      }
  return { findings, warnings };
}
