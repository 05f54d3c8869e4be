/**
 * nstat(8) from iproute2 6.1: shows how /proc/net/snmp and /proc/net/netstat changed since the previous run.
 */

import { NotModelledError, UsageError } from "../../util/errors.ts";
import { fnmatch } from "../../util/fnmatch.ts";
import { readOptions } from "../command/options.ts";
import type { Tool } from "../command/tool.ts";
import { netstatRows, snmp6Rows, snmpRows } from "./snmp-files.ts";
import { formatUsage } from "./usage.ts";

const USAGE = formatUsage("nstat [OPTION]... [PATTERN]...", {
  Options: [
    "-a|--ignore",
    "-z|--zeros",
    "-r|--reset",
    "-s|--noupdate",
    "-n|--nooutput",
    "-j|--json",
    "-p|--pretty",
    "-V|--version",
  ],
});
const LONGS = {
  help: "h",
  ignore: "a",
  scan: "d",
  json: "j",
  nooutput: "n",
  pretty: "p",
  reset: "r",
  noupdate: "s",
  interval: "t",
  version: "V",
  zeros: "z",
};
const FAILED = 255;
/** The default history file. NSTAT_HISTORY overrides it. */
const HISTORY = "/tmp/.nstat.u0";
/** Settings and gauges, which nstat omits because they are not counters. */
const NOT_COUNTERS = new Set([
  "IpForwarding",
  "IpDefaultTTL",
  "TcpRtoAlgorithm",
  "TcpRtoMin",
  "TcpRtoMax",
  "TcpMaxConn",
  "TcpCurrEstab",
]);

interface NstatArgs {
  readonly letters: ReadonlySet<string>;
  readonly patterns: readonly string[];
}

interface CounterDelta {
  readonly name: string;
  readonly value: number;
  /**
   * Whether the counter is below its value in the history, which happens in another namespace or after a
   * reboot.
   */
  readonly overflow: boolean;
}

function parse(argv: readonly string[]): NstatArgs {
  const { options, operands } = readOptions("nstat", argv, {
    letters: "h?vVzrnasd:t:jp",
    longs: LONGS,
    status: FAILED,
    usage: USAGE,
  });
  const letters = new Set<string>();
  for (const { option, value } of options) {
    if (option === "d") throw new NotModelledError("nstat -d (sampling in the background)");
    if (option === "t" && !(Number.parseInt(value, 10) > 0))
      throw new UsageError("nstat: invalid time constant divisor", FAILED);
    letters.add(option);
  }
  if (letters.has("h") || letters.has("?")) throw new UsageError(USAGE, FAILED);
  return { letters, patterns: operands };
}

function line(name: string, value: number, overflow = false): string {
  return `${name.padEnd(32)}${String(value).padEnd(16)}   0.0${overflow ? " (overflow)" : ""}\n`;
}

function readHistory(text: string | undefined): Map<string, number> | null {
  if (text === undefined || text === "") return null;
  const rows = text.split("\n").map((row) => row.split(/\s+/));
  return new Map(rows.filter((row) => row.length > 1).map(([name, value]) => [name, Number(value)]));
}

function json(shown: readonly CounterDelta[], pretty: boolean): string {
  const kernel = Object.fromEntries(shown.map(({ name, value }) => [name, value]));
  return `${JSON.stringify({ kernel }, null, pretty ? 4 : 0)}\n`;
}

export const nstat: Tool<NstatArgs, string> = {
  name: "nstat",
  parse,
  run({ letters, patterns }, { ns, files, env }) {
    if (letters.has("v") || letters.has("V")) return "nstat utility, iproute2-6.1.0\n";
    const file = env?.get("NSTAT_HISTORY") ?? HISTORY;
    const history = letters.has("r") ? null : readHistory(files.get(file));
    const wanted = (name: string): boolean =>
      patterns.length === 0 || patterns.some((pattern) => fnmatch(pattern, name));
    const now = [...snmpRows(ns), ...snmp6Rows(ns), ...netstatRows(ns)]
      .flatMap(({ table, entries }) => entries.map(([name, value]) => ({ name: table + name, value })))
      .filter(({ name }) => !NOT_COUNTERS.has(name));
    if (!letters.has("s")) {
      const kept = now
        .filter(({ value }) => value > 0 || letters.has("z"))
        .map(({ name, value }) => line(name, wanted(name) ? value : (history?.get(name) ?? value)));
      files.set(file, `#kernel\n${kept.join("")}`);
    } else if (letters.has("r")) files.delete(file);
    if (letters.has("n")) return "";
    const shown = now
      .map(({ name, value }): CounterDelta => {
        const before = letters.has("a") ? 0 : (history?.get(name) ?? 0);
        return { name, value: Math.max(value - before, 0), overflow: value < before };
      })
      .filter(({ name, value }) => wanted(name) && (value > 0 || letters.has("z")));
    if (letters.has("j")) return json(shown, letters.has("p"));
    return `#kernel\n${shown.map(({ name, value, overflow }) => line(name, value, overflow)).join("")}`;
  },
};
