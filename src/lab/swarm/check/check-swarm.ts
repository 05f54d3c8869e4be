/** Runs the checks of `meshwire check` on the nodes of a swarm. */

import { formatIp, type IpFamily, isIp6 } from "../../../engine/wire/ip-address.ts";
import { type CheckResult, MODEL_NAT, skipped } from "../../check/finding.ts";
import { checkLostRules } from "../../check/lost-rules.ts";
import type { Lab } from "../../lab.ts";
import type { ClusterNode } from "../../orchestrator.ts";
import { dockerReferences } from "../reference-rules.ts";
import { Coverage } from "./coverage.ts";
import { absentPeers, checkOverlay, overlaysOf } from "./overlays.ts";
import { checkPublished, ip4Of } from "./published.ts";
import { checkMtu, checkReach, hasIpsec } from "./reach.ts";
import { checkSubnets } from "./subnets.ts";

export function checkSwarm(lab: Lab, nodes: readonly ClusterNode[], family?: IpFamily): CheckResult {
  // Inspect the tables first, because probes can change them.
  const overlays = overlaysOf(nodes);
  const coverage = new Coverage(lab, nodes);
  const tables = { entries: coverage.nodesFor("entries"), backends: coverage.nodesFor("backends") };
  const state = [
    ...overlays.flatMap((overlay) => checkOverlay(overlay, tables)),
    ...checkSubnets(lab, nodes, overlays),
  ];
  const absent = absentPeers(overlays, nodes).map((address) =>
    skipped(
      `the node at ${formatIp(address)} has no dump or is not running, so it was not checked`,
      "add its dump, or start it",
    ),
  );
  const lost = checkLostRules(
    lab,
    coverage.nodesFor("forwarding"),
    (name) => dockerReferences(lab, name),
    family,
  );
  const onIp6 = nodes.filter((node) => isIp6(node.dataPath) && hasIpsec(node));
  const unprobed = onIp6.map(({ name }) =>
    skipped(
      `${name} encrypts over IPv6, and the MTU of its encrypted overlays was not checked`,
      "send small and large requests between tasks on different nodes",
    ),
  );
  const probed = coverage.nodesFor("reach");
  const reach = [...checkReach(lab, probed, overlays), ...checkMtu(lab, probed, overlays)];
  const known = [...reach, ...state];
  const ip6Only = nodes.find((node) => ip4Of(node) === undefined);
  if (ip6Only !== undefined)
    unprobed.push(
      skipped(
        `${ip6Only.name} has no IPv4 address on the interface that it advertises, so published ports were not checked`,
        "send a request to each port",
      ),
    );
  const targets =
    ip6Only === undefined && coverage.nodesFor("forwarding").length === nodes.length
      ? coverage.nodesFor("publishing")
      : [];
  const published = checkPublished(lab, nodes, targets, overlays, known, family);
  const translated = nodes
    .filter(({ isTranslated }) => isTranslated)
    .map(({ name, address }) =>
      skipped(
        `${name}: other nodes reach it at ${formatIp(address)}, which is not one of its addresses; the dumps do not include that NAT, so its ports and MTU were not checked`,
        MODEL_NAT,
      ),
    );
  return {
    nodes: nodes.map(({ name }) => name),
    findings: [...known, ...published.findings, ...lost],
    doubts: [...coverage.doubts(), ...translated, ...unprobed, ...absent, ...published.doubts],
    warnings: published.warnings,
    unprobed: nodes.filter((node) => node.isTranslated || !probed.includes(node)).map(({ name }) => name),
  };
}
