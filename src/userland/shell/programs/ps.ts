/**
 * ps of procps 4.0.2: process selection and output columns. Memory usage is not modelled and is shown as
 * zero.
 */

import { MS, SEC } from "../../../engine/sim/sim.ts";
import { formatCtime, MONTHS, two, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { userName } from "../../../host/fs/accounts.ts";
import { sleep } from "../../../host/process.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { Userland } from "../../command/tool.ts";
import { type Builtin, syncBuiltin } from "../runtime/builtin.ts";
import { isBusybox, type RunningShell } from "../runtime/context.ts";
import { type ProcessRow, processRows } from "../runtime/process-rows.ts";
import type { Io } from "../runtime/streams.ts";

const seconds = (ns: number): number => Math.floor(ns / SEC);
const clock = (total: number): string =>
  `${two(Math.floor(total / 3600))}:${two(Math.floor(total / 60) % 60)}:${two(total % 60)}`;

/** Formats the start time, or the start date if it is more than a day ago. */
function startOf({ startedNs }: ProcessRow, nowNs: number): string {
  const { hour, minute, day, month } = wallTimeAt(startedNs);
  return nowNs - startedNs < 86400 * SEC ? `${two(hour)}:${two(minute)}` : `${MONTHS[month - 1]}${two(day)}`;
}

/** `[[DD-]HH:]MM:SS` */
function elapsed(total: number): string {
  const days = Math.floor(total / 86400);
  const text = clock(total % 86400);
  return days > 0 ? `${two(days)}-${text}` : text.replace(/^00:/, "");
}

const cpuPercent = ({ workNs, startedNs }: ProcessRow, nowNs: number): number =>
  (100 * workNs) / Math.max(nowNs - startedNs, SEC);

interface Column {
  readonly head: string;
  /** Negative for right-aligned columns. */
  readonly width: number;
  text(row: ProcessRow, nowNs: number): string | number;
}

const column = (head: string, width: number, text: Column["text"]): Column => ({ head, width, text });
const terminal = ({ hasTerminal }: ProcessRow): string => (hasTerminal ? "pts/0" : "?");
const work = ({ workNs }: ProcessRow): string => clock(seconds(workNs));

const COLUMNS: Record<string, Column> = {
  pid: column("PID", -7, ({ pid }) => pid),
  ppid: column("PPID", -7, ({ ppid }) => ppid),
  user: column("USER", 8, ({ user }) => user),
  euser: column("EUSER", 8, ({ user }) => user),
  ruser: column("RUSER", 8, ({ user }) => user),
  uid: column("UID", -5, ({ uid }) => uid),
  gid: column("GID", -5, ({ gid }) => gid),
  pcpu: column("%CPU", -4, (row, nowNs) => cpuPercent(row, nowNs).toFixed(1)),
  c: column("C", -2, (row, nowNs) => Math.floor(cpuPercent(row, nowNs))),
  pmem: column("%MEM", -4, () => "0.0"),
  vsz: column("VSZ", -6, () => 0),
  rss: column("RSS", -5, () => 0),
  tty: column("TT", 8, terminal),
  tname: column("TTY", 8, terminal),
  stat: column("STAT", 4, ({ stat }) => stat),
  s: column("S", 1, ({ stat }) => stat[0]),
  stime: column("STIME", 5, startOf),
  start_time: column("START", 5, startOf),
  lstart: column("STARTED", -24, ({ startedNs }) => formatCtime(wallTimeAt(startedNs))),
  time: column("TIME", -8, work),
  bsdtime: column(
    "TIME",
    -6,
    ({ workNs }) => `${Math.floor(seconds(workNs) / 60)}:${two(seconds(workNs) % 60)}`,
  ),
  etime: column("ELAPSED", -11, ({ startedNs }, nowNs) => elapsed(seconds(nowNs - startedNs))),
  etimes: column("ELAPSED", -7, ({ startedNs }, nowNs) => seconds(nowNs - startedNs)),
  comm: column("COMMAND", 15, ({ comm }) => comm),
  ucmd: column("CMD", 15, ({ comm }) => comm),
  args: column("COMMAND", 27, ({ args }) => args),
  cmd: column("CMD", 27, ({ args }) => args),
  ni: column("NI", -3, () => 0),
};
const ALIASES: Record<string, string> = {
  "%cpu": "pcpu",
  "%mem": "pmem",
  vsize: "vsz",
  rssize: "rss",
  tt: "tty",
  state: "s",
  cputime: "time",
  command: "args",
  ucomm: "comm",
};

interface OutputColumn {
  readonly column: Column;
  readonly head: string;
}

const plain = (names: string): OutputColumn[] =>
  names.split(" ").map((name) => ({ column: COLUMNS[name], head: COLUMNS[name].head }));

function usageError(why: string): UsageError {
  const usage = "\n\nUsage: ps [aux] [-ef] [-p PID] [-C NAME] [-u USER] [-o FORMAT] [--sort KEY]";
  return new UsageError(`error: ${why}${usage}`, 1);
}

/** Parses a format such as `pid,comm=NAME`. A custom heading extends to the end of the argument. */
function parseFormat(text: string): OutputColumn[] {
  const [, names, own] = /^([^=]*)(?:=(.*))?$/s.exec(text)!;
  const last = names.split(/[ ,]+/).length - 1;
  return names.split(/[ ,]+/).map((name, i) => {
    const found = COLUMNS[ALIASES[name] ?? name];
    if (found === undefined) throw usageError(`unknown user-defined format specifier "${name}"`);
    return { column: found, head: i === last ? (own ?? found.head) : found.head };
  });
}

interface PsOptions {
  /** A process is shown if any test matches. Without tests, ps shows the processes of this terminal. */
  readonly tests: ((row: ProcessRow) => boolean)[];
  format: OutputColumn[] | null;
  own: OutputColumn[];
  headless: boolean;
  sort: string;
}

const list = (value: string): string[] => value.split(/[ ,]+/);

function takeValue(options: PsOptions, letter: string, value: string): void {
  const words = list(value);
  if (letter === "o") options.own.push(...parseFormat(value));
  else if (letter === "p") options.tests.push(({ pid }) => words.includes(String(pid)));
  else if (letter === "C") options.tests.push(({ comm }) => words.includes(comm));
  else if (letter === "ppid") options.tests.push(({ ppid }) => words.includes(String(ppid)));
  else if (letter === "sort") options.sort = words[0];
  else options.tests.push(({ user, uid }) => words.includes(user) || words.includes(String(uid)));
}

const WITH_VALUE = "opCuU";
/** The real long options that are not modelled. */
const OTHER_LONGS =
  `Group User cols columns context cumulative deselect forest group header headers heading headings
  help info lines quick-pid rows sid tty version width`.split(/\s+/);

/** Parses one cluster of options: System V style with a dash, BSD style without. */
function takeLetters(options: PsOptions, word: string, next: () => string): void {
  const isBsd = !word.startsWith("-");
  const letters = isBsd ? word : word.slice(1);
  for (let i = 0; i < letters.length; i++) {
    const letter = letters[i];
    if (WITH_VALUE.includes(letter) && !(isBsd && letter === "u")) {
      takeValue(options, letter, letters.slice(i + 1) || next());
      return;
    }
    if (isBsd && letter === "u")
      options.format = plain("user pid pcpu pmem vsz rss tname stat start_time bsdtime args");
    else if ("eA".includes(letter) && !isBsd) options.tests.push(() => true);
    else if (isBsd && "ax".includes(letter)) {
      options.tests.push(letters.includes("x") ? () => true : ({ hasTerminal }) => hasTerminal);
      options.format ??= plain("pid tname stat bsdtime args");
    } else if (letter === "f" && !isBsd) {
      const [first, ...others] = plain("user pid ppid c stime tname time cmd");
      options.format = [{ ...first, head: "UID" }, ...others];
    } else if (letter !== "w") throw new NotModelledError(`ps ${word}`);
  }
}

function parse(argv: readonly string[]): PsOptions {
  const options: PsOptions = { tests: [], format: null, own: [], headless: false, sort: "" };
  for (let i = 0; i < argv.length; i++) {
    const word = argv[i];
    const next = (): string => {
      if (argv[i + 1] === undefined) throw usageError("option requires an argument");
      return argv[++i];
    };
    const [, name, value] = /^--([\w-]+)(?:=(.*))?$/.exec(word) ?? [];
    if (/^\d[\d,]*$/.test(word)) takeValue(options, "p", word);
    else if (name === undefined) takeLetters(options, word, next);
    else if (/^no-?head(?:ers?|ings?)$/.test(name)) options.headless = true;
    else if (name === "pid" || name === "user" || name === "ppid" || name === "format" || name === "sort")
      takeValue(options, { pid: "p", user: "u", format: "o" }[name as string] ?? name, value ?? next());
    else if (OTHER_LONGS.includes(name)) throw new NotModelledError(`ps --${name}`);
    else throw usageError("unknown gnu long option");
  }
  return options;
}

/** Adds `ps` itself to the list, either replacing the shell or as its child. */
function withSelf(rows: ProcessRow[], shell: RunningShell, argv: readonly string[]): ProcessRow[] {
  const own = rows.find(({ process }) => process === (shell.process.partOf ?? shell.process));
  const itself = { comm: "ps", args: ["ps", ...argv].join(" "), workNs: 0 };
  if (own === undefined) return rows;
  const stat = own.hasTerminal ? "R+" : "Rs";
  if (own.process?.argv?.[0] === "ps" || shell.isPlaceholder)
    return rows.map((row) => (row === own ? { ...row, ...itself, stat } : row));
  const pid = Math.max(...rows.map((row) => row.pid), own.process!.pid) + 1;
  const startedNs = shell.context.machine.kernel.sim.now;
  return [...rows, { ...own, ...itself, stat, pid, ppid: own.pid, startedNs }];
}

function sorted(rows: ProcessRow[], key: string, nowNs: number): ProcessRow[] {
  if (key === "") return rows;
  const name = key.replace(/^[-+]/, "");
  const found = COLUMNS[ALIASES[name] ?? name];
  if (found === undefined) throw usageError("unknown sort specifier");
  const sign = key.startsWith("-") ? -1 : 1;
  const value = (row: ProcessRow): string => String(found.text(row, nowNs));
  return [...rows].sort((a, b) => sign * value(a).localeCompare(value(b), "en", { numeric: true }));
}

/**
 * Sleeps briefly first, as the real ps needs time to start, so that recently started processes have exec'd.
 */
const procpsPs: Builtin = function* (shell, argv, io) {
  const options = parse(argv);
  yield* sleep(MS);
  const { sim } = shell.context.machine.kernel;
  const { tests, own, sort, headless } = options;
  const columns = own.length > 0 ? own : (options.format ?? plain("pid tname time ucmd"));
  const wanted = (row: ProcessRow): boolean =>
    tests.length === 0
      ? row.hasTerminal || shell.context.userland !== undefined
      : tests.some((test) => test(row));
  const rows = sorted(withSelf(processRows(shell), shell, argv).filter(wanted), sort, sim.now);
  const line = (cells: readonly string[]): string =>
    `${cells
      .map((text, i) => {
        const { width } = columns[i].column;
        if (width < 0) return text.padStart(-width);
        return i === columns.length - 1 ? text : text.slice(0, width).padEnd(width);
      })
      .join(" ")}\n`;
  if (!headless && columns.some(({ head }) => head !== ""))
    io.out.write(line(columns.map(({ head }) => head)));
  for (const row of rows)
    io.out.write(line(columns.map(({ column: { text } }) => String(text(row, sim.now)))));
  return rows.length > 0 ? 0 : 1;
};

/** Runs the ps of busybox in a busybox container, and that of procps elsewhere. */
export const ps: Builtin = (shell, argv, io, run) => {
  const { userland } = shell.context;
  return userland !== undefined && isBusybox(shell.context)
    ? syncBuiltin(() => busyboxPs(userland, shell, io))(shell, argv, io, run)
    : procpsPs(shell, argv, io, run);
};

/** ps of busybox (procps/ps.c): lists the container's processes and ps itself. */
function busyboxPs(
  { pids, command, files }: Userland,
  { process, canExec, isPlaceholder: standsIn }: RunningShell,
  io: Io,
): number {
  const own = canExec || standsIn ? pids.pidOf(process) : pids.allocatePid();
  const rows = new Map([...pids.running()].map(([pid, { comm, user }]) => [pid, { comm, user }]));
  const main = rows.get(1);
  if (main !== undefined) main.comm = command.join(" ");
  rows.set(own, { comm: "ps", user: process.user });
  io.out.write("PID   USER     TIME  COMMAND\n");
  for (const [pid, { comm, user }] of rows) {
    const name = userName(files, user.uid) ?? String(user.uid);
    io.out.write(`${String(pid).padStart(5)} ${name.padEnd(8).slice(0, 8)}  0:00 ${comm}\n`);
  }
  return 0;
}
