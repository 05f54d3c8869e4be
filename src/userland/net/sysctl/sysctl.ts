/** sysctl(8) from procps 4: reads and writes the kernel parameters of the current namespace. */

import type { SysctlTable } from "../../../engine/core/sysctl.ts";
import { SysError, UsageError } from "../../../util/errors.ts";
import { ignoringErrors } from "../../../util/unless-thrown.ts";
import { readOptions, type Syntax } from "../../command/options.ts";
import type { Tool, ToolContext } from "../../command/tool.ts";
import { formatUsage } from "../usage.ts";
import { configFiles, systemdWrites, withLoadedModules } from "./boot-settings.ts";
import {
  canonicalName,
  expandPattern,
  isPattern,
  readSetting,
  readSettings,
  type Setting,
  writeValue,
} from "./settings.ts";

class SysctlArgs {
  all: boolean = false;
  /** --system: load the files in all system directories. */
  system: boolean = false;
  /** -p: the operands are files to load. */
  load: boolean = false;
  dryRun: boolean = false;
  write: boolean = false;
  quiet: boolean = false;
  ignoreUnknown: boolean = false;
  /** "value" for -n, "name" for -N. */
  show: "both" | "value" | "name" = "both";
  /** -b: print values without newlines. */
  binary: boolean = false;
  /** Output to print instead of doing anything else, as for --help. */
  earlyOutput: Streams | null = null;
  pattern: RegExp | null = null;
  files: string[] = [];
  operands: string[] = [];
}

/** The accumulated output and exit status. */
interface Streams {
  stdout: string;
  stderr: string;
  status: number;
}

const stdoutOnly = (stdout: string): Streams => ({ stdout, stderr: "", status: 0 });

const FLAGS: Readonly<Record<string, (args: SysctlArgs) => void>> = {
  a: (args) => (args.all = true),
  A: (args) => (args.all = true),
  w: (args) => (args.write = true),
  q: (args) => (args.quiet = true),
  e: (args) => (args.ignoreUnknown = true),
  n: (args) => (args.show = "value"),
  b: (args) => {
    args.show = "value";
    args.binary = true;
  },
  V: (args) => (args.earlyOutput = stdoutOnly("sysctl from procps-ng 4.0.2\n")),
  h: (args) => (args.earlyOutput = stdoutOnly(USAGE)),
  d: (args) => (args.earlyOutput = stdoutOnly(USAGE)),
  N: (args) => (args.show = "name"),
  p: (args) => (args.load = true),
  f: (args) => (args.load = true),
  S: (args) => (args.system = true),
  D: (args) => (args.dryRun = true),
  X: (args) => (args.all = true),
  o: () => {},
  x: () => {},
};

const LONG_FLAGS: Readonly<Record<string, string>> = {
  load: "p",
  system: "S",
  "dry-run": "D",
  all: "a",
  write: "w",
  quiet: "q",
  ignore: "e",
  values: "n",
  names: "N",
  binary: "b",
  version: "V",
  help: "h",
};

const USAGE = formatUsage("sysctl [OPTION]... [NAME[=VALUE]]...", {
  Options: [
    // S and D only stand in for options that have no short form.
    ...Object.entries(LONG_FLAGS).map(([name, letter]) =>
      /[SD]/.test(letter) ? `--${name}` : `-${letter}|--${name}`,
    ),
    "-r|--pattern REGEX",
  ],
});

const SYNTAX: Syntax = { letters: "aAbdef::hnNop::qr:VwxX", longs: { ...LONG_FLAGS, pattern: "r" } };
const DEFAULT_FILE = "/etc/sysctl.conf";

function parse(argv: readonly string[]): SysctlArgs {
  const args = new SysctlArgs();
  const { files, operands } = args;
  try {
    const given = readOptions("sysctl", argv, SYNTAX);
    operands.push(...given.operands);
    for (const { option, value } of given.options) {
      if (option === "r") args.pattern = patternOf(value);
      else FLAGS[option](args);
      if ("pf".includes(option) && value !== "") files.push(value);
    }
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    // For an unknown option, sysctl prints the usage text and exits with status 0.
    args.earlyOutput = { stdout: USAGE, stderr: `${error.message}\n`, status: 0 };
  }
  if (args.earlyOutput !== null) return args;
  if (args.load) {
    files.push(...operands.splice(0));
    if (files.length === 0) files.push(DEFAULT_FILE);
  }
  const hasQuery = args.all || args.system || args.pattern !== null;
  if (operands.length === 0 && files.length === 0 && !hasQuery) throw new UsageError(USAGE, 1);
  return args;
}

/** Compiles the pattern of `-r`. An invalid one matches nothing (pattern_match in procps). */
const patternOf = (text: string): RegExp => ignoringErrors(() => new RegExp(text), /(?!)/);

function procPath(name: string): string {
  return `/proc/sys/${name.replace(/[./]/g, (separator) => (separator === "." ? "/" : "."))}`;
}

function show(args: SysctlArgs, name: string, value: string, out: Streams): void {
  if (args.pattern !== null && !args.pattern.test(name)) return;
  if (args.show === "value") out.stdout += args.binary ? value : `${value}\n`;
  else out.stdout += args.show === "name" ? `${name}\n` : `${name} = ${value}\n`;
}

function reportError(args: SysctlArgs, name: string, error: SysError, out: Streams): void {
  if (error.code === "ENOENT") {
    if (args.ignoreUnknown) return;
    out.stderr += `sysctl: cannot stat ${procPath(name)}: No such file or directory\n`;
  } else if (error.code === "EACCES") {
    out.stderr += `sysctl: permission denied on key "${name}"\n`;
  } else {
    out.stderr += `sysctl: setting key "${name}": Invalid argument\n`;
  }
  out.status = 1;
}

/** Prints a parameter, or all parameters below a directory. */
function read(args: SysctlArgs, table: SysctlTable, name: string, out: Streams): void {
  const below = table.names().filter((candidate) => candidate.startsWith(`${name}.`));
  try {
    if (below.length === 0) show(args, name, table.get(name), out);
    else for (const each of below) show(args, each, table.get(each), out);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    reportError(args, name, error, out);
  }
}

function write(args: SysctlArgs, table: SysctlTable, { name, value }: Setting, out: Streams): void {
  try {
    if (args.dryRun) table.get(name);
    else
      writeValue(
        (text) => table.set(name, text),
        value,
        table.has(name) ? table.get(name).split("\t").length : 1,
      );
    if (!args.quiet) show(args, name, value, out);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    if (error.code === "ENOENT" && table.names().includes(name)) {
      // The parameter exists, and its value names something that does not.
      out.stderr += `sysctl: setting key "${name}": No such file or directory\n`;
      out.status = 1;
    } else reportError(args, name, error, out);
  }
}

/** Flushes the output on a terminal, so that values and errors appear in the order in which they occurred. */
function flushToTerminal({ isTerminal, print, printError }: ToolContext, out: Streams): void {
  if (isTerminal !== true) return;
  (printError ?? print)(out.stderr);
  print(out.stdout);
  out.stdout = "";
  out.stderr = "";
}

/** Writes settings in order. A pattern applies to all matching names that no other setting specifies. */
function writeAll(args: SysctlArgs, settings: readonly Setting[], context: ToolContext, out: Streams): void {
  const table = context.ns.sysctl;
  for (const setting of settings) {
    flushToTerminal(context, out);
    if (setting.name === "") {
      out.stderr += "sysctl: Path is not under /proc/sys/: /proc/sys/\n";
      out.status = 1;
    } else if (!isPattern(setting.name)) write(args, table, setting, out);
    else
      for (const name of expandPattern(setting.name, table.names(), settings))
        write(args, table, { ...setting, name }, out);
  }
}

function apply(args: SysctlArgs, arg: string, context: ToolContext, out: Streams): void {
  const setting = readSetting(arg);
  if (setting !== null) writeAll(args, [setting], context, out);
  else if (args.write) {
    out.stderr += "sysctl: command line(0): invalid syntax, continuing...\n";
    out.status = 1;
  } else read(args, context.ns.sysctl, canonicalName(arg), out);
}

/** Loads settings from files. All files are parsed before the first value is written. */
function load(args: SysctlArgs, context: ToolContext, out: Streams): void {
  const { files } = context;
  const all: Setting[] = [];
  for (const file of args.files) {
    const text = file === "-" ? context.stdin : files.get(file);
    if (text === undefined) {
      out.stderr += `sysctl: cannot open "${file}": No such file or directory\n`;
      out.status = 1;
      continue;
    }
    const { settings, bad } = readSettings(text);
    for (const line of bad) out.stderr += `sysctl: ${file}(${line}): invalid syntax, continuing...\n`;
    all.push(...settings);
  }
  // In that unit, `sysctl --ignore -p` stands in for systemd's own program.
  const isSystemd = args.ignoreUnknown && !args.system && context.machine.runningUnit === "systemd-sysctl";
  writeAll(args, isSystemd ? withLoadedModules(context.machine, systemdWrites(all)) : all, context, out);
}

/** Returns the files for --system. Unlike systemd, it reads /etc/sysctl.conf last. */
function systemFiles({ files }: ToolContext): string[] {
  const sorted = configFiles(files, "sysctl.d");
  return files.has(DEFAULT_FILE) ? [...sorted, DEFAULT_FILE] : sorted;
}

function run(args: SysctlArgs, context: ToolContext): Streams {
  const table = context.ns.sysctl;
  if (args.earlyOutput !== null) {
    const only = { ...args.earlyOutput };
    flushToTerminal(context, only);
    return only;
  }
  const out: Streams = { stdout: "", stderr: "", status: 0 };
  const files = args.system ? systemFiles(context) : args.files;
  if (args.system && !args.quiet) for (const file of files) out.stdout += `* Applying ${file} ...\n`;
  if (files.length > 0) load({ ...args, files }, context, out);
  else if (args.all || (args.pattern !== null && args.operands.length === 0))
    for (const name of table.names()) show(args, name, table.get(name), out);
  for (const arg of args.operands) apply(args, arg, context, out);
  return out;
}

export const sysctl: Tool<SysctlArgs, Streams> = {
  name: "sysctl",
  parse,
  run,
};
