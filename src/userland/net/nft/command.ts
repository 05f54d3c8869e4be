/** A parsed nft(8) command, and the keywords that start one (src/parser_bison.y). */
import type { NftRulePosition, NftTableRef } from "../../../engine/ctl/nft.ts";
import type { NftObjectBehaviour, NftObjectKind } from "../../../engine/netfilter/nft/nft-object.ts";
import type { NftElement, NftSetSpec } from "../../../engine/netfilter/nft/nft-set.ts";
import type { NftBase, NftFamily } from "../../../engine/netfilter/nft/nft-table.ts";
import type { ParsedRule } from "./parse/rule.ts";
import type { SourceLocation } from "./tokens.ts";

export const VERBS = [
  "add",
  "create",
  "insert",
  "delete",
  "flush",
  "list",
  "reset",
  "replace",
  "rename",
  "get",
] as const;
export const PLURALS = ["ruleset", "tables", "chains", "counters", "sets", "maps"] as const;
export const OBJECTS = [...PLURALS, "table", "chain", "rule", "counter", "set", "map", "element"] as const;

export type Verb = (typeof VERBS)[number];
export type Noun =
  | (typeof OBJECTS)[number]
  /** A stateful object such as a limit, quota or helper. `NftCommand.object` holds its kind. */
  | "object"
  /** All objects of one kind. */
  | "objects";

/** Source locations of the parts of a command, for error messages. */
export interface Locations {
  readonly command: SourceLocation;
  readonly table: SourceLocation;
  /** Location of the chain or counter name. */
  readonly name: SourceLocation;
  readonly handle: SourceLocation;
  readonly elements: readonly SourceLocation[];
}

export interface NftCommand {
  readonly verb: Verb;
  readonly noun: Noun;
  readonly family: NftFamily | null;
  readonly ref: NftTableRef;
  /** Name of the chain or counter, or "". */
  readonly name: string;
  /** Comment of the table, chain or counter. */
  readonly comment: string;
  readonly locations: Locations;
  readonly base: NftBase | null;
  readonly drops: boolean | null;
  readonly rule: ParsedRule | null;
  readonly spec: NftSetSpec | null;
  readonly elements: readonly NftElement[];
  readonly rulePlace: NftRulePosition;
  readonly handle: number;
  readonly packets: number;
  readonly bytes: number;
  /** Table flags. */
  readonly flags: string;
  readonly object: NftObjectKind | null;
  readonly work: NftObjectBehaviour | null;
  /** The new name of a chain. */
  readonly to: string;
}

export type CommandFields = Partial<NftCommand> & { at?: Partial<Locations> };

export const OTHER_VERBS: ReadonlySet<string> = new Set("import export monitor describe destroy".split(" "));
/** Keywords that list all objects of one kind. `ct helpers` is absent because it is two tokens. */
export const OBJECT_PLURALS: Readonly<Record<string, NftObjectKind>> = {
  limits: "limit",
  quotas: "quota",
  synproxys: "synproxy",
  secmarks: "secmark",
  flowtables: "flowtable",
};
export const OTHER_OBJECTS: ReadonlySet<string> = new Set(["meter", "meters", "hooks", "rules"]);

/** The position after the last rule of a chain. */
export const CHAIN_END: NftRulePosition = { before: false, handle: null, index: null, replaces: false };

/**
 * Joins each run of `add element` or `delete element` commands into one command per set (nft_cmd_collapse),
 * because a command takes time in proportion to the size of its set.
 */
export function collapseElements(commands: readonly NftCommand[]): NftCommand[] {
  const groups: NftCommand[][] = [];
  const open = new Map<string, NftCommand[]>();
  for (const command of commands) {
    const { verb, noun, ref, name } = command;
    if ((verb !== "add" && verb !== "delete") || noun !== "element") {
      open.clear();
      groups.push([command]);
      continue;
    }
    const key = `${ref.family} ${ref.table} ${name}`;
    if (open.get(key)?.[0].verb !== verb) open.delete(key);
    const group = open.get(key) ?? [];
    if (group.length === 0) groups.push(group);
    group.push(command);
    open.set(key, group);
  }
  return groups.map((group) => {
    const [first] = group;
    if (group.length === 1) return first;
    const locations = { ...first.locations, elements: group.flatMap((one) => one.locations.elements) };
    return { ...first, locations, elements: group.flatMap((one) => one.elements) };
  });
}
