/** Compares the ready endpoints of all Services before and after a synchronization. */

import type { ProgramEvent } from "../../host/program-event.ts";
import { labName } from "../api/kinds.ts";
import type { Service, Slice } from "../api/schema.ts";

type Services = readonly { readonly service: Service; readonly slices: readonly Slice[] }[];

type Endpoint = NonNullable<Slice["endpoints"]>[number];

/** An endpoint has the name of its pod, as everywhere else in the lab. */
function nameOf(endpoint: Endpoint, key: string): string {
  const { targetRef } = Object(endpoint);
  const name = targetRef?.namespace === undefined ? key : labName({ metadata: targetRef });
  return endpoint.nodeName ? `${name} on ${endpoint.nodeName}` : name;
}

/** Returns the name of each ready endpoint, by its Service and address. */
function readyEndpoints(services: Services): Map<string, string> {
  const names = new Map<string, string>();
  for (const { service, slices } of services)
    for (const endpoint of slices.flatMap(({ endpoints = [] }) => endpoints)) {
      const key = `${service.metadata.name}/${endpoint.addresses[0]}`;
      if (endpoint.conditions?.ready !== false) names.set(key, nameOf(endpoint, key));
    }
  return names;
}

export function endpointChanges(before: Services, after: Services): ProgramEvent[] {
  const [old, now] = [before, after].map(readyEndpoints);
  return [...new Map([...old, ...now])]
    .filter(([key]) => old.has(key) !== now.has(key))
    .map(([key, subject]) => ({
      kind: now.has(key) ? "backend-added" : "backend-removed",
      source: "Kubernetes",
      subject,
    }));
}
