/** The public types of this directory. They import nothing, so that the package's declarations need no lab. */

/** A property of real networks that would break a connection which works in the lab. */
export interface Dependency {
  /**
   * - `icmp`: a firewall drops "fragmentation needed" or "packet too big".
   * - `protocol`: a firewall drops IP-in-IP, GRE or ESP.
   * - `foreign-address`: a cloud passes only the address that it has assigned to a NIC.
   * - `asymmetry`: a stateful firewall sees only one direction.
   * - `rp-filter`: the reverse path filter is strict.
   */
  readonly kind: "icmp" | "protocol" | "foreign-address" | "asymmetry" | "rp-filter";
  /** As `MACHINE[/NETNS]`. */
  readonly place: string;
  /** What happens there, what would break it, and the remedy. */
  readonly message: string;
}
