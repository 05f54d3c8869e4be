/**
 * Finds right-angled lines between boxes, by an A* search on a grid. A line avoids every box. It may cross another line,
 * but never shares a piece with it.
 */
import { type Box, corners, type Point, piecesOf, type Size } from "./geometry.ts";

const PITCH = 6;
/** The least distance between a line and a box or a parallel line. */
const CLEARANCE = 3;
/** Lines stay away from the rounded corners of a box. */
const CORNER = 9;
/** Costs, in steps of the grid. */
const BEND = 8;
const CROSSING = 8;
const CLOSE = 2;

/** The horizontal (0) or vertical (1) axis. A state of the search is `2 * cell + axis`. */
type Axis = 0 | 1;

export class Router {
  private readonly columns: number;
  private readonly rows: number;
  /** By state: a box or another line takes it. */
  private readonly taken: Uint8Array;
  /** By state: it runs right beside a box or another line. */
  private readonly close: Uint8Array;

  constructor({ w, h }: Size, boxes: readonly Box[]) {
    this.columns = Math.floor(w / PITCH);
    this.rows = Math.floor(h / PITCH);
    this.taken = new Uint8Array(2 * this.columns * this.rows);
    this.close = new Uint8Array(this.taken.length);
    for (const box of boxes) for (const axis of [0, 1] as const) this.take(box, axis);
  }

  /** Keeps later lines off a line. */
  reserve(points: readonly Point[]): void {
    for (const [[x1, y1], [x2, y2]] of piecesOf(points)) {
      const box = { x: Math.min(x1, x2), y: Math.min(y1, y2), w: Math.abs(x2 - x1), h: Math.abs(y2 - y1) };
      this.take(box, x1 === x2 ? 1 : 0);
    }
  }

  /** Returns and reserves a line from the edge of one box to the edge of another; null if there is no room. */
  connect(from: Box, to: Box): Point[] | null {
    const [starts, ends] = [this.ports(from), this.ports(to)];
    const costs = new Int32Array(this.taken.length).fill(2 ** 30);
    const previous = new Int32Array(this.taken.length).fill(-1);
    const queue: number[][] = [];
    const reach = (state: number, cost: number, before: number) => {
      if (this.taken[state] !== 0 || cost >= costs[state]) return;
      costs[state] = cost;
      previous[state] = before;
      (queue[cost + this.stepsTo(state, to)] ??= []).push(state);
    };
    for (const [state, { cost }] of starts) reach(state, cost, -1);
    for (let bound = 0; bound < queue.length; bound++)
      for (const state of queue[bound] ?? []) {
        if (!ends.has(state)) {
          this.expand(state, (next, cost) => reach(next, costs[state] + cost, state));
          continue;
        }
        const states = [state];
        while (previous[states[0]] >= 0) states.unshift(previous[states[0]]);
        const inner = states.map((each) => this.pointOf(each));
        const points = corners([starts.get(states[0])!.edge, ...inner, ends.get(state)!.edge]);
        this.reserve(points);
        return points;
      }
    return null;
  }

  private expand(state: number, visit: (next: number, cost: number) => void): void {
    const cell = state >> 1;
    const isVertical = (state & 1) === 1;
    const at = isVertical ? Math.floor(cell / this.columns) : cell % this.columns;
    const stride = isVertical ? 2 * this.columns : 2;
    const step = (next: number) =>
      visit(next, 1 + this.close[next] * CLOSE + this.taken[next ^ 1] * CROSSING);
    if (at > 1) step(state - stride);
    if (at < (isVertical ? this.rows : this.columns) - 1) step(state + stride);
    visit(state ^ 1, BEND);
  }

  private pointOf(state: number): Point {
    return [((state >> 1) % this.columns) * PITCH, Math.floor((state >> 1) / this.columns) * PITCH];
  }

  /** Returns a lower bound of the steps to a port of the box. */
  private stepsTo(state: number, { x, y, w, h }: Box): number {
    const [px, py] = this.pointOf(state);
    const steps = (distance: number) => Math.max(0, Math.ceil(distance / PITCH) - 2);
    return steps(Math.max(x - px, px - x - w)) + steps(Math.max(y - py, py - y - h));
  }

  /** Returns the states next to a box that point at it. Those near the middle of a side cost least. */
  private ports({ x, y, w, h }: Box): Map<number, { readonly edge: Point; readonly cost: number }> {
    const ports = new Map<number, { edge: Point; cost: number }>();
    const add = (column: number, row: number, axis: Axis, edge: Point, offCentre: number) => {
      if (column > 0 && column < this.columns && row > 0 && row < this.rows)
        ports.set(2 * (row * this.columns + column) + axis, {
          edge,
          cost: Math.round(Math.abs(offCentre) / 5),
        });
    };
    const [left, right] = span(x, w, CLEARANCE);
    const [top, bottom] = span(y, h, CLEARANCE);
    for (const column of range(span(x, w, -CORNER))) {
      add(column, top - 1, 1, [column * PITCH, y], column * PITCH - x - w / 2);
      add(column, bottom + 1, 1, [column * PITCH, y + h], column * PITCH - x - w / 2);
    }
    for (const row of range(span(y, h, -CORNER))) {
      add(left - 1, row, 0, [x, row * PITCH], row * PITCH - y - h / 2);
      add(right + 1, row, 0, [x + w, row * PITCH], row * PITCH - y - h / 2);
    }
    return ports;
  }

  private take({ x, y, w, h }: Box, axis: Axis): void {
    const fill = (flags: Uint8Array, marginX: number, marginY: number) => {
      const [left, right] = span(x, w, marginX);
      for (const row of range(span(y, h, marginY)))
        for (let column = Math.max(0, left); column <= Math.min(right, this.columns - 1); column++)
          flags[2 * (row * this.columns + column) + axis] = 1;
    };
    fill(this.taken, CLEARANCE, CLEARANCE);
    const beside = CLEARANCE + PITCH;
    fill(this.close, axis === 1 ? beside : 0, axis === 0 ? beside : 0);
  }
}

/** Returns the first and last grid line within `margin` of an interval. */
const span = (start: number, length: number, margin: number): [number, number] => [
  Math.ceil((start - margin) / PITCH),
  Math.floor((start + length + margin) / PITCH),
];

const range = ([first, last]: readonly [number, number]): number[] =>
  Array.from({ length: Math.max(0, last - first + 1) }, (_, i) => first + i);
