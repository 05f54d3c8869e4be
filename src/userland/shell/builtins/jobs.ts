/**
 * Builtins and programs for job control and time: sleep, wait, kill, jobs, timeout, pgrep, pkill, pidof and
 * killall.
 */

import { TIME_UNITS } from "../../../engine/sim/time-units.ts";
import { type Coroutine, type Process, sleep } from "../../../host/process.ts";
import { parseSignal, SIGNALS } from "../../../host/signals.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { ignoringErrors } from "../../../util/unless-thrown.ts";
import { helpError, readOptions, type Syntax, tryHelp } from "../../command/options.ts";
import { getopt } from "../../text/utility.ts";
import { execProgram } from "../programs/wrappers.ts";
import { during } from "../runtime/activity.ts";
import { type Builtin, eachOperand, syncBuiltin } from "../runtime/builtin.ts";
import { pidOf, processAt, processesAt, type RunningShell, waitChild } from "../runtime/context.ts";
import { commOf, processRows } from "../runtime/process-rows.ts";
import { signalTable } from "../runtime/signal-table.ts";
import type { Io } from "../runtime/streams.ts";
import { sleepers } from "../runtime/upcoming.ts";

/** Parses a duration such as `1.5`, `200ms` or `2m` and returns nanoseconds. */
function duration(name: string, text: string, status: number): number {
  if (/^inf(inity)?$/i.test(text)) return Number.POSITIVE_INFINITY;
  const found = /^(\d+\.?\d*|\.\d+)(ms|[smhd])?$/.exec(text);
  if (found === null) throw helpError(name, `invalid time interval ‘${text}’`, status);
  return Math.round(Number(found[1]) * TIME_UNITS[found[2] ?? "s"]);
}

const sleepCommand: Builtin = ({ process, state }, argv) => {
  if (argv.length === 0) throw helpError("sleep", "missing operand");
  let total = 0;
  for (const word of argv) total += duration("sleep", word, 1);
  const activity = { kind: "sleep", passage: state.position.command, durationNs: total } as const;
  return during(process, activity, sleepFor(process, total));
};

function* sleepFor(process: Process, totalNs: number): Coroutine<number> {
  if (totalNs === Number.POSITIVE_INFINITY) for (;;) yield { queues: [] };
  sleepers.add(process);
  try {
    yield* sleep(totalNs);
  } finally {
    sleepers.delete(process);
  }
  return 0;
}

/** During `wait`, a trap runs immediately rather than after the command. */
const wait: Builtin = function* (shell, argv, io) {
  const { state } = shell;
  state.isWaiting = true;
  try {
    return yield* during(
      shell.process,
      { kind: "wait", passage: state.position.command },
      waitForJobs(shell, argv, io),
    );
  } finally {
    state.isWaiting = false;
  }
};

/** Returns the job with the number of a word such as `%1`. */
const jobOf = ({ state }: RunningShell, word: string): Process | undefined =>
  [...state.jobs].find(([, number]) => word[0] === "%" && Number(word.slice(1)) === number)?.[0];

function* waitForJobs(shell: RunningShell, argv: readonly string[], io: Io): Coroutine<number> {
  const jobs = [...shell.state.jobs.keys()];
  if (argv[0] === "-n") {
    while (jobs.length > 0 && jobs.every((job) => job.exitStatus === null))
      yield { queues: jobs.map((job) => job.exited) };
    const ended = jobs.find((job) => job.exitStatus !== null);
    if (ended !== undefined) shell.state.jobs.delete(ended);
    return ended?.exitStatus ?? 127;
  }
  const words = argv.filter((word) => !word.startsWith("-"));
  let status = 0;
  for (const word of words.length === 0 ? jobs.map((job) => String(pidOf(shell.context, job))) : words) {
    const job = jobOf(shell, word) ?? jobs.find((one) => pidOf(shell.context, one) === Number(word));
    const before = shell.state.reaped.get(Number(word));
    if (job === undefined && before !== undefined) {
      status = before;
      continue;
    }
    if (job === undefined) {
      io.err.write(`${shell.prefix()}wait: pid ${word} is not a child of this shell\n`);
      status = 127;
      continue;
    }
    while (job.exitStatus === null) yield { queues: [job.exited] };
    status = words.length > 0 ? job.exitStatus : 0;
    shell.state.jobs.delete(job);
    shell.state.reaped.set(pidOf(shell.context, job), job.exitStatus);
  }
  return status;
}

function signalNumber(text: string): number {
  const number = /^(?:SIG)?EXIT$/i.test(text) ? 0 : parseSignal(text);
  if (number === null) throw new UsageError(`bash: kill: ${text}: invalid signal specification`, 1);
  return number;
}

/**
 * Sends a signal. Inside a container, PID 1 receives only the signals that it handles, so SIGKILL and SIGSTOP
 * are ignored.
 */
function send({ context }: RunningShell, process: Process, signal: number): void {
  const isInit = context.userland !== undefined && pidOf(context, process) === 1;
  if (signal === 0 || (isInit && (signal === SIGNALS.KILL || signal === SIGNALS.STOP))) return;
  process.kill(signal);
}

const signalTo = syncBuiltin((shell, argv, io) => {
  let signal = 15;
  const targets = [...argv];
  if (targets[0] === "-l") {
    const number = targets[1] === undefined ? null : parseSignal(targets[1]);
    const [name] = Object.entries(SIGNALS).find(([, one]) => one === (number ?? 0) % 128) ?? [];
    io.out.write(name === undefined ? signalTable() : /^\d/.test(targets[1]) ? `${name}\n` : `${number}\n`);
    return 0;
  }
  if (targets[0] === "-s" || targets[0] === "-n") signal = signalNumber(targets.splice(0, 2)[1] ?? "");
  else if (/^-[A-Za-z0-9]+$/.test(targets[0] ?? "")) signal = signalNumber(targets.shift()!.slice(1));
  if (targets[0] === "--") targets.shift();
  if (targets.length === 0)
    throw new UsageError(
      "kill: usage: kill [-s sigspec | -n signum | -sigspec] pid | jobspec ... or kill -l [sigspec]",
      2,
    );
  return eachOperand(io, targets, (target) => {
    const job = jobOf(shell, target);
    const pid = Math.abs(job === undefined ? Number(target) : pidOf(shell.context, job));
    if (Number.isNaN(pid)) {
      const problem = /^%\d+$/.test(target) ? "no such job" : "arguments must be process or job IDs";
      return `${shell.prefix()}kill: ${target}: ${problem}`;
    }
    const isPrompt = pid === shell.state.pid && processAt(shell.context, pid) === undefined;
    // An interactive shell uses a new process for each line. Untrapped signals do not terminate it.
    if (isPrompt && signal !== 9 && !shell.process.trapped.has(signal)) return null;
    const process = isPrompt ? shell.process : processAt(shell.context, pid);
    if (process === undefined) return `${shell.prefix()}kill: (${target}) - No such process`;
    send(shell, process, signal);
    return null;
  });
});

/** A process that signals itself handles the signal before it continues. */
const kill: Builtin = function* (shell, argv, io, run) {
  const status = yield* signalTo(shell, argv, io, run);
  const { context, process } = shell;
  if (
    process.hasPendingSignal &&
    [pidOf(context, process), shell.state.pid].some((pid) => argv.includes(String(pid)))
  )
    yield* sleep(0);
  return status;
};

const jobs = syncBuiltin((shell, argv, io) => {
  const { shownJobs } = shell.state;
  const running = [...shownJobs.keys()].filter((job) => job.exitStatus === null);
  for (const job of running)
    io.out.write(
      argv.includes("-p")
        ? `${pidOf(shell.context, job)}\n`
        : `[${shownJobs.get(job)}]${job === running.at(-1) ? "+" : job === running.at(-2) ? "-" : " "}  Running                 ${job.argv?.join(" ") ?? job.comm} &\n`,
    );
  return 0;
});

function timeoutSignal(text: string): number {
  const number = parseSignal(text);
  if (number === null) throw helpError("timeout", `‘${text}’: invalid signal`, 125);
  return number;
}

const TIMEOUT: Syntax = {
  letters: "+s:k:v",
  longs: {
    signal: "s",
    "kill-after": "k",
    verbose: "v",
    "preserve-status": "preserve",
    foreground: "foreground",
  },
  status: 125,
  usage: tryHelp("timeout"),
};

const timeout: Builtin = function* (shell, argv, io) {
  const { options, operands: words } = readOptions("timeout", argv, TIMEOUT);
  const given = new Map(options.map(({ option, value }) => [option, value]));
  const signal = timeoutSignal(given.get("s") ?? "TERM");
  const killAfter = given.get("k");
  if (words.length < 2) throw new UsageError(tryHelp("timeout"), 125);
  const limit = duration("timeout", words.shift()!, 125);
  const child = shell.spawn("timeout", shell.context.ns, shell.state.fork(), (inner) =>
    execProgram(inner, "timeout", words, io),
  );
  const ends = limit > 0 && limit < Number.POSITIVE_INFINITY;
  if ((yield* waitChild(child, ends ? limit : undefined)) === "ended") return child.process.exitStatus!;
  if (given.has("v")) {
    const name = Object.entries(SIGNALS).find(([, number]) => number === signal)?.[0] ?? signal;
    io.err.write(`timeout: sending signal ${name} to command ‘${words[0]}’\n`);
  }
  child.process.kill(signal, true);
  const graceNs = killAfter === undefined ? undefined : duration("timeout", killAfter, 125);
  if ((yield* waitChild(child, graceNs)) === "timeout") {
    child.process.kill(SIGNALS.KILL);
    return 128 + SIGNALS.KILL;
  }
  return given.has("preserve") || signal === SIGNALS.KILL ? child.process.exitStatus! : 124;
};

/** `pgrep` and `pkill` of procps 4.0.2. They match the program name, or the full command line with -f. */
const byName = (kills: boolean): Builtin =>
  syncBuiltin((shell, argv, io) => {
    const name = kills ? "pkill" : "pgrep";
    const signal = argv.find((word) => /^-(?:[A-Z]{2,}\d*|\d+)$/.test(word));
    const { flags, values, operands } = getopt(
      name,
      argv.filter((word) => word !== signal),
      kills ? "fxcnoe" : "flaxcnov",
      "uP",
      {
        "--full": "f",
        "--list-name": "l",
        "--list-full": "a",
        "--exact": "x",
        "--count": "c",
        "--newest": "n",
        "--oldest": "o",
        "--inverse": "v",
      },
    );
    if (operands.length > 1) {
      io.err.write(
        `${name}: only one pattern can be provided\nTry \`${name} --help' for more information.\n`,
      );
      return 2;
    }
    const [pattern = ""] = operands;
    const regex = ignoringErrors(() => new RegExp(flags.has("x") ? `^(?:${pattern})$` : pattern));
    if (regex === undefined) {
      io.err.write(`${name}: regex error: Invalid regular expression\n`);
      return 2;
    }
    const selects = (letter: string, of: string[]): boolean =>
      values.get(letter)?.every((value) => value.split(",").some((one) => of.includes(one))) ?? true;
    const matching = processRows(shell).filter(
      ({ process, comm, args, user, uid, ppid }) =>
        process !== shell.process &&
        regex.test(flags.has("f") ? args : comm) !== flags.has("v") &&
        selects("u", [user, String(uid)]) &&
        selects("P", [String(ppid)]),
    );
    const found = flags.has("n") ? matching.slice(-1) : flags.has("o") ? matching.slice(0, 1) : matching;
    if (flags.has("c")) io.out.write(`${found.length}\n`);
    for (const { process, pid, comm, args } of found) {
      if (kills && process !== null)
        send(shell, process, signal === undefined ? 15 : signalNumber(signal.slice(1)));
      if (kills ? flags.has("e") : !flags.has("c"))
        io.out.write(
          kills
            ? `${comm} killed (pid ${pid})\n`
            : `${pid}${flags.has("a") ? ` ${args}` : flags.has("l") ? ` ${comm}` : ""}\n`,
        );
    }
    return found.length > 0 ? 0 : 1;
  });

/** `pidof` of sysvinit-utils 3.06. Matches exact program names and prints the newest process first. */
const pidof = syncBuiltin((shell, argv, io) => {
  const unknown = argv.find((word) => word.startsWith("-") && !/^-[scxz]+$/.test(word));
  if (unknown !== undefined) throw new NotModelledError(`pidof ${unknown}`);
  const pids = processesAt(shell.context)
    .filter((process) => argv.some((word) => word.replace(/^.*\//, "") === commOf(process)))
    .map((process) => pidOf(shell.context, process))
    .sort((a, b) => b - a);
  if (pids.length === 0) return 1;
  const isSingle = argv.some((word) => /^-\w*s/.test(word));
  io.out.write(`${(isSingle ? pids.slice(0, 1) : pids).join(" ")}\n`);
  return 0;
});

const killall = syncBuiltin((shell, argv, io) => {
  const names = argv.filter((word) => !word.startsWith("-"));
  const signal = argv.find((word) => /^-(?:[A-Z]+|\d+)$/.test(word));
  let status = 0;
  for (const name of names) {
    const found = processesAt(shell.context).filter((process) => commOf(process) === name);
    for (const process of found)
      send(shell, process, signal === undefined ? 15 : signalNumber(signal.slice(1)));
    if (found.length > 0) continue;
    if (!argv.includes("-q")) io.err.write(`${name}: no process found\n`);
    status = 1;
  }
  return status;
});

export const JOB_BUILTINS: readonly (readonly [string, Builtin])[] = [
  ["sleep", sleepCommand],
  ["wait", wait],
  ["kill", kill],
  ["jobs", jobs],
  ["timeout", timeout],
  ["pgrep", byName(false)],
  ["pidof", pidof],
  ["pkill", byName(true)],
  ["killall", killall],
];
