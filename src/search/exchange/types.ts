/** The public types of this directory. They import nothing, so that the package's declarations need no lab. */

/** A property of real networks that would break a connection which works in the lab. */
export interface Dependency {
  /**
   * - `icmp`: a firewall drops "fragmentation needed" or "packet too big".
   * - `protocol`: a firewall drops IP-in-IP, GRE or ESP.
   * - `foreign-address`: a cloud passes only the address that it has assigned to a NIC.
   * - `asymmetry`: a stateful firewall sees only one direction.
   * - `rp-filter`: the reverse path filter is strict.
   * - `reply-source`: the real program behind a stand-in takes the source of its UDP replies from the route.
   */
  readonly kind: "icmp" | "protocol" | "foreign-address" | "asymmetry" | "rp-filter" | "reply-source";
  /** As `MACHINE[/NETNS]`. */
  readonly place: string;
  /** What happens there, what would break it, and the remedy. */
  readonly message: string;
}
