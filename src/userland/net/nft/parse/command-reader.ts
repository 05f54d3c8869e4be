/** Parsing helpers shared by all nft(8) commands: families, tables, names and source locations. */
import type { NetNs } from "../../../../engine/core/net-ns.ts";
import type { NftTableRef } from "../../../../engine/ctl/nft.ts";
import type { NftDynamicSetSpec } from "../../../../engine/netfilter/nft/nft-dynamic-set.ts";
import type { NftSetSpec } from "../../../../engine/netfilter/nft/nft-set.ts";
import { type NftFamily, nftOf } from "../../../../engine/netfilter/nft/nft-table.ts";
import { CHAIN_END, type CommandFields, type NftCommand, type Noun, type Verb } from "../command.ts";
import { Definitions, type Includes } from "../definitions.ts";
import { Cursor, NftTextError, span, type Token, tokenize } from "../tokens.ts";

const NO_LIFE: NftDynamicSetSpec = { dynamic: false, timeouts: false, timeout: 0, gcInterval: 0, states: [] };
const FAMILIES: readonly NftFamily[] = ["ip", "inet", "ip6", "arp", "bridge", "netdev"];

/** Maximum number of errors reported for one input. */
const MAX_ERRORS = 10;

/** The fields of a command that name a chain, set or other member of a table. */
export interface Member {
  readonly ref: NftTableRef;
  readonly name: string;
  readonly at: { readonly table: Token; readonly name: Token };
}

export class CommandReader {
  protected readonly ns: NetNs;
  protected readonly cursor: Cursor;
  protected readonly commands: NftCommand[] = [];
  /** Sets declared so far in this input. */
  protected readonly sets = new Map<string, NftSetSpec>();
  /** Errors found in the input. */
  readonly errors: NftTextError[] = [];

  constructor(ns: NetNs, text: string, includes: Includes) {
    this.ns = ns;
    const definitions = new Definitions(includes);
    this.cursor = new Cursor(definitions.expand(tokenize(text)));
    for (const error of definitions.errors) this.cursor.tolerated.push(error);
  }

  /** Calls `read`. On a syntax error, records it and resumes parsing after the current line. */
  protected attempt(read: () => void): void {
    const { position } = this.cursor;
    if (!this.recordErrors(read)) this.cursor.recover(position);
  }

  /** Calls `work`, and records any error. Reports whether there was none. */
  protected recordErrors(work: () => void): boolean {
    try {
      work();
      return true;
    } catch (error) {
      if (!(error instanceof NftTextError)) throw error;
      if (this.errors.length < MAX_ERRORS) this.errors.push(error);
      return false;
    }
  }

  protected family(): NftFamily | null {
    return FAMILIES.find((family) => this.cursor.take(family)) ?? null;
  }

  protected push(verb: Verb, noun: Noun, first: Token, fields: CommandFields): void {
    const { at, ...rest } = fields;
    const command = at?.command ?? span(first, this.cursor.token);
    this.commands.push({
      verb,
      noun,
      family: null,
      ref: { family: "ip", table: "" },
      name: "",
      comment: "",
      locations: { table: command, name: command, handle: command, elements: [], ...at, command },
      base: null,
      drops: null,
      rule: null,
      spec: null,
      elements: [],
      rulePlace: CHAIN_END,
      handle: 0,
      packets: 0,
      bytes: 0,
      flags: "",
      object: null,
      work: null,
      to: "",
      ...rest,
    });
  }

  /** Parses an optional family and a table name. */
  protected tableName(): { ref: NftTableRef; table: Token } {
    const family = this.family() ?? "ip";
    const table = this.cursor.identifier();
    return { ref: { family, table: table.text }, table };
  }

  /** Parses the name of a member, after that of its table unless the table is given. */
  protected member({ ref, table } = this.tableName()): Member {
    const name = this.cursor.identifier();
    return { ref, name: name.text, at: { table, name } };
  }

  /** `{ packets 5 bytes 70 }` */
  protected counterBody(): { packets: number; bytes: number; comment: string } {
    const { cursor } = this;
    const braces = cursor.take("{");
    if (braces) cursor.skipLines();
    const comment = braces && cursor.take("comment") ? cursor.comment() : "";
    if (braces) cursor.skipLines();
    const packets = cursor.take("packets") ? cursor.number() : 0;
    const bytes = cursor.take("bytes") ? cursor.number() : 0;
    if (braces) cursor.skipLines();
    if (braces) cursor.expect("}");
    return { packets, bytes, comment };
  }

  /** Returns the definition of a set that exists or is declared in this input. */
  protected specOf(ref: NftTableRef, name: string): NftSetSpec | undefined {
    const made = this.sets.get(`${ref.family} ${ref.table} ${name}`);
    return made ?? nftOf(this.ns).find(ref.family, ref.table)?.set(name)?.spec;
  }

  /** Reports whether a table exists or is declared in this input. */
  protected tableExists({ family, table }: NftTableRef): boolean {
    const declares = ({ noun, ref }: NftCommand) =>
      noun === "table" && ref.family === family && ref.table === table;
    return nftOf(this.ns).find(family, table) !== undefined || this.commands.some(declares);
  }

  /**
   * Marks a set declared in this input as dynamic, because a rule updates it (src/evaluate.c
   * stmt_evaluate_set).
   */
  protected markDynamic(ref: NftTableRef, name: string): void {
    const at = this.commands.findIndex(
      (one) =>
        one.spec !== null &&
        one.name === name &&
        one.ref.family === ref.family &&
        one.ref.table === ref.table,
    );
    if (at < 0) return;
    const command = this.commands[at];
    const life = { ...(command.spec!.life ?? NO_LIFE), dynamic: true };
    this.commands[at] = { ...command, spec: { ...command.spec!, life } };
  }
}
