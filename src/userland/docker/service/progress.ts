/**
 * Progress output of an attached `docker service create`, `update`, `scale` or `rollback`
 * (cli/command/service/progress, pkg/jsonmessage).
 */

import { SEC } from "../../../engine/sim/sim.ts";
import { type Coroutine, KilledError, sleep } from "../../../host/process.ts";
import {
  isTerminal,
  type NodeObject,
  type ServiceObject,
  stateRank,
  type TaskObject,
} from "../../../swarm/api/objects.ts";
import { wantsTask } from "../../../swarm/manager/orchestrator/global.ts";
import { isCurrent, isLive } from "../../../swarm/manager/orchestrator/tasks.ts";
import { UsageError } from "../../../util/errors.ts";
import { type DockerContext, dockerContext } from "../command.ts";
import { isDisconnected } from "../disconnect.ts";
import { ellipsis } from "../table.ts";
import { type JobProgress, jobProgress } from "./job-progress.ts";

const POLL_NS = 200_000_000;
const MAX_LINES = 20;
/** Time limit for convergence. The real client waits forever, until the user presses Ctrl-C. */
const CONVERGE_TIMEOUT_NS = 3600 * SEC;
/** The limit for a task that no node accepts, and for an unknown image. */
const STUCK_NS = 60 * SEC;
const SIGINT = 2;
/** Rows have a progress bar on terminals wider than this (jsonmessage). */
const BAR_COLUMNS = 110;
const BAR = 50;
const RUNNING = stateRank("running");
/** Length of the longest task state name. */
const STATE_WIDTH = 9;
const ERROR_WIDTH = 75;

/** A progress row: one slot or node. */
export interface Row {
  readonly label: string;
  readonly task: TaskObject | undefined;
  /** The most recently failed task in this slot or on this node. */
  readonly failed: TaskObject | undefined;
}

interface Progress {
  readonly wanted: number;
  readonly running: number;
  readonly rows: readonly Row[];
  /** Whether the service is rolling back. */
  readonly isRollback: boolean;
}

/** A progress display, updated on each poll. */
interface View {
  overall(progress: Progress): void;
  /** Shows a separate status line, `verify` or `rollback`. */
  note(name: string, text: string): void;
  /** Shows the progress of a job. Null means that it has no tasks yet. */
  job(progress: JobProgress | null): void;
}

/** The display for a pipe, file or lab file: each poll appends lines. */
class LineView implements View {
  private first = true;
  private readonly print: (text: string) => void;

  constructor(print: (text: string) => void) {
    this.print = print;
  }

  overall(progress: Progress): void {
    let text = `${overallLine(progress)}\n`;
    for (const row of shownOf(progress.rows)) {
      const reason = reasonOf(row.task);
      if (reason !== "" || this.first) text += `${row.label}: ${reason || " "}\n`;
    }
    this.first = false;
    this.print(text);
  }

  note(name: string, text: string): void {
    this.print(`${name}: ${text}\n`);
  }

  /** Omits the rows that a terminal shows as progress bars. */
  job(progress: JobProgress | null): void {
    const { active = null, rows = [] } = progress ?? {};
    const shown = shownOf(rows);
    const count = active === null ? "" : `active tasks: ${active}\n`;
    const places = this.first && active !== null ? shown.map(({ label }) => `${label}:  \n`).join("") : "";
    const reasons = shown.filter(({ task }) => reasonOf(task) !== "");
    if (progress === null) this.print("job progress: waiting for tasks\n");
    else
      this.print(count + places + reasons.map(({ label, task }) => `${label}: ${reasonOf(task)}\n`).join(""));
    this.first = false;
  }
}

/** The display for a terminal: each poll redraws the lines in place. */
class TerminalView implements View {
  private lines: string[] = [];
  private readonly notes = new Map<string, string>();
  private above = 0;
  private readonly columns: number;
  private readonly print: (text: string) => void;

  constructor(columns: number, print: (text: string) => void) {
    this.columns = columns;
    this.print = print;
  }

  overall(progress: Progress): void {
    const { rows, isRollback } = progress;
    const lines = shownOf(rows).map((row) => `${row.label}: ${this.stateOf(row, isRollback)}`);
    this.draw([overallLine(progress), ...lines, ...this.notes.values()]);
  }

  note(name: string, text: string): void {
    const before = this.lines.length - this.notes.size;
    this.notes.set(name, `${name}: ${text}`);
    this.draw([...this.lines.slice(0, before), ...this.notes.values()]);
  }

  job(progress: JobProgress | null): void {
    if (progress === null) {
      this.draw(["job progress: waiting for tasks"]);
      return;
    }
    const { total, complete, active, rows } = progress;
    this.draw([
      `job progress: ${String(complete).padStart(String(total).length)} out of ${total} complete${this.bar(complete, total)}`,
      ...(active === null ? [] : [`active tasks: ${active}`]),
      ...shownOf(rows).map((row) => `${row.label}: ${this.stateOf(row)}`),
    ]);
  }

  private bar(part: number, whole: number): string {
    if (this.columns <= BAR_COLUMNS) return "";
    const done = Math.min(BAR, Math.floor((part / whole) * BAR));
    return ` [${"=".repeat(done)}>${" ".repeat(BAR - done)}]`;
  }

  private stateOf({ task, failed }: Row, isRollback = false): string {
    const isUp = task?.status.state === "running";
    const reason = reasonOf(task) || (isUp ? "" : reasonOf(failed));
    if (task === undefined || reason !== "") return reason;
    const state = task.status.state.padEnd(STATE_WIDTH);
    const rank = stateRank(task.status.state);
    return state + this.bar(isRollback ? RUNNING - rank : rank, RUNNING);
  }

  private draw(lines: string[]): void {
    if (lines.join("\n") === this.lines.join("\n")) return;
    const up = this.above === 0 ? "" : `\x1b[${this.above}A\x1b[J`;
    this.print(up + lines.map((line) => `${line.slice(0, this.columns - 1)}\n`).join(""));
    this.above = lines.length;
    this.lines = lines;
  }
}

const shownOf = (rows: readonly Row[]): readonly Row[] => (rows.length > MAX_LINES ? [] : rows);

const overallLine = ({ running, wanted, isRollback }: Progress): string =>
  `overall progress: ${isRollback ? "rolling back update: " : ""}${running} out of ${wanted} tasks`;

/** Returns a task's error, truncated to fit a narrow terminal. */
function reasonOf(task: TaskObject | undefined): string {
  return ellipsis((task?.status.err ?? "").replaceAll("\n", " "), ERROR_WIDTH);
}

/**
 * Prints progress until the service has converged and stayed stable for the monitor period. Ctrl-C stops only
 * the wait. Returns an error message as {@link converge} does.
 */
export function* waitForService(
  reference: string,
  context: DockerContext,
  quiet = false,
): Coroutine<string | null> {
  const { columns, print } = context.tool;
  const shown = quiet ? () => {} : print;
  const view = columns === undefined || quiet ? new LineView(shown) : new TerminalView(columns, print);
  try {
    return yield* converge(reference, context, view);
  } catch (error) {
    if (!(error instanceof KilledError) || error.signal !== SIGINT) throw error;
    shown(`Operation continuing in background.\nUse \`docker service ps ${reference}\` to check progress.\n`);
    return null;
  }
}

/**
 * Polls until the service converges. Returns an error message if the update paused or the wait is endless, or null.
 */
function* converge(reference: string, first: DockerContext, view: View): Coroutine<string | null> {
  let context = first;
  const { sim } = context.dockerd;
  const startNs = sim.now;
  let done = false;
  let convergedNs = -1;
  let isRollback = false;
  for (;;) {
    // Each poll is a separate request, so a restarted dockerd can answer it.
    if (isDisconnected(context)) context = (yield* dockerContext(context.tool)) ?? context;
    const control = context.dockerd.control();
    const service = yield* control.getService(reference);
    const { updateStatus } = service;
    if (service.jobStatus !== undefined) {
      const progress = jobProgress(service, yield* control.listTasks());
      view.job(progress);
      if (progress !== null && progress.complete === progress.total) {
        context.tool.print("job complete\n");
        return null;
      }
      const endless = whyEndless(service, progress?.rows ?? [], sim.now - startNs, context);
      if (endless !== null) return endless;
      yield* sleep(POLL_NS);
      continue;
    }
    if (updateStatus?.state === "paused") return `service update paused: ${updateStatus.message}`;
    if (updateStatus?.state === "rollback_paused") return `service rollback paused: ${updateStatus.message}`;
    if (updateStatus?.state === "completed" && !done) return null;
    if (updateStatus?.state === "rollback_started" && !isRollback)
      view.note("rollback", updateStatus.message);
    if (updateStatus != null && updateStatus.state !== "completed")
      isRollback = updateStatus.state !== "updating";
    const monitorNs = service.spec.update.monitorNs;
    if (convergedNs >= 0 && sim.now - convergedNs >= monitorNs) {
      const { convergedWithId } = context.dockerd.fabric.profile.texts;
      view.note("verify", `Service ${convergedWithId ? `${reference} ` : ""}converged`);
      return null;
    }
    const counted = count(service, yield* control.listTasks(), yield* control.listNodes());
    const progress = { ...counted, isRollback };
    if (!done) view.overall(progress);
    done = progress.running === progress.wanted;
    if (done) {
      if (convergedNs < 0) convergedNs = sim.now;
      const left = Math.ceil((monitorNs - (sim.now - convergedNs)) / SEC);
      view.note("verify", `Waiting ${left} seconds to verify that tasks are stable...`);
    } else {
      if (convergedNs >= 0) view.note("verify", "Detected task failure");
      convergedNs = -1;
      const endless = whyEndless(service, progress.rows, sim.now - startNs, context);
      if (endless !== null) return endless;
    }
    yield* sleep(POLL_NS);
  }
}

/**
 * Returns why a non-interactive wait would never end, or null. The real client keeps waiting, but a lab file has no user to
 * interrupt it. Throws UsageError if the lab file has not declared the image.
 */
function whyEndless(
  { spec }: ServiceObject,
  rows: readonly Row[],
  waitedNs: number,
  { dockerd, tool }: DockerContext,
): string | null {
  if (tool.columns !== undefined || waitedNs < STUCK_NS) return null;
  const name = spec.task.image.replace(/:[^:/]*$/, "");
  if (dockerd.findImage(spec.task.image) === null)
    throw new UsageError(
      `docker: the service does not converge: the image ${name} is unknown; declare it in the lab file: \`images: { ${name}: { http: 80 } }\``,
    );
  const waiting = rows.filter(({ task }) => task?.status.state !== "running");
  const isStuck = waiting.some(
    ({ task }) => task?.status.state === "pending" && dockerd.sim.now - task.status.atNs >= STUCK_NS,
  );
  if (!isStuck && waitedNs < CONVERGE_TIMEOUT_NS) return null;
  const reason = waiting.map(({ task, failed }) => task?.status.err || failed?.status.err).find(Boolean);
  return `meshwire: the service ${spec.name} does not converge, so the lab has pressed Ctrl-C: ${reason ?? "its tasks do not keep running"}`;
}

function count(
  service: ServiceObject,
  tasks: readonly TaskObject[],
  nodes: readonly NodeObject[],
): Omit<Progress, "isRollback"> {
  const own = tasks.filter(
    (task) =>
      task.serviceId === service.id &&
      isCurrent(
        task,
        service,
        nodes.find(({ id }) => id === task.nodeId),
      ),
  );
  const current = own.filter((task) => isLive(task) && !isTerminal(task.status.state));
  const failures = own
    .filter(({ status }) => isTerminal(status.state) && status.err !== "")
    .sort((a, b) => b.status.atNs - a.status.atNs);
  const running = current.filter((task) => stateRank(task.status.state) === RUNNING).length;
  if (service.spec.replicas === null) {
    const rows = nodes
      .filter((node) => wantsTask(service, node))
      .map(({ id }) => ({
        label: id.slice(0, 12),
        task: current.find((task) => task.nodeId === id),
        failed: failures.find((task) => task.nodeId === id),
      }));
    return { wanted: rows.length, running, rows };
  }
  const wanted = service.spec.replicas;
  const slots = [...current].sort((a, b) => a.slot - b.slot);
  const rows = Array.from({ length: wanted }, (_, i) => ({
    label: `${i + 1}/${wanted}`,
    task: slots[i],
    failed: failures.find(({ slot }) => slot === (slots[i]?.slot ?? i + 1)),
  }));
  return { wanted, running, rows };
}
