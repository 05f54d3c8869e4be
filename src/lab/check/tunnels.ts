/** Checks that the lab's tunnels could start again. Their first handshakes precede the firewall rules of the lab file. */

import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { Lab } from "../lab.ts";
import { type TunnelPeer, tunnelLinks } from "../tunnels.ts";
import type { Finding } from "./finding.ts";
import { type Probe, runProbes } from "./probe.ts";

/** Returns a finding for each pair of peers of which neither accepts a new flow from the other. */
export function checkTunnels(lab: Lab): Finding[] {
  const links = (lab.spec.tunnels ?? [])
    .flatMap(tunnelLinks)
    .filter(({ caller, callee }) => [caller, callee].every(({ machine }) => lab.machine(machine).isOn));
  if (lab.orchestrators.nodes().length === 0 || links.length === 0) return [];
  const call = ({ machine }: TunnelPeer, { endpoint }: TunnelPeer): Probe[] =>
    endpoint === undefined
      ? []
      : [
          {
            from: lab.machine(machine).hostNs,
            address: endpoint.addr,
            proto: IPPROTO_UDP,
            port: endpoint.port,
          },
        ];
  const calls = links.map(({ caller, callee }) => [...call(caller, callee), ...call(callee, caller)]);
  const losses = runProbes(lab, calls.flat());
  return links.flatMap(({ tunnel, caller, callee }, i) => {
    const own = losses.splice(0, calls[i].length);
    if (!own.every((loss) => loss?.cause === "NETFILTER_DROP")) return [];
    return {
      where: `${caller.machine} -> ${callee.machine}`,
      problem: `new flows to ${calls[i][0].port}/udp are dropped, so ${tunnel.name} does not come back after a pause`,
      cause: own[0]!.fault,
    };
  });
}
