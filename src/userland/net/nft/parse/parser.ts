/** Parses nft(8) input into commands (src/parser_bison.y). */

import type { NftTableRef } from "../../../../engine/ctl/nft.ts";
import type { NftObjectKind } from "../../../../engine/netfilter/nft/nft-object.ts";
import type { NftBase } from "../../../../engine/netfilter/nft/nft-table.ts";
import { checkRuleCount } from "../../../../engine/netfilter/size-limits.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import {
  type CommandFields,
  collapseElements,
  type NftCommand,
  type Noun,
  OBJECT_PLURALS,
  OBJECTS,
  OTHER_OBJECTS,
  OTHER_VERBS,
  PLURALS,
  VERBS,
  type Verb,
} from "../command.ts";
import { NftTextError, span, type Token } from "../tokens.ts";
import { CommandReader, type Member } from "./command-reader.ts";
import { readHook, readPolicy } from "./hook.ts";
import { objectKind, readObject, takeKind } from "./object.ts";
import { type ParsedRule, readRule } from "./rule.ts";
import { readElements, readSetBlock } from "./set.ts";
import { updateFault } from "./set-faults.ts";
import { checkUse, withNatFamily } from "./set-use.ts";

/** Commands of a table block that are deferred until its chains exist. */
interface DeferredCommands {
  readonly objects: (() => void)[];
  readonly sets: (() => void)[];
  readonly rules: (() => void)[];
}

/** Releases after nft 1.0.6 have `persist`. Like `owner`, it changes no packet. */
const TABLE_FLAGS: readonly string[] = ["dormant", "owner", "persist"];

export class CommandParser extends CommandReader {
  private ruleCount = 0;

  parse(): readonly NftCommand[] {
    const { cursor } = this;
    for (cursor.skipLines(); cursor.token.kind !== "end"; cursor.skipLines())
      this.attempt(() => {
        this.command(cursor.token);
        if (!cursor.atEnd) cursor.unexpected("end of file or newline or semicolon");
      });
    return collapseElements(this.commands);
  }

  protected command(first: Token): void {
    const { cursor } = this;
    if (OTHER_VERBS.has(first.text)) throw new NotModelledError(`nft ${first.text}`);
    const given = VERBS.find((word) => first.kind === "word" && word === first.text);
    if (given !== undefined) cursor.next();
    const verb = given ?? "add";
    const kind = objectKind(cursor);
    if (kind !== null) {
      this.object(verb, kind, first);
      return;
    }
    const object = cursor.token;
    if (verb === "list" || verb === "reset") if (this.objects(verb, first)) return;
    if (object.kind === "word" && OTHER_OBJECTS.has(object.text))
      throw new NotModelledError(`nft ${verb} ${object.text}`);
    const noun = OBJECTS.find((word) => cursor.take(word)) ?? this.noObject(verb, given !== undefined);
    if (verb === "list" || noun === "ruleset" || noun === "counters") this.list(verb, noun, first);
    else if (noun === "table") this.table(verb, first);
    else if (noun === "chain") this.chain(verb, first);
    else if (noun === "counter") this.counter(verb, first);
    else if (noun === "set" || noun === "map") this.set(verb, noun, first);
    else if (noun === "element") this.element(verb, first);
    else if (noun === "rule") this.rule(verb, first);
    else cursor.unexpected();
  }

  /** `add limit inet filter slow { rate 5/second }` */
  private object(verb: Verb, object: NftObjectKind, first: Token): void {
    const { cursor } = this;
    if (verb === "insert" || verb === "replace" || verb === "flush") cursor.unexpected();
    takeKind(cursor, object);
    const member = this.member();
    const work = verb === "add" || verb === "create" ? readObject(this.ns, cursor, object) : null;
    this.push(verb, "object", first, { ...member, object, work });
  }

  /** `list limits`, `reset quotas table inet filter` */
  private objects(verb: Verb, first: Token): boolean {
    const { cursor } = this;
    const { text } = cursor.token;
    const object = Object.hasOwn(OBJECT_PLURALS, text) ? OBJECT_PLURALS[text] : null;
    if (object === null) return false;
    cursor.next();
    const owner = cursor.take("table") ? this.tableName().ref : undefined;
    const family = owner === undefined ? this.family() : owner.family;
    this.push(verb, "objects", first, { object, family, ...(owner === undefined ? {} : { ref: owner }) });
    return true;
  }

  private noObject(verb: Verb, isVerb: boolean): never {
    const { cursor } = this;
    if (!isVerb && cursor.token.kind === "word") cursor.next();
    return cursor.unexpected(verb === "list" ? "" : "string");
  }

  private list(verb: Verb, noun: Noun, first: Token): void {
    const { cursor } = this;
    if (verb !== "list" && verb !== "flush" && verb !== "reset") cursor.unexpected();
    if (verb === "flush" && noun !== "ruleset") throw new NotModelledError(`nft ${verb} ${noun}`);
    if (verb === "reset" && noun !== "counters") throw new NotModelledError(`nft ${verb} ${noun}`);
    const family = this.family();
    const plural = PLURALS.some((word) => word === noun);
    if (plural && !(noun === "counters" && cursor.take("table"))) {
      this.push(verb, noun, first, { family });
      return;
    }
    const owner = plural ? this.family() : family;
    const table = cursor.identifier();
    const ref = { family: owner ?? "ip", table: table.text } as const;
    const name = plural || noun === "table" ? table : cursor.identifier();
    this.push(verb, noun, first, { family: owner, ref, name: name.text, at: { table, name } });
  }

  private table(verb: Verb, first: Token): void {
    const { cursor } = this;
    const family = this.family() ?? "ip";
    if (verb === "delete" && cursor.take("handle")) {
      const handle = cursor.number();
      this.push(verb, "table", first, { ref: { family, table: "" }, handle });
      return;
    }
    const table = cursor.identifier();
    const ref: NftTableRef = { family, table: table.text };
    const hasBlock = (verb === "add" || verb === "create") && cursor.take("{");
    const index = this.commands.length;
    this.push(verb, "table", first, { ref, at: { table } });
    if (!hasBlock) return;
    const amend = (fields: Partial<NftCommand>): void => {
      this.commands[index] = { ...this.commands[index], ...fields };
    };
    const parts: DeferredCommands = { objects: [], sets: [], rules: [] };
    for (cursor.skipLines(); !cursor.take("}"); cursor.skipLines()) {
      if (cursor.token.kind === "end") cursor.unexpected();
      this.attempt(() => {
        if (cursor.take("comment")) amend({ comment: cursor.comment() });
        else if (cursor.take("flags")) amend({ flags: this.tableFlags() });
        else this.part(ref, table, parts);
        cursor.endItem();
      });
    }
    for (const push of [...parts.objects, ...parts.sets, ...parts.rules]) this.recordErrors(push);
  }

  private tableFlags(): string {
    const flags: string[] = [];
    do {
      const flag = this.cursor.name();
      if (!TABLE_FLAGS.includes(flag.text)) this.cursor.tolerate(`unknown table option ${flag.text}`, flag);
      flags.push(flag.text);
    } while (this.cursor.take(","));
    return flags.join();
  }

  /** Parses one item of a table block. Chains are created first, then counters, sets and rules. */
  private part(ref: NftTableRef, table: Token, { objects, sets, rules }: DeferredCommands): void {
    const { cursor } = this;
    const first = cursor.token;
    const declared = (): CommandFields => {
      const member = this.member({ ref, table });
      return { ...member, at: { ...member.at, command: span(first, member.at.name) } };
    };
    const object = objectKind(cursor);
    if (object !== null) {
      takeKind(cursor, object);
      const fields = { ...declared(), object, work: readObject(this.ns, cursor, object) };
      (object === "flowtable" ? sets : objects).push(() => this.push("add", "object", first, fields));
      return;
    }
    if (!cursor.is("chain") && !cursor.is("counter") && !cursor.is("set") && !cursor.is("map"))
      cursor.unexpected();
    const { text } = cursor.next();
    if (text === "set" || text === "map") {
      const fields = this.setBlock(this.member({ ref, table }), text === "map");
      sets.push(() => this.push("add", text, first, fields));
    } else if (text === "chain") this.chainBlock("add", first, this.member({ ref, table }), rules);
    else {
      const fields = { ...declared(), ...this.counterBody() };
      objects.push(() => this.push("add", "counter", first, fields));
    }
  }

  private chain(verb: Verb, first: Token): void {
    const { cursor } = this;
    if (verb === "delete" && cursor.is("handle")) throw new NotModelledError("nft delete chain handle");
    const member = this.member();
    const rules: (() => void)[] = [];
    if (verb === "add" || verb === "create") this.chainBlock(verb, first, member, rules);
    else if (verb === "delete" || verb === "flush") this.push(verb, "chain", first, member);
    else if (verb === "rename") this.push(verb, "chain", first, { ...member, to: cursor.name().text });
    else cursor.unexpected();
    for (const push of rules) push();
  }

  private chainBlock(verb: Verb, first: Token, member: Member, rules: (() => void)[]): void {
    const { cursor } = this;
    let base: NftBase | null = null;
    let drops: boolean | null = null;
    let comment = "";
    const part = (): void => {
      if (cursor.is("policy") && drops !== null) cursor.tolerate("you cannot set chain policy twice");
      if (cursor.is("type")) base = readHook(this.ns, cursor, member.ref.family);
      else if (cursor.take("policy")) drops = readPolicy(cursor);
      else if (cursor.take("comment")) comment = cursor.comment();
      else if (cursor.is("flags")) throw new NotModelledError(`nft: ${cursor.token.text} of a chain`);
      else {
        const start = cursor.token;
        const rule = this.ruleBody(member.ref);
        const at = { ...member.at, command: rule.location };
        rules.push(() => this.pushRule("add", start, { ...member, rule, at }));
      }
      if (!cursor.atEnd && !cursor.is("}")) cursor.unexpected("end of file or newline or semicolon");
      cursor.endItem();
    };
    if (cursor.take("{"))
      for (cursor.skipLines(); !cursor.take("}"); cursor.skipLines()) {
        if (cursor.token.kind === "end") cursor.unexpected();
        this.attempt(part);
      }
    this.push(verb, "chain", first, { ...member, comment, base, drops });
  }

  private counter(verb: Verb, first: Token): void {
    if (verb === "insert" || verb === "flush") this.cursor.unexpected();
    if (verb === "delete" && this.cursor.is("handle"))
      throw new NotModelledError("nft delete counter handle");
    const member = this.member();
    const counted = verb === "add" || verb === "create" ? this.counterBody() : {};
    this.push(verb, "counter", first, { ...member, ...counted });
  }

  private rule(verb: Verb, first: Token): void {
    const { cursor } = this;
    if (verb !== "add" && verb !== "insert" && verb !== "delete" && verb !== "replace")
      throw new NotModelledError(`nft ${verb} rule`);
    const member = this.member();
    if ((verb === "delete" || verb === "replace") && !cursor.is("handle")) cursor.unexpected("handle");
    const word = ["handle", "position", "index"].find((one) => cursor.take(one)) ?? null;
    const handle = cursor.token;
    const number = word === null ? null : cursor.number();
    const at = { ...member.at, handle };
    if (verb === "delete") {
      this.push(verb, "rule", first, { ...member, handle: number!, at });
      return;
    }
    const byIndex = word === "index";
    const rulePlace = {
      before: verb === "insert",
      handle: byIndex ? null : number,
      index: byIndex ? number : null,
      replaces: verb === "replace",
    };
    const rule = this.ruleBody(member.ref);
    // nft looks ahead for a comment after the rule, so the next token is part of the command's location.
    const command = span(first, cursor.token);
    this.pushRule(verb, first, { ...member, rule, rulePlace, at: { ...at, command } });
  }

  protected ruleBody(ref: NftTableRef, isNested = false): ParsedRule {
    const { cursor } = this;
    checkRuleCount(++this.ruleCount);
    return readRule(this.ns, ref.family, cursor, () => {
      // An anonymous chain cannot hold another (nf_tables_bind_chain).
      if (isNested) throw new NftTextError("too many levels of nesting", cursor.last);
      const rules: ParsedRule[] = [];
      cursor.expect("{");
      for (cursor.skipLines(); !cursor.take("}"); cursor.skipLines()) {
        rules.push(this.ruleBody(ref, true));
        if (!cursor.atEnd) cursor.unexpected("newline or semicolon");
      }
      return rules;
    });
  }

  private pushRule(
    verb: Verb,
    first: Token,
    fields: CommandFields & { ref: NftTableRef; rule: ParsedRule },
  ): void {
    this.push(verb, "rule", first, { ...fields, rule: this.resolveSets(fields.ref, fields.rule) });
  }

  protected resolveSets(ref: NftTableRef, rule: ParsedRule): ParsedRule {
    const specOf = (name: string) => this.specOf(ref, name);
    for (const use of rule.uses) {
      const spec = specOf(use.name);
      checkUse(use, spec);
      if (use.update !== undefined) this.cursor.tolerate(updateFault(spec, use.update), use.location);
    }
    const statements = rule.statements.map((one) => withNatFamily(one, specOf));
    for (const one of statements)
      if (one.kind === "dynamic" && typeof one.use.set === "string") this.markDynamic(ref, one.use.set);
    const chains = rule.chains.map(({ verdict, rules }) => ({
      verdict,
      rules: rules.map((one) => this.resolveSets(ref, one)),
    }));
    return { ...rule, statements, chains };
  }

  protected setBlock({ ref, name, at }: Member, isMap: boolean): CommandFields {
    const { spec, elements, locations } = readSetBlock(this.ns, this.cursor, isMap);
    this.sets.set(`${ref.family} ${ref.table} ${name}`, spec);
    return { ref, name, spec, elements, at: { ...at, elements: locations } };
  }

  private set(verb: Verb, noun: "set" | "map", first: Token): void {
    if (verb === "insert" || verb === "reset") this.cursor.unexpected();
    if (verb === "delete" && this.cursor.is("handle"))
      throw new NotModelledError(`nft delete ${noun} handle`);
    const member = this.member();
    const hasBlock = verb === "add" || verb === "create";
    this.push(verb, noun, first, hasBlock ? this.setBlock(member, noun === "map") : member);
  }

  private element(verb: Verb, first: Token): void {
    if (verb !== "add" && verb !== "create" && verb !== "delete" && verb !== "get") this.cursor.unexpected();
    const { ref, name, at } = this.member();
    const spec = this.specOf(ref, name);
    if (spec === undefined)
      throw new NftTextError("No such file or directory", this.tableExists(ref) ? at.name : at.table);
    if (!this.cursor.is("{")) this.cursor.unexpected("'{' or '$'");
    const { elements, locations } = readElements(this.ns, this.cursor, spec);
    this.push(verb, "element", first, { ref, name, elements, at: { ...at, elements: locations } });
  }
}
