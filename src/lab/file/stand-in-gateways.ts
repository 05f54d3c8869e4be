/**
 * Completes the network around the dumps of a cluster. A site whose machines are called at addresses that no dump has gets
 * a stand-in for its NAT gateway, and one router joins whatever else leads out of the dumps. Addresses are int32 values.
 */

import { MAX_SEGMENT_MTU } from "../../engine/drivers/segment.ts";
import { formatIp4, isPrivateIp4, parseIp4 } from "../../engine/wire/address.ts";
import { ipInPrefix } from "../../engine/wire/ip-address.ts";
import { groupBy } from "../../util/group-by.ts";
import { type Announced, announcedAddresses, dumpedAddresses } from "../import/announced.ts";
import { hopsOf } from "../import/node-links.ts";
import type { StandInRouter, Translation } from "../import/stand-in-router.ts";
import type { LabSpec, MachineSpec, NicSpec, SegmentSpec } from "../lab.ts";
import { BETWEEN } from "./dumps.ts";
import type { LoadedLabFile } from "./run.ts";

/** The link between the stand-ins (RFC 2544). */
const TRANSIT: SegmentSpec = {
  name: "between-the-gateways",
  network: parseIp4("198.18.0.0")!,
  prefixLen: 16,
  gateway: parseIp4("198.18.0.1")!,
  options: { mtu: MAX_SEGMENT_MTU },
};
const RULE_SECTIONS = ["iptables", "iptables-other", "nft-ruleset"];

type Route = StandInRouter["routes"][number];

/** A machine's way out: its NIC, and the next hop there. */
interface Uplink {
  readonly machine: MachineSpec;
  readonly nic: NicSpec;
  readonly hop: number;
}

/** A machine that is called at an address which is not its own. */
interface Called {
  readonly announced: Announced;
  /** Its uplink, and then those of the dumped routers in front of it. */
  readonly chain: readonly Uplink[];
}

const isIn = ({ network, prefixLen }: SegmentSpec, address: number): boolean =>
  prefixLen < 32 && ipInPrefix(address, network, prefixLen);

const rulesText = ({ imported }: MachineSpec): string =>
  RULE_SECTIONS.map((name) => imported!.dump.namespaces[0].sections.get(name)?.text ?? "").join("\n");

const nicAt = (segment: string, address: number): NicSpec => ({ segment, address, mac: null });

const routerOf = (name: string, nics: readonly NicSpec[], standIn: StandInRouter): MachineSpec => ({
  name,
  nics,
  standIn,
  isInvented: true,
  forward: true,
  nameservers: [],
  gateway: null,
  sysctl: [],
});

class Sites {
  private readonly spec: LabSpec;
  readonly dumped: readonly MachineSpec[];
  private readonly addresses: ReadonlyMap<MachineSpec, readonly number[]>;

  constructor(spec: LabSpec) {
    this.spec = spec;
    this.dumped = spec.machines.filter(({ imported }) => imported !== undefined);
    this.addresses = new Map(this.dumped.map((one) => [one, dumpedAddresses(one.imported!.dump)]));
  }

  segment(name: string): SegmentSpec {
    return this.spec.segments.find((one) => one.name === name)!;
  }

  ownerOf(address: number, segment?: string): MachineSpec | undefined {
    return this.dumped.find(
      (one) =>
        this.addresses.get(one)!.includes(address) &&
        one.nics.some((nic) => nic.segment === (segment ?? nic.segment)),
    );
  }

  uplinkOf(machine: MachineSpec): Uplink | undefined {
    return hopsOf(machine.imported!.dump).flatMap(({ isDefault, gateway = "" }) => {
      const hop = isDefault ? parseIp4(gateway) : null;
      const nic = hop !== null && machine.nics.find(({ segment }) => isIn(this.segment(segment), hop));
      return nic ? { machine, nic, hop } : [];
    })[0];
  }

  /** Returns the uplinks from a machine to the first router without a dump; none if the dumps show the whole way. */
  chainOf(machine: MachineSpec): Uplink[] {
    const chain: Uplink[] = [];
    for (let at: MachineSpec | undefined = machine; at !== undefined; ) {
      const uplink = this.uplinkOf(at);
      if (uplink === undefined || chain.some((one) => one.machine === at)) return [];
      chain.push(uplink);
      at = this.ownerOf(uplink.hop, uplink.nic.segment);
    }
    return chain;
  }

  /** Reports whether a NAT without a dump is the only explanation. */
  needsGateway({ announced: { address }, chain }: Called): boolean {
    const [{ machine }, ...routers] = chain;
    const near = (isPrivateIp4(address) ? this.dumped : [machine]).flatMap(({ nics }) => nics);
    const mention = new RegExp(`(?<![\\d.])${formatIp4(address).replaceAll(".", "\\.")}(?!\\d)`);
    return (
      this.ownerOf(address) === undefined &&
      !near.some(({ segment }) => isIn(this.segment(segment), address)) &&
      routers.every((one) => isPrivateIp4(one.nic.address) && !mention.test(rulesText(one.machine)))
    );
  }

  /** Returns the next hop out of a dumped segment. A provider's router may have no default route, and is then that hop itself. */
  hopOn(segment: string): number {
    const uplinks = this.dumped.flatMap((one) => this.uplinkOf(one) ?? []);
    const nics = this.dumped.flatMap((one) => one.nics);
    return (
      uplinks.find(({ nic }) => nic.segment === segment)?.hop ??
      nics.find((nic) => nic.segment === segment)!.address
    );
  }
}

/** The stand-in forwards to the outermost dumped router that translates too, or else to the machine itself. */
function translationOf({ announced, chain }: Called): Translation {
  const [first, ...routers] = chain;
  const inner = routers.findLast(({ machine }) => /\b(masquerade|snat)\b/i.test(rulesText(machine))) ?? first;
  return { ...announced, machine: first.machine.name, inner: inner.nic.address };
}

/** `index` numbers the site. Its outside is the dumped segment that has its public address, if there is one. */
function gatewayOf(sites: Sites, site: readonly Called[], index: number): MachineSpec {
  const { nic, hop } = site[0].chain.at(-1)!;
  const translations = site.map(translationOf);
  const [{ address, machine }] = translations;
  const wan = sites.dumped
    .flatMap(({ nics }) => nics)
    .find((one) => isIn(sites.segment(one.segment), address));
  const outside = wan ? nicAt(wan.segment, address) : nicAt(TRANSIT.name, TRANSIT.gateway + 1 + index);
  const routes = [
    { dst: 0, dstLen: 0, gateway: wan ? sites.hopOn(wan.segment) : TRANSIT.gateway },
    ...site.flatMap(({ chain }, i) =>
      chain.length === 1
        ? []
        : { dst: translations[i].inner, dstLen: 32, gateway: chain.at(-1)!.nic.address },
    ),
  ];
  return routerOf(`gateway-of-${machine}`, [nicAt(nic.segment, hop), outside], { routes, translations });
}

/** Returns the routes of the joining router to the sites of the stand-ins, and to the addresses that dumped routers translate. */
function routesBetween(
  sites: Sites,
  gateways: readonly MachineSpec[],
  explained: readonly Called[],
): Route[] {
  const toStandIns = gateways.flatMap(({ nics: [inside, outside], standIn }) => {
    const { network, prefixLen } = sites.segment(inside.segment);
    const hosts = standIn!.translations.map(({ address }) => ({ dst: address, dstLen: 32 }));
    return [...hosts, { dst: network, dstLen: prefixLen }].map((one) => ({
      ...one,
      gateway: outside.address,
    }));
  });
  const toRouters = explained.flatMap(({ announced: { address }, chain }) => {
    const { nic } = chain.at(-1)!;
    const isRouted = chain.length > 1 && !isIn(sites.segment(nic.segment), address);
    return isRouted ? { dst: address, dstLen: 32, gateway: nic.address } : [];
  });
  return [...toStandIns, ...toRouters];
}

/** Adds the stand-ins to a lab that was made of dumps alone. The routers of a lab file are the user's own. */
export function withGateways(loaded: LoadedLabFile): LoadedLabFile {
  const { spec } = loaded;
  const isComplete = spec.machines.some(
    ({ imported, isInvented, standIn }) => standIn || !(imported || isInvented),
  );
  if (isComplete || spec.machines.length < 2) return loaded;
  const sites = new Sites(spec);
  const announced = announcedAddresses(sites.dumped.map(({ imported }) => imported!.dump));
  const called = sites.dumped.flatMap((machine) => {
    const chain = sites.chainOf(machine);
    return chain.length === 0
      ? []
      : announced.get(machine.imported!.dump)!.map((one) => ({ announced: one, chain }));
  });
  if (called.length === 0) return loaded;
  const hidden = called.filter((one) => sites.needsGateway(one));
  const placeOf = ({ nic, hop }: Uplink): string => `${nic.segment} ${hop}`;
  const gateways = groupBy(hidden, ({ chain }) => placeOf(chain.at(-1)!)).map((site, i) =>
    gatewayOf(sites, site, i),
  );
  const old = spec.machines.find(({ isInvented, forward }) => isInvented && forward);
  const open = sites.dumped
    .flatMap((machine) => sites.chainOf(machine).slice(-1))
    .map(({ nic, hop }) => nicAt(nic.segment, hop));
  // `outside` attaches itself to every dumped machine.
  const nics = groupBy(old?.isOutside ? [] : [...(old?.nics ?? []), ...open], ({ segment }) => segment)
    .map(([first]) => first)
    .filter(({ segment }) => !gateways.some(({ nics: [inside] }) => inside.segment === segment));
  const explained = called.filter((one) => !hidden.includes(one));
  const standIn = { routes: routesBetween(sites, gateways, explained), translations: [] };
  const between = {
    ...old,
    ...routerOf(old?.name ?? BETWEEN, [...nics, nicAt(TRANSIT.name, TRANSIT.gateway)], standIn),
  };
  const rest = spec.machines.filter((one) => one.isInvented && one !== old);
  const machines = [...sites.dumped, ...gateways, between, ...rest];
  return { ...loaded, spec: { ...spec, segments: [...spec.segments, TRANSIT], machines } };
}
