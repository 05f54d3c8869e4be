/** Kubernetes as an orchestrator of labs: the entry of the registry, and its instance in one lab. */

import { parseIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { Machine } from "../../host/machine.ts";
import { clusterOf } from "../../kube/cluster.ts";
import { PROBER } from "../../kube/node/prober.ts";
import type { MapService } from "../inventory.ts";
import type { Lab } from "../lab.ts";
import type { Orchestrator, OrchestratorKind, PublishedPort } from "../orchestrator.ts";
import { type Built, buildCluster } from "./built.ts";
import { completeKubectl } from "./completion.ts";
import { CONVENTIONS } from "./conventions.ts";
import { DUMPS } from "./dumps.ts";
import { importedInventory } from "./imported.ts";
import { readCluster, SYNTAX } from "./keys.ts";
import { frontendsOf } from "./proxy-rules.ts";

export const KUBERNETES: OrchestratorKind = {
  title: "Kubernetes",
  clusterNoun: "cluster",
  clusterOption: "k3s",
  syntax: SYNTAX,
  conventions: CONVENTIONS,
  dumps: DUMPS,
  read(data, machines, locations) {
    const spec = readCluster(data, machines, locations);
    return { create: (lab, prng) => kubernetesOf(lab, spec && buildCluster(lab, prng, spec, data.images)) };
  },
};

/** A Service of an imported node in IPVS mode has its address for a name, which adds nothing. */
function virtualNamesOf({ name, vips }: MapService): [number, string][] {
  return parseIp4(name) === null ? vips.map((vip) => [parseIp4(vip.split(" ")[0])!, `${name}.vip`]) : [];
}

function nodePortsOf({ isOn, hostNs }: Machine): PublishedPort[] {
  return (isOn ? frontendsOf(hostNs) : [])
    .filter(
      ({ kind, protocol }) => kind === "node-port" && (protocol === IPPROTO_TCP || protocol === IPPROTO_UDP),
    )
    .map(({ protocol, port }) => ({ protocol: protocol === IPPROTO_TCP ? "tcp" : "udp", port, address: 0 }));
}

/** `built` is null if no machine has the key. */
function kubernetesOf(lab: Lab, built: Built | null): Orchestrator {
  const imported = importedInventory(lab);
  const inventories = built === null ? [imported] : [built, imported];
  const services = () => inventories.flatMap((inventory) => inventory.services());
  return {
    ...(built ?? { start() {}, powerOff() {}, connectShell() {} }),
    kind: KUBERNETES,
    captures: {
      hostName: (dev, addr) => built?.hostName(dev, addr) ?? imported.hostName(dev, addr),
      virtualNames: () => [...services().flatMap(virtualNamesOf), ...(built?.podNames() ?? [])],
    },
    nodes: () => inventories.flatMap(({ nodes }) => nodes()),
    services,
    publishedPorts: nodePortsOf,
    healthChecker: PROBER,
    containers: (machine) => inventories.flatMap(({ containers }) => containers(machine)),
    complete(machine, [command, ...args]) {
      const cluster = command === "kubectl" ? clusterOf(machine) : null;
      return cluster && completeKubectl(cluster, args);
    },
  };
}
