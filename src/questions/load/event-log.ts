/** Collects the commands of a load and the lab's reactions. */

import type { ProgramEvent } from "../../host/program-event.ts";
import type { Lab } from "../../lab/lab.ts";
import type { TimedCommand } from "./plan.ts";
import { msOf } from "./tally.ts";
import type { LoadEvent } from "./types.ts";

const MAX_EVENTS = 1000;
const MAX_OUTPUT = 1_000_000;
/** The same decision of several machines within this time is one event. */
const MERGE_MS = 1000;

export class EventLog {
  readonly events: (LoadEvent & { readonly machines: string[]; output?: string })[] = [];
  private readonly positions = new Map<TimedCommand, number>();
  private readonly nowMs: () => number;
  private readonly orchestrators: Lab["orchestrators"];
  /** The task of a global service has its node's ID in its name. */
  private readonly nodeNames = new Map<string, string>();

  constructor({ sim, orchestrators }: Lab) {
    const startNs = sim.now;
    this.nowMs = () => msOf(sim.now - startNs);
    this.orchestrators = orchestrators;
    this.learnAliases();
  }

  addCommand(kind: "command" | "command-ended", command: TimedCommand): void {
    if (kind === "command") this.positions.set(command, this.events.length);
    this.events.push({
      atMs: this.nowMs(),
      kind,
      source: command.machine,
      subject: command.text,
      machines: [],
    });
  }

  addOutput(command: TimedCommand, text: string): void {
    if (text === "") return;
    const rest = text.length > MAX_OUTPUT ? `\n[and ${text.length - MAX_OUTPUT} more characters]\n` : "";
    this.events[this.positions.get(command)!].output = text.slice(0, MAX_OUTPUT) + rest;
  }

  addReaction({ kind, source, subject: given }: ProgramEvent, machine: string | null): void {
    if (this.events.length >= MAX_EVENTS) return;
    const atMs = this.nowMs();
    const subject = kind.startsWith("node-") ? (this.nodeNames.get(given) ?? given) : this.taskName(given);
    const same = this.events.findLast(
      (one) =>
        atMs - one.atMs < MERGE_MS && one.kind === kind && one.source === source && one.subject === subject,
    );
    if (same === undefined)
      this.events.push({ atMs, kind, source, subject, machines: machine === null ? [] : [machine] });
    else if (machine !== null && !same.machines.includes(machine)) same.machines.push(machine);
  }

  /** Returns the name that the task has as a backend, such as `web.n1`. */
  private taskName(given: string): string {
    // A node may have joined during the load.
    this.learnAliases();
    return given.replace(/(?<=\.)\w+$/, (alias) => this.nodeNames.get(alias) ?? alias);
  }

  private learnAliases(): void {
    for (const [alias, name] of this.orchestrators.collect((one) => one.nodeAliases?.()))
      this.nodeNames.set(alias, name);
  }
}
