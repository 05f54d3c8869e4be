/** The one record of what a run did not examine. `lab/claims.ts` decides which entries count for a verdict. */

import type { Doubt } from "../../util/doubt.ts";
import type { Effect } from "../../util/setting-table.ts";
import type { NetDevice } from "./net-device.ts";
import type { Passage } from "./provenance.ts";

/** Something that is not modelled, or a step of the set-up that did not happen. */
export interface Omission {
  /** A noun phrase, which also identifies the entry. */
  readonly what: string;
  /** True if `what` takes a plural verb. */
  readonly isPlural?: boolean;
  readonly effect: Effect;
  /** The machine that it concerns, if it is a setting of one. */
  readonly machine?: string;
  /** The only port that it could open, such as `80/tcp`. */
  readonly port?: string;
  /** Its content, if that can change under the same name. */
  readonly definition?: string;
  /** What would decide it, as an imperative. The default is to try it on the real host. */
  readonly remedy?: string;
  /** It is an opaque object that a packet has met, so a failure in the lab proves nothing. */
  readonly isOpaque?: true;
  /** A script continued without it. The run of a lab file decides whether that is a failed step. */
  readonly isSkipped?: true;
  /** The first command in the user's files that was skipped for it. */
  readonly passage?: Passage | null;
  /** It has ended a program in the background, so a closed port proves nothing. */
  readonly mayBeServer?: boolean;
  /** A proxy answered with status 501 in its place. The run of a lab file decides whether that was meant. */
  readonly hasPlaceholderResponse?: true;
  /** Present if it counts only for the traffic that meets it. */
  readonly meetings?: Meetings;
  /** Present if it is a step that failed or was skipped. */
  readonly step?: Doubt;
  /** Present if it is an input that the lab lacks, and no feature. */
  readonly missing?: Doubt;
  /** That step only sent requests or read state, so the lab is set up as its author meant. */
  readonly isTest?: boolean;
}

export const stepOmission = (step: Doubt): Omission => ({ what: step.what, effect: "any", step });

/** The mark of a claim about every path through the kernels, which sends no traffic to programs. */
export const NO_TRAFFIC = Infinity;

/** A namespace, or a counter of some of its packets. */
interface Receiver {
  receivedPackets(): number;
}

/** Remembers at which mark each device last sent a packet to each next hop. */
class NextHops {
  readonly marks = new Map<number, Map<NetDevice, number>>();

  add(address: number, dev: NetDevice, mark: number): void {
    this.marks.set(address, (this.marks.get(address) ?? new Map()).set(dev, mark));
  }

  /** Returns the devices that have sent to an address since a mark. */
  senders(address: number, since: number): NetDevice[] {
    return [...(this.marks.get(address) ?? [])].flatMap(([dev, mark]) => (mark >= since ? dev : []));
  }
}

/** Remembers when traffic last met an omission. */
export class Meetings {
  /** The mark that was current at the last meeting, or -1. */
  private lastMark = -1;
  /** The namespaces that it applies to, with their packet counts at the last poll. */
  private readonly packets = new Map<Receiver, number>();
  /** The next hops that it applies to, by their owner. */
  private readonly addresses = new Map<object, () => readonly number[]>();
  private readonly notes: Notes;
  /** If present, a pass depends on the omission only if its traffic has met this too. Any failure may come from it. */
  subject: Meetings | null = null;

  constructor(notes: Notes) {
    this.notes = notes;
  }

  /** Reports that a connection or a request meets it now. */
  meet(): void {
    this.lastMark = Math.max(this.lastMark, this.notes.lastMark);
  }

  /** Reports that every packet which a namespace receives from now on meets it. */
  meetIn(ns: Receiver): void {
    if (!this.packets.has(ns)) this.packets.set(ns, ns.receivedPackets());
  }

  /** Reports that every packet meets it whose next hop is one of these addresses. */
  meetAt(owner: object, addresses: () => readonly number[]): void {
    this.addresses.set(owner, addresses);
  }

  /** Returns {@link subject}, which it creates if needed. */
  narrow(): Meetings {
    this.subject ??= new Meetings(this.notes);
    return this.subject;
  }

  /** Reports that it would have changed the state of the lab, so that all later traffic meets it. */
  meetAlways(): void {
    this.lastMark = Infinity;
  }

  /** Reads the counters of its namespaces, which spares the packet path any work. */
  poll(): void {
    this.subject?.poll();
    for (const [ns, before] of this.packets) {
      const now = ns.receivedPackets();
      if (now !== before) this.meet();
      this.packets.set(ns, now);
    }
  }

  isMetSince(mark: number, hasPassed = false): boolean {
    this.poll();
    if (hasPassed && this.subject?.isMetSince(mark) === false) return false;
    const isTaken = (address: number): boolean => this.notes.nextHops.senders(address, mark).length > 0;
    if ([...this.addresses.values()].some((addresses) => addresses().some(isTaken))) return true;
    return this.lastMark >= mark || (mark === NO_TRAFFIC && this.packets.size > 0);
  }
}

export class Notes {
  /** The messages that tell the user where a run may differ from reality, each once, in order. */
  readonly lines: string[] = [];
  lastMark = 0;
  readonly nextHops = new NextHops();
  private readonly recorded = new Map<string, Omission>();
  private readonly sources: ((since: number) => readonly Omission[])[] = [];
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
    return this.recorded.getOrInsert(key, omission);
  }

  /** Records an omission that counts only once the caller reports that traffic has met it. */
  omitIfMet(omission: Omission): Meetings {
    return this.omit({ ...omission, meetings: new Meetings(this) }).meetings!;
  }

  /** Records steps of the set-up that failed or were skipped. */
  failSteps(steps: readonly Doubt[], isTest = false): void {
    for (const step of steps) this.omit({ ...stepOmission(step), ...(isTest && { isTest }) });
  }

  /** Records a step that may differ on a real machine, and announces it once. */
  doubt(step: Doubt): void {
    const line = `${step.what}; ${step.remedy}`;
    if ([...this.lines].includes(line)) return;
    this.add(line);
    this.failSteps([step]);
  }

  /** Adds omissions that follow from the current state, and end with it. `since` marks the start of the traffic. */
  derive(source: (since: number) => readonly Omission[]): void {
    this.sources.push(source);
  }

  /** Returns a mark that separates the traffic from now on from earlier traffic. */
  mark(): number {
    for (const { meetings } of this.recorded.values()) meetings?.poll();
    return ++this.lastMark;
  }

  /** Returns the features that scripts have continued without since a mark. */
  skippedSince(mark: number): Omission[] {
    const skipped = [...this.recorded.values()].filter(({ isSkipped }) => isSkipped);
    return skipped.filter(({ meetings }) => meetings?.isMetSince(mark));
  }

  /** Returns all entries, except those that wait for traffic and have met none since a mark. */
  omissions(since = 0, hasPassed = false): Omission[] {
    // A claim without traffic of its own concerns the latest probes.
    const derived = this.sources.flatMap((source) => source(Math.min(since, this.lastMark)));
    const all = [...this.recorded.values(), ...derived];
    return all.filter(({ meetings }) => meetings === undefined || meetings.isMetSince(since, hasPassed));
  }
}
