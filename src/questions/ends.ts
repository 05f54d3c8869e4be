/** Resolves `--from` and `--to` for every question. A name means what it means to a program on the client. */

import type { NetDevice } from "../engine/core/net-device.ts";
import type { NetNs } from "../engine/core/net-ns.ts";
import { SEC } from "../engine/sim/sim.ts";
import { skRouteOutput } from "../engine/socket/sock-route.ts";
import { UdpSock } from "../engine/socket/udp-sock.ts";
import { parseIp6Words } from "../engine/wire/address.ts";
import { formatIp, formatIpPort, type IpAddr, isIp6, parseIp } from "../engine/wire/ip-address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../engine/wire/ipv4.ts";
import { getAddrInfo, listedAddresses, ResolveError } from "../host/dns/resolver.ts";
import { tryWith } from "../inspect/causes/rule-trial.ts";
import { diagnoseCommand } from "../inspect/command/observation.ts";
import { type Fault, isKnown } from "../inspect/failure/failure.ts";
import type { ReachOutcome } from "../inspect/reach/types.ts";
import { isOpen } from "../inspect/reach/wording.ts";
import { OUTSIDE } from "../lab/import/outside.ts";
import type { Lab, LabSpec } from "../lab/lab.ts";
import { type LiveLab, resolverOf } from "../lab/live/live-lab.ts";
import { namedHost, namedHostAddress } from "../lab/network/named-hosts.ts";
import { parseSender, senderOf } from "../lab/sender.ts";
import { isOnInternet } from "../lab/uplink.ts";
import { aString } from "../util/arguments.ts";
import { EndpointError, SysError, UsageError } from "../util/errors.ts";
import { unlessThrown } from "../util/unless-thrown.ts";
import { aText, type Option } from "./options.ts";

export type Protocol = "tcp" | "udp";

export interface Target {
  readonly addr: IpAddr;
  readonly port: number;
  readonly protocol: Protocol;
}

/** A value of `--to`. */
export interface Destination extends Omit<Target, "addr"> {
  readonly text: string;
  /** A name, or an address without brackets. */
  readonly host: string;
}

export interface Endpoints {
  readonly lab: Lab;
  readonly from: NetNs;
  readonly target: Target;
}

/** What a name stands for. There is no address only if `fault` says why the lookup fails. */
export interface Resolution {
  readonly targets: readonly Target[];
  readonly fault: Fault | null;
}

const MAX_PORT = 65_535;
const LOOKUP_TIMEOUT_NS = 120 * SEC;

export function failUsage(message: string): never {
  throw new UsageError(message, 2);
}

export function failEndpoint(message: string): never {
  throw new EndpointError(message);
}

/** Parses `HOST:PORT` or `HOST:PORT/udp`. An IPv6 address is in brackets. */
export function parseDestination(text: string): Destination {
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
  return { text, host, port, protocol: protocol === "udp" ? "udp" : "tcp" };
}

export const FROM: Option<string> = {
  ...aText("machine[/netns]", "the client (default: the lab's only client; for dumps, `outside`)"),
  role: "subject",
};

export const toOption = (help: string): Option<Destination> => ({
  value: "host:port[/udp]",
  help,
  check: (value, name) => parseDestination(aString(value, name)),
  role: "subject",
});

/**
 * Returns `from`, or else the only machine that is neither a node nor a router. It needs no running lab, so a mistake
 * is reported at once. Throws EndpointError.
 */
export function clientOf(spec: LabSpec, from: string | undefined): string {
  if (from !== undefined) {
    parseSender(spec, from);
    return from;
  }
  if (spec.machines.some(({ isOutside }) => isOutside)) return OUTSIDE;
  const clients = spec.machines.filter(
    ({ orchestrator, forward, imported }) => orchestrator === undefined && !forward && imported === undefined,
  );
  if (clients.length === 1) return clients[0].name;
  const choices = (clients.length === 0 ? spec.machines : clients).map(({ name }) => name).join(", ");
  return failEndpoint(
    `the lab has ${clients.length === 0 ? "no client machine" : "several clients"}; name the client with --from: ${choices}`,
  );
}

/** Returns the namespace of `--from`, or of its default. Throws EndpointError. */
export const clientNs = (lab: Lab, from: string | undefined): NetNs =>
  senderOf(lab, clientOf(lab.spec, from));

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

/** Returns the addresses that a program in the namespace gets for a name. Time passes only if it asks a name server. */
export function lookUp(lab: Lab, from: NetNs, name: string): IpAddr[] | ResolveError {
  const machine = lab.machine(from.kernel.name);
  const resolver = resolverOf(lab, machine, from);
  const family = from.ipv6 === null ? 4 : 0;
  const listed = listedAddresses(from, resolver, name, family);
  if (listed.length > 0) return listed;
  let found: IpAddr[] | ResolveError = new ResolveError("EAI_NONAME", name);
  // The stand-in for the internet knows no name without a domain, and waiting for it would age the lab.
  const isFutile = (server: IpAddr): boolean => !name.includes(".") && isOnInternet(lab, server);
  if (resolver.nameservers.every(isFutile)) return found;
  const lookup = machine.spawn("getent", from, function* (self) {
    self.resolver = resolver;
    try {
      found = yield* getAddrInfo(self, name, family);
    } catch (error) {
      if (!(error instanceof ResolveError)) throw error;
      found = error;
    }
    return 0;
  });
  lab.runProcess(lookup, LOOKUP_TIMEOUT_NS);
  return found;
}

/** A name that the client's resolver does not know may be that of a machine or a namespace. */
const addressesIn = (found: IpAddr[] | ResolveError, lab: Lab, from: NetNs, host: string): IpAddr[] =>
  Array.isArray(found)
    ? [...new Set(found)]
    : [machineAddress(lab, host, from.kernel.name) ?? namedHostAddress(lab, host, from) ?? []].flat();

/** Returns the addresses of a literal or a name, without diagnosing a lookup that fails. */
export function addressesOf(lab: Lab, from: NetNs, host: string): IpAddr[] {
  const literal = parseIp(host);
  return literal === null ? addressesIn(lookUp(lab, from, host), lab, from, host) : [literal];
}

/** Returns an outcome for each choice that the rules and load balancers can make. No time passes. */
export function outcomesOf({ lab, from, target }: Endpoints): readonly ReachOutcome[] {
  const service = [target.protocol === "udp" ? IPPROTO_UDP : IPPROTO_TCP, target.port] as const;
  const outcomes = (): readonly ReachOutcome[] => {
    const { source } = skRouteOutput(new UdpSock(from), target.addr, false, target.port);
    return tryWith(lab, [], { from: () => from, source, address: target.addr, service })?.outcomes ?? [];
  };
  return unlessThrown(SysError, outcomes, []);
}

/** Leaves out an IP family that refuses every connection at once, because programs then use the other. IPv4 is first. */
function usableTargets(lab: Lab, from: NetNs, name: string, all: readonly Target[]): Target[] {
  const families = [false, true].map((isSix) => all.filter(({ addr }) => isIp6(addr) === isSix));
  if (families.some(({ length }) => length === 0)) return [...all];
  const outcomes = families.map((targets) => targets.flatMap((target) => outcomesOf({ lab, from, target })));
  const refused = outcomes.findIndex(
    (own, i) =>
      outcomes[1 - i].some(isOpen) && own.every(({ verdict }) => ["closed", "rejected"].includes(verdict)),
  );
  if (refused < 0) return families.flat();
  const addresses = families[refused].map(({ addr }) => formatIp(addr)).join(", ");
  lab.notes.add(`${name} refuses port ${all[0].port} at ${addresses}, so clients use its other IP family`);
  return families[1 - refused];
}

/** A service without a ready task can lose its name. That is a failure, and no misspelling. */
function isLostService(lab: Lab, from: NetNs, host: string): boolean {
  const [label] = host.split(".");
  const services = lab.orchestrators.all.flatMap((one) => one.services());
  const hasNameServer = resolverOf(lab, lab.machine(from.kernel.name), from).nameservers.length > 0;
  return (
    hasNameServer && services.some(({ name }) => name.split(".")[0] === label || name.endsWith(`_${label}`))
  );
}

/** Runs a command, and returns the first known cause of its failure. */
export function knownFaultOf(live: LiveLab, machine: string, netns: string, text: string): Fault | undefined {
  const run = () => ({ machine, netns, text, result: live.shell(machine, text, netns) });
  return diagnoseCommand(live.lab, run).faults.find(isKnown);
}

/** Returns all addresses of a destination that clients use. Throws EndpointError for an unknown name. */
export function resolve(live: LiveLab, from: NetNs, { text, host, port, protocol }: Destination): Resolution {
  const { lab } = live;
  if (host.includes(":") && !lab.hasIpv6)
    failEndpoint(`--to ${text}: no machine of the lab has an IPv6 address`);
  const literal = parseIp(host);
  const found = literal === null ? lookUp(lab, from, host) : [literal];
  const isUnanswered = !Array.isArray(found) && found.failed?.error != null;
  const isHost = lab.machines.has(host) || namedHost(lab, host) !== undefined;
  const isLost = (isUnanswered && !isHost) || (!Array.isArray(found) && isLostService(lab, from, host));
  const fault = isLost && knownFaultOf(live, from.kernel.name, from.name, `getent hosts -- ${host}`);
  if (fault) return { targets: [], fault };
  const targets = addressesIn(found, lab, from, host).map((addr) => ({ addr, port, protocol }));
  if (targets.length === 0)
    failEndpoint(
      `--to ${text}: ${namespaceName(from)} cannot resolve ${host}; use an address, a machine, or a sender on the service's network`,
    );
  return { targets: usableTargets(lab, from, host, targets), fault: null };
}

export const targetText = ({ addr, port, protocol }: Target): string =>
  `${formatIpPort(addr, port)}${protocol === "udp" ? "/udp" : ""}`;

export const namespaceName = (ns: NetNs): string => `${ns.kernel.name}/${ns.name}`;

export const deviceName = ({ ns, name }: NetDevice): string => `${namespaceName(ns)}/${name}`;

/** The name of a namespace for prose, without `/host`. */
export const shortNamespaceName = (ns: NetNs): string => (ns.id === 0 ? ns.kernel.name : namespaceName(ns));
