/** A namespace's connections in confirmation order, as a list linked through their records. */
import { type Conn, CT_NEXT, CT_PREV } from "./conn.ts";
import { type ConnStore, NO_CONN } from "./conn-store.ts";

export class ConnList {
  /** ID of the oldest connection, or NO_CONN. */
  first = NO_CONN;
  private last = NO_CONN;
  private readonly store: ConnStore;

  constructor(store: ConnStore) {
    this.store = store;
  }

  /** Returns the next newer connection, or NO_CONN. */
  next(id: number): number {
    return this.store.words(id)[this.store.at(id) + CT_NEXT];
  }

  append(id: number): void {
    this.link(this.last, id);
    this.last = id;
  }

  remove(id: number): void {
    const words = this.store.words(id);
    const at = this.store.at(id);
    const before = words[at + CT_PREV];
    const after = words[at + CT_NEXT];
    this.link(before, after);
    if (after === NO_CONN) this.last = before;
    words[at + CT_PREV] = NO_CONN;
    words[at + CT_NEXT] = NO_CONN;
  }

  /** Iterates from oldest to newest. The current connection may be removed during iteration. */
  *[Symbol.iterator](): Generator<Conn> {
    for (let id = this.first; id !== NO_CONN;) {
      const next = this.next(id);
      yield this.store.conn(id);
      id = next;
    }
  }

  private link(before: number, after: number): void {
    const { store } = this;
    if (before === NO_CONN) this.first = after;
    else store.words(before)[store.at(before) + CT_NEXT] = after;
    if (after !== NO_CONN) store.words(after)[store.at(after) + CT_PREV] = before;
  }
}
