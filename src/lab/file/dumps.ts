/**
 * Builds a lab file from dumps of real nodes: one machine per dump and one segment per NIC subnet and site. If the
 * nodes use gateways on several segments, a router with those addresses connects the segments. An IPv6 subnet
 * matters where it joins NICs that no IPv4 subnet joins.
 */

import { MAX_SEGMENT_MTU } from "../../engine/drivers/segment.ts";
import { formatIp4, parseIp4, prefixToMask } from "../../engine/wire/address.ts";
import { formatIpPrefix, ipNetwork } from "../../engine/wire/ip-address.ts";
import { UsageError } from "../../util/errors.ts";
import { groupBy } from "../../util/group-by.ts";
import { type NodeDump, parseDump } from "../import/dump.ts";
import { type DumpedNic, nicsOf } from "../import/import-machine.ts";
import { hopsOf } from "../import/node-links.ts";
import { OUTSIDE } from "../import/outside.ts";
import { byLink } from "../import/shared-links.ts";
import type { MachineSpec, NicSpec } from "../lab.ts";
import { PORT_HOLDERS } from "./machine-import.ts";
import { type LoadedLabFile, loadLabFile } from "./run.ts";

export interface DumpFile {
  readonly name: string;
  readonly text: string;
}

interface Subnet {
  readonly network: number;
  readonly prefixLen: number;
}

const USUAL_MTU = 1500;
const MIN_MTU = 68;

/** The router that stands in for those without a dump. */
export const BETWEEN = "between-the-nodes";

/** Converts a hostname to a valid machine name. */
export const machineName = (text: string) =>
  text.replace(/[^A-Za-z0-9-]/g, "-").replace(/^(?=lab$|outside$|[^A-Za-z0-9])/, "host-") || "host";

const textOf = ({ network, prefixLen }: Subnet) => `${formatIp4(network)}/${prefixLen}`;

const subnetsOf = ({ addresses }: DumpedNic): Subnet[] =>
  addresses.map(({ addr, prefixLen }) => ({ network: addr & prefixToMask(prefixLen), prefixLen }));

const subnets6Of = ({ addresses6 }: DumpedNic): string[] =>
  addresses6.map(({ addr, prefixLen }) => formatIpPrefix(ipNetwork(addr, prefixLen), prefixLen, 6));

/**
 * Returns the IPv6 subnets that several nodes share without a common IPv4 subnet, and the IPv4 subnets on each.
 * A segment has one IPv4 subnet, so one that leads to further NICs is first. Throws UsageError if there are several.
 */
export function ipv6Links(dumps: readonly NodeDump[]): { subnet6: string; subnets: string[] }[] {
  const members = dumps.flatMap((dump) =>
    nicsOf(dump).flatMap((nic) =>
      subnets6Of(nic).map((subnet6) => ({ dump, subnet6, subnets: subnetsOf(nic).map(textOf) })),
    ),
  );
  return groupBy(members, ({ subnet6 }) => subnet6).flatMap((group) => {
    const [{ dump, subnets, subnet6 }] = group;
    const isShared = !subnet6.endsWith("/128") && group.some((other) => other.dump !== dump);
    const isJoined = subnets.some((text) => group.every((other) => other.subnets.includes(text)));
    if (!isShared || isJoined) return [];
    const own = [...new Set(group.flatMap((other) => other.subnets))];
    const others = dumps.flatMap(nicsOf).filter((nic) => !subnets6Of(nic).includes(subnet6));
    const needed = own.filter((text) => others.flatMap(subnetsOf).map(textOf).includes(text));
    if (needed.length > 1)
      throw new UsageError(
        `${subnet6} joins the subnets ${needed.join(" and ")}, which both have further nodes; one link with several such subnets is not modelled, so give fewer dumps`,
        2,
      );
    return { subnet6, subnets: [...needed, ...own] };
  });
}

const contains = ({ network, prefixLen }: Subnet, addr: number): boolean =>
  (addr & prefixToMask(prefixLen)) === network;

/** Returns the int32 next hops of the host's routes. */
const gatewaysOf = (dump: NodeDump): number[] =>
  hopsOf(dump).flatMap(({ gateway = "" }) => parseIp4(gateway) ?? []);

/** Returns, for each subnet, the int32 next hop on it that has no dump. */
function undumpedHops(dumps: readonly NodeDump[], subnets: readonly Subnet[]): (number | undefined)[] {
  const gateways = dumps.flatMap(gatewaysOf);
  const own = dumps.flatMap(nicsOf).flatMap(({ addresses }) => addresses.map(({ addr }) => addr));
  return subnets.map((subnet) => {
    // A router cannot be on overlapping subnets. A single address, such as that of 1:1 NAT, has no router.
    const isWider = subnets.some(
      (other) =>
        other.prefixLen > subnet.prefixLen && other.prefixLen < 32 && contains(subnet, other.network),
    );
    return isWider ? undefined : gateways.find((addr) => contains(subnet, addr) && !own.includes(addr));
  });
}

/** Reports whether a host's default route leaves by a NIC without a subnet, as with PPP. */
const hasLoneUplink = (dump: NodeDump): boolean =>
  nicsOf(dump).some(
    ({ name, addresses }) =>
      addresses.length > 0 &&
      addresses.every(({ prefixLen }) => prefixLen === 32) &&
      hopsOf(dump).some(({ isDefault, dev }) => isDefault && dev === name),
  );

/** Returns a lab file without commands. Throws a ScenarioError for an invalid dump. */
export function labFileOfDumps(files: readonly DumpFile[]): string {
  const dumps = files.map(({ name, text }) => parseDump(name, text));
  const allNics = dumps.flatMap(nicsOf);
  const all = allNics.flatMap(subnetsOf);
  const subnets = all.filter((one, i) => all.findIndex((other) => textOf(other) === textOf(one)) === i);

  const links6 = ipv6Links(dumps);
  const hops = undumpedHops(dumps, subnets);
  const hasRouter =
    dumps.length > 1 && hops.filter((hop) => hop !== undefined).length > 1 && links6.length === 0;
  // A link carries the jumbo frames for which its NICs are configured. A router without a dump has their MTU too, as with PPPoE.
  const mtuOn = (subnet: Subnet): string => {
    const nics = allNics.filter(({ addresses }) => addresses.some(({ addr }) => contains(subnet, addr)));
    const mtu = Math.min(MAX_SEGMENT_MTU, Math.max(...nics.map((nic) => nic.mtu)));
    const isNarrow =
      hasRouter && hops[subnets.indexOf(subnet)] !== undefined && mtu < USUAL_MTU && mtu >= MIN_MTU;
    return mtu > USUAL_MTU || isNarrow ? `, mtu: ${mtu}` : "";
  };
  const free = new Set(subnets.map(textOf));
  // These segments come first, because a NIC joins the first one that it has an address in.
  const segments = links6.map(({ subnet6, subnets: shared }, i) => {
    const subnet = shared.find((text) => free.delete(text));
    return `  link${i + 1}: { ${subnet === undefined ? "" : `subnet: ${subnet}, `}subnet6: "${subnet6}" }`;
  });
  for (const [i, subnet] of subnets.entries())
    if (free.has(textOf(subnet)))
      segments.push(`  net${i + 1}: { subnet: ${textOf(subnet)}${mtuOn(subnet)} }`);
  const members = dumps.flatMap((dump) =>
    nicsOf(dump).flatMap((nic) => {
      const index = subnets.findIndex((subnet) => nic.addresses.some(({ addr }) => contains(subnet, addr)));
      return index >= 0 && free.has(textOf(subnets[index])) ? { dump, nic, index } : [];
    }),
  );
  // The NICs of a subnet's further sites must name their segment.
  const moved = groupBy(members, ({ index }) => `${index}`).flatMap((group) =>
    byLink(group)
      .slice(1)
      .flatMap((site, i) => {
        const [{ index }] = site;
        const name = `net${index + 1}-${i + 2}`;
        segments.push(`  ${name}: { subnet: ${textOf(subnets[index])}${mtuOn(subnets[index])} }`);
        return site.map(({ dump, nic }) => ({ dump, key: `, ${name}: ${JSON.stringify(nic.name)}` }));
      }),
  );
  const machines = dumps.map(({ file, machine }, i) => {
    const keys = moved.flatMap(({ dump, key }) => (dump === dumps[i] ? key : [])).join("");
    const isTaken = dumps.slice(0, i).some((other) => other.machine === machine);
    return `  ${machineName(machine)}${isTaken ? `-${i + 1}` : ""}: { import: ${JSON.stringify(file)}${keys} }`;
  });
  const routerNics = hops.flatMap((hop, i) => (hop === undefined ? [] : `net${i + 1}: ${formatIp4(hop)}`));
  if (hasRouter) machines.push(`  ${BETWEEN}: { ${routerNics.join(", ")}, forward: true }`);
  return `---\nsegments:\n${segments.join("\n") || "  {}"}\nmachines:\n${machines.join("\n")}\n---\n`;
}

/**
 * Loads the lab of {@link labFileOfDumps}. Built-in servers stand in for the dumped sockets. `withOutside` adds the
 * machine `outside`. Several nodes always get it, as their router, if the uplink of one has no subnet,
 * or if IPv6 needs a router between them.
 */
export function loadDumps(
  files: readonly DumpFile[],
  seed: number | null,
  withOutside = false,
): LoadedLabFile {
  const loaded = loadLabFile(
    "dumps",
    labFileOfDumps(files),
    seed,
    (name) => files.find((one) => one.name === name)?.text ?? null,
  );
  const standIns = { except: PORT_HOLDERS };
  const machines = loaded.spec.machines.map(
    (machine): MachineSpec =>
      machine.imported === undefined
        ? { ...machine, isInvented: true }
        : { ...machine, imported: { ...machine.imported, standIns } },
  );
  const isAlone = ({ segment }: NicSpec): boolean =>
    loaded.spec.segments.some(({ name, prefixLen }) => name === segment && prefixLen === 32);
  const prefixes = machines
    .map(({ imported }) => (imported === undefined ? "" : nicsOf(imported.dump).flatMap(subnets6Of).join()))
    .filter((text) => text !== "");
  const forward =
    files.length > 1 &&
    (machines.some(
      ({ nics, imported }) => nics.every(isAlone) || (imported && hasLoneUplink(imported.dump)),
    ) ||
      new Set(prefixes).size > 1 ||
      loaded.spec.segments.some(({ subnet6 }) => subnet6 !== undefined));
  const bare = { ...loaded, spec: { ...loaded.spec, machines } };
  return withOutside || forward ? addOutside(bare, forward) : bare;
}

/** Adds the machine `outside` to a lab of dumps that lacks it. */
export function addOutside(loaded: LoadedLabFile, forward = false): LoadedLabFile {
  const { spec } = loaded;
  if (spec.machines.some(({ isOutside }) => isOutside)) return loaded;
  const outside = {
    name: OUTSIDE,
    isOutside: true,
    isInvented: true,
    nics: [],
    forward,
    nameservers: [],
    gateway: null,
    sysctl: [],
  };
  return { ...loaded, spec: { ...spec, machines: [...spec.machines, outside] } };
}
