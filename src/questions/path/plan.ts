/** The options of a path check. */
import { SEC } from "../../engine/sim/sim.ts";
import { parseDuration, TIME_UNITS } from "../../engine/sim/time-units.ts";
import { anInteger, check, parsed } from "../../util/arguments.ts";
import { FROM, toOption } from "../ends.ts";
import { aSwitch, type Option, type Values } from "../options.ts";
import type { PathOptions } from "./types.ts";

const MAX_IDLE_DAYS = 7;
const MAX_ASSERTED = 1_000_000;

/** `minIdle` is converted to seconds. */
export const PATH_OPTIONS = {
  from: FROM,
  to: toOption("the server of one path"),
  minIdle: {
    value: "time",
    help: "fail unless a connection survives this idle time, such as 10m",
    check: parsed(`a duration up to ${MAX_IDLE_DAYS}d, such as 90s or 10m`, (text) => {
      const ns = parseDuration(text) ?? 0;
      return ns > 0 && ns <= MAX_IDLE_DAYS * TIME_UNITS.d ? ns / SEC : null;
    }),
    role: "assertion",
  },
  minConnections: {
    value: "n",
    help: "fail unless the client can hold this many connections",
    check: anInteger(1, MAX_ASSERTED),
    isNumber: true,
    role: "assertion",
  },
  minRate: {
    value: "n",
    help: "fail unless the path sustains this many new connections per second",
    check: check(`a number above 0, up to ${MAX_ASSERTED}`, (value) =>
      typeof value === "number" && value > 0 && value <= MAX_ASSERTED ? value : null,
    ),
    isNumber: true,
    role: "assertion",
  },
  keepsAddress: { ...aSwitch("fail unless the server sees the client's address"), role: "assertion" },
} satisfies Record<keyof PathOptions, Option>;

export type PathPlan = Values<typeof PATH_OPTIONS>;

export const hasAssertion = (plan: PathPlan): boolean =>
  Object.entries<Option>(PATH_OPTIONS).some(
    ([key, { role }]) => role === "assertion" && Boolean(plan[key as keyof PathPlan]),
  );
