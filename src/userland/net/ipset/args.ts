/**
 * Command-line parsing for ipset (lib/ipset.c). The command may be a name, an abbreviation or a letter, and
 * options may appear anywhere.
 */
import { SET_TYPES } from "../../../engine/netfilter/ipset/set-type.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { formatUsage } from "../usage.ts";
import { usageError } from "./errors.ts";

export class IpsetArgs {
  command: string = "";
  /** The set name, or "" for all sets. */
  name: string = "";
  /** The arguments after the set name. */
  operands: readonly string[] = [];
  exist: boolean = false;
  quiet: boolean = false;
  sorted: boolean = false;
  terse: boolean = false;
  namesOnly: boolean = false;
  resolve: boolean = false;
  output: string = "";
  file: string = "";
}

/** Each command's name, aliases and number of required arguments. */
const COMMANDS: readonly (readonly [string, readonly string[], number])[] = [
  ["create", ["n", "new", "-N"], 2],
  ["add", ["-A"], 2],
  ["del", ["-D"], 2],
  ["test", ["-T"], 2],
  ["destroy", ["x", "-X"], 0],
  ["list", ["-L"], 0],
  ["save", ["-S"], 0],
  ["restore", ["-R"], 0],
  ["flush", ["-F"], 0],
  ["rename", ["e", "-E"], 2],
  ["swap", ["w", "-W"], 2],
  ["help", ["-h", "-H", "--help"], 0],
  ["version", ["-v", "-V", "--version"], 0],
];
const NAME_ONLY_COMMANDS: ReadonlySet<string> = new Set(["destroy", "list", "save", "flush"]);

/** Maps options without a value to their field in IpsetArgs. */
const SWITCHES: Readonly<Record<string, "exist" | "quiet" | "sorted" | "terse" | "namesOnly" | "resolve">> = {
  "-!": "exist",
  "-exist": "exist",
  "-q": "quiet",
  "-quiet": "quiet",
  "-s": "sorted",
  "-sorted": "sorted",
  "-t": "terse",
  "-terse": "terse",
  "-n": "namesOnly",
  "-name": "namesOnly",
  "-r": "resolve",
  "-resolve": "resolve",
};
const WITH_VALUE: Readonly<Record<string, "output" | "file">> = {
  "-o": "output",
  "-output": "output",
  "-f": "file",
  "-file": "file",
};

export const IPSET_USAGE = formatUsage("ipset [OPTION]... COMMAND [SET] [ARGUMENT]...", {
  Commands: COMMANDS.map(([name]) => name),
  Options: [
    ...Object.keys(SWITCHES),
    ...Object.entries(WITH_VALUE).map(([option, field]) => `${option} ${field.toUpperCase()}`),
  ],
  Types: SET_TYPES.map(({ name }) => name),
});

function commandOf(arg: string): readonly [string, readonly string[], number] {
  const found =
    COMMANDS.find(([name, others]) => name === arg || others.includes(arg)) ??
    COMMANDS.find(([name]) => arg !== "" && name.startsWith(arg));
  if (found === undefined) throw usageError(`No command specified: unknown argument ${arg}`);
  return found;
}

export function parseIpset(argv: readonly string[]): IpsetArgs {
  const positional: string[] = [];
  const given = new IpsetArgs();
  for (let i = 0; i < argv.length; i++) {
    const arg = argv[i].replace(/^--(?=.)/, "-");
    if (Object.hasOwn(SWITCHES, arg)) given[SWITCHES[arg]] = true;
    else if (Object.hasOwn(WITH_VALUE, arg)) {
      if (argv[i + 1] === undefined) throw usageError(`Missing mandatory argument to option ${argv[i]}`);
      given[WITH_VALUE[arg]] = argv[++i];
    } else positional.push(argv[i]);
  }
  if (positional.length === 0) throw usageError("No command specified.");
  if (given.output === "xml") throw new NotModelledError("ipset -o xml");
  const [command, , needed] = commandOf(positional[0]);
  if (positional.length === 1 && needed > 0)
    throw usageError(`Missing mandatory argument to command ${command}`);
  if (positional.length === 2 && needed > 1)
    throw usageError(`Missing second mandatory argument to command ${command}`);
  if (NAME_ONLY_COMMANDS.has(command) && positional.length > 2)
    throw usageError(`Unknown argument ${positional[2]}`);
  return { ...given, command, name: positional[1] ?? "", operands: positional.slice(2) };
}

/** Splits a line of `ipset restore` into arguments. Double quotes protect spaces. */
export function splitLine(line: string): string[] {
  return (line.match(/"[^"]*"|[^ \t\r\n]+/g) ?? []).map((arg) => arg.replace(/^"(.*)"$/, "$1"));
}
