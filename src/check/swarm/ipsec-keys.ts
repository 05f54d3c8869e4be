/** Compares the IPsec keys of dumped nodes. A dump has no keys, but Docker derives each SPI from the key's serial number. */

import { fault } from "../../inspect/failure/failure.ts";
import { pathFinding } from "../../inspect/failure/mismatch.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { dumpOf } from "../../lab/dumped-netns.ts";
import { dumpedSpis, overlayPoliciesOf } from "../../lab/import/import-ipsec.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import type { CheckLists, Finding } from "../duties/finding.ts";

export function checkIpsecKeys(lab: Lab, nodes: readonly ClusterNode[]): CheckLists<"findings" | "warnings"> {
  const hosts = nodes.flatMap((node) => {
    const host = dumpOf(lab, node.name)?.namespaces[0];
    return host === undefined ? [] : { ...node, host };
  });
  const findings: Finding[] = [];
  let isUnknown = false;
  for (const { name: from, host } of hosts)
    for (const { local, remote, spi } of overlayPoliciesOf(host) ?? []) {
      const receiver = hosts.find(({ dataPath }) => dataPath === remote);
      const accepted = receiver && dumpedSpis(receiver.host, local, remote);
      isUnknown ||= accepted === null;
      // The probes find a node without any state.
      if (!receiver || !accepted?.length || accepted.includes(spi)) continue;
      const to = receiver.name;
      const cause = fault(
        "overlay-state",
        objectAt(to, "ipsec", from),
        `${to} lacks the IPsec key that ${from} uses`,
      );
      findings.push(pathFinding(from, to, `no IPsec state has the SPI 0x${spi.toString(16)}`, cause));
    }
  const warning =
    "encrypted overlays were checked with substitute keys; dumps from the current `meshwire collect` also show their SPIs";
  return { findings, warnings: isUnknown ? [warning] : [] };
}
