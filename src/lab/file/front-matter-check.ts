/**
 * Validates the names, addresses and quantities of the front matter, and converts it to a {@link LabSpec}.
 */

import { DEVICE_MODULES } from "../../engine/ctl/module.ts";
import { NIC_DRIVERS, type NicDriver } from "../../engine/drivers/nic.ts";
import type { SegmentOptions } from "../../engine/drivers/segment.ts";
import {
  formatCidr,
  formatIp4,
  formatMac,
  parseCidr,
  parseIp4,
  parseMac,
} from "../../engine/wire/address.ts";
import { cidrRange, firstOf, lastOf, rangeHas } from "../../engine/wire/cidr.ts";
import { formatIp, ipInPrefix, parseIp } from "../../engine/wire/ip-address.ts";
import type { FileReader } from "../../host/fs/machine-files.ts";
import { LOCALHOST_IPV6 } from "../../userland/net/localhost-note.ts";
import { isObject } from "../../util/arguments.ts";
import { suggestion } from "../../util/suggestion.ts";
import type { Guess } from "../import/guesses.ts";
import { type LabSpec, type MachineSpec, type NicSpec, nicName, OWNERS, type SegmentSpec } from "../lab.ts";
import { NAME, NAME_RULE } from "../live/lab-command.ts";
import { QUANTITIES, type Quantity, segmentOption } from "../live/segment-option.ts";
import { parseDuration, parseRate } from "../live/units.ts";
import type { YamlPlace } from "../orchestrator.ts";
import { ORCHESTRATORS, PROFILES } from "../registry.ts";
import { type FrontMatter, listedCalls } from "./front-matter.ts";
import { address6In, gateway6Of, ipv6Switch, subnet6Of, subnetText } from "./ipv6-check.ts";
import { importedMachine, isDeviceName } from "./machine-import.ts";
import { withGateway } from "./machine-nat.ts";
import type { PromptNames } from "./prompt-machine.ts";
import { distancesOf } from "./segment-rtt.ts";
import { deviceNameProblem, tunnelSpecs } from "./tunnel-check.ts";

/** The keys of a machine. Any other key names a segment. */
export const MACHINE_KEYS = [
  ...ORCHESTRATORS.map(({ syntax }) => syntax.machineKey),
  "forward",
  "offloads",
  "nat",
  "gateway",
  "gateway6",
  "dns",
  "sysctl",
  "import",
  "listen",
  "observed",
  "alias",
  "owner",
];

/** The machine keys that name a segment if one has that name, because lab files had such segments before the key. */
const SHARED_KEYS = [
  "owner",
  "observed",
  "gateway6",
  "nat",
  "offloads",
  ...ORCHESTRATORS.flatMap(({ syntax }) => (syntax.isKeyReserved ? [] : [syntax.machineKey])),
];

/**
 * Converts front matter to a lab specification. Throws ScenarioError for the first error. `seed` overrides
 * the seed of the lab file, and `readFile` reads the dumps of imported machines.
 */
export function labSpec(
  data: FrontMatter,
  root: YamlPlace,
  seed: number | null,
  readFile: FileReader = () => null,
): LabSpec {
  const segments = Object.entries(data.segments).map(([name, keys]) => segmentSpec(name, keys, root));
  checkOverlap("subnet", segments, data.machines, root);
  checkOverlap("subnet6", segments, data.machines, root);
  const plain = Object.entries(data.machines).map(([name, keys]) =>
    machineSpec(name, keys, segments, root, readFile),
  );
  checkDuplicates(plain, root);
  for (const machine of plain) checkNicNames(machine, root);
  const orchestrators = ORCHESTRATORS.map((kind) => kind.read(data, plain, root));
  const machines = plain.map((machine) => {
    const nat = "nat" in data.segments ? undefined : data.machines[machine.name]["nat"];
    return nat === undefined ? machine : withGateway(machine, nat, plain, root);
  });
  const profile = PROFILES.find(({ name }) => name === data.profile) ?? PROFILES[0];
  const tunnels = tunnelSpecs(data.tunnels, segments, machines, root);
  const encryptionNs = encryptionCost(data, root);
  return {
    seed: seed ?? data.seed ?? 1,
    segments: segments.map((one) => {
      const { rtt } = data.segments[one.name];
      return rtt
        ? { ...one, distances: distancesOf(rtt, one, plain, root.at("segments", one.name, "rtt")) }
        : one;
    }),
    machines,
    tunnels,
    orchestrators,
    profile,
    encryptionNs,
    assumedHarmless:
      data.ipv6 === false ? [...(data["assume-harmless"] ?? []), LOCALHOST_IPV6] : data["assume-harmless"],
    calls: listedCalls(data),
    guesses: guessesOf(data, root),
    ...ipv6Switch(data, segments, machines, tunnels, root),
  };
}

/** Returns the entries of `undecided` that name a machine. */
function guessesOf({ undecided = [], machines }: FrontMatter, root: YamlPlace): Guess[] {
  return undecided.flatMap(({ machine, observed = [], what, remedy }, i) => {
    if (machine === undefined) return [];
    if (!Object.hasOwn(machines, machine))
      throw root
        .at("undecided", i, "machine")
        .error(`unknown machine \`${machine}\`${suggestion(machine, Object.keys(machines))}`);
    return { machine, observed, doubt: { kind: "guessed", what, remedy } };
  });
}

/** Frames wait for decryption without a limit, so a slower machine would miss its heartbeats under load. */
const MAX_ENCRYPTION_NS = 1_000_000;
/** The TCP payload of a full packet in an encrypted overlay. */
const ENCRYPTED_SEGMENT_BITS = 8 * 1372;

function encryptionCost({ "encryption-cost": cost }: FrontMatter, root: YamlPlace): number | undefined {
  if (cost === undefined) return undefined;
  const rate = parseRate(cost);
  const ns =
    cost === "0" ? 0 : rate ? Math.round((ENCRYPTED_SEGMENT_BITS * 1e9) / rate) : parseDuration(cost);
  if (ns !== null && ns <= MAX_ENCRYPTION_NS) return ns;
  throw root
    .at("encryption-cost")
    .error(
      `invalid encryption-cost \`${cost}\`: expected a duration from 0 to 1ms, such as \`3us\`, or a rate from 11Mbit on, such as \`2Gbit\``,
    );
}

/** Returns the machine names and aliases that prompts can use. */
export function promptNames({ machines, prompt }: FrontMatter, root: YamlPlace): PromptNames {
  const names = Object.keys(machines);
  const aliases = new Map<string, string>();
  for (const [name, { alias = [] }] of Object.entries(machines)) {
    for (const one of [alias].flat()) {
      const place = root.at("machines", name, "alias");
      if (typeof one !== "string" || !NAME.test(one))
        throw place.error("`alias`: expected a host name, or a list of host names");
      const owner = names.includes(one) ? one : aliases.get(one);
      if (owner !== undefined && owner !== name)
        throw place.error(`alias \`${one}\` already refers to machine \`${owner}\``);
      aliases.set(one, name);
    }
  }
  if (prompt !== undefined && !names.includes(prompt))
    throw root.at("prompt").error(`unknown machine \`${prompt}\`${suggestion(prompt, names)}`);
  return { machines: names, aliases, fallback: prompt ?? null };
}

/** Returns the delay between commands, in ns. */
export function paceOf({ pace }: FrontMatter, root: YamlPlace): number {
  const paceNs = pace === undefined ? 0 : parseDuration(pace);
  if (paceNs === null)
    throw root.at("pace").error(`invalid pace \`${pace}\`: expected a duration such as \`2s\``);
  return paceNs;
}

const NO_SUBNET = "0.0.0.0/32";

function segmentSpec(name: string, data: FrontMatter["segments"][string], root: YamlPlace): SegmentSpec {
  const place = root.at("segments", name);
  if (!NAME.test(name)) throw place.keyError(`invalid segment name \`${name}\`: ${NAME_RULE}`);
  if (MACHINE_KEYS.includes(name) && !SHARED_KEYS.includes(name))
    throw place.keyError(`\`${name}\` is reserved as a machine key: rename the segment`);
  if (data.subnet === undefined && data.subnet6 === undefined)
    throw place.keyError("`subnet` is missing: add the segment's subnet, such as `192.168.200.0/24`");
  const { subnet = NO_SUBNET } = data;
  const cidr = subnet.includes("/") ? parseCidr(subnet) : null;
  if (cidr === null)
    throw place
      .at("subnet")
      .error(`invalid subnet \`${data.subnet}\`: expected an IPv4 subnet such as 192.168.200.0/24`);
  const network = firstOf(cidrRange(cidr.addr, cidr.prefixLen));
  if (network !== cidr.addr)
    throw place
      .at("subnet")
      .error(`subnet \`${data.subnet}\` has host bits set: use ${formatCidr(network, cidr.prefixLen)}`);
  const options: Partial<SegmentOptions> = {};
  if (data.mtu !== undefined) options.mtu = data.mtu;
  for (const key of Object.keys(QUANTITIES) as Quantity[]) {
    const value = data[key];
    if (value === undefined) continue;
    const option = segmentOption(key, value);
    if (typeof option === "string") throw place.at(key).error(option);
    options[option.option] = option.value;
  }
  const spec = {
    name,
    network,
    prefixLen: cidr.prefixLen,
    gateway: network + 1,
    options,
    ...subnet6Of(data, place),
  };
  if (data.gateway === undefined) return spec;
  return { ...spec, gateway: addressIn(data.gateway, spec, place.at("gateway")) };
}

/** Parses a host address in a segment's subnet. Rejects the network and broadcast addresses. */
function addressIn(text: string, segment: SegmentSpec, place: YamlPlace): number {
  if (subnetText(segment) === NO_SUBNET)
    throw place.error(`segment \`${segment.name}\` has no IPv4 subnet: add \`subnet\``);
  const addr = parseIp4(text);
  if (addr === null)
    throw place.error(
      `invalid address \`${text}\`: expected an IPv4 address such as ${formatIp4(segment.network + 10)}`,
    );
  const range = cidrRange(segment.network, segment.prefixLen);
  const subnet = range.toCidrString();
  if (!rangeHas(range, addr)) throw place.error(`${text} is outside segment \`${segment.name}\` (${subnet})`);
  if (segment.prefixLen < 31 && (addr === firstOf(range) || addr === lastOf(range)))
    throw place.error(
      `${text} is the ${addr === segment.network ? "network" : "broadcast"} address of ${subnet}: use a host address`,
    );
  return addr;
}

/** Separate sites can use the same addresses, but a machine on both segments could reach only one. */
function checkOverlap(
  key: "subnet" | "subnet6",
  all: readonly SegmentSpec[],
  machines: FrontMatter["machines"],
  root: YamlPlace,
): void {
  const segments = all.flatMap((segment) => {
    const subnet = key === "subnet" ? segment : segment.subnet6;
    return subnet === undefined || subnetText(subnet) === NO_SUBNET ? [] : { ...subnet, name: segment.name };
  });
  segments.forEach((b, i) => {
    for (const a of segments.slice(0, i)) {
      if (!ipInPrefix(a.network, b.network, Math.min(a.prefixLen, b.prefixLen))) continue;
      const shared = Object.keys(machines).find((name) =>
        [a, b].every((segment) => Object.hasOwn(machines[name], segment.name)),
      );
      if (shared === undefined) continue;
      const other = `\`${a.name}\` (${subnetText(a)})`;
      throw root
        .at("segments", b.name, key)
        .error(`the subnet overlaps segment ${other}, and \`${shared}\` is on both: use separate subnets`);
    }
  });
}

function machineSpec(
  name: string,
  keys: Record<string, unknown>,
  segments: readonly SegmentSpec[],
  root: YamlPlace,
  readFile: FileReader,
): MachineSpec {
  const place = root.at("machines", name);
  if (!NAME.test(name) || name === "lab")
    throw place.keyError(
      name === "lab"
        ? "`lab` is reserved for the lab console: rename the machine"
        : `invalid machine name \`${name}\`: ${NAME_RULE}`,
    );
  const nics: NicSpec[] = [];
  for (const [key, value] of Object.entries(keys)) {
    const segment = segments.find((one) => one.name === key);
    if (MACHINE_KEYS.includes(key) && segment === undefined) continue;
    const known = [...segments.map((one) => one.name), ...MACHINE_KEYS];
    if (segment === undefined)
      throw place.at(key).keyError(`unknown segment or machine key \`${key}\`${suggestion(key, known)}`);
    if ("import" in keys && isDeviceName(value)) continue;
    if (Array.isArray(value) && value.length > 0)
      nics.push(...value.map((fields, i) => nicSpec(fields, segment, place.at(key, String(i)))));
    else nics.push(nicSpec(value, segment, place.at(key)));
  }
  const onLink = segments.filter(({ name: one }) =>
    nics.some((nic) => nic.segment === one && nic.address !== 0),
  );
  const onLink6 = nics.flatMap(({ segment, address6 }) =>
    address6 === undefined ? [] : segments.find((one) => one.name === segment)!.subnet6!,
  );
  // A segment takes precedence over a machine key with its name.
  const settings = Object.fromEntries(
    Object.entries(keys).filter(([key]) => !segments.some((one) => one.name === key)),
  );
  return {
    name,
    nics,
    ...orchestratorOf(settings, place),
    forward: flag(keys, "forward", place),
    offloads: flag(settings, "offloads", place),
    gateway: gatewayOf(keys["gateway"], onLink, place.at("gateway")),
    ...gateway6Of(settings["gateway6"], onLink6, place.at("gateway6")),
    nameservers: nameserversOf(keys["dns"], place.at("dns")),
    sysctl: sysctlOf(keys["sysctl"], place.at("sysctl")),
    ...("import" in keys ? importedMachine(keys, segments, place, readFile) : {}),
    ...ownerOf(settings["owner"], place),
  };
}

function ownerOf(value: unknown, place: YamlPlace): Pick<MachineSpec, "owner"> {
  if (value === undefined) return {};
  const owner = OWNERS.find((one) => one === value);
  if (owner !== undefined) return { owner };
  throw place.at("owner").error(`\`owner\`: expected me, provider or visitor, found \`${String(value)}\``);
}

function orchestratorOf(keys: Record<string, unknown>, place: YamlPlace): Pick<MachineSpec, "orchestrator"> {
  const [orchestrator, second] = ORCHESTRATORS.flatMap(({ syntax }) => {
    const key = syntax.machineKey;
    if (keys[key] === undefined) return [];
    const problem = syntax.machineKeyProblem(keys[key]);
    if (problem !== null) throw place.at(key).error(`\`${key}\`: ${problem}`);
    return keys[key] === false ? [] : [key];
  });
  if (second !== undefined)
    throw place
      .at(second)
      .keyError(`a machine cannot have both \`${orchestrator}\` and \`${second}\`: remove one of them`);
  return orchestrator === undefined ? {} : { orchestrator };
}

const NIC_KEYS = ["address", "address6", "mac", "driver", "name"];

function deviceNameOf(value: unknown, place: YamlPlace): string {
  if (typeof value !== "string") throw place.error("`name`: expected an interface name, such as `ens3`");
  const isKernelDevice = value === "lo" || DEVICE_MODULES.has(value);
  const problem = isKernelDevice
    ? "the kernel has its own device of that name"
    : deviceNameProblem(value, "ens3");
  if (problem !== null) throw place.error(`invalid NIC name \`${value}\`: ${problem}`);
  return value;
}

function checkNicNames({ name, nics }: MachineSpec, root: YamlPlace): void {
  const names = nics.map(nicName);
  const repeated = nics.find(({ dev }) => names.filter((one) => one === dev).length > 1);
  if (repeated !== undefined)
    throw root
      .at("machines", name, repeated.segment)
      .error(
        `\`${name}\` has two NICs called \`${repeated.dev}\`: give each its own \`name\` (the default is eth0, eth1 and so on, by position)`,
      );
}

function driverOf(value: unknown, place: YamlPlace): NicDriver {
  const driver = NIC_DRIVERS.find((name) => name === (value ?? NIC_DRIVERS[0]));
  if (driver !== undefined) return driver;
  throw place.error(`unknown driver \`${String(value)}\`: expected ${NIC_DRIVERS.join(" or ")}`);
}

function nicSpec(value: unknown, segment: SegmentSpec, place: YamlPlace): NicSpec {
  if (typeof value === "string" && value.includes(":"))
    return {
      segment: segment.name,
      address: 0,
      address6: address6In(value, segment, place),
      mac: null,
    };
  if (typeof value === "string")
    return { segment: segment.name, address: addressIn(value, segment, place), mac: null };
  const fields = isObject(value) ? value : {};
  if (typeof (fields["address"] ?? fields["address6"]) !== "string")
    throw place.error("expected an address, { address: …, mac: … }, or a list of them");
  for (const key of Object.keys(fields))
    if (!NIC_KEYS.includes(key))
      throw place.at(key).keyError(`unknown key \`${key}\`${suggestion(key, NIC_KEYS)}`);
  const nic = {
    segment: segment.name,
    address: "address" in fields ? addressIn(String(fields["address"]), segment, place.at("address")) : 0,
    ...("address6" in fields && { address6: address6In(fields["address6"], segment, place.at("address6")) }),
    ...("driver" in fields && { driver: driverOf(fields["driver"], place.at("driver")) }),
    ...("name" in fields && { dev: deviceNameOf(fields["name"], place.at("name")) }),
  };
  if (fields["mac"] === undefined) return { ...nic, mac: null };
  const mac = parseMac(String(fields["mac"]));
  if (mac === null || (mac.hi & 0x100) !== 0)
    throw place
      .at("mac")
      .error(
        `invalid MAC address \`${String(fields["mac"])}\`: expected a unicast address such as "52:54:00:c8:00:0a"`,
      );
  return { ...nic, mac };
}

function flag(keys: Record<string, unknown>, key: string, place: YamlPlace): boolean {
  const value = keys[key];
  if (value === undefined) return false;
  if (typeof value !== "boolean")
    throw place.at(key).error(`\`${key}\`: expected true or false, found \`${String(value)}\``);
  return value;
}

function gatewayOf(
  value: unknown,
  onLink: readonly SegmentSpec[],
  place: YamlPlace,
): number | null | undefined {
  if (value === undefined) return undefined;
  if (value === false || value === null || value === "none") return null;
  const addr = parseIp4(String(value));
  if (addr === null)
    throw place.error(`invalid gateway \`${String(value)}\`: expected an IPv4 address, or \`none\``);
  const reached = onLink.some(({ network, prefixLen }) => rangeHas(cidrRange(network, prefixLen), addr));
  if (!reached && onLink.length > 0)
    throw place.error(
      `gateway ${String(value)} is outside the machine's subnets (${onLink.map((one) => formatCidr(one.network, one.prefixLen)).join(", ")})`,
    );
  return addr;
}

function nameserversOf(value: unknown, place: YamlPlace): number[] {
  if (value === undefined) return [];
  return (Array.isArray(value) ? value : [value]).map((text: unknown) => {
    const addr = parseIp(String(text));
    if (addr === null)
      throw place.error(
        `invalid name server \`${String(text)}\`: expected an IPv4 address or an IPv6 address`,
      );
    return addr;
  });
}

function sysctlOf(value: unknown, place: YamlPlace): (readonly [string, string])[] {
  if (value === undefined) return [];
  if (!isObject(value)) throw place.error("`sysctl`: expected a mapping such as { net.ipv4.ip_forward: 1 }");
  return Object.entries(value).map(([name, setting]) => [name, String(setting)] as const);
}

function checkDuplicates(machines: readonly MachineSpec[], root: YamlPlace): void {
  const owners = new Map<string, string>();
  for (const { name, nics } of machines)
    for (const { segment, address, address6 = 0, mac } of nics) {
      const ips = [address, address6].filter((addr) => addr !== 0).map((addr) => formatIp(addr));
      for (const text of mac === null ? ips : [...ips, formatMac(mac.hi, mac.lo)]) {
        const owner = owners.get(`${segment} ${text}`);
        if (owner !== undefined)
          throw root
            .at("machines", name, segment)
            .error(`${text} is already assigned to \`${owner}\`: use a unique address for each NIC`);
        owners.set(`${segment} ${text}`, name);
      }
    }
}
