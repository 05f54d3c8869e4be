/** Tells a firewall that admits only some clients to a port, such as an office, from one that closes it. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressAdd, addressDel } from "../../engine/ctl/address.ts";
import { routeAdd, routeDel } from "../../engine/ctl/route.ts";
import { formatIp4, parseIp4 } from "../../engine/wire/address.ts";
import { ipAdd } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import type { Machine } from "../../host/machine.ts";
import { attachmentsIn, contains, underlayOf } from "../diagnosis/underlay.ts";
import { succeeds } from "../import/problems.ts";
import type { Lab } from "../lab.ts";
import { addressTexts, MAX_ADDRESS, rangesOf, single, sizeOf, spansOf, subtract } from "../reach/ranges.ts";
import { reach } from "../reach/reach.ts";
import type { ReachOutcome } from "../reach/types.ts";
import type { Doubt } from "../verdict.ts";
import { skipped } from "./finding.ts";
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

/**
 * Runs `probe` with the first of the admitted `clients` as its source, because the firewall has hidden all that lies behind
 * it. Another machine on the link of `address` lends itself as that client. Returns undefined if there is none.
 */
export function asAdmitted<T>(
  lab: Lab,
  address: number,
  [range]: readonly string[],
  probe: (from: Machine, source: number) => T,
): T | undefined {
  const hosts = underlayOf(lab);
  const server = hosts.find(({ addr }) => addr === address);
  const lender = hosts.find((one) => one.machine !== server?.machine && contains(one, address));
  if (server === undefined || lender === undefined) return undefined;
  const [first] = range.split(/[-/]/);
  // The first address of a prefix may be no host's.
  const local = ipAdd(parseIp4(first)!, range.includes("/") ? 1 : 0);
  const route = { dst: local, dstLen: 32, dev: server.dev, gateway: lender.addr };
  const isLent = inKernel(lender.dev.ns, () => addressAdd(lender.dev, { local, prefixLen: 32 }));
  const isRouted = inKernel(server.dev.ns, () => routeAdd(server.dev.ns, route));
  const result = probe(lab.machine(lender.machine), local);
  if (isRouted) inKernel(server.dev.ns, () => routeDel(server.dev.ns, route));
  if (isLent) inKernel(lender.dev.ns, () => addressDel(lender.dev, local, 32));
  return result;
}

/** Returns false if the kernel rejects the change, as it does if the address or route exists. */
function inKernel({ kernel }: NetNs, change: () => void): boolean {
  kernel.enter();
  const isDone = succeeds(change);
  kernel.leave();
  return isDone;
}

export const unadmittedDoubt = (node: string, port: string): Doubt =>
  skipped(
    `no machine could call ${port} of ${node} as one of the clients that its firewall admits`,
    "send a request from such a client",
  );
