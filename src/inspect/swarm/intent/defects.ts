/** Recognizes two defects of Docker that leave a node without the entries for an endpoint. Gossip repairs neither. */

import { neighbourDump } from "../../../engine/ctl/neighbour.ts";
import { formatIp4, formatMac } from "../../../engine/wire/address.ts";
import { dumpedNetns, dumpOf } from "../../../lab/dumped-netns.ts";
import { learnedRemotes } from "../../../lab/import/import-routes.ts";
import { membershipOf } from "../../../lab/import/membership.ts";
import type { Lab } from "../../../lab/lab.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import { dockerRestart } from "../state.ts";
import type { Endpoint, Overlay, OverlayNode } from "./overlays.ts";

export const LEARNED_DEFECT =
  "This is a defect of Docker 28.2 and 29.0 to 29.8 (moby#53663). It is a race, which a partition or a restart of Docker can start: if a packet arrives before gossip, Docker keeps the entry that the kernel has learned, which expires after 300 idle seconds. Docker 29.9.0 corrects it. Any other repair lasts only until the next race";

/** Reports whether a learned FDB entry has kept the daemon from writing its own. A dump shows that only until it expires. */
export function hasLearnedEntry(lab: Lab, { node, ns }: OverlayNode, { ip, dev }: Endpoint): boolean {
  const dump = dumpedNetns(lab, ns);
  if (dump !== undefined) return learnedRemotes(dump).includes(formatMac(dev.addrHi, dev.addrLo));
  return dockerdOf(node.machine)?.controller.overlay?.peerDb.isRefused(ip) === true;
}

/** In dumps, all other nodes have the manager as a gossip peer, and lack only that one of its endpoints. */
function isUnannounced(lab: Lab, { parts, endpoints }: Overlay, endpoint: Endpoint): boolean {
  const { node } = endpoint;
  const dockerd = dockerdOf(node.machine);
  if (dockerd !== null) return dockerd.controller.hasUnannouncedIngress;
  const own = endpoints.filter((one) => one.node === node);
  const lacksIt = (part: OverlayNode): boolean => {
    const dump = dumpOf(lab, part.node.name);
    const known = neighbourDump(part.ns).filter(({ dev }) => dev === part.tunnel);
    return (
      dump !== undefined &&
      membershipOf(dump).peers.includes(node.address) &&
      own.every((one) => known.some(({ ip }) => ip === one.ip) === (one !== endpoint))
    );
  };
  return node.isManager === true && parts.every((part) => part.node === node || lacksIt(part));
}

/** Finds that an endpoint is an ingress sandbox which its own node has never announced. */
export function unannouncedFault(lab: Lab, overlay: Overlay, endpoint: Endpoint): Fault | null {
  const { node, ns } = endpoint;
  if (ns.name !== "ingress_sbox" || !isUnannounced(lab, overlay, endpoint)) return null;
  const message = `${node.name} has not announced its ingress sandbox ${formatIp4(endpoint.ip)}, so its published ports reach no task on another node. Docker has this defect after \`swarm init --force-new-cluster\`, until it restarts`;
  return fault(
    "overlay-state",
    objectAt(node.name, "network", ns.name),
    message,
    dockerRestart(lab, node.name),
  );
}
