/** Finds the root cause of a failed connection, by asking each family of causes in turn. */

import { packetText } from "../../analysis/trace/packet-text.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { PacketTrace } from "../../engine/core/trace.ts";
import { wgOf } from "../../engine/drivers/wireguard/device.ts";
import type { Recorder } from "../../engine/pcap/recorder.ts";
import type { Journey } from "../../engine/trace/journey.ts";
import { journeyOf, liveTraces } from "../../engine/trace/journey-of.ts";
import { interfaceLabel, PacketFates, type Place } from "../../engine/trace/packet-fate.ts";
import { waitingPaths } from "../../engine/trace/packet-paths.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceOf, routeTo } from "../../lab/network/underlay.ts";
import { VXLAN_PORT, wirePacketOf, withPort } from "../../lab/network/wire-packet.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { dropRule } from "../../lab/rules/view.ts";
import { firstResult } from "../../util/first-result.ts";
import { placeText } from "../../util/place-text.ts";
import { arpFluxFault, macvlanFault, missingVipFault } from "../causes/address-owner.ts";
import { checksumFault } from "../causes/checksum.ts";
import {
  ipvsUntrackedFault,
  staleEntryFault,
  untrackedFault,
  untranslatedFault,
} from "../causes/conntrack.ts";
import { firewallFault } from "../causes/firewall.ts";
import { gatewayFault } from "../causes/gateway.ts";
import { ipTunnelFault, vxlanFault } from "../causes/ip-tunnel.ts";
import { ipsecFault } from "../causes/ipsec.ts";
import { kernelModuleFault } from "../causes/kernel-module.ts";
import { downBridgeFault, linkFault } from "../causes/link.ts";
import { lostStateFault } from "../causes/lost-state.ts";
import { mtuFault } from "../causes/mtu.ts";
import { morePorts, natFault } from "../causes/nat.ts";
import { duplicateAddressFault, isFiltered, neighbourFault } from "../causes/neighbour.ts";
import { noListenerFault } from "../causes/no-listener.ts";
import { advertisedAddressFault, nodeAddressFault } from "../causes/node-address.ts";
import { overlappingSitesFault } from "../causes/overlapping-sites.ts";
import { strayForwardFault, wrongPortFault } from "../causes/port-forward.ts";
import { publishedClusterPortFault } from "../causes/published-port.ts";
import { emptyVirtualServerFault, removedServerFault } from "../causes/real-server.ts";
import { containerDetourFault, missingRouteFault, routingFault } from "../causes/routing.ts";
import { sourceNatFault } from "../causes/source-nat.ts";
import { congestionFault, nicsOf, switchDropFault } from "../causes/switch.ts";
import { fullNeighbourFault, limitFault } from "../causes/table-limit.ts";
import { tlsFault } from "../causes/tls.ts";
import { lostCallFault } from "../causes/tunnel-call.ts";
import { leakedPacketFault, unmasqueradedFault } from "../causes/uplink.ts";
import { wireguardFault } from "../causes/wireguard.ts";
import { firstWrongChoice } from "../choices/walk.ts";
import {
  type Connection,
  connectionId,
  connectionsOf,
  hasFlag,
  isIcmpError,
  isResolution,
} from "../failure/connections.ts";
import {
  type Detector,
  type DiagnosisContext,
  type Failure,
  type Fault,
  fault,
  forRealHosts,
  ip4Only,
  type Nics,
} from "../failure/failure.ts";
import { ownSideFirst } from "../failure/internet.ts";
import { devicesAt, isIn, objectAt } from "../failure/object.ts";
import type { DetectorStage, OrchestratorDiagnosis } from "../failure/orchestrator.ts";
import {
  type MarkedPacket,
  markPackets,
  type Verdict,
  verdictOf,
  verdictOfFailed,
} from "../failure/outcome.ts";
import { connectionSymptom } from "../failure/symptom.ts";
import type { Trail } from "../failure/trail.ts";
import { changes, distinctSteps } from "../fix/remedy.ts";
import { diagnosesOf } from "../registry.ts";

const firstFault = (detectors: readonly Detector[], failure: Failure): Fault | null =>
  firstResult(detectors, (detect) => detect(failure));

/** Returns a detector that asks those which the lab's orchestrators have for a stage. */
export const stage =
  (name: DetectorStage): Detector =>
  (failure) =>
    firstResult(failure.diagnoses, ({ detectors }) => firstFault(detectors[name] ?? [], failure));

/** Returns the cause that the engine has recorded for a drop. Only the detectors named here may refine it. */
function recordedFault(failure: Failure): Fault | null {
  const { lab, reason, packet, request, wire } = failure;
  const state = packet.path.end?.state;
  if (state?.kind === "refused") {
    const found = limitFault(lab, state);
    if (state.table === "nat-ports") return { ...found, remedies: morePorts(failure) };
    // A paused container fills its accept queue.
    return (state.table === "backlog" && stage("backends")(failure)) || found;
  }
  if (reason === "NAT_PORTS_EXHAUSTED") return gatewayFault(failure);
  // The peers of a tunnel or a cluster renew their own flows, so their detectors know better why one has lapsed.
  const isRenewed =
    (wire.isTunnel && request.fate.kind !== "arrived") || isControlTraffic(lab, failure.connection);
  const lapse = reason === "NAT_EXPIRED" ? gatewayFault : lostStateFault;
  return fullNeighbourFault(failure) ?? (isRenewed ? null : lapse(failure));
}

/** A right choice looks wrong if an orchestrator has not set up its candidate, so its own detectors decide. */
function choiceFault(failure: Failure): Fault | null {
  const found = firstWrongChoice(failure);
  return found ? (stage("networks")(failure) ?? found) : containerDetourFault(failure);
}

/** Root causes come before the drops that they lead to: a dropped fragment is an MTU fault, not a firewall fault. */
export const DETECTORS: readonly Detector[] = [
  recordedFault,
  stage("cluster"),
  mtuFault,
  ip4Only(overlappingSitesFault),
  ip4Only(arpFluxFault),
  duplicateAddressFault,
  ip4Only(missingVipFault),
  ip4Only(macvlanFault),
  downBridgeFault,
  staleEntryFault,
  untrackedFault,
  ipvsUntrackedFault,
  choiceFault,
  lostCallFault,
  wireguardFault,
  ipsecFault,
  ipTunnelFault,
  vxlanFault,
  stage("networks"),
  nodeAddressFault,
  unmasqueradedFault,
  sourceNatFault,
  gatewayFault,
  lostStateFault,
  untranslatedFault,
  natFault,
  strayForwardFault,
  wrongPortFault,
  stage("rules"),
  firewallFault,
  checksumFault,
  emptyVirtualServerFault,
  removedServerFault,
  switchDropFault,
  linkFault,
  stage("backends"),
  leakedPacketFault,
  routingFault,
  neighbourFault,
  tlsFault,
  stage("listeners"),
  noListenerFault,
  congestionFault,
];

/** A connection with its outcome. */
export interface Observed extends Verdict {
  readonly connection: Connection;
  readonly packets: readonly MarkedPacket[];
}

/** Returns a connection of a capture with its outcome. */
export function observe(lab: Lab, recorder: Recorder, connection: Connection): Observed {
  const packets = markPackets(connection);
  return { connection, packets, ...verdictOf(lab, recorder, connection, packets) };
}

/** Revises the verdict on a connection whose client has failed. */
export const asFailed = (one: Observed): Observed => ({ ...one, ...verdictOfFailed(one.packets, one) });

/** Reports whether a packet was dropped, or waits for the handshake of a WireGuard device. Any other may still arrive. */
function isStopped(lab: Lab, { path: { end, stops } }: MarkedPacket): boolean {
  const exits = stops.slice(-1).filter(({ outgoing }) => outgoing);
  return end !== null || devicesAt(lab, exits).some((dev) => wgOf(dev) !== null);
}

/** Reports whether a connection belongs to an orchestrator's control plane. */
export const isControlTraffic = ({ orchestrators }: Lab, { sport, dport, packets }: Connection): boolean =>
  orchestrators.isControlPort(sport) ||
  orchestrators.isControlPort(dport) ||
  orchestrators.isHealthCheck(packets[0].path.trace.origin.daemon);

interface Options {
  /** The capture holds the probes of `check`, and no user's request. */
  readonly isProbe?: boolean;
  /** Default: the NICs that the lab has now. */
  readonly nics?: Nics;
}

/** Diagnoses the connections of a traced capture. The lab must still be in the state in which they failed. */
export class Diagnoser implements DiagnosisContext {
  readonly lab: Lab;
  readonly nodes: readonly ClusterNode[];
  readonly diagnoses: readonly OrchestratorDiagnosis[];
  /** The connections other than ARP, in the order in which they started. */
  readonly observed: readonly Observed[];
  private readonly arp: readonly Observed[];
  private readonly live: ReadonlySet<PacketTrace>;
  /** Keeps the diagnosis of control traffic from asking for itself. */
  private isInControl = false;
  private isInUnderlay = false;
  private readonly common: Pick<Failure, "lab" | "nodes" | "diagnoses" | "recorder" | "nics" | "isProbe">;

  constructor(lab: Lab, recorder: Recorder, { isProbe = false, nics = nicsOf(lab) }: Options = {}) {
    this.lab = lab;
    this.nodes = lab.orchestrators.nodes();
    this.diagnoses = diagnosesOf(lab);
    this.common = { lab, nodes: this.nodes, diagnoses: this.diagnoses, recorder, nics, isProbe };
    this.live = liveTraces(lab.pool);
    const all = connectionsOf(recorder, waitingPaths(lab.pool, lab.sim.now))
      .filter(({ packets }) => !packets.every(({ summary }) => isIcmpError(summary)))
      .map((connection) => observe(lab, recorder, connection));
    this.observed = all.filter(({ connection }) => !isResolution(connection.protocol));
    this.arp = all.filter(({ connection }) => isResolution(connection.protocol));
  }

  /**
   * Returns the cause of a connection's failure. Its `keyPacket` must not be -1. `first` is asked before `DETECTORS`.
   * `reuse` may return what the detectors have found for a like connection, in place of calling them.
   */
  faultOf(
    observed: Observed,
    first: Detector = () => null,
    reuse: (detect: () => Fault) => Fault = (detect) => detect(),
  ): Fault {
    const failure = this.failureOf(observed);
    const found = reuse(
      () =>
        firstFault([kernelModuleFault, publishedClusterPortFault, first, ...DETECTORS], failure) ??
        unknownFault(failure),
    );
    const arp = this.arpOf(failure);
    // ARP is the first traffic to find that a tunnel is broken. Neighbour discovery also passes the firewall.
    const isLost = arp && found.code === "no-neighbour" && (arp.wire.isTunnel || isFiltered(arp));
    const root = (isLost ? firstFault(DETECTORS, arp) : null) ?? withArpProxy(found, arp);
    return {
      ...ownSideFirst(this.lab, forRealHosts(this.lab, root), observed.connection.at.machine),
      connection: connectionId(observed.connection),
      evidence: [...evidenceOf(failure, root), ...root.evidence, ...restartEvidence(this.lab, root)],
      trails: [
        this.trailOf(observed, failure),
        ...(arp === null ? [] : [this.trailOf(arp, isLost ? arp : null)]),
        ...(root.trails ?? []).map((trail) => ({ ...trail, isCarrier: true })),
      ],
    };
  }

  /** Returns the ARP exchange that a packet waited for in vain, or null. */
  private arpOf({ journey: { fate } }: Failure): Failure | null {
    const isHere = (at?: Place | null): boolean => at?.machine === fate.machine && at.netns === fate.netns;
    const observed =
      this.arp.findLast(({ connection: { at, target } }) => target === fate.nextHop && isHere(at)) ??
      // The solicitations of two neighbours for each other form one conversation, which either may have started.
      this.arp.findLast(
        ({ connection: { protocol, source }, packets, keyPacket }) =>
          protocol === "ndp" && source === fate.nextHop && isHere(packets[keyPacket]?.path.end?.place),
      );
    return observed ? this.failureOf({ ...observed, keyPacket: Math.max(0, observed.keyPacket) }) : null;
  }

  /** Returns the fault that `detect` finds in a connection that lost no packet, or null. */
  faultOfDelivered(observed: Observed, detect: Detector): Fault | null {
    const found = detect(this.failureOf({ ...observed, keyPacket: 0 }));
    return (
      found && {
        ...forRealHosts(this.lab, found),
        connection: connectionId(observed.connection),
        evidence: [outcomeText(observed), ...found.evidence],
        trails: [this.trailOf(observed)],
      }
    );
  }

  /** Returns what was observed of a connection. `failure` is null if no packet explains it. */
  trailOf({ connection, packets }: Observed | Failure, failure: Failure | null = null): Trail {
    const reply = packets.find(
      ({ isReply, summary }) => isReply && !isIcmpError(summary) && !hasFlag(summary, "R"),
    );
    return {
      connection,
      symptom: failure && connectionSymptom(failure),
      request: journeyOf(packets[0].path, this.live),
      reply: reply === undefined ? null : journeyOf(reply.path, this.live),
      lost: failure?.journey ?? null,
      ...(failure && { evidence: evidenceOf(failure) }),
      isCarrier: failure?.wire.isTunnel || isControlTraffic(this.lab, connection),
    };
  }

  /** Reports whether a packet of a connection is on a link or in a queue, or waits for ARP. */
  isUnderWay({ packets }: Observed): boolean {
    return packets.some(({ path }) => !path.arrived && journeyOf(path, this.live).fate.kind === "pending");
  }

  underlayFault(machine: string, address: number, port: number): Fault | null {
    const sent = this.observed.findLast(
      ({ connection }) =>
        connection.at.machine === machine && connection.address === address && connection.dport === port,
    );
    const { hostNs } = this.lab.machine(machine);
    if (sent === undefined) return routeTo(hostNs, address) ? null : unroutedFault(this, hostNs, address);
    const request = journeyOf(sent.packets[0].path, this.live);
    // A tunnel's own messages, such as a handshake and its response, are separate connections.
    const seen = request.hops.at(-1)!.after;
    const [from, to] = [withPort(seen.dst, seen.dport), withPort(seen.src, seen.sport)];
    const response = this.observed.findLast(
      ({ connection: { source, target }, keyPacket }) => keyPacket >= 0 && source === from && target === to,
    );
    const own = asFailed(sent);
    const revised = own.keyPacket < 0 ? (response ?? own) : own;
    // A tunnel whose endpoint is routed into the tunnel itself would be asked about forever.
    if (revised.keyPacket < 0 || this.isInUnderlay) return null;
    this.isInUnderlay = true;
    // The response is a reply to the sender's packet, and goes to a port that the sender chose at random.
    const asReply: Detector = (failure) =>
      firewallFault({ ...failure, request, packet: { ...failure.packet, isReply: true } });
    const found = this.faultOf(revised, revised === own ? undefined : asReply);
    this.isInUnderlay = false;
    if (found.code === "unknown") return null;
    if (revised === own) return found;
    const [answer, ...others] = found.trails!;
    return { ...found, trails: [{ ...answer, request, reply: answer.request }, ...others] };
  }

  private failureOf(observed: Observed): Failure {
    const { packets, keyPacket } = observed;
    const packet = packets[keyPacket];
    const journey = journeyOf(packet.path, this.live);
    const { machine, netns, reason = packet.path.end?.cause ?? "" } = journey.fate;
    const ns = namespaceOf(this.lab, machine, netns);
    return {
      ...this.common,
      ...observed,
      packet,
      journey,
      machine,
      reason,
      hasClients: (to) =>
        this.observed.some(
          ({ packets: [{ path }] }) => !isIn(path.stops[0].at, to) && isIn(path.stops.at(-1)!.at, to),
        ),
      controlFault: (node) => this.controlFault(node),
      underlayFault: (...target) => this.underlayFault(...target),
      request: journeyOf(packets[0].path, this.live),
      rule: dropRule(packet.path),
      wire: wirePacketOf(packet.path, this.nodes[0]?.dataPort ?? VXLAN_PORT),
      ns,
      lastHop: journey.hops.at(-1)!,
      dev: ns?.device(journey.fate.interface ?? ""),
    };
  }

  controlFault(node: string): Fault | null {
    if (this.isInControl) return null;
    this.isInControl = true;
    const found = this.capturedControlFault(node) ?? this.unroutedPeerFault(node);
    this.isInControl = false;
    return found && { ...found, isRoot: true };
  }

  /** Returns the latest cause of a failure of control traffic, unless such traffic has passed since. */
  private capturedControlFault(name: string): Fault | null {
    const address = this.nodes.find((node) => node.name === name)?.address;
    const latest = new Map<string, Observed>();
    for (const observed of this.observed) {
      const { at, protocol, target } = observed.connection;
      if (
        !isControlTraffic(this.lab, observed.connection) ||
        (at.machine !== name && observed.connection.address !== address)
      )
        continue;
      const key = `${protocol} ${observed.connection.dport} ${at.machine} ${target}`;
      if (observed.outcome !== "lossy" || !latest.has(key)) latest.set(key, observed);
    }
    // A connection that is older than the capture can seem to start at its server.
    const isReversed = ({ connection }: Observed) => !this.lab.orchestrators.isControlPort(connection.dport);
    // Which of several blocked ports fails first is a matter of timing, so they are taken in a fixed order.
    const faults = [...latest]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, observed]) => observed)
      .sort((a, b) => Number(isReversed(a)) - Number(isReversed(b)))
      .filter(({ packets, keyPacket }) => keyPacket >= 0 && isStopped(this.lab, packets[keyPacket]))
      .filter(({ outcome, packets }) => outcome !== "lossy" || packets.at(-1)!.path.end !== null)
      .flatMap((observed) => {
        const found = this.faultOf(observed);
        // A handshake that is only under way proves nothing.
        return observed.packets[observed.keyPacket].path.end === null && found.remedies.length === 0
          ? []
          : found;
      })
      .filter(({ code }) => code !== "unknown" && code !== "no-listener");
    const root = faults.find(({ code }) => code === "node-address") ?? faults[0];
    if (root?.code !== "firewall") return root ?? null;
    // A control plane can recover over one protocol, but stays unhealthy until all of its ports are open.
    const rules = faults
      .filter(({ code, machine }) => code === root.code && machine === root.machine)
      .flatMap(({ remedies }) => remedies[0]?.steps ?? []);
    const steps = distinctSteps(rules);
    return { ...root, remedies: root.remedies.map((one, i) => (i === 0 ? { ...one, steps } : one)) };
  }

  /** Finds a node that cannot even send to another, which leaves no packet in the capture. */
  private unroutedPeerFault(name: string): Fault | null {
    for (const from of this.nodes)
      for (const to of this.nodes) {
        const { hostNs } = from.machine;
        if ((from.name === name) === (to.name === name) || routeTo(hostNs, to.address) !== null) continue;
        return unroutedFault(this, hostNs, to.address);
      }
    return null;
  }
}

/** Explains why a namespace has no route to an address. */
export function unroutedFault(context: DiagnosisContext, ns: NetNs, address: number): Fault {
  const missing = forRealHosts(context.lab, missingRouteFault(context, ns, address));
  const mayBeNode = ns.name === "host" && missing.code === "no-route";
  return (
    (mayBeNode && advertisedAddressFault(context, ns.kernel.name, address)) || {
      ...missing,
      unrouted: address,
    }
  );
}

/** Points out that the machine of a fault has restarted, if that could have undone what its remedy sets. */
function restartEvidence({ machines }: Lab, { machine, remedies: [first], evidence }: Fault): string[] {
  const line = `${machine} has restarted, which undoes the routes, rules and parameters that commands had set`;
  const isVolatile = first !== undefined && changes(first, "route", "iptables", "ip6tables", "nft", "sysctl");
  return isVolatile && machines.get(machine)?.kernel.upSinceNs && !evidence.includes(line) ? [line] : [];
}

function unknownFault(failure: Failure): Fault {
  const { headline, reason } = connectionSymptom(failure);
  return fault("unknown", objectAt(failure.machine, "unknown"), `${headline}. ${reason}`);
}

/** Returns the machines on a path, such as `client -> n1 -> n2`. */
function pathText({ hops }: Journey): string {
  const names = hops.map(({ machine }) => machine).filter((name, i, all) => name !== all[i - 1]);
  return (names.length > 8 ? [...names.slice(0, 7), "…"] : names).join(" -> ");
}

/** Formats a connection and its outcome, such as `tcp 10.1.0.9:40000 -> 10.1.0.10:80: refused`. */
export const outcomeText = ({ connection, outcome }: Pick<Observed, "connection" | "outcome">): string =>
  `${connectionId(connection)}: ${outcome}`;

function evidenceOf(failure: Failure, cause?: Fault): string[] {
  const { packet, journey } = failure;
  const { end, bytes } = packet.path;
  const { kind, message = "" } = journey.fate;
  // The cause's message says the same as a hairpin's description.
  const reason = end?.cause === "NAT_HAIRPIN" ? "" : `: ${end?.reason}`;
  const ending =
    end === null
      ? `${kind} at ${placeText(journey.fate)}${message && `: ${message}`}`
      : `dropped at ${end.place === null ? placeText(journey.fate) : interfaceLabel(end.place)}${reason}`;
  // The switch cannot tell a machine that is off from a cut link.
  const isPoweredOff = end?.cause === "CABLE_CUT" && cause?.object.kind === "node";
  return [
    outcomeText(failure),
    `${packet.isReply ? "reply" : "request"} (${packetText(bytes)}): ${pathText(journey)}`,
    ...(isPoweredOff ? [] : [ending]),
  ];
}

/** Adds the VXLAN device that has consumed the ARP request for a silent neighbour. */
function withArpProxy(found: Fault, arp: Failure | null): Fault {
  if (found.code !== "no-neighbour" || arp === null) return found;
  const drops = new PacketFates(arp.recorder).dropsOf(arp.packet.path.trace);
  const place = drops.find(({ cause }) => cause === "VXLAN_ARP_CONSUMED")?.place;
  if (!place) return found;
  const end = `The request ends at the VXLAN device ${place.name} of ${placeText(place)}, which has \`proxy\` and so answers only from its own neighbour entries`;
  return { ...found, message: `${found.message}. ${end}` };
}
