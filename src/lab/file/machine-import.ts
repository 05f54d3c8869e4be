/**
 * Parses the front matter of a machine that is imported from a dump of a real node, such as `node1: { import:
 * node1.dump, listen: { ctr-web.1: { http: 80 } } }`.
 */

import type { Cidr } from "../../engine/wire/address.ts";
import { type IpAddr, ipInPrefix, parseIp } from "../../engine/wire/ip-address.ts";
import type { FileReader } from "../../host/fs/machine-files.ts";
import { suggestion } from "../../util/suggestion.ts";
import { parseDump } from "../import/dump.ts";
import { type ListenSpec, nicsOf } from "../import/import-machine.ts";
import { basename, nameNamespaces } from "../import/names.ts";
import { portHolder, type StandInChooser } from "../import/stand-ins.ts";
import type { MachineSpec, NicSpec, SegmentSpec } from "../lab.ts";
import type { YamlPlace } from "../orchestrator.ts";
import { ORCHESTRATORS } from "../registry.ts";

/** The machine keys that a dump determines. The lab file must not set them, or an address. */
const DUMP_KEYS = [...ORCHESTRATORS.map(({ syntax }) => syntax.machineKey), "forward", "gateway"];
const SERVERS = ["http", "udp-echo"];
const MAX_PORT = 65535;

export const NAMERS = ORCHESTRATORS.map(({ dumps }) => dumps.nameNamespace);

/** The programs whose ports `check` binds itself. */
export const PORT_HOLDERS = ORCHESTRATORS.flatMap(({ dumps }) => dumps.portHolders ?? []);

export const chooseStandIn: StandInChooser = (listener, netns) =>
  ORCHESTRATORS.flatMap(({ dumps }) =>
    dumps.portHolders?.test(listener.program)
      ? portHolder(listener)
      : (dumps.standIn?.(listener, netns) ?? []),
  )[0] ?? null;

/** Tells the name of a NIC from an address. */
export const isDeviceName = (value: unknown): value is string =>
  typeof value === "string" && parseIp(value) === null;

const firstIn = (
  addresses: readonly Cidr[],
  { network, prefixLen }: Pick<SegmentSpec, "network" | "prefixLen">,
): IpAddr | undefined => addresses.find(({ addr }) => ipInPrefix(addr, network, prefixLen))?.addr;

/**
 * Returns the parts of a machine specification that come from its dump. Throws ScenarioError for an error in
 * the lab file or the dump.
 */
export function importedMachine(
  keys: Record<string, unknown>,
  segments: readonly SegmentSpec[],
  place: YamlPlace,
  readFile: FileReader,
): Pick<MachineSpec, "nics" | "imported"> {
  const file = keys.import;
  if (typeof file !== "string" || file === "")
    throw place.at("import").error("`import`: expected the name of a dump file, such as node1.dump");
  for (const key of Object.keys(keys))
    if (DUMP_KEYS.includes(key) || (segments.some(({ name }) => name === key) && !isDeviceName(keys[key])))
      throw place
        .at(key)
        .keyError(
          `\`${key}\` cannot be set on an imported machine, because the dump determines it: remove the key`,
        );
  const text = readFile(file);
  if (text === null)
    throw place.at("import").error(`dump file \`${file}\` not found: the path is relative to the lab file`);
  const dump = parseDump(file, text);
  const namespaces = nameNamespaces(dump, NAMERS);
  // A namespace is also known by the name of its file, which a lab file may have used before the dump named it.
  const names = new Map([
    ...dump.namespaces.slice(1).map(({ path }, i) => [basename(path), namespaces[i + 1].name] as const),
    ...namespaces.map(({ name }) => [name, name] as const),
  ]);
  const isNode = ORCHESTRATORS.some(({ dumps }) => dumps.isNode(dump));
  const servers =
    keys.listen === "dumped"
      ? { listen: {}, standIns: { except: PORT_HOLDERS, choose: chooseStandIn } }
      : { listen: listenOf(keys.listen, names, place.at("listen")) };
  const dumpNics = nicsOf(dump);
  const devices = dumpNics.map(({ name }) => name);
  for (const { name } of segments)
    if (isDeviceName(keys[name]) && !devices.includes(keys[name]))
      throw place.at(name).error(`the dump has no NIC \`${keys[name]}\`${suggestion(keys[name], devices)}`);
  const nics = dumpNics.flatMap(({ name, mac, addresses, addresses6 }): NicSpec[] => {
    const named = segments.find((segment) => keys[segment.name] === name);
    if (named !== undefined)
      return [{ segment: named.name, address: addresses[0]?.addr ?? 0, mac, dev: name }];
    for (const segment of segments) {
      const address = firstIn(addresses, segment);
      if (address !== undefined) return [{ segment: segment.name, address, mac, dev: name }];
      const address6 = segment.subnet6 && firstIn(addresses6, segment.subnet6);
      if (address6 !== undefined) return [{ segment: segment.name, address: 0, address6, mac, dev: name }];
    }
    return [];
  });
  if (nics.length === 0 && dumpNics.some(({ addresses }) => addresses.length > 0))
    throw place
      .at("import")
      .error(
        `no NIC in \`${file}\` has an address in any segment: add a segment with the subnet of one of its NICs`,
      );
  const observed = observedOf(keys, segments, place);
  return { nics, imported: { dump, namespaces, isNode, ...servers, ...observed } };
}

function observedOf(
  { observed }: Record<string, unknown>,
  segments: readonly SegmentSpec[],
  place: YamlPlace,
): { observed?: string[] } {
  if (observed === undefined || segments.some(({ name }) => name === "observed")) return {};
  if (!Array.isArray(observed) || observed.some((code) => typeof code !== "string"))
    throw place.at("observed").error("`observed`: expected a list of cause codes, such as [nat-expired]");
  return { observed };
}

function listenOf(
  value: unknown,
  names: ReadonlyMap<string, string>,
  place: YamlPlace,
): Record<string, ListenSpec> {
  if (value === undefined) return {};
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw place.error("`listen`: expected `dumped`, or a mapping such as { ctr-web.1: { http: 80 } }");
  for (const [name, servers] of Object.entries(value as Record<string, unknown>)) {
    if (!names.has(name))
      throw place
        .at(name)
        .keyError(`the dump has no namespace \`${name}\`${suggestion(name, [...new Set(names.values())])}`);
    if (typeof servers !== "object" || servers === null)
      throw place.at(name).error("expected servers such as { http: 80, udp-echo: 5353 }");
    for (const [server, port] of Object.entries(servers)) {
      if (!SERVERS.includes(server))
        throw place.at(name, server).keyError(`unknown server \`${server}\`${suggestion(server, SERVERS)}`);
      if (!Number.isInteger(port) || (port as number) < 1 || (port as number) > MAX_PORT)
        throw place.at(name, server).error(`\`${server}\`: expected a port from 1 to 65535`);
    }
  }
  return Object.fromEntries(Object.entries(value).map(([name, servers]) => [names.get(name), servers]));
}
