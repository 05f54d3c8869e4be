/** Finds where clients outside the cluster can call its published ports. */

import { formatIp } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import type { Flow } from "../../lab/check/deployment.ts";
import { gatewayOn } from "../../lab/diagnosis/provider-settings.ts";
import type { Lab } from "../../lab/lab.ts";
import { listenersOf } from "../../lab/listeners.ts";
import { groupBy } from "../../util/group-by.ts";
import { portLabel, probeFlows, visits } from "./flows.ts";
import { distinct } from "./repairs.ts";
import { type Position, type Positions, publicHosts } from "./sites.ts";
import type { Entrance } from "./types.ts";

type Port = Pick<Flow, "protocol" | "port">;

export interface Entrances {
  readonly entrances: readonly Entrance[];
  /** The flows to open if the lab has a client outside that can enter nowhere; else empty. */
  readonly missing: readonly Flow[];
  /** A client outside can enter nowhere, and no gateway of a node can be opened for it. */
  readonly lacksDoor: boolean;
}

function publishedPorts(lab: Lab): Port[] {
  const labels = lab.orchestrators
    .collect((orchestrator) => orchestrator.services())
    .flatMap(({ ports }) => ports);
  return distinct(labels).flatMap((label) => {
    const [, port, protocol] = /^(\d+)(?:->.*)?\/(tcp|udp)$/.exec(label) ?? [];
    return port === undefined ? [] : { protocol: protocol as Port["protocol"], port: Number(port) };
  });
}

/** Returns the ports that a node's gateways forward to it and that its cluster does not need itself. */
function forwardedPorts(lab: Lab, { crossings }: Position): Port[] {
  return crossings
    .flatMap(
      ({ gateway, inside }) =>
        gatewayOn(lab, gateway)?.settings.open.filter((one) => one.insideAddr === inside) ?? [],
    )
    .filter(({ proto, port }) => proto === IPPROTO_TCP && !lab.orchestrators.isControlPort(port))
    .map(({ port }) => ({ protocol: "tcp", port }));
}

/** Sends a probe to each published port of each node, at its public address if any node has one. Virtual time passes. */
export function entrancesOf(lab: Lab, positions: Positions, names: readonly string[]): Entrances {
  const nodes = names.flatMap((name) => positions.get(name) ?? []);
  const isPublic = nodes.some(({ publicAddress }) => publicAddress !== null);
  const clients = publicHosts(lab, positions, names);
  const published = publishedPorts(lab);
  const flows = nodes.flatMap((node): Flow[] => {
    const address = isPublic ? node.publicAddress : node.uplink.addr;
    const isOutside = ({ name, site }: Position) =>
      name !== node.name && (node.crossings.length === 0 || site !== node.site);
    const sender = [...(isPublic ? clients : []), ...nodes].find(isOutside);
    if (address === null || sender === undefined) return [];
    const ports = groupBy([...published, ...forwardedPorts(lab, node)], portLabel).map(([first]) => first);
    return ports.map((port) => ({
      ...port,
      from: sender.name,
      to: node.name,
      address,
      use: "published port",
      isFromAnywhere: true,
    }));
  });
  const probes = probeFlows(lab, flows).flatMap((probed) => {
    const { flow, path } = probed;
    const isForwarded = path?.stops.some(({ at }) => at.machine === flow.to && at.netns !== "host") ?? false;
    const targets =
      path?.stops.filter(({ at }) => at.machine === flow.to).map(({ ends }) => ends.daddr) ?? [];
    const isBalanced = distinct(targets).length > 1 && path!.end?.cause !== "NETFILTER_DROP";
    // Another node may serve the request, so it need only get past this node's own rules.
    const isOpen =
      visits(probed, flow.to) && (isForwarded || isBalanced || path!.end?.place?.machine !== flow.to);
    return isOpen || published.some((one) => portLabel(one) === portLabel(flow))
      ? { flow, isOpen, hasArrived: visits(probed, flow.to) }
      : [];
  });
  const entrances = groupBy(probes, ({ flow }) => `${portLabel(flow)} ${flow.address}`).map(
    (group): Entrance => {
      const { flow, isOpen } = group.find((one) => one.isOpen) ?? group[0];
      return { port: portLabel(flow), address: formatIp(flow.address), node: flow.to, isOpen };
    },
  );
  // A server outside the cluster may be a proxy in front of it.
  const hasProxy = [...positions.keys()].some(
    (name) =>
      !names.includes(name) &&
      listenersOf(lab, lab.machine(name).hostNs).some(({ protocol }) => protocol === "tcp"),
  );
  const isShut = clients.length > 0 && !hasProxy && probes.every(({ hasArrived }) => !hasArrived);
  const door = nodes.find(
    ({ publicAddress, closedAt, crossings }) =>
      publicAddress !== null && closedAt === undefined && crossings.length > 0,
  );
  return {
    entrances,
    lacksDoor: isShut && probes.length > 0 && door === undefined,
    missing: isShut ? probes.map(({ flow }) => flow).filter(({ to }) => to === door?.name) : [],
  };
}
