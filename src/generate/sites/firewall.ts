/** Decides who may call the nodes of `meshwire new --site`, and writes the rules of the nodes themselves. */

import { parseIp4 } from "../../engine/wire/address.ts";
import { continuedLines } from "../../questions/cause-text.ts";
import { type Port, portLabel } from "../../repair/design/flows.ts";
import { onlyFrom, onlyInside } from "../../repair/design/host-rules.ts";
import { afterTunnels, bootLines, scriptPath, unitPath, unitSections } from "../../repair/shell/lasting.ts";
import { VPN_DEVICE } from "../../repair/shell/wg-quick.ts";
import { BOOT_NAME } from "../../repair/trial/typed-lines.ts";
import { groupBy } from "../../util/group-by.ts";
import { type Block, fileStep, type Part, unchecked } from "../plan.ts";
import type { ClusterKind, Design } from "./clusters.ts";
import { hasDynamicAddress } from "./kinds.ts";
import { outsideAddress, type Site, type SiteNode } from "./layout.ts";
import { WIREGUARD_PORT } from "./tunnel.ts";

const BOOT_SCRIPT = "/etc/rc.local";

/** Returns the cluster's ports on a node that the other sites call. */
export function portsOf(node: SiteNode, { connect, managers }: Design, cluster: ClusterKind): Port[] {
  if (connect === "wireguard") return [{ protocol: "udp", port: WIREGUARD_PORT }];
  return [...(managers.includes(node) ? [cluster.managerPort] : []), ...cluster.nodePorts];
}

/** Reports whether a site calls its own public addresses. Behind a gateway, that needs hairpin NAT. */
export function callsItself(site: Site, { connect, managers }: Design, cluster: ClusterKind): boolean {
  const hasPeers = site.nodes.length > 1;
  if (site.preset === null) return hasPeers;
  return connect === "direct" && (hasPeers || (cluster.podsCallManager && managers.includes(site.nodes[0])));
}

/** Returns the int32 addresses from which a site gets the calls of the cluster. */
export function sendersOf(site: Site, design: Design, cluster: ClusterKind): number[] {
  return design.nodes
    .filter((node) => node.site !== site || callsItself(site, design, cluster))
    .map((node) => parseIp4(outsideAddress(node))!);
}

/** A list of senders would lock out a site that gets a new address. Only WireGuard's port is safe without that list. */
export const admitsAll = (site: Site, { sites, connect }: Design): boolean =>
  connect === "wireguard" &&
  site.callable !== "none" &&
  sites.some((other) => other !== site && hasDynamicAddress(other));

/** Returns the iptables commands of a node. One without a gateway must itself keep strangers out. */
function rulesOf(node: SiteNode, design: Design, cluster: ClusterKind): string[] {
  const { name, site } = node;
  const isBare = site.preset === null;
  const guarded = portsOf(node, design, cluster).filter(
    (port) =>
      design.connect === "wireguard" ||
      cluster.privatePorts.some((one) => portLabel(one) === portLabel(port)),
  );
  return [
    ...(isBare && !admitsAll(site, design) ? onlyFrom(name, sendersOf(site, design, cluster), guarded) : []),
    ...(design.connect === "wireguard"
      ? onlyInside(name, [VPN_DEVICE], isBare ? cluster.privatePorts : [cluster.vxlanPort])
      : []),
  ].flatMap(bootLines);
}

/** Breaks a long rule only before a match or the target. */
function ruleLines(rule: string): string[] {
  const [start, ...phrases] = rule.split(/ (?=-[spmj] )/);
  return continuedLines(start, phrases, "    ").split("\n");
}

/** Returns the steps with which real machines get their rules. */
function unitBlocks(design: Design, cluster: ClusterKind): Block[] {
  const tunnels = design.connect === "wireguard" ? [VPN_DEVICE] : [];
  // With -e, a rule that iptables rejects fails the unit, and the reader sees that.
  const unit = unitSections(afterTunnels(tunnels), `/bin/sh -e ${scriptPath(BOOT_NAME)}`).flatMap(
    (lines, i) => (i === 0 ? lines : ["", ...lines]),
  );
  const blocks = design.nodes.flatMap((node) => {
    const rules = rulesOf(node, design, cluster);
    const steps = [
      fileStep(node.name, scriptPath(BOOT_NAME), rules.flatMap(ruleLines)),
      fileStep(node.name, unitPath(BOOT_NAME), unit),
      unchecked(node.name, `systemctl enable --now ${BOOT_NAME}`),
    ];
    return rules.length === 0 ? [] : [steps];
  });
  const order = tunnels.length === 0 ? "" : ` The unit also makes ${cluster.program} start after the tunnel.`;
  const text = `A script holds the rules of a node, and a unit runs it now and at each boot.${order}`;
  return blocks.length === 0 ? [] : [text, ...blocks];
}

/** Returns the same rules in the fewest lines. A declared tunnel is up before the cluster, so no unit must order them. */
function scriptBlocks(design: Design, cluster: ClusterKind): Block[] {
  const guarded = design.nodes
    .map((node) => ({ name: node.name, lines: rulesOf(node, design, cluster).flatMap(ruleLines) }))
    .filter(({ lines }) => lines.length > 0);
  const blocks = groupBy(guarded, ({ lines }) => lines.join()).flatMap((group, i) => {
    const file = `lab-firewall${i === 0 ? "" : i + 1}.sh`;
    return [
      { info: `sh ${file}`, text: ["#!/bin/sh -e", ...group[0].lines].join("\n") },
      group.map(({ name }) =>
        unchecked(name, `cp ${file} ${BOOT_SCRIPT} && chmod +x ${BOOT_SCRIPT} && systemctl start rc-local`),
      ),
    ];
  });
  return blocks.length === 0 ? [] : ["These rules apply now and at each boot.", ...blocks];
}

/** Returns the part that installs the nodes' rules; none if no node needs any. */
export function firewallParts(design: Design, cluster: ClusterKind): Part[] {
  const [text, ...blocks] = (design.isRecipe ? unitBlocks : scriptBlocks)(design, cluster);
  const reason = `VXLAN has no authentication, so only the nodes may reach it. ${text}`;
  return text === undefined
    ? []
    : [{ heading: "Close the cluster's ports to other hosts", blocks: [reason, ...blocks] }];
}
