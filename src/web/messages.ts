/** The messages between the page and its workers. */
import type { Cause, FixCommand } from "../inspect/types.ts";
import type { ExplainProgress, Explanation, Request } from "../questions/explain/types.ts";
import type { Given } from "../questions/options.ts";
import type { PageVerdict, ReportCapture, ReportPage, SpanRow } from "../report/model.ts";
import type { LabSource, Work } from "./work.ts";

/** An error in a lab file. */
export interface LabFileProblem {
  /** From 1. */
  readonly line: number;
  readonly message: string;
}

/** A command of the lab file. */
export interface GuideCommand extends FixCommand {
  /** The index of the first line of its code block. */
  readonly block: number;
  readonly isRequest: boolean;
  /** It does more than read the state. */
  readonly isChange: boolean;
}

/** A parameter of the lab file, with the text of that file for each listed value, or else around any value. */
export type LabParameter = { readonly name: string; readonly value: string } & (
  | { readonly choices: readonly (readonly [value: string, text: string])[] }
  | { readonly before: string; readonly after: string }
);

/** By terminal, the keys that wait for the end of its running command. */
export type Typeahead = Readonly<Record<string, string>>;

/** A command that sent requests, or that tried to. */
export interface RequestSummary extends FixCommand {
  readonly id: number;
  /** The length of the journal in the state that the search for its fix examines. */
  readonly entries: number;
  /** For the retry after a fix, whether it used the repaired path; "" if there is nothing to add. */
  readonly note: string;
  /** `lossy` means that the command succeeded, although a packet was lost, rejected or not answered. */
  readonly state: "running" | "background" | "ok" | "lossy" | "failed";
  readonly causes: readonly Cause[];
}

/** The network as it is now, with the packets of the selected request. */
export interface LiveView {
  /** The ID of the request, or -1. */
  readonly request: number;
  readonly capture: ReportCapture;
  readonly spans: readonly SpanRow[];
}

export interface ClockState {
  readonly nowNs: number;
  readonly isPaused: boolean;
}

/** What a fresh run needs to repeat a request. */
export interface FixQuery {
  readonly lab: LabSource;
  readonly request: Request;
}

/** A row of `reach`. `command` sends one of its packets. */
export interface PortRow {
  readonly ports: string;
  readonly outcomes: readonly { readonly verdict: string; readonly at: string; readonly rule: string }[];
  /** Why the row is approximate, or "". */
  readonly note: string;
  readonly command: string;
  readonly probe?: HostProbe;
}

/** A dump or a rule file. */
export interface HostFile {
  readonly name: string;
  readonly text: string;
}

/** The packet that the command of a row sends from `outside`. */
export interface HostProbe {
  readonly protocol: "tcp" | "udp";
  readonly source: string;
  /** The interface on which `reach` let it arrive. */
  readonly entrance: string | undefined;
  /** The port after NAT. */
  readonly socketPort: number;
}

export interface HostWalk {
  readonly row: PortRow;
  readonly verdict: PageVerdict;
  readonly capture: ReportCapture;
}

/** The answer of `check` for dumps, or of `reach` for a rule file. Only a cluster has `check`, and a capture with its map. */
export interface HostAnswer extends Pick<ReportPage, "verdict" | "check" | "captures"> {
  /** The terminal's text about the causes and the fixes of hosts. */
  readonly problems?: string;
}

/** What a machine can reach, grouped by destination. */
export interface PortTable {
  readonly from: string;
  /** From `outside`: the lines after the table. */
  readonly coverage?: readonly string[];
  readonly notes: readonly string[];
  readonly groups: readonly {
    readonly heading: string;
    readonly summary: string;
    readonly rows: readonly PortRow[];
  }[];
}

export type PageMessage =
  | { readonly kind: "read"; readonly files: readonly File[]; readonly stitchOptions: Given }
  | { readonly kind: "open"; readonly work: Work; readonly typeahead: Typeahead }
  | { readonly kind: "keys"; readonly terminal: string; readonly keys: string }
  | { readonly kind: "resize"; readonly columns: number }
  /** Runs a command of the lab file, after those above it that are still due. An index past the end runs only those. */
  | { readonly kind: "run-guide"; readonly index: number }
  | { readonly kind: "run"; readonly commands: readonly FixCommand[] }
  /** Runs a request again. After the commands of a `fix`, it repeats until it uses the repaired path. */
  | { readonly kind: "repeat"; readonly request: number; readonly fix: readonly FixCommand[] }
  | { readonly kind: "pause"; readonly isPaused: boolean }
  | { readonly kind: "select"; readonly request: number }
  | { readonly kind: "query-fix"; readonly request: number }
  | { readonly kind: "query-check" }
  | { readonly kind: "reach"; readonly from: string }
  | { readonly kind: "host-ports" | "host-check"; readonly files: readonly HostFile[] }
  | { readonly kind: "host-walk"; readonly files: readonly HostFile[]; readonly row: PortRow }
  | { readonly kind: "validate"; readonly lab: LabSource }
  | { readonly kind: "save-capture"; readonly name: string }
  | { readonly kind: "save-commands" }
  /** These keep a worker busy for a while, so they go to one without a running lab. */
  | { readonly kind: "check"; readonly lab: LabSource }
  | { readonly kind: "find-fix"; readonly query: FixQuery };

/** The state of a running lab. The worker sends the properties that change. */
export interface LabStatus {
  readonly guide: readonly GuideCommand[];
  readonly parameters: readonly LabParameter[];
  /** The names of the machines, then `lab`. Empty until the lab is built. */
  readonly terminals: readonly string[];
  readonly clock: ClockState;
  /** Increases with each command, and with each change of the network's devices, routes, rules or tasks. */
  readonly revision: number;
  readonly view: LiveView | null;
  readonly requests: readonly RequestSummary[];
  readonly captures: readonly string[];
  /** The answer to the latest `reach` message. */
  readonly ports: PortTable | null;
  /** Describes the batch of commands that is running; null if there is none. */
  readonly progress: { readonly done: number; readonly total: number; readonly text: string } | null;
  /** The error in the text that was opened or validated last. */
  readonly problem: LabFileProblem | null;
  /** The last text that was valid, and the terminals of its lab. */
  readonly validated: { readonly text: string; readonly terminals: readonly string[] } | null;
}

/** What dropped files have turned out to be. */
export type Opened =
  | { readonly kind: "report"; readonly report: ReportPage }
  | { readonly kind: "lab"; readonly lab: LabSource }
  | { readonly kind: "hosts"; readonly files: readonly HostFile[] };

export type WorkerMessage =
  | Opened
  | { readonly kind: "status"; readonly status: Partial<LabStatus> }
  | { readonly kind: "output"; readonly terminal: string; readonly text: string }
  /** A command that was not typed starts in this terminal. */
  | { readonly kind: "reveal"; readonly terminal: string }
  | { readonly kind: "journal"; readonly journal: Work["journal"]; readonly typeahead: Typeahead }
  | ({ readonly kind: "walk" } & HostWalk)
  | ({ readonly kind: "host-answer" } & HostAnswer)
  | { readonly kind: "notice"; readonly text: string }
  | { readonly kind: "file"; readonly name: string; readonly content: Uint8Array | string }
  | { readonly kind: "fix-query"; readonly request: number; readonly query: FixQuery }
  | { readonly kind: "fix-progress"; readonly progress: ExplainProgress }
  | { readonly kind: "fix"; readonly explanation: Explanation }
  /** `lab` repeats the commands so far. */
  | { readonly kind: "check-query"; readonly lab: LabSource }
  | { readonly kind: "check-progress"; readonly text: string }
  | { readonly kind: "checked"; readonly report: ReportPage }
  /** The worker cannot continue. */
  | { readonly kind: "failed"; readonly text: string };

export type Send = (message: WorkerMessage) => void;
