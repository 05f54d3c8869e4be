/** Explains a command that never opened its connection: a name did not resolve, or the kernel refused to send. */

import { packetText } from "../../analysis/trace/packet-text.ts";
import { viewOf } from "../../engine/packet/decode.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import { parseIp } from "../../engine/wire/ip-address.ts";
import { ipHeaderLen } from "../../engine/wire/ipv4.ts";
import { UDP_HLEN } from "../../engine/wire/udp.ts";
import type { ProgramRun } from "../../userland/shell/runtime/program-log.ts";
import { hasFlag } from "../../userland/shell/runtime/program-roles.ts";
import type { Lab } from "../lab.ts";
import { DNS_PORT, lookupFault } from "./causes/dns.ts";
import { limitFault, refusalsIn } from "./causes/table-limit.ts";
import { hostsOf } from "./command-line.ts";
import { type Diagnoser, type Observed, unroutedFault } from "./diagnoser.ts";
import type { Fault, FinishedCommand } from "./failure.ts";
import { namespaceOf, ownerOf, routeTo } from "./underlay.ts";

/** The messages of clients about a name that does not resolve. The group that matches is the name. */
const UNRESOLVED =
  /Could not resolve host: (\S+)|bad address '([^':]+)|unable to resolve host address .([\w.-]+)|(\S+): (?:Name or service not known|Temporary failure in name resolution)|getaddrinfo for host "([^"]+)"/;
/** The exit status of curl for such a name. */
const CURL_UNRESOLVED = 6;
/** The offset of the number of answers in a DNS header (RFC 1035, 4.1.1). */
const ANCOUNT = 6;

/** An embedded DNS server listens on a random port, to which a DNAT rule sends the queries. */
export const isLookup = (lab: Lab, { connection: { dport, address } }: Observed): boolean =>
  dport === DNS_PORT || lab.orchestrators.isEmbeddedDns(address);

const nameOf = ({ packets }: Observed) => /\? (\S+?)\.? /.exec(packetText(packets[0].path.bytes))?.[1] ?? "";

const hasAnswer = ({ packets }: Observed) =>
  packets.some(({ isReply, summary, path: { arrived, bytes } }) => {
    const count = ipHeaderLen(viewOf(bytes), 0) + UDP_HLEN + ANCOUNT;
    return isReply && arrived && summary.protocol === "udp" && bytes[count] + bytes[count + 1] > 0;
  });

/** Returns the first client of a command that failed, or else its first. */
const failedClient = ({ clients }: FinishedCommand): ProgramRun | undefined =>
  clients.find(({ status }) => status !== 0) ?? clients[0];

/** Explains a command that failed at a name lookup; returns null if it did not. `own` are its connections. */
export function nameFault(
  diagnoser: Diagnoser,
  own: readonly Observed[],
  command: FinishedCommand,
): Fault | null {
  const { machine, result } = command;
  const client = failedClient(command);
  const printed = UNRESOLVED.exec(result.text)
    ?.slice(1)
    .find((group) => group !== undefined);
  const queries = own.filter((observed) => isLookup(diagnoser.lab, observed));
  // A daemon looks up the image registry when the command starts a container.
  const registries = diagnoser.lab.orchestrators.conventions.flatMap(
    ({ registryDomain }) => registryDomain ?? [],
  );
  const lookups = queries.filter((query) => !registries.some((domain) => nameOf(query).includes(domain)));
  const isUnanswered =
    lookups.length > 0
      ? !lookups.some(hasAnswer)
      : client?.name === "curl" && client.status === CURL_UNRESOLVED;
  if (printed === undefined && !(isUnanswered && queries.length === own.length)) return null;
  const silent = lookups.find(({ keyPacket }) => keyPacket >= 0);
  const name =
    printed ?? lookups.map(nameOf).find((one) => one !== "") ?? (client && hostsOf(client).at(-1)) ?? "";
  const netns = lookups[0]?.connection.at.netns ?? "host";
  const found = lookupFault(diagnoser, {
    name,
    machine,
    netns,
    silentServer: silent?.connection.address ?? null,
  });
  if (silent === undefined) return found;
  const network = diagnoser.faultOf(silent);
  if (network.code === "dns") return network;
  if (netns !== "host" && !name.includes(".")) return found;
  // A server that exists but cannot be reached is a network fault. One that does not exist is a wrong setting.
  const exists =
    silent.packets.some(({ isReply, summary }) => isReply && summary.icmp === undefined) ||
    ownerOf(diagnoser.lab, silent.connection.address) !== undefined ||
    (network.code === "firewall" && network.machine === machine) ||
    network.code === "link-down";
  return exists && network.code !== "no-listener" && network.code !== "unknown"
    ? network
    : { ...found, evidence: network.evidence };
}

/** Explains a command whose client found no free local port; returns null if the kernel refused it none. */
export function localPortFault(lab: Lab, command: FinishedCommand): Fault | null {
  const { machine, netns = "host", result, startNs, endNs } = command;
  const client = failedClient(command);
  const ns = client?.ns ?? namespaceOf(lab, machine, netns);
  if (ns === undefined || (client ?? result).status === 0) return null;
  const refusal = refusalsIn(ns, "local-ports", startNs).find(({ atNs }) => atNs <= endNs);
  return refusal === undefined ? null : limitFault(lab, refusal);
}

/** Explains a command that the kernel stopped before it sent a packet; returns null if it did not. */
export function unsentFault(
  diagnoser: Diagnoser,
  own: readonly Observed[],
  command: FinishedCommand,
): Fault | null {
  const { machine, netns = "host", result } = command;
  const client = failedClient(command);
  const args = client?.args ?? [];
  const ns = client ? (client.ns ?? undefined) : namespaceOf(diagnoser.lab, machine, netns);
  const wantsIp6 = hasFlag(args, "6") || client?.name === "ping6";
  if (ns === undefined || !own.every((observed) => isLookup(diagnoser.lab, observed))) return null;
  const { hosts, ip6Hosts } = diagnoser.lab.machine(machine);
  const words = [...(client ? hostsOf(client) : []), ...(result.text.match(/\b\d+\.\d+\.\d+\.\d+\b/g) ?? [])];
  const usesIp6 = (name: string) => !hosts.has(name) || wantsIp6;
  const address = words
    .map((word) => (usesIp6(word) && ip6Hosts.get(word)) || word)
    .flatMap((word) => (ns.ipv6 === null ? parseIp4 : parseIp)(word) ?? hosts.get(word) ?? [])
    .find((one) => routeTo(ns, one) === null);
  return address === undefined ? null : unroutedFault(diagnoser, ns, address);
}
