/** A growable FIFO ring buffer. It stops allocating once it has reached its working size. */
export class Ring<T> {
  private items: (T | undefined)[];
  private head = 0;
  /** The number of elements. Read-only outside this class. */
  length = 0;

  /** `capacity` is rounded up to a power of two. */
  constructor(capacity = 16) {
    let size = 1;
    while (size < capacity) size <<= 1;
    this.items = new Array<T | undefined>(size).fill(undefined);
  }

  push(item: T): void {
    if (this.length === this.items.length) this.grow();
    this.items[(this.head + this.length) & (this.items.length - 1)] = item;
    this.length++;
  }

  /** Removes and returns the oldest element, or undefined if the ring is empty. */
  shift(): T | undefined {
    if (this.length === 0) return undefined;
    const item = this.items[this.head];
    this.items[this.head] = undefined;
    this.head = (this.head + 1) & (this.items.length - 1);
    this.length--;
    return item;
  }

  private grow(): void {
    const old = this.items;
    const size = old.length;
    this.items = new Array<T | undefined>(size * 2).fill(undefined);
    for (let i = 0; i < this.length; i++) this.items[i] = old[(this.head + i) & (size - 1)];
    this.head = 0;
  }
}
