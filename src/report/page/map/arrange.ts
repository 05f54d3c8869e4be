/**
 * Places the trees of sites. A segment is a bar with its machines below it, and a gateway has its segments below it, so
 * the links of a tree are short vertical lines. Further rows of machines get a rail, which a spine joins to the bar.
 */
import type { NetworkMap } from "../../model.ts";
import { type Card, LINK_X, machineOf } from "./card.ts";
import { type Box, moved, type Point, type Size, textWidth } from "./geometry.ts";
import type { MachineNode, SegmentNode, SiteTree } from "./sites.ts";

export interface Bar extends Box {
  readonly segment: number;
  /** The start of the label, relative to the bar. The path does not cross it. */
  readonly labelX: number;
}

export interface Link {
  /** The NIC. */
  readonly device: number;
  /** From the edge of the card to the edge of the segment. */
  readonly points: readonly Point[];
  /** It meets its card at {@link LINK_X}. */
  readonly isStraight: boolean;
}

export interface Block extends Size {
  readonly cards: readonly Card[];
  readonly bars: readonly Bar[];
  /** The rails and spines of segments. */
  readonly rails: readonly (Box & { readonly segment: number })[];
  /** The backgrounds of gateways with all that is behind them. */
  readonly sites: readonly Box[];
  readonly links: readonly Link[];
}

export interface Arrangement {
  /** The width at which the rows of the top segment wrap, and that for the segments behind gateways. */
  readonly width: number;
  readonly siteWidth: number;
  /** Puts clients above the top segment. */
  readonly hasClientsOnTop: boolean;
  /** The space between boxes. */
  readonly gap: number;
}

interface Context extends Arrangement {
  readonly map: NetworkMap;
  readonly cards: readonly Card[];
}

export const BAR_HEIGHT = 27;
export const RAIL = 6;
const SITE_PADDING = 7;
/** The space between a link and the label of its segment, which the path needs. */
const LABEL_SPACE = 14;
const MAX_CLIENTS_ON_TOP = 3;
/** The length of bar that each NIC needs, so that links can reach it from anywhere. */
const BAR_PER_NIC = 9;
const EMPTY: Block = { w: 0, h: 0, cards: [], bars: [], rails: [], sites: [], links: [] };

function shifted(block: Block, dx: number, dy: number): Block {
  const all = <T extends Box>(boxes: readonly T[]) => boxes.map((box) => moved(box, dx, dy));
  return {
    w: block.w + dx,
    h: block.h + dy,
    cards: all(block.cards),
    bars: all(block.bars),
    rails: all(block.rails),
    sites: all(block.sites),
    links: block.links.map((link) => ({ ...link, points: link.points.map(([x, y]) => [x + dx, y + dy]) })),
  };
}

function merged(blocks: readonly Partial<Block>[]): Block {
  const all = blocks.map((block) => ({ ...EMPTY, ...block }));
  return {
    w: Math.max(0, ...all.map(({ w }) => w)),
    h: Math.max(0, ...all.map(({ h }) => h)),
    cards: all.flatMap(({ cards }) => cards),
    bars: all.flatMap(({ bars }) => bars),
    rails: all.flatMap(({ rails }) => rails),
    sites: all.flatMap(({ sites }) => sites),
    links: all.flatMap(({ links }) => links),
  };
}

/** Puts blocks side by side, and starts a new row where one would pass `width`. */
function rowsOf(blocks: readonly Block[], width: number, gap: number): Block[][] {
  const rows: Block[][] = [];
  for (const block of blocks) {
    const x = (rows.at(-1)?.at(-1)?.w ?? Number.POSITIVE_INFINITY) + gap;
    if (x + block.w < width) rows.at(-1)!.push(shifted(block, x, 0));
    else rows.push([block]);
  }
  return rows;
}

function straightLink(device: number, card: Card, segmentY: number): Link {
  const x = card.x + LINK_X;
  const edge: Point = [x, segmentY < card.y ? card.y : card.y + card.h];
  return { device, points: [edge, [x, segmentY]], isStraight: true };
}

/** Returns a machine with the segments behind it. Its own card comes first. */
function machineBlock(node: MachineNode, context: Context): Block {
  const { gap } = context;
  const own = context.cards[node.machine];
  if (node.segments.length === 0) return merged([{ w: own.w, h: own.h, cards: [own] }]);
  const isRoot = node.device < 0;
  const padding = isRoot ? 0 : SITE_PADDING;
  const isSingle = node.segments.length === 1;
  const blocks = node.segments.map((child) =>
    segmentBlock(child, context, context.siteWidth, isSingle ? own.w : 0),
  );
  // Links to several segments fan out below the card.
  const top = own.h + gap + (isSingle ? 0 : 2 * BAR_PER_NIC);
  const [row] = rowsOf(blocks, Number.POSITIVE_INFINITY, gap + (isRoot ? 2 * SITE_PADDING : 0));
  const behind = row.map((block) => shifted(block, padding, top));
  const inner = Math.max(own.w, row.at(-1)!.w);
  const card = moved(own, padding + (isSingle ? 0 : Math.round((inner - own.w) / 2)), 0);
  const links = isSingle ? [straightLink(node.segments[0].device, card, top)] : [];
  const backgrounds = behind.map(({ bars: [bar], h }) => ({ ...bar, h: h - top }));
  const w = inner + 2 * padding;
  const h = merged(behind).h + padding;
  const sites = (isRoot ? backgrounds : [{ x: padding, y: 0, w: inner, h: h - padding }]).map(padded);
  return merged([{ w, h, cards: [card], sites, links }, ...behind]);
}

const padded = ({ x, y, w, h }: Box): Box => ({
  x: x - SITE_PADDING,
  y: y - SITE_PADDING,
  w: w + 2 * SITE_PADDING,
  h: h + 2 * SITE_PADDING,
});

const hasTunnel = (map: NetworkMap, machine: number): boolean =>
  map.tunnels.some(({ ends }) => ends.some((end) => machineOf(map, end) === machine));

/** Puts the sites first, with tunnel hubs in their middle, where the tunnels are shortest. */
function inRowOrder(nodes: readonly MachineNode[], map: NetworkMap): MachineNode[] {
  const sites = nodes.filter(({ segments }) => segments.length > 0);
  const hosts = nodes.filter(({ segments }) => segments.length === 0);
  const hubs = hosts.filter(({ machine }) => sites.length > 0 && hasTunnel(map, machine));
  return [...sites.toSpliced(sites.length >> 1, 0, ...hubs), ...hosts.filter((node) => !hubs.includes(node))];
}

/** Returns the machines below a bar at the origin, with their links and rails. */
function machineRows(segment: number, nodes: readonly MachineNode[], context: Context, width: number): Block {
  const { gap } = context;
  const blocks = nodes.map((node) => machineBlock(node, context));
  const isWrapped = rowsOf(blocks, width, gap).length > 1;
  const indent = isWrapped ? RAIL + gap / 2 : 0;
  const parts: Partial<Block>[] = [];
  let [y, spineEnd, next] = [BAR_HEIGHT, 0, 0];
  for (const [i, row] of rowsOf(blocks, width - indent, gap).entries()) {
    const placed = row.map((block) => shifted(block, i === 0 && !isWrapped ? 0 : indent, y + gap));
    const links = placed.map(({ cards }) => straightLink(nodes[next++].device, cards[0], y));
    const rail = { segment, x: 0, y: y - RAIL, w: links.at(-1)!.points[0][0] + LABEL_SPACE, h: RAIL };
    parts.push(...placed, { links, rails: i === 0 ? [] : [rail] });
    spineEnd = y;
    y = merged(placed).h + Math.round(gap * 0.6) + RAIL;
  }
  const spine = { segment, x: 0, y: BAR_HEIGHT / 2, w: RAIL, h: spineEnd - BAR_HEIGHT / 2 };
  return merged([{ h: BAR_HEIGHT, rails: isWrapped ? [spine] : [] }, ...parts]);
}

function clientsOf({ device, machines }: SegmentNode, { map, hasClientsOnTop }: Context): MachineNode[] {
  const clients = machines.filter(
    ({ machine, segments }) =>
      segments.length === 0 && map.machines[machine].orchestrator === "" && !hasTunnel(map, machine),
  );
  const count = Math.min(MAX_CLIENTS_ON_TOP, machines.length - 1);
  return hasClientsOnTop && device < 0 ? clients.slice(0, count) : [];
}

/** Returns a segment with its machines. Its own bar comes first. */
function segmentBlock(node: SegmentNode, context: Context, width: number, minWidth: number): Block {
  const { map, gap } = context;
  const { segment } = node;
  const clients = clientsOf(node, context);
  const others = node.machines.filter((other) => !clients.includes(other));
  const below = machineRows(segment, inRowOrder(others, map), context, width);
  const blocks = clients.map((client) => machineBlock(client, context));
  const top = merged(rowsOf(blocks, Number.POSITIVE_INFINITY, gap).flat());
  const barY = clients.length > 0 ? top.h + gap : 0;
  const { name, subnet, properties } = map.segments[segment];
  const label = textWidth(`${name} ${subnet}`) + 8;
  const wanted = node.device < 0 ? Math.min(width, label + textWidth(` ${properties}`) + 40) : 0;
  const nics = map.devices.filter((dev) => dev.segment === segment).length - node.machines.length;
  const span = Math.max(below.w, top.w, minWidth, wanted, nics * BAR_PER_NIC);
  // Clients go to the right of the whole label if there is room, and otherwise to its left.
  const afterLabel = Math.max(wanted - 2 * LINK_X, Math.round((span - top.w) / 2));
  const topX = afterLabel + top.w <= span ? afterLabel : 0;
  const cards = top.cards.map((card) => moved(card, topX, top.h - card.h));
  const links = cards.map((card, i) => straightLink(clients[i].device, card, barY));
  const isEntered = node.device >= 0 && context.cards[machineOf(map, node.device)].hopYs.size > 0;
  const isAfterLink = clients.length > 0 ? topX === 0 : isEntered;
  const labelX = isAfterLink ? (cards.at(-1)?.x ?? 0) + LINK_X + LABEL_SPACE : 8;
  const w = Math.max(span, labelX + label);
  const bar = { segment, x: 0, y: barY, w, h: BAR_HEIGHT, labelX };
  const centred = below.rails.length > 0 || node.device >= 0 ? 0 : Math.round((w - below.w) / 2);
  return merged([{ w, bars: [bar], cards, links }, shifted(below, centred, barY)]);
}

/** Places all machines and segments. Links that are not straight are left to the router. */
export function arrange(
  map: NetworkMap,
  trees: readonly SiteTree[],
  cards: readonly Card[],
  arrangement: Arrangement,
): Block {
  const { gap } = arrangement;
  const margin = gap - 4;
  const width = arrangement.width - 2 * margin;
  const context = { ...arrangement, map, cards };
  const blocks = trees.map((tree) =>
    "segment" in tree ? segmentBlock(tree, context, width, 0) : machineBlock(tree, context),
  );
  let all = EMPTY;
  for (const row of rowsOf(blocks, width, 2 * gap))
    all = merged([all, shifted(merged(row), margin, all.h === 0 ? margin : all.h + 2 * gap)]);
  return { ...all, w: all.w + margin, h: all.h + margin };
}
