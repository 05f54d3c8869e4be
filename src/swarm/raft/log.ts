/** The log of one member (etcd raft/log.go). What it says is on the member's disk as soon as it is said. */
import { assert } from "../../util/assert.ts";
import type { Disk, Entry, Snapshot } from "./messages.ts";

export class RaftLog {
  readonly disk: Disk;
  /** Index of the last entry that the user of the group has been given. */
  applied: number;

  constructor(disk: Disk) {
    this.disk = disk;
    this.applied = disk.snapshot.index;
  }

  get committed(): number {
    return this.disk.commit;
  }

  get firstIndex(): number {
    const { entries, snapshot } = this.disk;
    return entries.length > 0 ? entries[0].index : snapshot.index + 1;
  }

  get lastIndex(): number {
    const { entries, snapshot } = this.disk;
    return entries.length > 0 ? entries[entries.length - 1].index : snapshot.index;
  }

  get lastTerm(): number {
    return this.termOf(this.lastIndex)!;
  }

  /** Null: that entry is not here. */
  termOf(index: number): number | null {
    const { entries, snapshot } = this.disk;
    if (index === snapshot.index) return snapshot.term;
    const entry = entries[index - this.firstIndex];
    return entry === undefined ? null : entry.term;
  }

  /** Whether a log that ends with `index` of `term` has all that this one may have committed. */
  isUpToDate(index: number, term: number): boolean {
    return term > this.lastTerm || (term === this.lastTerm && index >= this.lastIndex);
  }

  /** Entries from `index` on, at least one and together at most `maxBytes`. */
  slice(index: number, maxBytes: number, sizeOf: (entry: Entry) => number): Entry[] {
    const found: Entry[] = [];
    let bytes = 0;
    for (let i = index - this.firstIndex; i < this.disk.entries.length; i++) {
      const entry = this.disk.entries[i];
      bytes += sizeOf(entry);
      if (found.length > 0 && bytes > maxBytes) break;
      found.push(entry);
    }
    return found;
  }

  append(entry: Entry): void {
    assert(entry.index === this.lastIndex + 1, "a log has no holes");
    this.disk.entries.push(entry);
  }

  /**
   * Takes entries of the leader that follow `index` of `term`: what contradicts them goes. The last index that is the same
   * as the leader's then; null when this log does not reach there.
   */
  follow(index: number, term: number, entries: readonly Entry[]): number | null {
    // What was committed here is the same everywhere, though the entry itself may be gone.
    if (index > this.committed && this.termOf(index) !== term) return null;
    for (const entry of entries) {
      if (entry.index <= this.committed || this.termOf(entry.index) === entry.term) continue;
      const keep = entry.index - this.firstIndex;
      this.disk.entries.length = Math.min(this.disk.entries.length, Math.max(0, keep));
      this.append(entry);
    }
    return Math.max(this.committed, index + entries.length);
  }

  /** True when that is news. */
  commitTo(index: number): boolean {
    if (index <= this.disk.commit) return false;
    this.disk.commit = index;
    return true;
  }

  /** Committed entries that nobody has been given yet. */
  takeCommitted(): Entry[] {
    const from = this.applied + 1 - this.firstIndex;
    const found = this.disk.entries.slice(from, this.committed + 1 - this.firstIndex);
    this.applied = this.committed;
    return found;
  }

  /** Another member's state takes the place of this log. */
  restore(snapshot: Snapshot): void {
    this.disk.snapshot = snapshot;
    this.disk.entries = [];
    this.disk.commit = snapshot.index;
    this.applied = snapshot.index;
  }

  /** The state at `snapshot.index` is kept, with `keep` entries before it. */
  compact(snapshot: Snapshot, keep: number): void {
    assert(snapshot.index <= this.applied, "a snapshot has what was applied");
    const drop = snapshot.index - keep + 1 - this.firstIndex;
    this.disk.snapshot = snapshot;
    if (drop > 0) this.disk.entries = this.disk.entries.slice(drop);
  }
}
