/** Says which steps of a fix a restart undoes, and where Debian and Ubuntu keep such settings. */

import { ruleDump } from "../engine/ctl/rule.ts";
import { nftOf } from "../engine/netfilter/nft/nft-table.ts";
import type { Machine } from "../host/machine.ts";
import type { Remedy, Step, StepKind } from "../inspect/fix/remedy.ts";
import type { Lab } from "../lab/lab.ts";
import { isMeshNamespace } from "../search/settings/managed-rules.ts";
import { bootSettingsOf } from "../userland/net/sysctl/boot-settings.ts";
import { isLoaded } from "../userland/net/ufw/firewall.ts";
import { distinct } from "../util/group-by.ts";
import { listText } from "../util/list-text.ts";
import { asWarning } from "./warnings.ts";

const NETWORK_CONFIGURATION = [
  "the network configuration",
  " (netplan, systemd-networkd or /etc/network/interfaces)",
] as const;
const OR_SCRIPT = " or the firewall script";

/** A warning names only the usual place. The other kinds of step last, or need not. */
const HOMES: Readonly<
  Partial<Record<StepKind | "netns" | "ipset", readonly [subject: string, home: string, others?: string]>>
> = {
  netns: ["the setting inside the namespace", "the program or script that creates the namespace"],
  iptables: ["the iptables change", "/etc/iptables/rules.v4", OR_SCRIPT],
  ip6tables: ["the ip6tables change", "/etc/iptables/rules.v6", OR_SCRIPT],
  ipset: ["the ipset change", "/etc/iptables/ipsets", ` (package ipset-persistent)${OR_SCRIPT}`],
  nft: ["the nftables change", "/etc/nftables.conf"],
  sysctl: ["the kernel parameter", "a file in /etc/sysctl.d"],
  module: ["the kernel module", "a file in /etc/modules-load.d"],
  wireguard: ["the WireGuard setting", "the interface's file in /etc/wireguard"],
  ipvs: ["the IPVS change", "/etc/ipvsadm.rules or keepalived.conf"],
  ipsec: ["the IPsec change", "the configuration of the IKE daemon"],
  route: ["the routing change", ...NETWORK_CONFIGURATION],
  interface: ["the interface setting", ...NETWORK_CONFIGURATION],
};

/** The units that load those places at boot. */
const LOADERS: Readonly<Partial<Record<keyof typeof HOMES, string>>> = {
  iptables: "netfilter-persistent",
  ip6tables: "netfilter-persistent",
  nft: "nftables",
  sysctl: "systemd-sysctl",
};

/** Returns the file that sets a kernel parameter last at a boot. It could override a new file. */
function lastFileOf({ files }: Machine, key: string): string | undefined {
  const path = bootSettingsOf(files, key).findLast(({ name }) => name === key)?.path;
  // An upgrade replaces the files of packages.
  return path?.startsWith("/etc/") ? `${path}, which sets ${key} last at a boot` : undefined;
}

/** netfilter-persistent would compete with the tool that loads such a host's rules. */
const hasOtherFirewall = (lab: Lab, { hostNs }: Machine): boolean =>
  isLoaded(hostNs) || nftOf(hostNs).tables.some(({ name }) => !lab.orchestrators.managesRules(name));

/** wg-quick gives the rules of a full tunnel no priority, so each start puts them in front of all others. */
const hasFullTunnel = ({ hostNs }: Machine): boolean =>
  ruleDump(hostNs, 4).some(({ invert, fwmark, table }) => invert && fwmark === table);

/** A change that a restart undoes. */
interface Volatile {
  readonly machine: string;
  readonly subject: string;
  readonly home: string;
  /** Continues `home` with further places. */
  readonly others: string;
}

/** Returns a sentence if the step has no usual place. */
function volatileOf(
  { machine, netns, kind, object, operands, owner, words }: Step,
  lab: Lab,
): Volatile | string | [] {
  const tool = netns !== null ? "netns" : operands?.[0] === "ipset" ? "ipset" : kind;
  const [subject, home = "", others = ""] = HOMES[tool] ?? [];
  // A restart writes the same as a step that only restores an orchestrator's object.
  if (subject === undefined || owner !== "user") return [];
  const host = lab.machines.get(machine);
  const ns = host?.kernel.namespaces.find(({ path }) => path === netns);
  if (ns !== undefined && isMeshNamespace(lab, ns))
    return `When Docker restarts on ${machine}, it creates ${ns.name} again with its own settings.`;
  const container = ns && lab.orchestrators.containers(host!).find((one) => one.ns === ns && one.isNetAdmin);
  if (container !== undefined)
    return `On a real host, \`${container.pathQuery}\` prints the path for nsenter. A restart of that container undoes the change, so add it to its start script.`;
  if (host && tool === "route" && words?.includes("rule") && hasFullTunnel(host))
    return `A restart of ${machine} or its tunnel undoes the policy rules, because wg-quick puts its own first. Add them with PostUp, and delete them with PreDown.`;
  if (host?.unitErrors.has(LOADERS[tool] ?? ""))
    return `A restart of ${machine} undoes ${subject}. The unit ${LOADERS[tool]} fails, so correct its file first. That may have the setting already.`;
  if (host && LOADERS[tool] === "netfilter-persistent" && hasOtherFirewall(lab, host))
    return { machine, subject, home: "the firewall's configuration", others };
  return { machine, subject, home: (host && tool === "sysctl" && lastFileOf(host, object)) || home, others };
}

function volatilesOf(remedies: readonly Remedy[], lab: Lab): { usual: Volatile[]; sentences: string[] } {
  const steps = remedies.flatMap((remedy) => (remedy.persistence === undefined ? remedy.steps : []));
  const all = steps.flatMap((one) => volatileOf(one, lab));
  const own = remedies.flatMap(({ persistence }) => persistence || []);
  return {
    usual: all.filter((one) => typeof one !== "string"),
    sentences: distinct([...all.filter((one) => typeof one === "string"), ...own]),
  };
}

/** Returns one sentence for each machine and kind of step. `lab` shows the boot files, and which units have failed. */
export function persistenceOf(remedies: readonly Remedy[], lab: Lab): string[] {
  const { usual, sentences } = volatilesOf(remedies, lab);
  const texts = usual.map(
    ({ machine, subject, home, others }) =>
      `A restart of ${machine} undoes ${subject}. Make it permanent in ${home}${others}.`,
  );
  return distinct([...texts, ...sentences]);
}

/** Says the same as warnings, of which one covers all usual steps. */
export function restartWarnings(remedies: readonly Remedy[], lab: Lab): string[] {
  const { usual, sentences } = volatilesOf(remedies, lab);
  const machines = distinct(usual.map(({ machine }) => machine)).join(" or ");
  const homes = listText(distinct(usual.map(({ home }) => home)));
  const warning = `a restart of ${machines} undoes it; save it in ${homes}`;
  return [...(usual.length > 0 ? [warning] : []), ...sentences.map(asWarning)];
}
