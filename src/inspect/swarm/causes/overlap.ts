/** One of Docker's subnets contains the address of a real host, so packets for that host stay inside the node. */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { routeDump } from "../../../engine/ctl/route.ts";
import { vethPeer } from "../../../engine/drivers/veth.ts";
import { vxlanOf } from "../../../engine/vxlan/vxlan-private.ts";
import { formatIp4, parseIp4 } from "../../../engine/wire/address.ts";
import { isIp6 } from "../../../engine/wire/ip-address.ts";
import type { Lab } from "../../../lab/lab.ts";
import { pathFrom } from "../../../lab/network/paths.ts";
import {
  type Attachment,
  attachmentsIn,
  contains,
  hopText,
  isTunnelDevice,
  namespaceOf,
  overlaps,
  ownerOf,
  routeTo,
  segmentOf,
  subnetText,
  underlayOf,
} from "../../../lab/network/underlay.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { swarmPools } from "../../../swarm/network/ipam.ts";
import { CONFIG_FILE } from "../../../swarm/process/daemon-config.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import { CONVERGE_S, disruptive, ipRoute, type Remedy, remedy, step, wait } from "../../fix/remedy.ts";
import { command } from "../../fix/shell-line.ts";
import {
  addressLoss,
  aliasFlags,
  creationFlags,
  RECONNECTION_NOTE,
  recreateOverlay,
  requestsOn,
} from "../recreate-overlay.ts";
import { containersOn, docker, gatewayDevice, restartStep, swarmNetworks, swarmStateOf } from "../state.ts";

/** Where the search for an unused /24 starts, and its step: 10.200.0.0, 10.201.0.0 and so on. */
const FIRST_SPARE = parseIp4("10.200.0.0")!;
const SPARE_STEP = 0x10000;

export const OVERLAY_ADVICE = "recreate the network with an unused --subnet";

/** Returns the VNI of the overlay network that an interface is attached to, or undefined. */
function vniOf(dev: NetDevice): number | undefined {
  const port = vethPeer(dev);
  const tunnel = port?.ns.devices().find((one) => one.master === port.master && vxlanOf(one) !== null);
  return tunnel && vxlanOf(tunnel)!.cfg.vni;
}

/** Returns the networks that a namespace reaches through a router or a tunnel. The default route and its halves name none. */
export const routedNetworks = (ns: NetNs): Pick<Attachment, "addr" | "prefixLen">[] =>
  routeDump(ns)
    .filter(
      ({ prefixLen, gateway, dev }) => prefixLen >= 8 && (gateway !== 0 || (dev && isTunnelDevice(dev))),
    )
    .map(({ dst, prefixLen }) => ({ addr: dst, prefixLen }));

/** An int32 address in the subnet of an overlay network, and a node that may use it. */
export interface OverlaySubnet extends Pick<Attachment, "machine" | "addr" | "prefixLen"> {
  readonly vni: number;
}

/** Returns the remedy that gives an overlay an unused subnet. The swarm may assign the old one again. */
function moveOverlay(lab: Lab, vni: number, old: Pick<Attachment, "addr" | "prefixLen">): Remedy[] {
  const pool = swarmPools(swarmStateOf(lab)?.replica.cluster?.pools ?? []).find((one) => overlaps(one, old));
  const note =
    pool &&
    `The swarm's address pool ${subnetText(pool)} can assign ${subnetText(old)} again, so give each new overlay network a --subnet, also in stack files.`;
  const remedies = recreateOverlay(lab, vni, { subnet: spareSubnet(lab, old.prefixLen) });
  return remedies.map((one) => ({ ...one, ...(note && { note: `${note} ${one.note ?? ""}`.trim() }) }));
}

/** Describes the overlap of an overlay's subnet with a network that a node has a route to. */
export function routedOverlapOf(lab: Lab, inside: OverlaySubnet, machine: string, network: string): Fault {
  const { vni } = inside;
  const message = `The subnet ${subnetText(inside)} of ${overlayName(lab, vni)} overlaps ${network}, to which ${machine} has a route, so the replies to hosts there stay in the overlay`;
  return fault("subnet-overlap", objectAt(machine, "network", vni), message, moveOverlay(lab, vni, inside));
}

function overlayName(lab: Lab, vni: number): string {
  const overlay = swarmNetworks(lab).find((one) => one.vni === vni);
  return `the overlay network ${overlay?.name ?? `with VNI ${vni}`}`;
}

/** Returns a subnet that the underlay, the bridges and the overlay networks do not use. */
export function spareSubnet(lab: Lab, prefixLen: number): string {
  const networks = swarmNetworks(lab).filter(({ vni }) => vni !== 0);
  const used = [
    ...underlayOf(lab),
    ...[
      ...[...lab.machines.values()].flatMap(({ hostNs }) => attachmentsIn(hostNs)),
      ...lab.orchestrators.nodes().flatMap(({ machine }) => routedNetworks(machine.hostNs)),
    ].filter((one) => one.prefixLen > 8),
    ...networks.map((one) => ({ addr: one.subnet, prefixLen: one.prefixLen })),
  ];
  const spare = { addr: FIRST_SPARE, prefixLen: Math.max(prefixLen, 16) };
  while (used.some((one) => overlaps(one, spare))) spare.addr += SPARE_STEP;
  return subnetText(spare);
}

/** Returns the remedy of a more specific route to the host's subnet, or to the host alone. Docker owns the routes of other namespaces. */
function routeAround(lab: Lab, inside: Attachment, host: Attachment): Remedy[] {
  const { ns } = inside.dev;
  const isNarrower = host.prefixLen > inside.prefixLen && !contains(host, inside.addr);
  const prefix = isNarrower ? subnetText(host) : `${formatIp4(host.addr)}/32`;
  const [next] = pathFrom(lab, inside.machine, host);
  if (ns.name !== "host" || next === undefined || host.addr === inside.addr) return [];
  const steps = ipRoute(ns, "replace", prefix, hopText(next.from.dev, next.to === host ? 0 : next.to.addr));
  const remainder = `This route serves only ${prefix}. Other hosts in ${subnetText(inside)} still fail, until ${inside.dev.name} has another subnet.`;
  return [{ steps, isWorkaround: true, remainder }];
}

const bridgeNetwork = (lab: Lab, machine: string, inside: Attachment) =>
  dockerdOf(lab.machine(machine))?.controller.networks.find(
    ({ bridge, endpoints }) =>
      bridge === inside.dev.name || endpoints.some(({ addr }) => addr === inside.addr),
  );

/** Returns the remedy that moves a user-defined bridge network, with its containers, to an unused subnet. */
function recreateBridge(lab: Lab, machine: string, inside: Attachment): Remedy[] {
  const network = bridgeNetwork(lab, machine, inside);
  if (network?.origin !== "user") return [];
  const { name } = network;
  const users = requestsOn(lab, machine, network);
  const subnet = spareSubnet(lab, inside.prefixLen);
  const steps = step(
    "workload",
    machine,
    name,
    ...users.map((one) => command("docker", "network", "disconnect", name, one.name)),
    command("docker", "network", "rm", name),
    command("docker", "network", "create", ...creationFlags(network, subnet), name),
    ...users.map((one) =>
      command("docker", "network", "connect", ...aliasFlags(one.aliases), name, one.name),
    ),
  );
  const move =
    users.length === 0
      ? remedy(steps)
      : {
          ...disruptive(`disconnects the containers on ${name}${addressLoss(users)}`, steps),
          note: RECONNECTION_NOTE,
        };
  return [{ ...move, action: `recreate the network ${name} with the subnet ${subnet}` }];
}

/** Returns the remedy that gives docker0 an unused subnet. A node of a swarm would also lose its tasks. */
function moveDefaultBridge(lab: Lab, machine: string, inside: Attachment): Remedy[] {
  const dockerd = dockerdOf(lab.machine(machine));
  const network = bridgeNetwork(lab, machine, inside);
  if (dockerd?.membership !== null || network?.name !== "bridge") return [];
  const bip = spareSubnet(lab, inside.prefixLen).replace(".0/", ".1/");
  // The real host may have a file that the lab lacks, and that must keep its settings.
  const hasFile = lab.machine(machine).files.has(CONFIG_FILE);
  const edit = hasFile
    ? `${command("jq", `.bip = "${bip}"`, CONFIG_FILE)} > ${CONFIG_FILE}.new && mv ${CONFIG_FILE}.new ${CONFIG_FILE}`
    : `test ! -e ${CONFIG_FILE} && ${command("echo", `{ "bip": "${bip}" }`)} > ${CONFIG_FILE}`;
  const running = containersOn(lab, machine).flatMap(({ state, name }) => (state === "running" ? name : []));
  const move = disruptive(
    `restarts all containers on ${machine}`,
    step("file", machine, CONFIG_FILE, edit),
    restartStep(lab, machine),
    running.length === 0 ? [] : docker(machine, "containers", "start", ...running),
    wait(CONVERGE_S),
  );
  const note = `If ${CONFIG_FILE} exists, the first command fails; add "bip" to that file before the restart.`;
  return [{ ...move, action: `give docker0 the address ${bip}`, ...(!hasFile && { note }) }];
}

/** Describes the overlap of Docker's subnet at `inside` with the network of `host`. */
export function overlapOf(lab: Lab, inside: Attachment | OverlaySubnet, host: Attachment): Fault {
  const { machine } = inside;
  const [local, vni] = "dev" in inside ? [inside, vniOf(inside.dev)] : [undefined, inside.vni];
  const name = vni === undefined ? `${local!.dev.name} on ${machine}` : overlayName(lab, vni);
  const segment = segmentOf(lab, host.dev);
  const network =
    segment === undefined ? `the network of ${host.dev.name} on ${host.machine}` : `segment ${segment.name}`;
  const message = `The subnet ${subnetText(inside)} of ${name} overlaps ${network} (${subnetText(host)}), so packets for hosts there stay inside ${machine}`;
  const bridgeAdvice =
    local?.dev.name === gatewayDevice(lab.machine(machine))
      ? "create docker_gwbridge with another --subnet before the node joins"
      : "configure another address pool for dockerd (bip, default-address-pools)";
  const found = fault("subnet-overlap", objectAt(machine, "network", subnetText(inside)), message, [
    ...(vni === undefined ? recreateBridge(lab, machine, local!) : moveOverlay(lab, vni, inside)),
    ...(local === undefined
      ? []
      : [...moveDefaultBridge(lab, machine, local), ...routeAround(lab, local, host)]),
  ]);
  return { ...found, advice: vni === undefined ? bridgeAdvice : OVERLAY_ADVICE };
}

export function overlapFault(failure: Failure): Fault | null {
  const { lab, request, journey, reason, wire } = failure;
  if (reason === "NETFILTER_DROP" || reason.startsWith("CABLE_")) return null;
  const { machine: client, netns: clientNetns, before } = request.hops[0];
  // Only the addresses of real hosts count. Containers may reuse them without harm.
  const addresses = [
    ...(clientNetns === "host" ? [before.saddr] : []),
    ...(request.fate.kind === "arrived" || wire.isTunnel ? [] : [before.daddr]),
    ...(wire.isTunnel ? [wire.daddr] : []),
  ];
  for (const host of addresses.flatMap((address) => (isIp6(address) ? [] : (ownerOf(lab, address) ?? []))))
    for (const hop of [...request.hops, ...journey.hops]) {
      const ns = namespaceOf(lab, hop.machine, hop.netns);
      const address = formatIp4(host.addr);
      const isSeen =
        [hop.before.src, hop.before.dst, hop.tunnel?.before.dst].includes(address) || hop.machine === client;
      if (ns === undefined || !isSeen || (hop.machine === host.machine && hop.netns === "host")) continue;
      const inside = attachmentsIn(ns).find(
        (one) =>
          (lab.orchestrators.isContainerBridge(one.dev) || vniOf(one.dev) !== undefined) &&
          contains(one, host.addr) &&
          (one.addr === host.addr || routeTo(ns, host.addr)?.dst.dev === one.dev),
      );
      if (inside !== undefined) return overlapOf(lab, inside, host);
    }
  return null;
}
