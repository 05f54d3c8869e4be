/** Finds the ports of a cluster or of VXLAN that a repair leaves open to the internet. VXLAN and gossip admit whatever arrives. */

import { REMOTE6 } from "../../check/invariants/tunnel-leaks.ts";
import { wgOf } from "../../engine/drivers/wireguard/device.ts";
import { vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import { ipNumber } from "../../engine/wire/ip-number.ts";
import { vxlansOn } from "../../inspect/causes/port-forward.ts";
import { reach } from "../../inspect/reach/reach.ts";
import type { ReachChange, ReachOutcome, ReachRanges } from "../../inspect/reach/types.ts";
import { reachesSocket } from "../../inspect/reach/wording.ts";
import type { Lab } from "../../lab/lab.ts";
import { isTunnelDevice, namespaceAt, ownerOf, underlayOf } from "../../lab/network/underlay.ts";
import { has, isSingle, setOf, subtract } from "../../lab/rules/ranges.ts";
import { type Refusal, refusal } from "../trial/goal.ts";
import { destinationsOf, machineOf, searchFrom, sourcesOf } from "./absent-access.ts";
import type { Exposure } from "./exposure.ts";
import { STRANGER, type StandIn } from "./stand-ins.ts";

/** Returns the ports that the nodes open for each other, as in `4789/udp`. WireGuard's is meant for the public. */
export const clusterPorts = (lab: Lab): string[] =>
  lab.orchestrators
    .nodes()
    .flatMap(({ controlPorts, dataPort, wireguardPort }) =>
      wireguardPort === undefined ? [...controlPorts, `${dataPort}/udp`] : controlPorts,
    );

/** Reports whether a connection ends on a node of a cluster. */
export const isAtNode = (lab: Lab, outcome: ReachOutcome): boolean =>
  lab.orchestrators.nodes().some(({ name }) => name === machineOf(outcome));

const vxlanPortsOn = (lab: Lab, machine: string): string[] =>
  vxlansOn(lab, machine).map(({ cfg }) => `${cfg.dstPort}/udp`);

/** Reports whether a connection ends at a cluster's port or a tunnel that names all its peers, and so serves no other source. */
export const isForPeers = (lab: Lab, change: ReachChange): boolean =>
  change.before.every((one) => {
    if (isAtNode(lab, one) && clusterPorts(lab).includes(`${one.port}/${change.protocol}`))
      return isSingle(sourcesOf(change)) && !lab.spec.machines.some(({ imported }) => imported);
    const peers = (change.protocol === "udp" ? (namespaceAt(lab, one.at)?.devices() ?? []) : []).flatMap(
      (dev) => {
        const [vxlan, wg] = [vxlanOf(dev), wgOf(dev)];
        if (vxlan?.cfg.dstPort === one.port) return vxlan.cfg.remote;
        return wg?.port === one.port ? wg.peers.map(({ endpoint }) => endpoint.addr) : [];
      },
    );
    return (
      peers.length > 0 &&
      peers.every((peer) => (peer !== 0 || peers.length === 1) && !has(sourcesOf(change), ipNumber(peer)))
    );
  });

const runsInTunnel = (lab: Lab): boolean =>
  lab.orchestrators.nodes().every(({ dataPath }) => {
    const dev = ownerOf(lab, dataPath)?.dev;
    return dev !== undefined && isTunnelDevice(dev);
  });

/** Returns those of `ports` at which connections of a stranger reach a node, as `PORT of NODE`. */
const openPorts = (
  lab: Lab,
  ports: readonly string[],
  row: ReachRanges,
  outcomes: readonly ReachOutcome[],
): string[] =>
  (has(sourcesOf(row), ipNumber(parseIp4(STRANGER)!)) ? outcomes : [])
    .filter(({ port }) => ports.includes(`${port}/${row.protocol}`))
    .filter((one) => isAtNode(lab, one) || vxlanPortsOn(lab, machineOf(one)).length > 0)
    .map((one) => `${one.port}/${row.protocol} of ${machineOf(one)}`);

const isPublic = ({ networks }: StandIn): boolean => !networks.some(({ isAssumed }) => isAssumed);

/** Only a tunnel's peer can send to the addresses inside it. */
const isInTunnel = (lab: Lab, row: ReachRanges): boolean => {
  const inner = [...underlayOf(lab), ...underlayOf(lab, REMOTE6)].filter(({ dev }) => isTunnelDevice(dev));
  return subtract(destinationsOf(row), setOf(inner.map(({ addr }) => addr))).length === 0;
};

/** Finds such a port among the `gains`, or one that a cluster has left behind when it moved into a tunnel. */
export function strangerRefusal({ before, after, moves, absent }: Exposure): Refusal | undefined {
  // A correction keeps the scope that the author of a tunnel has chosen.
  const tunnels = moves.every(({ fault }) => fault.correction)
    ? []
    : [...after.machines.keys()].flatMap((name) => vxlanPortsOn(after, name));
  const ports = [...clusterPorts(after), ...tunnels];
  const [opened] = absent.gains.flatMap((one) =>
    isPublic(one) && !one.before.some(reachesSocket) && !isInTunnel(after, one)
      ? openPorts(after, ports, one, one.after)
      : [],
  );
  if (opened !== undefined) return { harm: `it opens ${opened} to everybody`, excess: "sources" };
  if (!runsInTunnel(after) || runsInTunnel(before)) return undefined;
  const [{ dataPort }] = after.orchestrators.nodes();
  const [left] = absent.standIns
    .filter(isPublic)
    .flatMap((one) => searchFrom([after], one, (query) => reach(after, { ...query, ports: `${dataPort}` })))
    .flatMap(({ from, rows }) =>
      rows.flatMap((row) =>
        openPorts(
          after,
          [`${dataPort}/udp`],
          row,
          row.outcomes.filter(({ at }) => at !== from),
        ),
      ),
    );
  return refusal(left && `it leaves ${left} open outside the tunnel`);
}
