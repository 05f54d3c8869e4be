/** The exchanges that a cluster owes. They follow from its intent, and never from the user's rules. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressesOf, addressReplace } from "../../engine/ctl/address.ts";
import { routeAdd } from "../../engine/ctl/route.ts";
import { opaqueOf } from "../../engine/drivers/opaque.ts";
import { nftOf } from "../../engine/netfilter/nft/nft-table.ts";
import { xtOf } from "../../engine/netfilter/x-tables.ts";
import { formatIp, ipFamily, isIp6 } from "../../engine/wire/ip-address.ts";
import { ipOfNumber } from "../../engine/wire/ip-number.ts";
import { DNS_PORT } from "../../inspect/causes/dns.ts";
import type { References } from "../../inspect/causes/lost-rules.ts";
import type { LinkFault } from "../../inspect/failure/mismatch.ts";
import { publicAddresses } from "../../inspect/reach/query.ts";
import { attachClient } from "../../inspect/snapshot/probe-client.ts";
import type { Lab } from "../../lab/lab.ts";
import { pathsTo } from "../../lab/network/paths.ts";
import {
  type Attachment,
  applianceOn,
  attachmentsIn,
  contains,
  isNatGateway,
  isPrivate,
  isRouter,
  matchingRoute,
  ownerOf,
  routeTo,
  segmentOf,
  underlayOf,
} from "../../lab/network/underlay.ts";
import { type Exchange, inKernel, listen } from "../../search/exchange/exchange.ts";
import { type Exit, INTERNET_ADDRESSES, Internet } from "../../search/exchange/internet.ts";
import type { Loss } from "../../search/exchange/loss.ts";
import { shortened } from "../../search/exchange/shortened.ts";
import type { Doubt } from "../../util/doubt.ts";
import { distinct } from "../../util/group-by.ts";
import type { Duty } from "../duties/duty-list.ts";
import type { CheckResult } from "../duties/finding.ts";
import { isLarge } from "../duties/focus.ts";
import { listenersFor } from "../invariants/servers.ts";
import { REMOTE6 } from "../invariants/tunnel-leaks.ts";

/** Why a failed call is no fault. */
export interface Exemption {
  readonly warning?: string;
  readonly doubt?: Doubt;
}

export interface Call extends Exchange {
  readonly duty: Duty;
  /** The machine that it calls, and what it stands for. */
  readonly to: string;
  readonly what: string;
  /**
   * Present if the operator may not want it to work.
   *   visit: a host outside calls a published port.
   *   egress: a container calls a host outside.
   *   loop: a container calls a published port of another node.
   */
  readonly option?: "visit" | "egress" | "loop";
  /** The settings that declare it may be unused, so its failure is only a warning. */
  readonly isOptional?: boolean;
  /** Its address belongs to the cluster, and not to one node. */
  readonly isFloating?: boolean;
  /** The calls with this key differ only in their node. */
  readonly group?: string;
  /** Present if its other end is a stand-in for the internet. */
  readonly exit?: Exit;
  /** The bridge of a container that calls the outside. */
  readonly bridge?: Attachment;
  /** A manifest asks for this path, or only the client's own state is in question. That decides what a network policy means. */
  readonly purpose?: "declared" | "sender";
}

/** A published port at one address of a node. */
export interface PublishedPort
  extends Pick<
    Call,
    "to" | "what" | "protocol" | "address" | "port" | "servers" | "others" | "maxConnections"
  > {
  /** The int32 address for clients outside, if `address` is in a tunnel and the node serves the port on a NIC too. */
  readonly outerAddress?: number | undefined;
}

/** A port at an address that all nodes serve, as one of them receives it. */
export interface FloatingPort extends PublishedPort {
  readonly entrance: Attachment;
  /** An unused int32 address, if the port admits only some clients. */
  readonly client: number | undefined;
}

/** What an orchestrator knows of its cluster's traffic. */
export interface ClusterTraffic {
  /** Returns the calls inside the cluster. It runs in a testbed, so it may add clients. What it leaves out goes to `doubts`. */
  calls(doubts: Doubt[]): Call[];
  readonly publishedPorts: readonly PublishedPort[];
  readonly floatingPorts?: readonly FloatingPort[];
  /** The bridges through which containers reach the outside. */
  readonly bridges: readonly Attachment[];
  /** The prefixes of containers, which are no clients of a published port. */
  readonly prefixes: readonly string[];
  /** Every node is in the lab, with all its state. */
  readonly isComplete: boolean;
  readonly referencesOf: References;
  exemption?(loss: Loss<Call>): Exemption | null;
  /** Adds its advice to the findings. */
  revise?(result: CheckResult): CheckResult;
}

/** The result of an orchestrator's invariants, with the traffic that remains to be tested with exchanges. */
export type Invariants = CheckResult & {
  readonly workload?: ClusterTraffic;
  /** The cluster has repaired something while the check waited, so the earlier probes are out of date. */
  readonly hasRecovered?: boolean;
};

/** What nearly every container needs from the outside. */
const INTERNET_PORTS = [
  { protocol: "tcp", port: 443 },
  { protocol: "tcp", port: 80 },
  { protocol: "udp", port: DNS_PORT },
] as const;
const MAX_OUTSIDERS = 100;
export const MAX_PORTS = 256;

/** Returns a doubt if a host's traffic to the outside leaves through a device that is not modelled. */
function uplinkDoubts(host: NetNs): Doubt[] {
  const uplink = routeTo(host, INTERNET_ADDRESSES[0])?.dst.dev;
  if (uplink === undefined || opaqueOf(uplink) === null) return [];
  return [
    {
      kind: "not-modelled",
      what: `the containers of ${host.kernel.name} reach the outside through ${uplink.name}, which is not modelled`,
      remedy: "call a host outside the cluster from one of them",
    },
  ];
}

/** Returns a call whose servers get a socket for it. */
export const withServer = (call: Call): Call => ({
  ...call,
  prepare() {
    for (const ns of call.servers) listen(ns, call.protocol, call.port, 0, ipFamily(call.address));
  },
});

/** Returns a call of one namespace, which gets a socket for it. */
export const directCall = (
  duty: Duty,
  what: string,
  from: NetNs,
  server: NetNs,
  target: Pick<Call, "protocol" | "address" | "port" | "isOneWay">,
): Call => withServer({ ...target, duty, what, from, to: server.kernel.name, servers: [server] });

/** Returns the distinct ports on which other machines can call a namespace at an IPv4 address. */
export const servedPorts = (lab: Lab, ns: NetNs, address: number): Pick<Call, "protocol" | "port">[] =>
  distinct(
    listenersFor(lab, ns, 4).filter(({ addr }) => addr === 0 || addr === address),
    portText,
  ).map(({ protocol, port }) => ({ protocol, port }));

export const portText = ({ protocol, port }: Pick<Call, "protocol" | "port">): string =>
  `${port}/${protocol}`;

/**
 * Returns all ordered pairs of a few nodes. In a large cluster, single packets test each pair, so a node calls only its
 * successor, the node half-way round, and one to which those packets `failed`.
 */
export function partnersOf<T extends { readonly name: string }>(
  lab: Lab,
  nodes: readonly T[],
  failed: readonly LinkFault[],
): (readonly [T, T])[] {
  const isSampled = isLarge(lab);
  return nodes.flatMap((from, i) => {
    const suspect = failed.find((link) => link.from === from.name)?.to;
    const isChosen = ({ name }: T, j: number): boolean =>
      name === suspect || [1, nodes.length >> 1].some((step) => (i + step) % nodes.length === j);
    return nodes
      .filter((to, j) => to !== from && (!isSampled || isChosen(to, j)))
      .map((to) => [from, to] as const);
  });
}

const hasRules = (ns: NetNs): boolean =>
  nftOf(ns).tables.length > 0 ||
  xtOf(ns).tables.some(({ chains }) =>
    chains.some(({ policy, rules }) => policy === "DROP" || rules.length > 0),
  );

/** A container with a VPN avoids its node on purpose, and is left out. */
const containersOn = ({ orchestrators }: Lab, bridge: Attachment): NetNs[] =>
  bridge.dev.ns.kernel.namespaces.filter(
    (ns) =>
      ns.path !== "" &&
      orchestrators.roleOf(ns.name) === "container" &&
      attachmentsIn(ns).some(({ addr }) => contains(bridge, addr)) &&
      (routeTo(ns, INTERNET_ADDRESSES[0])?.dst.dev.ops.kind ?? "veth") === "veth",
  );

/** Lists the calls between a cluster and the machines around it. It adds stand-ins, so the lab must be in a testbed. */
export class OuterCalls {
  private readonly lab: Lab;
  private readonly workload: ClusterTraffic;
  private readonly nodes: readonly string[];
  private readonly underlay: readonly Attachment[];
  /** The hosts of the lab that are neither nodes nor routers, each with the machines that have a path to it. */
  private readonly outsiders: readonly (Attachment & { readonly linked: ReadonlyMap<string, unknown> })[];
  private readonly internet: Internet;
  private readonly exits: ReadonlyMap<string, Exit | null>;
  /** The IPv4 address at which the others call each node behind NAT. */
  private readonly advertised: ReadonlyMap<string, number>;
  private readonly isSampled: boolean;
  private readonly doubts: Doubt[];

  /** What it leaves out goes to `doubts`. */
  constructor(lab: Lab, workload: ClusterTraffic, doubts: Doubt[]) {
    this.doubts = doubts;
    this.lab = lab;
    this.workload = workload;
    const nodes = lab.orchestrators.nodes();
    this.nodes = nodes.map(({ name }) => name);
    this.isSampled = isLarge(lab);
    this.advertised = new Map(
      nodes.flatMap(({ name, dataPath }) =>
        isIp6(dataPath) || ownerOf(lab, dataPath)?.machine === name ? [] : [[name, dataPath]],
      ),
    );
    this.underlay = [...underlayOf(lab), ...(lab.hasIpv6 ? underlayOf(lab, REMOTE6) : [])];
    const hosts = lab.spec.machines
      .filter(
        ({ name, isInvented, orchestrator }) =>
          !isInvented && orchestrator === undefined && !this.nodes.includes(name),
      )
      .flatMap(
        ({ name }) =>
          this.underlay.find(
            ({ machine, addr }) => machine === name && !isIp6(addr) && !isRouter(lab, name),
          ) ?? [],
      );
    this.outsiders = shortened(
      doubts,
      hosts,
      MAX_OUTSIDERS,
      "hosts outside the cluster",
      ({ machine }) => machine,
    ).map((one) => ({ ...one, linked: pathsTo(lab, one) }));
    const nodeHosts = nodes.map(({ machine }) => machine.hostNs);
    this.internet = new Internet(lab, nodeHosts);
    this.exits = new Map(workload.bridges.map(({ machine, dev }) => [machine, this.internet.exitOf(dev.ns)]));
  }

  list(): Call[] {
    const { publishedPorts, bridges } = this.workload;
    return [
      ...publishedPorts.map(
        (published): Call => ({ ...published, duty: "published-ports", from: this.neighbourOf(published) }),
      ),
      ...publishedPorts
        .filter(({ address }) => !isIp6(address))
        .flatMap((published) =>
          this.visits({ ...published, address: published.outerAddress ?? published.address }),
        ),
      ...bridges.filter(({ dev }) => dev.isUp).flatMap((bridge) => this.fromContainers(bridge)),
      ...(this.workload.floatingPorts ?? []).flatMap((port) => this.through(port)),
    ];
  }

  /** Any node may win ARP for the address, so each gets a client whose route leads to it. */
  private through({ entrance, client, ...port }: FloatingPort): Call | [] {
    const standIn = this.internet.clientOf(entrance);
    if (standIn === undefined) return [];
    const from = standIn.dev.ns;
    const route = ({ dev }: Attachment, dst: number, gateway: number): unknown =>
      inKernel(dev.ns, () => routeAdd(dev.ns, { dst, dstLen: 32, dev, gateway }, "replace"));
    route(standIn, port.address, entrance.addr);
    const call: Call = { ...port, duty: "published-ports", isFloating: true, from };
    if (client === undefined) return call;
    inKernel(from, () => addressReplace(from.device("lo")!, { local: client, prefixLen: 32 }));
    route(entrance, client, standIn.addr);
    return { ...call, source: client };
  }

  /** Returns the client that must reach a port. A firewall further away than the node's own link may be intended. */
  private neighbourOf({ to, address }: PublishedPort): NetNs {
    const { lab, underlay, nodes } = this;
    const own = underlay.find(({ machine, addr }) => machine === to && addr === address);
    const ports = own && segmentOf(lab, own.dev)?.ports;
    const near = underlay.filter(
      (one) =>
        one.machine !== to && contains(one, address) && (ports?.some(({ dev }) => dev === one.dev) ?? true),
    );
    const neighbour =
      near.find(({ machine }) => nodes.includes(machine)) ??
      near.find(({ machine }) => !isRouter(lab, machine)) ??
      near[0];
    // The firewall of a machine outside the cluster may stop its own requests.
    const isFiltered = neighbour && !nodes.includes(neighbour.machine) && hasRules(neighbour.dev.ns);
    const standIn = isFiltered && own && !isIp6(address) ? this.internet.neighbourOf(own) : undefined;
    return (
      standIn ??
      lab.machine(neighbour?.machine ?? nodes.find((name) => name !== to && !isIp6(address)) ?? to).hostNs
    );
  }

  private visits(published: PublishedPort): Call[] {
    const { lab } = this;
    // The neighbour has called each server, and the way to them does not depend on the client.
    const visit = {
      ...published,
      duty: "published-ports",
      option: "visit",
      ...(this.isSampled && { maxConnections: 1 }),
    } as const;
    const fromHosts = this.outsiders.flatMap(({ machine, dev: { ns }, addr, linked }): Call | [] => {
      const [mapped] = publicAddresses(lab, published.to, machine)
        .map(([one]) => ipOfNumber(one))
        .filter((one) => !isIp6(one));
      const address = mapped ?? this.advertised.get(published.to) ?? published.address;
      const isHidden =
        !isPrivate(addr) &&
        isPrivate(address) &&
        matchingRoute(ns, address)?.prefixLen === 0 &&
        this.exits.get(published.to)?.routers.some((name) => isNatGateway(lab, name));
      return linked.has(published.to) && routeTo(ns, address) !== null && !isHidden
        ? { ...visit, from: ns, address, group: `${machine} ${portText(published)}` }
        : [];
    });
    const exit = this.exits.get(published.to) ?? this.exitBeside(published);
    if (!exit || exit.routers.some((name) => applianceOn(lab, name))) return fromHosts;
    if (!addressesOf(exit.uplink).some(({ local }) => local === published.address)) return fromHosts;
    const sources = [exit.addresses[0], ...exit.addresses.slice(INTERNET_ADDRESSES.length)];
    return [
      ...fromHosts,
      ...sources.map((source, i) => ({
        ...visit,
        from: exit.ns,
        source,
        exit,
        group: `${i} ${portText(published)}`,
      })),
    ];
  }

  /** A node whose own way out is a tunnel still gets requests through the gateway of its neighbours. */
  private exitBeside({ to, address }: PublishedPort): Exit | undefined {
    const { lab } = this;
    const uplink = this.underlay.find(({ machine, addr }) => machine === to && addr === address)?.dev;
    const taken = uplink && routeTo(uplink.ns, INTERNET_ADDRESSES[0])?.dst.dev;
    if (uplink === undefined || taken === undefined || segmentOf(lab, taken) !== undefined) return undefined;
    const near = [...this.exits.values()].find(
      (one) => one && segmentOf(lab, one.uplink) === segmentOf(lab, uplink),
    );
    return near ? { ...near, uplink } : undefined;
  }

  /** A new container calls everything. Each real one adds only its own state, so it makes fewer calls. */
  private fromContainers(bridge: Attachment): Call[] {
    const { lab } = this;
    const host = bridge.dev.ns;
    const real = containersOn(this.lab, bridge);
    const from = attachClient(bridge, "meshwire-egress").dev.ns;
    const egress = (
      ns: NetNs,
      address: number,
      service: Pick<Call, "protocol" | "port">,
      group: string,
    ): Call => ({
      ...service,
      from,
      address,
      bridge,
      duty: "egress",
      option: "egress",
      to: bridge.machine,
      what: `container to ${formatIp(address)}:${portText(service)}`,
      group: `to ${group} ${portText(service)}`,
      servers: [ns],
      // A proxy on the node may take the request.
      others: [host],
      maxConnections: 1,
    });
    const exit = this.exits.get(bridge.machine);
    if (!exit) this.doubts.push(...uplinkDoubts(host));
    const remote = (exit?.addresses ?? []).flatMap((address, i) =>
      INTERNET_PORTS.slice(0, i === 1 ? 1 : undefined).map((service) =>
        withServer({ ...egress(exit!.ns, address, service, `${i}`), exit: exit! }),
      ),
    );
    const local = this.outsiders
      .filter(({ linked }) => linked.has(bridge.machine))
      .flatMap(({ machine, dev: { ns }, addr }) =>
        shortened(this.doubts, servedPorts(lab, ns, addr), MAX_PORTS, `ports of ${machine}`, portText).map(
          (service) => egress(ns, addr, service, machine),
        ),
      );
    const loops = distinct(
      this.workload.publishedPorts.filter(
        ({ to, address }) => to !== bridge.machine && !isIp6(address) && !this.advertised.has(to),
      ),
      ({ protocol }) => protocol,
    ).map(
      (published): Call => ({
        ...published,
        from,
        bridge,
        duty: "published-ports",
        option: "loop",
        maxConnections: 1,
      }),
    );
    const usual = [...remote.slice(0, INTERNET_PORTS.length), ...local, ...loops];
    const repeated = this.isSampled ? usual.slice(0, 1) : usual;
    return [
      ...remote,
      ...local,
      ...loops,
      ...real.flatMap((ns) => repeated.map((call): Call => ({ ...call, from: ns, purpose: "sender" }))),
    ];
  }
}
