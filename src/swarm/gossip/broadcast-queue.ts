/**
 * Messages that are to reach everybody (memberlist queue.go, TransmitLimitedQueue): each is sent a limited number of
 * times, those sent least go first (then the longest, then the newest), and a newer one about the same thing takes the
 * place of an older one.
 */

const RETRANSMIT_MULT = 4;

const nobodyWaits = (): void => {};

interface Queued<M> {
  readonly message: M;
  readonly bytes: number;
  readonly about: string;
  readonly order: number;
  readonly finished: () => void;
  transmits: number;
}

const SIZE_ROOM = 2 ** 12;
const ORDER_ROOM = 2 ** 32;

/** Grows in the order in which messages are sent. Messages have less than {@link SIZE_ROOM} bytes. */
const rankOf = ({ transmits, bytes, order }: Queued<unknown>): number =>
  (transmits * SIZE_ROOM + SIZE_ROOM - bytes) * ORDER_ROOM - order;

export class BroadcastQueue<M> {
  /** In the order in which they are sent; their ranks beside them, so that few of many are looked at. */
  private readonly items: Queued<M>[] = [];
  private readonly ranks: number[] = [];
  /** Those that others may replace, by what they are about. */
  private readonly latest = new Map<string, Queued<M>>();
  private added = 0;
  /** No message was shorter. */
  private leastBytes = SIZE_ROOM;

  get isEmpty(): boolean {
    return this.items.length === 0;
  }

  /**
   * `about` names what the message is about; messages about "" do not replace each other. `finished` is called when it has been sent
   * often enough, or another has taken its place.
   */
  add(message: M, bytes: number, about: string, finished = nobodyWaits): void {
    const old = this.latest.get(about);
    if (old !== undefined) {
      this.remove(this.placeOf(rankOf(old)), 1);
      old.finished();
    }
    const item = { message, bytes, about, order: this.added++, finished, transmits: 0 };
    if (about !== "") this.latest.set(about, item);
    this.leastBytes = Math.min(this.leastBytes, bytes);
    this.insert(item);
  }

  /** Messages for one packet of at most `limit` bytes, in a cluster of `members`. */
  take(limit: number, members: number): { messages: M[]; bytes: number } {
    const most = RETRANSMIT_MULT * Math.ceil(Math.log10(members + 1));
    const { items } = this;
    let bytes = 0;
    // Those at the front go together: mostly they are all.
    let front = 0;
    while (front < items.length && bytes + items[front].bytes <= limit) bytes += items[front++].bytes;
    const taken = this.remove(0, front);
    for (let i = 0; i < items.length && bytes + this.leastBytes <= limit; ) {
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
    this.finish(most);
    return { messages: taken.map(({ message }) => message), bytes };
  }

  clear(): void {
    this.remove(0, this.items.length);
    this.latest.clear();
  }

  /** Those are over that were sent so often. */
  private finish(most: number): void {
    const place = this.placeOf(most * SIZE_ROOM * ORDER_ROOM);
    if (place === this.items.length) return;
    const done = this.remove(place, this.items.length);
    for (const { about } of done) this.latest.delete(about);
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
    const place = this.placeOf(rank);
    items.splice(place, 0, item);
    ranks.splice(place, 0, rank);
  }

  private remove(place: number, count: number): Queued<M>[] {
    this.ranks.splice(place, count);
    return this.items.splice(place, count);
  }

  /** Where an item of that rank stands, or would. */
  private placeOf(rank: number): number {
    const { ranks } = this;
    let from = 0;
    for (let to = ranks.length; from < to; ) {
      const middle = (from + to) >> 1;
      if (ranks[middle] < rank) from = middle + 1;
      else to = middle;
    }
    return from;
  }
}
