/** Something that is not modelled, and that could change which connections succeed. */
export interface Omission {
  readonly what: string;
  /**
   * `listens`: it could only open sockets on a host. `filters`: it could only drop packets. `failover`: it could only
   * change when a proxy gives up on a server, or uses it again.
   */
  readonly effect: "listens" | "filters" | "failover" | "any";
  /** The machine that it concerns, if it is a setting of one. */
  readonly machine?: string;
  /** Its content, if that can change under the same name. */
  readonly definition?: string;
  /** It is an opaque object that a packet has met, so a failure in the lab proves nothing. */
  readonly isOpaque?: true;
}

/**
 * Notes tell the user where a run may differ from reality. They appear outside the output of commands, so they
 * never change whether a lab file passes.
 */
export class Notes {
  /** All notes so far, each once, in order. */
  readonly lines: string[] = [];
  /** The subjects of the notes that verdicts must take into account. */
  readonly omissions: Omission[] = [];
  /** The features for which a command failed while its script continued. A lab file's run takes them after each command. */
  readonly skippedFeatures = new Set<string>();
  private readonly listeners: ((line: string) => void)[] = [];

  add(line: string): void {
    if (this.lines.includes(line)) return;
    this.lines.push(line);
    for (const listener of this.listeners) listener(line);
  }

  omit(
    what: string,
    effect: Omission["effect"],
    details: Pick<Omission, "machine" | "definition" | "isOpaque"> = {},
  ): void {
    if (!this.omissions.some((known) => known.what === what))
      this.omissions.push({ what, effect, ...details });
  }

  get hasMetOpaque(): boolean {
    return this.omissions.some(({ isOpaque }) => isOpaque);
  }

  /** Calls `listener` with the notes so far, and with each later one. */
  watch(listener: (line: string) => void): void {
    for (const line of this.lines) listener(line);
    this.listeners.push(listener);
  }
}
