/** Sends one packet of a class and its reply through the engine, and finds out how they end. Only for the sandbox. */

import { DROP, type DropReason, dropReasonName } from "../../engine/core/drop-reason.ts";
import { RTN_LOCAL } from "../../engine/core/dst.ts";
import {
  type Hook,
  type HookFn,
  NF_ACCEPT,
  NF_DROP,
  NF_INET_POST_ROUTING,
  NF_INET_PRE_ROUTING,
} from "../../engine/core/hooks.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { PACKET_HOST, PACKET_LOOPBACK, type Skb } from "../../engine/core/skb.ts";
import type { PacketTrace } from "../../engine/core/trace.ts";
import { nicOf } from "../../engine/drivers/nic.ts";
import { opaqueOf } from "../../engine/drivers/opaque.ts";
import { inetInputDev, inetOf } from "../../engine/inet/inet-net.ts";
import { neighLookup } from "../../engine/inet/neighbour.ts";
import { ipv4Of } from "../../engine/ipv4/ipv4-net.ts";
import { ipv6Of } from "../../engine/ipv6/ipv6-net.ts";
import type { Sock } from "../../engine/socket/sock.ts";
import { UdpSock } from "../../engine/socket/udp-sock.ts";
import { tcpOf } from "../../engine/tcp/tcp-net.ts";
import { eventOf, eventsOf, kindOf } from "../../engine/trace/events.ts";
import { ETH_P_IPV6 } from "../../engine/wire/ethernet.ts";
import { icmpType } from "../../engine/wire/icmp.ts";
import { isNdiscType } from "../../engine/wire/icmpv6.ts";
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { isIp6 } from "../../engine/wire/ip-address.ts";
import { familyOfNumber, formatIpNumber, type IpNumber, ipOfNumber } from "../../engine/wire/ip-number.ts";
import { IPPROTO_ICMP, IPPROTO_ICMPV6, IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { Entrance, Inlet } from "../import/entrances.ts";
import { familiesOf, hooksOf } from "../import/families.ts";
import { OUTSIDE } from "../import/outside.ts";
import type { Lab } from "../lab.ts";
import { discoveryCause, discoveryRuleOf, forget, solicit } from "./discovery.ts";
import { Dumps } from "./hosts/dumps.ts";
import { routeCause, ruleHostOf } from "./hosts/rule-host.ts";
import type { Cause, Facts } from "./listeners.ts";
import type { PacketClass } from "./packet-class.ts";
import { buildProbe, isBareProbe, receiveProbe, type Step, sendProbe } from "./probe-packet.ts";
import { DESTINATION, familyOf, Partition, PORT, SOURCE, SOURCE_PORT } from "./ranges.ts";
import { namespacesOf, settle } from "./sandbox.ts";
import { acceptingRules, droppingRule, placeOf } from "./traced-rules.ts";
import type { ReachOutcome, ReachRule } from "./types.ts";
import { type Branches, branchesOf, type Variant, weigh } from "./variants.ts";
import { NamespaceWatch } from "./watch/namespace.ts";
import { ownAddresses, resolvedAddresses } from "./watch/routes.ts";
import { bindDumpedSockets, listenerFor, splitByListeners } from "./watch/sockets.ts";
import { fieldOf, MAX_ALTERNATIVES, type Watcher } from "./watch/watcher.ts";
import { DIALLED_PORT, reachesSocket } from "./wording.ts";

/** The drops of the spare copies of a flooded frame. */
const STRAY: readonly DropReason[] = [DROP.OTHERHOST, DROP.BRIDGE_NO_EGRESS, DROP.BRIDGE_NO_PORT];

const MISSING_NODE = "missing node";
const LAST_PRIORITY = 2 ** 31;

const headerOf = (skb: Skb): IpNumber[] =>
  [SOURCE, DESTINATION, SOURCE_PORT, PORT].map((field) => fieldOf(skb, field));

/** A copy of the packet that reached TCP or UDP. */
interface Delivery {
  readonly ns: NetNs;
  readonly trace: PacketTrace;
  readonly sock: Sock | null;
  /** Its source, destination, source port and port. */
  readonly header: readonly IpNumber[];
  readonly mark: number;
}

interface Drop {
  readonly ns: NetNs;
  readonly trace: PacketTrace;
  readonly reason: DropReason;
}

/** What happened to one packet and its copies. */
class Flight {
  readonly deliveries: Delivery[] = [];
  readonly drops: Drop[] = [];
  /** The last namespace whose hooks saw it, and its trace there. */
  ns: NetNs;
  trace: PacketTrace | null = null;
  /** The last route by which it was sent. */
  hop: { readonly dev: NetDevice; readonly address: number } | null = null;
  /** Whether it reached the sender with a destination that the sender only pretends to have. */
  isAtSender = false;
  /** From `outside`: the header with which a host sent it, and whether it then arrived at a machine without a dump. */
  sent: readonly IpNumber[] = [];
  hasLeft = false;
  /** The device on which it was delivered. */
  inDev: NetDevice | null = null;
  /** The packets of neighbour discovery that met something that is not modelled. */
  readonly opaqueDiscovery: Drop[] = [];
  /** The rule that dropped a packet of neighbour discovery. */
  discoveryRule: ReachRule | null = null;
  /** The header with which the host of a rule file routed it. */
  routed: readonly IpNumber[] | null = null;

  constructor(ns: NetNs) {
    this.ns = ns;
  }
}

export interface Probed {
  readonly outcomes: ReachOutcome[];
  readonly approximate: string[];
  /** The causes in `approximate` that do not change whether the request can reach a socket. */
  readonly harmless?: readonly string[];
  readonly branches?: Branches;
  readonly matches?: Facts["matches"];
  /** The opaque objects that the probe ended at. */
  readonly causes?: readonly Cause[];
  /** Several hosts have the destination, so the outcomes are not alternatives. */
  readonly isAmbiguous?: boolean;
  /** The rules that drop the neighbour discovery that the connection needs. */
  readonly discovery?: readonly ReachRule[];
  /** The INPUT rule that denies the port, if the request reached a container in spite of it. */
  readonly bypassed: ReachRule | null;
}

/** Returns the NICs through which a device sends. */
function nicsBelow(dev: NetDevice): NetDevice[] {
  if (nicOf(dev) !== null || opaqueOf(dev) !== null) return [dev];
  if (dev.ops.kind === "bridge")
    return dev.ns.devices().flatMap((port) => (port.master === dev ? nicsBelow(port) : []));
  return dev.link !== null && ["vlan", "macvlan"].includes(dev.ops.kind) ? nicsBelow(dev.link) : [];
}

export class Prober {
  private readonly lab: Lab;
  private readonly sender: NetNs;
  private readonly watcher: Watcher;
  private readonly dumps: Dumps;
  private readonly watches = new Map<NetNs, NamespaceWatch>();
  private readonly owned: ReadonlySet<number>;
  private readonly clusterNodes: ReadonlySet<string>;
  /** The namespaces of the background jobs that have had no time to open a socket. */
  private readonly starting: ReadonlySet<NetNs>;
  private readonly client: Sock;
  private flight: Flight;
  /** Where the current probe from `outside` arrives. */
  private arrival: { readonly dev: NetDevice; readonly inlet: Inlet } | null = null;
  private readonly causes = new Map<string, Cause>();
  private discovery: ReachRule[] = [];
  private readonly solicited = new Map<NetDevice, ReachRule | null>();

  constructor(lab: Lab, sender: NetNs, watcher: Watcher) {
    const namespaces = namespacesOf(lab);
    const neighbours = new Partition(namespaces.flatMap(resolvedAddresses));
    this.lab = lab;
    this.sender = sender;
    this.watcher = watcher;
    this.dumps = new Dumps(lab);
    const isOutside = lab.clients !== null && sender.kernel.name === OUTSIDE;
    this.owned = new Set(namespaces.filter((ns) => !isOutside || ns !== sender).flatMap(ownAddresses));
    this.clusterNodes = new Set(lab.orchestrators.nodes().map(({ name }) => name));
    this.starting = new Set(
      [...lab.machines.values()]
        // The dumps list the sockets of the stand-ins, which start with the lab.
        .flatMap(({ processes }) => (lab.clients !== null && lab.sim.now === 0 ? [] : processes))
        .filter(
          ({ startedNs, isDispatched, workNs }) => startedNs === lab.sim.now && (isDispatched || workNs > 0),
        )
        .map(({ ns }) => ns),
    );
    this.client = new UdpSock(sender);
    this.flight = new Flight(sender);
    for (const [ns, { sections }] of this.dumps.namespaces)
      bindDumpedSockets(ns, sections.get("sockets")?.text ?? "");
    for (const ns of namespaces) {
      for (const family of familiesOf(ns)) this.intercept(ns, family);
      this.watches.set(
        ns,
        new NamespaceWatch(watcher, ns, neighbours, (skb, hook) => this.seen(ns, skb, hook)),
      );
    }
    if (isOutside) for (const ns of namespaces) this.watchExits(ns);
    if (isOutside && ruleHostOf(lab) !== undefined)
      for (const ns of this.dumps.namespaces.keys()) this.watchRouting(ns);
    lab.pool.lossWatchers.push({ lost: (skb) => this.lost(skb) });
    // Frames that were on a link can complete an ARP exchange or a handshake.
    settle(lab);
    for (const ns of namespaces)
      for (const family of familiesOf(ns))
        for (const neighbour of inetOf(ns, family).neighbours.entries())
          if (neighbour.isIncomplete) forget(neighbour);
  }

  /** Probes a class, from the sender or at each of `entrances`. The class shrinks to the packets with these outcomes. */
  probe(protocol: number, packets: PacketClass, entrances?: readonly Entrance[]): Probed {
    if (entrances?.length === 0 || !familiesOf(this.sender).includes(familyOf(packets.box))) {
      const outcome = {
        verdict: "dropped",
        at: placeOf(this.sender),
        port: null,
        reason: dropReasonName(DROP.IP_NOROUTE),
        rules: [],
      } as const;
      return { outcomes: [outcome], approximate: [], bypassed: null };
    }
    if (entrances === undefined) return this.probeChoices(protocol, packets);
    const results = entrances.flatMap(({ dev, inlets }) =>
      inlets.map((inlet) => {
        this.arrival = { dev, inlet };
        const result = this.probeChoices(protocol, packets);
        if (entrances.length === 1 || ruleHostOf(this.lab) === undefined) return result;
        const outcomes = result.outcomes.map((one) =>
          reachesSocket(one) ? { ...one, entrance: dev.name } : one,
        );
        return { ...result, outcomes };
      }),
    );
    return results.length === 1 ? results[0] : combined(results);
  }

  /** Probes a class once for each combination of choices. */
  private probeChoices(protocol: number, packets: PacketClass): Probed {
    const { watcher } = this;
    this.causes.clear();
    this.discovery = [];
    const variants: Variant[] = [];
    let bypassed: ReachRule | null = null;
    let attempts = 0;
    watcher.begin(packets);
    for (let hasMore = true; hasMore; ) {
      const { attempt } = watcher;
      for (const [end, outcome] of this.exchange(protocol)) {
        variants.push({ outcome, reversed: attempt.reversed, decisions: attempt.decisions });
        for (const cause of this.dumps.approximations(attempt.entered, end, outcome, familyOf(packets.box)))
          watcher.approximations.add(cause);
        const host = attempt.bypassed?.ns.kernel;
        const isPublished = end.id !== 0 && (host === end.kernel || this.clusterNodes.has(host?.name ?? ""));
        if (outcome.port !== null && isPublished && attempt.reversed.length === 0)
          bypassed = attempt.bypassed!.rule;
      }
      hasMore = watcher.nextAttempt();
      if (hasMore && ++attempts === MAX_ALTERNATIVES) {
        watcher.approximations.add("alternatives");
        break;
      }
    }
    const { outcomes, causes, harmless } = weigh(variants);
    // One backend that gets the request settles that the port is exposed.
    if (outcomes.some(reachesSocket)) watcher.approximations.delete(MISSING_NODE);
    const byText = new Map(outcomes.map((outcome) => [JSON.stringify(outcome), outcome]));
    const keyOf = ([text, { verdict, at }]: [string, ReachOutcome]): string => `${verdict} ${at} ${text}`;
    const unexplored = [
      ...watcher.approximations,
      ...[...this.causes.values()].map(({ name }) => name),
      ...(byText.size > 1 ? watcher.hashes : []),
    ];
    return {
      outcomes: [...byText].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)).map(([, outcome]) => outcome),
      approximate: [...new Set([...unexplored, ...causes])].sort(),
      harmless: harmless.filter((cause) => !unexplored.includes(cause)).sort(),
      branches: branchesOf(
        variants,
        causes.filter((cause) => !unexplored.includes(cause)),
      ),
      bypassed,
      ...(this.discovery.length > 0 && { discovery: this.discovery }),
      matches: [
        ...new Set(variants.flatMap(({ reversed }) => reversed.flatMap(({ opaque }) => opaque ?? []))),
      ],
      ...(this.causes.size > 0 && { causes: [...this.causes.values()] }),
    };
  }

  /** Sends the request and its replies. Returns each outcome with the namespace in which the request ended. */
  private exchange(protocol: number): [NetNs, ReachOutcome][] {
    const request = this.send("request", this.client, protocol, this.watcher.packets.point, 0);
    const accepted = request.deliveries.filter(({ sock }) => sock !== null);
    if (accepted.length > 0)
      return accepted.flatMap((delivery) =>
        this.reply(protocol, delivery).map((outcome): [NetNs, ReachOutcome] => [delivery.ns, outcome]),
      );
    const [closed] = request.deliveries;
    const drop = this.dropOf(request);
    const { ns, trace } = closed ?? drop;
    const rules = acceptingRules(trace.records);
    const outcome = { at: placeOf(ns), port: null, reason: null, rules };
    const { approximations } = this.watcher;
    const unknown = this.unknownEnd(request);
    if (unknown !== null) return [[unknown, { verdict: "unknown", ...outcome, at: placeOf(unknown) }]];
    if (closed !== undefined) {
      if (this.starting.has(ns)) approximations.add("starting");
      return [[ns, { verdict: "closed", ...outcome }]];
    }
    const exit = this.exitOf(request, drop);
    const target = this.assumedTarget(request, exit !== null);
    if (target !== null) {
      this.doubtDiscovery(this.solicitationRule());
      return [[exit!.ns, { verdict: "open", ...outcome, ...target }]];
    }
    if (exit !== null) {
      const isTunnelled = eventsOf(trace.records, "tunnel").at(-1)?.isEncap === true;
      if (isTunnelled && this.dumps.namespaces.has(exit.ns)) approximations.add(MISSING_NODE);
      const isTranslated =
        this.arrival !== null &&
        !isTunnelled &&
        request.sent[DESTINATION] !== this.watcher.packets.point[DESTINATION];
      return [
        [
          exit.ns,
          {
            verdict: "leaves",
            ...outcome,
            at: placeOf(exit.ns),
            interface: exit.name,
            ...(isTranslated && { translated: true }),
          },
        ],
      ];
    }
    if (drop.reason === DROP.NEIGH_FAILED) this.doubtDiscovery(request.discoveryRule);
    const verdict = this.watcher.attempt.rejected.has(trace) ? "rejected" : "dropped";
    return [
      [ns, { verdict, ...outcome, reason: dropReasonName(drop.reason), rules: [...rules, ...blamed(drop)] }],
    ];
  }

  /** Returns the namespace in which a packet met something that is not modelled, or null. Records the cause. */
  private unknownEnd({ drops, ns }: Flight): NetNs | null {
    const drop = drops.find(({ trace }) => trace.opaque !== null && trace.opaque.leaves !== true);
    if (drop !== undefined) {
      const { name, what } = drop.trace.opaque!;
      this.causes.set(what, {
        name,
        kind: "not-modelled",
        what: `${what} is not modelled`,
        remedy: "scan these ports on the real host",
      });
      return drop.ns;
    }
    if (
      this.arrival === null ||
      ns !== this.sender ||
      this.watcher.attempt.isReply ||
      !drops.every(({ reason }) => STRAY.includes(reason))
    )
      return null;
    const { dev, inlet } = this.arrival;
    const what = `a frame from ${inlet.port.name} does not arrive at ${dev.name}`;
    this.causes.set(what, { name: "not delivered", kind: "skipped", what, remedy: "scan the real host" });
    return dev.ns;
  }

  private reply(protocol: number, { ns, trace, sock, header, mark }: Delivery): ReachOutcome[] {
    const { attempt, packets } = this.watcher;
    const rules = acceptingRules(trace.records);
    const mirrored = (fields: readonly IpNumber[]): IpNumber[] => fields.map((_, i) => fields[i ^ 1]);
    const inherits = protocol === IPPROTO_TCP && tcpOf(ns).fwmarkAccept !== 0;
    const isReversed = attempt.reversed.length > 0;
    const flight = this.send("reply", sock!, protocol, mirrored(header), sock!.mark || (inherits ? mark : 0));
    const expected = mirrored(packets.point).join();
    const exit = this.exitOf(flight, this.dropOf(flight));
    const isBack =
      flight.deliveries.some(
        (delivery) => delivery.ns === this.sender && delivery.header.join() === expected,
      ) ||
      flight.isAtSender ||
      (this.arrival === null
        ? exit !== null && this.isForeign() && this.facesSender(exit)
        : flight.sent.join() === expected &&
          (flight.hasLeft || (exit !== null && (this.facesSender(exit) || exit === this.arrival.dev))));
    const outcome = { at: placeOf(ns), port: this.portOf(header) };
    // A firewall may accept the SYN and drop the rest.
    const needsAck = isBack && protocol === IPPROTO_TCP;
    const last = needsAck ? this.send("ack", this.client, protocol, packets.point, 0) : flight;
    const isComplete = needsAck
      ? last.deliveries.some((ack) => ack.ns === ns && ack.header.join() === header.join())
      : isBack;
    const open: ReachOutcome = { verdict: "open", ...outcome, reason: null, rules };
    if (isComplete) {
      this.doubtDiscovery(this.solicitationRule());
      return [open];
    }
    if (this.unknownEnd(last) !== null) return [{ ...open, verdict: "unknown" }];
    const drop = last.deliveries.length > 0 ? null : this.dropOf(last);
    if (drop?.reason === DROP.NEIGH_FAILED && last.discoveryRule !== null) {
      // A host that accepts solicitations learns its neighbours from them.
      if (this.solicitationRule() === null) this.doubtDiscovery(last.discoveryRule);
      else this.discovery.push(last.discoveryRule);
    }
    const unanswered: ReachOutcome = {
      verdict: "unanswered",
      ...outcome,
      reason: drop === null ? "NO_SOCKET" : dropReasonName(drop.reason),
      rules: drop === null ? rules : [...rules, ...blamed(drop)],
    };
    // The reversed condition that admitted the SYN may admit the ACK too.
    return isBack && isReversed ? [open, unanswered] : [unanswered];
  }

  private doubtDiscovery(rule: ReachRule | null): void {
    if (rule === null) return;
    const cause = discoveryCause(rule);
    this.discovery.push(rule);
    this.causes.set(cause.what, cause);
  }

  /** Returns the rule that keeps a router from resolving the entrance, which a probe from `outside` does not have to do. */
  private solicitationRule(): ReachRule | null {
    if (this.arrival === null || familyOf(this.watcher.packets.box) === 4) return null;
    const { dev } = this.arrival;
    if (!this.solicited.has(dev)) {
      const peer = this.senderPort(dev);
      const rule = peer?.ns === this.sender ? solicit(peer, dev, (transmit) => this.aside(transmit)) : null;
      this.solicited.set(dev, rule);
    }
    return this.solicited.get(dev)!;
  }

  /** Runs a transmission that is not part of the probe. Returns the rule that dropped its neighbour discovery. */
  private aside(transmit: () => void): ReachRule | null {
    const { flight } = this;
    this.flight = new Flight(this.sender);
    transmit();
    settle(this.lab);
    const { discoveryRule } = this.flight;
    this.flight = flight;
    return discoveryRule;
  }

  private send(step: Step, sock: Sock, protocol: number, header: readonly IpNumber[], mark: number): Flight {
    const { attempt } = this.watcher;
    const flight = new Flight(sock.ns);
    const skb = this.lab.pool.alloc(0);
    const zone = step === "reply" ? this.flight.inDev : null;
    this.flight = flight;
    attempt.isReply = step === "reply";
    flight.trace = attempt.origin = skb.trace;
    const arrival = step === "reply" ? null : this.arrival;
    this.watches.get(arrival?.dev.ns ?? sock.ns)!.enter();
    skb.mark = mark;
    const transmit = (): void => {
      buildProbe(
        skb,
        protocol,
        header,
        step,
        familyOfNumber(header[SOURCE]) === 6
          ? ipv6Of(sock.ns).confDefault.hopLimit
          : ipv4Of(sock.ns).defaultTtl,
      );
      if (arrival === null) sendProbe(skb, sock, protocol, header, zone);
      else receiveProbe(skb, arrival.dev, arrival.inlet);
      settle(this.lab);
    };
    // Only one packet of an attempt reverses conditions, so that their choices do not multiply.
    if (attempt.reversed.length > 0) this.watcher.muted(transmit);
    else transmit();
    const wait = eventOf(flight.trace!.records.at(-1), "neighbour-wait");
    const waiting = wait === undefined ? null : neighLookup(wait.dev.ns, wait.dev, wait.address);
    if (waiting?.isIncomplete === true) {
      flight.drops.push(
        { ns: waiting.dev.ns, trace: flight.trace!, reason: DROP.NEIGH_FAILED },
        ...flight.opaqueDiscovery,
      );
      attempt.origin = null;
      forget(waiting);
    }
    return flight;
  }

  /** Returns the drop that ended a packet. One that still waits, such as for a handshake, counts as dropped. */
  private dropOf({ drops, ns, trace, hop }: Flight): Drop {
    const reason = hop?.dev.ops.kind === "wireguard" ? DROP.WIREGUARD_NO_SESSION : DROP.NOT_SPECIFIED;
    const longest = drops.toSorted((a, b) => b.trace.records.length - a.trace.records.length);
    return (
      longest.find((drop) => !STRAY.includes(drop.reason)) ?? longest[0] ?? { ns, trace: trace!, reason }
    );
  }

  /** Returns the interface by which a packet was sent to a next hop outside the lab, or null. */
  private exitOf({ hop, deliveries, hasLeft }: Flight, { reason, trace }: Drop): NetDevice | null {
    if (hop !== null && deliveries.length === 0 && (hasLeft || trace.opaque?.leaves === true)) return hop.dev;
    const isUnclaimed = [DROP.NEIGH_FAILED, DROP.NOT_SPECIFIED, ...STRAY].includes(reason);
    if (hop === null || deliveries.length > 0 || !isUnclaimed || this.owned.has(hop.address)) return null;
    // Unlike ARP, neighbour discovery passes the firewall, which may keep `outside` from answering.
    // A request still counts as leaving, because a real next hop may be resolved already.
    if (this.watcher.attempt.isReply && reason === DROP.NEIGH_FAILED && this.solicitsSender(hop)) return null;
    if (hop.dev === this.arrival?.dev) return hop.dev;
    return nicsBelow(hop.dev).length > 0 ? hop.dev : null;
  }

  /** Reports whether the probe's source is not an address of the sender, which then stands in for its router. */
  private isForeign(): boolean {
    return !ownAddresses(this.sender).includes(ipOfNumber(this.watcher.packets.point[SOURCE]));
  }

  private solicitsSender({ dev, address }: NonNullable<Flight["hop"]>): boolean {
    return isIp6(address) && this.facesSender(dev) && ownAddresses(this.sender).includes(address);
  }

  private facesSender(dev: NetDevice): boolean {
    return this.senderPort(dev) !== undefined;
  }

  /** Returns the NIC of the sender's machine that shares a segment with a device. */
  private senderPort(dev: NetDevice): NetDevice | undefined {
    const nics = nicsBelow(dev);
    return [...this.lab.segments.values()]
      .flatMap(({ ports }) => (ports.some((port) => nics.includes(port.dev)) ? ports : []))
      .find((port) => port.dev.ns.kernel === this.sender.kernel)?.dev;
  }

  private seen(ns: NetNs, skb: Skb, hook: Hook): void {
    const { flight, watcher } = this;
    flight.ns = ns;
    flight.trace = skb.trace;
    if (hook === NF_INET_POST_ROUTING && skb.dst !== null && skb.dst.type !== RTN_LOCAL)
      flight.hop = { dev: skb.dst.dev, address: skb.nextHop };
    if (hook === NF_INET_PRE_ROUTING && ns === this.sender && watcher.attempt.isReply && this.isForeign())
      flight.isAtSender ||= watcher.packets.point.every((value, field) => fieldOf(skb, field ^ 1) === value);
  }

  /** Ends the packets that leave the dumped hosts: at the invented machines, and in a tunnel that is the entrance. */
  private watchExits(ns: NetNs): void {
    const isDumped = this.dumps.namespaces.has(ns.kernel.initNs);
    const hook = isDumped ? NF_INET_POST_ROUTING : NF_INET_PRE_ROUTING;
    const fn: HookFn = (_, skb) => {
      const { flight, arrival } = this;
      // Without an entrance, `outside` sends and receives like any other machine.
      if (arrival === null || !this.watcher.follows(skb)) return NF_ACCEPT;
      if (isDumped) {
        flight.sent = headerOf(skb);
        flight.hasLeft = skb.dst?.dev === arrival.inlet.port && nicOf(arrival.inlet.port) === null;
      } else
        flight.hasLeft =
          !this.owned.has(ipOfNumber(fieldOf(skb, DESTINATION))) ||
          (skb.protocol === ETH_P_IPV6 ? ipv6Of : ipv4Of)(ns).confAll.forwarding === 0;
      return flight.hasLeft ? NF_DROP : NF_ACCEPT;
    };
    for (const family of familiesOf(ns))
      hooksOf(ns, family).register({ name: "reach", hook, priority: LAST_PRIORITY, fn });
  }

  private watchRouting(ns: NetNs): void {
    const fn: HookFn = (_, skb) => {
      if (this.watcher.follows(skb)) this.flight.routed = headerOf(skb);
      return NF_ACCEPT;
    };
    for (const family of familiesOf(ns))
      hooksOf(ns, family).register({ name: "reach", hook: NF_INET_PRE_ROUTING, priority: LAST_PRIORITY, fn });
  }

  /** Returns the socket that listens on every port of a rule file's host. It replies through the entrance. */
  private assumedListener(ns: NetNs): Sock | null {
    if (ruleHostOf(this.lab) === undefined || ns !== this.arrival?.dev.ns) return null;
    const sock = new UdpSock(ns);
    sock.boundDev = this.arrival.dev;
    return sock;
  }

  /** Returns the socket behind the DNAT rule of a rule file, or null. Records the cause if the route was a guess. */
  private assumedTarget({ routed }: Flight, hasLeft: boolean): Pick<ReachOutcome, "at" | "port"> | null {
    if (routed === null) return null;
    const { point } = this.watcher.packets;
    const isTranslated = routed.join() !== point.join();
    if (isTranslated && hasLeft)
      return { at: formatIpNumber(routed[DESTINATION]), port: this.portOf(routed) };
    const cause = routeCause(ruleHostOf(this.lab)!, point[DESTINATION], routed[DESTINATION], isTranslated);
    if (cause !== null) this.causes.set(cause.what, cause);
    return null;
  }

  private portOf(header: readonly IpNumber[]): number {
    const isDialled = ruleHostOf(this.lab) !== undefined && header[PORT] === this.watcher.packets.point[PORT];
    return isDialled ? DIALLED_PORT : Number(header[PORT]);
  }

  private lost(skb: Skb): void {
    const trace = skb.trace!;
    const ns = skb.dev?.ns ?? this.flight.ns;
    if (!this.watcher.follows(skb)) {
      if (skb.protocol === ETH_P_IPV6 && skb.trace?.opaque)
        this.flight.opaqueDiscovery.push({ ns, trace, reason: DROP.NOT_MODELLED });
      else this.flight.discoveryRule ??= discoveryRuleOf(skb);
      return;
    }
    const { records } = trace;
    const cause = kindOf(records.at(-2)) === "cause" ? eventOf(records.at(-2), "cause") : undefined;
    const { reason } = cause ?? eventOf(records.at(-1), "drop")!;
    this.flight.drops.push({ ns, trace, reason });
  }

  /** Takes every packet just before its socket, except those of tunnels and neighbour discovery, so that no program sees it. */
  private intercept(ns: NetNs, family: IpFamily): void {
    const { protocols } = inetOf(ns, family);
    const icmp = family === 6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP;
    const handlers = [...protocols];
    const rcv = (skb: Skb, protocol: number): void => {
      const { data } = skb;
      skb.data = skb.netOff;
      const sock = protocol === icmp ? null : (this.assumedListener(ns) ?? listenerFor(ns, skb));
      if (this.watcher.follows(skb) && isBareProbe(skb)) this.deliver(ns, skb, sock, protocol);
      else if (
        protocol === IPPROTO_ICMPV6
          ? isNdiscType(icmpType(skb.view, data))
          : sock instanceof UdpSock && sock.encapRcv !== null
      ) {
        skb.data = data;
        handlers[protocol]!.rcv(skb);
      } else skb.drop(DROP.NO_SOCKET);
    };
    for (const protocol of [IPPROTO_TCP, IPPROTO_UDP, icmp])
      protocols[protocol] = { rcv: (skb) => rcv(skb, protocol), err() {} };
  }

  private deliver(ns: NetNs, skb: Skb, sock: Sock | null, protocol: number): void {
    const isUnicast =
      skb.dst?.type === RTN_LOCAL && (skb.pktType === PACKET_HOST || skb.pktType === PACKET_LOOPBACK);
    if (protocol === IPPROTO_TCP && !isUnicast) {
      skb.drop(DROP.OTHERHOST);
      return;
    }
    if (!this.watcher.attempt.isReply) splitByListeners(this.watcher, ns, skb);
    const header = headerOf(skb);
    this.flight.inDev = inetInputDev(skb);
    this.flight.deliveries.push({ ns, trace: skb.trace!, sock, header, mark: skb.mark });
    skb.consume();
  }
}

/** Joins the results of one class at several entrances. */
function combined(results: readonly Probed[]): Probed {
  const distinct = <T>(of: (result: Probed) => readonly T[] | undefined): T[] => [
    ...new Map(
      results.flatMap((result) => of(result) ?? []).map((item) => [JSON.stringify(item), item]),
    ).values(),
  ];
  const approximate = distinct((result) => result.approximate).sort();
  const inAll = (of: (result: Probed) => readonly string[] | undefined): string[] =>
    approximate.filter((cause) =>
      results.every((result) => !result.approximate.includes(cause) || of(result)?.includes(cause)),
    );
  return {
    outcomes: distinct(({ outcomes }) => outcomes),
    approximate,
    harmless: inAll(({ harmless }) => harmless),
    branches: {
      key: results.map(({ branches }) => branches?.key).join(),
      causes: inAll(({ branches }) => branches?.causes),
    },
    causes: distinct(({ causes }) => causes),
    discovery: distinct(({ discovery }) => discovery),
    bypassed: results.find(({ bypassed }) => bypassed !== null)?.bypassed ?? null,
    matches: distinct(({ matches }) => matches),
    isAmbiguous: true,
  };
}

function blamed({ trace, reason }: Drop): ReachRule[] {
  const rule = reason === DROP.NETFILTER_DROP ? droppingRule(trace.records) : null;
  return rule === null ? [] : [rule];
}
