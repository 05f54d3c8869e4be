/** Ends a passing answer about a cluster with what its lab takes for granted, and with the next step for real nodes. */

import { xfrmStateDump } from "../engine/ctl/xfrm.ts";
import { shortList } from "../inspect/reach/wording.ts";
import type { Lab } from "../lab/lab.ts";
import { startPorts } from "../lab/tunnel-spec.ts";
import { distinct } from "../util/group-by.ts";
import { wrap } from "../util/wrap.ts";

/** More would not fit into three lines. */
const MAX_PORTS = 7;

/**
 * Returns the ports that the nodes and their tunnels need, such as `4789/udp`. There are none for dumps, which have the real
 * firewalls, or if the `machines` of a path include no node.
 */
export function assumedPorts({ spec, orchestrators }: Lab, machines?: readonly string[]): string[] {
  const nodes = orchestrators.nodes();
  const isOnPath = nodes.some(({ name }) => machines?.includes(name) ?? true);
  if (nodes.length < 2 || !isOnPath || spec.machines.some(({ imported }) => imported)) return [];
  const endpoints = (spec.tunnels ?? []).flatMap(({ type, peers }) =>
    peers.flatMap(({ endpoint }) => (endpoint === undefined ? [] : startPorts(type, endpoint.port))),
  );
  const hasEsp =
    spec.tunnels?.some(({ peers }) => peers[0].endpoint?.port === 0) ||
    nodes.some(({ machine }) => xfrmStateDump(machine.hostNs).some(({ encap }) => encap === null));
  return distinct([
    ...nodes.flatMap(({ controlPorts }) => controlPorts).sort(),
    ...nodes.map(({ dataPort, wireguardPort = dataPort }) => `${wireguardPort}/udp`),
    ...(hasEsp ? ["ESP"] : []),
    ...endpoints.map((port) => `${port}/udp`),
  ]);
}

/** Returns "" if there are no ports. */
export function assumedPortsText(ports: readonly string[] = []): string {
  if (ports.length === 0) return "";
  const assumption = `This assumes that no host or cloud firewall beyond the lab's blocks ${shortList(ports, MAX_PORTS)}.`;
  return `${wrap(assumption)}\nIf the real nodes fail, examine them with \`meshwire collect --probe\`.\n`;
}
