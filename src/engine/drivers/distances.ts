/** The pairs of machines on a segment whose latency differs from the segment's, as between the sites of a WAN. */

/** Each machine of `from` is `extraNs` further from each machine of `to` than the segment's latency, in both directions. */
export interface Distance {
  readonly from: readonly string[];
  readonly to: readonly string[];
  /** Negative for a nearer pair. */
  readonly extraNs: number;
}

export class Distances {
  /** The machine of each place. Place 0 has all that no distance names. */
  private readonly machines: readonly string[];
  private readonly extraNs: number[][];

  constructor(list: readonly Distance[]) {
    this.machines = ["", ...new Set(list.flatMap(({ from, to }) => [...from, ...to]))];
    this.extraNs = this.machines.map(() => this.machines.map(() => 0));
    for (const { from, to, extraNs } of list)
      for (const a of from.map((name) => this.placeOf(name)))
        for (const b of to.map((name) => this.placeOf(name)))
          this.extraNs[a][b] = this.extraNs[b][a] = extraNs;
  }

  placeOf(machine: string): number {
    return Math.max(0, this.machines.indexOf(machine));
  }

  /** Returns the latency between two places, in ns. Experiments remove every delay by giving the segment none. */
  latencyNs(segmentNs: number, from: number, to: number): number {
    return segmentNs === 0 ? 0 : Math.max(0, segmentNs + this.extraNs[from][to]);
  }
}
