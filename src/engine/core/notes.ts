/** The one record of what a run did not examine. `lab/claims.ts` decides which entries count for a verdict. */

import type { Doubt } from "../../util/doubt.ts";
import type { Effect } from "../../util/setting-table.ts";

/** Something that is not modelled, or a step of the set-up that did not happen. */
export interface Omission {
  /** A noun phrase, which also identifies the entry. */
  readonly what: string;
  readonly effect: Effect;
  /** The machine that it concerns, if it is a setting of one. */
  readonly machine?: string;
  /** Its content, if that can change under the same name. */
  readonly definition?: string;
  /** What would decide it, as an imperative. The default is to remove it. */
  readonly remedy?: string;
  /** It is an opaque object that a packet has met, so a failure in the lab proves nothing. */
  readonly isOpaque?: true;
  /** Present if it counts only for the traffic that meets it. */
  readonly meetings?: Meetings;
  /** Present if it is a step that failed or was skipped. */
  readonly step?: Doubt;
}

export const stepOmission = (step: Doubt): Omission => ({ what: step.what, effect: "any", step });

/** Remembers when traffic last met an omission. */
export class Meetings {
  /** The mark that was current at the last meeting, or -1. */
  lastMark = -1;
  private readonly notes: Notes;

  constructor(notes: Notes) {
    this.notes = notes;
  }

  meet(): void {
    this.lastMark = this.notes.lastMark;
  }
}

export class Notes {
  /** The messages that tell the user where a run may differ from reality, each once, in order. */
  readonly lines: string[] = [];
  /** The features for which a command failed while its script continued. A lab file's run takes them after each command. */
  readonly skippedFeatures = new Set<string>();
  lastMark = 0;
  private readonly recorded = new Map<string, Omission>();
  private readonly sources: (() => readonly Omission[])[] = [];
  private readonly listeners: ((line: string) => void)[] = [];

  add(line: string): void {
    if (this.lines.includes(line)) return;
    this.lines.push(line);
    for (const listener of this.listeners) listener(line);
  }

  /** Calls `listener` with the lines so far, and with each later one. */
  watch(listener: (line: string) => void): void {
    for (const line of this.lines) listener(line);
    this.listeners.push(listener);
  }

  /** Records an omission, unless it is known. Returns its entry. */
  omit(omission: Omission): Omission {
    const { what, effect, isOpaque, meetings } = omission;
    // A weaker entry must not hide a stronger one of the same name.
    const key = [what, effect, isOpaque, meetings === undefined].join();
    if (!this.recorded.has(key)) this.recorded.set(key, omission);
    return this.recorded.get(key)!;
  }

  /** Records an omission that counts only once the caller reports that traffic has met it. */
  omitIfMet(omission: Omission): Meetings {
    return this.omit({ ...omission, meetings: new Meetings(this) }).meetings!;
  }

  /** Records steps of the set-up that failed or were skipped. */
  failSteps(steps: readonly Doubt[]): void {
    for (const step of steps) this.omit(stepOmission(step));
  }

  /** Adds omissions that follow from the current state, and end with it. */
  derive(source: () => readonly Omission[]): void {
    this.sources.push(source);
  }

  /** Returns a mark that separates the traffic from now on from earlier traffic. */
  mark(): number {
    return ++this.lastMark;
  }

  /** Returns all entries, except those that wait for traffic and have met none since a mark. */
  omissions(since = 0): Omission[] {
    const all = [...this.recorded.values(), ...this.sources.flatMap((source) => source())];
    return all.filter(({ meetings }) => meetings === undefined || meetings.lastMark >= since);
  }
}
