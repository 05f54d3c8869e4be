/** What a plan assumes about the real cluster, in a form that a shell on one machine can test. */

import type { ShellFunction } from "../../inspect/fix/shell-function.ts";

/** A list that a read-only command prints. Each line is a noun phrase, such as `the service web`. */
export interface Facts {
  readonly query: string;
  /** Rewrites the output. It is apart from the query, because a pipeline would hide the query's failure. */
  readonly filter?: string;
  /** The lines that the planner expects. The lab's own output corrects them, unless the fault keeps the query from running. */
  readonly lines: readonly string[];
  /** The real list must be the `same`, may lack lines (`within`), or may have more (`includes`). */
  readonly relation: "same" | "within" | "includes";
  /** No step of a plan adds a line, so a further line is a difference at any time. */
  readonly neverGrows?: true;
}

/** The assumptions that one machine can test. */
export interface Assumed {
  readonly machine: string;
  /** Statements that run first: they wait for a steady state, and may call `retry` and `fail`. */
  readonly setUp?: readonly string[];
  /** The other functions that those and the queries call. */
  readonly uses?: readonly ShellFunction[];
  readonly facts: readonly Facts[];
}

export interface Premises {
  /** What each node knows by itself. */
  readonly nodes: readonly Assumed[];
  /** What the control plane knows. */
  readonly cluster: Assumed;
  /** The fault keeps the control plane from answering until the plan has opened its paths. */
  readonly isLate: boolean;
}
