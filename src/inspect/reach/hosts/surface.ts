/** What `outside` can address on dumped hosts, and through which entrance each packet arrives. */

import { RTN_BROADCAST, RTN_LOCAL, RTN_UNICAST } from "../../../engine/core/dst.ts";
import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { TUNNEL_KINDS, tunnelKinds } from "../../../engine/core/tunnel-kinds.ts";
import { opaqueOf } from "../../../engine/drivers/opaque.ts";
import type { FibAlias } from "../../../engine/inet/fib.ts";
import { inDevOf } from "../../../engine/ipv4/in-device.ts";
import { ipv4Of } from "../../../engine/ipv4/ipv4-net.ts";
import { in6DevOf } from "../../../engine/ipv6/inet6-device.ts";
import { type IpFamily, ipNeedsZone } from "../../../engine/wire/ip-address.ts";
import { familyOfNumber, type IpNumber, plus } from "../../../engine/wire/ip-number.ts";
import type { ClientAddresses } from "../../../lab/import/clients.ts";
import {
  carries,
  dumpedGateway,
  type Entrance,
  entranceBefore,
  entrancesOf,
  isDefault,
  nextHopsOf,
  routesThrough,
} from "../../../lab/import/entrances.ts";
import { routableAddresses } from "../../../lab/import/families.ts";
import type { RuleHost } from "../../../lab/import/rule-file/types.ts";
import type { Lab } from "../../../lab/lab.ts";
import {
  type Box,
  DESTINATION,
  familyOf,
  has,
  intersect,
  ofFamilies,
  Partition,
  pairsOf,
  prefixRange,
  type Ranges,
  rangesOf,
  routeRange,
  SOURCE,
  setOf,
  sizeOf,
  spansOf,
  subtract,
  UNROUTED,
  union,
} from "../../../lab/rules/ranges.ts";
import { groupBy } from "../../../util/group-by.ts";
import { cellsOf } from "../query.ts";
import { ownAddresses } from "../watch/routes.ts";
import { Dumps } from "./dumps.ts";
import { ruleHostOf } from "./rule-host.ts";
import { translatedAddresses } from "./translated.ts";

export const [LOOPBACK] = spansOf("127.0.0.0/8");
const LOOPBACK_HOSTS = [plus(LOOPBACK[0], 1), plus(LOOPBACK[1], -1)];
const [LINK_LOCAL] = spansOf("fe80::/10");
export const RESERVED = spansOf("0.0.0.0", "127.0.0.0/8", "224.0.0.0/3", "::/127", "ff00::/8");
/** The ranges that the internet does not route. */
export const PRIVATE = rangesOf([
  ...spansOf("10.0.0.0/8", "100.64.0.0/10", "169.254.0.0/16", "172.16.0.0/12", "192.168.0.0/16"),
  ...spansOf("fc00::/7", "fe80::/9"),
]);

/** The kinds of tunnels that providers use to deliver public addresses. */
const PLAIN_TUNNELS = tunnelKinds(({ isEncrypted, hasFlowPorts }) => !isEncrypted && !hasFlowPorts);
export const TUNNELS = [...TUNNEL_KINDS.keys(), "opaque"];

const prefixesOf = (routes: readonly FibAlias[]): Ranges => rangesOf(routes.map(routeRange));
const deviceAddresses = (dev: NetDevice, family: IpFamily): Ranges =>
  setOf(routableAddresses(dev, family).map(({ local }) => local));

export interface ServedEntrance extends Entrance {
  readonly addresses: Ranges;
  /** The default clients on its link. */
  readonly clients: Ranges;
  readonly routes: readonly FibAlias[];
}

/** One family of a namespace with entrances: a host, or a container that is directly on the host's network. */
class Exposed {
  readonly family: IpFamily;
  readonly ns: NetNs;
  readonly entrances: readonly ServedEntrance[];
  /** The entrances of remote clients, best first. */
  readonly uplinks: readonly ServedEntrance[];
  /** The destinations of a remote client. */
  readonly addresses: Ranges;
  /** The destinations of a neighbour, which can also route through the host. */
  readonly routed: Ranges;
  /** Its DNAT rules name loopback addresses that are not in `routed`. */
  readonly translatesLoopback: boolean;

  /** `guests` are the addresses behind it. */
  constructor(entrances: readonly Entrance[], addresses: ClientAddresses, guests: Ranges, family: IpFamily) {
    const { ns } = entrances[0].dev;
    const clients = addresses.onLinks(
      entrances.map(({ dev }) => dev),
      family,
    );
    this.ns = ns;
    this.family = family;
    this.entrances = entrances.map(({ dev, inlets }, i) => ({
      dev,
      inlets,
      addresses: deviceAddresses(dev, family),
      clients: setOf(clients[i]),
      routes: routesThrough(dev, family),
    }));
    const metricOf = ({ routes }: ServedEntrance): number =>
      Math.min(2 ** 32, ...routes.filter(isDefault).map(({ metric }) => metric));
    const uplinks = this.entrances.filter(
      (one) => one.routes.some(isDefault) || subtract(one.addresses, PRIVATE).length > 0,
    );
    this.uplinks = uplinks.sort((a, b) => metricOf(a) - metricOf(b));
    const local = prefixesOf(
      nextHopsOf(ns, family).filter((route) => route.type === RTN_LOCAL && !isDefault(route)),
    );
    const named = translatedAddresses(ns, family);
    const translated = subtract(named, UNROUTED);
    const onLink = prefixesOf(uplinks.flatMap(({ routes }) => routes.filter((route) => !isDefault(route))));
    const behind = union([translated, guests]);
    const own = subtract(union([local, ofFamilies(setOf(ownAddresses(ns)), family)]), UNROUTED);
    this.addresses = union([own, subtract(behind, subtract(PRIVATE, onLink))]);
    const confs = [ipv4Of(ns).confAll, ...entrances.flatMap(({ dev }) => inDevOf(dev)?.conf ?? [])];
    this.routed = union([
      own,
      behind,
      family === 4 && confs.some(({ routeLocalnet }) => routeLocalnet !== 0) ? LOOPBACK_HOSTS : [],
    ]);
    this.translatesLoopback = subtract(intersect(named, LOOPBACK_HOSTS), this.routed).length > 0;
  }

  /** Returns the entrance that has the route back to the source, or else an uplink. Ties go to the destination's. */
  entranceFor(source: IpNumber, destination: IpNumber): ServedEntrance {
    const closeness = ({ clients, routes, dev }: ServedEntrance): number => {
      if (has(clients, source)) return Infinity;
      const subnets = routableAddresses(dev, this.family).map(({ address, prefixLen }) => ({
        dst: address,
        prefixLen,
      }));
      const matching = [...routes.filter((route) => !isDefault(route)), ...subnets].filter(
        ({ dst, prefixLen }) => has(prefixRange(dst, prefixLen, this.family), source),
      );
      return Math.max(1, ...matching.map(({ prefixLen }) => prefixLen));
    };
    const best = Math.max(...this.entrances.map(closeness));
    const candidates =
      best === 1 && this.uplinks.length > 0
        ? this.uplinks
        : this.entrances.filter((one) => closeness(one) === best);
    return candidates.find(({ addresses }) => has(addresses, destination)) ?? candidates[0];
  }
}

/** Returns the addresses of the containers that a host routes to, and the networks of those that were not collected. */
function guestsOf(ns: NetNs, entrances: readonly Entrance[], dumps: Dumps, family: IpFamily): Ranges {
  const routes = nextHopsOf(ns, family).filter(
    (route) =>
      route.type === RTN_UNICAST &&
      !ipNeedsZone(route.dst) &&
      !isDefault(route) &&
      !entrances.some(({ dev }) => dev === route.dev),
  );
  const partial = dumps.partialBridges(ns);
  const unseen = routes.filter(
    ({ dev }) => dev !== null && (partial.includes(dev.name) || opaqueOf(dev)?.name === "veth"),
  );
  const known = setOf(ns.kernel.namespaces.flatMap(ownAddresses));
  const hosts = pairsOf(prefixesOf(unseen)).map((range) =>
    sizeOf(range) > 2 ? [plus(range[0], 1), plus(range[1], -1)] : range,
  );
  return union([intersect(known, prefixesOf(routes)), ...hosts]);
}

/** Reports whether a tunnel delivers a public address, or leads to all sources of the query. */
function isNeededTunnel(dev: NetDevice, sources: Ranges | null, family: IpFamily): boolean {
  if (!TUNNELS.includes(dev.ops.kind)) return false;
  const isPlain = PLAIN_TUNNELS.includes(dev.ops.kind) || opaqueOf(dev)?.name === "sit";
  if (isPlain && subtract(deviceAddresses(dev, family), PRIVATE).length > 0) return true;
  const behind = prefixesOf(routesThrough(dev, family).filter((route) => !isDefault(route)));
  return sources !== null && subtract(ofFamilies(sources, family), behind).length === 0;
}

/** Packets that arrive in the same way. They have several entrances if several hosts have their destination. */
export interface Approach {
  readonly box: Box;
  readonly entrances: readonly Entrance[];
}

export class Surface {
  readonly exposed: readonly Exposed[];
  readonly families: readonly IpFamily[];
  /** The remote client of each family. */
  readonly remote: Ranges;
  readonly dumps: Dumps;
  readonly rules: RuleHost | undefined;
  private readonly hasDefaultSources: boolean;

  /** `requested` names further devices of the hosts, such as those of VPNs. For a rule file, it names the only ones. */
  constructor(lab: Lab, requested: readonly string[], sources: Ranges | null, families: readonly IpFamily[]) {
    const addresses = lab.clients!;
    this.families = families;
    this.remote = setOf(families.map((family) => addresses.remotes[family]));
    this.dumps = new Dumps(lab);
    this.hasDefaultSources = sources === null;
    this.rules = ruleHostOf(lab);
    const isLinkLocal = sources !== null && subtract(sources, LINK_LOCAL).length === 0;
    const exposedOf = (host: NetNs, family: IpFamily): Exposed[] => {
      const serves = (dev: NetDevice): boolean =>
        carries(dev, family) || (isLinkLocal && in6DevOf(dev) !== null);
      const all =
        this.rules !== undefined && requested.length > 0
          ? []
          : entrancesOf(host.kernel).filter(({ dev }) => serves(dev));
      for (const dev of host
        .devices()
        .filter(
          (one) =>
            (requested.includes(one.name) && (family === 4 || serves(one))) ||
            isNeededTunnel(one, sources, family),
        ))
        if (!all.some((known) => known.dev === dev)) all.push({ dev, inlets: [{ port: dev, vlans: [] }] });
      return groupBy(all, ({ dev }) => dev.ns.name).map(
        (own) =>
          new Exposed(
            own,
            addresses,
            own[0].dev.ns === host ? guestsOf(host, own, this.dumps, family) : [],
            family,
          ),
      );
    };
    this.exposed = families.flatMap((family) => this.hosts().flatMap((host) => exposedOf(host, family)));
  }

  hosts(): NetNs[] {
    return [...this.dumps.namespaces.keys()].filter(({ id }) => id === 0);
  }

  entrances(wanted?: IpFamily): ServedEntrance[] {
    return this.exposed
      .filter(({ family }) => family === (wanted ?? family))
      .flatMap(({ entrances }) => entrances);
  }

  /** Returns the sources that no client has: reserved, broadcast and local addresses. */
  martians(): Ranges {
    const own = this.hosts()
      .flatMap((ns) => this.families.flatMap((family) => nextHopsOf(ns, family)))
      .filter((route) => [RTN_LOCAL, RTN_BROADCAST].includes(route.type) && !isDefault(route));
    return ofFamilies(union([...RESERVED, prefixesOf(own)]), ...this.families);
  }

  /** Returns the default sources, each with its default destinations, or with those of `to` that it can send to. */
  pairs(to: Ranges | null): [sources: Ranges, destinations: Ranges][] {
    if (this.rules !== undefined)
      return [[union(this.entrances().map(({ clients }) => clients)), to ?? setOf(this.rules.addresses)]];
    const known = union(this.exposed.map(({ routed }) => routed));
    return this.exposed.flatMap(({ entrances, uplinks, addresses, routed, family }): [Ranges, Ranges][] => {
      const own = to === null ? routed : subtract(ofFamilies(to, family), subtract(known, routed));
      const gateways = entrances.flatMap(({ routes }) =>
        routes
          .filter(isDefault)
          .flatMap((route) => this.exposedIn(dumpedGateway(route, this.entrances()), family) ?? []),
      );
      return [
        [
          union(gateways.flatMap((one) => one.uplinks.map(({ clients }) => clients))),
          intersect(own, addresses),
        ],
        [union(entrances.map(({ clients }) => clients)), own],
        [uplinks.length === 0 ? [] : this.remote, subtract(own, subtract(routed, addresses))],
      ];
    });
  }

  /** Divides a box by the entrances of its packets. */
  approaches(box: Box): Approach[] {
    const all = this.entrances(familyOf(box));
    // A rule file does not say behind which interface a source is.
    if (this.rules !== undefined && !this.hasDefaultSources) return [{ box, entrances: all }];
    const sources = new Partition([
      ...all.flatMap(({ clients }) => pairsOf(clients)),
      ...all.flatMap(({ routes }) => routes.map(routeRange)),
    ]);
    const destinations = new Partition(
      [...this.exposed.map(({ routed }) => routed), ...all.map(({ addresses }) => addresses)].flatMap(
        pairsOf,
      ),
    );
    const targets = cellsOf(box[DESTINATION], destinations).map((to) => ({
      to,
      owners: this.ownersOf(to[0]),
    }));
    return cellsOf(box[SOURCE], sources).flatMap((from) => {
      if (this.rules !== undefined && !all.some(({ clients }) => has(clients, from[0])))
        return [{ box: box.with(SOURCE, from), entrances: all }];
      const parts = targets.map(({ to, owners }) => ({
        to,
        entrances: owners.map((owner) => this.outermost(owner, from[0], to[0])),
      }));
      return groupBy(parts, ({ entrances }) => entrances.map((one) => all.indexOf(one)).join()).map(
        (group) => ({
          box: box.with(SOURCE, from).with(DESTINATION, union(group.map(({ to }) => to))),
          entrances: group[0].entrances,
        }),
      );
    });
  }

  private exposedIn(ns: NetNs | undefined, family: IpFamily): Exposed | undefined {
    return this.exposed.find((one) => one.ns === ns && one.family === family);
  }

  /** A client that a host reaches through a dumped gateway must pass that gateway too. */
  private outermost(
    owner: Exposed,
    source: IpNumber,
    destination: IpNumber,
    passed: readonly Exposed[] = [],
  ): ServedEntrance {
    const entrance = owner.entranceFor(source, destination);
    if (has(entrance.clients, source)) return entrance;
    const gateway = this.exposedIn(
      entranceBefore(entrance.dev, source, this.entrances())?.dev.ns,
      owner.family,
    );
    return gateway === undefined || passed.includes(gateway)
      ? entrance
      : this.outermost(gateway, source, destination, [...passed, owner]);
  }

  private ownersOf(address: IpNumber): readonly Exposed[] {
    const tests: ((one: Exposed) => boolean)[] = [
      ({ entrances }) => entrances.some(({ addresses }) => has(addresses, address)),
      ({ routed }) => has(routed, address),
      ({ ns, family }) => ns.id === 0 && family === familyOfNumber(address),
    ];
    return tests.map((test) => this.exposed.filter(test)).find(({ length }) => length > 0) ?? [];
  }
}
