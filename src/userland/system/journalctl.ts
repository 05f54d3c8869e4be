/** journalctl(1) of systemd 252, for the logs of dockerd, keepalived and the kernel. */

import { MS, SEC } from "../../engine/sim/sim.ts";
import {
  daysFromCivil,
  EPOCH_SECONDS,
  formatRfc3339,
  formatSyslog,
  wallTimeAt,
} from "../../engine/sim/wall-clock.ts";
import type { JournalEntry } from "../../host/journal.ts";
import type { Machine } from "../../host/machine.ts";
import { type Coroutine, sleep } from "../../host/process.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import { readOptions } from "../command/options.ts";
import type { Tool, ToolContext } from "../command/tool.ts";

interface JournalArgs {
  /** Null selects kernel messages. */
  readonly unit: string | null;
  readonly sinceNs: (nowNs: number) => number;
  readonly untilNs: (nowNs: number) => number;
  /** Number of most recent entries to show. */
  readonly lines: number;
  readonly reverse: boolean;
  /** Keep printing new entries (-f). */
  readonly follows: boolean;
  readonly output: string;
  readonly grep: RegExp | null;
}

const LONGS = {
  unit: "u",
  "no-pager": "no-pager",
  lines: "n",
  reverse: "r",
  output: "o",
  since: "S",
  until: "U",
  dmesg: "k",
  boot: "b",
  "pager-end": "e",
  catalog: "x",
  quiet: "q",
  grep: "g",
  follow: "f",
  "no-tail": "no-tail",
  all: "a",
  full: "l",
  "no-hostname": "no-hostname",
  utc: "utc",
};
/** Options that have no effect here: there is one boot, no pager and no message catalog. */
const INERT = new Set(["no-pager", "b", "e", "x", "q", "a", "l", "utc", "no-tail"]);
const OUTPUTS = ["short", "short-precise", "short-iso", "short-full", "cat"];
const DEFAULT_LINES = 10;
/** Polling interval of --follow. */
const POLL_NS = 50 * MS;
const UNITS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86400, w: 604800 };

/**
 * Parses a time such as `-10min`, `5 minutes ago`, `now`, `today`, `04:05` or `2026-11-21 04:05:06`. The
 * result maps the current virtual time to that time.
 */
function parseTimestamp(text: string): (nowNs: number) => number {
  const relative = /^(?:-\s*(\d+)\s*([a-z]+)|(\d+)\s*([a-z]+) ago)$/.exec(text.trim());
  const seconds = UNITS[(relative?.[2] ?? relative?.[4] ?? "")[0] ?? ""];
  if (relative !== null && seconds !== undefined)
    return (now) => now - Number(relative[1] ?? relative[3]) * seconds * SEC;
  if (text === "now") return (now) => now;
  const midnight = (now: number): number => {
    const { year, month, day } = wallTimeAt(now);
    return (daysFromCivil(year, month, day) * 86400 - EPOCH_SECONDS) * SEC;
  };
  if (text === "today") return midnight;
  if (text === "yesterday") return (now) => midnight(now) - 86400 * SEC;
  const absolute = /^(?:(\d{4})-(\d\d)-(\d\d))?(?:(?:^|[ T])(\d\d):(\d\d)(?::(\d\d))?)?$/.exec(text);
  if (absolute === null || text === "") throw new UsageError(`Failed to parse timestamp: ${text}`, 1);
  const [year, month, day, hour, minute, second] = absolute.slice(1).map((part) => Number(part ?? 0));
  const ofDay = (hour * 3600 + minute * 60 + second) * SEC;
  if (year === 0) return (now) => midnight(now) + ofDay;
  return () => (daysFromCivil(year, month, day) * 86400 - EPOCH_SECONDS) * SEC + ofDay;
}

function parse(argv: readonly string[]): JournalArgs {
  // The value of `-n` is optional.
  const words = argv.map((word, i) =>
    (word === "-n" || word === "--lines") && !/^(\d+|all)$/.test(argv[i + 1] ?? "")
      ? `-n${DEFAULT_LINES}`
      : word,
  );
  const { options, operands } = readOptions("journalctl", words, {
    letters: "u:n:ro:S:U:kb::exqg:fal",
    longs: LONGS,
  });
  const found = new Map(options.map(({ option, value }) => [option, value]));
  if (/[^0]/.test(found.get("b") ?? "")) throw new NotModelledError("the journal of another boot");
  const known = ["u", "n", "r", "o", "S", "U", "k", "g", "f"];
  for (const option of found.keys())
    if (!INERT.has(option) && !known.includes(option)) throw new NotModelledError(`journalctl -${option}`);
  if (operands.length > 0) throw new NotModelledError(`journalctl ${operands.join(" ")}`);
  const unit = found.get("u")?.replace(/\.service$/, "") ?? null;
  if (unit === null && !found.has("k"))
    throw new NotModelledError("the journal of all services (journalctl without -u docker or -k)");
  if (unit !== null && unit !== "docker" && unit !== "keepalived")
    throw new NotModelledError(`the journal of ${unit}`);
  const output = found.get("o") ?? "short";
  if (!OUTPUTS.includes(output)) throw new NotModelledError(`journalctl -o ${output}`);
  const grep = found.get("g");
  const follows = found.has("f");
  if (follows && found.has("r"))
    throw new UsageError("Please specify either --reverse or --follow, not both.", 1);
  const lines = found.get("n") ?? (follows && !found.has("no-tail") ? String(DEFAULT_LINES) : "all");
  return {
    unit,
    sinceNs: found.has("S") ? parseTimestamp(found.get("S")!) : () => Number.NEGATIVE_INFINITY,
    untilNs: found.has("U") ? parseTimestamp(found.get("U")!) : () => Number.POSITIVE_INFINITY,
    lines: lines === "all" ? Number.POSITIVE_INFINITY : Number(lines),
    reverse: found.has("r"),
    follows,
    output,
    grep: grep === undefined ? null : new RegExp(grep, grep === grep.toLowerCase() ? "i" : ""),
  };
}

function kernelEntries({ kernel }: Machine): JournalEntry[] {
  return kernel.log.map(({ atNs, text }) => ({ atNs, unit: "", comm: "kernel", pid: 0, text }));
}

function stamp(atNs: number, output: string): string {
  const time = wallTimeAt(atNs);
  const iso = formatRfc3339(time);
  if (output === "short-iso") return `${iso.slice(0, 19)}+0000`;
  if (output === "short-precise") return formatSyslog(time) + iso.slice(19, 26);
  if (output === "short-full") {
    const day = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"][time.weekday];
    return `${day} ${iso.slice(0, 10)} ${iso.slice(11, 19)} UTC`;
  }
  return formatSyslog(time);
}

/** Returns the matching entries, starting at index `from`. */
function selectEntries(
  { unit, grep, sinceNs, untilNs }: JournalArgs,
  machine: Machine,
  from = 0,
): JournalEntry[] {
  const { now } = machine.kernel.sim;
  const [since, until] = [sinceNs(now), untilNs(now)];
  const all = unit === null ? kernelEntries(machine) : machine.journal.entries;
  return all
    .slice(from)
    .filter((entry) => unit === null || entry.unit === unit)
    .filter(({ atNs, text }) => atNs >= since && atNs <= until && (grep === null || grep.test(text)));
}

function textOf(entries: readonly JournalEntry[], { output }: JournalArgs, machine: Machine): string {
  const line = ({ atNs, comm, pid, text }: JournalEntry): string => {
    if (output === "cat") return `${text}\n`;
    const from = pid === 0 ? comm : `${comm}[${pid}]`;
    return `${stamp(atNs, output)} ${machine.hostnameAt(atNs)} ${from}: ${text}\n`;
  };
  return entries.map(line).join("");
}

/** Prints new entries until the process is terminated. */
function* follow(args: JournalArgs, { machine, print }: ToolContext): Coroutine<never> {
  const count = (): number => (args.unit === null ? machine.kernel.log : machine.journal.entries).length;
  print(textOf(selectEntries(args, machine).slice(-args.lines), args, machine));
  for (let seen = count(); ; seen = count()) {
    yield* sleep(POLL_NS);
    print(textOf(selectEntries(args, machine, seen), args, machine));
  }
}

export const journalctl: Tool<JournalArgs, string> = {
  name: "journalctl",
  parse,
  *run(args, context): Coroutine<string> {
    if (args.follows) return yield* follow(args, context);
    const chosen = selectEntries(args, context.machine).slice(-args.lines);
    if (chosen.length === 0) return "-- No entries --\n";
    return textOf(args.reverse ? chosen.reverse() : chosen, args, context.machine);
  },
};
