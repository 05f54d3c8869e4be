/** Infers from all that dumps say about the calls of one real node to another why they fail. */

import { formatIp } from "../../engine/wire/ip-address.ts";
import { fault } from "../../inspect/failure/failure.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { unansweredOf } from "../../lab/import/shared-links.ts";
import type { Lab } from "../../lab/lab.ts";
import { addressesIn, routeTo } from "../../lab/network/underlay.ts";
import { firstResult } from "../../util/first-result.ts";
import type { Finding } from "../duties/finding.ts";
import { type Comparison, observedIn } from "./compare.ts";
import type { DumpedMember } from "./dumped-members.ts";
import { COLLECT_PROBES } from "./wording.ts";

type Direction = Pick<Comparison, "from" | "to">;
type Root = Required<Pick<Finding, "cause" | "advice">>;

const probesOf = (lab: Lab, { from, to }: Direction): Comparison[] =>
  observedIn(lab).comparisons.filter((one) => one.from === from && one.to === to);

/** Reports whether all real handshakes with the control ports of `to` have worked; undefined if `from` has tried none. */
export function handshakesWork(lab: Lab, direction: Direction): boolean | undefined {
  const handshakes = probesOf(lab, direction)
    .map(({ observation }) => observation)
    .filter(({ role }) => role === "control" || role === "api");
  if (handshakes.length === 0) return undefined;
  return handshakes.every(({ answered, sent, isRefused }) => answered === sent && !isRefused);
}

/** Finds that the next hop of `from` toward `to` has not answered ARP. In the lab, a dumped machine always does. */
function silentHopRoot(lab: Lab, members: readonly DumpedMember[], { from, to }: Direction): Root | null {
  const [caller, called] = [from, to].map((name) => members.find((one) => one.name === name));
  const sent = probesOf(lab, { from, to }).find(({ outer }) => outer?.machine === from);
  const target = sent?.outer?.daddr ?? called?.advertised;
  const next = target && (routeTo(lab.machine(from).hostNs, target)?.dst.gateway || target);
  if (!caller || !next || !unansweredOf(caller.dump.namespaces[0]).includes(next)) return null;
  const hop = formatIp(next);
  return {
    cause: fault(
      "no-neighbour",
      objectAt(from, "neighbour", hop),
      `${from} gets no ARP reply from ${hop}, so its real probes are lost`,
    ),
    advice: `check the route to that next hop on ${from}, and the link, switch and VLAN between them.`,
  };
}

/** Finds that the control plane sees the connections of `to` from an address which that node neither has nor advertises. */
function addressRoot(lab: Lab, members: readonly DumpedMember[], { to }: Direction): Root | null {
  const { id, advertised = null } = members.find(({ name }) => name === to) ?? {};
  const own = [advertised, ...addressesIn(lab.machine(to).hostNs).map(({ addr }) => addr)];
  const seen = members.flatMap(({ listed }) => listed).find((one) => one.id === id)?.address;
  if (advertised === null || !seen || own.includes(seen)) return null;
  const message = `${to} advertises ${formatIp(advertised)}, which no real probe reaches, and NAT translates its own connections to ${formatIp(seen)}`;
  return {
    cause: fault("node-address", objectAt(to, "node-address"), message),
    advice: `let ${to} advertise an address that is forwarded to it, or run the cluster in a VPN.`,
  };
}

/** Returns why all packets of a port are lost between two nodes, unless only a firewall remains. A probe that passes refutes each cause. */
export function rootOf(lab: Lab, members: readonly DumpedMember[], pair: Direction): Root | null {
  const hasPassed = ({ outcome, observation }: Comparison): boolean =>
    outcome === "both-work" && observation.protocol === "tcp";
  const dead = [pair, { from: pair.to, to: pair.from }].filter((one) => !probesOf(lab, one).some(hasPassed));
  return (
    firstResult(dead, (one) => silentHopRoot(lab, members, one)) ??
    firstResult(dead, (one) => addressRoot(lab, members, one))
  );
}

/** Returns what to do about a node that the control plane on `to` has lost. */
export function lostNodeAdvice(lab: Lab, { from, to }: Direction): string {
  const log = `read the log of the daemon on ${from}.`;
  const works = handshakesWork(lab, { from, to });
  if (works)
    return `${log} Its real handshakes with ${to} work, so look at its certificate, its clock, and the MTU of that path.`;
  if (works === false) return `repair the path from ${from} to ${to}, on which real handshakes fail.`;
  return observedIn(lab).runs.has(from) ? log : `${log} To test its path to ${to}, ${COLLECT_PROBES}.`;
}
