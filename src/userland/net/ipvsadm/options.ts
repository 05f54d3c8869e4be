/** The commands and options of `ipvsadm` 1.31, and the combinations that it accepts. */

import { SCHEDULERS } from "../../../engine/ctl/ipvs.ts";
import { Getopt, type LongOption } from "../../../engine/libxtables/getopt.ts";
import { UsageError } from "../../../util/errors.ts";
import { formatUsage } from "../usage.ts";

/** Each long name with its letters. As for getopt(3), `:` stands for a value and `::` for an optional one. */
type Spellings = Readonly<Record<string, string>>;

const COMMANDS: Spellings = {
  "add-service": "A",
  "edit-service": "E",
  "delete-service": "D",
  clear: "C",
  restore: "R",
  save: "S",
  "add-server": "a",
  "edit-server": "e",
  "delete-server": "d",
  list: "Ll",
  zero: "Z",
  set: "",
  "start-daemon": ":",
  "stop-daemon": ":",
  help: "h",
  version: "v",
};

interface OptionGroup {
  /** The commands that accept these options. */
  readonly commands: RegExp;
  /** If set, the options exclude each other, and messages use this name for them. */
  readonly name?: string;
  readonly options: Spellings;
}

const GROUPS: readonly OptionGroup[] = [
  { commands: /list|save/, options: { numeric: "n" } },
  {
    commands: /service|server|list|zero/,
    name: "service-address",
    options: { "tcp-service": "t:", "udp-service": "u:", "sctp-service": ":", "fwmark-service": "f:" },
  },
  {
    commands: /(add|edit)-service/,
    options: { scheduler: "s:", persistent: "p::", netmask: "M:", ops: "o", pe: ":", "sched-flags": "b:" },
  },
  { commands: /server/, options: { "real-server": "r:" } },
  {
    commands: /(add|edit)-server/,
    name: "forwarding-method",
    options: { gatewaying: "g", masquerading: "m", ipip: "i" },
  },
  { commands: /(add|edit)-server/, options: { weight: "w:", "u-threshold": "x:", "l-threshold": "y:" } },
  {
    commands: /(add|edit)-server/,
    options: { "tun-type": ":", "tun-port": ":", "tun-nocsum": "", "tun-csum": "", "tun-remcsum": "" },
  },
  {
    commands: /list/,
    options: { connection: "c", timeout: "", daemon: "", stats: "", rate: "", exact: "X" },
  },
  { commands: /list/, options: { thresholds: "", "persistent-conn": "", "tun-info": "", nosort: "" } },
  { commands: /list|daemon/, options: { syncid: ":" } },
  {
    commands: /start-daemon/,
    options: {
      "mcast-interface": ":",
      "mcast-group": ":",
      "mcast-port": ":",
      "mcast-ttl": ":",
      "sync-maxlen": ":",
    },
  },
  { commands: /./, options: { ipv6: "6", sort: "" } },
];

const OPTIONS: Spellings = Object.assign({}, ...GROUPS.map(({ options }) => options));
const ALL = Object.entries({ ...COMMANDS, ...OPTIONS });
const SHORT = ALL.map(([, letters]) => (letters === ":" ? "" : letters)).join("");
const LONG = ALL.map(([name, letters]): LongOption => ({ name, key: name, arg: argumentOf(letters) }));

function argumentOf(letters: string): LongOption["arg"] {
  return letters.endsWith("::") ? "optional" : letters.endsWith(":") ? "required" : "none";
}

function synopses(spellings: Spellings): string[] {
  return Object.entries(spellings).map(([name, letters]) => {
    const value = { none: "", required: " VALUE", optional: " [VALUE]" }[argumentOf(letters)];
    return `${/^\w/.test(letters) ? `-${letters[0]}|` : ""}--${name}${name === "set" ? " TCP TCPFIN UDP" : value}`;
  });
}

export const IPVSADM_USAGE = formatUsage("ipvsadm COMMAND [OPTION]...", {
  Commands: synopses(COMMANDS),
  Options: synopses(OPTIONS),
  Schedulers: SCHEDULERS,
});

export interface CommandLine {
  /** The command's long name, and its value or "". */
  readonly command: string;
  readonly value: string;
  /** The values by long name, in the order of the command line. An option without a value has "". */
  readonly options: Map<string, string>;
  readonly rest: string[];
}

export const usage = (message: string): UsageError => new UsageError(message, 2);

export const tryHelp = (): UsageError =>
  new UsageError("Try `ipvsadm -h' or 'ipvsadm --help' for more information.", 255);

const groupOf = (option: string): OptionGroup => GROUPS.find(({ options }) => option in options)!;
const labelOf = (option: string): string => groupOf(option).name ?? option;

/** Splits a command line, and checks that its options suit its command. Throws UsageError. */
export function scan(argv: readonly string[]): CommandLine {
  const getopt = new Getopt(argv, SHORT);
  const rest: string[] = [];
  const first = nextOption(getopt, rest);
  if (first === null || first instanceof UsageError || !(first.name in COMMANDS)) throw tryHelp();
  const options = new Map<string, string>();
  const line = { command: first.name, value: first.value, options, rest };
  if (first.name === "help" || first.name === "version") return line;
  for (let option = nextOption(getopt, rest); option !== null; option = nextOption(getopt, rest)) {
    if (option instanceof UsageError) throw option;
    const { name, value } = option;
    if (name in COMMANDS) throw usage(`invalid option \`${getopt.lastArg}'`);
    if (name === "ipv6" && !options.has("fwmark-service")) throw usage("-6 used before -f\n\n");
    const isRepeated = [...options.keys()].some((other) => labelOf(other) === labelOf(name));
    if (isRepeated && name !== "ipv6" && name !== "sort")
      throw usage(`multiple '${labelOf(name)}' options specified`);
    options.set(name, value);
  }
  checkCombination(line);
  return line;
}

/** Returns the next option or its error, or null at the end. Operands go to `rest`. */
function nextOption(getopt: Getopt, rest: string[]): { name: string; value: string } | UsageError | null {
  for (;;) {
    // popt, which ipvsadm uses, accepts no abbreviations.
    const typed = getopt.args[getopt.index]?.split("=")[0];
    const found = getopt.next(LONG.filter(({ name }) => typed === `--${name}`));
    if (found.kind === "word") rest.push(found.word);
    else if (found.kind === "option") {
      const [name, letters] = ALL.find(
        ([name, letters]) => name === found.key || letters.includes(found.key),
      )!;
      const value = found.value ?? (argumentOf(letters) === "optional" ? getopt.argument() : null);
      return { name, value: value?.replace(/^=/, "") ?? "" };
    } else if (found.kind === "end") {
      for (const word of getopt.args.slice(getopt.index)) rest.push(word);
      return null;
    } else {
      const problem = found.kind === "missing" ? "missing argument" : "unknown option";
      return new UsageError(`${getopt.lastArg}: ${problem}`, 255);
    }
  }
}

function checkCombination({ command, options, rest }: CommandLine): void {
  const extra = rest[command === "set" ? 3 : 0];
  if (extra !== undefined) throw usage(`unexpected argument ${extra}`);
  const names = [...options.keys()];
  const illegal = names.find((name) => !groupOf(name).commands.test(command));
  if (illegal !== undefined)
    throw usage(
      `Illegal '${labelOf(illegal)}' option with the '${command === "clear" ? "flush" : command}' command`,
    );
  const labels = names.map(labelOf);
  const given = (...wanted: string[]): string[] => wanted.filter((label) => labels.includes(label));
  const [subject, second] = given("connection", "service-address", "timeout", "daemon");
  if (second !== undefined)
    throw usage(`The option '${second}' conflicts with the '${subject}' option in the 'list' command`);
  if (subject === undefined || subject === "service-address") return;
  if (
    given("stats", "rate", "thresholds").length > 0 ||
    (subject !== "connection" && options.has("persistent-conn"))
  )
    throw usage("options conflicts in the list command");
}

/** Parses a decimal number from `min` to `max`. Throws UsageError with the text `problem` for anything else. */
export function wholeNumber(text: string, min: number, max: number, problem: string): number {
  const number = /^\+?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (number >= min && number <= max) return number;
  throw usage(problem);
}
