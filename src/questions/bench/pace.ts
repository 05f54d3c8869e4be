/**
 * Keeps the connections of the idle measurement from using up the path's tables, port ranges and rate limits. It spaces
 * them out in virtual time, and changes nothing in the lab.
 */

import { MS, SEC } from "../../engine/sim/sim.ts";
import { readAllowances } from "../../inspect/state/allowances.ts";
import { poolId } from "../../inspect/state/pools.ts";
import type { Lab } from "../../lab/lab.ts";
import { positionText } from "../../lab/rules/view.ts";
import { distinct } from "../../util/group-by.ts";
import { shortNamespaceName } from "../ends.ts";
import { poolsOf } from "../load/outlook.ts";

/** Whatever one connection takes, it fits into the other half, or else it has caused a pause already. */
const PAUSE_SHARE = 0.5;
/** A limit counts as recovered below this share. The lab's own traffic moves it a little. */
const RECOVERED_SHARE = 0.05;
/** A limit that has not recovered after this long, such as a quota of bytes, is left to run out. */
const MAX_PAUSE_NS = 7200 * SEC;
/** Closed connections leave a table or a gateway sooner than this. What stays unchanged for longer is still in use. */
const HELD_NS = 600 * SEC;
/** Keeps the usage at an even pace below {@link PAUSE_SHARE}. */
const GAP_MARGIN = 1.25;
const PACKET_BYTES = 1500;

interface Usage {
  /** The setting or rule, and its place. */
  readonly name: () => string;
  readonly size: number;
  readonly used: number;
  /** What one more packet or connection needs. */
  readonly step: number;
}

type Usages = ReadonlyMap<unknown, Usage>;

function readUsages(lab: Lab): Usages {
  const usages = new Map<unknown, Usage>();
  for (const pool of poolsOf(lab)) {
    const name = (): string => `${pool.setting} on ${shortNamespaceName(pool.ns)}`;
    usages.set(poolId(pool), { name, size: pool.limit, used: pool.freeNs.length, step: 1 });
  }
  for (const { id, rule, size, used, unit } of readAllowances(lab)) {
    const name = (): string => `rule ${positionText(rule)} on ${shortNamespaceName(rule.ns)}`;
    usages.set(id, { name, size, used, step: unit === "bytes" ? PACKET_BYTES : 1 });
  }
  return usages;
}

const isUsedUp = ({ size, used, step }: Usage): boolean => used + step > size;
const isScarce = (one: Usage): boolean =>
  one.used > 0 && (one.used >= PAUSE_SHARE * one.size || isUsedUp(one));

/** Waits in growing steps, for at most {@link MAX_PAUSE_NS}. */
function waitWhile(lab: Lab, condition: () => boolean): void {
  const startNs = lab.sim.now;
  while (lab.sim.now - startNs < MAX_PAUSE_NS && condition())
    lab.wait(Math.max(MS, Math.ceil((lab.sim.now - startNs) / 4)));
}

/** Lets the limits recover from earlier commands, and reads them. It gives up on one that running traffic fills. */
export function awaitRoom(lab: Lab): Usages {
  const found = new Map([...readUsages(lab)].filter(([, one]) => isScarce(one)));
  const heldAtNs = lab.sim.now + HELD_NS;
  const draining = new Map(found);
  waitWhile(lab, () => {
    const now = readUsages(lab);
    for (const [id, earlier] of draining) {
      const one = now.get(id);
      const isHeld = lab.sim.now >= heldAtNs && one?.used === found.get(id)!.used;
      if (one === undefined || !isScarce(one) || one.used > earlier.used || isHeld) draining.delete(id);
      else draining.set(id, one);
    }
    return draining.size > 0;
  });
  const usages = readUsages(lab);
  for (const [id, { name }] of found)
    if (!usages.has(id) || !isScarce(usages.get(id)!))
      lab.notes.add(`the measurement waited until the limit of ${name()} had recovered from earlier traffic`);
  return usages;
}

/** Names the limits that have run out since the reading `before`. */
export function usedUpSince(lab: Lab, before: Usages): string[] {
  const wasLeft = (id: unknown): boolean => !before.has(id) || !isUsedUp(before.get(id)!);
  return distinct(
    [...readUsages(lab)].flatMap(([id, one]) => (isUsedUp(one) && wasLeft(id) ? one.name() : [])),
  );
}

export class Pace {
  private readonly lab: Lab;
  private readonly found: Usages;
  /** The limits that the lab's own traffic fills, or that do not recover. */
  private readonly ignored = new Set<unknown>();
  /** The least time between two connections. Even gaps keep tunnels and neighbour entries alive, which a pause does not. */
  private gapNs = 0;
  private lastNs = 0;
  /** The connections since the last pause, the start of the first, and their number at the next reading. */
  private count = 0;
  private sinceNs = 0;
  private readAt = 1;

  constructor(lab: Lab) {
    this.lab = lab;
    this.found = awaitRoom(lab);
    for (const [id, one] of this.found) if (one.size === 0 || isScarce(one)) this.ignored.add(id);
  }

  /** Reports whether {@link awaitTurn} would let time pass. */
  mustWait(): boolean {
    return this.lab.sim.now < this.lastNs + this.gapNs || this.needsPause();
  }

  /** Waits until a further connection may start, and counts it. */
  awaitTurn(): void {
    const { lab } = this;
    const { count, sinceNs } = this;
    if (this.needsPause() && this.recover())
      this.gapNs = Math.ceil((GAP_MARGIN * (lab.sim.now - sinceNs)) / count);
    else if (this.count > 0 && this.mustWait()) lab.wait(Math.max(0, this.lastNs + this.gapNs - lab.sim.now));
    if (this.count++ === 0) this.sinceNs = lab.sim.now;
    this.lastNs = lab.sim.now;
  }

  /** Waits until the limits in noticeable use are as they were found. Returns false if one does not recover. */
  recover(): boolean {
    const inUse = (): unknown[] =>
      [...this.shares()].flatMap(([id, share]) => (share > RECOVERED_SHARE ? [id] : []));
    waitWhile(this.lab, () => inUse().length > 0);
    const left = inUse();
    for (const id of left) this.ignored.add(id);
    [this.count, this.readAt] = [0, 1];
    return left.length === 0;
  }

  /** A reading lists every entry, so the next one waits until the present growth could need a pause. */
  private needsPause(): boolean {
    if (this.count < this.readAt) return false;
    const share = Math.max(0, ...this.shares().values());
    if (share >= PAUSE_SHARE) return true;
    this.readAt = Math.max(this.count + 1, Math.floor(this.count * Math.min(2, PAUSE_SHARE / share)));
    return false;
  }

  /** Returns the part of each limit's original room that is now in use. */
  private shares(): Map<unknown, number> {
    const usages = [...readUsages(this.lab)].filter(([id]) => !this.ignored.has(id));
    return new Map(
      usages.map(([id, one]) => {
        const found = this.found.get(id)?.used ?? 0;
        return [id, one.used > found && isUsedUp(one) ? 1 : (one.used - found) / (one.size - found)];
      }),
    );
  }
}
