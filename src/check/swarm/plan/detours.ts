/** Temporary NAT rules that let managers call each other at the old addresses in their Raft records, until those are replaced. */

import { formatIp } from "../../../engine/wire/ip-address.ts";
import { altering, notAtBoot, type Step, step } from "../../../inspect/fix/remedy.ts";
import { anyOf, command } from "../../../inspect/fix/shell-line.ts";
import { MANAGER_PORT } from "../../../swarm/manager/manager-port.ts";

/** A rule of the table `nat`, for connections to the management port. */
export interface Detour {
  readonly machine: string;
  readonly chain: "OUTPUT" | "POSTROUTING" | "PREROUTING";
  /** The int32 destination address that it matches. */
  readonly address: number;
  /** The int32 address that replaces it. If absent, the rule replaces the source, which was chosen for the old route. */
  readonly to?: number;
}

export const detourSteps = (detours: readonly Detour[], verb: "-I" | "-D"): Step[] =>
  detours.flatMap(({ machine, chain, address, to }) => {
    const match = ["-d", formatIp(address), "-p", "tcp", "--dport", MANAGER_PORT];
    const target = to === undefined ? ["MASQUERADE"] : ["DNAT", "--to-destination", formatIp(to)];
    const rule = (action: string): string =>
      command("iptables", "-t", "nat", action, chain, ...match, "-j", ...target);
    // A plan that has stopped may have left the rule, and a second copy would outlast this plan. A reboot removes it.
    const line = anyOf(`${verb === "-I" ? "" : "! "}${rule("-C")} 2>/dev/null`, rule(verb));
    return notAtBoot(altering(`${machine} ${rule("-C")}`, step("iptables", machine, "nat", line)));
  });
