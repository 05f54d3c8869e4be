/** Finds where clients outside the cluster can call its published ports. */

import type { Flow } from "../../check/deployment/deployment.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { forwardAdmission, newNatRule } from "../../inspect/fix/new-nat-rule.ts";
import { sysctl } from "../../inspect/fix/remedy.ts";
import { serviceMatch } from "../../inspect/fix/traffic.ts";
import type { Lab } from "../../lab/lab.ts";
import { listenersOf } from "../../lab/listeners.ts";
import { contains, gatewayOn, isTunnelDevice } from "../../lab/network/underlay.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { type Port, portLabel, probeFlows, visits } from "../design/flows.ts";
import type { Repair } from "../design/repairs.ts";
import { type Position, type Positions, publicHosts } from "../design/sites.ts";
import type { Entrance } from "./types.ts";

export interface Entrances {
  readonly entrances: readonly Entrance[];
  /** The flows to open if the lab has a client outside that can enter nowhere; else empty. */
  readonly missing: readonly Flow[];
  /** A client outside can enter nowhere, and no gateway of a node can be opened for it. */
  readonly lacksDoor: boolean;
  /** Then makes a public peer of the nodes' tunnel the entrance; null if there is none. */
  readonly relay: Repair | null;
}

export function publishedPorts(lab: Lab): Port[] {
  const labels = lab.orchestrators.services().flatMap(({ ports }) => ports);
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
    .filter(
      ({ proto, port, sources }) =>
        proto === IPPROTO_TCP && sources === null && !lab.orchestrators.isControlPort(port),
    )
    .map(({ port }) => ({ protocol: "tcp", port }));
}

/** A public host outside the cluster that shares a tunnel with a node. */
interface Hub {
  readonly host: Position;
  readonly node: string;
  /** The node's int32 address in the tunnel. */
  readonly inside: number;
}

function hubsOf(positions: Positions, nodes: readonly Position[]): Hub[] {
  const tunnelsOf = ({ own }: Position) => own.filter(({ dev }) => isTunnelDevice(dev));
  return [...positions.values()]
    .filter((host) => !nodes.includes(host) && host.publicAddress !== null && host.crossings.length === 0)
    .flatMap((host) =>
      nodes.flatMap((node) =>
        tunnelsOf(node)
          .filter(({ addr }) => tunnelsOf(host).some((link) => contains(link, addr)))
          .map(({ addr }) => ({ host, node: node.name, inside: addr })),
      ),
    );
}

const hubFlows = (from: string, hubs: readonly Hub[], ports: readonly Port[]): Flow[] =>
  hubs.flatMap(({ host, node: to }) =>
    ports.map((port) => ({ ...port, from, to, address: host.uplink.addr, use: "published port" })),
  );

function relayRepair(
  lab: Lab,
  { host: { name, uplink }, node, inside }: Hub,
  ports: readonly Port[],
): Repair {
  const target = formatIp(inside);
  const steps = ports.flatMap(({ protocol, port }) => {
    const service = serviceMatch(protocol, port);
    const called = { destinations: [formatIp(uplink.addr)], ...service };
    const relayed = { destinations: [target], ...service, kind: "translated" } as const;
    const replies = { sources: [target], protocol, port: ["sport", port], kind: "translated" } as const;
    return [
      ...newNatRule(lab, name, { traffic: called, action: "dnat", to: target }),
      // The node would send its replies past the tunnel.
      ...newNatRule(lab, name, { traffic: relayed, action: "masquerade" }),
      ...[relayed, replies].flatMap((traffic) => forwardAdmission(lab, name, traffic)),
    ];
  });
  const title = `On ${name}, forward ${ports.map(portLabel).join(", ")} to ${node} through the tunnel`;
  return {
    code: "nat-no-mapping",
    machine: name,
    message: "No gateway lets clients call a published port",
    changes: [{ title, steps: [...sysctl(name, "net.ipv4.ip_forward", 1), ...steps] }],
  };
}

/** Sends a probe to each published port of each node, at its public address if any node has one. Virtual time passes. */
export function entrancesOf(lab: Lab, positions: Positions, names: readonly string[]): Entrances {
  const nodes = names.flatMap((name) => positions.get(name) ?? []);
  const isPublic = nodes.some(({ publicAddress }) => publicAddress !== null);
  const hubs = hubsOf(positions, nodes);
  const clients = publicHosts(lab, positions, names).filter((one) => !hubs.some(({ host }) => host === one));
  const published = publishedPorts(lab);
  const flows = nodes.flatMap((node): Flow[] => {
    const address = isPublic ? node.publicAddress : node.uplink.addr;
    const isOutside = ({ name, site }: Position) =>
      name !== node.name && (node.crossings.length === 0 || site !== node.site);
    const sender = [...(isPublic ? clients : []), ...nodes].find(isOutside);
    if (address === null || sender === undefined) return [];
    const ports = distinct([...published, ...forwardedPorts(lab, node)], portLabel);
    return ports.map((port) => ({
      ...port,
      from: sender.name,
      to: node.name,
      address,
      use: "published port",
      isFromAnywhere: true,
    }));
  });
  const relayed = clients.slice(0, 1).flatMap(({ name }) => hubFlows(name, hubs, published));
  const probes = probeFlows(lab, [...flows, ...relayed]).flatMap((probed) => {
    const { flow, path } = probed;
    const hasArrived = visits(probed, flow.to);
    // A hub is an entrance only if it forwards the port.
    if (relayed.includes(flow) && !hasArrived) return [];
    const isForwarded = path?.stops.some(({ at }) => at.machine === flow.to && at.netns !== "host") ?? false;
    const targets =
      path?.stops.filter(({ at }) => at.machine === flow.to).map(({ ends }) => ends.daddr) ?? [];
    const isBalanced = distinct(targets).length > 1 && path!.end?.cause !== "NETFILTER_DROP";
    // Another node may serve the request, so it need only get past this node's own rules.
    const last = probed.loss?.place ?? path?.stops.at(-1)?.at;
    const isStuck = lab.orchestrators.roleOf(last?.netns ?? "host") === "ingress";
    const isOpen =
      hasArrived && !isStuck && (isForwarded || isBalanced || path!.end?.place?.machine !== flow.to);
    return isOpen || published.some((one) => portLabel(one) === portLabel(flow))
      ? { flow, isOpen, hasArrived }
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
  const lacksDoor = isShut && probes.length > 0 && door === undefined;
  return {
    entrances,
    lacksDoor,
    relay: lacksDoor && relayed.length > 0 ? relayRepair(lab, hubs[0], published) : null,
    missing: isShut ? probes.map(({ flow }) => flow).filter(({ to }) => to === door?.name) : [],
  };
}
