/** The page's side of a running lab: it owns the workers, and holds the state that the components show. */
import type { ExplainProgress, Explanation } from "../../questions/explain/types.ts";
import type { ReportPage } from "../../report/model.ts";
import type { FixQuery, LabStatus, PageMessage, WorkerMessage } from "../messages.ts";
import type { LabSource, Work } from "../work.ts";
import type { OpenWork } from "./storage.ts";
import { TerminalSet } from "./terminal-set.ts";

/** The search for the fix of one request. */
export type FixSearch =
  | { readonly kind: "searching"; readonly progress: ExplainProgress | null }
  | { readonly kind: "done"; readonly explanation: Explanation }
  | { readonly kind: "failed"; readonly text: string };

/** The check of the cluster. */
export type ClusterCheck =
  | { readonly kind: "searching"; readonly text: string }
  | { readonly kind: "failed"; readonly text: string }
  | { readonly kind: "checked"; readonly report: ReportPage };

export interface LabState extends LabStatus {
  readonly work: Work;
  /** The terminals that were selected last, the current one first. */
  readonly recent: readonly string[];
  /** By request ID. */
  readonly fixes: Readonly<Record<number, FixSearch | undefined>>;
  /** Null until it is asked for, and after each command. */
  readonly check: ClusterCheck | null;
  /** The revision of the lab that the check has copied. */
  readonly checkedRevision: number;
  readonly notice: string;
  /** Why the lab no longer runs, or "". */
  readonly stopped: string;
}

export function startWorker(receive: (message: WorkerMessage) => void): Worker {
  const worker = new Worker("web/worker.js");
  worker.onmessage = ({ data }: MessageEvent<WorkerMessage>) => receive(data);
  worker.onerror = ({ message }) => receive({ kind: "failed", text: message ?? "its script did not load" });
  return worker;
}

export function saveFile(name: string, content: Uint8Array | string): void {
  const href = URL.createObjectURL(new Blob([content as BlobPart]));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

export class LabClient {
  state: LabState;
  readonly terminals = new TerminalSet((message) => this.post(message));
  onChange: () => void = () => {};
  private readonly worker = startWorker((message) => this.receive(message));
  readonly open: OpenWork;
  private search: { readonly request: number; readonly worker: Worker } | null = null;
  private checker: Worker | null = null;

  constructor(open: OpenWork) {
    const { work } = open;
    this.open = open;
    this.state = {
      work,
      guide: [],
      parameters: [],
      terminals: [],
      recent: [],
      clock: { nowNs: 0, isPaused: false },
      revision: 0,
      view: null,
      requests: [],
      captures: [],
      ports: null,
      progress: { done: 0, total: 1, text: "Starting the machines" },
      problem: null,
      validated: null,
      fixes: {},
      check: null,
      checkedRevision: 0,
      notice: "",
      stopped: "",
    };
    this.post({ kind: "open", work, typeahead: open.typeahead });
  }

  post(message: PageMessage): void {
    if (this.state.stopped === "") this.worker.postMessage(message);
    else if (!["resize", "validate", "reach"].includes(message.kind))
      this.update({ notice: "Nothing runs while the lab is stopped. Resume it first." });
  }

  update(change: Partial<LabState>): void {
    this.state = { ...this.state, ...change };
    if (change.clock !== undefined) this.open.work = { ...this.open.work, nowNs: change.clock.nowNs };
    this.onChange();
  }

  /** Keeps the text of the editor. */
  edit(draft: string): void {
    this.open.save({ draft });
    this.onChange();
  }

  showTerminal(name: string): void {
    this.update({ recent: [name, ...this.state.recent.filter((one) => one !== name)] });
  }

  /** Starts the search for a request's fix, unless it has been started. */
  findFix(request: number): void {
    if (this.state.fixes[request] !== undefined) return;
    this.setFix(request, { kind: "searching", progress: null });
    this.post({ kind: "query-fix", request });
  }

  /** Starts the check of the cluster as it is now. */
  check(): void {
    this.update({ check: { kind: "searching", text: "Copying the lab" } });
    this.post({ kind: "query-check" });
  }

  /** Ends the workers, whatever they are doing. */
  stop(reason: string): void {
    this.worker.terminate();
    this.search?.worker.terminate();
    this.checker?.terminate();
    this.update({ stopped: reason, progress: null, fixes: {}, check: null });
  }

  private setFix(request: number, search: FixSearch | undefined): void {
    this.update({ fixes: { ...this.state.fixes, [request]: search } });
  }

  private receive(message: WorkerMessage): void {
    if (message.kind === "status") this.update(message.status);
    else if (message.kind === "output") this.terminals.write(message.terminal, message.text);
    else if (message.kind === "reveal") this.showTerminal(message.terminal);
    else if (message.kind === "notice") this.update({ notice: message.text });
    else if (message.kind === "file") saveFile(message.name, message.content);
    else if (message.kind === "fix-query") this.startSearch(message.request, message.query);
    else if (message.kind === "check-query") this.startCheck(message.lab);
    else if (message.kind === "failed") this.stop(`The lab has stopped with an error: ${message.text}`);
    else if (message.kind === "journal") {
      const work = { ...this.open.work, journal: message.journal, earlierGuide: undefined };
      this.open.save({ work, typeahead: message.typeahead });
      this.checker?.terminate();
      this.update({ work, check: null });
    }
  }

  private startCheck(lab: LabSource): void {
    this.checker?.terminate();
    const worker = startWorker((message) => {
      if (message.kind === "check-progress")
        this.update({ check: { kind: "searching", text: message.text } });
      if (message.kind !== "checked" && message.kind !== "failed") return;
      worker.terminate();
      this.update({ check: message });
    });
    this.checker = worker;
    this.update({ checkedRevision: this.state.revision });
    worker.postMessage({ kind: "check", lab } satisfies PageMessage);
  }

  /** Replaces the running search, which starts again if its request is selected again. */
  private startSearch(request: number, query: FixQuery): void {
    if (this.search !== null) {
      this.search.worker.terminate();
      this.setFix(this.search.request, undefined);
    }
    const worker = startWorker((message) => {
      if (message.kind === "fix-progress") {
        this.setFix(request, { kind: "searching", progress: message.progress });
        return;
      }
      worker.terminate();
      this.search = null;
      if (message.kind === "fix") this.setFix(request, { kind: "done", explanation: message.explanation });
      else if (message.kind === "failed") this.setFix(request, message);
    });
    this.search = { request, worker };
    worker.postMessage({ kind: "find-fix", query } satisfies PageMessage);
  }
}
