/** Gives the guessed routers and links the losses that the captures show: blocked ports, narrow links and idle timeouts. */
import type { Hop, Journey } from "../../engine/trace/journey.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import {
  contains,
  type Machine,
  type Network,
  type Nic,
  type Segment,
} from "../../lab/file/around/network.ts";
import { lossNames } from "../../lab/import/guesses.ts";
import type { Replay } from "./request.ts";
import type { Flow, Traffic } from "./traffic.ts";

/** Nearly every path carries this size, so a smaller MTU is assumed only if the captures prove it. */
const SAFE_MTU = 1280;
const MIN_MTU = 576;

const REJECTIONS: Readonly<Record<string, string>> = {
  "network unreachable": "icmp-net-unreachable",
  "host unreachable": "icmp-host-unreachable",
  "port unreachable": "icmp-port-unreachable",
  "administratively prohibited": "icmp-admin-prohibited",
};

const outerOf = (hop: Hop): Pick<Hop, "before" | "after"> => hop.tunnel ?? hop;

/** Returns the hops after a machine, up to the next one among `files`. */
function hopsAfter({ hops }: Journey, file: string | null, files: readonly string[]): Hop[] {
  const later = hops.slice(hops.findLastIndex(({ machine }) => machine === file) + 1);
  const end = later.findIndex(({ machine }) => files.includes(machine));
  return end < 0 ? later : later.slice(0, end + 1);
}

export class Losses {
  private readonly network: Network;
  private readonly traffic: Traffic;
  /** The narrow link in front of each router that has one. */
  private readonly links = new Map<Machine, Segment>();
  private readonly bridges = new Map<Nic, Machine>();

  constructor(network: Network, traffic: Traffic) {
    this.network = network;
    this.traffic = traffic;
  }

  /** `replay` is the flow's run in the lab without any losses, which shows the routers on its path. `files` can locate the flow. */
  add(flow: Flow, { trail, isSame }: Replay, files: readonly string[]): void {
    if (trail === undefined) return;
    const { place, connection } = flow;
    const journey = isSame ? trail.lost : place.isReply ? trail.reply : trail.request;
    if (journey === null || !place.hasLeft || connection.loss?.kind === "checksum") return;
    const hops = hopsAfter(journey, place.file, files);
    const guessed = hops.filter(({ machine }) => this.isGuessedRouter(machine));
    if (isSame) {
      const last = guessed.at(-1);
      if (last !== undefined && files.length + this.traffic.routers.size > 1)
        this.network.named(last.machine)!.observed.add(lossNames(journey, outerOf(last).before)[0]);
      return;
    }
    const hop = guessed.find(({ machine }) => machine === flow.router) ?? guessed[0] ?? hops[0];
    if (hop === undefined) return;
    // The lab shows which capture would have had the packet, even if that has no similar traffic.
    const end = hops.at(-1)!.machine;
    const blindness = flow.blind.get(end);
    const isLost = flow.isLostOnPath || (files.includes(end) && blindness !== "time");
    const isSilent = connection.outcome === "unanswered" || connection.loss !== null;
    const isBlocked = isSilent ? isLost : this.isRejected(flow, isLost);
    if (connection.signs.mtu !== undefined || flow.reportedMtu !== null) this.narrow(flow, hop);
    else if (connection.signs.idle !== undefined) this.expire(flow, guessed);
    else if (isBlocked) {
      const filter = guessed.length > 0 ? this.network.named(hop.machine) : this.bridgeBefore(hop);
      if (filter === undefined) return;
      if (flow.isFragmented) this.dropFragments(filter, journey, hop);
      else this.block(flow, filter, journey, hop);
      if (isLost && !flow.isLostOnPath && blindness !== undefined)
        filter.facts.add(`the capture of ${end} is assumed to have no filter, because it has ARP and IP`);
    }
  }

  private isGuessedRouter(name: string): boolean {
    const machine = this.network.named(name);
    return machine?.isRouter === true && machine.dumped === undefined;
  }

  /** Reports whether a router refused a request. A RST alone could come from a server without a capture. */
  private isRejected({ connection: { outcome, signal, dst } }: Flow, isLost: boolean): boolean {
    if (outcome !== "refused" || signal === null) return false;
    const sender = signal.from === null ? null : parseIp4(signal.from);
    const isThird = sender !== null && !dst.startsWith(`${signal.from}:`) && dst !== signal.from;
    return isLost || (isThird && this.network.ownerOf(sender)?.dumped === undefined);
  }

  private block({ connection, place }: Flow, router: Machine, journey: Journey, hop: Hop): void {
    // The chain FORWARD comes after DNAT and before SNAT.
    const { before, after } = outerOf(hop);
    const headers = router.isBridge ? before : { ...before, dst: after.dst, dport: after.dport };
    const { src, sport, dst, dport } = headers;
    const target = this.network.segmentOf(parseIp4(dst)!);
    const isReturn = place.isReply && hop.tunnel === undefined;
    const [name, replyName] = lossNames({ ...journey, hops: [hop] }, headers);
    router.observed.add(isReturn ? (replyName ?? name) : name);
    // The trace of ARP in a tunnel lacks the outer ports.
    if (hop.tunnel !== undefined) router.observed.add("arp");
    const isUnrouted =
      isReturn &&
      target !== undefined &&
      router.isRouter &&
      router.nat === undefined &&
      this.network.nextHops(router).has(target) &&
      ![...this.traffic.reached].some((address) => contains(target.subnet, address));
    if (isUnrouted) {
      router.unrouted.add(target);
      router.facts.add(`no packet for ${dst} passes it`);
      return;
    }
    const protocol = name.split("/").at(-1)!;
    const port = !dport ? "" : isReturn ? ` --sport ${sport}` : ` --dport ${dport}`;
    const match = protocol === "tunnel" ? "" : ` -p ${protocol}${port}`;
    const { signal } = connection;
    const answer = signal?.icmp === null ? "tcp-reset" : REJECTIONS[signal?.icmp ?? ""];
    const isRefused = connection.outcome === "refused" && connection.loss === null && answer !== undefined;
    const action = isRefused ? `REJECT --reject-with ${answer}` : "DROP";
    router.commands.add(`iptables -I FORWARD -s ${src} -d ${dst}${match} -j ${action}`);
    const what = isReturn ? `replies of ${replyName ?? name}` : name;
    router.facts.add(`it ${isRefused ? "rejects" : "drops"} ${what} from ${src} to ${dst}`);
  }

  private dropFragments(router: Machine, journey: Journey, hop: Hop): void {
    // Connection tracking would reassemble them before the chain FORWARD.
    if (router.nat === undefined) router.commands.add("iptables -I FORWARD -f -j DROP");
    else router.nat.fragments = "drop";
    router.observed.add(lossNames({ ...journey, hops: [hop] }, outerOf(hop).before)[0]).add("mtu");
    router.facts.add("it drops fragments");
  }

  /** The shortest timeout that fits the captures is the safe one for a repair. */
  private expire({ connection: { signs, protocol } }: Flow, hops: readonly Hop[]): void {
    if (protocol !== "tcp" || hops.length === 0) return;
    const routers = hops.map(({ machine }) => this.network.named(machine)!);
    const router = routers.find(({ nat }) => nat !== undefined) ?? routers[0];
    if (router.observed.has("nat-expired")) return;
    const { idleNs, survivedNs } = signs.idle!;
    const isBounded = survivedNs !== null && survivedNs < idleNs;
    const timeoutSec = Math.max(1, Math.ceil((isBounded ? survivedNs : idleNs / 2) / 1e9));
    router.commands
      .add("iptables -I FORWARD -m conntrack --ctstate INVALID -j DROP")
      .add("sysctl -qw net.netfilter.nf_conntrack_tcp_loose=0")
      .add(`sysctl -qw net.netfilter.nf_conntrack_tcp_timeout_established=${timeoutSec}`);
    router.observed.add("nat-expired");
    router.facts.add(
      `it forgot a connection within ${Math.ceil(idleNs / 1e9)} s of silence (the lab assumes ${timeoutSec} s)`,
    );
  }

  /** The smallest MTU that fits the captures is the safe one for a repair. */
  private narrow({ connection: { signs }, reportedMtu }: Flow, hop: Hop): void {
    const machine = this.network.named(hop.machine)!;
    const { passedBytes = 0, lostBytes = 0 } = signs.mtu ?? {};
    const mtu =
      reportedMtu ??
      Math.max(passedBytes, lostBytes > SAFE_MTU ? SAFE_MTU : Math.min(MIN_MTU, lostBytes - 1));
    const fact =
      reportedMtu === null
        ? `a link passes ${passedBytes} bytes, and silently drops ${lostBytes} (the lab assumes an MTU of ${mtu})`
        : `a link has an MTU of ${mtu}`;
    const entrance = this.entranceOf(machine, hop);
    const isRouted = this.isGuessedRouter(machine.name);
    if (entrance === undefined || (!isRouted && reportedMtu !== null)) return;
    const link = !isRouted
      ? entrance.segment
      : (this.links.get(machine) ?? this.split(machine, machine.nat ? machine.nics[0] : entrance));
    const key = reportedMtu === null ? "silentMtu" : "mtu";
    link[key] = Math.min(mtu, link[key] ?? mtu);
    link.fact = fact;
  }

  private entranceOf({ nics }: Machine, { interfaces: [name] }: Hop): Nic | undefined {
    return nics.find(({ device }, i) => name === (device ?? `eth${i}`));
  }

  /** Puts a bridge in front of a dumped NIC on a path without a router. It stands for a security group or a switch's ACL. */
  private bridgeBefore(hop: Hop): Machine | undefined {
    const { network } = this;
    const machine = network.named(hop.machine)!;
    const nic = this.entranceOf(machine, hop);
    if (machine.dumped === undefined || nic === undefined) return undefined;
    return this.bridges.getOrInsertComputed(nic, () => {
      const link = network.addLink();
      const nics = [nic.segment, link].map((segment) => ({ segment, address: network.freeAddress(segment) }));
      nic.bridgedTo = link;
      return network.addMachine(`${machine.name}-filter`, nics, { isRouter: false, isBridge: true });
    });
  }

  /** Moves a router's NIC to another router, and returns the link between the two. */
  private split(router: Machine, nic: Nic): Segment {
    const { network } = this;
    const segment = network.addLink();
    const end = (): Nic => ({ segment, address: network.freeAddress(segment) });
    router.nics[router.nics.indexOf(nic)] = end();
    const other = network.addMachine(`${router.name}-link`, [nic, end()], { isRouter: true });
    for (const { observed } of [router, other]) observed.add("mtu");
    this.links.set(router, segment);
    return segment;
  }
}
