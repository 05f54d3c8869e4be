/** Resolves the selectors and port names of NetworkPolicy objects into addresses and numbers (networking.k8s.io/v1). */

import { type Cidr, parseCidr } from "../../engine/wire/address.ts";
import { containersOf, type Pod } from "../api/pod.ts";
import type { Objects } from "../api/schema.ts";
import { matches } from "../api/selector.ts";
import type { ClusterSettings } from "../api/settings.ts";
import type { Store } from "../api/store.ts";
import { candidatePods } from "./endpoints.ts";

type Spec = Objects["NetworkPolicy"]["spec"];
type IngressRule = NonNullable<Spec["ingress"]>[number];
type Peer = NonNullable<IngressRule["from"]>[number];
type Port = NonNullable<IngressRule["ports"]>[number];

/** In the order in which a connection meets them. */
export const DIRECTIONS = ["egress", "ingress"] as const;
export type Direction = (typeof DIRECTIONS)[number];

/** The API server gives each namespace this label. */
export const NAMESPACE_LABEL = "kubernetes.io/metadata.name";

/** The int32 addresses of pods, or an ipBlock. */
export type Addresses = readonly number[] | { readonly cidr: Cidr; readonly except: readonly Cidr[] };

export interface PolicyPort {
  readonly protocol: Port["protocol"];
  /** Absent for all ports. */
  readonly port?: number | undefined;
  readonly endPort?: number | undefined;
  /** For a named port, the destinations on which it has this number. */
  readonly on?: Addresses;
}

/** Null allows everything, and an empty list nothing. */
export interface PolicyRule {
  readonly peers: readonly Addresses[] | null;
  readonly ports: readonly PolicyPort[] | null;
}

/** One direction of a NetworkPolicy. */
export interface Policy {
  /** `NAMESPACE/NAME`. */
  readonly name: string;
  readonly direction: Direction;
  /** The pods that it isolates. */
  readonly pods: ReadonlySet<Pod>;
  readonly rules: readonly PolicyRule[];
}

/** Reports whether policies can select a pod. One in the host's network counts as its node. */
export const isSelectable = ({ address, spec, phase }: Pod): boolean =>
  address !== null && !spec.hostNetwork && (phase === "Running" || phase === "Pending");

export const policiesOn = (policies: readonly Policy[], pod: Pod, direction: Direction): Policy[] =>
  policies.filter((policy) => policy.direction === direction && policy.pods.has(pod));

const addressesOf = (pods: readonly Pod[]): number[] => pods.map(({ address }) => address!);

export function applies({ policyTypes = [], egress = [] }: Spec, direction: Direction): boolean {
  if (policyTypes.length === 0) return direction === "ingress" || egress.length > 0;
  return policyTypes.some((type) => type.toLowerCase() === direction);
}

/** In IPVS mode, a pod's request meets the egress rules before its translation, so they would judge the wrong address. */
export const isModelled = (direction: Direction, { proxy }: ClusterSettings): boolean =>
  direction === "ingress" || proxy !== "ipvs";

function resolvePort({ protocol, port, endPort }: Port, destinations: readonly Pod[]): PolicyPort[] {
  if (typeof port !== "string") return [{ protocol, port, endPort }];
  const numberOn = ({ spec }: Pod): number | undefined =>
    containersOf(spec)
      .flatMap(({ ports = [] }) => ports)
      .find((own) => own.name === port && own.protocol === protocol)?.containerPort;
  return [...Map.groupBy(destinations, numberOn)].flatMap(([number, pods]) =>
    number === undefined ? [] : { protocol, port: number, on: addressesOf(pods) },
  );
}

/** `pods` are the selectable ones. */
export function resolvePolicies(store: Store, pods: readonly Pod[]): Policy[] {
  const byNamespace = new Map(
    [...Map.groupBy(pods, ({ namespace }) => namespace)].map(([name, own]) => [name, candidatePods(own)]),
  );
  const namespaces = store.list("Namespace").map(({ metadata }) => metadata);
  const select = ({ namespaceSelector, podSelector = {} }: Peer, own: string): Pod[] =>
    namespaces
      .filter(({ name, labels }) =>
        namespaceSelector ? matches(namespaceSelector, { ...labels, [NAMESPACE_LABEL]: name }) : name === own,
      )
      .flatMap(({ name }) => byNamespace.get(name)?.(podSelector.matchLabels) ?? [])
      .filter(({ object }) => matches(podSelector, object.metadata.labels));
  const resolvePeer = (peer: Peer, own: string): Addresses => {
    if (peer.ipBlock === undefined) return addressesOf(select(peer, own));
    const cidr = parseCidr(peer.ipBlock.cidr);
    // A block of IPv6 addresses matches no packet of a lab.
    return cidr === null ? [] : { cidr, except: (peer.ipBlock.except ?? []).map((text) => parseCidr(text)!) };
  };
  return store.list("NetworkPolicy").flatMap(({ metadata: { name, namespace = "" }, spec }) => {
    const selected = select(spec, namespace);
    const resolveRule = (
      destinations: readonly Pod[],
      peers: Peer[] = [],
      ports: Port[] = [],
    ): PolicyRule => ({
      peers: peers.length === 0 ? null : peers.map((peer) => resolvePeer(peer, namespace)),
      ports: ports.length === 0 ? null : ports.flatMap((port) => resolvePort(port, destinations)),
    });
    const rules = {
      ingress: (spec.ingress ?? []).map(({ from, ports }) => resolveRule(selected, from, ports)),
      egress: (spec.egress ?? []).map(({ to, ports }) => resolveRule(pods, to, ports)),
    };
    return DIRECTIONS.filter((direction) => applies(spec, direction)).map((direction) => ({
      name: `${namespace}/${name}`,
      direction,
      pods: new Set(selected),
      rules: rules[direction],
    }));
  });
}
