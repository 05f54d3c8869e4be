/** The congestion control algorithms by name (tcp_ca_find in net/ipv4/tcp_cong.c). */

import { NotModelledError, SysError } from "../../util/errors.ts";

export type CongestionControl = "cubic" | "reno" | "bbr";

/** The sysctl that selects the algorithm. */
export const CONGESTION_CONTROL = "net.ipv4.tcp_congestion_control";

export function isCongestionControl(name: string): name is CongestionControl {
  return name === "cubic" || name === "reno" || name === "bbr";
}

/** The algorithms that Linux has as modules. */
const UNMODELLED: ReadonlySet<string> = new Set(
  "bic cdg dctcp highspeed htcp hybla illinois lp nv scalable vegas veno westwood yeah".split(" "),
);

/** Returns an algorithm. Throws NotModelledError for Linux's other algorithms, and ENOENT for any other name. */
export function tcpCaFind(name: string): CongestionControl {
  if (isCongestionControl(name)) return name;
  if (UNMODELLED.has(name))
    throw new NotModelledError(`TCP congestion control ${name} (use cubic, reno or bbr)`);
  throw new SysError("ENOENT", name);
}
