/**
 * Traefik as k3s installs it: one pod behind a LoadBalancer that has the addresses of the nodes. A pod of ServiceLB on each
 * node holds the host ports, and forwards what kube-proxy does not translate, such as requests for 127.0.0.1.
 */

import { formatIp4 } from "../../engine/wire/address.ts";
import type { Pod } from "../api/pod.ts";
import { type KubeObject, schemaOf } from "../api/schema.ts";
import type { Store } from "../api/store.ts";
import { systemWorkload } from "../control/system-objects.ts";
import { OwnedChains } from "../proxy/chains.ts";

const NAMESPACE = "kube-system";
const NAME = "traefik";
const BALANCER = "svclb-traefik";
const PORTS = [
  { name: "web", port: 80, containerPort: 8000 },
  { name: "websecure", port: 443, containerPort: 8443 },
];

/**
 * Returns the objects of the controller. `addresses` are those of the nodes, as int32 values. With `Proxy`, kube-proxy
 * ignores them, so ServiceLB forwards every request.
 */
export function ingressControllerObjects(
  addresses: readonly number[],
  ipMode: "VIP" | "Proxy",
): KubeObject[] {
  const labels = { "app.kubernetes.io/name": NAME, "app.kubernetes.io/instance": `${NAME}-${NAMESPACE}` };
  return [
    systemWorkload("Deployment", NAME, labels, {
      image: "traefik:v3.1",
      args: [
        ...PORTS.map(({ name, containerPort }) => `--entrypoints.${name}.address=:${containerPort}`),
        "--entrypoints.websecure.http.tls=true",
        "--providers.kubernetesingress",
      ],
      ports: PORTS.map(({ name, containerPort }) => ({ name, containerPort })),
    }),
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: NAME, namespace: NAMESPACE, labels },
      spec: {
        type: "LoadBalancer",
        selector: labels,
        ports: PORTS.map(({ name, port }) => ({ name, port, targetPort: name })),
      },
      status: {
        loadBalancer: { ingress: addresses.map((addr) => ({ ip: formatIp4(addr), ipMode })) },
      },
    },
    systemWorkload(
      "DaemonSet",
      BALANCER,
      { app: BALANCER },
      {
        image: "alpine",
        command: ["sleep", "infinity"],
        ports: PORTS.map(({ port }) => ({ containerPort: port, hostPort: port })),
      },
    ),
  ].map((object) => schemaOf(object.kind).parse(object));
}

export const isServiceLb = ({ namespace, owner }: Pod): boolean =>
  namespace === NAMESPACE && owner === `DaemonSet/${BALANCER}`;

/** Reports whether a pod is Traefik's or ServiceLB's. */
export const isIngressPod = (pod: Pod): boolean =>
  isServiceLb(pod) || (pod.namespace === NAMESPACE && pod.owner === `Deployment/${NAME}`);

/** Writes the rules in the pods of ServiceLB, after the script of k3s-io/klipper-lb. */
export function syncServiceLb(pods: Iterable<Pod>, store: Store): void {
  const { clusterIP, loadBalancerSourceRanges: ranges = [] } =
    store.get("Service", NAMESPACE, NAME)?.spec ?? {};
  const sources = ranges.length > 0 ? ranges : ["0.0.0.0/0"];
  const rules = (clusterIP === undefined || clusterIP === "None" ? [] : PORTS).flatMap(({ port }) =>
    sources.map(
      (range) => `-s ${range} -p tcp --dport ${port} -j DNAT --to-destination ${clusterIP}:${port}`,
    ),
  );
  const jumps = [
    { from: "PREROUTING", rule: "-j KUBE-SVCLB" },
    { from: "POSTROUTING", rule: "-p tcp -j MASQUERADE" },
  ];
  for (const { ns } of [...pods].filter(isServiceLb)) {
    if (ns === null) continue;
    ns.sysctl.set("net.ipv4.ip_forward", "1");
    new OwnedChains(ns, "nat").write(new Map([["KUBE-SVCLB", rules]]), jumps, true);
  }
}
