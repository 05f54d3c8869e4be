/** The network around dumps: segments, machines and the routes between them. Addresses are int32 values. */
import { formatIp4, prefixToMask } from "../../../engine/wire/address.ts";
import { UsageError } from "../../../util/errors.ts";
import type { StandInRouter } from "../../import/stand-in-router.ts";
import type { DumpedHost } from "./dumped-host.ts";

export interface Prefix {
  readonly network: number;
  readonly prefixLen: number;
}

export interface Segment {
  readonly name: string;
  /** Null if it has only IPv6. The sites of one subnet share the object. */
  readonly subnet: Prefix | null;
  readonly subnet6?: string;
  /** An earlier segment has the same subnet, at another site. */
  isRepeated?: true;
  mtu?: number;
  /** An MTU below that of its NICs, so that larger packets vanish without an ICMP error. */
  silentMtu?: number;
  /** A phrase for what the captures show of its MTU. */
  fact?: string;
}

export interface Nic {
  readonly segment: Segment;
  readonly address: number;
  /** The other addresses that dumped machines use as next hops on this segment. */
  readonly aliases?: readonly number[];
  /** The name of a dumped NIC. */
  readonly device?: string;
  /** The link to the bridge through which a dumped NIC reaches its segment. */
  bridgedTo?: Segment;
}

/** The keys of a NAT gateway, whose last NIC is the outside. */
export interface Nat {
  readonly open: Record<string, string>;
  readonly public: Record<string, string>;
  fragments?: "drop";
}

export interface Machine {
  readonly name: string;
  readonly nics: Nic[];
  readonly isRouter: boolean;
  /** Absent if the machine is a guess. */
  readonly dumped?: DumpedHost;
  readonly nat?: Nat;
  /** The addresses at which the dumps call the machines behind this gateway, and its own next hop. */
  readonly translations?: StandInRouter["translations"];
  readonly upstream?: number | undefined;
  /** It filters between a segment and one machine of that subnet. */
  readonly isBridge?: boolean;
  /** Commands that repeat what the captures show. */
  readonly commands: Set<string>;
  /** Phrases for what the captures show. */
  readonly facts: Set<string>;
  /** The losses that the captures show, as in the lab key `undecided`. */
  readonly observed: Set<string>;
  /** The segments to which the captures show that it has no route. */
  readonly unrouted: Set<Segment>;
}

/** Converts a hostname to a valid machine name. */
export const machineName = (text: string) =>
  text.replace(/[^A-Za-z0-9-]/g, "-").replace(/^(?=lab$|outside$|[^A-Za-z0-9])/, "host-") || "host";

export const prefixOf = (address: number, prefixLen: number): Prefix => ({
  network: address & prefixToMask(prefixLen),
  prefixLen,
});

export const contains = (prefix: Prefix | null, address: number): boolean =>
  prefix !== null && prefixOf(address, prefix.prefixLen).network === prefix.network;

export const prefixText = ({ network, prefixLen }: Prefix): string => `${formatIp4(network)}/${prefixLen}`;

/** Reports whether an address is neither the first nor the last of its subnet. */
export const isHostIn = (prefix: Prefix | null, address: number): boolean =>
  contains(prefix, address) &&
  (prefix!.prefixLen > 30 || (address !== prefix!.network && contains(prefix, address + 1)));

const USUAL_PREFIX = 24;
/** The links between guessed routers use the range for benchmarks (RFC 2544), which real networks avoid. */
const FIRST_LINK = 0xc6130001 | 0;

export class Network {
  readonly segments: Segment[] = [];
  readonly machines: Machine[] = [];
  /** The addresses of real machines, which no guessed one may take. */
  readonly reserved = new Set<number>();
  /** The public addresses that are in no segment, each with the NIC that receives its packets. */
  readonly routed = new Map<number, Nic>();
  /** The link between the guessed gateways of such addresses. */
  transit: Segment | undefined;

  addSegment(subnet: Prefix | null, subnet6?: string): Segment {
    let number = this.segments.length + 1;
    while (this.segments.some(({ name }) => name === `net${number}`)) number++;
    const segment = { name: `net${number}`, subnet, ...(subnet6 !== undefined && { subnet6 }) };
    this.segments.push(segment);
    return segment;
  }

  /** Adds a segment around an address that none has: a /24, or the nearest size that fits. */
  addSegmentAround(address: number): Segment {
    const fits = (prefix: Prefix): boolean =>
      isHostIn(prefix, address) &&
      !this.segments.some(({ subnet }) => subnet && contains(prefix, subnet.network));
    const sizes = [USUAL_PREFIX, 25, 26, 27, 28, 29, 30, 23, 22].map((length) => prefixOf(address, length));
    return this.addSegment(sizes.find(fits) ?? prefixOf(address, 31));
  }

  addLink(): Segment {
    let address = FIRST_LINK;
    while (this.segmentOf(address) !== undefined) address += 256;
    return this.addSegmentAround(address);
  }

  /** A number makes the name unique. */
  addMachine(
    wanted: string,
    nics: Nic[],
    keys: Pick<Machine, "isRouter" | "dumped" | "nat" | "isBridge" | "translations" | "upstream">,
  ): Machine {
    const stem = machineName(wanted);
    let name = stem;
    for (let i = 2; this.machines.some((one) => one.name.toLowerCase() === name.toLowerCase()); i++)
      name = `${stem}-${i}`;
    const notes = { commands: new Set<string>(), facts: new Set<string>(), observed: new Set<string>() };
    const machine = { name, nics, ...keys, ...notes, unrouted: new Set<Segment>() };
    this.machines.push(machine);
    for (const { address } of nics) this.reserved.add(address);
    return machine;
  }

  named(name: string): Machine | undefined {
    return this.machines.find((one) => one.name === name);
  }

  segmentOf(address: number): Segment | undefined {
    return this.segments.find(({ subnet }) => contains(subnet, address));
  }

  /** Returns the machine that has an address in its host namespace. With `near`, other sites of that subnet do not count. */
  ownerOf(address: number, near?: Segment): Machine | undefined {
    const isElsewhere = ({ segment }: Nic): boolean => segment !== near && segment.subnet === near?.subnet;
    return this.machines.find(
      ({ nics, dumped }) =>
        !nics.some(isElsewhere) &&
        (nics.some((nic) => nic.address === address) || dumped?.namespaceOf(address)?.name === "host"),
    );
  }

  /** Reserves the first free address of a segment. Throws UsageError if it has none. */
  freeAddress({ subnet }: Segment): number {
    for (let address = subnet!.network; contains(subnet, address); address++)
      if (isHostIn(subnet, address) && !this.reserved.has(address)) {
        this.reserved.add(address);
        return address;
      }
    throw new UsageError(
      `${prefixText(subnet!)} has no free address for its router; add the router's dump`,
      2,
    );
  }

  /** Returns the next hop from a guessed machine to each segment that it reaches through routers. */
  nextHops(from: Machine): Map<Segment, number> {
    const hops = new Map<Segment, number | null>(from.nics.map(({ segment }) => [segment, null]));
    // Every Docker host forwards, but few are routers.
    const routers = this.machines
      .filter((one) => one.isRouter && one !== from)
      .sort((a, b) => Number(a.dumped !== undefined) - Number(b.dumped !== undefined));
    for (const [segment, hop] of hops)
      for (const { nics, nat } of routers) {
        const near = nics.find((nic) => nic.segment === segment);
        if (near === undefined || (nat !== undefined && near === nics.at(-1))) continue;
        for (const nic of nics) if (!hops.has(nic.segment)) hops.set(nic.segment, hop ?? near.address);
      }
    // A routing table has room for only the nearest site of a subnet.
    const isShadowed = (segment: Segment): boolean =>
      [...hops.keys()].find(({ subnet }) => subnet === segment.subnet) !== segment;
    return new Map(
      [...hops].flatMap(([segment, hop]) =>
        hop === null || from.unrouted.has(segment) || isShadowed(segment) ? [] : [[segment, hop]],
      ),
    );
  }
}
