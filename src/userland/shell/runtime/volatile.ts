/** Records what a command line does that a reboot undoes: its changes to the kernel, its servers and its jobs. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { Process } from "../../../host/process.ts";
import { type Invocation, roleOf } from "./program-roles.ts";

export interface VolatileChange {
  readonly kind: "firewall" | "parameter" | "network" | "process";
  readonly ns: NetNs;
  /** The program and its arguments; "" for a job or a write to /proc/sys. */
  readonly words: string;
  /** The unit whose command has made it, if any. */
  readonly unit?: string | null;
  /** The server or job. It matters only while it runs. */
  readonly process?: Process;
  /** That process keeps its terminal. */
  readonly isForeground?: true;
}

/** These programs decide themselves what returns at boot, so the programs that they run do not count. */
export const MANAGES_BOOT = /^(?:systemctl|service|ufw|netfilter-persistent|docker|kubectl|wg-quick)$/;

/** These also list objects without any verb, and accept abbreviations. */
const IPROUTE = /^(?:ip|tc|bridge|wg|route)$/;
const IPROUTE_VERB =
  /^(?:add?|append|prepend|set|change|repl\w*|del|delete|flush|(?:set|add|sync)conf|-b|-batch)$/;

/** Returns the part of the kernel that a program changes, if any. */
export function changedPart(program: Invocation): VolatileChange["kind"] | undefined {
  const { name, args } = program;
  if (!["change", "removal"].includes(roleOf(program))) return undefined;
  if (/^(?:ip6?tables\S*(?<!-save)|ipset|nft)$/.test(name)) return "firewall";
  if (name === "sysctl")
    return args.some((arg) => /=|^-[a-z]*p|^--(?:system|load)/.test(arg)) ? "parameter" : undefined;
  if (name === "tee") return args.some((arg) => arg.startsWith("/proc/sys/")) ? "parameter" : undefined;
  if (IPROUTE.test(name)) {
    const verb = args.filter((arg) => !arg.startsWith("-"))[1];
    return verb === "a" || (verb !== "exec" && args.some((arg) => IPROUTE_VERB.test(arg)))
      ? "network"
      : undefined;
  }
  if (name === "modprobe" || (name === "ipvsadm" && /^(?:-[CR]|--clear|--restore)$/.test(args[0])))
    return "network";
  return /^(?:ifconfig|brctl|arp|wg-quick|ipvsadm|ethtool)$/.test(name) && args.length > 1
    ? "network"
    : undefined;
}
