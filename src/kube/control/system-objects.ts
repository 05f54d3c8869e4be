/** The objects that a new cluster has. */

import { formatIp4 } from "../../engine/wire/address.ts";
import { type KubeObject, schemaOf } from "../api/schema.ts";
import { type ClusterSettings, DNS_IMAGE, DNS_OFFSET } from "../api/settings.ts";

export const SYSTEM_NAMESPACES = ["default", "kube-node-lease", "kube-public", "kube-system"];

/** Returns the Endpoints of the Service `kubernetes`, for int32 addresses. */
export const apiEndpoints = (addresses: readonly number[]): KubeObject =>
  schemaOf("Endpoints").parse({
    apiVersion: "v1",
    kind: "Endpoints",
    metadata: { name: "kubernetes", namespace: "default" },
    subsets: [
      {
        addresses: addresses.map((addr) => ({ ip: formatIp4(addr) })),
        ports: [{ name: "https", port: 6443 }],
      },
    ],
  });

/** Returns a workload in kube-system, whose only container has its name. `pod` has further fields of the pod. */
export function systemWorkload(kind: string, name: string, labels: object, container: object, pod = {}) {
  const template = { metadata: { labels }, spec: { ...pod, containers: [{ name, ...container }] } };
  const metadata = { name, namespace: "kube-system", labels };
  return { apiVersion: "apps/v1", kind, metadata, spec: { selector: { matchLabels: labels }, template } };
}

/** The Service `kubernetes` leads to `apiAddress`, an int32. */
export function systemObjects(
  { services, networkPolicy }: ClusterSettings,
  apiAddress: number,
): KubeObject[] {
  const labels = { "k8s-app": "kube-dns" };
  const ports = [
    { name: "dns", port: 53, protocol: "UDP" },
    { name: "dns-tcp", port: 53 },
  ];
  // Only policies use the pod's port names. They change its template's hash, and so its name in other labs.
  const named = networkPolicy
    ? { ports: ports.map(({ port, ...rest }) => ({ ...rest, containerPort: port })) }
    : {};
  const objects = [
    ...SYSTEM_NAMESPACES.map((name) => ({ kind: "Namespace", metadata: { name } })),
    {
      kind: "Service",
      metadata: { name: "kubernetes", namespace: "default" },
      spec: {
        clusterIP: formatIp4(services.addr + 1),
        ports: [{ name: "https", port: 443, targetPort: 6443 }],
      },
    },
    apiEndpoints([apiAddress]),
    {
      kind: "Service",
      metadata: { name: "kube-dns", namespace: "kube-system", labels },
      spec: {
        clusterIP: formatIp4(services.addr + DNS_OFFSET),
        selector: labels,
        ports,
      },
    },
    systemWorkload("Deployment", "coredns", labels, { image: DNS_IMAGE, ...named }, { dnsPolicy: "Default" }),
  ];
  return objects.map((object) => schemaOf(object.kind).parse({ apiVersion: "v1", ...object }));
}
