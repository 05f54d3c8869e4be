/**
 * The iptables rules of ufw. Each built-in chain ends with jumps to `ufw-before-*`, which leads to the user's
 * rules, then `ufw-after-*`, the log and the rejection. Rules that Docker inserts at the top come first.
 */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  iptAppend,
  iptChains,
  iptDeleteChain,
  iptFlush,
  iptNewChain,
  iptPolicy,
  iptTransaction,
} from "../../../engine/ctl/iptables.ts";
import { xtOf } from "../../../engine/netfilter/x-tables.ts";
import type { Direction, End, Rule } from "./rule.ts";
import { BUILT_IN_CHAINS, DIRECTIONS, type Settings } from "./settings.ts";

/** The chains that a built-in chain jumps to, in order. They remain while ufw is disabled. */
const STAGES = ["before-logging", "before", "after", "after-logging", "reject", "track"] as const;
/** The chains without a direction. Rule files that users add refer to them. */
const NOT_LOCAL = "ufw-not-local";
const LOG_ALLOWED = "ufw-logging-allow";
export const LOG_DENIED = "ufw-logging-deny";
const OVER_LIMIT = "ufw-user-limit";
export const WITHIN_LIMIT = "ufw-user-limit-accept";

const INVALID = "-m conntrack --ctstate INVALID";
const REPLIES = "-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT";
const USEFUL_ICMP = ["destination-unreachable", "time-exceeded", "parameter-problem", "echo-request"].map(
  (type) => `-p icmp --icmp-type ${type} -j ACCEPT`,
);
const DHCP_REPLIES = "-p udp --sport 67 --dport 68 -j ACCEPT";
/** Multicast DNS and SSDP. */
const DISCOVERY = [
  "-d 224.0.0.251 -p udp --dport 5353 -j ACCEPT",
  "-d 239.255.255.250 -p udp --dport 1900 -j ACCEPT",
];
/** NetBIOS, SMB, DHCP and broadcasts get the policy without a line in the log. */
const NOISE = [
  ...["udp 137", "udp 138", "tcp 139", "tcp 445", "udp 67", "udp 68"].map(
    (port) => `-p ${port.replace(" ", " --dport ")}`,
  ),
  "-m addrtype --dst-type BROADCAST",
];
const LOG_RATE = "-m limit --limit 3/min";
const LOG_BURST = `${LOG_RATE} --limit-burst 10`;

const logRule = (limit: string, label: string): string[] => [
  ...`${limit} -j LOG --log-prefix`.split(" "),
  `[UFW ${label}] `,
];

/** The rules that precede the user's. */
const FIXED_RULES: Readonly<Record<Direction, readonly string[]>> = {
  in: [
    "-i lo -j ACCEPT",
    REPLIES,
    `${INVALID} -j ${LOG_DENIED}`,
    `${INVALID} -j DROP`,
    ...USEFUL_ICMP,
    DHCP_REPLIES,
    `-j ${NOT_LOCAL}`,
    ...DISCOVERY,
  ],
  out: ["-o lo -j ACCEPT", REPLIES],
  fwd: [REPLIES, ...USEFUL_ICMP],
};

export const chainOf = (stage: string, direction: Direction): string =>
  `ufw-${stage}-${BUILT_IN_CHAINS[direction].toLowerCase()}`;

function endMatch({ address, dev }: End, devFlag: string, addressFlag: string): string[] {
  return [...(dev === "" ? [] : [devFlag, dev]), ...(address === "" ? [] : [addressFlag, address])];
}

function portMatch({ ports }: End, flag: string, isMultiport: boolean): string[] {
  if (ports === "") return [];
  return isMultiport ? ["-m", "multiport", `${flag}s`, ports] : [flag, ports];
}

/** Returns what follows the match in each iptables rule of an action. */
function verdicts({ action }: Rule, proto: string): string[] {
  if (action === "allow") return ["-j ACCEPT"];
  if (action === "deny") return ["-j DROP"];
  if (action === "reject") return [proto === "tcp" ? "-j REJECT --reject-with tcp-reset" : "-j REJECT"];
  const recent = "-m conntrack --ctstate NEW -m recent";
  return [
    `${recent} --set`,
    `${recent} --update --seconds 30 --hitcount 6 -j ${OVER_LIMIT}`,
    `-j ${WITHIN_LIMIT}`,
  ];
}

function iptablesRules(rule: Rule): string[][] {
  if (rule.imported !== undefined) return rule.imported;
  const { from, to } = rule;
  const protocols = rule.proto === "" && from.ports + to.ports !== "" ? ["tcp", "udp"] : [rule.proto];
  const isMultiport = /[,:]/.test(from.ports + to.ports);
  return protocols.flatMap((proto) =>
    verdicts(rule, proto).map((verdict) => [
      ...endMatch(from, "-i", "-s"),
      ...endMatch(to, "-o", "-d"),
      ...(proto === "" ? [] : ["-p", proto]),
      ...portMatch(to, "--dport", isMultiport),
      ...portMatch(from, "--sport", isMultiport),
      ...(rule.app === undefined ? [] : ["-m", "comment", "--comment", `'dapp_${rule.app}'`]),
      ...verdict.split(" "),
    ]),
  );
}

const hasChain = (ns: NetNs, name: string): boolean => xtOf(ns).find("filter")?.chain(name) !== undefined;

/** Replaces the rules of a chain, which is created if needed. */
function fill(ns: NetNs, chain: string, rules: readonly (string | readonly string[])[]): void {
  if (hasChain(ns, chain)) iptFlush(ns, "filter", chain);
  else iptNewChain(ns, "filter", chain);
  for (const rule of rules) iptAppend(ns, "filter", chain, rule);
}

/** Reports whether ufw is active. It stays so after `iptables -F`, which leaves the chains. */
export const isLoaded = (ns: NetNs): boolean => hasChain(ns, chainOf("user", "in"));

/** Replaces the user's rules, and leaves the other chains alone. */
export function loadUserRules(ns: NetNs, { rules, logs }: Settings): void {
  iptTransaction(ns, "filter", () => {
    fill(ns, OVER_LIMIT, [...(logs ? [logRule(LOG_RATE, "LIMIT BLOCK")] : []), "-j REJECT"]);
    fill(ns, WITHIN_LIMIT, ["-j ACCEPT"]);
    for (const direction of DIRECTIONS) {
      fill(ns, chainOf("user-logging", direction), []);
      const own = rules.filter((rule) => rule.direction === direction);
      fill(ns, chainOf("user", direction), own.flatMap(iptablesRules));
    }
  });
}

/** Loads the policies and the chains that do not depend on the user's rules. */
export function loadChains(ns: NetNs, { logs, policies }: Settings): void {
  // The built-in chains get their jumps only once, so those that `iptables -F` has removed do not come back.
  const needsJumps = !hasChain(ns, chainOf(STAGES[0], "in"));
  const local = ["LOCAL", "MULTICAST", "BROADCAST"].map((type) => `-m addrtype --dst-type ${type} -j RETURN`);
  fill(ns, LOG_ALLOWED, logs ? [logRule(LOG_BURST, "ALLOW")] : []);
  fill(ns, LOG_DENIED, logs ? [`${INVALID} ${LOG_BURST} -j RETURN`, logRule(LOG_BURST, "BLOCK")] : []);
  fill(ns, NOT_LOCAL, [...local, `${LOG_BURST} -j ${LOG_DENIED}`, "-j DROP"]);
  for (const direction of DIRECTIONS) {
    const policy = policies[direction];
    const builtIn = BUILT_IN_CHAINS[direction];
    const toPolicy = chainOf("skip-to-policy", direction);
    const tracked = policy === "ACCEPT" ? ["tcp", "udp"] : [];
    const rules = {
      "before-logging": [],
      before: FIXED_RULES[direction],
      after: direction === "in" ? NOISE.map((match) => `${match} -j ${toPolicy}`) : [],
      "after-logging": logs && policy !== "ACCEPT" ? [logRule(LOG_BURST, "BLOCK")] : [],
      reject: policy === "REJECT" ? ["-j REJECT"] : [],
      track: tracked.map((proto) => `-p ${proto} -m conntrack --ctstate NEW -j ACCEPT`),
    };
    fill(ns, toPolicy, [`-j ${policy}`]);
    for (const stage of STAGES) {
      fill(ns, chainOf(stage, direction), rules[stage]);
      if (needsJumps) iptAppend(ns, "filter", builtIn, `-j ${chainOf(stage, direction)}`);
    }
    iptPolicy(ns, "filter", builtIn, policy === "ACCEPT" ? "ACCEPT" : "DROP");
  }
}

/** Ends each `ufw-before-*` chain with the user's rules. Rules from before.rules must be loaded first. */
export function linkUserRules(ns: NetNs): void {
  for (const direction of DIRECTIONS)
    iptAppend(ns, "filter", chainOf("before", direction), `-j ${chainOf("user", direction)}`);
}

/** Empties ufw's chains and accepts everything. The jumps stay, so a later start keeps the order of the rules. */
export function unloadChains(ns: NetNs): void {
  const own = iptChains(ns, "filter").filter(({ name }) => name.startsWith("ufw-"));
  const kept = STAGES.flatMap((stage) => DIRECTIONS.map((direction) => chainOf(stage, direction)));
  for (const { name } of own) iptFlush(ns, "filter", name);
  for (const { name, references } of own)
    if (references === 0 && !kept.includes(name)) iptDeleteChain(ns, "filter", name);
  for (const direction of DIRECTIONS) iptPolicy(ns, "filter", BUILT_IN_CHAINS[direction], "ACCEPT");
}
