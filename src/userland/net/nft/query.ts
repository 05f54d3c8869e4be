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
  const { noun, ref, name, family } = command;
  const tables = nftTables(ns).filter((table) => family === null || table.family === family);
  switch (noun) {
    case "ruleset":
      return tables.map((table) => listTable(options, table)).join("");
    case "tables":
      return tables.map((table) => `table ${table.family} ${table.name}\n`).join("");
    case "chains":
      return tables
        .map((table) =>
          tableText(
            options,
            table,
            namedChains(table)
              .map((chain) => chainText(options, chain, false))
              .join(""),
          ),
        )
        .join("");
    case "table":
      return listTable(options, nftTable(ns, ref));
    case "chain": {
      const chain = nftChain(ns, ref, name);
      return tableText(withoutHandle(options), chain.table, chainText(options, chain));
    }
    case "counter": {
      const counter = nftCounter(ns, ref, name);
      return tableText(withoutHandle(options), nftTable(ns, ref), counterText(options, counter));
    }
    case "object": {
      const text = objectText(options, nftObject(ns, ref, command.object!, name));
      return tableText(withoutHandle(options), nftTable(ns, ref), text);
    }
    case "set":
    case "map": {
      const set = setText(options, setNamed(ns, command));
      return tableText(withoutHandle(options), nftTable(ns, ref), set);
    }
    case "sets":
    case "maps":
      return tables
        .map((table) => tableText(withoutHandle(options), table, sets(options, table, noun)))
        .join("");
    case "counters":
      return counters(options, countedTables(ns, command));
    default:
      throw new NotModelledError(`nft list ${noun}`);
  }
}

/** Lists all objects of one kind, such as limits or quotas, in the selected tables. */
export function listObjects(options: ListOptions, { ref, family, object }: NftCommand): string {
  const { ns } = options;
  const tables =
    ref.table === ""
      ? nftTables(ns).filter((table) => family === null || table.family === family)
      : [nftTable(ns, ref)];
  return tables
    .filter(({ objects }) => object === "flowtable" || objects.some(({ kind }) => kind === object))
    .map((table) => {
      const texts = table.objects
        .filter(({ kind }) => kind === object)
        .map((one) => objectText(options, one));
      return tableText(withoutHandle(options), table, texts.join(""));
    })
    .join("");
}

/** Lists a set with only the elements that contain the requested keys. */
export function getElements(options: ListOptions, { ref, name, elements }: NftCommand): string {
  const { ns } = options;
  const set = nftSet(ns, ref, name);
  const found = new NftSet(set.name, set.handle, set.spec, nftGetElements(ns, ref, name, elements));
  return tableText(withoutHandle(options), nftTable(ns, ref), setText(options, found));
}

/** Returns the named set or map. A set cannot be listed or flushed as a map, or a map as a set. */
export function setNamed(ns: NetNs, { noun, ref, name }: NftCommand): NftSet {
  const set = nftSet(ns, ref, name);
  if ((set.spec.data !== null) !== (noun === "map")) throw new NftError("ENOENT", "set");
  return set;
}

function sets(options: ListOptions, table: NftTable, noun: "sets" | "maps"): string {
  return table.sets
    .filter(({ spec }) => (spec.data !== null) === (noun === "maps"))
    .map((set) => setText(options, set))
    .join("");
}

/** nft omits a table's handle when it lists only part of the table. */
function withoutHandle(options: ListOptions): ListOptions {
  return { ...options, handles: false };
}

function countedTables(ns: NetNs, { ref, family }: NftCommand): readonly NftTable[] {
  if (ref.table !== "") return [nftTable(ns, ref)];
  return nftTables(ns).filter(
    (table) => (family === null || table.family === family) && table.counters.length > 0,
  );
}

function counters(options: ListOptions, tables: readonly NftTable[]): string {
  return tables
    .map((table) =>
      tableText(
        withoutHandle(options),
        table,
        table.counters.map((counter) => counterText(options, counter)).join(""),
      ),
    )
    .join("");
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
