/** Numbers the distinct rows of a few 32-bit words, without a string or an object for each. */
import { mix32 } from "../../util/hash.ts";

const FIRST_ROWS = 256;

export class WordTable {
  /** The row that {@link intern} looks up. */
  readonly row: Int32Array;
  size = 0;
  private rows: Int32Array;
  /** An open-addressed index of row numbers plus 1. It is at most half full. */
  private slots: Int32Array;

  constructor(width: number, expectedRows = 0) {
    const capacity = 2 ** Math.ceil(Math.log2(Math.max(FIRST_ROWS, expectedRows)));
    this.slots = new Int32Array(2 * capacity);
    this.row = new Int32Array(width);
    this.rows = new Int32Array(width * capacity);
  }

  /** Returns the number of a row of up to four words. The table must be four words wide. */
  of(a: number, b: number, c = 0, d = 0): number {
    const { row } = this;
    row[0] = a;
    row[1] = b;
    row[2] = c;
    row[3] = d;
    return this.intern();
  }

  /** Returns the number of {@link row}. New rows count up from 0. */
  intern(): number {
    if (2 * this.size === this.slots.length) this.grow();
    const slot = this.slotOf(this.row, 0);
    if (this.slots[slot] === 0) {
      const { row, rows, size } = this;
      for (let i = 0; i < row.length; i++) rows[size * row.length + i] = row[i];
      this.slots[slot] = ++this.size;
    }
    return this.slots[slot] - 1;
  }

  private slotOf(words: Int32Array, at: number): number {
    const { rows, slots } = this;
    const width = this.row.length;
    let hash = 0;
    for (let i = 0; i < width; i++) hash = mix32(hash ^ words[at + i]);
    for (let slot = hash & (slots.length - 1); ; slot = (slot + 1) & (slots.length - 1)) {
      if (slots[slot] === 0) return slot;
      const start = (slots[slot] - 1) * width;
      let equal = 0;
      while (equal < width && rows[start + equal] === words[at + equal]) equal++;
      if (equal === width) return slot;
    }
  }

  private grow(): void {
    const rows = new Int32Array(2 * this.rows.length);
    rows.set(this.rows);
    this.rows = rows;
    this.slots = new Int32Array(2 * this.slots.length);
    for (let i = 0; i < this.size; i++) this.slots[this.slotOf(rows, i * this.row.length)] = i + 1;
  }
}
