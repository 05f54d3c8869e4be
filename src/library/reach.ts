/** Checks the arguments of the library's `reach` and `diff`. */

import type { DiffOptions, ReachOptions } from "../lab/reach/types.ts";
import { aBoolean, aFunction, aString, oneOf, optional, options } from "../util/arguments.ts";

const QUERY = {
  from: aString,
  to: optional(aString),
  ports: optional(aString),
  protocol: optional(oneOf(["tcp", "udp"])),
  source: optional(aString),
  sourcePorts: optional(aString),
  family: optional(oneOf(["ipv4", "ipv6"])),
  entrance: optional(aString),
  publicAddress: optional(aString),
  onProgress: optional(aFunction),
};
const ASSERTIONS = { onlyOpen: optional(aString), open: optional(aString), shadowed: optional(aBoolean) };

export const diffOptions = (value: unknown): DiffOptions =>
  options(QUERY, true)(value, "diff") as DiffOptions;

export const reachOptions = (value: unknown): ReachOptions =>
  options({ ...QUERY, ...ASSERTIONS }, true)(value, "reach") as ReachOptions;
