/** The record of one run of a plan, as `lab plan --transcript` writes it. */

import type { ScriptedPlan } from "./operator.ts";

export const TRANSCRIPT_FORMAT = 1;

export interface Command {
  /** A machine's name, or `lab` for the console. */
  readonly machine: string;
  /** With placeholders such as `<token>`. */
  readonly command: string;
  /** The placeholder that stands for its output in later commands. */
  readonly output?: string;
}

export interface Typed extends Command {
  readonly status: number;
  /** The end of its standard output, followed by its standard error. */
  readonly text: string;
  readonly seconds: number;
}

/** A published port at an address that clients would call. */
export interface Entrance {
  /** Such as `8080/tcp`. */
  readonly port: string;
  readonly address: string;
  /** Whether it led to a node before the plan, according to `meshwire check`. */
  readonly isOpen: boolean;
}

export interface Judgement {
  /** The requests that got a full-size response, in the last attempt. */
  readonly responses: number;
  /** The nodes, services and requests that did not work. */
  readonly faults: readonly string[];
  /** The objects and data that differ from those before the plan. */
  readonly losses: readonly string[];
}

export type PhaseName = "before" | "plan" | "restart" | "reboot";

/** Some commands, and the judgement after them. */
export interface Phase extends Judgement {
  readonly name: PhaseName;
  readonly commands: readonly Typed[];
}

export interface Transcript {
  readonly format: typeof TRANSCRIPT_FORMAT;
  /** The output of `meshwire --version`, with the commit if it is this clone. Null for a plan from a file. */
  readonly meshwire: string | null;
  /** The releases of Docker and Linux on the nodes. */
  readonly system: string;
  readonly entrances: readonly Entrance[];
  /** Present if the plan ran as a script. The phase `plan` then lists the runs of that script. */
  readonly scripted?: ScriptedPlan;
  /** The run ends with the first phase that fails, except `before`. */
  readonly phases: readonly Phase[];
}

/** Reports whether a phase found no fault or loss. The lab's own commands may fail. */
export const passes = ({ name, commands, faults, losses }: Phase): boolean =>
  faults.length + losses.length === 0 && (name === "before" || commands.every(({ status }) => status === 0));
