/** Decides whether a custom resource, whose controller does not run in a lab, could concern requests. */

import { groupOf, KINDS, kindOf } from "../api/kinds.ts";
import type { KubeObject } from "../api/schema.ts";

/** The API groups of custom resources that neither route nor filter requests. */
const PASSIVE_GROUP =
  /^(?:monitoring\.coreos\.com|cert-manager\.io|external-secrets\.io|bitnami\.com|metallb\.io|\w+\.gatekeeper\.sh|keda\.sh|autoscaling\.k8s\.io)$/;

/** The starts of words by which an object describes traffic, selects other objects, or has its controller create some. */
const ACTIVE_WORDS = [
  "port host ip cidr addr subnet net dns domain url uri endpoint interface mtu tls mtls tcp udp http protocol",
  "rout gateway ingress egress prox mesh tunnel vpn bgp nat peer traffic balanc expos listen backend upstream",
  "firewall polic rule allow deny block drop filter limit auth secur isolat default global config",
  "select match label target ref namespace node pod service workload cluster",
  "image replica instance template chart helm manifest source version",
];
const ACTIVE_WORD = new RegExp(`^(?:${ACTIVE_WORDS.join(" ").replaceAll(" ", "|")})`, "i");
/** These projects configure the whole network, whatever their fields are called. */
const NETWORK_PROJECT =
  /calico|tigera|cilium|antrea|ovn|cni|istio|linkerd|kuma|consul|traefik|envoy|nginx|kong|chaos/;
/** A value that cannot be an address, a host name, a URL, an expression or an embedded file. */
const PLAIN_VALUE = /^[\w-]*$/;

const hasActiveWord = (text: string): boolean =>
  (text.match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z]{2})/g) ?? []).some((word) => ACTIVE_WORD.test(word));

function isSelfContained(value: unknown, names: ReadonlySet<string>): boolean {
  if (typeof value === "string") return PLAIN_VALUE.test(value) && !names.has(value) && !hasActiveWord(value);
  if (typeof value !== "object" || value === null) return true;
  const entries = Object.entries(value);
  // An empty selector or list often means "all".
  return entries.length > 0 && entries.flat().every((inner) => isSelfContained(inner, names));
}

/**
 * Reports whether an object is a custom resource without bearing on requests: its API group is known to have none, or it has fields,
 * and they neither describe traffic nor refer to one of `objects`.
 */
export function isPassive(object: KubeObject, objects: readonly KubeObject[]): boolean {
  if (KINDS.includes(kindOf(object))) return false;
  const { apiVersion, kind, metadata, ...fields } = object;
  const group = groupOf(apiVersion);
  if (PASSIVE_GROUP.test(group)) return true;
  if (NETWORK_PROJECT.test(group) || hasActiveWord(`${group} ${kind}`)) return false;
  const names = new Set(
    objects
      .filter((other) => other !== object)
      .flatMap(({ metadata: { name, namespace = name, labels = {} } }) => [
        name,
        namespace,
        ...Object.values(labels),
      ]),
  );
  // Some controllers apply an object to the Service or workload of the same name.
  return !names.has(metadata.name) && isSelfContained(fields, names);
}
