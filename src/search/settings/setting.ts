/** One form for all the objects that an operator writes. The corrections edit it, and the history compares it. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Passage } from "../../engine/core/provenance.ts";
import type { Cidr } from "../../engine/wire/address.ts";
import { formatIpNumber, parseIpSpan } from "../../engine/wire/ip-number.ts";
import type { FaultObject } from "../../inspect/failure/object.ts";
import type { Step } from "../../inspect/fix/remedy.ts";
import type { CauseCode } from "../../inspect/types.ts";
import type { Attachment } from "../../lab/network/underlay.ts";
import type { Clause, Role } from "../../lab/rules/clause.ts";
import type { RuleView } from "../../lab/rules/view.ts";

/** A word of a listing, and its offset there. */
export interface Token {
  readonly value: string;
  readonly at: number;
  /** Its text, if the listing writes a prefix as a range. */
  readonly range?: string;
}

export interface Field extends Token, Pick<Clause, "isOriginal" | "mask"> {
  readonly role: Role;
  /** The object whose listing has it. For a rule that looks up a set, that is an element of the set. */
  readonly owner: Listed;
}

/** A clause with the places of its words in a listing. */
export interface PlacedClause extends Clause, Partial<Pick<NamedSet, "add">> {
  /** The offset of its keyword. */
  readonly at: number;
  /** Its alternatives. A concatenation or a map has several fields in each. */
  readonly choices: readonly (readonly Field[])[];
}

/** An object as its own tool lists it. */
export interface Listed {
  readonly ns: NetNs;
  readonly object: FaultObject;
  readonly code: CauseCode;
  /** Starts a sentence, as in `Rule 2 of nat PREROUTING`. */
  readonly title: string;
  readonly text: string;
  /** The commands that have made or changed it, the latest first. */
  readonly makers: readonly Passage[];
  /** Returns the steps that put the object with another listing in its place. */
  replace(text: string): Step[];
  /** Returns the steps that keep it, and add one with another listing. It is absent if there can be only one. */
  readonly extend?: ((text: string) => Step[]) | undefined;
}

export interface NamedSet {
  elementOf(text: string): Listed;
  /** Returns the steps that add an element with these values. */
  add(values: readonly string[], protocol: string): Step[];
}

/** One kernel object, or one value of it. It has the fields of {@link Listed} if a tool lists it in words that can be edited. */
export interface Setting extends Partial<Listed> {
  readonly object: FaultObject;
  readonly code: CauseCode;
  /** Settings with the same key replace each other. */
  readonly key: string;
  /** A noun phrase that follows "has". It includes the value. */
  readonly phrase: string;
  /** The steps that make and remove it; absent if that is never a repair. */
  readonly set?: Step[];
  readonly unset?: Step[];
  /** Making it leaves another value in place. */
  readonly isAdditive?: true;
  /** Another value must be removed first. */
  readonly isExclusive?: true;
  /** Packets can change it, as they do the endpoint of a WireGuard peer. */
  readonly mayBeLearned?: boolean;
  /** It only holds rules or elements. */
  readonly isContainer?: true;
  /** The interface that it belongs to. With `isDevice`, it is the existence of that interface. */
  readonly dev?: NetDevice;
  readonly isDevice?: true;
  /** A rule has no `set` and `unset`, because its steps depend on its neighbours. */
  readonly rule?: RuleView;
  /** The destinations of a route. */
  readonly prefix?: Cidr;
  /** The only MAC address whose frames it concerns, as {@link macNumber} gives it. */
  readonly mac?: number | undefined;
  /** Present if the setting is an address of an interface. */
  readonly address?: Attachment;
}

export const macNumber = (hi: number, lo: number): number => hi * 2 ** 32 + (lo >>> 0);

/** A setting with the place of each value in its listing. */
export type ListedSetting = Setting & Listed & { readonly clauses: readonly PlacedClause[] };

/** Returns a setting whose phrase quotes its listing. Without a `key`, no other setting replaces it. */
export function quoted(noun: string, listed: Listed & Partial<Setting>): Setting & Listed {
  const phrase = `the ${noun} \`${listed.text}\``;
  return { key: phrase, phrase, ...listed };
}

/** Returns the fields with these roles, except the negated ones and those of conntrack's tuple. */
export function fieldsOf({ clauses }: ListedSetting, ...roles: Role[]): Field[] {
  // The finders call this for each pair of rules, and `flatMap` is several times slower.
  const found: Field[] = [];
  for (const { isNegated, choices } of clauses)
    for (const choice of isNegated ? [] : choices)
      for (const field of choice) if (roles.includes(field.role) && !field.isOriginal) found.push(field);
  return found;
}

export const valuesOf = (setting: ListedSetting, ...roles: Role[]): string[] =>
  fieldsOf(setting, ...roles).map(({ value }) => value);

export type Change = readonly [old: Token, value: string];

/** Returns a listing with other words in place of some. */
export const rewritten = (text: string, changes: readonly Change[]): string =>
  changes
    .toSorted(([a], [b]) => b.at - a.at)
    .reduce(
      (whole, [{ at, value: old, range }, value]) =>
        whole.slice(0, at) +
        (range ? parseIpSpan(value)!.map(formatIpNumber).join("-") : value) +
        whole.slice(at + (range ?? old).length),
      text,
    );
