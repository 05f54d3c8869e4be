/** Adds to the host of a rule file the rules that a container engine would add. */

import { NF_INET_FORWARD } from "../../../engine/core/hooks.ts";
import { interfaceMatches } from "../../../engine/core/interface-pattern.ts";
import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { iptAppend, iptInsert } from "../../../engine/ctl/iptables.ts";
import { nftAddChain, nftTransaction } from "../../../engine/ctl/nft.ts";
import { routeAdd } from "../../../engine/ctl/route.ts";
import type { NftVerdictName } from "../../../engine/netfilter/nft/nft-rule.ts";
import {
  type NftChain,
  type NftRule,
  type NftTable,
  nftOf,
} from "../../../engine/netfilter/nft/nft-table.ts";
import {
  type Chain,
  type Rule,
  type Table,
  type TableName,
  tableKey,
  xtOf,
} from "../../../engine/netfilter/x-tables.ts";
import type { IpFamily } from "../../../engine/wire/ip-address.ts";
import {
  familyOfNumber,
  formatIpNumber,
  type IpNumber,
  ipOfNumber,
  parseIpNumber,
} from "../../../engine/wire/ip-number.ts";
import { IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { isDefault, routesThrough } from "../../../lab/import/entrances.ts";
import type { Publishing } from "../../../lab/orchestrator.ts";
import {
  has,
  intersect,
  ofFamilies,
  overlaps,
  PORT,
  setOf,
  subtract,
  UNROUTED,
} from "../../../lab/rules/ranges.ts";
import { conditionsOf } from "../../../lab/rules/tuple-conditions.ts";
import { CT_ORIGINAL } from "../packet-class.ts";
import { termsOf } from "../watch/matches.ts";
import { ownAddresses } from "../watch/routes.ts";
import { PRIVATE } from "./surface.ts";
import { destinationsOf, rulesBehind } from "./translated.ts";

const familyName = (family: IpFamily) => (family === 6 ? "ip6" : "ip");

const xtTable = (host: NetNs, name: TableName, family: IpFamily): Table | undefined =>
  xtOf(host).find(tableKey(name, familyName(family)));

/** Returns the table that iptables-nft uses. */
const nftTable = (host: NetNs, name: TableName, family: IpFamily): NftTable | undefined =>
  nftOf(host).tables.find((table) => table.name === name && table.family === familyName(family));

/** Returns the chains of both backends that have a name. */
const chainsNamed = (host: NetNs, family: IpFamily, table: TableName, name: string): (Chain | NftChain)[] =>
  [xtTable(host, table, family), nftTable(host, table, family)].flatMap((one) => one?.chain(name) ?? []);

/** Reports whether the rules filter the engine's published ports, but do not say which those are. */
export const lacksPublishedPorts = (host: NetNs, family: IpFamily, engine: Publishing): boolean =>
  chainsNamed(host, family, "filter", engine.userChain).length > 0 &&
  chainsNamed(host, family, "nat", engine.natChain).length === 0;

export interface Container {
  readonly address: IpNumber;
  readonly bridge: NetDevice;
}

/** Returns a container for each typical or named address, on each typical or named bridge. */
export function possibleContainers(host: NetNs, family: IpFamily, engine: Publishing): Container[] {
  const usable = subtract(subtract(ofFamilies(PRIVATE, family), UNROUTED), setOf(ownAddresses(host)));
  const typical = engine.typicalAddresses[family].map((text) => parseIpNumber(text)!);
  const named = rulesBehind(host, chainsNamed(host, family, "filter", engine.userChain))
    .flatMap(destinationsOf)
    .filter((set) => !typical.some((address) => has(set, address)))
    .flatMap((set) => intersect(set, usable).slice(0, 1));
  const devices = host.devices();
  const bridges = devices.filter(({ name }) => engine.bridges.test(name));
  // The last device stands for all that no rule names.
  if (!engine.typicalBridges.every((one) => bridges.some(({ name }) => interfaceMatches(name, one))))
    bridges.push(devices.at(-1)!);
  return [...new Set([...typical, ...named])].flatMap((address) =>
    bridges.map((bridge) => ({ address, bridge })),
  );
}

/** Returns the DNAT rule that a filter rule implies, if it names both the published port and the container's. */
function impliedDnat({ spec: { ip, matches }, chain }: Rule, address: IpNumber): string[] {
  const conditions = matches
    .filter(({ name }) => name !== "set")
    .flatMap((spec) => conditionsOf(spec) ?? termsOf(spec, chain.table.ns)?.flat() ?? []);
  const [published, inner] = [CT_ORIGINAL + PORT, PORT].map(
    (wanted) => conditions.find(({ field }) => field === wanted)?.set,
  );
  if (!published?.length || !inner?.length || overlaps(published, inner)) return [];
  const target = familyOfNumber(address) === 6 ? `[${formatIpNumber(address)}]` : formatIpNumber(address);
  const protocol = ip.proto === IPPROTO_UDP ? "udp" : "tcp";
  return [`-p ${protocol} --dport ${published.join(":")} -j DNAT --to-destination ${target}:${inner.at(-1)}`];
}

export const verdictRule = (verdict: NftVerdictName, chain = ""): NftRule => ({
  handle: 0,
  statements: [{ kind: "verdict", verdict, chain }],
  text: () => `${verdict} ${chain}`.trim(),
  comment: "",
});

/** Forwards each port of the host to a container, by default to the same port. Call it inside `inSnapshot`. */
export function publishAllPorts(
  host: NetNs,
  { address, bridge }: Container,
  { userChain }: Publishing,
): void {
  const family = familyOfNumber(address);
  const { gateway } = routesThrough(bridge, family).find(isDefault)!;
  routeAdd(
    host,
    { family, dst: ipOfNumber(address), dstLen: family === 6 ? 128 : 32, dev: bridge, gateway },
    "replace",
  );
  const filters = xtTable(host, "filter", family)?.chain(userChain)?.rules ?? [];
  const implied = filters.flatMap((rule) => impliedDnat(rule, address));
  for (const rule of [...implied, `-j DNAT --to-destination ${formatIpNumber(address)}`])
    iptAppend(
      host,
      tableKey("nat", familyName(family)),
      "PREROUTING",
      `-m addrtype --dst-type LOCAL ${rule}`,
    );
  const table = nftTable(host, "filter", family);
  if (table === undefined) {
    for (const target of ["ACCEPT", userChain])
      iptInsert(host, tableKey("filter", familyName(family)), "FORWARD", `-j ${target}`);
    return;
  }
  const base = { type: "filter", hook: NF_INET_FORWARD, priority: 0, devices: [] } as const;
  if (table.chain("FORWARD") === undefined)
    nftTransaction(host, () =>
      nftAddChain(host, { family: table.family, table: table.name }, "FORWARD", base, false),
    );
  table.chain("FORWARD")!.rules = [verdictRule("jump", userChain), verdictRule("accept")];
}
