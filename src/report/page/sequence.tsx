/**
 * Draws a connection as a sequence diagram: a column per namespace, an arrow per packet, and marks for drops
 * and retransmissions.
 */

import { useEffect, useRef } from "preact/hooks";
import { dropOf, isLost } from "../drop.ts";
import type { Connection, Packet } from "../model.ts";
import { buttonProps } from "./button.ts";
import { useSize } from "./use-size.ts";
import { type CaptureView, durationText } from "./view.ts";

interface SequenceProps {
  readonly view: CaptureView;
  readonly connection: Connection;
  readonly packet: number;
  readonly step: number;
  readonly onPacket: (packet: number) => void;
}

const TIME_WIDTH = 90;
/** Significant digits of the time column. */
const TIME_DIGITS = 5;
const MIN_COLUMN = 84;
const MAX_COLUMN = 220;
const ROW = 34;
const HEAD = 44;
const GAP_ROW = 24;
const TURN = 7;
/** Pauses of at least this length are marked. */
const MIN_PAUSE_NS = 50_000_000;
const MAX_ROWS = 120;
const CHAR_WIDTH = 6.7;
const HEAD_CHAR_WIDTH = 7.3;

interface Row {
  readonly packet: number;
  readonly y: number;
  readonly pauseNs: number;
}

/** The namespaces of the diagram, in the order in which the packets reach them. */
class Columns {
  readonly places: readonly string[];
  private readonly view: CaptureView;
  private readonly column: number;

  constructor(view: CaptureView, numbers: readonly number[], available: number) {
    const places = new Set<string>();
    for (const number of numbers)
      for (const { device } of view.data.packets[number].steps) places.add(view.placeText(device));
    this.places = [...places];
    this.view = view;
    const lengths = this.places.flatMap((place) => place.split(" on ")).map(({ length }) => length);
    const narrowest = Math.max(MIN_COLUMN, Math.max(...lengths) * HEAD_CHAR_WIDTH + 8);
    this.column = Math.max(narrowest, Math.min(MAX_COLUMN, (available - TIME_WIDTH) / places.size));
  }

  get width(): number {
    return this.middle(this.places.length - 0.5);
  }

  middle(index: number): number {
    return TIME_WIDTH + (index + 0.5) * this.column;
  }

  x(device: number): number {
    return this.middle(this.places.indexOf(this.view.placeText(device)));
  }
}

/** Returns at most `MAX_ROWS` packets, including the selected one. */
function visiblePackets({ packets }: Connection, selected: number): readonly number[] {
  const at = packets.indexOf(selected);
  const first = at < MAX_ROWS ? 0 : Math.min(at - MAX_ROWS / 2, packets.length - MAX_ROWS);
  return packets.slice(first, first + MAX_ROWS);
}

function rowsOf(view: CaptureView, numbers: readonly number[]): Row[] {
  let y = 0;
  let last = Number.NaN;
  return numbers.map((packet) => {
    const time = view.timeOf(view.data.packets[packet], 0);
    const pauseNs = time - last >= MIN_PAUSE_NS ? time - last : 0;
    if (pauseNs > 0) y += GAP_ROW;
    last = time;
    const row = { packet, y, pauseNs };
    y += ROW;
    return row;
  });
}

export function Sequence({ view, connection, packet, step, onPacket }: SequenceProps) {
  const box = useRef<HTMLDivElement>(null);
  const available = useSize(box).w;
  const { packets } = view.data;
  const shown = visiblePackets(connection, packet);
  const columns = new Columns(view, shown, available);
  const rows = rowsOf(view, shown);
  const width = Math.max(columns.width, ...rows.map((row) => textEnd(packets[row.packet], columns)));
  const height = (rows.at(-1)?.y ?? 0) + ROW;
  const start = view.timeOf(packets[connection.packets[0]], 0);
  const y = rows.find((row) => row.packet === packet)?.y ?? 0;
  const at = columns.x(packets[packet]?.steps[step]?.device ?? -1);
  useEffect(() => showRow(box.current, at, y), [packet, at, y]);

  return (
    <>
      {shown.length < connection.packets.length && (
        <p class="hint">
          Packets {connection.packets.indexOf(shown[0]) + 1} to{" "}
          {connection.packets.indexOf(shown.at(-1)!) + 1} of {connection.packets.length}, around the selected
          packet.
        </p>
      )}
      <div
        class="scroll high"
        ref={box}
        tabIndex={0}
        role="group"
        aria-label="Packet timeline. Use the up and down arrow keys to select a packet."
        onKeyDown={(event) => onArrowKey(event, connection, packet, onPacket)}
      >
        <ColumnHeadings columns={columns} width={width} />
        <svg
          class="sequence"
          viewBox={`0 0 ${width} ${height}`}
          style={{ width: `${width}px` }}
          role="group"
          aria-label="Packets"
        >
          {columns.places.map((place, i) => {
            const x = columns.middle(i);
            return <line key={place} class="lifeline" x1={x} x2={x} y1={0} y2={height} />;
          })}
          {rows.map((row) => (
            <PacketRow
              key={row.packet}
              row={row}
              packet={packets[row.packet]}
              time={view.timeOf(packets[row.packet], 0) - start}
              columns={columns}
              step={row.packet === packet ? step : -1}
              width={width}
              onPacket={onPacket}
            />
          ))}
        </svg>
      </div>
    </>
  );
}

/** Selects the previous or next packet with the up and down keys. */
function onArrowKey(
  event: KeyboardEvent,
  { packets }: Connection,
  selected: number,
  onPacket: (packet: number) => void,
): void {
  const by = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
  if (by === 0) return;
  event.preventDefault();
  const next = packets[packets.indexOf(selected) + by];
  if (next !== undefined) onPacket(next);
}

/** Scrolls to the selected packet. If another packet has the focus, the focus moves too. */
function showRow(box: HTMLElement | null, x: number, y: number): void {
  if (box === null) return;
  if (document.activeElement !== box && box.contains(document.activeElement))
    box.querySelector<SVGElement>("[aria-pressed=true]")?.focus({ preventScroll: true });
  if (x < box.scrollLeft + TIME_WIDTH || x > box.scrollLeft + box.clientWidth)
    box.scrollLeft = x - box.clientWidth / 2;
  const available = box.clientHeight - HEAD;
  if (y < box.scrollTop || y + ROW > box.scrollTop + available)
    box.scrollTop = Math.max(0, y - available / 2);
}

/** Draws the column headings, which stay visible while the packets scroll. */
function ColumnHeadings({ columns, width }: { columns: Columns; width: number }) {
  return (
    <svg
      class="sequence heads"
      viewBox={`0 0 ${width} ${HEAD}`}
      style={{ width: `${width}px` }}
      role="group"
      aria-label="Namespaces"
    >
      {columns.places.map((place, i) => {
        const [name, machine] = place.split(" on ");
        return (
          <g key={place} class="lifeline">
            <text x={columns.middle(i)} y={14} text-anchor="middle">
              {machine ?? name}
            </text>
            <text x={columns.middle(i)} y={28} text-anchor="middle" class="netns">
              {machine === undefined ? "host" : name}
            </text>
          </g>
        );
      })}
    </svg>
  );
}

function labelOf({ label, mark }: Packet): string {
  if (mark === "gap") return `${label}, previous segment missing`;
  return mark === "" || mark === "icmp error" ? label : `${label}, ${mark}`;
}

/** Returns the x coordinate at which a packet's label ends. */
function textEnd(packet: Packet, columns: Columns): number {
  const [from, to] = [packet.steps[0], packet.steps.at(-1)!].map(({ device }) => columns.x(device));
  const length = labelOf(packet).length * CHAR_WIDTH;
  return (to < from ? 0 : from) + length + 16;
}

interface RowProps {
  readonly row: Row;
  readonly packet: Packet;
  readonly time: number;
  readonly columns: Columns;
  /** The selected step; -1 if another packet is selected. */
  readonly step: number;
  readonly width: number;
  readonly onPacket: (packet: number) => void;
}

function PacketRow({ row, packet, time, columns, step, width, onPacket }: RowProps) {
  const { steps, endDevice, mark, isReply } = packet;
  const drop = dropOf(packet);
  const xs = steps.map(({ device }) => columns.x(device));
  if (drop !== null && columns.x(endDevice) > TIME_WIDTH) xs.push(columns.x(endDevice));
  const text = labelOf(packet);
  const loss = packet.isLastSeen ? ", last seen" : ", dropped";
  const fate = drop === null ? "" : isLost(packet) ? loss : ", rejected";
  const classes = [
    isReply ? "reply" : "",
    isLost(packet) ? "lost" : "",
    mark.replace(" ", "-"),
    step >= 0 ? "here" : "",
  ];
  const y = row.y + 22;
  return (
    <>
      {row.pauseNs > 0 && (
        <text x={width / 2} y={row.y - 4} text-anchor="middle" class="pause">
          {`${durationText(row.pauseNs)} later`}
        </text>
      )}
      <g
        class={`packet ${classes.join(" ")}`}
        {...buttonProps(() => onPacket(row.packet))}
        aria-pressed={step >= 0}
        tabindex={step >= 0 ? 0 : -1}
        aria-label={`${text}${isReply ? ", reply" : ""}${fate}, at ${durationText(time)}`}
      >
        <rect x={0} y={row.y} width={width} height={ROW} class="row" />
        <Arrow xs={xs} y={y} text={text} hasArrived={drop === null || mark === "reset"} />
        {step >= 0 && <circle cx={xs[Math.min(step, xs.length - 1)]} cy={y} r={6} class="now" />}
      </g>
      <text x={TIME_WIDTH - 14} y={y + 4} text-anchor="end" class="at">
        {durationText(time, TIME_DIGITS)}
      </text>
    </>
  );
}

/**
 * Draws a line through the namespaces that a packet crossed. It ends in an arrowhead if the packet arrived,
 * otherwise in a cross.
 */
function Arrow({
  xs,
  y,
  text,
  hasArrived,
}: {
  xs: readonly number[];
  y: number;
  text: string;
  hasArrived: boolean;
}) {
  const [from, to] = [xs[0], xs.at(-1)!];
  const direction = Math.sign(to - from) || (Math.min(...xs) < from ? -1 : 1);
  // The packet may have gone past its last column and turned back.
  const turn = direction > 0 ? Math.max(...xs) : Math.min(...xs);
  const endY = turn === to ? y : y + TURN;
  const heading = turn === to ? direction : -direction;
  const head = `M${to - heading * 9},${endY - 4.5} L${to},${endY} L${to - heading * 9},${endY + 4.5}`;
  return (
    <>
      <line x1={from} x2={turn} y1={y} y2={y} />
      {turn !== to && <line x1={turn} x2={turn} y1={y} y2={endY} />}
      {turn !== to && <line x1={turn} x2={to} y1={endY} y2={endY} />}
      {[...new Set(xs)].map((at) => (
        <circle key={at} cx={at} cy={y} r={3} />
      ))}
      {hasArrived ? (
        <path d={turn === from ? "" : head} class="head" />
      ) : (
        <path d={`M${to - 5},${endY - 5} l10,10 m0,-10 l-10,10`} class="cross" />
      )}
      <text
        class="label"
        x={direction > 0 ? from + 8 : Math.max(from - 8, text.length * CHAR_WIDTH + 8)}
        y={y - 7}
        text-anchor={direction > 0 ? "start" : "end"}
      >
        {text}
      </text>
    </>
  );
}
