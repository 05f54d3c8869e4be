/** The processes of a machine. Each connection has one, and a Set would keep those that it has deleted alive. */

import type { Process } from "./process.ts";

export class ProcessTable {
  /** In the order of their starts, with null for each that has exited. */
  private readonly slots: (Process | null)[] = [];
  private gaps = 0;

  has(process: Process): boolean {
    return process.slot >= 0;
  }

  add(process: Process): void {
    if (!this.has(process)) process.slot = this.slots.push(process) - 1;
  }

  delete(process: Process): void {
    if (!this.has(process)) return;
    this.slots[process.slot] = null;
    process.slot = -1;
    if (2 * ++this.gaps > this.slots.length) this.closeGaps();
  }

  toArray(): Process[] {
    return this.slots.filter((process) => process !== null);
  }

  private closeGaps(): void {
    let count = 0;
    for (const process of this.slots)
      if (process !== null) {
        process.slot = count;
        this.slots[count++] = process;
      }
    this.slots.length = count;
    this.gaps = 0;
  }
}
