/** Finds the place of each value in the listing of its object, so that a correction can be printed. */

import { parseIpSpan } from "../../engine/wire/ip-number.ts";
import { type Choice, type Clause, clauseOf, prefixOfSpan } from "../../lab/rules/clause.ts";
import type { Field, Listed, ListedSetting, NamedSet, PlacedClause, Setting } from "./setting.ts";

/** Returns the offset of a whole word, or -1. */
function offsetOf(text: string, word: string, from: number): number {
  const isPart = (character = ""): boolean => /[\w./-]/.test(character);
  let at = text.indexOf(word, from);
  while (at >= 0 && (isPart(text[at - 1]) || isPart(text[at + word.length]))) at = text.indexOf(word, at + 1);
  return at;
}

/** `from` is the offset of the choice. A range that equals a prefix is corrected as that prefix. */
function fieldsAt(owner: Listed, { isOriginal, mask }: Clause, { values }: Choice, from: number): Field[] {
  let end = from;
  return values.map(([role, text]) => {
    const at = from < 0 ? -1 : offsetOf(owner.text, text, end);
    end = at + text.length;
    const span = (role === "src" || role === "dst") && text.includes("-") ? parseIpSpan(text) : null;
    const prefix = span && prefixOfSpan(span);
    return {
      owner,
      role,
      at,
      isOriginal,
      mask,
      ...(prefix ? { value: prefix, range: text } : { value: text }),
    };
  });
}

/** The clauses must be in the order of the listing. One that it spells in another way, or only implies, has no value to correct. */
export function settingOf(
  owner: Setting & Listed,
  clauses: readonly Clause[],
  comment = "",
  setNamed?: (name: string) => NamedSet,
): ListedSetting {
  const text =
    comment === "" ? owner.text : owner.text.replace(`"${comment}"`, (all) => " ".repeat(all.length));
  let cursor = 0;
  const place = (clause: Clause): PlacedClause => {
    const { keyword, spell, part, isNegated } = clause;
    const at = keyword === "" ? cursor : offsetOf(text, keyword, cursor);
    const set = spell && clause.set !== undefined ? setNamed!(clause.set) : undefined;
    const choices = spell?.().map((one) =>
      set
        ? fieldsAt(set.elementOf(one.text), clause, one, 0)
        : fieldsAt(owner, clause, one, offsetOf(text, one.text, at)),
    );
    if (at < 0 || choices === undefined || choices.flat().some((field) => field.at < 0))
      return { ...clauseOf("other"), part, isNegated, at, choices: [] };
    cursor = at + keyword.length;
    return { ...clause, at, choices, ...(set && { add: set.add }) };
  };
  return { ...owner, clauses: clauses.map(place) };
}
