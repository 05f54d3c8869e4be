/**
 * Queue of gossip broadcasts (memberlist queue.go, TransmitLimitedQueue). Each message is transmitted a
 * limited number of times. The least transmitted go first, then the longest, then the newest. A new message
 * invalidates an older one with the same key.
 */

const RETRANSMIT_MULT = 4;

const noop = (): void => {};

interface Queued<M> {
  readonly message: M;
  readonly bytes: number;
  readonly key: string;
  readonly order: number;
  readonly finished: () => void;
  transmits: number;
}

const SIZE_RANGE = 2 ** 12;
const ORDER_RANGE = 2 ** 32;

/**
 * Returns the sort key; lower ranks are sent first. Messages must be shorter than {@link SIZE_RANGE} bytes.
 */
const rankOf = ({ transmits, bytes, order }: Queued<unknown>): number =>
  (transmits * SIZE_RANGE + SIZE_RANGE - bytes) * ORDER_RANGE - order;

export class BroadcastQueue<M> {
  /** Items in send order. `ranks` is a parallel array for binary search. */
  private readonly items: Queued<M>[] = [];
  private readonly ranks: number[] = [];
  /** Items that a later message can invalidate, by key. */
  private readonly latest = new Map<string, Queued<M>>();
  private added = 0;
  /** Lower bound on the size of the queued messages. */
  private minBytes = SIZE_RANGE;

  get isEmpty(): boolean {
    return this.items.length === 0;
  }

  /**
   * Queues a message, replacing any with the same non-empty `key`. `finished` is called when the message
   * reaches the transmit limit or is replaced.
   */
  add(message: M, bytes: number, key: string, finished = noop): void {
    const old = this.latest.get(key);
    if (old !== undefined) {
      this.remove(this.indexOfRank(rankOf(old)), 1);
      old.finished();
    }
    const item = { message, bytes, key, order: this.added++, finished, transmits: 0 };
    if (key !== "") this.latest.set(key, item);
    this.minBytes = Math.min(this.minBytes, bytes);
    this.insert(item);
  }

  /**
   * Returns the messages for one packet of at most `limit` bytes. The cluster size, `members`, sets the
   * transmit limit.
   */
  take(limit: number, members: number): { messages: M[]; bytes: number } {
    const transmitLimit = RETRANSMIT_MULT * Math.ceil(Math.log10(members + 1));
    const { items } = this;
    let bytes = 0;
    // Remove the prefix that fits in one splice. It is usually the whole queue.
    let front = 0;
    while (front < items.length && bytes + items[front].bytes <= limit) bytes += items[front++].bytes;
    const taken = this.remove(0, front);
    for (let i = 0; i < items.length && bytes + this.minBytes <= limit;) {
      const item = items[i];
      if (bytes + item.bytes > limit) i++;
      else {
        bytes += item.bytes;
        taken.push(item);
        this.remove(i, 1);
      }
    }
    for (const item of taken) {
      item.transmits++;
      this.insert(item);
    }
    this.finish(transmitLimit);
    return { messages: taken.map(({ message }) => message), bytes };
  }

  clear(): void {
    this.remove(0, this.items.length);
    this.latest.clear();
  }

  /** Removes the messages that have reached the transmit limit. */
  private finish(transmitLimit: number): void {
    const index = this.indexOfRank(transmitLimit * SIZE_RANGE * ORDER_RANGE);
    if (index === this.items.length) return;
    const done = this.remove(index, this.items.length);
    for (const { key } of done) this.latest.delete(key);
    for (const { finished } of done) finished();
  }

  private insert(item: Queued<M>): void {
    const { items, ranks } = this;
    const rank = rankOf(item);
    if (ranks.length === 0 || ranks[ranks.length - 1] < rank) {
      items.push(item);
      ranks.push(rank);
      return;
    }
    const index = this.indexOfRank(rank);
    items.splice(index, 0, item);
    ranks.splice(index, 0, rank);
  }

  private remove(index: number, count: number): Queued<M>[] {
    this.ranks.splice(index, count);
    return this.items.splice(index, count);
  }

  /** Returns the index at which an item of this rank is or would be inserted. */
  private indexOfRank(rank: number): number {
    const { ranks } = this;
    let from = 0;
    for (let to = ranks.length; from < to;) {
      const middle = (from + to) >> 1;
      if (ranks[middle] < rank) from = middle + 1;
      else to = middle;
    }
    return from;
  }
}
