/** Recognizes imported nodes of Kubernetes, with their pods and Services, from their dumps and kernel state. */
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { fdbDump } from "../../engine/ctl/fdb.ts";
import { protoName } from "../../engine/trace/comment.ts";
import { vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import type { Machine } from "../../host/machine.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import type { MapService, MapTask } from "../inventory.ts";
import type { Lab } from "../lab.ts";
import { forwardedAddress, isUnmapped } from "../network/translation.ts";
import { attachmentsIn, contains } from "../network/underlay.ts";
import type { ClusterNode, Orchestrator, OrchestratorCaptures } from "../orchestrator.ts";
import { CONVENTIONS } from "./conventions.ts";
import { DUMPS, type DumpedPod, podsOf, shortName } from "./dumps.ts";
import { type Frontend, frontendsOf } from "./proxy-rules.ts";

/** The pods of each imported node, by the names of the machine and of the pod's network namespace. */
type DumpedNodes = ReadonlyMap<string, ReadonlyMap<string, DumpedPod>>;

function dumpedNodes({ spec }: Lab): DumpedNodes {
  return new Map(
    spec.machines.flatMap(({ name, imported }) => {
      if (imported === undefined || !DUMPS.isNode(imported.dump)) return [];
      const { dump, namespaces } = imported;
      const pods = [...podsOf(dump)].map(
        ([netns, pod]) => [namespaces[dump.namespaces.indexOf(netns)].name, pod] as const,
      );
      return [[name, new Map(pods)] as const];
    }),
  );
}

const addressesIn = (ns: NetNs): number[] =>
  ns.devices().flatMap((dev) => (dev.name === "lo" ? [] : addressesOf(dev).map(({ local }) => local)));

const tunnelOf = ({ hostNs }: Machine): NetDevice | undefined =>
  hostNs.devices().find((dev) => vxlanOf(dev) !== null);

/** A node's address is the one that its peers have for its VXLAN device, and else its own, or the one that its gateway forwards. */
function nodeOf(lab: Lab, machine: Machine, peers: readonly Machine[]): ClusterNode {
  const { name } = machine;
  const tunnel = tunnelOf(machine);
  const config = tunnel === undefined ? undefined : vxlanOf(tunnel)!.cfg;
  const announced = peers
    .flatMap((peer) => (peer === machine ? [] : (tunnelOf(peer) ?? [])))
    .flatMap((dev) => fdbDump(dev.ns, { dev }))
    .find(
      ({ macHi, macLo, dst }) => dst !== null && macHi === tunnel?.addrHi && macLo === tunnel.addrLo,
    )?.dst;
  const { nics } = lab.spec.machines.find((spec) => spec.name === name)!;
  const local = config?.local || (nics[0]?.address ?? 0);
  const dataPort = config?.dstPort ?? CONVENTIONS.dataPort;
  const others = peers.filter((peer) => peer !== machine).map((peer) => peer.name);
  // No NAT gives a node another address of its own link, so that entry is wrong if flannel's own address still exists.
  const link = attachmentsIn(machine.hostNs).find(({ addr }) => addr === local);
  const credible =
    announced && link && contains(link, announced) && !addressesIn(machine.hostNs).includes(announced)
      ? undefined
      : announced;
  const address = credible ?? (tunnel && forwardedAddress(lab, others, local, [dataPort])) ?? local;
  return {
    name,
    machine,
    address,
    dataPath: address,
    isTranslated: isUnmapped(lab, name, address),
    isManager: null,
    dataPort,
    controlPorts: [],
  };
}

/** IPVS mode has no names, so an address or node port stands for its Service. */
function serviceName({ service, address, port }: Frontend): string {
  if (service === "") return address === 0 ? `node port ${port}` : formatIp4(address);
  const [namespace, name] = service.split("/");
  return shortName(namespace, name);
}

function serviceOf(frontends: readonly Frontend[], taskAt: (address: number) => MapTask): MapService {
  const portText = ({ port, protocol, endpoints }: Frontend) =>
    `${port}${endpoints.length === 0 ? "" : `->${endpoints[0].port}`}/${protoName(protocol)}`;
  // A node without local endpoints does not show the target port.
  const nodePorts = frontends.filter(({ kind }) => kind === "node-port");
  nodePorts.sort((a, b) => a.endpoints.length - b.endpoints.length);
  const vips = frontends.filter(({ kind }) => kind !== "node-port");
  return {
    name: serviceName(frontends[0]),
    image: "",
    ports: [...new Map(nodePorts.map((node) => [`${node.port} ${node.protocol}`, portText(node)])).values()],
    hostPorts: [],
    vips: distinct(
      vips.map(({ address, kind }) => `${formatIp4(address)} (${kind === "external" ? kind : "cluster IP"})`),
    ),
    tasks: distinct(frontends.flatMap(({ endpoints }) => endpoints.map(({ address }) => address))).map(
      taskAt,
    ),
  };
}

type Inventory = Pick<Orchestrator, "nodes" | "services" | "containers"> &
  Pick<OrchestratorCaptures, "hostName">;

export function importedInventory(lab: Lab): Inventory {
  let known: DumpedNodes | undefined;
  const dumped = (): DumpedNodes => (known ??= dumpedNodes(lab));
  const running = () => [...dumped().keys()].map((name) => lab.machine(name)).filter(({ isOn }) => isOn);
  const podOf = (ns: NetNs) => dumped().get(ns.kernel.name)?.get(ns.name);
  return {
    nodes: () => running().map((machine, _, all) => nodeOf(lab, machine, all)),
    containers: ({ kernel }) =>
      kernel.namespaces.flatMap((ns) => {
        const name = podOf(ns)?.title;
        return name === undefined ? [] : [{ name, image: "", ns, published: [], resolver: () => undefined }];
      }),
    services() {
      const namespaces = running().flatMap(({ kernel }) => kernel.namespaces);
      const owners = new Map(namespaces.flatMap((ns) => addressesIn(ns).map((address) => [address, ns])));
      const taskAt = (address: number): MapTask => {
        const ns = owners.get(address);
        const name = (ns && podOf(ns)?.shortName) ?? formatIp4(address);
        return { name, node: ns?.kernel.name ?? "", state: "running", error: "" };
      };
      return groupBy(
        running().flatMap(({ hostNs }) => frontendsOf(hostNs)),
        serviceName,
      )
        .map((frontends) => serviceOf(frontends, taskAt))
        .sort((a, b) => (a.name < b.name ? -1 : 1));
    },
    hostName: (dev) => (dev.name === "lo" ? null : (podOf(dev.ns)?.shortName ?? null)),
  };
}
