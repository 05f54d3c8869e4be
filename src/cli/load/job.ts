/** One run of `meshwire load`: a fresh lab with one set-up and at most one failure, on any thread. */

import { NetworkCapture } from "../../engine/network-capture.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { fillWildcards } from "../../lab/file/expectation.ts";
import { LabFileRun, type LoadedLabFile } from "../../lab/file/run.ts";
import type { SurroundingOptions } from "../../lab/import/surroundings.ts";
import { withSurroundings } from "../../questions/dump-request.ts";
import { FAILURE_MS, type LoadRun, runName } from "../../questions/load/comparison.ts";
import { BrokenUrlError, runLoad } from "../../questions/load/load.ts";
import { type LoadPlan, planLoad } from "../../questions/load/plan.ts";
import type { LoadOptions } from "../../questions/load/types.ts";
import type { SweepRun } from "../../questions/sweep/result.ts";
import { urlText } from "../../userland/net/curl/request.ts";
import { quotedWord } from "../../userland/shell/runtime/tracing.ts";
import { UsageError } from "../../util/errors.ts";
import { CaptureFiles } from "../capture/capture-files.ts";
import { type CaptureFlags, captureSettings } from "../capture/capture-settings.ts";
import { InterruptedError } from "../failure.ts";
import type { readInputs } from "../io/lab-or-dumps.ts";
import { throwIfInterrupted } from "../launch/lab-thread.ts";
import type { Task, TaskTerminal } from "../launch/task.ts";
import { withLag } from "../real/lag.ts";
import { useRealPrograms } from "../real/real-programs.ts";
import { readWithSender } from "../setup.ts";
import { commandWords } from "../typed-line.ts";

/** Kubernetes notices a lost node only after 50 s. */
const KUBERNETES_DURATION = "90s";

export interface LoadFlags extends CaptureFlags, Omit<LoadOptions, "url" | "from">, SurroundingOptions {
  readonly from?: string;
  readonly eachFailure?: boolean;
  readonly sites?: boolean;
  readonly site?: readonly string[];
  readonly set?: Readonly<Record<string, string>>;
  readonly seed?: number;
  /** The values of `--real`. */
  readonly real?: readonly string[];
  readonly jobs: number;
  readonly report?: string;
  readonly captures?: string;
  readonly json?: string;
}

export interface LoadJob extends Pick<LoadRun, "parameters" | "setUp" | "failure"> {
  readonly paths: readonly string[];
  readonly inputs: ReturnType<typeof readInputs>;
  readonly url: string;
  readonly flags: LoadFlags;
  readonly point: SweepRun;
  /** The console commands of `failure`. */
  readonly commands?: readonly string[];
  readonly captureDirectory?: string;
}

export interface JobOutput {
  readonly run: LoadRun;
  readonly notes: readonly string[];
  /** The path of the capture file to open first. */
  readonly capture: string | undefined;
}

const flagOf = (key: string): string => `--${key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;

/** Returns the command that sends one such request. */
function curlOf({ url, host, insecure, timeoutNs }: LoadPlan): string {
  const name = host?.split(":")[0];
  const target =
    name === undefined
      ? [urlText(url)]
      : url.scheme === "http"
        ? ["-H", `Host:${host}`, urlText(url)]
        : ["--connect-to", `::${url.host}:`, urlText({ ...url, host: name })];
  return ["curl", insecure ? "-fsSk" : "-fsS", "-m", `${timeoutNs / SEC}`, ...target.map(quotedWord)].join(
    " ",
  );
}

/** Loads the lab and checks the options, without running anything. Throws for bad input. */
export function prepare({ paths, inputs, url, flags, point, commands = [] }: LoadJob): {
  loaded: LoadedLabFile;
  plan: LoadPlan;
} {
  const set = Object.keys(point.parameters).length > 0 ? point.parameters : undefined;
  const { loaded, from } = readWithSender("load", paths, { from: flags.from, seed: point.seed, set }, inputs);
  const filled = (text: string): string => fillWildcards(text, (name) => loaded.parameters.get(name));
  const at = [
    ...(flags.at ?? []).map(filled),
    ...commands.map((command) => `${FAILURE_MS}ms lab$ ${command}`),
  ];
  const isKubernetes = loaded.spec.machines.some(({ orchestrator }) => orchestrator === "kubernetes");
  const duration = flags.duration ?? (flags.eachFailure && isKubernetes ? KUBERNETES_DURATION : undefined);
  const options = { ...flags, url: filled(url), from, at, duration };
  const plan = planLoad(loaded.spec, options, (key) => (key === "url" ? "load" : flagOf(key)));
  return {
    loaded: withSurroundings(loaded, plan.machine, curlOf(plan), flags),
    plan: { ...plan, isOpenEnded: flags.duration === undefined },
  };
}

function withAdvice(
  { message }: BrokenUrlError,
  { paths, flags, parameters, setUp }: LoadJob,
  plan: LoadPlan,
): UsageError {
  const { from, source, entrance, publicAddress } = flags;
  const { seed = flags.seed, ...values } = parameters;
  const words = [
    ...paths,
    ...Object.entries({ from, source, entrance, publicAddress, seed }).flatMap(([key, value]) =>
      value === undefined ? [] : [flagOf(key), `${value}`],
    ),
    ...Object.entries(values).flatMap(([name, value]) =>
      flags.set?.[name] === undefined ? [] : ["--set", `${name}=${value}`],
    ),
    curlOf(plan),
  ];
  return new UsageError(
    `${setUp && `${setUp}: `}${message}:\n  ${[...commandWords("explain"), ...words].map(quotedWord).join(" ")}`,
    2,
  );
}

function runJob(job: LoadJob, terminal: TaskTerminal): JobOutput {
  const { parameters, setUp, failure, captureDirectory } = job;
  const { loaded, plan } = prepare(job);
  const progress = (text: string): void => terminal.progress([runName(job), text].filter(Boolean).join(": "));
  progress("running the lab file");
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  const { lab } = run.live;
  const settings = captureSettings(lab, job.flags);
  const real = useRealPrograms(lab, job.flags.real);
  if (captureDirectory !== undefined) lab.sim.checkpoint = throwIfInterrupted;
  try {
    run.run();
  } catch (error) {
    real?.close();
    throw error;
  }
  const capture =
    captureDirectory === undefined
      ? null
      : new NetworkCapture(lab, "load", { promiscuous: false, traces: !settings.isPlain });
  const files = capture && new CaptureFiles(captureDirectory!, capture, settings);
  if (!settings.isPlain) capture?.stream([files!]);
  try {
    real?.resetLag();
    const measured = runLoad(run.live, plan, (sent) => progress(`request ${sent + 1} of ${plan.requests}`));
    real?.close();
    const result = real === null ? measured : withLag(measured, plan, real.lagMs);
    capture?.stop();
    const written = files?.close(null);
    return {
      run: { parameters, setUp, failure, ...result },
      notes: [...lab.notes.lines, ...(written?.notes ?? [])],
      capture: written?.connections ?? written?.merged ?? written?.firstInterface ?? undefined,
    };
  } catch (error) {
    real?.close();
    capture?.stop();
    if (error instanceof InterruptedError) files?.close(null);
    else files?.discard();
    if (error instanceof BrokenUrlError && real?.failure !== undefined) throw new UsageError(real.failure, 2);
    throw error instanceof BrokenUrlError ? withAdvice(error, job, plan) : error;
  }
}

/** After a signal, the result is null. An error would end the other threads before they have completed their files. */
export const LOAD_RUN: Task<LoadJob, JobOutput | null> = {
  name: "load",
  run(job, terminal) {
    try {
      throwIfInterrupted();
      return runJob(job, terminal);
    } catch (error) {
      if (error instanceof InterruptedError) return null;
      throw error;
    }
  },
};
