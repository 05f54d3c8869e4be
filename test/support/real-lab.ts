/**
 * Runs real programs as judges of a lab: each real host is a new network namespace on the lab's segments, and the lab
 * follows the wall clock. Wait for output, never for a time, because a busy machine makes the lab fall behind.
 * Guard the tests with `requires("tap", ...)`.
 *
 *     const lab = RealLab.start(labFileText);
 *     const [client, server] = [await lab.addHost("lan=10.0.0.9"), await lab.addHost("wan=10.1.0.9")];
 *     await server.start("iperf3 --server --forceflush").waitFor(/listening/);
 *     const { status, stdout } = await client.run("iperf3 --client 10.1.0.9 --bytes 1M");
 *     await lab.close();
 */
import { spawn } from "node:child_process";
import { Linux } from "../../src/cli/io/linux.ts";
import { namespaceSupport } from "../../src/cli/io/namespace-support.ts";
import { TapHost } from "../../src/cli/live/tap-host.ts";
import { parseTapLinks } from "../../src/cli/live/tap-link.ts";
import { NODE_WALL_CLOCK } from "../../src/cli/wall-clock.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import type { LiveLab } from "../../src/lab/live/live-lab.ts";
import { PacedClock } from "../../src/lab/live/paced-clock.ts";
import type { ShellResult } from "../../src/lab/live/results.ts";
import { SYSTEM_PATH } from "./requires.ts";

export interface ProgramResult {
  /** null if a signal ended the program. */
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** A running real program. */
export class RealProgram {
  /** Resolves when the program has ended. */
  readonly result: Promise<ProgramResult>;
  readonly kill: (signal: NodeJS.Signals) => void;
  private readonly output = { stdout: "", stderr: "" };
  private readonly onOutput = new Set<() => void>();

  constructor([program, ...args]: readonly string[]) {
    const env = { ...process.env, PATH: SYSTEM_PATH, LC_ALL: "C", no_proxy: "*" };
    const child = spawn(program, args, { env, stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of ["stdout", "stderr"] as const)
      child[stream].setEncoding("utf8").on("data", (text: string) => {
        this.output[stream] += text;
        for (const listener of this.onOutput) listener();
      });
    this.kill = (signal) => void child.kill(signal);
    this.result = new Promise((resolve) =>
      child.on("close", (status) => resolve({ status, ...this.output })),
    );
  }

  /** Resolves when standard output or standard error matches. Rejects if the program ends first. */
  waitFor(pattern: RegExp): Promise<RegExpExecArray> {
    return new Promise((resolve, reject) => {
      const check = () => {
        const match = pattern.exec(this.output.stdout) ?? pattern.exec(this.output.stderr);
        if (match !== null) resolve(match);
      };
      this.onOutput.add(check);
      check();
      this.result.then((result) => reject(new Error(`no ${pattern} in ${JSON.stringify(result)}`)));
    });
  }
}

/** A real network namespace. Commands are command lines for `sh`. */
export interface RealHost {
  /** Starts a command. `RealLab.close` kills it if it still runs. */
  start(command: string): RealProgram;
  run(command: string): Promise<ProgramResult>;
}

export class RealLab {
  readonly live: LiveLab;
  private readonly clock: PacedClock;
  private readonly hosts: TapHost[] = [];

  private constructor(live: LiveLab) {
    this.live = live;
    this.clock = new PacedClock(live.lab, NODE_WALL_CLOCK);
    this.clock.start((error) => {
      throw error;
    });
  }

  /** Runs a lab file, and keeps its lab running. */
  static start(source: string): RealLab {
    const run = new LabFileRun(loadLabFile("lab.md", source), { traces: true, recordRun: false });
    run.run();
    return new RealLab(run.live);
  }

  /** Adds a host with an interface for each `SEGMENT=ADDRESS`. Its default route is the first segment's gateway. */
  async addHost(...links: string[]): Promise<RealHost> {
    const { lab } = this.live;
    const host = new TapHost(lab, this.clock, namespaceSupport(Linux.load("--tap")));
    this.hosts.push(host);
    await host.connect(parseTapLinks(links, lab.spec));
    const start = (command: string) => new RealProgram(host.namespace.commandLine(["sh", "-c", command]));
    return { start, run: (command) => start(command).result };
  }

  /** Runs a command on an emulated machine or on the console `lab`, at full speed. Real hosts cannot answer it. */
  shell(machine: string, command: string): ShellResult {
    const result = this.live.shell(machine, command);
    this.clock.synchronize();
    return result;
  }

  /** Stops the lab and removes the hosts with their programs. */
  async close(): Promise<void> {
    this.clock.stop();
    await Promise.all(this.hosts.splice(0).map((host) => host.close()));
  }
}
