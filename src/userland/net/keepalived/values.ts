/** Reads the settings of a block in keepalived.conf. An invalid value is a UsageError with its line. */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import { parseIp4 } from "../../../engine/wire/address.ts";
import { rejectIp6 } from "../../../host/ipv6.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { configError, type Statement } from "./blocks.ts";

export const unmodelled = ({ keyword, args, where }: Statement): NotModelledError =>
  new NotModelledError(`keepalived: ${[keyword, ...args].join(" ")} (${where})`);

/** Returns the last statement with the keyword or one of its synonyms. */
export const find = ({ block }: Statement, ...keywords: string[]): Statement | undefined =>
  block.findLast((statement) => keywords.includes(statement.keyword));

export function required(owner: Statement, keyword: string): Statement {
  const found = find(owner, keyword);
  if (found === undefined) throw configError(owner, `${owner.keyword} ${owner.args[0]} has no ${keyword}`);
  return found;
}

export function integerOf(
  statement: Statement | undefined,
  min: number,
  max: number,
  otherwise = min,
): number {
  if (statement === undefined) return otherwise;
  const value = Number(statement.args[0]);
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw configError(statement, `${statement.keyword} must be a whole number from ${min} to ${max}`);
}

export function addressOf(statement: Statement, text = ""): number {
  rejectIp6(text);
  const addr = parseIp4(text);
  if (addr === null) throw configError(statement, `'${text}' is not an IPv4 address`);
  return addr;
}

export function deviceOf(ns: NetNs, statement: Statement, name = ""): NetDevice {
  const dev = devLoad(ns, name);
  if (dev === undefined) throw configError(statement, `interface ${name} doesn't exist`);
  return dev;
}
