/** Chooses the published ports that the containers on `docker_gwbridge` call. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { GW_BRIDGE } from "../../../swarm/network/ingress.ts";
import type { OutboundCall } from "../../check/outbound.ts";
import { singledOutIn, withOwnRules } from "../../check/singled-out.ts";
import { attachmentsIn, contains } from "../../diagnosis/underlay.ts";
import type { Lab } from "../../lab.ts";
import type { ClusterNode } from "../../orchestrator.ts";

/** A port that another machine has reached at an IPv4 address of its node. */
export type OpenPort = Omit<OutboundCall, "client">;

/** A container with rules of its own, such as those of a VPN, may avoid its node on purpose. */
function clientsOn(lab: Lab, { machine: { kernel, hostNs } }: ClusterNode): NetNs[] {
  const bridge = attachmentsIn(hostNs).find(({ dev }) => dev.name === GW_BRIDGE);
  if (bridge === undefined) return [];
  return kernel.namespaces.filter(
    (ns) =>
      ns !== hostNs &&
      lab.orchestrators.roleOf(ns.name) === "container" &&
      attachmentsIn(ns).some(({ addr }) => contains(bridge, addr)) &&
      withOwnRules([{ ns }]).length === 0,
  );
}

/** Each container calls a TCP and a UDP port of another node. One also calls each TCP port of its own node, which takes another path. */
export function taskCalls(
  lab: Lab,
  nodes: readonly ClusterNode[],
  ports: readonly OpenPort[],
): OutboundCall[] {
  return nodes.flatMap((node) => {
    const clients = clientsOn(lab, node);
    const own = ports.filter((one) => one.node === node.name && one.proto === IPPROTO_TCP);
    const others = [IPPROTO_TCP, IPPROTO_UDP].flatMap(
      (proto) => ports.find((one) => one.node !== node.name && one.proto === proto) ?? [],
    );
    const calls = [
      ...clients.flatMap((client) => others.map((port) => ({ ...port, client }))),
      ...clients.slice(0, 1).flatMap((client) => own.map((port) => ({ ...port, client }))),
    ];
    return calls.filter(({ client, address }) => !singledOutIn(client)(address));
  });
}
