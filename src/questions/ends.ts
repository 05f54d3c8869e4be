/** Parses `--from` and `--to` and validates them against the lab. */

import type { NetNs } from "../engine/core/net-ns.ts";
import { SEC } from "../engine/sim/sim.ts";
import { parseIp6Words } from "../engine/wire/address.ts";
import { formatIp, formatIpPort, type IpAddr, isIp6, parseIp } from "../engine/wire/ip-address.ts";
import { getAddrInfo, ResolveError } from "../host/dns/resolver.ts";
import type { Lab } from "../lab/lab.ts";
import { resolverAt } from "../lab/live/live-lab.ts";
import { EndpointError, SysError, UsageError } from "../util/errors.ts";

export type Protocol = "tcp" | "udp";

export interface Target {
  readonly addr: IpAddr;
  readonly port: number;
  readonly protocol: Protocol;
}

const MAX_PORT = 65_535;
const LOOKUP_TIMEOUT_NS = 120 * SEC;

export function failUsage(message: string): never {
  throw new UsageError(message, 2);
}

export function failEndpoint(message: string): never {
  throw new EndpointError(message);
}

/** Returns the namespace that `MACHINE` or `MACHINE/NETNS` names. */
export function sourceOf(lab: Lab, text: string): NetNs {
  const [name, netns] = text.split("/");
  const machine = lab.machines.get(name);
  if (machine === undefined)
    return failEndpoint(`unknown machine ${name}; available: ${[...lab.machines.keys()].join(", ")}`);
  if (!machine.isOn) failEndpoint(`${name} is powered off at the end of the lab file`);
  try {
    return netns === undefined ? machine.hostNs : machine.netns(netns);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    const names = machine.kernel.namespaces.map((ns) => ns.name);
    return failEndpoint(`${name} has no namespace ${netns}; available: ${names.join(", ")}`);
  }
}

/** Parses `HOST:PORT` or `HOST:PORT/udp`. An IPv6 address is in brackets. */
export function parseTarget(text: string): Omit<Target, "addr"> & { host: string } {
  const parts = /^(?:([\w.-]+)|\[([^\]]*)\]):(\d+)(?:\/(tcp|udp))?$/.exec(text);
  if (parts === null)
    return failEndpoint(
      `--to ${text}: expected ADDRESS:PORT or NAME:PORT, with /udp for UDP and IPv6 in brackets`,
    );
  const [, name, bracketed, digits, protocol] = parts;
  const host = name ?? bracketed;
  if (name === undefined && parseIp6Words(host) === null)
    failEndpoint(`--to ${text}: ${host} is not an IPv6 address without a zone`);
  if (/^[\d.]+$/.test(host) && parseIp(host) === null)
    failEndpoint(`--to ${text}: ${host} is not an IPv4 address`);
  const port = Number(digits);
  if (port < 1 || port > MAX_PORT) failEndpoint(`--to ${text}: the port must be from 1 to ${MAX_PORT}`);
  return { host, port, protocol: protocol === "udp" ? "udp" : "tcp" };
}

/** Returns the address of a machine, preferably on a segment of the machine `client`. */
export function machineAddress({ spec }: Lab, name: string, client: string): number | undefined {
  const [nics, near] = [name, client].map(
    (wanted) =>
      spec.machines.find((one) => one.name === wanted)?.nics.filter((nic) => nic.address || nic.address6) ??
      [],
  );
  const nic = nics.find(({ segment }) => near.some((own) => own.segment === segment)) ?? nics[0];
  return nic?.address || nic?.address6;
}

/** Resolves a name as a program in the namespace would. Virtual time passes. */
function lookUp(lab: Lab, from: NetNs, name: string): number | undefined {
  const machine = lab.machine(from.kernel.name);
  let addresses: number[] = [];
  const lookup = machine.spawn("bench", from, function* (self) {
    self.resolver = resolverAt(lab, machine, from) ?? null;
    try {
      addresses = yield* getAddrInfo(self, name, from.ipv6 === null ? 4 : 0);
    } catch (error) {
      if (!(error instanceof ResolveError)) throw error;
    }
    return 0;
  });
  lab.runProcess(lookup, LOOKUP_TIMEOUT_NS);
  // The benchmark cannot fall back to another address, and the routing mesh serves only IPv4.
  const address = addresses.find((one) => !isIp6(one)) ?? addresses[0];
  if (addresses.length > 1)
    lab.notes.add(`${name} has ${addresses.length} addresses; the benchmark uses only ${formatIp(address)}`);
  return address;
}

/** Returns the target that `text` names for a sender. A name that the sender cannot resolve may be that of a machine. */
export function targetOf(lab: Lab, text: string, from: NetNs): Target {
  const { host, port, protocol } = parseTarget(text);
  if (host.includes(":") && !lab.hasIpv6)
    failEndpoint(`--to ${text}: no machine of the lab has an IPv6 address`);
  const addr =
    parseIp(host) ??
    lookUp(lab, from, host) ??
    machineAddress(lab, host, from.kernel.name) ??
    failEndpoint(
      `--to ${text}: ${namespaceName(from)} cannot resolve ${host}; use an address, a machine, or a sender on the service's network`,
    );
  return { addr, port, protocol };
}

export const targetText = ({ addr, port, protocol }: Target): string =>
  `${formatIpPort(addr, port)}${protocol === "udp" ? "/udp" : ""}`;

export const namespaceName = (ns: NetNs): string => `${ns.kernel.name}/${ns.name}`;
