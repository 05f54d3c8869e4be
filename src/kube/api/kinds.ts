/** The kinds of objects that the API server of Kubernetes 1.34 has built in, and their names in kubectl. */

import type { KubeObject } from "./schema.ts";

export interface Kind {
  readonly kind: string;
  readonly apiVersion: string;
  readonly plural: string;
  readonly short: string;
  readonly isNamespaced: boolean;
}

/** The kinds of each API version. `:` precedes the short name, and `*` marks a kind outside namespaces. */
const BUILT_IN: Readonly<Record<string, string>> = {
  v1: `Pod:po Service:svc Endpoints:ep *Namespace:ns *Node:no ConfigMap:cm Secret ServiceAccount:sa ReplicationController:rc
       *PersistentVolume:pv PersistentVolumeClaim:pvc LimitRange:limits ResourceQuota:quota PodTemplate`,
  "apps/v1": "Deployment:deploy DaemonSet:ds StatefulSet:sts ReplicaSet:rs",
  "batch/v1": "Job CronJob:cj",
  "discovery.k8s.io/v1": "EndpointSlice",
  "networking.k8s.io/v1": "NetworkPolicy:netpol Ingress:ing *IngressClass *ServiceCIDR",
  "autoscaling/v2": "HorizontalPodAutoscaler:hpa",
  "policy/v1": "PodDisruptionBudget:pdb",
  "rbac.authorization.k8s.io/v1": "Role RoleBinding *ClusterRole *ClusterRoleBinding",
  "storage.k8s.io/v1": "*StorageClass:sc *CSIDriver",
  "scheduling.k8s.io/v1": "*PriorityClass:pc",
  "node.k8s.io/v1": "*RuntimeClass",
  "coordination.k8s.io/v1": "Lease",
  "apiextensions.k8s.io/v1": "*CustomResourceDefinition:crd",
  "apiregistration.k8s.io/v1": "*APIService",
  "admissionregistration.k8s.io/v1": `*ValidatingWebhookConfiguration *MutatingWebhookConfiguration
       *ValidatingAdmissionPolicy *ValidatingAdmissionPolicyBinding`,
};

function pluralOf(kind: string): string {
  const name = kind.toLowerCase();
  return name === "endpoints" ? name : `${name.replace(/s$/, "se").replace(/(?<![ae])y$/, "ie")}s`;
}

export const KINDS: readonly Kind[] = Object.entries(BUILT_IN).flatMap(([apiVersion, entries]) =>
  entries.split(/\s+/).map((entry) => {
    const [kind, short = ""] = entry.replace("*", "").split(":");
    return { kind, apiVersion, plural: pluralOf(kind), short, isNamespaced: entry[0] !== "*" };
  }),
);

export const WORKLOAD_KINDS = ["Deployment", "DaemonSet", "StatefulSet", "ReplicaSet"] as const;

export const groupOf = (apiVersion: string): string => apiVersion.replace(/\/?[^/]*$/, "");

/** Returns the kind of an object. One that is not built in is a custom resource. */
export function kindOf({ kind, apiVersion }: Pick<KubeObject, "kind" | "apiVersion">): Kind {
  const builtIn = KINDS.find(
    (known) => known.kind === kind && groupOf(known.apiVersion) === groupOf(apiVersion),
  );
  return builtIn ?? { kind, apiVersion, plural: pluralOf(kind), short: "", isNamespaced: true };
}

/** Returns `name` with the API group of a kind, such as `deployments.apps`. */
export const qualified = (name: string, { apiVersion }: Kind): string =>
  [name.toLowerCase(), groupOf(apiVersion)].filter((part) => part !== "").join(".");

/** Returns the name that kubectl prints for an object, such as `deployment.apps/web`. */
export const referenceOf = (object: KubeObject): string =>
  `${qualified(object.kind, kindOf(object))}/${object.metadata.name}`;

/** Returns the name of an object in a lab: `web`, or `web.shop` outside the namespace `default`. */
export const labName = ({ metadata: { name, namespace } }: Pick<KubeObject, "metadata">): string =>
  namespace === "default" ? name : `${name}.${namespace}`;
