/** The keys of a NAT gateway, as lab files and the library write them. */

/** The name of a preset. */
export type NatPreset =
  | "linux"
  | "home"
  | "aws-nat"
  | "azure-nat"
  | "azure-lb"
  | "gcp-nat"
  | "pfsense"
  | "cgnat"
  | "aws-sg"
  | "gcp-firewall";

/** The behaviour of a gateway. Durations are strings with a unit, such as `350s`. */
export interface NatBehaviour {
  /** The part of the destination that a mapping depends on (RFC 4787 4.1). `none` translates nothing. */
  readonly mapping: "any" | "address" | "port" | "none";
  /** The part of an inbound packet's source that must match an earlier destination (RFC 4787 5). */
  readonly filtering: "any" | "address" | "port";
  /** `keep`, `random`, or a range such as `1024-65535`. */
  readonly ports: string;
  /** The number of ports that one inside host can hold per protocol. */
  readonly quota: number | "none";
  /** The number of mappings to one destination address and port. */
  readonly "per-destination": number | "none";
  /** The delay before a freed port is reused. A list has the delays after FIN, RST and, optionally, expiry. */
  readonly rest: string | readonly string[];
  /** If no port is free, `reject` also sends ICMP "administratively prohibited", and `unreachable` "host unreachable". */
  readonly exhausted: "drop" | "reject" | "unreachable";
  /** The idle timeout of established TCP connections. */
  readonly tcp: string;
  /** The idle timeout after one end has sent a FIN, or `tcp` for the value of that key. */
  readonly "half-closed": string;
  /** The idle timeout of TCP connections that are opening or closed. */
  readonly transitory: string;
  /** The idle timeout of UDP. The second value applies to streams, and the third to a flow of one packet. */
  readonly udp: string | readonly [string, string] | readonly [string, string, string];
  /** A UDP flow is a stream after its first reply, a packet after that reply, its second exchange, or 2 s of two-way traffic. */
  readonly stream: "reply" | "confirmed" | "exchanges" | "lasting";
  /** The idle timeout of ICMP queries. */
  readonly icmp: string;
  /** The idle timeout of other protocols. */
  readonly other: string;
  /** The packets that restart a timer: outbound ones, all, or those of each direction separately. */
  readonly refresh: "out" | "both" | "each";
  /** The handling of a TCP segment in the middle of a connection that has no mapping. */
  readonly expired: "drop" | "reset-inside" | "reset-sender" | "remap";
  /** Whether inside hosts can reach each other at their public addresses. */
  readonly hairpin: boolean;
  /** false drops ICMP errors. */
  readonly errors: boolean;
  /** The IP protocols that pass, by name or number. */
  readonly protocols: "all" | readonly (string | number)[];
  /** The fragments that pass. */
  readonly fragments: "pass" | "udp" | "in-order" | "drop";
  /** The handling of UDP datagrams without a checksum. */
  readonly "zero-checksum": "keep" | "fill" | "drop";
}

/** `HOST[:PORT][@SOURCES]`, or hosts that admit the same source addresses and prefixes. */
export type OpenTarget =
  string | { readonly to: string | readonly string[]; readonly from: string | readonly string[] };

/** A preset and the keys that override it. A host is an address or, in a lab, the name of a machine. */
export interface NatOptions extends Partial<NatBehaviour> {
  /** Default: `linux`. */
  readonly like?: NatPreset;
  /** The outside segment in a lab, or the outside interface in the engine. Default: the last NIC. */
  readonly outside?: string;
  /** One-to-one translations, from a host to its public address. */
  readonly public?: Readonly<Record<string, string>>;
  /** Port forwards or firewall holes, such as `{ "8080/tcp": "web:80", esp: "n1@203.0.113.0/24" }`. */
  readonly open?: Readonly<Record<string, OpenTarget | readonly OpenTarget[]>>;
  /** With `filtered`, a security group admits only replies and `open` ports between its members too. Default: `open`. */
  readonly members?: "open" | "filtered";
}
