/** Gives the machine `outside` what one request needs: its servers, its source, and 1:1 NAT. Addresses are int32 values. */

import { RTN_BLACKHOLE } from "../../engine/core/dst.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import { addressAdd, addressesOf } from "../../engine/ctl/address.ts";
import { iptAppend } from "../../engine/ctl/iptables.ts";
import { routeAdd } from "../../engine/ctl/route.ts";
import { IFA_F_NODAD } from "../../engine/ipv6/inet6-device.ts";
import { formatIp4, parseIp4 } from "../../engine/wire/address.ts";
import {
  formatIp,
  type IpFamily,
  ip6Word,
  ipFamily,
  ipInPrefix,
  ipNetwork,
  isIp6,
  parseIp,
} from "../../engine/wire/ip-address.ts";
import { ipNumber } from "../../engine/wire/ip-number.ts";
import type { Machine } from "../../host/machine.ts";
import { UsageError } from "../../util/errors.ts";
import { suggestion } from "../../util/suggestion.ts";
import type { NodeDump } from "./dump.ts";
import { DumpedNetwork, type ImportedLab, isOnLink } from "./dumped-network.ts";
import { type Entrance, entranceBefore, isDefault, routesThrough } from "./entrances.ts";
import { familiesOf, routableAddresses } from "./families.ts";
import { deviceFacing } from "./outside.ts";
import { succeeds } from "./problems.ts";
import { configureStandIn, PRIVATE_RANGES, type StandInRouter } from "./stand-in-router.ts";
import { startStandIns } from "./stand-ins.ts";

/** What the user knows about the network around the dumps, as typed. */
export interface SurroundingOptions {
  /** The address of the client `outside`, and the device on which its packets arrive. */
  readonly source?: string | undefined;
  readonly entrance?: string | undefined;
  /** A list of `PUBLIC` or `PUBLIC=PRIVATE`. */
  readonly publicAddress?: string | undefined;
}

export interface Surroundings extends SurroundingOptions {
  readonly command: string;
  readonly isFromOutside: boolean;
  /** Returns how to list the services of a node whose dump may lack some. */
  servicesQuery(dump: NodeDump): string | undefined;
  /** Returns the ranges of sources that can connect to a port, unless `source` can too. */
  otherClients(protocol: "tcp" | "udp", source: string, destination: string, port: number): readonly string[];
}

/** The most addresses that get a stand-in. A request to another one is undecided. */
const MAX_SERVED = 16;

const ADDRESS = { 4: /\b\d+\.\d+\.\d+\.\d+\b/g, 6: /(?<![\w:])[\da-f]+:[\da-f]*:[\da-f:]*/gi };
const HOST_BITS = { 4: 32, 6: 128 };

const addressesInText = (text: string, family: IpFamily): number[] =>
  [...new Set(text.match(ADDRESS[family]))].flatMap((word) => parseIp(word) ?? []);

/** Guesses the port that a command calls at an address. After a wrong guess, the request is refused and undecided. */
function serviceAt(address: string, command: string): { protocol: "tcp" | "udp"; port: number } {
  const isDns = /(?:^|[\s;&|(])(?:dig|nslookup|host)\s/.test(command);
  const usual = isDns ? 53 : command.replaceAll("[", "").includes(`https://${address}`) ? 443 : 80;
  const named = Number(
    new RegExp(`\\b${address.replaceAll(".", "\\.")}\\]?[: ]+(\\d+)\\b(?![.>])`).exec(command)?.[1],
  );
  return {
    protocol: isDns || /\bnc\s(?:[^|;&]*\s)?-\w*u|\bUDP/.test(command) ? "udp" : "tcp",
    port: named > 0 && named <= 0xffff ? named : usual,
  };
}

/** Excludes loopback, mapped and link-local addresses too, because they are not routed. */
const isUnicast = (address: number): boolean =>
  isIp6(address)
    ? ![0, 0xfe, 0xff].includes(ip6Word(address, 0) >>> 24)
    : ![0, 127].includes(address >>> 24) && address >>> 24 < 224;

/** Parses `PUBLIC[=PRIVATE]` to unsigned addresses. `uplinks` are the candidates for PRIVATE. Throws UsageError. */
export function parsePublicAddress(
  word: string,
  uplinks: readonly number[],
  isOwned: (address: number) => boolean,
): [outer: number, inner: number] {
  const fail = (problem: string): never => {
    throw new UsageError(
      `--public-address: ${problem}; write PUBLIC=PRIVATE, such as 192.0.2.10=${formatIp4(uplinks[0] | 0)}`,
      2,
    );
  };
  const [outer, inner, extra] = word
    .split("=")
    .map((text) => (parseIp4(text) ?? fail(`\`${text}\` is not an IPv4 address`)) >>> 0);
  if (extra !== undefined) fail(`\`${word}\` has too many parts`);
  if (inner === undefined && uplinks[0] !== uplinks.at(-1)) fail("several addresses could be behind it");
  if (inner !== undefined && !isOwned(inner)) fail(`no host has the address ${formatIp4(inner | 0)}`);
  return [outer, inner ?? uplinks[0] >>> 0];
}

const routesTo = (dev: NetDevice, address: number) =>
  routesThrough(dev, ipFamily(address)).filter(({ dst, prefixLen }) => ipInPrefix(address, dst, prefixLen));

/** Follows the route back to a client through the dumped gateways, whose firewalls it must pass. */
function outermost(entrance: Entrance, source: number, all: readonly Entrance[]): Entrance {
  const others = all.filter(({ dev }) => dev.ns !== entrance.dev.ns);
  const outer = entranceBefore(entrance.dev, ipNumber(source), others);
  return outer === undefined ? entrance : outermost(outer, source, others);
}

class Builder {
  private readonly lab: ImportedLab;
  private readonly dumped: DumpedNetwork;
  private readonly outside: Machine;
  /** The entrances of the host namespaces that have an address. */
  private readonly entrances: readonly Entrance[];
  /** The public addresses that the dumps show, which the guessed gateways translate. */
  private readonly announced: StandInRouter["translations"];

  constructor(lab: ImportedLab, outside: Machine) {
    this.lab = lab;
    this.dumped = new DumpedNetwork(lab);
    this.outside = outside;
    this.announced = lab.spec.machines.flatMap(({ standIn }) => standIn?.translations ?? []);
    this.entrances = this.dumped.entrances.filter(
      ({ dev }) => dev.ns.id === 0 && routableAddresses(dev, 4, 6).length > 0,
    );
  }

  /** Returns the private address behind each public one. */
  translate(list: string | undefined, invented: readonly Machine[]): Map<number, number> {
    const routed = this.entrances.filter(({ dev }) => routesThrough(dev).some(isDefault));
    const uplinks = (routed.length > 0 ? routed : this.entrances).flatMap(({ dev }) =>
      addressesOf(dev).map(({ local }) => local),
    );
    const isOwned = (address: number): boolean => this.dumped.ownersOf(address | 0).length > 0;
    const pairs = (list?.split(",") ?? []).map((word) => parsePublicAddress(word.trim(), uplinks, isOwned));
    for (const pair of pairs) {
      const [outer, inner] = pair.map((address) => formatIp4(address | 0));
      const dnat = `-d ${outer} -j DNAT --to-destination ${inner}`;
      iptAppend(this.outside.hostNs, "nat", "OUTPUT", dnat);
      if (this.announced.some(({ address, ports }) => address === (pair[0] | 0) && !ports)) continue;
      const isNear = ({ hostNs }: Machine): boolean =>
        hostNs.devices().some((dev) => isOnLink(dev, pair[1] | 0));
      const ns = (invented.slice(0, -1).find(isNear) ?? invented[0]).hostNs;
      succeeds(() => addressAdd(ns.devices().at(-1)!, { local: pair[0] | 0, prefixLen: 32 }));
      iptAppend(ns, "nat", "PREROUTING", dnat);
      // A gateway does not translate between private networks.
      for (const range of PRIVATE_RANGES)
        iptAppend(
          ns,
          "nat",
          "POSTROUTING",
          `-s ${inner} -d ${range} -m conntrack ! --ctstate DNAT -j RETURN`,
        );
      iptAppend(ns, "nat", "POSTROUTING", `-s ${inner} -j SNAT --to-source ${outer}`);
    }
    return new Map(pairs.map(([outer, inner]) => [outer | 0, inner | 0]));
  }

  /** Starts a server at an address, unless the dumps account for it. */
  serve(addr: number, command: string): void {
    if (
      this.dumped.has(addr) ||
      this.announced.some(({ address }) => address === addr) ||
      this.dumped.isInternal(addr)
    )
      return;
    this.claim(addr);
    // Like most real servers, it has no route to containers.
    const family = ipFamily(addr);
    for (const { local, prefixLen } of this.dumped
      .internalBridges()
      .flatMap((dev) => routableAddresses(dev, family)))
      succeeds(() =>
        routeAdd(this.outside.hostNs, {
          family,
          dst: ipNetwork(local, prefixLen),
          dstLen: prefixLen,
          type: RTN_BLACKHOLE,
        }),
      );
    const address = formatIp(addr);
    const listeners = [{ addr, address, family, device: "", program: "", ...serviceAt(address, command) }];
    startStandIns(this.outside, this.outside.hostNs, "stand-in", listeners);
  }

  /** `targets` are the addresses in the command. */
  parseSource(text: string, targets: readonly number[]): number {
    const address = parseIp(text);
    if (address === null || !isUnicast(address))
      throw new UsageError(`--source: expected one unicast address, found \`${text}\``, 2);
    const family = ipFamily(address);
    if (!familiesOf(this.outside.hostNs).includes(family))
      throw new UsageError(
        `--source: the dumps have no IPv6 state; use an IPv4 address, or run the script of \`meshwire collect\` again`,
        2,
      );
    const other = targets.find((one) => ipFamily(one) !== family);
    if (other !== undefined && !targets.some((one) => ipFamily(one) === family))
      throw new UsageError(
        `--source: ${text} cannot call ${formatIp(other)}; use addresses of one family`,
        2,
      );
    const owner = this.dumped.ownersOf(address).find((dev) => this.dumped.entranceOf(dev))?.ns.kernel.name;
    if (owner !== undefined) throw new UsageError(`--source: ${owner} has ${text}; use --from ${owner}`, 2);
    return address;
  }

  entrancesNamed(name: string | undefined): readonly Entrance[] {
    const names = this.entrances.map(({ dev }) => dev.name);
    if (name !== undefined && !names.includes(name))
      throw new UsageError(
        `--entrance: no host has a device \`${name}\` for clients${suggestion(name, names)}`,
        2,
      );
    return this.entrances.filter(({ dev }) => dev.name === (name ?? dev.name));
  }

  /** Sends the client's packets for `target` to the entrance that has it, or else to one that leads back to `source`. */
  steer(dialled: number, target: number, source: number | undefined, allowed: readonly Entrance[]): void {
    const family = ipFamily(target);
    const owners = this.dumped.ownersOf(target);
    const rank = ({ dev }: Entrance): number =>
      4 * Number(owners.some(({ ns }) => ns.kernel === dev.ns.kernel)) +
      2 * Number(owners.includes(dev)) +
      Number(routesTo(dev, source ?? target).length > 0);
    const [nearest] = allowed
      .filter(({ dev }) => routableAddresses(dev, family).length > 0)
      .sort((a, b) => rank(b) - rank(a));
    if (nearest === undefined && allowed.length < this.entrances.length)
      throw new UsageError(
        `--entrance: ${allowed[0].dev.name} has no IPv${family} address; choose another device`,
        2,
      );
    if (nearest === undefined) return;
    const entrance = source === undefined ? nearest : outermost(nearest, source, this.entrances);
    if (source !== undefined) this.claim(source);
    const { hostNs } = this.outside;
    const dev = deviceFacing(this.lab, hostNs, entrance.inlets[0]);
    const hop = { dev, gateway: routableAddresses(entrance.dev, family)[0].local, onlink: true };
    const prefSrc = source ?? routableAddresses(dev, family)[0]?.local ?? 0;
    // A public address can be the client's own, which makes it the source too.
    if (dialled !== target)
      iptAppend(
        hostNs,
        "nat",
        "POSTROUTING",
        `-s ${formatIp4(dialled)} -j SNAT --to-source ${formatIp4(prefSrc)}`,
      );
    for (const dst of [dialled, target])
      succeeds(() => routeAdd(hostNs, { family, dst, dstLen: HOST_BITS[family], prefSrc, ...hop }));
  }

  /** Lets a router between the nodes send everything else to `outside`. */
  linkRouter({ hostNs }: Machine): void {
    const gateway = this.outside.hostNs
      .devices()
      .flatMap((dev) => addressesOf(dev).map(({ local }) => local))
      .find((local) => isUnicast(local) && hostNs.devices().some((dev) => isOnLink(dev, local)));
    // The two halves of all addresses win over the default route of a gateway.
    for (const dst of gateway === undefined ? [] : [0, 1 << 31])
      routeAdd(hostNs, { dst, dstLen: 1, gateway: gateway! });
  }

  /** Takes an address, and the next hops towards it that no machine has. */
  private claim(address: number): void {
    const family = ipFamily(address);
    const isFree = (one: number): boolean =>
      isUnicast(one) &&
      !this.lab.devices().some((dev) => routableAddresses(dev, family).some(({ local }) => local === one));
    const hops = this.dumped.entrances.flatMap(({ dev }) => routesTo(dev, address).map((one) => one.gateway));
    const { hostNs } = this.outside;
    // Unlike ARP, neighbour discovery answers only for the addresses of the link's own device.
    const deviceFor = (local: number): NetDevice => {
      const near = family === 6 && this.dumped.entrances.find(({ dev }) => isOnLink(dev, local));
      return near ? deviceFacing(this.lab, hostNs, near.inlets[0]) : hostNs.device("lo")!;
    };
    const options = { prefixLen: HOST_BITS[family], ...(family === 6 && { flags: IFA_F_NODAD }) };
    for (const local of [address, ...hops.filter(isFree)])
      succeeds(() => addressAdd(deviceFor(local), { local, ...options }));
  }
}

/** `invented` ends with `outside`, whose address behind the gateway is `remote`. Throws UsageError for a bad option. */
export function buildSurroundings(
  lab: ImportedLab,
  invented: readonly Machine[],
  remote: number,
  { command, isFromOutside, source, entrance, publicAddress }: Surroundings,
): void {
  const outside = invented.at(-1)!;
  const builder = new Builder(lab, outside);
  configureStandIn(outside.hostNs, { aliases: [], routes: [], translations: [] });
  for (const router of invented.slice(0, -1)) builder.linkRouter(router);
  const privateOf = builder.translate(publicAddress, invented);
  const targets = familiesOf(outside.hostNs)
    .flatMap((family) => addressesInText(command, family))
    .filter(isUnicast);
  const parsed = source === undefined ? undefined : builder.parseSource(source, targets);
  const allowed = builder.entrancesNamed(entrance);
  for (const address of targets.slice(0, MAX_SERVED)) {
    const client = parsed !== undefined && ipFamily(parsed) === ipFamily(address) ? parsed : undefined;
    const inner = privateOf.get(address);
    if (!isFromOutside) {
      if (inner === undefined) builder.serve(address, command);
    } else if (inner !== undefined) builder.steer(address, inner, client ?? remote, allowed);
    else if ((source ?? entrance) !== undefined) builder.steer(address, address, client, allowed);
  }
}
