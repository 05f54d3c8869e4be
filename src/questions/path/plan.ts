/** Validates the options of a path check, for the command line, the prompt and the library. */
import { SEC } from "../../engine/sim/sim.ts";
import { parseDuration, TIME_UNITS } from "../../engine/sim/time-units.ts";
import { failEndpoint, failUsage, parseTarget } from "../ends.ts";
import type { PathOptions } from "./types.ts";

const MAX_IDLE_DAYS = 7;
const MAX_ASSERTED = 1_000_000;

export const PATH_FLAGS = {
  from: "--from",
  to: "--to",
  minIdle: "--min-idle",
  minConnections: "--min-connections",
  minRate: "--min-rate",
  keepsAddress: "--keeps-address",
} as const satisfies Record<keyof PathOptions, string>;

/** A command line gives its numbers as text. */
export type GivenOptions = { readonly [K in keyof PathOptions]?: PathOptions[K] | string };

/** A minimum of 0 asserts nothing. */
export interface PathPlan {
  readonly from: string;
  readonly to: string;
  readonly minIdleSec: number;
  readonly minConnections: number;
  readonly minRate: number;
  readonly keepsAddress: boolean;
}

/** Throws UsageError, which names an option with `nameOf`. */
export function planPath(
  given: GivenOptions,
  nameOf: (key: keyof PathOptions) => string = (key) => PATH_FLAGS[key],
): PathPlan {
  const minimum = (key: keyof PathOptions, value: number, max: number, expected: string): number => {
    if (given[key] === undefined) return 0;
    if (value > 0 && value <= max) return value;
    return failUsage(`check: ${nameOf(key)} ${given[key]}: expected ${expected}`);
  };
  const to = given.to ?? failEndpoint(`check: name the server with ${nameOf("to")} ADDRESS:PORT[/udp]`);
  const from = given.from ?? failEndpoint(`check: name the client with ${nameOf("from")} MACHINE[/NETNS]`);
  parseTarget(to);
  const idleNs = minimum(
    "minIdle",
    parseDuration(given.minIdle ?? "") ?? 0,
    MAX_IDLE_DAYS * TIME_UNITS.d,
    `a duration up to ${MAX_IDLE_DAYS}d, such as 90s or 10m`,
  );
  const count = Number.isInteger(Number(given.minConnections)) ? Number(given.minConnections) : 0;
  return {
    from,
    to,
    minIdleSec: idleNs / SEC,
    minConnections: minimum("minConnections", count, MAX_ASSERTED, `an integer from 1 to ${MAX_ASSERTED}`),
    minRate: minimum(
      "minRate",
      Number(given.minRate),
      MAX_ASSERTED,
      `a number above 0, up to ${MAX_ASSERTED}`,
    ),
    keepsAddress: given.keepsAddress === true,
  };
}
