/** Says which steps of a fix a restart undoes, and where Debian and Ubuntu keep such settings. */

import type { Remedy, StepKind } from "../inspect/fix/remedy.ts";

const NETWORK_CONFIGURATION =
  "the network configuration (netplan, systemd-networkd or /etc/network/interfaces)";

/** The other kinds of step last, or need not. */
const HOMES: Readonly<Partial<Record<StepKind | "netns", readonly [subject: string, home: string]>>> = {
  netns: ["the setting inside the namespace", "the program or script that creates the namespace"],
  iptables: ["the iptables change", "/etc/iptables/rules.v4 or the firewall script"],
  ip6tables: ["the ip6tables change", "/etc/iptables/rules.v6 or the firewall script"],
  nft: ["the nftables change", "/etc/nftables.conf"],
  sysctl: ["the kernel parameter", "a file in /etc/sysctl.d"],
  module: ["the kernel module", "a file in /etc/modules-load.d"],
  wireguard: ["the WireGuard setting", "the interface's file in /etc/wireguard"],
  ipvs: ["the IPVS change", "/etc/ipvsadm.rules or keepalived.conf"],
  ipsec: ["the IPsec change", "the configuration of the IKE daemon"],
  route: ["the routing change", NETWORK_CONFIGURATION],
  interface: ["the interface setting", NETWORK_CONFIGURATION],
};

/** Returns one sentence for each machine and kind of step. */
export function persistenceOf(remedies: readonly Remedy[]): string[] {
  const steps = remedies.flatMap((remedy) => (remedy.persistence === undefined ? remedy.steps : []));
  const sentences = steps.flatMap(({ machine, netns, kind }) => {
    const [subject, home] = HOMES[netns === null ? kind : "netns"] ?? [];
    return subject === undefined
      ? []
      : [`A restart of ${machine} undoes ${subject}. Make it permanent in ${home}.`];
  });
  return [...new Set([...sentences, ...remedies.flatMap(({ persistence }) => persistence || [])])];
}
