/**
 * The input on which a match, target, selector or expression depends. `reach` uses it to decide which connections share
 * the fate of a probe, and calls the result approximate if there is no declaration. The packet path never reads it.
 */
export type Reads =
  /** Only what follows from the protocol and the path: interfaces, routes, marks, flags and conntrack state. */
  | "path"
  /** Addresses and ports. */
  | "tuple"
  /** A value that is known for an ordinary client, but that a client can change, such as its MAC address or TTL. */
  | "client"
  /** Bytes that differ between ordinary packets, such as the length, TCP options or payload. */
  | "content"
  /** State that earlier packets have left, such as a token bucket. */
  | "history"
  | "clock";
