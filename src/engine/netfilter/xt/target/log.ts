/** The LOG target (libxt_LOG.c, net/netfilter/xt_LOG.c). */
import { parseNumber } from "../../../libxtables/names.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { quoteArg } from "../../../libxtables/values.ts";
import { nfLogPacket } from "../../nf-log.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface LogTarget {
  readonly name: "LOG";
  /** The syslog level, from 0 to 7. */
  readonly level: number;
  readonly prefix: string;
  /** XT_LOG_* bits; see {@link FLAGS}. */
  readonly flags: number;
}

/** Level names as `iptables -L` prints them. */
const LEVELS: readonly string[] = ["emerg", "alert", "crit", "err", "warn", "notice", "info", "debug"];

/** The names that --log-level accepts for each level. */
const LEVEL_ALIASES: readonly (readonly string[])[] = [
  ["emerg", "panic"],
  ["alert"],
  ["crit"],
  ["error"],
  ["warning"],
  ["notice"],
  ["info"],
  ["debug"],
];
const DEFAULT_LEVEL = 4;

/** Option names and XT_LOG_* bits, in print order. */
const FLAGS: readonly (readonly [string, number])[] = [
  ["log-tcp-sequence", 1],
  ["log-tcp-options", 2],
  ["log-ip-options", 4],
  ["log-uid", 8],
  ["log-macdecode", 32],
];

const PREFIX_MAX = 29;

function parseLevel(text: string): number {
  const number = parseNumber(text);
  if (number !== null && number <= 7) return number;
  const level = LEVEL_ALIASES.findIndex((names) => names.includes(text));
  if (level < 0) parameterProblem(`log level "${text}" unknown\n`);
  return level;
}

function parsePrefix(text: string): string {
  if (text.includes("\n")) parameterProblem("Newlines not allowed in --log-prefix");
  return text.slice(0, PREFIX_MAX);
}

function flagNames(flags: number): string[] {
  return FLAGS.filter(([, bit]) => (flags & bit) !== 0).map(([name]) => name);
}

export const LOG: XtTarget<LogTarget> = {
  name: "LOG",
  family: "both",
  options: [
    { name: "log-level", arg: true },
    { name: "log-prefix", arg: true, minLength: 1 },
    ...FLAGS.map(([name]) => ({ name, arg: false })),
  ],
  init: () => ({ name: "LOG", level: DEFAULT_LEVEL, prefix: "", flags: 0 }),
  parse: ({ name, value }, { flags }) => {
    if (name === "log-level") return { level: parseLevel(value) };
    if (name === "log-prefix") return { prefix: parsePrefix(value) };
    return { flags: flags | FLAGS.find((entry) => entry[0] === name)![1] };
  },
  onlyLogs: true,
  save: ({ level, prefix, flags }) =>
    (prefix === "" ? "" : ` --log-prefix ${quoteArg(prefix)}`) +
    (level === DEFAULT_LEVEL ? "" : ` --log-level ${level}`) +
    flagNames(flags)
      .map((name) => ` --${name}`)
      .join(""),
  print: ({ level, prefix, flags }, numeric) => {
    const quoted = prefix === "" ? "" : ` prefix "${prefix}"`;
    if (numeric) return ` LOG flags ${flags} level ${level}${quoted}`;
    const names = flagNames(flags).map((name) => ` ${name.slice(4)}`);
    return ` LOG level ${LEVELS[level]}${names.join("")}${quoted}`;
  },
  start: (_, ns) => {
    ns.kernel.nfLogSyslog = true;
  },
  run:
    ({ prefix, flags }) =>
    (skb, ns, _, inDev, outDev) => {
      nfLogPacket(ns, skb, inDev, outDev, prefix, flags);
      return XT_CONTINUE;
    },
};
