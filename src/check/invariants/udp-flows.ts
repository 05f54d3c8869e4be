/** Lists the UDP flows that a node has tied to a backend. A probe is a new flow, and would not meet their entries. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { conntrackList } from "../../engine/ctl/conntrack.ts";
import { connList } from "../../engine/ctl/ipvs.ts";
import type { PathHop } from "../../engine/trace/hops.ts";
import { formatIp, formatIpPort, isIp6 } from "../../engine/wire/ip-address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { dumpedFlows, dumpedNetns } from "../../lab/dumped-netns.ts";
import { rowsOf } from "../../lab/import/state/sections.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceOf, namespacesOf, placeOf, routeTo } from "../../lab/network/underlay.ts";
import { mayMatch } from "../../lab/rules/conditions.ts";
import { rulesOf } from "../../lab/rules/view.ts";
import { udpSockets } from "../../userland/net/socket-table.ts";

/** Addresses are int32 values. */
export interface UdpFlow {
  /** The address and the port that the client calls. */
  readonly address: number;
  readonly port: number;
  /** The address to which the entry sends the datagrams. */
  readonly server: number;
  /** Whether the client of a dumped IPVS entry has sent within the timeout of conntrack. */
  readonly activity?: "active" | "idle" | "unknown";
  /** Dumps do not name clients. */
  readonly client?: { readonly address: number; readonly port: number };
}

export function conntrackFlows(lab: Lab, ns: NetNs): UdpFlow[] {
  const live = conntrackList(ns, { proto: IPPROTO_UDP }).map(({ conn }) => ({
    address: conn.origDst,
    port: conn.origDport,
    server: conn.replSrc,
    client: { address: conn.origSrc, port: conn.origSport },
  }));
  return [...dumpedFlows(lab, ns), ...live];
}

export function ipvsFlows(lab: Lab, ns: NetNs): UdpFlow[] {
  const dump = dumpedNetns(lab, ns);
  const dumped = (dump ? rowsOf(dump, "udp-ipvs") : []).flatMap((row): UdpFlow | [] => {
    const [address, port, server] = row.slice(0, 3).map((word) => Number(`0x${word}`));
    if (![address, port, server].every(Number.isInteger)) return [];
    const activity = row[3] === "active" || row[3] === "idle" ? row[3] : "unknown";
    return { address: address | 0, port, server: server | 0, activity };
  });
  const live = connList(ns)
    .filter(({ protocol, template }) => protocol === IPPROTO_UDP && !template)
    .map(({ vaddr, vport, daddr, caddr, cport }) => ({
      address: vaddr,
      port: vport,
      server: daddr,
      client: { address: caddr, port: cport },
    }));
  return [...dumped, ...live];
}

const FIRST_EPHEMERAL_PORT = 32_768;

/** The entry of a client that has closed its random port only waits for its timeout. */
export const mayContinue = (lab: Lab, { client }: UdpFlow): boolean =>
  client === undefined ||
  client.port < FIRST_EPHEMERAL_PORT ||
  namespacesOf(lab).some((ns) => udpSockets(ns).some(({ sport }) => sport === client.port));

/** Returns a warning if a new flow works through a forward, while an older one from the same side does not pass it. */
export function oldFlowWarnings(lab: Lab, requests: readonly (readonly PathHop[])[]): string[] {
  const texts = requests.flat().flatMap(({ machine, netns, before, after }) => {
    const ns = namespaceOf(lab, machine, netns);
    const { proto: protocol, saddr, daddr: dst, dport } = before;
    if (ns === undefined || protocol !== IPPROTO_UDP || dst === after.daddr || isIp6(dst)) return [];
    const forwards = rulesOf(ns, "nat").filter(
      (rule) => rule.action === "DNAT" && mayMatch(rule, { protocol, dst, dport }),
    );
    const isTarget = (server: number): boolean =>
      forwards.some(({ nat }) => nat === null || nat.minAddr !== nat.maxAddr || nat.minAddr === server);
    // A proxy such as Docker's serves the flows that the rule has missed.
    const isServed = (server: number): boolean =>
      server === dst ? udpSockets(ns).some(({ sport }) => sport === dport) : isTarget(server);
    const isAlike = (src: number): boolean =>
      routeTo(ns, src)?.dst.dev === routeTo(ns, saddr)?.dst.dev &&
      forwards.some((rule) => mayMatch(rule, { src }));
    const stale = conntrackFlows(lab, ns).find(
      (flow) =>
        flow.client !== undefined &&
        flow.address === dst &&
        flow.port === dport &&
        !isServed(flow.server) &&
        isAlike(flow.client.address) &&
        mayContinue(lab, flow),
    );
    return stale === undefined
      ? []
      : `only new flows work: the flow from ${formatIpPort(stale.client!.address, stale.client!.port)} has a conntrack entry on ${placeOf(ns)} that is older than the DNAT rule, and still leads to ${formatIp(stale.server)}; give \`meshwire explain\` a command that sends from that port`;
  });
  return texts.slice(0, 1);
}

/** Returns the warning for a dump that lacks the flows of its host namespace. */
export const unknownFlowWarnings = (lab: Lab, host: NetNs): string[] =>
  dumpedNetns(lab, host)?.sections.has("udp-conntrack") === false
    ? ["stale UDP flows were not checked in all dumps; install conntrack, and collect them again"]
    : [];
