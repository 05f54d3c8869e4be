/** Checks that the lab's tunnels could start again. Their first handshakes precede the firewall rules of the lab file. */

import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { type Probe, runProbes } from "../../inspect/probe/probe.ts";
import type { Lab } from "../../lab/lab.ts";
import { attachmentsIn } from "../../lab/network/underlay.ts";
import { callsOf, type TunnelLink, tunnelLinks } from "../../lab/tunnel-spec.ts";
import type { Finding } from "../duties/finding.ts";

/** Finds each pair of peers of which neither accepts a new flow from the other, if the caller is a node whose overlay runs in the tunnel. */
export function checkTunnels(lab: Lab): Finding[] {
  const findings: Finding[] = [];
  const nodes = lab.orchestrators.nodes();
  const links = (lab.spec.tunnels ?? [])
    .flatMap(tunnelLinks)
    // Plain ESP sends nothing before the first command.
    .filter(({ endpoint }) => endpoint.port !== 0)
    .filter(({ caller, callee }) => [caller, callee].every(({ machine }) => lab.machine(machine).isOn))
    .filter(({ tunnel, caller: { machine } }) =>
      attachmentsIn(lab.machine(machine).hostNs).some(
        ({ dev, addr }) =>
          dev.name === tunnel.name && addr === nodes.find(({ name }) => name === machine)?.dataPath,
      ),
    );
  if (links.length === 0) return [];
  const probeOf = ({ tunnel, caller, endpoint }: TunnelLink): Probe => ({
    from: lab.machine(caller.machine).hostNs,
    address: endpoint.addr,
    proto: IPPROTO_UDP,
    port: endpoint.port,
    sport: caller.endpoint?.port ?? tunnel.port,
    tunnel: tunnel.type === "wireguard" ? tunnel.type : undefined,
  });
  const calls = links.map((link) => callsOf(link).map(probeOf));
  const losses = runProbes(lab, calls.flat());
  for (const [i, { tunnel, caller, callee }] of links.entries()) {
    const own = losses.splice(0, calls[i].length);
    if (!own.every((loss) => loss?.cause === "NETFILTER_DROP")) continue;
    const port = `${calls[i][0].port}/udp`;
    const problem = `a firewall drops new flows from ${caller.machine} to ${port} of ${callee.machine}, so ${tunnel.name} may not come back after a pause`;
    findings.push({ ends: [caller.machine, callee.machine], problem, cause: own[0]!.fault });
  }
  return findings;
}
