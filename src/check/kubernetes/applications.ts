/** The containers and Service names of a built cluster, for the calls that they declare. */

import { formatIp4 } from "../../engine/wire/address.ts";
import { labName } from "../../kube/api/kinds.ts";
import type { Service } from "../../kube/api/schema.ts";
import type { Store } from "../../kube/api/store.ts";
import type { Cluster } from "../../kube/cluster.ts";
import { builtCluster, podContainerOf, selects } from "../../lab/kubernetes/built.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Applications, RunningContainer } from "../calls/applications.ts";

/** Returns the Services of any namespace that `[POD.]SERVICE[.NAMESPACE[.svc...]]` can stand for. */
export function servicesCalled(store: Store, host: string): Service[] {
  const relative = host.replace(/\.svc(?:\.cluster\.local\.?)?$/, "");
  return store.list("Service").filter(({ metadata: { name, namespace }, spec }) => {
    const names = [relative, ...(spec.clusterIP === "None" ? [relative.replace(/^[^.]+\./, "")] : [])];
    return names.includes(name) || names.includes(`${name}.${namespace}`);
  });
}

function containersIn(cluster: Cluster): RunningContainer[] {
  return cluster.nodes
    .filter(({ machine }) => machine.isOn && !machine.isFrozen)
    .flatMap(({ sandboxes }) => [...sandboxes])
    .flatMap(([pod, containers]) =>
      containers
        .filter(({ isRunning }) => isRunning && !pod.isTerminating)
        .map((container) => ({
          ...podContainerOf(cluster, pod, container),
          ns: pod.ns!,
          // The cluster itself doubts a persistent volume that has moved.
          hasLocalData: (container.spec.volumeMounts ?? []).some(
            ({ name, readOnly }) =>
              !readOnly && pod.spec.volumes?.some((one) => one.name === name && "hostPath" in one),
          ),
        })),
    );
}

export function kubernetesApplications(lab: Lab): Applications | null {
  const cluster = builtCluster(lab);
  if (cluster === null) return null;
  return {
    containers: () => containersIn(cluster),
    servicesCalled: (host) =>
      servicesCalled(cluster.store, host)
        .filter(({ spec }) => spec.selector !== undefined)
        .map(labName),
    frontendAt(address) {
      const state = cluster.services.find(({ service }) => service.spec.clusterIP === formatIp4(address));
      return (
        state && {
          servers: cluster.pods.flatMap((pod) => (pod.isReady && selects(state, pod) && pod.ns) || []),
          ports: (state.service.spec.ports ?? []).map(({ port, protocol }) => ({
            port,
            protocol: protocol === "UDP" ? "udp" : "tcp",
          })),
        }
      );
    },
  };
}
