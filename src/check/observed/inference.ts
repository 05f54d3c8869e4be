/** Gathers all that dumps say about the calls of one real node to another, and infers from that why they fail. */

import { formatIp, type IpAddr } from "../../engine/wire/ip-address.ts";
import { fault } from "../../inspect/failure/failure.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { unansweredOf } from "../../lab/import/shared-links.ts";
import type { Lab } from "../../lab/lab.ts";
import { addressesIn, routeTo } from "../../lab/network/underlay.ts";
import type { Finding } from "../duties/finding.ts";
import { observedIn } from "./compare.ts";
import type { DumpedMember } from "./dumped-members.ts";
import { COLLECT_PROBES } from "./wording.ts";

export interface PairEvidence {
  readonly from: string;
  readonly to: string;
  /** The address at which `to` asks to be called. */
  readonly advertised: IpAddr | null;
  /** Another address, which `to` does not have, and from which the control plane sees its connections. */
  readonly seen: IpAddr | undefined;
  /** The next hop of `from` toward that address, if it has not answered ARP. In the lab, a dumped machine always does. */
  readonly silentHop: IpAddr | undefined;
  /** The real handshakes with the control ports of `to`. */
  readonly control: "unprobed" | "none" | "some" | "all";
  /** Some real TCP probe has got its replies, as in the lab. */
  readonly isReached: boolean;
}

export function pairEvidence(
  lab: Lab,
  members: readonly DumpedMember[],
  from: string,
  to: string,
): PairEvidence {
  const [caller, called] = [from, to].map((name) => members.find((one) => one.name === name));
  const probes = observedIn(lab).comparisons.filter((one) => one.from === from && one.to === to);
  const handshakes = probes.flatMap(({ observation: one }) =>
    one.role === "control" || one.role === "api" ? one : [],
  );
  const answered = handshakes.filter((one) => one.answered === one.sent && !one.isRefused).length;

  const advertised = called?.advertised ?? null;
  const own = [advertised, ...addressesIn(lab.machine(to).hostNs).map(({ addr }) => addr)];
  const source = members.flatMap(({ listed }) => listed).find(({ id }) => id === called?.id)?.address;

  const target = probes.find(({ outer }) => outer?.machine === from)?.outer?.daddr ?? advertised;
  const hop = target && (routeTo(lab.machine(from).hostNs, target)?.dst.gateway || target);
  return {
    from,
    to,
    advertised,
    seen: source && !own.includes(source) ? source : undefined,
    silentHop: caller && unansweredOf(caller.dump.namespaces[0]).find((one) => one === hop),
    control:
      handshakes.length === 0
        ? "unprobed"
        : answered === 0
          ? "none"
          : answered < handshakes.length
            ? "some"
            : "all",
    isReached: probes.some(
      ({ outcome, observation }) => outcome === "both-work" && observation.protocol === "tcp",
    ),
  };
}

export type Root = Required<Pick<Finding, "cause" | "advice">>;

function silentHopRoot({ from, silentHop }: PairEvidence): Root {
  const hop = formatIp(silentHop!);
  return {
    cause: fault(
      "no-neighbour",
      objectAt(from, "neighbour", hop),
      `${from} gets no ARP reply from ${hop}, so its real probes are lost`,
    ),
    advice: `check the route to that next hop on ${from}, and the link, switch and VLAN between them.`,
  };
}

function addressRoot({ to, advertised, seen }: PairEvidence): Root {
  const message = `${to} advertises ${formatIp(advertised!)}, which no real probe reaches, and NAT translates its own connections to ${formatIp(seen!)}`;
  return {
    cause: fault("node-address", objectAt(to, "node-address"), message),
    advice: `let ${to} advertise an address that is forwarded to it, or run the cluster in a VPN.`,
  };
}

/** Returns why all packets of a port are lost between two nodes, unless only a firewall remains. A probe that passes refutes each cause. */
export function rootOf(directions: readonly PairEvidence[]): Root | undefined {
  const dead = directions.filter(({ isReached }) => !isReached);
  const silent = dead.find(({ silentHop }) => silentHop !== undefined);
  const hidden = dead.find(({ seen, advertised }) => seen !== undefined && advertised !== null);
  return silent ? silentHopRoot(silent) : hidden && addressRoot(hidden);
}

/** Returns what to do about a node that the control plane on `to` has lost. */
export function lostNodeAdvice(
  { from, to, control }: Pick<PairEvidence, "from" | "to" | "control">,
  hasProbed: boolean,
): string {
  const log = `read the log of the daemon on ${from}.`;
  if (control === "all")
    return `${log} Its real handshakes with ${to} work, so look at its certificate, its clock, and the MTU of that path.`;
  if (control !== "unprobed") return `repair the path from ${from} to ${to}, on which real handshakes fail.`;
  return hasProbed ? log : `${log} To test its path to ${to}, ${COLLECT_PROBES}.`;
}
