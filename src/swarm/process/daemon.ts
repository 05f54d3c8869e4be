/**
 * The dockerd process. It owns the daemon's sockets in the host namespace and runs its coroutines
 * concurrently, like goroutines.
 */

import { formatRfc3339, wallTimeAt } from "../../engine/sim/wall-clock.ts";
import { asBackground } from "../../host/background.ts";
import type { Machine } from "../../host/machine.ts";
import { type Coroutine, forever, Process } from "../../host/process.ts";
import { after } from "../../host/timers.ts";
import { SysError } from "../../util/errors.ts";
import type { Configuration, DaemonConfig } from "./daemon-config.ts";
import { RoutineClock } from "./routine.ts";

const COMM = "dockerd";

/**
 * Marks a process that does work for dockerd as part of it, so that `ps` and `pidof` show a single process.
 */
export function joinDaemon(process: Process): Process {
  const { processes } = process.machine;
  process.partOf =
    processes.find((one) => one !== process && one.comm === COMM && one.partOf === null) ?? null;
  return process;
}

export class Daemon {
  readonly machine: Machine;
  /** Owner of the sockets. */
  readonly process: Process;
  /** Configuration read at startup, with the changes of any later reload. */
  config: DaemonConfig;
  /** Configured settings that are not modelled. */
  readonly unsupported: readonly string[];
  readonly ignored: Configuration["ignored"];
  /** Called when the daemon panics. */
  onPanic: (() => void) | null = null;
  readonly routine: RoutineClock;
  /** The time of the last log line, in ns. */
  lastLogNs = 0;
  private readonly threads = new Set<Process>();

  constructor(machine: Machine, { config, unsupported, ignored }: Configuration) {
    this.machine = machine;
    this.config = config;
    this.unsupported = unsupported;
    this.ignored = ignored;
    this.routine = new RoutineClock(machine.kernel.sim);
    this.process = machine.spawn(COMM, machine.hostNs, forever);
    asBackground(this.process);
  }

  /** Starts a coroutine. An uncaught SysError terminates only that coroutine. */
  go(routine: () => Coroutine<void>): Process {
    const { machine, process } = this;
    const thread = asBackground(new Process(machine, process.pid, process.ns, COMM));
    this.threads.add(thread);
    thread.start(() => this.threadMain(thread, routine));
    return thread;
  }

  /**
   * This is a method because V8 creates a hidden class for each generator closure, and every connection runs
   * a coroutine.
   */
  private *threadMain(thread: Process, routine: () => Coroutine<void>): Coroutine<number> {
    try {
      yield* routine();
      return 0;
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      return 1;
    } finally {
      this.threads.delete(thread);
    }
  }

  /**
   * Writes a line in logrus text format to the journal, with `fields` sorted by name. The level "panic" also
   * terminates the daemon.
   */
  log(
    level: "info" | "warning" | "error" | "panic",
    message: string,
    fields: Readonly<Record<string, string>> = {},
  ): void {
    const { machine, process } = this;
    const atNs = machine.kernel.sim.now;
    this.lastLogNs = atNs;
    const time = formatRfc3339(wallTimeAt(atNs));
    const more = Object.keys(fields)
      .sort()
      .map((name) => ` ${name}=${quoted(fields[name])}`);
    const text = `time="${time}" level=${level} msg=${quoted(message)}${more.join("")}`;
    machine.journal.add({ atNs, unit: "docker", comm: COMM, pid: process.pid, text });
    // Deferred, so that the calling coroutine is not killed while it runs.
    if (level === "panic") after(machine.kernel.sim, 0, () => this.onPanic?.());
  }

  /** Kills the daemon and all its coroutines without cleanup, as on a power failure. */
  halt(): void {
    for (const thread of [...this.threads]) thread.kill(9);
    this.process.signalHandler = null;
    this.process.kill(9);
  }
}

/** Quotes a value if it contains characters that logrus quotes. */
function quoted(value: string): string {
  return /^[-\w./@^+]+$/.test(value) ? value : JSON.stringify(value);
}
