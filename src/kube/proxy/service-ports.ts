/** The ports of Services as kube-proxy sees them on one node (pkg/proxy: serviceport.go, topology.go). */

import { sha256 } from "@noble/hashes/sha2.js";
import { parseCidr } from "../../engine/wire/address.ts";
import { asciiBytes } from "../../host/ascii.ts";
import type { Service, Slice } from "../api/schema.ts";
import { cidrHas, cidrText } from "../api/settings.ts";
import type { ProxyCache } from "./cache.ts";

export interface Endpoint {
  readonly ip: string;
  readonly port: number;
  /** `10.244.1.2:8080` */
  readonly text: string;
  readonly isLocal: boolean;
  readonly isReady: boolean;
  readonly isServing: boolean;
  readonly isTerminating: boolean;
  readonly hints: NonNullable<Slice["endpoints"]>[number]["hints"];
}

/** A Service with its slices. */
export interface ServiceState {
  readonly service: Service;
  readonly slices: readonly Slice[];
  readonly cache: ProxyCache;
}

export interface ProxyNode {
  readonly name: string;
  /** An int32. */
  readonly address: number;
  readonly zone?: string | undefined;
}

/** "reject" if the Service has no endpoints, and "drop" if its policy is Local and this node has none. */
export type Refusal = "reject" | "drop" | null;

export interface ServicePort {
  readonly service: Service;
  readonly cache: ProxyCache;
  /** The port's key in `cache`. It is equal on the nodes that need the same rules. */
  readonly variant: string;
  /** `default/web:http`, or `default/web` for a port without a name. */
  readonly name: string;
  readonly portName: string;
  readonly protocol: string;
  readonly port: number;
  /** 0 if there is none. */
  readonly nodePort: number;
  readonly clusterIp: string;
  readonly externalIps: readonly string[];
  readonly balancerIps: readonly string[];
  /** The sources that may use `balancerIps`. Empty if all may. */
  readonly allowedSources: readonly string[];
  /** 0 without session affinity. */
  readonly affinitySec: number;
  readonly isInternalLocal: boolean;
  readonly isExternalLocal: boolean;
  /** True if it has endpoints, and a node port or an outside address. */
  readonly hasExternalChain: boolean;
  readonly internalRefusal: Refusal;
  readonly externalRefusal: Refusal;
  readonly endpoints: readonly Endpoint[];
  /** The endpoints for the policy Cluster and for the policy Local. Empty if nothing uses the policy. */
  readonly cluster: readonly Endpoint[];
  readonly local: readonly Endpoint[];
}

function hashOf(text: string): string {
  const digest = sha256(asciiBytes(text));
  const letters: string[] = [];
  for (let bit = 0; bit < 80; bit += 5) {
    const pair = (digest[bit >> 3] << 8) | digest[(bit >> 3) + 1];
    letters.push("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[(pair >> (11 - (bit & 7))) & 31]);
  }
  return letters.join("");
}

/** Returns the first 16 characters of the SHA-256 digest in base32, from which the names of a port's chains are made. */
export const chainHash = ({ cache }: ServicePort, text: string): string => cache.once(hashOf, text, null);

/** Returns the endpoints of a port in kube-proxy's order, which is that of their text. */
function endpointsOf(slices: readonly Slice[], name: string, protocol: string, node: string): Endpoint[] {
  const found = new Map<string, Endpoint>();
  for (const { ports = [], endpoints = [] } of slices) {
    const port = ports.find((other) => (other.name ?? "") === name && other.protocol === protocol)?.port;
    if (port === undefined) continue;
    for (const { addresses, conditions = {}, nodeName, hints } of endpoints) {
      const { ready = true, serving = true, terminating = false } = conditions;
      const [ip] = addresses;
      const text = `${ip}:${port}`;
      const isLocal = nodeName === node;
      if (!found.has(text) || isLocal)
        found.set(text, {
          ip,
          port,
          text,
          isLocal,
          isReady: ready,
          isServing: serving,
          isTerminating: terminating,
          hints,
        });
    }
  }
  return [...found.values()].sort((a, b) => (a.text < b.text ? -1 : 1));
}

/** Returns the ready endpoints or, if there are none, those that still serve while they terminate. */
function usable(endpoints: readonly Endpoint[]): Endpoint[] {
  const ready = endpoints.filter(({ isReady }) => isReady);
  return ready.length > 0
    ? ready
    : endpoints.filter(({ isServing, isTerminating }) => isServing && isTerminating);
}

/** Returns the endpoints whose hints name the node, or else its zone. Hints count only if all ready endpoints have them. */
function closest(endpoints: Endpoint[], node: ProxyNode): Endpoint[] {
  const hinted = (key: "forNodes" | "forZones", own: string | undefined): Endpoint[] | null => {
    if (!endpoints.every(({ isReady, hints }) => isReady && hints?.[key]?.length)) return null;
    const near = endpoints.filter(({ hints }) => hints![key]!.some(({ name }) => name === own));
    return near.length > 0 ? near : null;
  };
  return hinted("forNodes", node.name) ?? hinted("forZones", node.zone) ?? endpoints;
}

function allowedSourcesOf({ spec }: Service, balancerIps: readonly string[], node: ProxyNode): string[] {
  const ranges = (spec.loadBalancerSourceRanges ?? []).map((range) => parseCidr(range.trim())!);
  if (balancerIps.length === 0 || ranges.some(({ prefixLen }) => prefixLen === 0)) return [];
  // A node that owns the balancer's address uses it as the source of its own requests.
  return [
    ...ranges.map(cidrText),
    ...(ranges.some((range) => cidrHas(range, node.address)) ? balancerIps : []),
  ];
}

/** Returns the same objects while the Service is unchanged. The nodes that have none of its endpoints share them. */
export function servicePorts(state: ServiceState, node: ProxyNode): readonly ServicePort[] {
  const dependsOnNode =
    state.service.spec.loadBalancerSourceRanges !== undefined ||
    state.slices.some(({ endpoints }) =>
      endpoints?.some(({ nodeName, hints }) => nodeName === node.name || hints !== undefined),
    );
  return state.cache.once(derivePorts, dependsOnNode ? `${node.name} ${node.zone}` : "", { state, node });
}

/** Reports whether kube-proxy sees no change between two ports. */
export const isSamePort = (a: ServicePort, b: ServicePort): boolean =>
  a === b || JSON.stringify({ ...a, cache: null }) === JSON.stringify({ ...b, cache: null });

const textOf = (endpoints: readonly Endpoint[]): string => endpoints.map(({ text }) => text).join();

function derivePorts(_: string, { state, node }: { state: ServiceState; node: ProxyNode }): ServicePort[] {
  const { service, slices, cache } = state;
  const { metadata, spec, status } = service;
  const { clusterIP = "None", externalIPs = [], ports = [] } = spec;
  if (clusterIP === "None" || metadata.labels?.["service.kubernetes.io/service-proxy-name"] !== undefined)
    return [];
  const balancerIps = (status?.loadBalancer?.ingress ?? []).flatMap(({ ip, ipMode }) =>
    ipMode === "Proxy" ? [] : (ip ?? []),
  );
  const isInternalLocal = spec.internalTrafficPolicy === "Local";
  const isExternalLocal = spec.externalTrafficPolicy === "Local";
  const allowedSources = allowedSourcesOf(service, balancerIps, node);
  const modelled = ports.filter(({ protocol }) => protocol !== "SCTP");
  return modelled.map(({ name = "", protocol, port, nodePort = 0 }) => {
    const endpoints = endpointsOf(slices, name, protocol, node.name);
    const isExternal = nodePort !== 0 || externalIPs.length + balancerIps.length > 0;
    const anywhere = closest(usable(endpoints), node);
    const here = isInternalLocal || isExternalLocal ? usable(endpoints.filter(({ isLocal }) => isLocal)) : [];
    const refusal = (isLocal: boolean): Refusal =>
      anywhere.length === 0 ? "reject" : isLocal && here.length === 0 ? "drop" : null;
    return {
      service,
      cache,
      variant: `${name} ${textOf(anywhere)} ${textOf(here)} ${allowedSources.length}`,
      name: `${metadata.namespace}/${metadata.name}${name === "" ? "" : `:${name}`}`,
      portName: name,
      protocol: protocol.toLowerCase(),
      port,
      nodePort,
      clusterIp: clusterIP,
      externalIps: externalIPs,
      balancerIps,
      allowedSources,
      affinitySec: spec.sessionAffinityConfig?.clientIP?.timeoutSeconds ?? 0,
      isInternalLocal,
      isExternalLocal,
      hasExternalChain: isExternal && anywhere.length > 0,
      internalRefusal: refusal(isInternalLocal),
      externalRefusal: refusal(isExternalLocal),
      endpoints,
      cluster: !isInternalLocal || isExternal ? anywhere : [],
      local: isInternalLocal || (isExternalLocal && isExternal) ? here : [],
    };
  });
}

/** Returns the endpoints that a port's rules lead to. */
export const reachable = ({ cluster, local }: ServicePort): Endpoint[] => [
  ...new Set([...cluster, ...local]),
];
