/** The hints with which `trafficDistribution` keeps traffic in a zone or on a node (k8s.io/endpointslice/trafficdist). */

import type { Service, Slice } from "../api/schema.ts";

export const ZONE_LABEL = "topology.kubernetes.io/zone";
export const DISTRIBUTIONS: readonly unknown[] = ["PreferClose", "PreferSameZone", "PreferSameNode"];

/** Reports whether a Service asks for hints by the CPU capacity of zones, which overrides `trafficDistribution`. */
export function hasAutoTopology({ metadata: { annotations = {} } }: Service): boolean {
  const mode =
    annotations["service.kubernetes.io/topology-aware-hints"] ??
    annotations["service.kubernetes.io/topology-mode"];
  return mode === "Auto" || mode === "auto";
}

/** Adds hints to the slices of a Service's pods. `zones` has the zone of each node by its name. */
export function withHints(service: Service, slices: Slice[], zones: ReadonlyMap<string, string>): Slice[] {
  const { trafficDistribution } = service.spec;
  if (!DISTRIBUTIONS.includes(trafficDistribution) || hasAutoTopology(service)) return slices;
  return slices.map(({ ports, endpoints = [] }) => ({
    ports,
    endpoints: endpoints.map((endpoint) => {
      const zone = zones.get(endpoint.nodeName!);
      const forZones = zone === undefined ? undefined : [{ name: zone }];
      const forNodes = trafficDistribution === "PreferSameNode" ? [{ name: endpoint.nodeName! }] : undefined;
      return (forZones ?? forNodes) ? { ...endpoint, hints: { forZones, forNodes } } : endpoint;
    }),
  }));
}
