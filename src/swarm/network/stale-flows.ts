/**
 * Deletes the host's conntrack entries for a bridge endpoint (libnetwork drivers/bridge,
 * clearConntrackEntries). NAT rules apply only to new entries, so an older flow would keep its old path.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { conntrackDelete } from "../../engine/ctl/conntrack.ts";
import { ipFamily } from "../../engine/wire/ip-address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { PortConfig } from "../api/objects.ts";
import type { ConntrackCleanup } from "../profile/profile.ts";
import type { Endpoint } from "./types.ts";

/** The netlink port ID in the events of these deletions. dockerd's own is not modelled. */
const NO_PORT_ID = 0;

/** Deletes the entries whose replies come from or go to an address of the endpoint. */
export function deleteEndpointFlows(host: NetNs, { addresses }: Endpoint): void {
  for (const value of addresses) {
    const family = ipFamily(value);
    conntrackDelete(host, { family, replSrc: { value, mask: -1 } }, NO_PORT_ID);
    conntrackDelete(host, { family, replDst: { value, mask: -1 } }, NO_PORT_ID);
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
