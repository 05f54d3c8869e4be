/** The reasons why packets miss the flow cache. They are collected only on request, as by `meshwire bench`. */

/** The reasons that the cache finds itself. The layers pass theirs to `FlowRecorder.abort`. */
export const MISS = {
  OFF: "the flow cache is off or still warming up",
  NOT_PLAIN: "a packet other than plain UDP or TCP data, such as a SYN or a fragment",
  SOCKET: "a socket with a mark or a bound device",
  PAUSES: "NIC pauses",
  BRIDGE_PORT: "a NIC that is a bridge port",
  UPSTREAM: "a tunnel packet that an earlier step did not replay",
  IRREGULAR: "a packet that is outside the TCP window, or at the edge of a rate limit",
  TOO_LONG: "a packet that exceeds the MTU",
  RECORDING: "a new or changed flow",
  NOT_DELIVERED: "a packet that is dropped or waits for ARP",
} as const;

/** The lookups of one machine that missed for one reason. */
export interface Miss {
  readonly reason: string;
  /** The namespace and rule that caused it, such as `host, rule 1 of filter FORWARD`, or "". */
  readonly rule: string;
  count: number;
}

export class MissLog {
  readonly misses: Miss[] = [];

  add(reason: string, rule = ""): void {
    const known = this.misses.find((miss) => miss.reason === reason && miss.rule === rule);
    if (known === undefined) this.misses.push({ reason, rule, count: 1 });
    else known.count++;
  }
}
