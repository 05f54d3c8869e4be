/** Ends a plan by closing the ports that its design no longer uses, and those that it has added to strangers. */

import type { Change, Flow } from "../../check/deployment/deployment.ts";
import { wgOf } from "../../engine/drivers/wireguard/device.ts";
import { isIp6 } from "../../engine/wire/ip-address.ts";
import { mayConfigure, mayOpen } from "../../inspect/failure/machine-owner.ts";
import { type Step, setGateway } from "../../inspect/fix/remedy.ts";
import type { Lab } from "../../lab/lab.ts";
import { gatewayOn, isTunnelDevice } from "../../lab/network/underlay.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { shortList } from "../../util/list-text.ts";
import { devicesOf, type Port, type Probed, portLabel, portLabels } from "./flows.ts";
import { closingEntry, openingsFor } from "./forwards.ts";
import { onlyFrom, onlyInside } from "./host-rules.ts";
import { addressNote } from "./repairs.ts";
import { type Crossing, type Position, type Positions, sharesAddress } from "./sites.ts";

/** The traffic of a design, in a lab that has its tunnel and its open ports. */
export interface Traffic {
  /** The flows of the cluster before the plan. */
  readonly before: readonly Flow[];
  readonly flows: readonly Flow[];
  /** The probes of `flows` that pass: one for each pair that can call either way. */
  readonly passed: readonly Probed[];
  /** The tunnel that the plan adds, with the probes of its outer flows. */
  readonly tunnel: { readonly device: string; readonly calls: readonly Probed[] } | null;
}

/** The flows to one node. */
interface Inbound {
  readonly node: Position;
  /** One flow for each port that the cluster has used or will use, and that a plan may close. */
  readonly ports: readonly Flow[];
  /** The flows of the finished cluster, each with its probe unless the opposite direction served instead. */
  readonly lasting: readonly (readonly [Flow, Probed | undefined])[];
}

/** Reports whether a gateway admits only its `open` ports to a host, and the operator can close those. */
function filters(lab: Lab, { gateway, inside, isShared }: Crossing): boolean {
  const settings = gatewayOn(lab, gateway)?.settings;
  if (settings === undefined) return false;
  if (!isShared && settings.mapping !== "none" && settings.options.filtering === undefined) return false;
  const entries = settings.open.filter(({ insideAddr }) => insideAddr === inside);
  return entries.every(({ port }) => port !== 0 && mayOpen(lab, gateway, inside));
}

/** Reports whether strangers may reach a port of a machine whatever a plan does to its gateways. */
const isUnfiltered = (lab: Lab, { publicAddress, crossings }: Position): boolean =>
  publicAddress !== null && !crossings.some((crossing) => filters(lab, crossing));

function inboundOf(node: Position, { before, flows, passed }: Traffic): Inbound {
  const isIncoming = ({ from, to }: Flow): boolean => to === node.name && from !== to;
  const ports = distinct([...flows, ...before].filter(isIncoming), portLabel);
  const probes = new Map(passed.map((one) => [one.flow, one]));
  return {
    node,
    ports: ports.filter(({ servesClients }) => !servesClients),
    lasting: flows
      .filter((flow) => isIncoming(flow) && !flow.isTemporary)
      .map((flow) => [flow, probes.get(flow)]),
  };
}

/** Returns the ports of a node for which no flow `needs` a way in. */
function unusedPorts({ ports, lasting }: Inbound, needs: (probed: Probed) => boolean): Flow[] {
  const used = new Set(
    lasting.flatMap(([flow, probed]) => (probed === undefined || needs(probed) ? portLabel(flow) : [])),
  );
  return ports.filter((port) => !used.has(portLabel(port)));
}

/** Reports whether a probe comes through an open port of a gateway, from outside, as a hairpin or from another member. */
function entersAt(lab: Lab, { gateway, inside, outside }: Crossing, { flow, path }: Probed): boolean {
  const {
    outside: { name },
    settings,
  } = gatewayOn(lab, gateway)!;
  return (
    (settings.members === "filtered" &&
      flow.address === inside &&
      path!.stops.every(({ tunnel }) => tunnel === null)) ||
    (flow.address === outside && outside !== inside) ||
    path!.stops.some(({ at, tunnel }) => at.machine === gateway && at.name === name && tunnel === null)
  );
}

/** Returns the change that does `what` on the machines of some steps; none without a step. */
function changeOf(steps: readonly Step[], what: string, note?: string): Change[] {
  const machines = shortList(distinct(steps.map(({ machine }) => machine)).sort());
  return steps.length === 0 ? [] : [{ title: `On ${machines}, ${what}`, steps, note }];
}

/** Without any tunnel, an entry stays as long as the node uses its port at all. */
function gatewayChanges(lab: Lab, nodes: readonly Inbound[]): Change[] {
  const entries = nodes.flatMap((inbound) => {
    const isTunnelled = inbound.lasting.some(([, one]) => one && devicesOf(lab, one).some(isTunnelDevice));
    return inbound.node.crossings.flatMap((crossing) => {
      const { gateway, inside } = crossing;
      const open = gatewayOn(lab, gateway)?.settings.open;
      if (open === undefined || !mayOpen(lab, gateway, inside)) return [];
      return unusedPorts(inbound, (probed) => !isTunnelled || entersAt(lab, crossing, probed))
        .filter((port) => openingsFor(open, inside, port).length > 0)
        .map((port) => ({ crossing, port }));
    });
  });
  const steps = groupBy(entries, ({ crossing }) => crossing.gateway).flatMap((group) => {
    const closing = group.map(({ crossing, port }) => closingEntry(lab, crossing, port));
    return setGateway(group[0].crossing.gateway, "open", closing.join(","));
  });
  const ports = portLabels(entries.map(({ port }) => port));
  return changeOf(steps, `close the unused ${ports}`);
}

const vxlanAddress = ({ name }: Position, flows: readonly Flow[]): number | undefined =>
  flows.find(({ to, use }) => to === name && use === "VXLAN")?.address;

/** VXLAN has no authentication, so if the plan moves a node, all that are in a tunnel close it to their own site too. */
function tunnelChanges(lab: Lab, nodes: readonly Inbound[], { before, flows }: Traffic): Change[] {
  const isMoved = nodes.some(({ node }) => vxlanAddress(node, before) !== vxlanAddress(node, flows));
  const closed = nodes.flatMap((inbound) => {
    const { node, lasting } = inbound;
    const tunnelOf = (probed: Probed): string | undefined =>
      devicesOf(lab, probed).findLast((dev) => isTunnelDevice(dev) && dev.ns.kernel.name === node.name)?.name;
    const tunnels = distinct(lasting.flatMap(([, probed]) => (probed && tunnelOf(probed)) ?? []));
    const ports = unusedPorts(inbound, (probed) => tunnelOf(probed) === undefined);
    const shut = isUnfiltered(lab, node) ? ports : ports.filter(({ use }) => isMoved && use === "VXLAN");
    const isOwn =
      tunnels.length > 0 && mayConfigure(lab, node.name) && !shut.some(({ address }) => isIp6(address));
    return isOwn && shut.length > 0 ? { shut, steps: onlyInside(node.name, tunnels, shut) } : [];
  });
  const steps = closed.flatMap((one) => one.steps);
  const ports = portLabels(closed.flatMap(({ shut }) => shut));
  return changeOf(steps, `close ${ports} outside the tunnel`);
}

/** Returns the UDP ports on which a machine listens only because of the plan. */
function addedPorts(lab: Lab, name: string, { before, flows, tunnel }: Traffic): Port[] {
  const known = new Set(before.map(portLabel));
  const dev = tunnel && lab.machine(name).hostNs.device(tunnel.device);
  if (dev) return [{ protocol: "udp", port: wgOf(dev)!.port }];
  const incoming = flows.filter(({ to, protocol }) => to === name && protocol === "udp");
  return distinct(incoming, portLabel).filter((flow) => !known.has(portLabel(flow)));
}

/** Admits only the peers to the ports that the plan adds on machines with public addresses of their own. */
function guardChanges(lab: Lab, positions: Positions, traffic: Traffic): Change[] {
  const probes = (traffic.tunnel?.calls ?? traffic.passed).filter(
    ({ flow }) => flow.protocol === "udp" && !isIp6(flow.address),
  );
  const guarded = [...positions.values()]
    .filter((host) => isUnfiltered(lab, host) && !sharesAddress(host) && mayConfigure(lab, host.name))
    .flatMap(({ name }) => {
      const peers = probes.flatMap(({ flow, path }) => {
        if (flow.to === name) return { name: flow.from, address: path!.stops.at(-1)!.ends.saddr };
        return flow.from === name ? { name: flow.to, address: flow.address } : [];
      });
      const ports = peers.length === 0 ? [] : addedPorts(lab, name, traffic);
      const senders = peers.map(({ address }) => address);
      return ports.length === 0 ? [] : { peers, ports, steps: onlyFrom(name, senders, ports) };
    });
  const steps = guarded.flatMap((one) => one.steps);
  const ports = portLabels(guarded.flatMap((one) => one.ports));
  const admitted = guarded.flatMap(({ peers }) => peers.map(({ name }) => name));
  return changeOf(steps, `admit only the peers to ${ports}`, addressNote(positions, admitted));
}

export function closingsOf(lab: Lab, positions: Positions, traffic: Traffic): Change[] {
  const nodes = distinct(traffic.flows.map(({ to }) => to)).map((name) =>
    inboundOf(positions.get(name)!, traffic),
  );
  return [
    ...guardChanges(lab, positions, traffic),
    ...gatewayChanges(lab, nodes),
    ...tunnelChanges(lab, nodes, traffic),
  ];
}
