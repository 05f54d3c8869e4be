/** An old Docker cannot encrypt on another data path port. No probe shows that while a network has containers on only one node. */

import { localFinding } from "../../inspect/failure/mismatch.ts";
import { otherPortFault } from "../../inspect/swarm/ipsec-rules.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import type { Finding } from "../duties/finding.ts";
import type { UsableNetwork } from "./networks.ts";

export function checkIpsecPort(networks: readonly UsableNetwork[]): Finding[] {
  const users = new Set(
    networks.flatMap(({ isEncrypted, nodes }) => (isEncrypted && nodes.length > 1 ? nodes : [])),
  );
  return [...users]
    .filter(
      ({ machine, dataPort }) => (dockerdOf(machine)?.fabric.profile.encryptedPort ?? dataPort) !== dataPort,
    )
    .map(({ name, dataPort }) =>
      localFinding(`its IPsec policy does not select ${dataPort}/udp`, otherPortFault(name)),
    );
}
