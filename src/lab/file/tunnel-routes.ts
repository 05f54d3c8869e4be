/** Validates the key `routes` of the tunnels. */

import {
  formatIp,
  formatIpPrefix,
  type IpAddr,
  type IpPrefix,
  ipFamily,
  ipInPrefix,
  ipNetwork,
  parseIpPrefix,
} from "../../engine/wire/ip-address.ts";
import { suggestion } from "../../util/suggestion.ts";
import type { MachineSpec, SegmentSpec } from "../lab.ts";
import type { YamlPlace } from "../orchestrator.ts";
import type { TunnelPeer, TunnelSpec } from "../tunnel-spec.ts";

/** A subnet with its description in messages. */
interface Named extends IpPrefix {
  readonly label: string;
}

const textOf = ({ addr, prefixLen, family }: IpPrefix): string => `${formatIp(addr, family)}/${prefixLen}`;
const contains = (prefix: IpPrefix, addr: IpAddr): boolean =>
  ipFamily(addr) === prefix.family && ipInPrefix(addr, prefix.addr, prefix.prefixLen);
const overlap = (a: IpPrefix, b: IpPrefix): boolean => contains(a, b.addr) || contains(b, a.addr);

const named = (name: string, { network, prefixLen }: Pick<TunnelSpec, "network" | "prefixLen">): Named => ({
  addr: network,
  prefixLen,
  family: ipFamily(network),
  label: `\`${name}\` (${formatIpPrefix(network, prefixLen)})`,
});

const subnetsOf = (segment: SegmentSpec): Named[] =>
  [segment, segment.subnet6].flatMap((subnet) => (subnet?.network ? named(segment.name, subnet) : []));

/** Parses the subnets behind each peer. `network` is the tunnel's own. Throws ScenarioError. */
export function parseRoutes(
  routes: Readonly<Record<string, string | readonly string[]>>,
  members: readonly string[],
  network: IpAddr,
  place: YamlPlace,
): Map<string, IpPrefix[]> {
  const parse = (machine: string, text: string): IpPrefix => {
    const { error } = place.at(machine);
    const prefix = text.includes("/") ? parseIpPrefix(text) : null;
    if (prefix === null) throw error(`invalid subnet \`${text}\`: expected one such as 10.1.0.0/24`);
    if (prefix.family !== ipFamily(network))
      throw error(
        `${text} is IPv${prefix.family}, but the addresses of the peers are not: use another tunnel for it`,
      );
    const addr = ipNetwork(prefix.addr, prefix.prefixLen);
    if (addr !== prefix.addr) throw error(`${text} has host bits: write ${textOf({ ...prefix, addr })}`);
    return prefix;
  };
  return new Map(
    Object.entries(routes).map(([machine, texts]) => {
      if (!members.includes(machine))
        throw place.at(machine).keyError(`\`${machine}\` is not in \`peers\`${suggestion(machine, members)}`);
      return [machine, [texts].flat().map((text) => parse(machine, text))];
    }),
  );
}

/** Compares the routes of all tunnels with each other, and with the segments. */
export class RouteCheck {
  private readonly tunnels: readonly TunnelSpec[];
  private readonly subnets: ReadonlyMap<string, readonly Named[]>;
  private readonly machines: ReadonlyMap<string, MachineSpec>;
  private readonly routersBySegment: ReadonlyMap<string, readonly { router: MachineSpec }[]>;
  /** The subnets that each machine already routes into a tunnel. */
  private readonly routed = new Map<string, Named[]>();

  constructor(
    tunnels: readonly TunnelSpec[],
    segments: readonly SegmentSpec[],
    machines: readonly MachineSpec[],
  ) {
    this.tunnels = tunnels;
    this.subnets = new Map(segments.map((segment) => [segment.name, subnetsOf(segment)]));
    this.machines = new Map(machines.map((machine) => [machine.name, machine]));
    // A command may turn forwarding on, so each machine counts. Nobody passes a NAT gateway from outside.
    const entrances = machines.flatMap((router) =>
      router.nics.flatMap(({ segment }) => (segment === router.nat?.outside ? [] : { segment, router })),
    );
    this.routersBySegment = Map.groupBy(entrances, ({ segment }) => segment);
  }

  /** Throws ScenarioError for the first route that cannot work. */
  run(root: YamlPlace): void {
    for (const tunnel of this.tunnels) {
      const earlier = [named(tunnel.name, tunnel)];
      for (const peer of tunnel.peers)
        for (const route of peer.routes) {
          const problem =
            this.conflict(tunnel, peer, route, earlier) ?? this.unreachable(tunnel, peer, route);
          if (problem !== null) throw root.at("tunnels", tunnel.name, "routes", peer.machine).error(problem);
          earlier.push({ ...route, label: `${textOf(route)} behind \`${peer.machine}\`` });
        }
      for (const { machine, routes } of tunnel.peers) {
        const foreign = earlier.filter((one) => !routes.some((own) => overlap(own, one)));
        this.routed.set(machine, [...(this.routed.get(machine) ?? []), ...foreign]);
      }
    }
  }

  private conflict(
    tunnel: TunnelSpec,
    peer: TunnelPeer,
    route: IpPrefix,
    earlier: readonly Named[],
  ): string | null {
    const text = textOf(route);
    const others = tunnel.peers.filter((other) => other !== peer);
    const rival = [...earlier, ...others.flatMap(({ machine }) => this.routed.get(machine) ?? [])].find(
      (one) => overlap(one, route),
    );
    if (rival !== undefined)
      return `${text} overlaps ${rival.label}: a subnet can be behind only one peer, so narrow or renumber one`;
    for (const { machine } of others) {
      const own = this.subnetsAt(machine).find(
        (one) => one.prefixLen <= route.prefixLen && contains(one, route.addr),
      );
      if (own !== undefined)
        return `${text} overlaps ${own.label}, to which \`${machine}\` is attached: list only subnets behind \`${peer.machine}\`, or renumber one site`;
    }
    const covered = tunnel.peers.find(
      ({ endpoint }) => endpoint !== undefined && contains(route, endpoint.addr),
    );
    if (covered === undefined) return null;
    return `${text} contains the endpoint of \`${covered.machine}\`, so the tunnel would run through itself: narrow the subnet`;
  }

  private unreachable(tunnel: TunnelSpec, { machine }: TunnelPeer, route: IpPrefix): string | null {
    // The networks of a dump are not all segments.
    if (this.machines.get(machine)!.imported !== undefined) return null;
    if (this.reachedBy(machine, tunnel).some((one) => overlap(one, route))) return null;
    const own = this.subnetsAt(machine).map(({ label }) => label);
    return `\`${machine}\` cannot reach ${textOf(route)}: list a segment behind it. It is attached to ${own.join(", ")}`;
  }

  private subnetsAt(machine: string): Named[] {
    return this.machines.get(machine)!.nics.flatMap(({ segment }) => this.subnets.get(segment)!);
  }

  /** Returns the subnets to which routers and other tunnels could lead from a peer, without the other peers of `tunnel`. */
  private reachedBy(start: string, tunnel: TunnelSpec): IpPrefix[] {
    const peers = new Set(tunnel.peers.map(({ machine }) => machine));
    const reached = new Set([start]);
    const segments = new Set<string>();
    for (const name of reached)
      for (const { segment } of this.machines.get(name)!.nics) {
        if (segments.has(segment)) continue;
        segments.add(segment);
        for (const { router } of this.routersBySegment.get(segment) ?? [])
          if (!peers.has(router.name)) reached.add(router.name);
      }
    const further = this.tunnels.filter(
      (other) => other !== tunnel && other.peers.some(({ machine }) => reached.has(machine)),
    );
    return [
      ...[...segments].flatMap((segment) => this.subnets.get(segment)!),
      ...further.flatMap((other) => [
        named(other.name, other),
        ...other.peers.flatMap(({ machine, routes }) => (machine === start ? [] : routes)),
      ]),
    ];
  }
}
