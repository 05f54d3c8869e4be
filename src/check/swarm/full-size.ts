/** Checks that the largest packets of the overlay networks fit the path between each pair of nodes. */

import { vxlanHeadroom } from "../../engine/vxlan/vxlan-private.ts";
import { ipFamily } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ESP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { causeKey, endsKey, type LinkFault } from "../../inspect/failure/mismatch.ts";
import type { ProbeLoss } from "../../inspect/probe/probe.ts";
import { onlyNetworks } from "../../inspect/swarm/state.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { GOSSIP_PORT } from "../../swarm/gossip/packets.ts";
import { ENCRYPTION_OVERHEAD } from "../../swarm/network/overlay-driver.ts";
import { distinct } from "../../util/group-by.ts";
import type { Finding } from "../duties/finding.ts";
import type { SwarmCheck, UsableNetwork } from "./networks.ts";
import { type NodeProbe, probeNodes } from "./probes.ts";
import { atText, pairsOf } from "./reach.ts";

interface SizeProbe extends NodeProbe {
  readonly network: UsableNetwork;
}

function probeOf(from: ClusterNode, to: ClusterNode, network: UsableNetwork): SizeProbe {
  const { vni, mtu, isEncrypted } = network;
  const lengthBytes = mtu + vxlanHeadroom(ipFamily(to.dataPath)) + (isEncrypted ? ENCRYPTION_OVERHEAD : 0);
  const service = isEncrypted ? { proto: IPPROTO_ESP, port: 0 } : { proto: IPPROTO_UDP, port: to.dataPort };
  return { from, to, address: to.dataPath, ...service, vni, lengthBytes, network };
}

function findingOf(
  { from, to, network, lengthBytes }: SizeProbe,
  loss: ProbeLoss,
  scope: Pick<LinkFault, "networks">,
): Finding {
  const isFragmented = loss.cause === "FRAGMENTED";
  const fate = isFragmented ? "still arrives, but is fragmented" : "is dropped";
  const size = `MTU ${network.mtu}, ${lengthBytes} bytes with ${network.isEncrypted ? "ESP" : "VXLAN"}`;
  return {
    ends: [from.name, to.name],
    problem: `a full-size overlay packet (${size}) ${fate}${atText(loss)}: ${loss.reason}`,
    cause: loss.fault,
    link: { from: from.name, to: to.name, state: isFragmented ? "fragments" : "fails", ...scope },
  };
}

/**
 * The gossip port at the same address takes the path of VXLAN, so it shows the MTU while the data port is closed.
 * Returns the probes for which that port is open.
 */
function viaGossip(lab: Lab, probes: readonly SizeProbe[]): SizeProbe[] {
  const moved = probes.map((probe) => ({ ...probe, port: GOSSIP_PORT }));
  const losses = probeNodes(
    lab,
    moved.map(({ lengthBytes, vni, ...small }) => small),
  );
  return moved.filter((_, i) => losses[i] === null);
}

/** Sends the largest plain packet and the largest encrypted one. `reach` are the findings about small packets. */
export function checkFullSize(
  { lab, nodes, networks, focus }: SwarmCheck,
  reach: readonly Finding[],
): Finding[] {
  const sorted = networks.filter(({ mtu }) => mtu > 0).sort((a, b) => b.mtu - a.mtu);
  const users = sorted.map((network) => ({ network, nodes: new Set(network.nodes) }));
  const failed = new Set(reach.map((one) => `${endsKey(one)} ${one.duty}`));
  const isClosed = ({ from, to, network }: SizeProbe): boolean =>
    failed.has(`${from.name} -> ${to.name} ${network.isEncrypted ? "encryption" : "overlay"}`);
  const all = pairsOf(nodes, focus).flatMap(([from, to]) =>
    [false, true].flatMap((isEncrypted) => {
      const largest = users.find(
        (one) => one.network.isEncrypted === isEncrypted && one.nodes.has(from) && one.nodes.has(to),
      );
      return largest === undefined ? [] : probeOf(from, to, largest.network);
    }),
  );
  const probes = [
    ...all.filter((probe) => !isClosed(probe)),
    ...viaGossip(
      lab,
      all.filter((probe) => isClosed(probe) && !probe.network.isEncrypted),
    ),
  ];
  const losses = probeNodes(lab, probes);
  const encrypted = onlyNetworks(
    lab,
    sorted.filter(({ isEncrypted }) => isEncrypted),
  );
  const findings = probes.flatMap((probe, i) =>
    losses[i] === null ? [] : findingOf(probe, losses[i], probe.network.isEncrypted ? encrypted : {}),
  );
  // A narrow path stops both kinds of packet.
  return distinct(findings, (one) => `${endsKey(one)} ${causeKey(one)}`);
}
