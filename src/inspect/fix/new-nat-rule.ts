/** Adds a NAT rule with the tool in which a host keeps its own. Saving and restoring iptables would erase a native table `nat`. */

import { NF_INET_FORWARD, NF_INET_POST_ROUTING, NF_INET_PRE_ROUTING } from "../../engine/core/hooks.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { type NftTable, nftOf } from "../../engine/netfilter/nft/nft-table.ts";
import { type IpAddr, ipFamily, isIp6 } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { rulesOf } from "../../lab/rules/view.ts";
import { iptables, nft, type Step } from "./remedy.ts";
import { iptablesMatch, nftMatch, type Traffic } from "./traffic.ts";

export interface NatRule {
  readonly traffic: Traffic;
  /** `accept` exempts packets from source NAT. */
  readonly action: "dnat" | "snat" | "masquerade" | "accept";
  /** The new address of `dnat` and `snat`, with a port if that changes too. A prefix keeps the host part, as NETMAP does. */
  readonly to?: string;
  /** It goes to the end of its chain, instead of the top. */
  readonly isLast?: boolean;
}

/** Returns the native tables that the user may edit. */
const userTables = (lab: Lab, ns: NetNs, like: IpAddr): NftTable[] =>
  nftOf(ns).tables.filter(
    ({ family, name, flags }) =>
      (family === "inet" || family === (isIp6(like) ? "ip6" : "ip")) &&
      !lab.orchestrators.managesRules(name) &&
      name !== "firewalld" &&
      flags === "",
  );

/** Returns the user's native table that translates, unless iptables does so too. */
function nativeTable(lab: Lab, hostNs: NetNs, like: IpAddr): NftTable | undefined {
  if (rulesOf(hostNs, "nat", ipFamily(like)).some(({ origin }) => origin.tool === "iptables"))
    return undefined;
  return userTables(lab, hostNs, like).find(({ chains }) => chains.some(({ base }) => base?.type === "nat"));
}

/** Lets the IPv4 packets of a new NAT rule pass each forward chain of a host, since any one of them can drop a packet. */
export function forwardAdmission(lab: Lab, machine: string, traffic: Traffic): Step[] {
  const { hostNs } = lab.machine(machine);
  const tables = userTables(lab, hostNs, 0);
  const text = [...nftMatch(traffic), "accept"].join(" ");
  const native = tables
    .flatMap(({ chains }) => chains)
    .filter(({ base }) => base?.hook === NF_INET_FORWARD)
    .flatMap(({ table, name }) => nft(hostNs, table, "insert", "rule", name, text));
  const usesIptables =
    tables.length === 0 || rulesOf(hostNs, "filter").some(({ origin }) => origin.tool === "iptables");
  const words = ["-I", "FORWARD", ...iptablesMatch(traffic), "-j", "ACCEPT"];
  return [...native, ...(usesIptables ? iptables(hostNs, "filter", words) : [])];
}

/** `like` is an address of the rule's family. */
export function newNatRule(lab: Lab, at: string | NetNs, rule: NatRule, like: IpAddr = 0): Step[] {
  const { traffic, action, to, isLast = false } = rule;
  const hostNs = typeof at === "string" ? lab.machine(at).hostNs : at;
  const hookName = action === "dnat" ? "prerouting" : "postrouting";
  const isPrefix = to?.includes("/") === true;
  const table = nativeTable(lab, hostNs, like);
  if (table === undefined) {
    const option = isPrefix ? "--to" : action === "dnat" ? "--to-destination" : "--to-source";
    const target = [isPrefix ? "NETMAP" : action.toUpperCase(), ...(to === undefined ? [] : [option, to])];
    const start = [isLast ? "-A" : "-I", hookName.toUpperCase()];
    return iptables(hostNs, "nat", [...start, ...iptablesMatch(traffic), "-j", ...target], like);
  }
  const { family, chains } = table;
  const hook = action === "dnat" ? NF_INET_PRE_ROUTING : NF_INET_POST_ROUTING;
  const present = chains.find(({ base }) => base?.type === "nat" && base.hook === hook)?.name;
  const chain = present ?? `nat_${hookName}`;
  const version = family === "inet" ? ` ${isIp6(like) ? "ip6" : "ip"}` : "";
  const verb = isPrefix ? `${action}${version || " ip"} prefix` : action + version;
  const statement = to === undefined ? action : `${verb} to ${to}`;
  const head = `{ type nat hook ${hookName} priority ${action === "dnat" ? -100 : 100}; }`;
  return [
    ...(present === undefined ? nft(hostNs, table, "add", "chain", chain, head) : []),
    ...nft(
      hostNs,
      table,
      isLast ? "add" : "insert",
      "rule",
      chain,
      [...nftMatch(traffic), statement].join(" "),
    ),
  ];
}
