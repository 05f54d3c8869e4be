/** Compares each real probe in the dumps with its repetition in the lab. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { IpAddr } from "../../engine/wire/ip-address.ts";
import { IPPROTO_ICMP, IPPROTO_ICMPV6 } from "../../engine/wire/ipv4.ts";
import { routableAddresses } from "../../lab/import/families.ts";
import { type Observation, type ProbeRun, parseProbes } from "../../lab/import/probes.ts";
import { Lab, type LabSpec } from "../../lab/lab.ts";
import { namespaceOf } from "../../lab/network/underlay.ts";
import { lists } from "../../lab/rules/conditions.ts";
import { everyRule } from "../../lab/rules/view.ts";
import { onBranch } from "../../search/exchange/branches.ts";
import { inTestbed } from "../../search/exchange/testbed.ts";
import { counts } from "../invariants/counting-rules.ts";
import { type DumpedMember, dumpedMembers } from "./dumped-members.ts";
import { type Answer, type OuterPacket, type Probe, type Replay, replay } from "./replay.ts";

export type Outcome = "both-work" | "both-fail" | "only-real-fails" | "only-emulated-fails" | "untested";

export interface Comparison {
  readonly observation: Observation;
  /** The machines that send and receive the first packet. */
  readonly from: string;
  readonly to: string;
  readonly outcome: Outcome;
  readonly outer: OuterPacket | null;
  /** The receiver is a container, which may have stopped since the dump. */
  readonly isToContainer: boolean;
  /** The receiver's dump has the marker that the sender has sent along. */
  readonly hasArrived: boolean;
  /** An address of no node, from which the sender has received packets of this tunnel. */
  readonly stranger: IpAddr | undefined;
}

export interface Observed {
  /** The machines that have probed, by name. */
  readonly runs: ReadonlyMap<string, ProbeRun>;
  /** Without the probes to addresses that no dump has. */
  readonly comparisons: readonly Comparison[];
  /** The probes that the script has left out. */
  readonly skipped: readonly (ProbeRun["skipped"][number] & Pick<Comparison, "from" | "to">)[];
}

/** About the tolerated loss of a link, in each direction. */
const MAX_PING_LOSS = 0.2;

/** `emulated` has the lab's answer on each branch of its routes and rules. */
export function outcomeOf(real: Observation, emulated: readonly Answer[], isTunnel: boolean): Outcome {
  const { protocol, role, sent, answered, isRefused } = real;
  const isGood = (answer: Answer): boolean => answer !== "none";
  const isHeard = protocol === "icmp" ? sent - answered < MAX_PING_LOSS * sent : answered === sent;
  // A reset is right at a closed port. At an open one, it comes from a firewall.
  const works =
    isHeard &&
    !(isRefused && (role === "overlay" ? emulated.includes("answered") : !emulated.includes("refused")));
  if (emulated.every(isGood)) {
    if (works) return "both-work";
    // Many healthy networks filter ICMP. Full-size pings follow only after small ones have passed.
    return protocol === "icmp" && role === "overlay" && !isTunnel ? "untested" : "only-real-fails";
  }
  if (emulated.some(isGood)) return "untested";
  // tcpdump sees a datagram before the node's firewall does.
  return !works ? "both-fail" : protocol === "udp" ? "untested" : "only-emulated-fails";
}

/** Returns a function that finds the dumped machine which advertises or has an address. */
function ownerLookup(
  lab: Lab,
  hosts: readonly DumpedMember[],
): (address: IpAddr) => DumpedMember | undefined {
  const owners = Map.groupBy(
    lab.devices().flatMap((dev) => routableAddresses(dev, 4, 6).map(({ local }) => ({ local, dev }))),
    ({ local }) => local,
  );
  return (address) =>
    hosts.find(({ advertised }) => advertised === address) ??
    hosts.find(({ name }) => owners.get(address)?.some(({ dev }) => dev.ns.kernel.name === name));
}

/** For gossip, the peer sends and the observer receives. */
function probeOf(
  lab: Lab,
  observation: Observation,
  observer: DumpedMember,
  peer: DumpedMember | undefined,
): Probe | null {
  const nsOf = ({ name, dump, namespaces }: DumpedMember): NetNs | undefined =>
    namespaceOf(
      lab,
      name,
      namespaces[dump.namespaces.findIndex(({ path }) => path === observation.netns)]?.name,
    );
  const [from, address] =
    observation.protocol === "udp"
      ? [peer && nsOf(peer), observer.advertised]
      : [nsOf(observer), observation.address];
  return from === undefined || address === null ? null : { ...observation, from, address };
}

/** Many firewalls limit pings and nothing else. The lab repeats only one ping of a series, so it does not meet that limit. */
const limitsPings = (ns: NetNs): boolean =>
  everyRule(ns).some(
    (rule) => counts(rule) && [IPPROTO_ICMP, IPPROTO_ICMPV6].some((protocol) => lists(rule, { protocol })),
  );

const onEachBranch = (lab: Lab, probes: readonly Probe[]): Replay[][] =>
  inTestbed(lab, { withLosses: true }, (testbed) => {
    if (testbed.branches.length > 1) testbed.save();
    return testbed.branches.map((branch) => {
      testbed.reset();
      return onBranch(branch, () => replay(lab, probes));
    });
  });

function compare(lab: Lab, runs: Observed["runs"]): Observed {
  const hosts = dumpedMembers(lab.spec);
  const ownerOf = ownerLookup(lab, hosts);
  const planned = hosts.flatMap((host) =>
    (runs.get(host.name)?.observations ?? []).flatMap((observation) => {
      const probe = probeOf(lab, observation, host, ownerOf(observation.address));
      return probe === null ? [] : { ...probe, observation };
    }),
  );
  const branches = onEachBranch(lab, planned);
  const called = new Set([
    ...hosts.flatMap(({ peers }) => peers),
    ...branches[0].map(({ outer }) => outer?.daddr),
  ]);
  // Only the VXLAN devices of a swarm compare the source with their FDB.
  const isStranger = (source: IpAddr): boolean =>
    hosts.some(({ peers }) => peers.length > 0) && !called.has(source) && !ownerOf(source)?.isNode;
  const comparisons = planned.flatMap(({ observation, from: ns, address }, i): Comparison | [] => {
    const { outer, arrival } = branches[0][i];
    const from = ns.kernel.name;
    const receiver =
      hosts.find(({ name, isNode }) => isNode && name === arrival?.machine) ?? ownerOf(address);
    if (receiver === undefined || receiver.name === from) return [];
    // A reset can also come from a firewall, and a node with several addresses can send gossip from another one.
    const isAstray =
      observation.protocol === "udp"
        ? arrival?.source !== observation.address
        : arrival?.machine !== receiver.name;
    const answers = branches.map((all) => all[i].answer);
    const ends = [ns, arrival && namespaceOf(lab, arrival.machine, arrival.netns)];
    const isThrottled =
      observation.protocol === "icmp" &&
      observation.answered > 0 &&
      observation.answered < observation.sent &&
      ends.some((one) => one && limitsPings(one));
    const isComparable = answers[0] === "none" || (!isAstray && outer !== null && !isThrottled);
    return {
      observation,
      from,
      to: receiver.name,
      outcome: isComparable ? outcomeOf(observation, answers, outer?.isTunnel === true) : "untested",
      outer,
      isToContainer: receiver.namespaces.some(
        ({ name, hostname }) => name === arrival?.netns && hostname !== null,
      ),
      stranger: runs.get(from)?.flows.find(({ source, port }) => port === outer?.dport && isStranger(source))
        ?.source,
      hasArrived: (runs.get(receiver.name)?.seen ?? []).some(
        (one) =>
          one.source === arrival?.source && one.address === address && one.marker === runs.get(from)?.marker,
      ),
    };
  });
  const skipped = [...runs].flatMap(([from, run]) =>
    run.skipped.map((one) => ({ ...one, from, to: ownerOf(one.address)?.name ?? "" })),
  );
  return { runs, comparisons, skipped };
}

/** Reports whether a lab file describes machines between its dumps. Their commands are then a part of the model. */
export const isDescribed = ({ machines }: LabSpec): boolean =>
  machines.some(({ imported, isInvented, forward, nat }) => !imported && !isInvented && (forward || nat));

const known = new WeakMap<object, Observed>();

/**
 * The probes met the nodes as they were dumped, so they are repeated in a new lab, which no repair has changed.
 * Throws a ScenarioError if a dump has malformed probes.
 */
export function observedIn(lab: Lab): Observed {
  const { spec } = lab;
  const key = spec.machines.find(({ imported }) => imported)?.imported ?? spec;
  return known.getOrInsertComputed(key, () => {
    const runs = new Map<string, ProbeRun>();
    for (const { name, imported } of spec.machines) {
      const run = imported && parseProbes(imported.dump);
      if (run) runs.set(name, run);
    }
    if (runs.size === 0) return { runs, comparisons: [], skipped: [] };
    return compare(isDescribed(spec) ? lab : new Lab(spec), runs);
  });
}

/** Identifies the two machines of a probe, in either order. */
export const pairOf = ({ from, to }: Pick<Comparison, "from" | "to">): string => [from, to].sort().join(" ");
