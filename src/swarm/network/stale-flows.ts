/**
 * Deletes the host's conntrack entries for a bridge endpoint (libnetwork drivers/bridge,
 * clearConntrackEntries). NAT rules apply only to new entries, so an older flow would keep its old path.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { type ConntrackFilter, conntrackDelete, conntrackList } from "../../engine/ctl/conntrack.ts";
import { type Conn, TCP_CONNTRACK_FIN_WAIT } from "../../engine/netfilter/conntrack/conn.ts";
import { Timer } from "../../engine/sim/timer.ts";
import { ipFamily } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { PortConfig } from "../api/objects.ts";
import type { ConntrackCleanup } from "../profile/profile.ts";
import type { Endpoint } from "./types.ts";

/** The netlink port ID in the events of these deletions. dockerd's own is not modelled. */
const NO_PORT_ID = 0;

/** An estimate of the time between a container's exit and the removal of its network. */
const TEARDOWN_NS = 100_000_000;

const flowOf = ({ origSrc, origSport, origDst, origDport }: Conn): string =>
  `${origSrc} ${origSport} ${origDst} ${origDport}`;

/**
 * Deletes entries, but those with an unacknowledged FIN only after the time that a real teardown takes. The
 * lab's takes none, so the host would answer the peer's ACK with a reset.
 */
function deleteAfterClose(host: NetNs, filter: ConntrackFilter): void {
  const isClosing = ({ proto, protoState }: Conn): boolean =>
    proto === IPPROTO_TCP && protoState === TCP_CONNTRACK_FIN_WAIT;
  conntrackDelete(host, filter, NO_PORT_ID, (conn) => !isClosing(conn));
  const closing = new Set(conntrackList(host, filter).map(({ conn }) => flowOf(conn)));
  if (closing.size === 0) return;
  const timer = new Timer(host.kernel.sim, () => {
    conntrackDelete(host, { ...filter, proto: IPPROTO_TCP }, NO_PORT_ID, (conn) => closing.has(flowOf(conn)));
  });
  timer.armIn(TEARDOWN_NS);
}

/** Deletes the entries whose replies come from or go to an address of the endpoint. */
export function deleteEndpointFlows(host: NetNs, { addresses }: Endpoint): void {
  for (const value of addresses) {
    const family = ipFamily(value);
    deleteAfterClose(host, { family, replSrc: { value, mask: -1 } });
    deleteAfterClose(host, { family, replDst: { value, mask: -1 } });
  }
}

/** Deletes the entries of UDP flows to published ports, as far as the release does. */
export function deletePortFlows(host: NetNs, ports: readonly PortConfig[], cleanup: ConntrackCleanup): void {
  if (cleanup === "none") return;
  for (const { protocol, publishedPort, targetPort, hostIp = 0 } of ports) {
    if (protocol !== "udp") continue;
    const origDport = cleanup === "host-port" ? publishedPort : targetPort;
    const isBound = cleanup === "container-port" && hostIp !== 0;
    const address = isBound ? { origDst: { value: hostIp, mask: -1 } } : {};
    conntrackDelete(host, { proto: IPPROTO_UDP, origDport, ...address }, NO_PORT_ID);
  }
}
