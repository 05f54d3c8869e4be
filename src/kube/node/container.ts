/** A container of a pod. kubelet restarts it as the pod's restart policy says. */

import { SEC } from "../../engine/sim/sim.ts";
import { type CheckCommand, runCheck } from "../../host/container/check-command.ts";
import { ContainerLog } from "../../host/container/container-log.ts";
import {
  isConfigured,
  isKnownCommand,
  type MainContainer,
  type MainOptions,
  mainProgram,
} from "../../host/container/main-program.ts";
import { MainSignals } from "../../host/container/main-signals.ts";
import { FileSystem } from "../../host/fs/file-system.ts";
import { imageDirectories, imageFiles } from "../../host/images/image-files.ts";
import {
  type ImageSpec,
  programName,
  programOf,
  startsServer,
  stopSignalOf,
} from "../../host/images/image-spec.ts";
import { delaysStart } from "../../host/images/start-script.ts";
import { PidNs } from "../../host/pid-ns.ts";
import type { Process, Program } from "../../host/process.ts";
import { parseSignal, SIGNALS } from "../../host/signals.ts";
import { after, type Pending } from "../../host/timers.ts";
import { NotModelledError } from "../../util/errors.ts";
import { type ContainerStatus, preStopOf } from "../api/pod.ts";
import type { ContainerSpec } from "../api/schema.ts";
import { GRACE_SEC } from "../api/settings.ts";
import type { Exposure } from "../control/exposure.ts";
import {
  declaredVariables,
  expand,
  filesOf,
  hostnameOf,
  type Placement,
  unknownMounts,
} from "./environment.ts";
import { PROBER, Prober } from "./prober.ts";

const FIRST_RESTART_NS = SEC;
const BACKOFF_NS = 10 * SEC;
const MAX_BACKOFF_NS = 300 * SEC;
/** The exit status of a container whose program does not exist. */
const NOT_STARTED = 128;
/** The exit status of a script that calls a missing program. */
const NOT_FOUND = 127;

/** The lab's shell, which runs the programs other than the built-in servers. */
export interface PodShell {
  /** `guard` wraps the command, and sees its NotModelledError before the lab does. */
  run(
    container: PodContainer,
    argv: readonly string[],
    log: ContainerLog,
    guard: (command: Program) => Program,
  ): Program;
  hasProgram(container: PodContainer, word: string): boolean;
}

export interface ContainerHost extends Placement {
  readonly shell: PodShell | null;
  readonly exposure: Exposure;
  /** Called when the state of a container changes by itself. */
  onChange(): void;
}

export class PodContainer implements ContainerStatus {
  readonly spec: ContainerSpec;
  readonly host: ContainerHost;
  readonly log: ContainerLog;
  state = "ErrImagePull";
  /** These three belong to the current run. */
  options!: MainOptions;
  files!: FileSystem;
  pids = new PidNs();
  prober: Prober | null = null;
  private readonly image: ImageSpec | null;
  private readonly builtIn: Program | null;
  main: Process | null = null;
  private restart: Pending | null = null;
  private restarts = 0;
  private isStopping = false;

  /** `image` is null if it is unknown. `builtIn` replaces its program. */
  constructor(host: ContainerHost, spec: ContainerSpec, image: ImageSpec | null, builtIn: Program | null) {
    this.host = host;
    this.spec = spec;
    this.image = image;
    this.builtIn = builtIn;
    this.log = new ContainerLog(() => host.machine.kernel.sim.now);
  }

  get hostname(): string {
    return hostnameOf(this.host);
  }

  get isRunning(): boolean {
    return this.main !== null;
  }

  get readySinceNs(): number | null {
    return this.prober?.readySinceNs ?? null;
  }

  get probeFailure(): string | undefined {
    return this.prober?.failures.values().next().value;
  }

  get isStarting(): boolean {
    return this.restarts === 0 && this.prober?.isStarting === true;
  }

  start(): void {
    const { spec, host } = this;
    const image = this.image;
    if (image === null) return;
    const declared = declaredVariables(host.store, host.pod.namespace, spec, true, (object) =>
      host.machine.kernel.notes.add(
        `the lab lacks the ${object}, without which the real ${host.pod.workloadName} does not start`,
      ),
    );
    const variables = new Map([...declared].filter(([name, value]) => value !== `$${name}`));
    const expanded = (words: readonly string[]) => words.map((word) => expand(word, variables));
    // The command of an unknown image needs programs that the lab lacks.
    const { command = [], args = [] } = image.isAssumed ? {} : spec;
    if (image.isAssumed && delaysStart(this.commandLine)) this.noteSkippedWait();
    const cmdline = { entrypoint: command.length > 0 ? expanded(command) : null, command: expanded(args) };
    const mounts = (spec.volumeMounts ?? []).map(({ mountPath }) => ({
      target: mountPath.replace(/\/$/, ""),
    }));
    const env = [...variables].map(([name, value]) => `${name}=${value}`);
    this.options = {
      image: spec.image,
      spec: image,
      cmdline,
      env,
      mounts,
      isOpen: spec.stdin === true || spec.tty === true,
    };
    const visible = [...imageFiles(image)].filter(
      ([path]) => !mounts.some(({ target }) => path.startsWith(`${target}/`)),
    );
    this.files = new FileSystem({
      now: () => host.machine.kernel.sim.now,
      files: [...visible, ...filesOf(host, spec)],
      directories: imageDirectories(image),
      requiresParent: !image.closed,
    });
    this.files.unknownMounts = unknownMounts(host, spec, this.files);
    this.pids = new PidNs();
    this.spawn(variables);
  }

  private get commandLine(): string {
    const { command = [], args = [] } = this.spec;
    return [...command, ...args].join(" ");
  }

  private get commandTitle(): string {
    return `the command of the container ${this.spec.name} of ${this.host.pod.workloadName}`;
  }

  private noteSkippedWait(): void {
    const { machine, pod } = this.host;
    const what = `the wait in ${this.commandTitle}`;
    machine.kernel
      .noteIfMet(what, "a stand-in server starts at once", "failover", "measure it on the real system")
      .meetIn(pod.ns!);
  }

  private spawn(variables: ReadonlyMap<string, string>): void {
    const { options, hostname, log, host } = this;
    const { spec, cmdline } = options;
    const [word] = programOf(spec, cmdline);
    const isServer = startsServer(spec, cmdline);
    const isMissing = !isServer && !isKnownCommand(word) && host.shell?.hasProgram(this, word) === false;
    if (isMissing && !spec.closed) {
      log.write("stderr", `exec: "${word}": executable file not found in $PATH\n`);
      this.exited(NOT_STARTED);
      return;
    }
    const container = {
      options,
      hostname,
      log,
      usesStandIn: isMissing,
      isConfigured: isConfigured(options, this.files),
    };
    const guard = (command: Program): Program => this.withStandIn(command, container);
    const run =
      host.shell === null ? null : (argv: readonly string[]) => host.shell!.run(this, argv, log, guard);
    const name = programName(spec, cmdline);
    const main = host.machine.spawn(
      name,
      host.pod.ns!,
      this.builtIn ?? host.pod.attached ?? mainProgram(container, this.files, run),
    );
    const signals = new MainSignals(main, {
      server: isServer || isMissing ? name : null,
      hasInit: false,
      reload: null,
    });
    this.pids.join(main);
    this.main = main;
    this.state = "Running";
    this.prober = new Prober({
      pod: host.pod,
      spec: this.spec,
      main,
      hasOnlyIndex: isServer && spec.runs === "nginx" && !container.isConfigured,
      isConfigured: container.isConfigured,
      isStandIn: spec.closed || (spec.quiet && spec.runs === undefined),
      variables,
      exec: (words, timeoutNs) => {
        const argv = words.map((one) => expand(one, variables));
        const programOf: CheckCommand["programOf"] = (...rest) => host.shell!.run(this, argv, ...rest);
        return runCheck(host.machine, {
          argv,
          ns: main.ns,
          pids: this.pids,
          daemon: PROBER,
          timeoutNs,
          programOf,
        });
      },
      onSkipped: () => host.exposure.doubtProbes(host.pod),
      onChange: () => host.onChange(),
      onDead: ({
        terminationGracePeriodSeconds = host.pod.spec.terminationGracePeriodSeconds ?? GRACE_SEC,
      }) => {
        if (this.isStopping) return;
        after(host.machine.kernel.sim, terminationGracePeriodSeconds * SEC, () => main.kill(SIGNALS.KILL));
        this.terminate(main);
      },
    });
    main.exited.add({ onWake: () => this.exited(signals.exitCode) });
  }

  /** Replaces a command that is not modelled by a stand-in. In a bare pod of a known image, it stays an error. */
  private withStandIn(own: Program, container: MainContainer): Program {
    const { pod, machine } = this.host;
    const { closed } = container.options.spec;
    if (!closed && pod.owner === "") return own;
    const standIn = mainProgram({ ...container, isConfigured: false, usesStandIn: true }, this.files, null);
    const command = this.commandTitle;
    const noteRest = (): void => {
      // The script has already run its sleeps.
      if (delaysStart(this.commandLine.replaceAll("sleep", ""))) this.noteSkippedWait();
    };
    return function* (process) {
      try {
        const status = yield* own(process);
        if (status !== NOT_FOUND || !closed || pod.attached !== null) return status;
        throw new NotModelledError("a program of the image");
      } catch (error) {
        if (!(error instanceof NotModelledError)) throw error;
        const instead = `a stand-in runs in its place (${error.what})`;
        // Nothing but a stand-in is expected of an image whose programs are unknown.
        if (closed) machine.kernel.noteNotModelled(command, instead, "none");
        else machine.kernel.noteIfMet(command, instead, "any").meetIn(process.ns);
        noteRest();
        return yield* standIn(process);
      }
    };
  }

  private exited(status: number): void {
    const { host } = this;
    this.main = null;
    this.prober?.stop();
    this.pids.killAll();
    this.log.finish();
    this.state = status === 0 ? "Completed" : "Error";
    if (status !== 0 && !this.isStopping && this.restarts === 0 && host.pod.attached === null)
      host.machine.kernel.notes.add(
        `the pod ${host.pod.labName} failed with status ${status}: ${this.log.lines.at(-1)?.text.trim() ?? "no output"}`,
      );
    const policy = this.spec.restartPolicy ?? host.pod.spec.restartPolicy ?? "Always";
    if (!this.isStopping && (policy === "Always" || (policy === "OnFailure" && status !== 0))) {
      const delayNs =
        this.restarts === 0
          ? FIRST_RESTART_NS
          : Math.min(BACKOFF_NS * 2 ** (this.restarts - 1), MAX_BACKOFF_NS);
      this.state = "CrashLoopBackOff";
      this.restart = after(host.machine.kernel.sim, delayNs, () => {
        this.restarts++;
        this.start();
        host.onChange();
      });
    }
    host.onChange();
  }

  /** Starts the graceful shutdown, once. */
  stop(): void {
    if (this.isStopping) return;
    this.endRestarts();
    if (this.main !== null) this.terminate(this.main);
  }

  /** Sends the image's stop signal after the preStop hook. */
  private terminate(main: Process): void {
    const signal = () => main.kill(parseSignal(stopSignalOf(this.image!) ?? "TERM")!);
    const { seconds } = preStopOf(this.spec);
    if (seconds === 0) signal();
    else after(main.machine.kernel.sim, Math.round(seconds * SEC), signal);
  }

  kill(): void {
    this.endRestarts();
    this.main?.kill(SIGNALS.KILL);
  }

  private endRestarts(): void {
    this.isStopping = true;
    if (this.restart !== null) this.restart.cancelled = true;
  }
}
