/** The kernel parameters, bridge flags and neighbour entries that can decide a packet's fate. */

import { bridgePortOf } from "../../../engine/bridge/br-private.ts";
import { parseIp } from "../../../engine/wire/ip-address.ts";
import { staleNeighbourFault } from "../../../lab/diagnosis/causes/neighbour.ts";
import { hasDecision } from "../../../lab/diagnosis/nat-rules.ts";
import {
  bridgeNetfilterOn,
  NF_CALL,
  parameterCode,
  unusualParameters,
} from "../../../lab/diagnosis/parameters.ts";
import { bridgeLink, sysctl } from "../../../lab/diagnosis/remedy.ts";
import { interfacesWith, segmentOf } from "../../../lab/diagnosis/underlay.ts";
import { type Suspect, suspect, type Visit } from "./visit.ts";

const parameters = (visit: Visit): Suspect[] =>
  unusualParameters(visit.ns, visit.hop.interfaces).map(([name, usual]) => {
    const predicate = `has ${name} set to ${visit.ns.sysctl.get(name)}, and the connection needs ${usual}`;
    return suspect(visit, parameterCode(name), false, predicate, sysctl(visit.ns, name, usual));
  });

function bridgeFlags(visit: Visit): Suspect[] {
  const { ns, hop } = visit;
  const dev = ns.device(hop.interfaces[0] ?? "");
  const port = dev && bridgePortOf(dev);
  if (!port) return [];
  const isolated = `has the bridge port ${dev.name} isolated from the other isolated ports`;
  if (port.isolated) return [suspect(visit, "firewall", false, isolated, bridgeLink(dev, "isolated off"))];
  if (port.hairpin || !(hasDecision(hop, "nat") || hasDecision(hop, "ipvs"))) return [];
  const predicate = `translates the destination to one behind the bridge port ${dev.name}, where the packet came in, but hairpin mode is off on that port`;
  return [suspect(visit, "hairpin", false, predicate, bridgeLink(dev, "hairpin on"))];
}

/** Suspects a wrong neighbour entry anywhere on the path. The detector sees only that of the last sender. */
function wrongNeighbours({ lab, ns, hop }: Visit): Suspect[] {
  return hop.decisions.flatMap((route) => {
    const dev = route.kind === "route" && ns.device(route.dev);
    if (!dev || route.via === undefined || dev.hardHeaderLen === 0) return [];
    const owners = interfacesWith(lab, parseIp(route.via)!).flatMap((owner) => {
      // The NIC on the link answers ARP for an address of the loopback device.
      const nic = segmentOf(lab, dev)?.ports.find((port) => port.dev.ns === owner.dev.ns);
      return owner.dev.name !== "lo" ? owner : nic ? { ...owner, dev: nic.dev } : [];
    });
    const found = owners.length === 1 && staleNeighbourFault(dev, owners[0]);
    return found ? { ...found, isUnusual: true } : [];
  });
}

/** Suspects a bridge that carries a reply past the netfilter hooks which translated its request. */
function bridgeNetfilter(visit: Visit): Suspect[] {
  const { ns, hop, trail, isReply } = visit;
  const hasTranslated = trail.request.hops.some(
    ({ machine, netns, before, after }) =>
      machine === hop.machine && netns === hop.netns && before.dst !== after.dst,
  );
  const isBridged = hasDecision(hop, "bridge") && !hasDecision(hop, "route");
  const steps = isReply && hasTranslated && isBridged ? bridgeNetfilterOn(ns) : [];
  const predicate = `bridges the reply without translating it back, because ${NF_CALL} is not 1`;
  return steps.length === 0 ? [] : [suspect(visit, parameterCode(NF_CALL), true, predicate, steps)];
}

export const SETTING_FINDERS = [bridgeFlags, bridgeNetfilter, wrongNeighbours, parameters];
