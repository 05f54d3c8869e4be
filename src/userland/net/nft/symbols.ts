/** Symbolic constants of nft(8), by data type (src/datatype.c, src/proto.c, src/ct.c, src/meta.c). */

export type Symbols = readonly (readonly [string, number])[];

export const CT_STATES: Symbols = [
  ["invalid", 1],
  ["established", 2],
  ["related", 4],
  ["new", 8],
  ["untracked", 64],
];

export const CT_STATUS: Symbols = [
  ["expected", 1],
  ["seen-reply", 2],
  ["assured", 4],
  ["confirmed", 8],
  ["snat", 16],
  ["dnat", 32],
  ["dying", 512],
];

export const TCP_FLAGS: Symbols = [
  ["fin", 1],
  ["syn", 2],
  ["rst", 4],
  ["psh", 8],
  ["ack", 16],
  ["urg", 32],
  ["ecn", 64],
  ["cwr", 128],
];

export const ICMP_TYPES: Symbols = [
  ["echo-reply", 0],
  ["destination-unreachable", 3],
  ["source-quench", 4],
  ["redirect", 5],
  ["echo-request", 8],
  ["router-advertisement", 9],
  ["router-solicitation", 10],
  ["time-exceeded", 11],
  ["parameter-problem", 12],
  ["timestamp-request", 13],
  ["timestamp-reply", 14],
  ["info-request", 15],
  ["info-reply", 16],
  ["address-mask-request", 17],
  ["address-mask-reply", 18],
];

/** ICMP destination unreachable codes, as named by `reject` and `icmp code`. */
export const ICMP_CODES: Symbols = [
  ["net-unreachable", 0],
  ["host-unreachable", 1],
  ["prot-unreachable", 2],
  ["port-unreachable", 3],
  ["frag-needed", 4],
  ["net-prohibited", 9],
  ["host-prohibited", 10],
  ["admin-prohibited", 13],
];

export const ICMP6_TYPES: Symbols = [
  ["destination-unreachable", 1],
  ["packet-too-big", 2],
  ["time-exceeded", 3],
  ["parameter-problem", 4],
  ["echo-request", 128],
  ["echo-reply", 129],
  ["mld-listener-query", 130],
  ["mld-listener-report", 131],
  ["mld-listener-done", 132],
  ["mld-listener-reduction", 132],
  ["nd-router-solicit", 133],
  ["nd-router-advert", 134],
  ["nd-neighbor-solicit", 135],
  ["nd-neighbor-advert", 136],
  ["nd-redirect", 137],
  ["router-renumbering", 138],
  ["ind-neighbor-solicit", 141],
  ["ind-neighbor-advert", 142],
  ["mld2-listener-report", 143],
];

export const ICMP6_CODES: Symbols = [
  ["no-route", 0],
  ["admin-prohibited", 1],
  ["addr-unreachable", 3],
  ["port-unreachable", 4],
  ["policy-fail", 5],
  ["reject-route", 6],
];

export const DSCP: Symbols = [
  ...Array.from({ length: 8 }, (_, i) => [`cs${i}`, 8 * i] as const),
  ...[1, 2, 3, 4].flatMap((level) =>
    [1, 2, 3].map((drop) => [`af${level}${drop}`, 8 * level + 2 * drop] as const),
  ),
  ["ef", 46],
  ["lephb", 1],
  ["va", 44],
  ["be", 0],
];

export const NF_PROTO: Symbols = [
  ["ipv4", 2],
  ["ipv6", 10],
];

export const PACKET_TYPES: Symbols = [
  ["host", 0],
  ["unicast", 0],
  ["broadcast", 1],
  ["multicast", 2],
  ["other", 3],
];

export const DIRECTIONS: Symbols = [
  ["original", 0],
  ["reply", 1],
];

export const ETHER_TYPES: Symbols = [
  ["ip", 0x0800],
  ["arp", 0x0806],
  ["ip6", 0x86dd],
  ["8021q", 0x8100],
  ["vlan", 0x8100],
  ["8021ad", 0x88a8],
];

export const ECN: Symbols = [
  ["not-ect", 0],
  ["ect1", 1],
  ["ect0", 2],
  ["ce", 3],
];

export const IGMP_TYPES: Symbols = [
  ["membership-query", 0x11],
  ["membership-report-v1", 0x12],
  ["membership-report-v2", 0x16],
  ["membership-report-v3", 0x22],
  ["leave-group", 0x17],
];

export const DCCP_TYPES: Symbols = "request response data ack dataack closereq close reset sync syncack"
  .split(" ")
  .map((name, type) => [name, type] as const);

/** ARPHRD_* */
export const INTERFACE_TYPES: Symbols = [
  ["ether", 1],
  ["ppp", 512],
  ["ipip", 768],
  ["ipip6", 769],
  ["loopback", 772],
  ["sit", 776],
  ["ipgre", 778],
];

/** /etc/iproute2/group, /etc/iproute2/rt_realms */
export const DEVICE_GROUPS: Symbols = [["default", 0]];
export const REALMS: Symbols = [["cosmos", 0]];

export const BOOLEANS: Symbols = [
  ["exists", 1],
  ["missing", 0],
];

export const DAYS: Symbols = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday"
  .split(" ")
  .map((name, day) => [name, day] as const);
