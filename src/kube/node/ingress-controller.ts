/** Traefik as k3s installs it: one pod behind a LoadBalancer. */

import type { Pod } from "../api/pod.ts";
import { type KubeObject, schemaOf } from "../api/schema.ts";
import { systemWorkload } from "../control/system-objects.ts";

const NAMESPACE = "kube-system";
const NAME = "traefik";
const PORTS = [
  { name: "web", port: 80, containerPort: 8000 },
  { name: "websecure", port: 443, containerPort: 8443 },
];

export function ingressControllerObjects(): KubeObject[] {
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
    },
  ].map((object) => schemaOf(object.kind).parse(object));
}

export const isIngressPod = ({ namespace, owner }: Pod): boolean =>
  namespace === NAMESPACE && owner === `Deployment/${NAME}`;
