/**
 * Decides whether dumps show a fault. They do if its packets ended inside the dumped machines, because of state that the
 * dumps hold. Whatever rests on a name, a program, a missing section, or a machine or link that the import invented, is
 * a doubt with the command that decides it.
 */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { vethPeer } from "../../engine/drivers/veth.ts";
import type { Headers, Hop, Journey } from "../../engine/trace/journey.ts";
import { formatIp4, isPrivateIp4, parseIp4 } from "../../engine/wire/address.ts";
import { ipFamily, parseIp } from "../../engine/wire/ip-address.ts";
import { mayBeProxy } from "../../host/proxy-programs.ts";
import { firstResult } from "../../util/first-result.ts";
import { placeText } from "../../util/place-text.ts";
import { type Doubt, guessed, skipped } from "../verdict.ts";
import { DumpedNetwork, type ImportedLab, isOnLink } from "./dumped-network.ts";
import { gapsOf, gapText, ipv6Gaps, reasonOfGap } from "./gaps.ts";
import { isObserved } from "./guesses.ts";
import { isUnresolved } from "./import-routes.ts";
import { kindOf, linksOf } from "./link-json.ts";
import { macsOf, neighboursOf } from "./shared-links.ts";
import { dumpedListeners, dumpedSockets } from "./sockets.ts";
import { strayOf } from "./stray-frame.ts";
import type { Surroundings } from "./surroundings.ts";

/** The packets of one connection. */
interface Exchange {
  readonly request: Journey;
  readonly reply: Journey | null;
  /** The packet that explains its failure. */
  readonly lost: Journey | null;
}

/** A fault, as the diagnosis states it. */
interface Claim {
  readonly code: string;
  readonly machine: string;
  readonly trails?: readonly Exchange[];
  readonly isFromCluster?: true;
}

type Place = Pick<Hop, "machine" | "netns">;

/** The causes that depend on what a server sends, such as certificates and keepalives. */
const OF_PROGRAMS = ["tls", "nat-expired"];
/** The causes that depend on how nodes address each other, which NAT changes. */
const OF_ADDRESSES = ["node-address", "overlay-state"];
/** Matches the rules for the user or cgroup of a socket. */
const OWNER_MATCH = /-m (?:owner|cgroup) |\bsk[ug]id\b|\bcgroupv2\b/;
const FIRST_EPHEMERAL_PORT = 32768;
const DNS_PORT = 53;

const endText = (address: string, port?: number): string =>
  port ? `${address.includes(":") ? `[${address}]` : address}:${port}` : address;
/** Names from a dump appear in commands that the user pastes. */
const shellWord = (text: string): string =>
  /^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

/** Returns the outermost headers with which a packet left one of its hops, or ended there. */
function leaving({ hops }: Journey, hop: Hop): Headers {
  const last = hops
    .slice(0, hops.indexOf(hop) + 1)
    .flatMap(({ decisions }) => decisions)
    .findLast((decision) => decision.kind === "tunnel");
  if (last?.action !== "encap") return hop.after;
  // No interface has seen the outer headers of a packet that waits for ARP.
  return hop.tunnel?.after ?? { src: "", saddr: 0, dst: last.remote, daddr: last.hopAddr!, ttl: 0 };
}

const isIp = ({ request }: Exchange): boolean => !["arp", "ndp"].includes(request.packet.protocol);

const journeysOf = ({ request, reply, lost }: Exchange): Journey[] =>
  [request, reply, lost].filter((journey) => journey !== null);

export class DumpEvidence {
  private readonly lab: ImportedLab;
  private readonly dumped: DumpedNetwork;
  private readonly surroundings: Surroundings | undefined;

  constructor(lab: ImportedLab, surroundings: Surroundings | undefined) {
    this.lab = lab;
    this.dumped = new DumpedNetwork(lab);
    this.surroundings = surroundings;
  }

  /** Returns why the dumps cannot show that a command of `client` fails for this cause, or null if they show it. */
  ofCommand(claim: Claim, client: Place, text: string): Doubt | null {
    const { code } = claim;
    const trails = claim.trails?.filter(isIp) ?? [];
    const isImported = this.dumped.importOf(client.machine) || this.dumped.isInvented(client.machine);
    const { dst = "", dport } = trails[0]?.request.hops[0].before ?? {};
    const isLookup = code === "dns" || (dport === DNS_PORT && !text.includes(dst));
    if (isImported && isLookup)
      return guessed(
        "the command stops at a DNS lookup, and dumps hold no names, name servers or resolver settings",
        `run \`getent hosts NAME\` ${this.whereIs(client)}, and repeat the request with that address`,
      );
    if (isImported && code === "unknown" && trails.length === 0)
      return guessed(
        "the command sends no packet, and dumps hold no files or programs",
        `run it ${this.whereIs(client)}`,
      );
    return (
      this.ofPath(claim) ??
      this.missingSection([client, ...trails.flatMap(journeysOf).flatMap(({ hops }) => hops)]) ??
      firstResult(trails.flatMap(journeysOf), (journey) => this.missingIpv6Section(journey)) ??
      firstResult(trails.slice(-1), (exchange) => this.program(claim, exchange)) ??
      firstResult(trails, (exchange) => this.localSender(exchange, text)) ??
      firstResult(trails, (exchange) => this.inventedSender(claim, exchange))
    );
  }

  /** Returns a doubt if a fault lies outside the dumps. */
  ofPath(claim: Claim): Doubt | null {
    const { machine, trails = [] } = claim;
    return (
      firstResult(trails, (one) => this.guessedLoss(claim, one.lost ?? one.request)) ??
      firstResult(trails.filter(isIp), ({ request }) => this.unknownTarget(request)) ??
      firstResult(trails.toReversed(), (one) =>
        one.lost || isIp(one) ? this.lostOutside(claim, one.lost ?? one.request) : null,
      ) ??
      firstResult(trails.flatMap(journeysOf), (journey) => this.sharedAddress(journey)) ??
      (this.dumped.isInvented(machine)
        ? (firstResult(trails.flatMap(journeysOf), (journey) => this.crossing(journey)) ??
          guessed(
            `the request fails in \`${machine}\`, which stands in for the machines without a dump`,
            "run `ip route get ADDRESS` on the real client, or add its dump",
          ))
        : null)
    );
  }

  /** Returns a doubt if connections that work needed a stand-in for a router or a server, or passed a gap. */
  ofSuccess(exchanges: readonly Exchange[]): Doubt[] {
    const doubt = firstResult(
      exchanges,
      ({ request }) =>
        this.unknownTarget(request) ??
        this.crossing(request) ??
        this.sharedAddress(request) ??
        this.missingSection(request.hops) ??
        this.missingIpv6Section(request) ??
        this.proxy(request),
    );
    return doubt === null ? [] : [doubt];
  }

  /** Removes what happened to a connection for want of a real neighbour, and the decisions of the stand-ins. */
  withinDumps<T extends Exchange & { readonly symptom: object | null }>(trail: T): T {
    const cut = (journey: Journey): Journey => ({
      ...journey,
      hops: journey.hops.map((hop) =>
        this.dumped.isInvented(hop.machine) ? { ...hop, decisions: [] } : hop,
      ),
    });
    const { request, reply, lost } = trail;
    const isOutside = lost !== null && this.lostOutside({ code: "", machine: "" }, lost) !== null;
    return {
      ...trail,
      request: cut(request),
      reply: reply && cut(reply),
      ...(isOutside && { symptom: null }),
    };
  }

  /** Finds that a packet ended in a guessed machine, in a way that nobody has observed. */
  private guessedLoss({ code }: Claim, journey: Journey): Doubt | null {
    const { fate, hops } = journey;
    const guess = this.lab.spec.guesses?.find(({ machine }) => machine === fate.machine);
    if (guess === undefined || this.dumped.importOf(fate.machine)) return null;
    return isObserved(guess, code, journey, leaving(journey, hops.at(-1)!)) ? null : guess.doubt;
  }

  private whereIs(place: Place): string {
    if (this.dumped.isInvented(place.machine)) return "on the real client";
    return `${place.netns === "host" ? "on" : "in"} ${placeText(place)}`;
  }

  private commandAt(place: Place, command: string): string {
    const path = place.netns === "host" ? undefined : this.dumped.dumpAt(place)?.path;
    return `\`${path === undefined ? "" : `nsenter --net=${shellWord(path)} `}${command}\` on ${place.machine}`;
  }

  private deviceAt({ machine, netns }: Place, name = ""): NetDevice | undefined {
    return this.lab.kernels.get(machine)?.findNs(netns)?.device(name);
  }

  /** Describes a packet that leaves the dumps after `hop`. */
  private departure(journey: Journey, hop: Hop): Doubt {
    const { machine } = hop;
    const outer = leaving(journey, hop);
    const { src, dst, sport, dport } = outer;
    const isTunnel = outer !== hop.after;
    const next = journey.hops
      .slice(journey.hops.indexOf(hop))
      .find((one) => one.machine !== machine && this.dumped.importOf(one.machine));
    const receiver = this.dumped.ownersOf(outer.daddr).find((dev) => this.dumped.entranceOf(dev));
    const owner = receiver?.ns.kernel.name ?? (journey.fate.kind === "arrived" ? next?.machine : undefined);
    const lacking = owner
      ? `the network between ${machine} and ${owner}`
      : `the path to ${dst} or the machine there`;
    const what = `the ${isTunnel ? "tunnel's " : ""}packet for ${endText(dst, dport)} leaves ${machine}, and the dumps do not show ${lacking}`;
    const unmasked = this.dumped.isInternal(outer.saddr)
      ? src
      : this.dumped.isInternal(outer.daddr)
        ? dst
        : undefined;
    if (unmasked !== undefined)
      return guessed(
        `${what}. The container address ${unmasked} is not masqueraded, which works only if the network routes it to its host`,
        `run \`ip route get ${unmasked}\` on the gateway of ${machine}`,
      );
    const port = [dport, sport].find((one) => one && one < FIRST_EPHEMERAL_PORT) ?? dport;
    const filter = port ? `port ${port}` : "not port 22";
    const nat = isTunnel
      ? `. If it is a node behind 1:1 NAT, run \`explain\` with --public-address ${dst}=PRIVATE`
      : "";
    return guessed(
      what,
      `run ${this.commandAt(hop, `tcpdump -ni any host ${dst}`)} and \`tcpdump -ni any ${filter}\` on ${owner ?? "that machine"} during the request${owner ? "" : `, or add its dump${nat}`}`,
    );
  }

  /** Finds where a packet passed from a dumped machine to an invented one. */
  private crossing(journey: Journey): Doubt | null {
    const { hops } = journey;
    const invented = hops.map(({ machine }) => this.dumped.isInvented(machine));
    const last = hops.find((_, i) => !invented[i] && invented[i + 1]);
    return last === undefined ? null : this.departure(journey, last);
  }

  /** The invented client sends everything to a dumped host, but a real one would not. */
  private unknownTarget({ hops }: Journey): Doubt | null {
    const [{ machine, after }] = hops;
    const isForeign = ({ after }: Hop): boolean => !this.dumped.has(after.daddr);
    // A guessed gateway forwards every port, but the real one may forward only those of the cluster.
    const isGuessed = this.lab.spec.machines.some(({ standIn }) =>
      standIn?.translations.some(({ address }) => address === after.daddr),
    );
    if (!this.dumped.isInvented(machine) || !(isGuessed || hops.every(isForeign))) return null;
    if (this.surroundings?.entrance !== undefined && hops.length > 1) return null;
    return guessed(
      `no dump has the address ${after.dst}, so the dumps do not show where the request arrives`,
      `run \`traceroute -n ${after.dst}\` on the real client. If 1:1 NAT leads to a dumped host, run \`explain\` with --public-address ${after.dst}=PRIVATE; if that host is a router, add --entrance`,
    );
  }

  private lostOutside({ code, machine: blamed, isFromCluster }: Claim, journey: Journey): Doubt | null {
    const { hops, fate } = journey;
    // A forward of a node's advertised address to another host is wrong, even if that host has no dump.
    if (
      this.hasFailedNeighbour(journey) ||
      this.hasWrongStaticEntry(journey) ||
      (isFromCluster && code === "nat-no-mapping")
    )
      return null;
    const isOnWire = fate.reason === "OTHERHOST" || (fate.kind === "pending" && fate.nextHop === undefined);
    const dev = this.deviceAt(fate, fate.interface ?? hops.at(-1)!.interfaces.at(-1));
    const neighbours = fate.hopAddr === undefined ? null : this.dumped.ownersOf(fate.hopAddr);
    const hasLeft =
      dev !== undefined &&
      !(isOnWire && hops.at(-1)!.decisions.some((one) => one.kind === "tunnel" && one.action === "decap")) &&
      this.dumped.entranceOf(dev) !== undefined &&
      (isOnWire || neighbours?.every((other) => !this.dumped.areLinked(dev, other)));
    const outer = leaving(journey, hops.at(-1)!);
    const hasUnknownPeer =
      OF_ADDRESSES.includes(code) && outer !== hops.at(-1)!.after && !this.dumped.has(outer.daddr);
    if (!hasLeft && !hasUnknownPeer && !this.dumped.isInvented(fate.machine))
      return (
        this.strayed(journey) ?? (dev && neighbours?.length === 0 ? this.absentGuest(journey, dev) : null)
      );
    const isReceived =
      isOnWire && hops.length > 1 && fate.kind === "dropped" && strayOf(journey)?.sender !== hops.at(-1);
    const last = (isReceived ? hops.slice(0, -1) : hops).findLast(
      ({ machine }) => !this.dumped.isInvented(machine),
    );
    if (last === undefined) return null;
    // No provider carries a packet from a public address to the private one that a node advertises.
    const [source, target] = [leaving(journey, last).src, leaving(journey, last).dst].map(parseIp4);
    const isUnroutable = source !== null && target !== null && !isPrivateIp4(source) && isPrivateIp4(target);
    if (code === "node-address" && isUnroutable && this.dumped.has(target)) return null;
    // The dump has the rest of an orchestrator's rules for masquerading, and a trial has shown that this one is needed.
    if (isFromCluster && code === "firewall" && this.dumped.isInternal(leaving(journey, last).saddr))
      return null;
    // The bridge that has the destination is down, so the packet took the default route.
    const isMisrouted =
      isFromCluster ||
      (code === "link-down" && blamed === last.machine && this.dumped.isInternal(last.after.daddr));
    return isMisrouted && this.shouldStayInside(journey, last) ? null : this.departure(journey, last);
  }

  /** Reports whether the dump of a packet's sender shows that its next hop does not answer. */
  private hasFailedNeighbour({ fate }: Journey): boolean {
    const netns = this.dumped.dumpAt(fate);
    return (
      netns !== undefined &&
      fate.nextHop !== undefined &&
      isUnresolved(netns, fate.interface ?? "", fate.nextHop)
    );
  }

  /** Reports whether a dump has a static entry for a next hop, and the dump of that neighbour has another MAC address. */
  private hasWrongStaticEntry(journey: Journey): boolean {
    const { sender, nextHop } = strayOf(journey) ?? {};
    const netns = sender && this.dumped.dumpAt(sender);
    if (sender === undefined || netns === undefined || nextHop === undefined) return false;
    const entry = neighboursOf(netns).find(({ address, isStatic }) => isStatic && address === nextHop);
    const dev = this.deviceAt(sender, sender.interfaces.at(-1));
    if (entry === undefined || dev === undefined) return false;
    return this.dumped.ownersOf(nextHop).some((owner) => {
      const dump = this.dumped.dumpAt({ machine: owner.ns.kernel.name, netns: owner.ns.name });
      return dump !== undefined && this.dumped.areLinked(dev, owner) && !macsOf(dump).includes(entry.mac);
    });
  }

  /** Finds that a bridge got no ARP reply, but has a port whose container or virtual machine is not in the dump. */
  private absentGuest({ fate }: Journey, dev: NetDevice): Doubt | null {
    const bridge = vethPeer(dev)?.master ?? dev;
    const place = { machine: fate.machine, netns: bridge.ns.name };
    const netns = this.dumped.dumpAt(place);
    const port = (netns === undefined ? [] : linksOf(netns)).find(
      (link) => link.master === bridge.name && (kindOf(link) === null || !bridge.ns.device(link.ifname)),
    );
    if (port === undefined) return null;
    return guessed(
      `the packet for ${fate.nextHop} reaches ${bridge.name} of ${placeText(place)}, and the dump does not show what is behind its port ${port.ifname}`,
      `run ${this.commandAt(fate, `arping -c 2 -I ${shellWord(dev.name)} ${fate.nextHop}`)}`,
    );
  }

  /** Finds a packet for an unknown address that an invented router handed to a dumped machine. */
  private strayed(journey: Journey): Doubt | null {
    const router = journey.hops.slice(1).findLast(({ machine }) => this.dumped.isInvented(machine));
    const owners = router && this.dumped.ownersOf(leaving(journey, router).daddr);
    return owners?.every((dev) => !this.dumped.entranceOf(dev)) ? this.crossing(journey) : null;
  }

  /** Reports whether a packet is for a dumped address, and no NAT can explain where its tunnel leads instead. */
  private shouldStayInside(journey: Journey, hop: Hop): boolean {
    const [inner, outer] = [hop.after.daddr, leaving(journey, hop).daddr];
    const isBesideOwner = ({ dev }: { readonly dev: NetDevice }): boolean =>
      isOnLink(dev, outer) && this.dumped.ownersOf(inner).some(({ ns }) => ns.kernel === dev.ns.kernel);
    // The temporary pods of `check` are gone by now, but their subnets remain.
    if (inner === outer) return this.dumped.has(inner) || this.dumped.isInternal(inner);
    return this.dumped.has(inner) && this.dumped.entrances.some(isBesideOwner);
  }

  /** The import puts equal subnets on one link, although they may be at different sites. */
  private sharedAddress({ hops }: Journey): Doubt | null {
    if (this.surroundings === undefined) return null;
    const used = hops.flatMap((hop) => hop.interfaces.flatMap((name) => this.deviceAt(hop, name) ?? []));
    const onLinks = this.dumped.entrances.filter(({ dev }) =>
      used.some((one) => this.dumped.areLinked(one, dev)),
    );
    return firstResult(
      onLinks.flatMap(({ dev }) => addressesOf(dev).map(({ local }) => ({ dev, local }))),
      ({ dev, local }) => {
        const [machine, netns] = [dev.ns.kernel.name, dev.ns.name];
        const twin = this.dumped
          .ownersOf(local)
          .find((one) => one.ns.kernel !== dev.ns.kernel && this.dumped.areLinked(one, dev));
        if (twin === undefined) return null;
        return guessed(
          `${machine} and ${twin.ns.kernel.name} both have ${formatIp4(local)}, and the dumps do not show whether they are on one link`,
          `run ${this.commandAt({ machine, netns }, `arping -D -c 2 -I ${shellWord(dev.name)} ${formatIp4(local)}`)}`,
        );
      },
    );
  }

  /** Returns a doubt if a dump lacks a section that could affect a packet in these places. */
  missingSection(places: readonly Place[]): Doubt | null {
    return firstResult([...new Set(places.map(({ machine }) => machine))], (machine) => {
      const imported = this.dumped.importOf(machine);
      if (imported === undefined) return null;
      const visited = places.flatMap(
        (place) => (place.machine === machine && this.dumped.dumpAt(place)) || [],
      );
      // A host without tc has hardly any filters. Outside a cluster, an unmarked absence is that of a dump written by hand.
      const gap = gapsOf(imported.dump).find(({ section, reason }) =>
        reason === ""
          ? imported.isNode
          : section !== "tc-filter" && visited.some((netns) => reasonOfGap(netns, section) !== undefined),
      );
      if (gap === undefined) return null;
      return skipped(
        `the dump of ${machine} lacks its ${gapText(gap)}`,
        gap.section === "xfrm"
          ? `run \`ip -s xfrm state\` on ${machine} before and after the request`
          : `install the missing tools on ${machine}, and run the script of \`meshwire collect\` there as root`,
      );
    });
  }

  private missingIpv6Section({ packet, hops, fate }: Journey): Doubt | null {
    return firstResult(packet.family === "ipv6" ? hops : [], (hop) => {
      const netns = this.dumped.dumpAt(hop);
      const [section] = netns === undefined ? [] : ipv6Gaps(netns, fate.reason);
      if (section === undefined) return null;
      return skipped(
        `the dump of ${placeText(hop)} lacks IPv6 state (${section})`,
        `run the script of \`meshwire collect\` on ${hop.machine} again`,
      );
    });
  }

  /** Finds that the stand-in for a proxy answered an HTTP request itself. */
  private proxy({ hops }: Journey): Doubt | null {
    const end = hops.at(-1)!;
    const socket = dumpedListeners(
      this.dumped.dumpAt(end)?.sections.get("sockets")?.text ?? "",
      ipFamily(end.after.daddr),
    ).find(({ port, program }) => port === end.after.dport && mayBeProxy(program));
    if (socket === undefined || !/\b(?:curl|wget)\s/.test(this.surroundings?.command ?? "")) return null;
    return guessed(
      `the request reaches ${socket.program} in ${placeText(end)}, and dumps do not show whether it passes requests on`,
      `run ${this.commandAt(end, "ss -ntp")} during the request, and \`explain\` with --from ${placeText(end)} for each backend`,
    );
  }

  /** Finds that the request arrived, so that the rest is up to a program. */
  private program({ code, isFromCluster }: Claim, { request, lost }: Exchange): Doubt | null {
    const end = request.hops.at(-1)!;
    const { dst, daddr, dport } = end.after;
    const netns = this.dumped.dumpAt(end);
    const { protocol } = request.packet;
    const arrival = `the request arrives at ${endText(dst, dport)} in ${placeText(end)}`;
    if (netns !== undefined && request.fate.reason === "NO_SOCKET") {
      const sockets = netns.sections.get("sockets");
      if (sockets === undefined)
        return guessed(`${arrival}, whose dump lists no sockets`, `run ${this.commandAt(end, "ss -nltup")}`);
      const listeners = dumpedListeners(sockets.text, ipFamily(daddr));
      const query = this.surroundings?.servicesQuery(this.dumped.importOf(end.machine)!.dump);
      const isUnbound = end.netns === "host" && !listeners.some(({ port }) => port === dport);
      if (
        query !== undefined &&
        code === "no-listener" &&
        isUnbound &&
        dport === request.hops[0].before.dport
      )
        return guessed(
          `${arrival}, which has no socket or forwarding rule for that port, and dumps do not show whether a service should publish it`,
          `run ${query}. If its tasks run, \`meshwire check\` tests the control traffic between the nodes`,
        );
      const isListed = listeners.some(
        (one) => one.protocol === protocol && one.port === dport && [0, daddr].includes(one.addr),
      );
      return isListed && code === "no-listener"
        ? guessed(
            `${arrival}, where the real node has a server, but a dump holds no programs`,
            "start one with the key `listen` of a lab file",
          )
        : null;
    }
    const isIntact =
      lost === null || (lost.fate.kind === "arrived" && ["unknown", "no-listener"].includes(code));
    // A real UDP server can choose the source of its reply.
    const sent = lost?.hops[0].before;
    const hasOtherSource = protocol === "udp" && sent?.sport === dport && sent?.src !== dst;
    const isCaptured = [
      ...(this.lab.spec.guesses ?? []),
      ...this.lab.spec.machines.map(({ imported }) => imported),
    ].some((one) => one?.observed?.includes(code));
    if ((isCaptured && !isIntact) || (isFromCluster && lost === null)) return null;
    if (request.fate.kind !== "arrived" || !(isIntact || hasOtherSource || OF_PROGRAMS.includes(code)))
      return null;
    if (netns === undefined) return this.crossing(request);
    return guessed(
      `${arrival}. The rest depends on the server, and a dump holds no programs`,
      `read the server's log, and run ${this.commandAt(end, `tcpdump -ni any ${dport ? `port ${dport}` : `host ${dst}`}`)} during the request`,
    );
  }

  /** Finds that a packet was dropped in its own namespace, where a real program's user or address family would matter. */
  private localSender({ lost }: Exchange, text: string): Doubt | null {
    const sections = lost?.hops.length === 1 ? this.dumped.dumpAt(lost.fate)?.sections : undefined;
    if (lost === null || sections === undefined) return null;
    const [hop] = lost.hops;
    const hasIp6Server = dumpedSockets(sections.get("sockets")?.text ?? "").some(
      ({ address, port }) => /^::1?$/.test(address) && port === hop.before.dport,
    );
    if (hasIp6Server && /\blocalhost\b/.test(text))
      return guessed(
        `${placeText(hop)} has an IPv6 socket on port ${hop.before.dport}, and localhost may resolve to ::1`,
        `run \`getent ahosts localhost\` ${this.whereIs(hop)}`,
      );
    const isFiltered = lost.fate.reason === "NETFILTER_DROP";
    if (!isFiltered || ![...sections.values()].some((section) => OWNER_MATCH.test(section.text))) return null;
    return guessed(
      `the firewall of ${placeText(hop)} drops the packet, but it has rules for users or cgroups, and dumps do not show those of a program`,
      `run \`ps -eo user,group,cgroup,comm\` on ${hop.machine}, and compare the sender with those rules`,
    );
  }

  /** Finds that the fault depends on how an invented client or router sent the request. */
  private inventedSender({ code }: Claim, { request }: Exchange): Doubt | null {
    const { hops, packet } = request;
    const i = hops.findLastIndex(({ machine }) => this.dumped.isInvented(machine));
    const { surroundings } = this;
    if (i < 0 || surroundings === undefined) return null;
    const { src, dst, daddr, dport } = leaving(request, hops[i]);
    const isForTunnel = this.dumped
      .ownersOf(daddr)
      .some(
        (dev) =>
          dev.ns.id === 0 &&
          !this.dumped.entranceOf(dev) &&
          !/^(?:bridge|dummy)$/.test(dev.ops.kind) &&
          dev.name !== "lo",
      );
    // The stand-ins choose their own MTU, their NAT, and the link on which they send.
    const isOfLink =
      (code === "mtu" && (i > 0 || surroundings.entrance === undefined)) ||
      (code === "node-address" && i > 0) ||
      ((code === "rp-filter" || isForTunnel) && surroundings.entrance === undefined);
    if (i > 0 && (isOfLink || i === hops.length - 1)) return isOfLink ? this.crossing(request) : null;
    if (hops.length === 1 || (i === 0 && surroundings.source !== undefined && !isOfLink)) return null;
    const protocol = packet.protocol === "tcp" && hops[i].tunnel === undefined ? "tcp" : "udp";
    const others = isOfLink || !dport ? null : surroundings.otherClients(protocol, src, dst, dport);
    const isForeign = (range: string): boolean =>
      !range.split("-").every((one) => this.dumped.isInternal(parseIp(one)!));
    const admitted = others?.filter(isForeign);
    if (admitted?.length === 0) return null;
    const { machine } = hops[i + 1];
    const contrast = admitted
      ? `, but not for ${admitted.slice(0, 3).join(", ")}${admitted.length > 3 ? " and others" : ""}`
      : "";
    return guessed(
      `the request to ${endText(dst, dport)} fails for the source ${src}${contrast}, and the dumps do not show from where it really arrives at ${machine}`,
      `run \`tcpdump -ni any ${dport ? `port ${dport}` : `dst ${dst}`}\` on ${machine} during the request${i === 0 ? ", and pass its address and interface to `explain` as --source and --entrance" : ""}`,
    );
  }
}
