/** Reads the settings of a block in keepalived.conf. */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import { parseIp4 } from "../../../engine/wire/address.ts";
import { rejectIp6 } from "../../../host/ipv6.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { type ConfigFile, complain, type Statement } from "./blocks.ts";
import { configError } from "./lines.ts";

export const unmodelled = ({ keyword, args, where }: Statement): NotModelledError =>
  new NotModelledError(`keepalived: ${[keyword, ...args].join(" ")} (${where})`);

/** Returns the last statement with the keyword or one of its synonyms. */
export const find = ({ block }: Statement, ...keywords: string[]): Statement | undefined =>
  block.findLast((statement) => keywords.includes(statement.keyword));

/** Returns the statements of a block that have the keyword. */
export const findAll = ({ block }: Statement, keyword: string): Statement[] =>
  block.filter((statement) => statement.keyword === keyword);

/** Returns the lines of all inner blocks with the keyword, because repeated blocks add up. */
export const itemsOf = (owner: Statement, keyword: string): Statement[] =>
  findAll(owner, keyword).flatMap(({ block }) => block);

/** Returns the statements of all `global_defs` blocks that have the keyword. */
export const globalsOf = ({ statements }: ConfigFile, keyword: string): Statement[] =>
  statements.flatMap((one) => (one.keyword === "global_defs" ? findAll(one, keyword) : []));

/** Keeps the first of the statements that have the same name, as keepalived does. */
export function firstOfEach(all: readonly Statement[], nameOf: (one: Statement) => string): Statement[] {
  const first = new Map<string, Statement>();
  for (const one of all)
    if (first.has(nameOf(one))) complain(one, `${nameOf(one)} is repeated - ignoring`);
    else first.set(nameOf(one), one);
  return [...first.values()];
}

export function required(owner: Statement, keyword: string): Statement {
  const found = find(owner, keyword);
  if (found === undefined) throw configError(owner, `${owner.keyword} ${owner.args[0]} has no ${keyword}`);
  return found;
}

const rangeText = ({ keyword }: Statement, min: number, max: number): string =>
  `${keyword} must be a whole number from ${min} to ${max}`;

/** Throws UsageError for an invalid value. */
export function requiredInteger(statement: Statement, min: number, max: number): number {
  const value = Number(statement.args[0]);
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw configError(statement, rangeText(statement, min, max));
}

/** keepalived complains of an invalid value. It then takes the leading digits, except of a priority, or else the default. */
export function integerOf(
  statement: Statement | undefined,
  min: number,
  max: number,
  otherwise = min,
): number {
  if (statement === undefined) return otherwise;
  const isWhole = /^[-+]?\d+$/.test(statement.args[0]);
  const given = Number.parseInt(statement.args[0], 10);
  const fits = given >= min && given <= max && (isWhole || statement.keyword !== "priority");
  const value = fits ? given : otherwise;
  if (!isWhole || !fits) complain(statement, `${rangeText(statement, min, max)} - using ${value}`);
  return value;
}

export function addressOf(statement: Statement, text = ""): number {
  rejectIp6(text);
  const addr = parseIp4(text);
  if (addr === null) throw configError(statement, `'${text}' is not an IPv4 address`);
  return addr;
}

export function deviceOf(ns: NetNs, statement: Statement, name = ""): NetDevice {
  const dev = devLoad(ns, name);
  if (dev !== undefined) return dev;
  if (globalsOf(statement.file, "dynamic_interfaces").length > 0)
    throw new NotModelledError(`keepalived: a start before ${name} exists (${statement.where})`);
  throw configError(statement, `interface ${name} doesn't exist`);
}
