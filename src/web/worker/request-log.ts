/** Captures the packets of each command, and keeps the recent commands that sent requests. */

import type { NetworkCapture } from "../../engine/network-capture.ts";
import type { Process } from "../../host/process.ts";
import { type RequestData, requestData, requestsOf } from "../../host/spans.ts";
import { causeOf } from "../../inspect/command/faults.ts";
import { Observation } from "../../inspect/command/observation.ts";
import { isMistyped, isRequest } from "../../inspect/diagnosis/command-line.ts";
import { type Connection, hasFlag } from "../../inspect/failure/connections.ts";
import type { CommandResult } from "../../lab/file/command-result.ts";
import { typedResult } from "../../lab/file/typed-result.ts";
import { boundedCapture } from "../../lab/live/bounded-capture.ts";
import type { LiveLab } from "../../lab/live/live-lab.ts";
import type { ShellResult } from "../../lab/live/results.ts";
import { formatDoubts } from "../../lab/verdict.ts";
import { mapOnly, reportCapture } from "../../report/capture.ts";
import type { ReportCapture } from "../../report/model.ts";
import { spanRows } from "../../report/span-rows.ts";
import type { LiveView, RequestSummary } from "../messages.ts";
import type { JournalCommand, JournalEntry } from "../work.ts";

const MAX_REQUESTS = 20;
const MAX_FRAMES = 10_000;
const IN_BACKGROUND = /\s*&\s*$/;
const NO_OUTPUT: ShellResult = { stdout: "", stderr: "", text: "", status: 0, misuse: null, exited: false };

/** A command that runs a network client. */
export interface LoggedRequest {
  readonly id: number;
  readonly machine: string;
  readonly text: string;
  readonly entry: JournalCommand;
  readonly capture: NetworkCapture;
  /** Marks the start of its traffic in the lab's notes. */
  readonly since: number;
  /** The number of journal entries, and the time, after which a copy of the lab repeats it. */
  origin: { readonly entries: number; readonly atNs: number };
  /** It was typed in a container's shell or another inner shell. */
  readonly isInner: boolean;
  /** The PID of the newest process of the machine before it. */
  readonly lastPid: number;
  /** The other machines that ran a request at the same time. */
  readonly concurrent: Set<string>;
  /** The command line that repeats it in the foreground. */
  readonly repeat: string;
  /** It did not end by itself, so a repeat needs a time limit. */
  wasInterrupted: boolean;
  note: RequestSummary["note"];
  /** The process of its background job, once the prompt has returned. */
  job: Process | null;
  /** null while it runs. */
  end:
    | ({ readonly result: CommandResult; readonly hops: readonly RequestData[] } & Pick<
        RequestSummary,
        "causes" | "state"
      >)
    | null;
}

/** Reports whether a TCP connection is older than its capture, like one whose server still retransmits a SYN ACK. */
const isLeftover = ({ packets: [{ summary }] }: Connection): boolean =>
  summary.tcp !== undefined && (!hasFlag(summary, "S") || hasFlag(summary, "A"));

export class RequestLog {
  /** The ID of the request that the view shows, or -1. */
  selected = -1;
  private readonly live: LiveLab;
  private readonly journal: readonly JournalEntry[];
  private requests: LoggedRequest[] = [];
  private nextId = 0;

  constructor(live: LiveLab, journal: readonly JournalEntry[]) {
    this.live = live;
    this.journal = journal;
  }

  /** Starts capturing for a command and selects it. Returns null if it is not a network client. */
  begin(entry: JournalCommand): LoggedRequest | null {
    const { machine, command: text } = entry;
    if (machine === "lab" || !isRequest(this.live.lab, text)) return null;
    const running = this.requests.filter((other) => other.end === null && other.machine !== machine);
    for (const { concurrent } of running) concurrent.add(machine);
    const request: LoggedRequest = {
      id: this.nextId++,
      machine,
      text,
      entry,
      capture: boundedCapture(this.live.lab, "request", MAX_FRAMES),
      since: this.live.lab.notes.mark(),
      origin: this.now(),
      isInner: this.live.innerShells(machine).length > 0,
      lastPid: this.live.lab.machine(machine).processes.at(-1)?.pid ?? 0,
      concurrent: new Set(running.map((other) => other.machine)),
      repeat: text.replace(IN_BACKGROUND, ""),
      wasInterrupted: false,
      note: "",
      job: null,
      end: null,
    };
    this.requests = [...this.requests.slice(1 - MAX_REQUESTS), request];
    this.selected = request.id;
    return request;
  }

  /** Handles the return of the prompt. A background job continues until {@link collectJobs} finds that it has ended. */
  finish(request: LoggedRequest, result: ShellResult, wasInterrupted: boolean): void {
    const { machine, text, lastPid } = request;
    const { processes } = this.live.lab.machine(machine);
    if (IN_BACKGROUND.test(text)) request.job = processes.find(({ pid }) => pid > lastPid) ?? null;
    if (request.job === null) this.conclude(request, result, wasInterrupted);
  }

  /** Diagnoses the background jobs that have ended. Call it before a command changes the lab. */
  collectJobs(): void {
    for (const request of this.requests) {
      const { job, end } = request;
      if (end === null && job !== null && job.exitStatus !== null)
        this.conclude(request, { ...NO_OUTPUT, status: job.exitStatus }, job.killedBy !== 0);
    }
  }

  /** Diagnoses a command that has ended, or removes it if it turns out not to be a request. */
  private conclude(request: LoggedRequest, result: ShellResult, wasInterrupted: boolean): void {
    const { machine, text, capture, repeat } = request;
    // Probes would make the session differ from its journal. The search for a fix sends them in a copy.
    const { faults } = new Observation(this.live.lab, capture).diagnose({ machine, text: repeat, result });
    let causes = faults.map(causeOf);
    // The exit status after a signal is no evidence of a failure.
    if (wasInterrupted) causes = causes.filter(({ code }) => code !== "unknown");
    request.note = formatDoubts(
      this.live.lab.doubts(causes.length > 0 ? "failed" : "expected", request.since),
    );
    capture.stop();
    const end = {
      result: typedResult(machine, text, result, capture.startedNs, this.live.lab.sim.now),
      causes,
      hops: this.hopsOf(request),
    };
    const { connections } = this.packetsOf({ ...request, end: { ...end, state: "ok" } });
    const isClean = connections.every(({ keyPacket }) => keyPacket < 0);
    // A client can exit with 0 after the status 502.
    const hasFailed = causes.length > 0 || end.hops.some(({ failedCall }) => failedCall !== undefined);
    request.end = { ...end, state: hasFailed ? "failed" : isClean ? "ok" : "lossy" };
    // What happened meanwhile may be the cause.
    const meanwhile = this.journal.slice(request.origin.entries);
    if (meanwhile.some((one) => "text" in one || one.terminal !== request.entry.terminal))
      request.origin = this.now();
    request.wasInterrupted = wasInterrupted;
    if (isMistyped(result) || (causes.length === 0 && connections.length === 0)) this.remove(request);
  }

  remove(request: LoggedRequest): void {
    request.capture.stop();
    this.requests = this.requests.filter((other) => other !== request);
    this.selected = this.requests.at(-1)?.id ?? -1;
  }

  find(id: number): LoggedRequest | undefined {
    return this.requests.find((other) => other.id === id);
  }

  /** Runs a command, and returns the request that it added to the log, if any. */
  loggedBy(run: () => void): LoggedRequest | undefined {
    const id = this.nextId;
    run();
    return this.find(id);
  }

  summaries(): RequestSummary[] {
    return this.requests.map(({ id, machine, text, origin, note, job, end }) => ({
      id,
      entries: origin.entries,
      machine,
      command: text,
      note,
      state: end?.state ?? (job === null ? "running" : "background"),
      causes: end?.causes ?? [],
    }));
  }

  /** Returns the namespace from which a request was sent, or undefined if it sent nothing. */
  namespaceOf(request: LoggedRequest): string | undefined {
    const { map, connections } = this.packetsOf(request);
    return map.namespaces[connections[0]?.namespace]?.name;
  }

  /** Returns a text that changes whenever the packets or the state of a request do. */
  fingerprint(): string {
    const request = this.find(this.selected);
    const states = this.requests.map(({ end }) => end?.state);
    return JSON.stringify([request?.id, request?.capture.recorder.frameCount, states]);
  }

  view(): LiveView {
    const request = this.find(this.selected);
    const spans = request === undefined ? [] : spanRows(this.hopsOf(request));
    return { request: request?.id ?? -1, capture: this.packetsOf(request), spans };
  }

  private hopsOf({ machine, capture, end }: LoggedRequest): readonly RequestData[] {
    return end?.hops ?? requestsOf(this.live.lab.sim, machine, capture.startedNs).map(requestData);
  }

  private now(): LoggedRequest["origin"] {
    return { entries: this.journal.length, atNs: this.live.lab.sim.now };
  }

  /** Returns the packets of a request, on the map of the network as it is now. */
  packetsOf(request: LoggedRequest | undefined): ReportCapture {
    const { lab } = this.live;
    if (request === undefined) return mapOnly(lab, "request");
    const { machine, text, capture, concurrent, end } = request;
    // A call can use a connection that is older than the command.
    const spans = new Set<unknown>(spanRows(this.hopsOf(request)).map(({ span }) => span));
    const isOwn = (_: number, connection: Connection) =>
      (!isLeftover(connection) && !concurrent.has(connection.at.machine)) ||
      connection.packets.some(({ path }) => spans.has(path.trace.origin.label));
    const command = end?.result ?? typedResult(machine, text, NO_OUTPUT, capture.startedNs, lab.sim.now);
    return reportCapture(lab, capture, [command], null, isOwn);
  }
}
