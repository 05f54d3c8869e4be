/**
 * Traces a packet's path on a layout. It runs down on the left of a link and up on its right, so a packet that enters
 * and leaves a machine by one link shows both directions.
 */
import type { NetworkMap } from "../../model.ts";
import { BAR_HEIGHT, type Link, RAIL } from "./arrange.ts";
import { type Card, LINK_X } from "./card.ts";
import { corners, type Point } from "./geometry.ts";
import type { MapLayout } from "./layout.ts";
import type { Visit } from "./visits.ts";

/** A hop on the map. */
export interface Stop {
  readonly hop: number;
  /** The centre of its number. */
  readonly at: Point;
  /** The line from the previous hop; empty if there is none. */
  readonly line: readonly Point[];
}

export const STOP_RADIUS = 8.5;
const LANE = 6;

const laneX = (card: Card, isDown: boolean): number => card.x + LINK_X + (isDown ? -LANE : LANE);
const isAbove = ({ points }: Link): boolean => points.at(-1)![1] < points[0][1];

/** Returns the line from a hop's number along a link to its segment. A link that is not straight starts at the card. */
function outward(card: Card, link: Link, at: Point, isLeaving: boolean): readonly Point[] {
  if (!link.isStraight) return link.points;
  const x = laneX(card, isAbove(link) !== isLeaving);
  return [at, [x, at[1]], [x, link.points[1][1]]];
}

/** Returns the line along a segment between the ends of two links. */
function along({ bars }: MapLayout, segment: number, from: Point, to: Point): Point[] {
  const bar = bars.find((other) => other.segment === segment)!;
  const laneY = ([, y]: Point) =>
    y > bar.y + BAR_HEIGHT ? y - RAIL / 2 : bar.y + BAR_HEIGHT - (to[0] > from[0] ? 8 : 4);
  const [fromY, toY] = [laneY(from), laneY(to)];
  const turnX = fromY === toY ? from[0] : bar.x + RAIL / 2;
  return [
    [from[0], fromY],
    [turnX, fromY],
    [turnX, toY],
    [to[0], toY],
  ];
}

/** Returns the links by which a packet went from one machine to the next; null if it used none. */
function linksBetween(map: NetworkMap, { links }: MapLayout, from?: Visit, to?: Visit): [Link, Link] | null {
  const onSegment = (device: number) => map.devices[device].segment >= 0;
  const devices = [from?.devices.findLast(onSegment), to?.devices.find(onSegment)];
  const [out, into] = devices.map((device) => links.find((link) => link.device === device));
  if (out === undefined || into === undefined || from!.machine === to!.machine) return null;
  return map.devices[out.device].segment === map.devices[into.device].segment ? [out, into] : null;
}

export function stopsOf(map: NetworkMap, layout: MapLayout, visits: readonly Visit[]): Stop[] {
  const yOf = ({ machine, hop }: Visit) => layout.cards[machine].y + layout.cards[machine].hopYs.get(hop)!;
  /** Reports whether the packet moves down as it reaches (end 1) visit `i`, or as it leaves (end 0) the one before. */
  const movesDown = (i: number, end: 0 | 1): boolean => {
    const link = linksBetween(map, layout, visits[i - 1], visits[i])?.[end];
    if (link !== undefined) return isAbove(link) === (end === 1);
    return visits[i] === undefined || yOf(visits[i]) > yOf(visits[i - 1]);
  };
  const points = visits.map(
    (visit, i): Point => [
      laneX(layout.cards[visit.machine], i === 0 ? movesDown(1, 0) : movesDown(i, 1)),
      yOf(visit),
    ],
  );
  const lineTo = (i: number): Point[] => {
    const [from, to] = [visits[i - 1], visits[i]];
    if (from?.machine === to.machine) return [points[i - 1], [points[i][0], points[i - 1][1]], points[i]];
    const links = linksBetween(map, layout, from, to);
    if (links === null) return [];
    const out = outward(layout.cards[from.machine], links[0], points[i - 1], true);
    const into = outward(layout.cards[to.machine], links[1], points[i], false).toReversed();
    return [...out, ...along(layout, map.devices[links[0].device].segment, out.at(-1)!, into[0]), ...into];
  };
  return visits.map(({ hop }, i) => ({ hop, at: points[i], line: corners(lineTo(i)) }));
}
