/** Draws a layout as SVG, with the path of the selected packet. */
import { dropOf } from "../../drop.ts";
import type { Mark, NetworkMap, Packet } from "../../model.ts";
import { buttonProps } from "../button.ts";
import type { Bar } from "./arrange.ts";
import { type Card, type Cell, isTunnelEnd, machineOf, TITLE_HEIGHT, textLeft } from "./card.ts";
import { type Box, lengthOf, type Point, pathData, piecesOf, textWidth } from "./geometry.ts";
import type { Inspected } from "./inspector.tsx";
import type { MapLayout, TunnelLine } from "./layout.ts";
import { STOP_RADIUS, type Stop } from "./path.ts";
import { tunnelName } from "./visits.ts";

interface DrawingProps {
  readonly marks?: readonly Mark[] | undefined;
  readonly map: NetworkMap;
  readonly layout: MapLayout;
  readonly stops: readonly Stop[];
  readonly scale: number;
  readonly packet: Packet | undefined;
  readonly step: number;
  /** Machines that match the search. */
  readonly found: ReadonlySet<number>;
  readonly onToggle: (card: Card) => void;
  readonly onInspect: (inspected: Inspected) => void;
  readonly onHop: (hop: number) => void;
}

/** A straight piece of the path gets an arrow from this length on. */
const MIN_ARROW_PIECE = 26;

const rect = ({ x, y, w, h }: Box) => ({ x, y, width: w, height: h });

export function Drawing(props: DrawingProps) {
  const { map, layout, scale } = props;
  return (
    <svg
      class="map"
      viewBox={`0 0 ${layout.w} ${layout.h}`}
      width={Math.floor(layout.w * scale)}
      height={Math.floor(layout.h * scale)}
      role="group"
      aria-label="Network map. The path of the packet is also listed step by step."
    >
      {layout.sites.map((site, i) => (
        <rect key={i} {...rect(site)} rx={12} class="site" />
      ))}
      {layout.tunnels.map((tunnel) => (
        <Tunnel key={tunnel.ends.join()} map={map} tunnel={tunnel} />
      ))}
      {layout.links.map(({ device, points }) => (
        <path key={device} d={pathData(points)} class={map.devices[device].isUp ? "link" : "link down"} />
      ))}
      {[...layout.rails, ...layout.bars].map((box, i) => (
        <rect key={i} {...rect(box)} rx={Math.min(7, box.w / 2, box.h / 2)} class="segment-box" />
      ))}
      {layout.cards.map((card) => (
        <Machine key={card.machine} card={card} {...props} />
      ))}
      <PacketPath {...props} />
      {layout.bars.map((bar) => (
        <SegmentLabel key={bar.segment} bar={bar} {...props} />
      ))}
    </svg>
  );
}

function Tunnel({ map, tunnel: { type, ends, points, isUsed } }: { map: NetworkMap; tunnel: TunnelLine }) {
  const names = ends.map((end) => `${map.devices[end].name} on ${map.machines[machineOf(map, end)].name}`);
  const isDown = ends.some((end) => !map.devices[end].isUp);
  return (
    <g class={`tunnel-line${isUsed ? " used" : ""}${isDown ? " down" : ""}`}>
      <title>{`${tunnelName(type)}: ${names.join(" to ")}`}</title>
      <path d={pathData(points, 9)} />
      {[points[0], points.at(-1)!].map(([x, y], i) => (
        <circle key={i} cx={x} cy={y} r={3.5} />
      ))}
    </g>
  );
}

/** Shows as many properties as fit before the next link from above, with loss and MTU first. */
function SegmentLabel({ bar, map, layout }: DrawingProps & { bar: Bar }) {
  const { name, subnet, properties } = map.segments[bar.segment];
  const x = bar.x + bar.labelX;
  const linkXs = layout.links.flatMap(({ points, isStraight }) =>
    isStraight && points[1][1] === bar.y && points[1][0] > x ? [points[1][0] - 6] : [],
  );
  const room = Math.min(bar.x + bar.w - 4, ...linkXs) - x;
  const all = properties.split(", ");
  const rank = (text: string) => ["MTU", "loss"].indexOf(text.split(" ")[0]);
  const kept = all.toSorted((a, b) => rank(b) - rank(a));
  while (kept.length > 0 && textWidth(`${name} ${subnet} ${kept.join(", ")}`) > room) kept.pop();
  return (
    <text class="segment-label" x={x} y={bar.y + 14}>
      <title>{properties}</title>
      <tspan class="name">{name}</tspan> {subnet}{" "}
      <tspan class="detail">{all.filter((text) => kept.includes(text)).join(", ")}</tspan>
    </text>
  );
}

/** The numbers of a plan's steps take one row at the card's top right, so that they cover no label above it. */
function PlanMark({ card, steps }: { card: Card; steps: readonly number[] }) {
  const text = steps
    .filter((number) => !steps.includes(number - 1) || !steps.includes(number + 1))
    .map(
      (number, i, ends) =>
        `${i === 0 ? "" : ends[i - 1] < number - 1 && steps.includes(number - 1) ? "-" : ","}${number}`,
    )
    .join("");
  const width = textWidth(text) + 9;
  return (
    <g class="plan-mark" transform={`translate(${card.w - 18 - width / 2} -2)`}>
      <title>{`Steps of the plan that change this machine: ${text}`}</title>
      <rect x={-width / 2} y={-7} width={width} height={14} rx={2} />
      <text y={4}>{text}</text>
    </g>
  );
}

function Machine(props: DrawingProps & { card: Card }) {
  const { card, map, found, onToggle } = props;
  const { name, isOn, gateway } = map.machines[card.machine];
  const mark = props.marks?.find(({ machine }) => machine === name);
  const classes = [
    gateway !== null && "gateway",
    found.has(card.machine) && "found",
    !isOn && "off",
    mark?.isFailing && "failing",
  ];
  return (
    <g
      class={["machine-box", ...classes.filter(Boolean)].join(" ")}
      transform={`translate(${card.x} ${card.y})`}
    >
      <rect width={card.w} height={card.h} rx={7} class="card" />
      {card.panels.map((panel) => (
        <rect
          key={panel.namespace}
          {...rect(panel)}
          rx={4}
          class={`panel ${map.namespaces[panel.namespace].role}`}
        />
      ))}
      <g {...buttonProps(() => onToggle(card))} aria-expanded={card.isExpanded} class="title">
        <rect x={1} y={1} width={card.w - 2} height={TITLE_HEIGHT - 1} rx={6} />
        <text x={textLeft(card)} y={16}>
          {name}
          <tspan class="detail">{` ${card.tag}`}</tspan>
        </text>
        <path d={card.isExpanded ? `M${card.w - 15},13l4,-4l4,4` : `M${card.w - 15},10l4,4l4,-4`} />
      </g>
      {card.cells.map((cell, i) => (
        <CellView key={i} cell={cell} {...props} />
      ))}
      {mark !== undefined && mark.steps.length > 0 && <PlanMark card={card} steps={mark.steps} />}
    </g>
  );
}

const isLost = ({ packet, step }: DrawingProps): boolean =>
  packet !== undefined && dropOf(packet) !== null && step >= packet.steps.length - 1;

function deviceClass(props: DrawingProps, device: number): string {
  const { map, packet, step } = props;
  const { isUp, isRemoved } = map.devices[device];
  if (isLost(props) && device === packet!.endDevice) return "lost";
  if (device === packet?.steps[step]?.device) return "here";
  if (!isUp && !isRemoved) return "down";
  return isTunnelEnd(map, device) ? "tunnel-end" : "";
}

function CellView(props: DrawingProps & { cell: Cell }) {
  const { cell, onInspect } = props;
  const { kind, index } = cell;
  const isButton = (kind === "device" || kind === "namespace") && index !== undefined;
  return (
    <g
      class={kind === "device" ? `cell device-box ${deviceClass(props, index!)}` : `cell ${kind}`}
      {...(isButton && buttonProps(() => onInspect({ kind, index })))}
    >
      {cell.title !== undefined && <title>{cell.title}</title>}
      <rect {...rect(cell)} rx={3} />
      <text x={cell.x + 2} y={cell.y + 11}>
        {cell.text}
        {cell.detail && <tspan class="detail">{` ${cell.detail}`}</tspan>}
      </text>
    </g>
  );
}

/** Returns an arrowhead in the middle of each long piece of a line. */
function arrowData(line: readonly Point[]): string {
  const long = piecesOf(line).filter((piece) => lengthOf(piece) >= MIN_ARROW_PIECE);
  const heads = long.map(([[x1, y1], [x2, y2]]) => {
    const [dx, dy] = [Math.sign(x2 - x1), Math.sign(y2 - y1)];
    const [x, y] = [(x1 + x2) / 2, (y1 + y2) / 2];
    const wing = (side: number) => `${x - 4 * dx + side * dy},${y - 4 * dy + side * dx}`;
    return `M${x + 5 * dx},${y + 5 * dy}L${wing(4.5)}L${wing(-4.5)}Z`;
  });
  return heads.join("");
}

function PacketPath(props: DrawingProps) {
  const { packet, stops, step, onHop } = props;
  if (packet === undefined) return null;
  const current = packet.steps[step]?.hop ?? 0;
  const stateOf = (hop: number) => (hop === current ? "here" : hop < current ? "passed" : "ahead");
  const end = dropOf(packet) === null ? undefined : stops.at(-1);
  return (
    <g class={packet.isReply ? "path reply" : "path"}>
      {stops.map(({ hop, line }) => (
        <g key={hop} class={`leg ${stateOf(hop)}`}>
          <path d={pathData(line)} />
          <path d={arrowData(line)} class="arrow" />
        </g>
      ))}
      {stops.map(({ hop, at: [x, y] }) => (
        <g
          key={hop}
          class={`stop ${stateOf(hop)}${hop === end?.hop ? " lost" : ""}`}
          onClick={() => onHop(hop)}
        >
          <circle cx={x} cy={y} r={STOP_RADIUS} />
          <text x={x} y={y + 4}>
            {hop + 1}
          </text>
        </g>
      ))}
      {end !== undefined && (
        <DropMarker card={props.layout.cards.find(({ hopYs }) => hopYs.has(end.hop))!} y={end.at[1]} />
      )}
    </g>
  );
}

function DropMarker({ card, y }: { card: Card; y: number }) {
  const x = card.x + card.w + 2;
  return (
    <g class="cross">
      <title>The packet was dropped here</title>
      <circle cx={x} cy={y} r={9} />
      <path d={`M${x - 3.5},${y - 3.5} l7,7 m0,-7 l-7,7`} />
    </g>
  );
}
