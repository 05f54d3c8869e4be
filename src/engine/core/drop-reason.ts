/** Drop reasons (include/net/dropreason-core.h), as small integers for counters and traces. */
const NAMES = [
  "NOT_SPECIFIED",
  "NO_SOCKET",
  "PKT_TOO_SMALL",
  "BAD_CSUM",
  "SOCKET_FILTER",
  "OTHERHOST",
  "IP_HDR",
  "NETFILTER_DROP",
  "IP_RPFILTER",
  "IP_MARTIAN",
  "IP_NOROUTE",
  "IP_NOT_FORWARDING",
  "TTL_EXPIRED",
  "PKT_TOO_BIG",
  "UNHANDLED_PROTO",
  "IP_NOPROTO",
  "DEV_DOWN",
  "DEV_NO_CARRIER",
  "NEIGH_FAILED",
  "NEIGH_QUEUEFULL",
  "NEIGH_DEAD",
  "ARP_IGNORED",
  "BRIDGE_NO_PORT",
  "BRIDGE_NO_EGRESS",
  "BRIDGE_LINK_LOCAL",
  "VXLAN_BAD_HEADER",
  "VXLAN_UNKNOWN_VNI",
  "VXLAN_SOURCE_MAC",
  "VXLAN_WRONG_VTEP",
  "VXLAN_NO_REMOTE",
  "VXLAN_ARP_CONSUMED",
  "CABLE_LOSS",
  "CABLE_QUEUE_FULL",
  "CABLE_CUT",
  "CONNTRACK_CONFIRM",
  "CONNTRACK_FULL",
  "NAT_NO_TUPLE",
  "NAT_REDIRECT",
  "IPVS_NO_DEST",
  "IPVS_DEST_GONE",
  "IPVS_TTL",
  "FRAG_TIMEOUT",
  "FRAG_BAD",
  "TCP_OLD_DATA",
  "TCP_INVALID",
  "TCP_RESET",
  "TCP_CLOSED",
  "SOCKET_BACKLOG_FULL",
  "SOCKET_RCVBUFF",
  "ICMP_BAD",
  "XFRM_POLICY",
  "XFRM_STATE",
  "MTU",
  "LOOP",
  "QDISC_DROP",
  "TUNNEL_NONE",
  "TUNNEL_CSUM",
  "TUNNEL_SEQ",
  "WIREGUARD_NO_PEER",
  "WIREGUARD_NO_SESSION",
  "WIREGUARD_BAD_MESSAGE",
  "WIREGUARD_WRONG_SOURCE",
  "NAT_NO_MAPPING",
  "NAT_FILTERED",
  "NAT_EXPIRED",
  "NAT_PORTS_EXHAUSTED",
  "NAT_HAIRPIN",
  "NAT_PROTOCOL",
  "NAT_FRAGMENT",
  "NAT_ICMP_ERROR",
  "NAT_ZERO_CSUM",
  "NOT_MODELLED",
  "IPV6_DISABLED",
  "IPV6_NOT_FORWARDING",
  "IPV6_BEYOND_SCOPE",
  "IPV6_NOT_MEMBER",
  "NDISC_BAD",
  "NDISC_IGNORED",
  "NEIGH_CREATEFAIL",
  "IP_NOT_MEMBER",
  "XFRM_ENCAP",
  "IPVS_SYNC_IGNORED",
  "IPVS_SYNC_LOCAL",
  "CONNTRACK_HELPER",
  "BRIDGE_VLAN_FILTERED",
  "BRIDGE_VLAN_NO_EGRESS",
  "BRIDGE_NO_PVID",
  "BRIDGE_PORT_LOCKED",
  "BRIDGE_LOOP",
] as const;

export type DropReasonName = (typeof NAMES)[number];
/** Index into the list of reasons. */
export type DropReason = number;

/** The reasons by name, such as `DROP.NO_SOCKET`. */
export const DROP: { readonly [K in DropReasonName]: DropReason } = Object.freeze(
  Object.fromEntries(NAMES.map((name, index) => [name, index])),
) as { readonly [K in DropReasonName]: DropReason };

/** The names that no packet gets, with what to use in their place. They stay, because programs may mention them. */
export const UNUSED_REASONS: Readonly<Partial<Record<DropReasonName, string>>> = {
  NAT_NO_TUPLE:
    "a NAT rule without a free port gives CONNTRACK_CONFIRM, and a gateway's session table NAT_PORTS_EXHAUSTED",
  SOCKET_FILTER: "sockets have no filters, and a firewall gives NETFILTER_DROP",
};

export const DROP_REASON_COUNT = NAMES.length;

export function dropReasonName(reason: DropReason): DropReasonName {
  return NAMES[reason];
}
