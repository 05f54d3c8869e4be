/** Lays out the map for a panel: it chooses how much to expand and where to wrap, and then routes the other lines. */
import type { MapTunnel, NetworkMap } from "../../model.ts";
import { type Arrangement, arrange, type Block, type Link } from "./arrange.ts";
import { type Card, cardOf, machineOf } from "./card.ts";
import type { Box, Point, Size } from "./geometry.ts";
import { Router } from "./router.ts";
import { nicsOf, siteTrees } from "./sites.ts";
import type { Visit } from "./visits.ts";

export interface TunnelLine extends MapTunnel {
  readonly points: readonly Point[];
  /** The packet passes both ends. */
  readonly isUsed: boolean;
}

/** `cards` are in the order of the machines. */
export interface MapLayout extends Block {
  readonly tunnels: readonly TunnelLine[];
}

export interface LayoutOptions {
  /** The size of the panel. The map is larger if it does not fit even with all machines collapsed. */
  readonly room: Size;
  readonly visits: readonly Visit[];
  /** The machines that the user has expanded (true) or collapsed (false). */
  readonly chosen: ReadonlyMap<number, boolean>;
}

/** Each larger gap is tried if the lines do not fit between the boxes. */
const GAPS = [16, 28, 52, 100, 196];
const MAX_TUNNELS = 12;
/** With more machines than this, only those on the path are expanded. */
const MAX_EXPANDED = 6;
/** The space below the machines in which tunnels can pass a site. */
const TUNNEL_SPACE = 10;
/** Scrolling sideways is this much worse than scrolling down. */
const SIDEWAYS = 4;

function arrangementsFor({ w }: Size): Arrangement[] {
  const siteWidths = [w - 70, w / 2 - 30, w / 3 - 20, 0];
  return [w, Number.POSITIVE_INFINITY].flatMap((width) =>
    siteWidths.flatMap((siteWidth) =>
      [true, false].map((hasClientsOnTop) => ({ width, siteWidth, hasClientsOnTop, gap: GAPS[0] })),
    ),
  );
}

/** Returns how much of a block is outside the room, plus a little for each row of sites, which hides the WAN's shape. */
function misfit({ w, h, sites }: Block, room: Size): number {
  const rows = new Set(sites.map(({ y }) => y)).size;
  return SIDEWAYS * Math.max(0, w - room.w) + Math.max(0, h - room.h) + rows / 100;
}

const cheapest = <T extends { readonly cost: number }>(items: readonly T[]): T =>
  items.reduce((best, item) => (item.cost < best.cost ? item : best));

export function layOut(map: NetworkMap, { room, visits, chosen }: LayoutOptions): MapLayout {
  const trees = siteTrees(map);
  const onPath = new Set(visits.map(({ machine }) => machine));
  const place = (cards: readonly Card[], arrangement: Arrangement): Block => {
    const block = arrange(map, trees, cards, arrangement);
    return { ...block, h: block.h + (map.tunnels.length > 0 ? TUNNEL_SPACE : 0) };
  };
  const best = (isExpanded: (machine: number) => boolean) => {
    const cards = map.machines.map((_, machine) => cardOf(map, machine, visits, isExpanded(machine)));
    const costOf = (arrangement: Arrangement) => misfit(place(cards, arrangement), room);
    const tried = arrangementsFor(room).map((arrangement) => ({ arrangement, cost: costOf(arrangement) }));
    return { ...cheapest(tried), cards };
  };
  const levels = [
    ...(map.machines.length <= MAX_EXPANDED ? [() => true] : []),
    (machine: number) => onPath.has(machine),
  ];
  const isExpanded = levels.find((level) => best(level).cost < 1) ?? (() => false);
  const { cards, arrangement } = best((machine) => chosen.get(machine) ?? isExpanded(machine));
  const spaced = (gap: number) => place(cards, { ...arrangement, gap });
  for (const gap of GAPS.slice(0, -1)) {
    const layout = connected(map, spaced(gap), visits, () => null);
    if (layout !== null) return layout;
  }
  // A link that finds no room even now is drawn across the others, because omitting it would be worse.
  return connected(map, spaced(GAPS.at(-1)!), visits, (from, to) => [
    [from.x, from.y],
    [to.x, to.y],
  ])!;
}

/** Returns the tunnels to draw: those of the packet first, then those of expanded machines. */
function chooseTunnels(map: NetworkMap, cards: readonly Card[], visits: readonly Visit[]) {
  const passed = new Set(visits.flatMap(({ devices }) => devices));
  const weight = ({ ends }: MapTunnel) =>
    ends.reduce((sum, end) => sum + (passed.has(end) ? 3 : Number(cards[machineOf(map, end)].isExpanded)), 0);
  return map.tunnels
    .toSorted((a, b) => weight(b) - weight(a))
    .slice(0, MAX_TUNNELS)
    .map((tunnel) => ({ ...tunnel, isUsed: tunnel.ends.every((end) => passed.has(end)) }));
}

/** Adds the links that are not straight, and the tunnels. Returns null if `fallback` does for a line without room. */
function connected(
  map: NetworkMap,
  block: Block,
  visits: readonly Visit[],
  fallback: (from: Box, to: Box) => Point[] | null,
): MapLayout | null {
  const cards = block.cards.toSorted((a, b) => a.machine - b.machine);
  const router = new Router(block, [...cards, ...block.bars, ...block.rails]);
  const connect = (from: Box, to: Box) => router.connect(from, to) ?? fallback(from, to);
  const links: Link[] = [...block.links];
  for (const { points } of links) router.reserve(points);
  for (const { device, machine, segment } of nicsOf(map)) {
    if (links.some((link) => link.device === device)) continue;
    const points = connect(cards[machine], block.bars.find((bar) => bar.segment === segment)!);
    if (points === null) return null;
    links.push({ device, points, isStraight: false });
  }
  const tunnels: TunnelLine[] = [];
  for (const tunnel of chooseTunnels(map, cards, visits)) {
    const [from, to] = tunnel.ends.map((end) => cards[machineOf(map, end)]);
    const points = connect(from, to);
    if (points === null) return null;
    tunnels.push({ ...tunnel, points });
  }
  return { ...block, cards, links, tunnels };
}
