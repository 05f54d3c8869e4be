/** Checks the nodes' permanent neighbour entries for clients and gateways, which no probe between nodes uses. */

import { neighbourDump } from "../../engine/ctl/neighbour.ts";
import { type Neighbour, NUD_PERMANENT } from "../../engine/inet/neighbour.ts";
import { formatIp4, formatMac } from "../../engine/wire/address.ts";
import { staleNeighbourFault } from "../../inspect/causes/neighbour.ts";
import { type Fault, fault } from "../../inspect/failure/failure.ts";
import { localFinding } from "../../inspect/failure/mismatch.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { neighbourRemoval, remedy } from "../../inspect/fix/remedy.ts";
import { dumpedNetns } from "../../lab/dumped-netns.ts";
import { learnedMacOf } from "../../lab/import/import-routes.ts";
import type { Lab } from "../../lab/lab.ts";
import { isInvented, segmentOf, underlayOf } from "../../lab/network/underlay.ts";
import type { CheckLists, Finding } from "../duties/finding.ts";

/** Returns the fault of an entry, null if it is right, or undefined if nothing shows the neighbour's MAC address. */
function entryFault(lab: Lab, { dev, ip, haHi, haLo }: Neighbour): Fault | null | undefined {
  const peers = underlayOf(lab).filter(
    (one) => one.dev !== dev && segmentOf(lab, one.dev) === segmentOf(lab, dev),
  );
  const owner = peers.find(({ addr, machine }) => addr === ip && !isInvented(lab, machine));
  if (owner !== undefined) return staleNeighbourFault(dev, owner);
  const [machine, address, mac] = [dev.ns.kernel.name, formatIp4(ip), formatMac(haHi, haLo)];
  const witnesses = peers.flatMap((peer) => {
    const dump = dumpedNetns(lab, peer.dev.ns);
    const learned = dump && learnedMacOf(dump, peer.dev.name, address);
    return learned ? { name: peer.machine, learned } : [];
  });
  if (witnesses.length === 0) return undefined;
  if (witnesses.some(({ learned }) => learned === mac)) return null;
  const [{ name, learned }] = witnesses;
  const message = `${machine} has a permanent neighbour entry for ${address} with the MAC address ${mac}, but ${name} has learned ${learned}`;
  const removal = remedy(neighbourRemoval(dev, address));
  return fault("no-neighbour", objectAt(dev.ns, "neighbour", address), message, [removal]);
}

export function checkStaticNeighbours(lab: Lab): CheckLists<"findings" | "warnings"> {
  const findings: Finding[] = [];
  const warnings: string[] = [];
  for (const { name, machine } of lab.orchestrators.nodes())
    for (const entry of neighbourDump(machine.hostNs)) {
      if (entry.nudState !== NUD_PERMANENT || segmentOf(lab, entry.dev) === undefined) continue;
      const [cause, address] = [entryFault(lab, entry), formatIp4(entry.ip)];
      if (cause) findings.push(localFinding(`its frames for ${address} go to another MAC address`, cause));
      else if (cause === undefined)
        warnings.push(
          `the permanent neighbour entry of ${name} for ${address} was not checked; compare it with \`arping\``,
        );
    }
  return { findings, warnings };
}
