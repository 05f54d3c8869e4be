/** Tells a firewall that admits only some clients to a port, such as an office, from one that closes it. */

import { addressAdd } from "../../engine/ctl/address.ts";
import { routeAdd } from "../../engine/ctl/route.ts";
import { formatIp4, parseIp4 } from "../../engine/wire/address.ts";
import { ipAdd } from "../../engine/wire/ip-address.ts";
import { reach } from "../../inspect/reach/reach.ts";
import type { ReachOutcome } from "../../inspect/reach/types.ts";
import type { Lab } from "../../lab/lab.ts";
import { attachmentsIn, contains } from "../../lab/network/underlay.ts";
import {
  addressTexts,
  MAX_ADDRESS,
  rangesOf,
  single,
  sizeOf,
  spansOf,
  subtract,
} from "../../lab/rules/ranges.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { type Exchange, inKernel } from "../../search/exchange/exchange.ts";
import type { Call } from "./calls.ts";

/** The sender only stands in for those clients, so their replies need not return to it. */
const isAdmitted = ({ verdict }: ReachOutcome): boolean => verdict === "open" || verdict === "unanswered";

/**
 * Returns the ranges of sources with which a dropped IPv4 probe of a host would pass, except the addresses of nodes and
 * the prefixes in `insiders`. Returns null if there are none, or if most sources pass: that firewall singles out the sender.
 */
export function admittedClients(
  lab: Lab,
  { from, address, protocol, port }: Exchange,
  insiders: readonly string[],
): string[] | null {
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
 * Returns a call with the first of the admitted clients as its source, because the firewall has hidden all that lies behind
 * it. Returns undefined unless the caller is on the server's link, where it can pose as that client.
 */
export function asAdmitted(lab: Lab, call: Call, [range]: readonly string[]): Call | undefined {
  const server = attachmentsIn(lab.machine(call.to).hostNs).find(({ addr }) => addr === call.address);
  const lender = attachmentsIn(call.from).find(
    (one) => one.machine !== call.to && contains(one, call.address),
  );
  if (server === undefined || lender === undefined) return undefined;
  // The first address of a range may be no host's.
  const source = ipAdd(parseIp4(range.split("-")[0])!, range.includes("-") ? 1 : 0);
  const { dev } = server;
  const prepare = (): void => {
    inKernel(call.from, () => addressAdd(lender.dev, { local: source, prefixLen: 32 }));
    inKernel(dev.ns, () => routeAdd(dev.ns, { dst: source, dstLen: 32, dev, gateway: lender.addr }));
  };
  return { ...call, source, prepare };
}

export const unadmittedDoubt = (node: string, port: string): Doubt =>
  skipped(
    `no machine could call ${port} of ${node} as one of the clients that its firewall admits`,
    "send a request from such a client",
  );
