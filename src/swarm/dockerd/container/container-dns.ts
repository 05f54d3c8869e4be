/** DNS settings of a container (libnetwork sandbox_dns_unix.go). */

import { parseResolvConf } from "../../../host/dns/resolver-files.ts";
import type { Machine } from "../../../host/machine.ts";
import type { ContainerSettings } from "../../api/container-settings.ts";
import type { Daemon } from "../../process/daemon.ts";

type Dns = NonNullable<ContainerSettings["dns"]>;

/** Returns the container's DNS settings. Each empty list falls back to the daemon's. */
export function dnsOf({ dns }: ContainerSettings, { config }: Daemon): Dns {
  const either = (own: readonly string[] = [], fallback: readonly string[]) =>
    own.length > 0 ? own : fallback;
  return {
    nameservers: either(dns?.nameservers, config.dns),
    search: either(dns?.search, config["dns-search"]),
    options: either(dns?.options, config["dns-opts"]),
  };
}

/** Returns the resolver options, such as `ndots:2`. Falls back to those in the host's resolv.conf. */
export function dnsOptionsOf({ options }: Dns, machine: Machine): readonly string[] {
  if (options.length > 0) return options;
  return parseResolvConf(machine.files.get("/etc/resolv.conf") ?? "").options ?? [];
}

export const setsNdots = (options: readonly string[]): boolean =>
  options.some((option) => /^ndots:\d+$/.test(option));
