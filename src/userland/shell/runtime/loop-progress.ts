/** Observes whether a running loop gets closer to its end: it consumes input, or two numbers that it compares converge. */

/** Limits iterations, because a loop that never blocks would stop virtual time. */
export const MAX_ITERATIONS = 1_000_000;

export class LoopProgress {
  iterations = 0;
  private advancedAt = 0;
  /** The smallest distance between the operands of each comparison so far. */
  private readonly gaps = new Map<string, bigint>();
  /** How often each line has used each operator in this iteration. That tells the comparisons of one line apart. */
  private readonly uses = new Map<string, number>();

  /** The number of iterations since the loop last got closer to its end. */
  get futileIterations(): number {
    return this.iterations - this.advancedAt;
  }

  startIteration(): void {
    this.iterations++;
    this.uses.clear();
  }

  advance(): void {
    this.advancedAt = this.iterations;
  }

  /** A counter advances the loop only if its step can close the gap within {@link MAX_ITERATIONS}. */
  compare(line: number, operator: string, difference: bigint): void {
    const site = `${line}${operator}`;
    const use = this.uses.get(site) ?? 0;
    this.uses.set(site, use + 1);
    const gap = difference < 0n ? -difference : difference;
    const smallest = this.gaps.get(site + use);
    if (smallest !== undefined && gap >= smallest) return;
    this.gaps.set(site + use, gap);
    if (smallest !== undefined && gap / (smallest - gap) <= MAX_ITERATIONS) this.advance();
  }
}
