/** Boxes and lines of the map, in CSS pixels at a scale of 1. */

export interface Size {
  readonly w: number;
  readonly h: number;
}

export interface Box extends Size {
  readonly x: number;
  readonly y: number;
}

export type Point = readonly [x: number, y: number];

/** The advance of the map's 11 px monospace font. */
export const CHAR_WIDTH = 6.65;

export const textWidth = (text: string): number => Math.ceil(text.length * CHAR_WIDTH);

export const moved = <T extends Box>(box: T, dx: number, dy: number): T => ({
  ...box,
  x: box.x + dx,
  y: box.y + dy,
});

/** Removes repeated points, and those in the middle of a horizontal or vertical line. */
export function corners(points: readonly Point[]): Point[] {
  const kept: Point[] = [];
  for (const point of points) {
    const [before, last] = [kept.at(-2), kept.at(-1)];
    if (last?.[0] === point[0] && last[1] === point[1]) continue;
    if ([0, 1].some((axis) => before?.[axis] === point[axis] && last?.[axis] === point[axis])) kept.pop();
    kept.push(point);
  }
  return kept;
}

/** Returns the straight pieces of a line. */
export const piecesOf = (points: readonly Point[]): [Point, Point][] =>
  points.slice(1).map((point, i) => [points[i], point]);

export const lengthOf = ([from, to]: readonly [Point, Point]): number =>
  Math.hypot(to[0] - from[0], to[1] - from[1]);

/** Returns the SVG path of a line with rounded corners. */
export function pathData(points: readonly Point[], radius = 5): string {
  const towards = (from: Point, to: Point) => {
    const share = Math.min(0.5, radius / lengthOf([from, to]));
    return `${from[0] + (to[0] - from[0]) * share},${from[1] + (to[1] - from[1]) * share}`;
  };
  const commands = points.map((point, i) => {
    if (i === 0) return `M${point}`;
    if (i === points.length - 1) return `L${point}`;
    return `L${towards(point, points[i - 1])}Q${point} ${towards(point, points[i + 1])}`;
  });
  return commands.join("");
}
