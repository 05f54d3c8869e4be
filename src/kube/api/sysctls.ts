/** The sysctls in a pod's `securityContext`. */

import type { PodSpec } from "./schema.ts";

interface Sysctl {
  readonly name: string;
  readonly value: string;
}

/** The keepalive sysctls, with their largest values. kubelet allows them by default since Kubernetes 1.29. */
const MAXIMA: ReadonlyMap<string, number> = new Map([
  ["net.ipv4.tcp_keepalive_time", 2_000_000],
  ["net.ipv4.tcp_keepalive_intvl", 2_000_000],
  ["net.ipv4.tcp_keepalive_probes", 255],
]);

const MAX_PORT = 65_535;

function isModelled(name: string, value: string): boolean {
  if (name !== "net.ipv4.ip_local_port_range")
    return /^[1-9]\d*$/.test(value) && Number(value) <= (MAXIMA.get(name) ?? 0);
  const range = /^([1-9]\d*)\s+(\d+)$/.exec(value);
  return range !== null && Number(range[1]) <= Number(range[2]) && Number(range[2]) <= MAX_PORT;
}

/** Divides a pod's sysctls into those that its namespace gets, and those that are not modelled. */
export function sysctlsOf(spec: PodSpec): { applied: Sysctl[]; skipped: Sysctl[] } {
  const all: Sysctl[] = [Object(spec).securityContext?.sysctls ?? []].flat().map(Object);
  const isApplied = ({ name, value }: Sysctl): boolean =>
    !spec.hostNetwork && typeof value === "string" && isModelled(name, value);
  return { applied: all.filter(isApplied), skipped: all.filter((one) => !isApplied(one)) };
}
