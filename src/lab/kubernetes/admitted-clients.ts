/** Tells a firewall that admits only some clients to a node port, such as an office, from one that closes it. */

import { formatIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import type { ProbeLoss } from "../check/probe.ts";
import { attachmentsIn } from "../diagnosis/underlay.ts";
import { addressTexts, MAX_ADDRESS, rangesOf, single, sizeOf, spansOf, subtract } from "../reach/ranges.ts";
import { reach } from "../reach/reach.ts";
import type { ReachOutcome } from "../reach/types.ts";
import { shortList } from "../reach/wording.ts";
import type { ClusterState } from "./causes/cluster-state.ts";
import type { Check } from "./probes.ts";

/** The sender only stands in for those clients, so their replies need not return to it. */
const isAdmitted = ({ verdict }: ReachOutcome): boolean => verdict === "open" || verdict === "unanswered";

/**
 * Returns a warning if a node's firewall dropped the probe of a node port, but admits a list of clients outside the
 * cluster. A firewall that admits most addresses has singled out the sender, which is a fault.
 */
export function allowListWarning(cluster: ClusterState, check: Check, loss: ProbeLoss): string | null {
  const { from, to, address, port, proto, isNodePort } = check;
  if (!isNodePort || from.name !== "host" || loss.isReply) return null;
  if (loss.cause !== "NETFILTER_DROP" || loss.place?.machine !== to) return null;
  const protocol = proto === IPPROTO_TCP ? "tcp" : "udp";
  const query = { from: from.kernel.name, to: formatIp4(address), ports: `${port}`, source: "any" };
  const rows = reach(cluster.lab, { ...query, protocol }).rows.filter(
    ({ outcomes }) => outcomes.length > 0 && outcomes.every(isAdmitted),
  );
  const members = [
    ...spansOf(...cluster.podNetworks()),
    ...cluster.nodes.flatMap(({ ns }) => attachmentsIn(ns).map(({ addr }) => single(addr))),
  ];
  const clients = subtract(rangesOf(spansOf(...rows.flatMap(({ sources }) => sources))), rangesOf(members));
  if (clients.length === 0 || sizeOf(clients) > MAX_ADDRESS / 2) return null;
  return `the firewall of ${to} admits only some clients to the node port ${port}/${protocol}: ${shortList(addressTexts(clients))}`;
}
