/** A request may depend on a call whose caller is misspelt, or is no service or workload. */

import { Meetings, type Omission } from "../engine/core/notes.ts";
import type { Lab, ListedCall } from "./lab.ts";
import { skipped } from "./verdict.ts";

export class UnknownCallers {
  /** Each HTTP request that a built-in server answers meets them. */
  readonly meetings: Meetings;
  private readonly lab: Lab;
  private names: readonly string[];

  constructor(lab: Lab, calls: readonly ListedCall[]) {
    const required = calls.filter(({ isOptional, times }) => !isOptional && times !== 0);
    this.lab = lab;
    this.names = [...new Set(required.map(({ from }) => from))];
    this.meetings = new Meetings(lab.notes);
    lab.notes.derive(() => this.omissions());
  }

  /** Forgets the names that a cluster has now. A swarm that has lost its manager lists none, although its tasks still run. */
  update(): void {
    if (this.names.length === 0) return;
    const { orchestrators, machines } = this.lab;
    const listed = orchestrators.collect((one) => one.workloads?.());
    const runs = (name: string): boolean =>
      machines
        .values()
        .flatMap(({ kernel }) => kernel.namespaces)
        .flatMap((ns) => orchestrators.collect((one) => one.taskContainers?.(ns)))
        .some(({ workload }) => workload === name);
    this.names = this.names.filter((name) => !listed.includes(name) && !runs(name));
  }

  private omissions(): Omission[] {
    this.update();
    return this.names.map((name) => {
      const missing = skipped(
        `no running cluster has a service or workload named ${name}, so its calls were not made`,
        "write its full name under `calls`, or remove its entries",
      );
      return { what: missing.what, effect: "any", missing, meetings: this.meetings };
    });
  }
}
