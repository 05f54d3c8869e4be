/** One tcpdump for each of the twin's devices on the path, writing to a file. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { KernelNamespace } from "../../src/cli/bench/kernel/namespace.ts";

/** The capture buffer in KiB. It holds a whole round, so that no frame is lost while tcpdump waits for a CPU. */
const BUFFER_KIB = 16_384;
/** The unit of the times in /proc/PID/stat (USER_HZ). */
const TICK_NS = 1e7;
const POLL_MS = 20;
const TIMEOUT_MS = 10_000;
/** The kernel hands a partly filled buffer to tcpdump after one or two periods of a second. */
const DRAIN_MS = 2500;

const sleep = (ms: number): void => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

function awaitCondition(holds: () => boolean, problem: () => string): void {
  for (let waitedMs = 0; !holds(); waitedMs += POLL_MS) {
    if (waitedMs > TIMEOUT_MS) throw new Error(problem());
    sleep(POLL_MS);
  }
}

export class Tcpdumps {
  private readonly processes: ChildProcess[] = [];
  private countedNs = 0;

  /** Starts a tcpdump with its files in `directory`, and waits until it captures. Throws if it does not start. */
  add(namespace: KernelNamespace, name: string, directory: string): void {
    const path = join(directory, `tcpdump-${this.processes.length}-${name}`);
    const log = openSync(`${path}.log`, "w");
    const args = ["-p", "-Z", "root", "-B", `${BUFFER_KIB}`, "-i", name, "-w", `${path}.pcap`];
    this.processes.push(namespace.inside(() => spawn("tcpdump", args, { stdio: ["ignore", "ignore", log] })));
    closeSync(log);
    const output = () => readFileSync(`${path}.log`, "utf8");
    awaitCondition(
      () => output().includes("listening on"),
      () => `tcpdump on ${name} did not start: ${output()}`,
    );
  }

  /** Returns the CPU time of all processes since the last call, in ns. */
  takeCpuNs(): number {
    const before = this.countedNs;
    this.countedNs = this.processes.reduce(
      (sum, { pid }) => sum + Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, "utf8"), 10),
      0,
    );
    return this.countedNs - before;
  }

  /** Returns the CPU time of all processes until the last `takeCpuNs`, and their user time until now. */
  totalTime(): { ns: number; userNs: number } {
    // utime is the 14th field, and the name "tcpdump" has no space.
    const ticks = this.processes.map(({ pid }) =>
      Number(readFileSync(`/proc/${pid}/stat`, "utf8").split(" ")[13]),
    );
    return { ns: this.countedNs, userNs: TICK_NS * ticks.reduce((sum, one) => sum + one) };
  }

  /** Waits until all files are complete. */
  finish(): void {
    sleep(DRAIN_MS);
    this.stop();
    // The event loop does not run, so a process that has ended stays a zombie.
    for (const { pid } of this.processes)
      awaitCondition(
        () => readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z "),
        () => "tcpdump did not end",
      );
  }

  stop(): void {
    for (const child of this.processes) child.kill();
  }
}
