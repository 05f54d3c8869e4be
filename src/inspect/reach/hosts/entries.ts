/** The entries of probes from `outside`. A request starts as a frame on a NIC of the host. */

import { RTN_LOCAL } from "../../../engine/core/dst.ts";
import { type Hook, NF_INET_POST_ROUTING, NF_INET_PRE_ROUTING } from "../../../engine/core/hooks.ts";
import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { Skb } from "../../../engine/core/skb.ts";
import { type RouteSpec, routeAdd, routeDel } from "../../../engine/ctl/route.ts";
import { nicOf } from "../../../engine/drivers/nic.ts";
import { RT_TABLE_LOCAL, RT_TABLE_MAIN } from "../../../engine/inet/fib.ts";
import { ipv4Of } from "../../../engine/ipv4/ipv4-net.ts";
import { ipv6Of } from "../../../engine/ipv6/ipv6-net.ts";
import type { Sock } from "../../../engine/socket/sock.ts";
import { UdpSock } from "../../../engine/socket/udp-sock.ts";
import { eventsOf } from "../../../engine/trace/events.ts";
import { ETH_P_IPV6 } from "../../../engine/wire/ethernet.ts";
import { familyOfNumber, formatIpNumber, type IpNumber, ipOfNumber } from "../../../engine/wire/ip-number.ts";
import type { Inlet } from "../../../lab/import/entrances.ts";
import { OTHER_INTERFACE, type RuleHost } from "../../../lab/import/rule-file/types.ts";
import { matchingRoutes, routeTo } from "../../../lab/network/underlay.ts";
import { DESTINATION, has, PORT, SOURCE } from "../../../lab/rules/ranges.ts";
import type { Entry, Forward, Header, Repeated, Sender } from "../entry.ts";
import { type Flight, STRAY } from "../flight.ts";
import type { Cause } from "../listeners.ts";
import { receiveProbe, routeProbe } from "../probe-packet.ts";
import type { ReachOutcome } from "../types.ts";
import { fieldOf, headerOf } from "../watch/watcher.ts";
import { DIALLED_PORT, isOpen, reachesSocket } from "../wording.ts";
import { rivalCause, routeCause, SAME_INTERFACE, UNKNOWN_ROUTE } from "./rule-host.ts";
import { LOOPBACK, type Surface } from "./surface.ts";

const BACK_OUT: Cause = {
  name: UNKNOWN_ROUTE,
  kind: "guessed",
  what: "the forward leaves by the client's own interface, so its target may be wrong, or reply past the gateway",
  remedy: "check the NAT target, or add the server's dump",
};

export class DumpEntry implements Entry {
  readonly ns: NetNs;
  readonly dev: NetDevice;
  private readonly inlet: Inlet;
  private readonly sender: Sender;
  protected readonly surface: Surface;
  /** `--open` says that a server exists. Without it, no port counts as exposed because of a guess about one. */
  protected readonly expectsServers: boolean;

  constructor(sender: Sender, surface: Surface, dev: NetDevice, inlet: Inlet, expectsServers = false) {
    this.ns = dev.ns;
    this.dev = dev;
    this.inlet = inlet;
    this.sender = sender;
    this.surface = surface;
    this.expectsServers = expectsServers;
  }

  transmit(skb: Skb): void {
    receiveProbe(skb, this.dev, this.inlet);
  }

  hasReturned(reply: Flight, exit: NetDevice | null, expected: Header): boolean {
    if (this.sender.hasReceived(reply, expected)) return true;
    if (reply.sent.join() !== expected.join()) return false;
    return reply.hasLeft || exit === this.dev || (exit !== null && this.sender.faces(exit));
  }

  /** Ends the packets that leave the dumped hosts: at the invented machines, and in a tunnel that is the entrance. */
  endsAt(ns: NetNs, hook: Hook, skb: Skb, flight: Flight): boolean {
    const isDumped = this.surface.dumps.namespaces.has(ns.kernel.initNs);
    if (hook !== (isDumped ? NF_INET_POST_ROUTING : NF_INET_PRE_ROUTING)) return false;
    if (isDumped) {
      flight.sent = headerOf(skb);
      flight.hasLeft = skb.dst?.dev === this.inlet.port && nicOf(this.inlet.port) === null;
    } else
      flight.hasLeft =
        !this.sender.labAddresses.has(ipOfNumber(fieldOf(skb, DESTINATION))) ||
        (skb.protocol === ETH_P_IPV6 ? ipv6Of : ipv4Of)(ns).confAll.forwarding === 0;
    return flight.hasLeft;
  }

  listenerBeyond({ sent, hop, trace }: Flight, dialled: Header): Pick<ReachOutcome, "at" | "port"> | null {
    if (!this.expectsServers || sent[DESTINATION] === dialled[DESTINATION]) return null;
    const isTunnelled = eventsOf(trace!.records, "tunnel").length > 0;
    // A server on the client's own link would reply past the gateway.
    const isNeighbour = (field: number): boolean =>
      routeTo(this.ns, ipOfNumber(sent[field]))?.dst.gateway === 0;
    const isBypassed =
      hop!.dev === this.dev && sent[SOURCE] === dialled[SOURCE] && [SOURCE, DESTINATION].every(isNeighbour);
    return isTunnelled || isBypassed
      ? null
      : { at: formatIpNumber(sent[DESTINATION]), port: Number(sent[PORT]) };
  }

  hairpinDoubt({ sent, hop }: Flight, dialled: Header): Cause | null {
    return sent[SOURCE] === dialled[SOURCE] || hop!.address !== ipOfNumber(sent[DESTINATION])
      ? BACK_OUT
      : null;
  }

  obstacle({ ns, drops }: Flight): Cause | null {
    if (ns !== this.sender.ns || !drops.every(({ reason }) => STRAY.includes(reason))) return null;
    const what = `a frame from ${this.inlet.port.name} does not arrive at ${this.dev.name}`;
    return { name: "not delivered", kind: "skipped", what, remedy: "scan the real host" };
  }
}

/** Every port of a rule file's host listens, also behind DNAT. */
export class RuleFileEntry extends DumpEntry {
  readonly label: string = this.dev.name;
  private readonly rules: RuleHost = this.surface.rules!;

  /** Among several entrances, one is usually the network of the servers, so only the sole one doubts a hairpin. */
  override hairpinDoubt(): Cause | null {
    return this.surface.entrances().every(({ dev }) => dev === this.dev) ? SAME_INTERFACE : null;
  }

  override endsAt(ns: NetNs, hook: Hook, skb: Skb, flight: Flight): boolean {
    if (ns === this.ns && hook === NF_INET_PRE_ROUTING) {
      flight.routed = headerOf(skb);
      // The invented routes know only the default clients, and every reply belongs on the entrance.
      if (flight.isFromBeyond) routeProbe(skb, ns, this.dev, 0, flight.routed);
    }
    return super.endsAt(ns, hook, skb, flight);
  }

  /** The socket replies through the entrance. */
  listenerIn(ns: NetNs): Sock | null {
    if (ns !== this.ns) return null;
    const sock = new UdpSock(ns);
    sock.boundDev = this.dev;
    return sock;
  }

  override listenerBeyond({ routed }: Flight, dialled: Header): Pick<ReachOutcome, "at" | "port"> | null {
    if (routed === null || routed.join() === dialled.join()) return null;
    return { at: formatIpNumber(routed[DESTINATION]), port: this.portOf(routed, dialled) };
  }

  portOf(received: Header, dialled: Header): number {
    return received[PORT] === dialled[PORT] ? DIALLED_PORT : Number(received[PORT]);
  }

  guess({ routed }: Flight, dialled: Header): Cause | null {
    if (routed === null) return null;
    const isTranslated = routed.join() !== dialled.join();
    return routeCause(this.rules, dialled[DESTINATION], routed[DESTINATION], isTranslated);
  }

  private isInner(dev: NetDevice): boolean {
    return dev !== this.dev && !["lo", OTHER_INTERFACE, ...this.rules.uplinks].includes(dev.name);
  }

  /** A NAT target is behind one of the interfaces, or is the host itself. */
  tryPlaces(forward: Forward, guess: Cause): ReachOutcome[] {
    const { request, watcher, causes } = forward;
    const dialled = watcher.packets.point;
    const route = this.hostRoute(request.routed![DESTINATION], dialled);
    if (route === null || matchingRoutes(this.ns, route.dst, RT_TABLE_MAIN)[0]?.prefixLen === route.dstLen) {
      causes.set(guess.what, guess);
      return [];
    }
    let cause: Cause | null = null;
    for (const dev of this.ns.devices()) {
      const place = { ...route, dev, ...(dev.name === "lo" && { type: RTN_LOCAL }) };
      const { again, exit, outcomes } = this.tryPlace(forward, place);
      if (exit !== null && outcomes.every(isOpen) && this.expectsServers && this.isInner(exit)) {
        const target = this.listenerBeyond(again, dialled);
        return outcomes.map((one) => ({ ...one, ...target, forwarded: true, interface: exit.name }));
      }
      if (exit === null ? again.deliveries.length > 0 : outcomes.some(isOpen)) cause = guess;
      else if (exit !== null) cause ??= { ...guess, staysClosed: true };
    }
    if (cause !== null) causes.set(`${guess.what}${cause === guess ? "" : " one way"}`, cause);
    return [];
  }

  doubtRivals(forward: Forward, outcomes: readonly ReachOutcome[]): void {
    const { request, protocol, watcher, causes } = forward;
    const { routed } = request;
    const route = routed && this.hostRoute(routed[DESTINATION], watcher.packets.point);
    if (routed === null || route === null) return;
    const target = routed[DESTINATION];
    const named = this.rules.guests.get(target) ?? outcomes[0].interface;
    const isOpenHere = outcomes.every(isOpen);
    // For a lost request, `tryPlaces` has covered every interface.
    if (named === undefined && !isOpenHere) return;
    const isSuggested = this.rules.placesOf({
      entrance: this.dev.name,
      protocol,
      target,
      port: Number(routed[PORT]),
      isAdmitted: isOpenHere && named !== undefined,
    });
    for (const dev of this.ns.devices()) {
      if (dev.name === named || !this.isInner(dev) || !isSuggested(dev.name)) continue;
      // The local table precedes the invented route to a guest.
      const both = [outcomes, this.tryPlace(forward, { ...route, dev, table: RT_TABLE_LOCAL }).outcomes];
      // A condition such as an exceeded rate limit closes no port.
      if (watcher.attempt.reversed.length > 0 && outcomes.some(isOpen)) break;
      const [open, exposed] = [isOpen, reachesSocket].map(
        (test) => both.filter((one) => one.some(test)).length,
      );
      const cause = rivalCause(target, dev.name);
      if (open === 1 || exposed === 1)
        causes.set(cause.what, { ...cause, staysClosed: open === 0, mayBeLocal: exposed === 1 });
    }
  }

  /** A rule file has no routes, so a forward is repeated with a route to each place at which its server may be. */
  private tryPlace({ watcher, repeat }: Forward, route: RouteSpec): Repeated {
    for (const cleanup of watcher.attempt.cleanups.splice(0)) cleanup();
    routeAdd(this.ns, route);
    const repeated = repeat();
    routeDel(this.ns, route);
    return repeated;
  }

  private hostRoute(
    target: IpNumber,
    dialled: Header,
  ): Required<Pick<RouteSpec, "family" | "dst" | "dstLen">> | null {
    // The file shows neither the host's own addresses, nor whether `route_localnet` admits loopback.
    if (target === dialled[DESTINATION] || this.rules.addresses.includes(target) || has(LOOPBACK, target))
      return null;
    const family = familyOfNumber(target);
    return { family, dst: ipOfNumber(target), dstLen: family === 6 ? 128 : 32 };
  }
}
