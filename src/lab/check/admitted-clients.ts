/** Tells a firewall that admits only some clients to a port, such as an office, from one that closes it. */

import { formatIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { attachmentsIn } from "../diagnosis/underlay.ts";
import type { Lab } from "../lab.ts";
import { addressTexts, MAX_ADDRESS, rangesOf, single, sizeOf, spansOf, subtract } from "../reach/ranges.ts";
import { reach } from "../reach/reach.ts";
import type { ReachOutcome } from "../reach/types.ts";
import type { Probe } from "./probe.ts";

/** The sender only stands in for those clients, so their replies need not return to it. */
const isAdmitted = ({ verdict }: ReachOutcome): boolean => verdict === "open" || verdict === "unanswered";

/**
 * Returns the ranges of sources with which a dropped IPv4 probe of a host would pass, except the addresses of nodes and
 * the prefixes in `insiders`. Returns null if there are none, or if most sources pass: that firewall singles out the sender.
 */
export function admittedClients(
  lab: Lab,
  { from, address, proto, port }: Pick<Probe, "from" | "address" | "proto" | "port">,
  insiders: readonly string[],
): string[] | null {
  const protocol = proto === IPPROTO_TCP ? "tcp" : "udp";
  const query = { from: from.kernel.name, to: formatIp4(address), ports: `${port}`, source: "any" };
  const rows = reach(lab, { ...query, protocol }).rows.filter(
    ({ outcomes }) => outcomes.length > 0 && outcomes.every(isAdmitted),
  );
  const nodes = lab.orchestrators.nodes().flatMap(({ machine }) => attachmentsIn(machine.hostNs));
  const members = rangesOf([...spansOf(...insiders), ...nodes.map(({ addr }) => single(addr))]);
  const clients = subtract(rangesOf(spansOf(...rows.flatMap(({ sources }) => sources))), members);
  return clients.length === 0 || sizeOf(clients) > MAX_ADDRESS / 2 ? null : addressTexts(clients);
}
