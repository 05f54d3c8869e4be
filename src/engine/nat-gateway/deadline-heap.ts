/** A binary min-heap of items by their deadlines. */
export class DeadlineHeap<T> {
  private readonly entries: { readonly dueNs: number; readonly item: T }[] = [];

  /** The earliest deadline, or Infinity. */
  get nextNs(): number {
    return this.entries.length === 0 ? Number.POSITIVE_INFINITY : this.entries[0].dueNs;
  }

  push(dueNs: number, item: T): void {
    const { entries } = this;
    let index = entries.length;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (entries[parent].dueNs <= dueNs) break;
      entries[index] = entries[parent];
      index = parent;
    }
    entries[index] = { dueNs, item };
  }

  /** Removes the item with the earliest deadline. The heap must not be empty. */
  pop(): T {
    const { entries } = this;
    const { item } = entries[0];
    const last = entries.pop()!;
    if (entries.length === 0) return item;
    let index = 0;
    for (let child = 1; child < entries.length; child = 2 * index + 1) {
      if (child + 1 < entries.length && entries[child + 1].dueNs < entries[child].dueNs) child++;
      if (last.dueNs <= entries[child].dueNs) break;
      entries[index] = entries[child];
      index = child;
    }
    entries[index] = last;
    return item;
  }
}
