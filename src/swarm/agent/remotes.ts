/**
 * The managers that an agent knows and how it fared with them (swarmkit remotes/remotes.go): one is chosen by chance, and one that has
 * failed again and again only when no other is left.
 */
import type { Prng } from "../../util/prng.ts";

const GOOD = 10;
/** Part of the old weight that counts. */
const SMOOTHING = 0.5;
/** What those without any weight are chosen by. */
const BIAS = 0.001;

export class Remotes {
  private readonly prng: Prng;
  private readonly weights = new Map<string, number>();

  constructor(prng: Prng, addresses: readonly string[]) {
    this.prng = prng;
    this.learn(addresses);
  }

  /** `address:port` of each manager. */
  get addresses(): string[] {
    return [...this.weights.keys()];
  }

  /** Keeps these and no others: whoever names them speaks well of them. */
  learn(addresses: readonly string[]): void {
    for (const addr of this.addresses) if (!addresses.includes(addr)) this.weights.delete(addr);
    for (const addr of addresses) this.weigh(addr, GOOD);
  }

  /** A connection to one of them has ended, or did not come about. */
  blame(addr: string): void {
    if (this.weights.has(addr)) this.weigh(addr, -GOOD);
  }

  private weigh(addr: string, weight: number): void {
    const old = this.weights.get(addr) ?? 0;
    this.weights.set(addr, Math.ceil(SMOOTHING * old + (1 - SMOOTHING) * weight));
  }

  /** Null: none is known, or none but `except`. */
  select(except = ""): string | null {
    const list = [...this.weights].filter(([addr]) => addr !== except);
    if (list.length < 2) return list[0]?.[0] ?? null;
    const shares = list.map(([, weight]) => Math.max(0, weight) + BIAS);
    let drawn = this.prng.fraction() * shares.reduce((sum, share) => sum + share, 0);
    const i = shares.findIndex((share) => {
      drawn -= share;
      return drawn < 0;
    });
    return list[Math.max(0, i)][0];
  }
}
