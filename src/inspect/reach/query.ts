/** Parses the ports, addresses and sender of a query. Bad input throws UsageError. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { ipRouteOutput, routeSource } from "../../engine/ipv4/route/route.ts";
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import {
  ALL_ADDRESSES,
  familyOfNumber,
  type IpNumber,
  ipNumber,
  ipOfNumber,
  parseIpSpan,
} from "../../engine/wire/ip-number.ts";
import { routableAddresses } from "../../lab/import/families.ts";
import type { Lab } from "../../lab/lab.ts";
import { namedHost } from "../../lab/network/named-hosts.ts";
import {
  type Box,
  byFamily,
  has,
  intersect,
  MAX_PORT,
  overlaps,
  Partition,
  type Range,
  type Ranges,
  rangesOf,
  setsByTexts,
  single,
  subtract,
  UNROUTED,
  union,
} from "../../lab/rules/ranges.ts";
import { EndpointError, UsageError } from "../../util/errors.ts";
import { suggestion } from "../../util/suggestion.ts";
import type { HostScope } from "./hosts/host-scope.ts";
import type { ReachProtocol } from "./types.ts";
import { ownAddresses, routedAddresses } from "./watch/routes.ts";

export const PROTOCOLS: readonly ReachProtocol[] = ["tcp", "udp"];

/** A query whose defaults are filled in, except that null `sources` stand for the sender's own address. */
export interface Scope {
  readonly families: readonly IpFamily[];
  readonly protocols: readonly ReachProtocol[];
  readonly sources: Ranges | null;
  readonly destinations: Ranges;
  /** If the destinations are all addresses by default: those of the labs' interfaces and services. */
  readonly owned: Ranges | null;
  readonly sourcePorts: Ranges;
  /** The source ports that the default leaves out. A hole is a connection that only they can make. */
  readonly otherSourcePorts: Ranges;
  readonly ports: Ranges;
  /** Set for a query from `outside`, whose default sources and destinations it replaces. */
  readonly hosts: HostScope | null;
}

export function fail(message: string): never {
  throw new UsageError(message, 2);
}

function portRange(word: string): Range | null {
  if (word === "any") return [1, MAX_PORT];
  const [first, last = first] = /^\d+(-\d+)?$/.test(word) ? word.split("-").map(Number) : [0];
  return first >= 1 && first <= last && last <= MAX_PORT ? [first, last] : null;
}

export const wordsOf = (text: string): string[] => text.split(",").map((word) => word.trim());

export function parsePorts(text: string, option: string): Ranges {
  const expected = "expected a port from 1 to 65535, a range such as 8000-8010, or any";
  return rangesOf(
    wordsOf(text).map((word) => portRange(word) ?? fail(`${option}: ${expected}, found \`${word}\``)),
  );
}

/** Parses a list such as `22/tcp,8000-8010/udp`. A port without a protocol stands for both. */
export function parseServices(text: string, option: string): Record<ReachProtocol, Ranges> {
  const services = (text === "none" ? [] : wordsOf(text)).map((word) => {
    const [, ports = "", protocol] = /^([^/]+)(?:\/(tcp|udp))?$/.exec(word) ?? [];
    const range =
      portRange(ports) ??
      fail(`${option}: expected ports such as 22/tcp or 8000-8010/udp, found \`${word}\``);
    return { range, protocol };
  });
  const of = (wanted: string): Ranges =>
    rangesOf(services.filter(({ protocol = wanted }) => protocol === wanted).map(({ range }) => range));
  return { tcp: of("tcp"), udp: of("udp") };
}

/** Returns the addresses by which other machines know the machine of a host namespace. */
export function uplinkAddresses(lab: Lab, ns: NetNs): Range[] {
  const devices = ns.devices().filter((dev) => dev.name !== "lo" && !lab.orchestrators.isInternalDevice(dev));
  return devices.flatMap((dev) => routableAddresses(dev, 4, 6).map(({ local }) => single(local)));
}

/** Returns the addresses of a machine that a machine on another segment has too. */
export function twinsOf(
  { spec }: Lab,
  name: string,
): { machine: string; segment: string; address: number }[] {
  const own = spec.machines.find((machine) => machine.name === name)?.nics ?? [];
  return spec.machines.flatMap(({ name: machine, nics }) =>
    nics.flatMap(({ segment, address }) =>
      address !== 0 &&
      machine !== name &&
      own.some((nic) => nic.address === address && nic.segment !== segment)
        ? [{ machine, segment, address }]
        : [],
    ),
  );
}

/** Returns the addresses that NAT gateways translate one-to-one to a machine, for a sender outside them. */
export function publicAddresses(lab: Lab, name: string, from: string): Range[] {
  const nicsOf = (machine: string) => lab.spec.machines.find((one) => one.name === machine)?.nics ?? [];
  const isOn = (machine: string, segment: string): boolean =>
    nicsOf(machine).some((nic) => nic.segment === segment);
  const remote = from === "" ? [] : nicsOf(name).filter(({ segment }) => !isOn(from.split("/")[0], segment));
  return [...lab.gateways].flatMap(([gateway, { settings }]) =>
    settings.public
      .filter(({ insideAddr }) =>
        remote.some(
          ({ address, segment }) =>
            address === insideAddr && (isOn(gateway, segment) || twinsOf(lab, name).length === 0),
        ),
      )
      .map(({ publicAddr }) => single(publicAddr)),
  );
}

/** Returns the addresses of a machine, except those that belong to another one at the sender's site. */
function addressesFrom(lab: Lab, name: string, from: string, option: string): Range[] {
  const sender = lab.spec.machines.find((machine) => machine.name === from.split("/")[0]);
  const twins = twinsOf(lab, name).filter(
    ({ segment }) => sender?.nics.length === 1 && sender.nics[0].segment === segment,
  );
  const own = uplinkAddresses(lab, lab.machine(name).hostNs).filter(
    ([first]) => !twins.some(({ address }) => address >>> 0 === first),
  );
  own.push(...publicAddresses(lab, name, from));
  if (own.length === 0 && twins.length > 0)
    fail(
      `${option}: at the site of ${from}, the address of ${name} belongs to ${twins[0].machine}; name the gateway of ${name}`,
    );
  return own;
}

/** Parses a list of addresses, in which the name of a machine stands for those that it has for the sender `from`. */
export function parseAddresses(text: string, option: string, labs: readonly Lab[] = [], from = ""): Ranges {
  return rangesOf(
    wordsOf(text).flatMap((word) => {
      if (word === "any") return Object.values(ALL_ADDRESSES);
      const range = parseIpSpan(word);
      if (range !== null) return [range];
      const own = labs.flatMap((lab) =>
        lab.machines.has(word)
          ? addressesFrom(lab, word, from, option)
          : [namedHost(lab, word) ?? []]
              .flat()
              .flatMap(ownAddresses)
              .map(single)
              .filter((one) => !overlaps(one, UNROUTED)),
      );
      if (own.length > 0) return own;
      const hint = suggestion(word, [...(labs[0]?.machines.keys() ?? [])]);
      const message = `${option}: expected an IP address, a range, a prefix, a machine or any, found \`${word}\`${hint}`;
      if (option === "--to") throw new EndpointError(message);
      return fail(message);
    }),
  );
}

/** Returns the set behind the `sources` or `destinations` of a row. */
export const addressesIn = (texts: readonly string[]): Ranges =>
  setsByTexts.get(texts) ?? parseAddresses(texts.join(), "");

export function cellsOf(set: Ranges, partition: Partition): Ranges[] {
  const cells: Ranges[] = [];
  for (let rest = set; rest.length > 0; rest = subtract(rest, cells.at(-1)!))
    cells.push(intersect(rest, partition.cellOf(rest[0])));
  return cells;
}

/** Returns the packets of a scope. By default, each destination has the source that its route selects. */
export function boxesOf({ sources, destinations, sourcePorts, ports }: Scope, sender: NetNs): Box[] {
  if (sources !== null) return byFamily([sources, destinations, sourcePorts, ports]);
  const routes = new Partition(routedAddresses(sender));
  const own = ownAddresses(sender)
    .map((addr) => ipNumber(addr))
    .filter((addr) => !has(UNROUTED, addr));
  const bySource = new Map<IpNumber, Ranges>();
  for (const cell of cellsOf(destinations, routes)) {
    const [daddr, family] = [ipOfNumber(cell[0]), familyOfNumber(cell[0])];
    const dst =
      family === 4 || (sender.ipv6 !== null && daddr !== 0) ? ipRouteOutput(sender, daddr, 0, 0, 0) : null;
    const source =
      dst === null
        ? (own.find((addr) => familyOfNumber(addr) === family) ?? ipNumber(0, family))
        : ipNumber(routeSource(dst, daddr), family);
    bySource.set(source, union([bySource.get(source) ?? [], cell]));
  }
  return [...bySource].map(([source, cells]) => [single(source), cells, sourcePorts, ports]);
}
