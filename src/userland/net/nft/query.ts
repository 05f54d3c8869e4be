/** The read-only commands of nft(8), `list` and `get`, and `reset` (src/rule.c, do_command_list). */
import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  NftError,
  nftChain,
  nftCounter,
  nftResetCounter,
  nftTable,
  nftTables,
} from "../../../engine/ctl/nft.ts";
import { nftObject } from "../../../engine/ctl/nft-object.ts";
import { nftGetElements, nftSet } from "../../../engine/ctl/nft-set.ts";
import { NftSet } from "../../../engine/netfilter/nft/nft-set.ts";
import type { NftTable } from "../../../engine/netfilter/nft/nft-table.ts";
import { NotModelledError } from "../../../util/errors.ts";
import type { NftCommand } from "./command.ts";
import { chainText, counterText, listTable, namedChains, objectText, tableText } from "./list.ts";
import type { ListOptions } from "./list-options.ts";
import { setText } from "./list-set.ts";

export function list(options: ListOptions, command: NftCommand): string {
  const { ns } = options;
  const { noun, ref, name } = command;
  const tables = tablesOf(ns, command);
  const inTable = (text: string): string => partText(options, nftTable(ns, ref), [text]);
  switch (noun) {
    case "ruleset":
      return tables.map((table) => listTable(options, table)).join("");
    case "tables":
      return tables.map((table) => `table ${table.family} ${table.name}\n`).join("");
    case "chains": {
      const chainsOf = (table: NftTable) =>
        namedChains(table).map((chain) => chainText(options, chain, false));
      return tables.map((table) => tableText(options, table, chainsOf(table).join(""))).join("");
    }
    case "table":
      return listTable(options, nftTable(ns, ref));
    case "chain":
      return inTable(chainText(options, nftChain(ns, ref, name)));
    case "counter":
      return inTable(counterText(options, nftCounter(ns, ref, name)));
    case "object":
      return inTable(objectText(options, nftObject(ns, ref, command.object!, name)));
    case "set":
    case "map":
      return inTable(setText(options, setNamed(ns, command)));
    case "sets":
    case "maps":
      return tables.map((table) => partText(options, table, sets(options, table, noun))).join("");
    case "counters":
      return counters(options, countedTables(ns, command));
    default:
      throw new NotModelledError(`nft list ${noun}`);
  }
}

/** Lists all objects of one kind, such as limits or quotas, in the selected tables. */
export function listObjects(options: ListOptions, command: NftCommand): string {
  const { ns } = options;
  const { ref, object } = command;
  const tables = ref.table === "" ? tablesOf(ns, command) : [nftTable(ns, ref)];
  const texts = tables.map((table) => {
    const found = table.objects.filter(({ kind }) => kind === object).map((one) => objectText(options, one));
    return found.length === 0 && object !== "flowtable" ? "" : partText(options, table, found);
  });
  return texts.join("");
}

/** Lists a set with only the elements that contain the requested keys. */
export function getElements(options: ListOptions, { ref, name, elements }: NftCommand): string {
  const { ns } = options;
  const set = nftSet(ns, ref, name);
  const found = new NftSet(set.name, set.handle, set.spec, nftGetElements(ns, ref, name, elements));
  return partText(options, nftTable(ns, ref), [setText(options, found)]);
}

/** Returns the named set or map. A set cannot be listed or flushed as a map, or a map as a set. */
export function setNamed(ns: NetNs, { noun, ref, name }: NftCommand): NftSet {
  const set = nftSet(ns, ref, name);
  if ((set.spec.data !== null) !== (noun === "map")) throw new NftError("ENOENT", "set");
  return set;
}

function sets(options: ListOptions, table: NftTable, noun: "sets" | "maps"): string[] {
  return table.sets
    .filter(({ spec }) => (spec.data !== null) === (noun === "maps"))
    .map((set) => setText(options, set));
}

/** nft omits a table's handle when it lists only part of the table. */
function partText(options: ListOptions, table: NftTable, members: readonly string[]): string {
  return tableText({ ...options, handles: false }, table, members.join(""));
}

const tablesOf = (ns: NetNs, { family }: NftCommand): NftTable[] =>
  nftTables(ns).filter((table) => family === null || table.family === family);

function countedTables(ns: NetNs, command: NftCommand): readonly NftTable[] {
  if (command.ref.table !== "") return [nftTable(ns, command.ref)];
  return tablesOf(ns, command).filter(({ counters }) => counters.length > 0);
}

function counters(options: ListOptions, tables: readonly NftTable[]): string {
  const textsOf = (table: NftTable) => table.counters.map((counter) => counterText(options, counter));
  return tables.map((table) => partText(options, table, textsOf(table))).join("");
}

/** Lists the counters and then zeroes them. */
export function reset(options: ListOptions, command: NftCommand): string {
  const { ns } = options;
  if (command.noun === "counter") {
    const counter = nftCounter(ns, command.ref, command.name);
    const text = list(options, command);
    nftResetCounter(counter);
    return text;
  }
  const tables = countedTables(ns, command);
  const text = counters(options, tables);
  for (const table of tables) for (const counter of table.counters) nftResetCounter(counter);
  return text;
}
