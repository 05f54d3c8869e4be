/** Explains a client that never opened its connection: a name did not resolve, or the kernel refused to send. */

import { packetText } from "../../analysis/trace/packet-text.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { viewOf } from "../../engine/packet/decode.ts";
import { lastUnroutedIn } from "../../engine/socket/sock-route.ts";
import { ipHeaderLen } from "../../engine/wire/inet.ts";
import { UDP_HLEN } from "../../engine/wire/udp.ts";
import type { Lab } from "../../lab/lab.ts";
import { resolverOf } from "../../lab/live/live-lab.ts";
import { isNamedHost } from "../../lab/network/named-hosts.ts";
import { ownerOf, routeTo } from "../../lab/network/underlay.ts";
import { isOnInternet } from "../../lab/uplink.ts";
import { DNS_PORT, lookupFault } from "../causes/dns.ts";
import { blockedSocketFault } from "../causes/ipsec.ts";
import { limitFault, refusalsIn } from "../causes/table-limit.ts";
import type { Fault } from "../failure/failure.ts";
import { type Diagnoser, type Observed, unroutedFault } from "./diagnoser.ts";
import type { Caller } from "./request.ts";
import { replySourceFault } from "./udp-replies.ts";

/** The offset of the number of answers in a DNS header (RFC 1035, 4.1.1). */
const ANCOUNT = 6;

const DNS_HLEN = 12;

/** The probe of `--to` is shorter than any query. */
const isTooShort = ({ packets: [{ summary, path }] }: Observed): boolean =>
  summary.protocol === "udp" && summary.length < ipHeaderLen(viewOf(path.bytes), 0) + UDP_HLEN + DNS_HLEN;

/** An embedded DNS server listens on a random port, to which a DNAT rule sends the queries. */
export function isLookup(lab: Lab, observed: Observed): boolean {
  const { dport, address } = observed.connection;
  return (dport === DNS_PORT && !isTooShort(observed)) || lab.orchestrators.isEmbeddedDns(address);
}

const nameOf = ({ packets }: Observed) => /\? (\S+?)\.? /.exec(packetText(packets[0].path.bytes))?.[1] ?? "";

const hasAnswer = ({ packets }: Observed) =>
  packets.some(({ isReply, summary, path: { arrived, bytes } }) => {
    const count = ipHeaderLen(viewOf(bytes), 0) + UDP_HLEN + ANCOUNT;
    return isReply && arrived && summary.protocol === "udp" && bytes[count] + bytes[count + 1] > 0;
  });

/** Finds that a named namespace has sent no query, because it has no route to any of its name servers. */
function unroutedServerFault(diagnoser: Diagnoser, ns: NetNs): Fault | null {
  const { lab } = diagnoser;
  const servers = isNamedHost(lab, ns) ? resolverOf(lab, lab.machine(ns.kernel.name), ns).nameservers : [];
  const isUnrouted = servers.length > 0 && servers.every((one) => routeTo(ns, one) === null);
  return isUnrouted ? unroutedFault(diagnoser, ns, servers[0]) : null;
}

/** Explains a client that failed at a name lookup; returns null if it did not. `own` are its connections. */
export function nameFault(
  diagnoser: Diagnoser,
  own: readonly Observed[],
  { machine, ns, host, unresolved, isUnresolved }: Caller,
): Fault | null {
  const queries = own.filter((observed) => isLookup(diagnoser.lab, observed));
  // A daemon looks up the image registry when the command starts a container.
  const registries = diagnoser.lab.orchestrators.conventions.flatMap(
    ({ registryDomain }) => registryDomain ?? [],
  );
  const lookups = queries.filter((query) => !registries.some((domain) => nameOf(query).includes(domain)));
  // A proxy or a forwarder on the same machine asks after the client, and its answer may never reach that.
  const netns = lookups[0]?.connection.at.netns ?? "host";
  const isAnswered = lookups.some((one) => one.connection.at.netns === netns && hasAnswer(one));
  const isUnanswered = lookups.length > 0 ? !isAnswered : isUnresolved;
  if (unresolved === undefined && !(isUnanswered && queries.length === own.length)) return null;
  const silent = lookups.find(({ keyPacket }) => keyPacket >= 0);
  const name = unresolved ?? lookups.map(nameOf).find((one) => one !== "") ?? host;
  const unsent = lookups.length === 0 && name.includes(".") && ns && unroutedServerFault(diagnoser, ns);
  if (unsent) return unsent;
  const found = lookupFault(diagnoser, {
    name,
    machine,
    netns,
    silentServer: silent?.connection.address ?? null,
  });
  if (silent === undefined) return found;
  const network = diagnoser.faultOf(silent, replySourceFault);
  if (network.code === "dns") return network;
  if (netns !== "host" && !name.includes(".")) return found;
  // A server that exists but cannot be reached is a network fault. One that does not exist is a wrong setting.
  const exists =
    silent.packets.some(({ isReply, summary }) => isReply && summary.icmp === undefined) ||
    isOnInternet(diagnoser.lab, silent.connection.address) ||
    ownerOf(diagnoser.lab, silent.connection.address) !== undefined ||
    (network.code === "firewall" && network.machine === machine) ||
    network.code === "link-down";
  return exists && network.code !== "no-listener" && network.code !== "unknown"
    ? network
    : { ...found, evidence: network.evidence };
}

/** Explains a client that found no free local port; returns null if the kernel refused it none. */
export function localPortFault(lab: Lab, { ns, hasNoPort, startNs, endNs }: Caller): Fault | null {
  if (ns === undefined || !hasNoPort) return null;
  const refusal = refusalsIn(ns, "local-ports", startNs).find(({ atNs }) => atNs <= endNs);
  return refusal === undefined ? null : limitFault(lab, refusal);
}

/** Explains a client that the kernel stopped before it sent a packet; returns null if it did not. */
export function unsentFault(
  diagnoser: Diagnoser,
  own: readonly Observed[],
  { ns, addresses, startNs, hasFailed }: Caller,
): Fault | null {
  // Any other datagram to the port of DNS was the request itself.
  const isQuery = (observed: Observed): boolean =>
    isLookup(diagnoser.lab, observed) && nameOf(observed) !== "";
  if (ns === undefined || !own.every(isQuery)) return null;
  // The namespace may have lost its routes only since, as that of a container does at its exit.
  const refused = lastUnroutedIn(ns);
  const called = refused !== undefined && refused.timeNs >= startNs ? addresses() : [];
  const address =
    called.find((one) => one === refused!.daddr) ?? called.find((one) => routeTo(ns, one) === null);
  if (address !== undefined) return unroutedFault(diagnoser, ns, address);
  return hasFailed ? blockedSocketFault(ns, startNs) : null;
}
