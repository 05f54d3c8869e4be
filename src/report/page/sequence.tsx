/**
 * Draws a connection as a sequence diagram: a column per namespace, an arrow per packet, and marks for drops
 * and retransmissions.
 */

import { useEffect, useRef, useState } from "preact/hooks";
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
/** The height of each further line of a label. */
const LINE = 13;
const LABEL_MARGIN = 8;
const HEAD = 44;
const GAP_ROW = 24;
const TURN = 7;
/** Pauses of at least this length are marked. */
const MIN_PAUSE_NS = 50_000_000;
const MAX_ROWS = 120;
const MIN_LINE_CHARS = 10;
const CHAR_WIDTH = 6.7;
const HEAD_CHAR_WIDTH = 7.3;

interface Row {
  readonly packet: number;
  readonly y: number;
  readonly height: number;
  /** Describes the pause or the omission above it, or is "". */
  readonly gap: string;
  /** The label, wrapped to the visible width. */
  readonly lines: readonly string[];
}

/** The x coordinates of the visible part of the diagram. It starts with the time column, which does not scroll. */
interface Visible {
  readonly left: number;
  readonly right: number;
}

/** The namespaces of the diagram, in the order in which the packets reach them. */
class Columns {
  readonly places: readonly string[];
  private readonly view: CaptureView;
  /** The width of one column. */
  readonly column: number;

  constructor(view: CaptureView, numbers: readonly number[], available: number) {
    const places = new Set<string>();
    for (const number of numbers)
      for (const { device } of view.data.packets[number].steps) places.add(view.placeText(device));
    this.places = [...places];
    this.view = view;
    const lengths = this.places.flatMap((place) => place.split("/")).map(({ length }) => length);
    const narrowest = Math.max(MIN_COLUMN, Math.max(...lengths) * HEAD_CHAR_WIDTH + 8);
    const room = available - TIME_WIDTH;
    // If the diagram must scroll, whole columns fill the visible width, so that no heading is cut.
    const count = Math.max(1, Math.min(places.size, Math.floor(room / narrowest)));
    this.column = Math.max(narrowest, Math.min(count < places.size ? room : MAX_COLUMN, room / count));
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

/** Breaks a label after spaces, and inside a word only if that fills a line. */
function labelLines(packet: Packet, available: number): string[] {
  const length = Math.max(
    MIN_LINE_CHARS,
    Math.floor((available - TIME_WIDTH - 2 * LABEL_MARGIN) / CHAR_WIDTH),
  );
  return labelOf(packet).match(new RegExp(`\\S.{0,${length - 1}}(?= |$)|\\S{${length}}`, "g")) ?? [];
}

function rowsOf(view: CaptureView, numbers: readonly number[], available: number): Row[] {
  let y = 0;
  let last = Number.NaN;
  return numbers.map((packet) => {
    const time = view.timeOf(view.data.packets[packet], 0);
    const gap = view.data.packets[packet].followsOmission
      ? "⋮ packets omitted"
      : time - last >= MIN_PAUSE_NS
        ? `${durationText(time - last)} later`
        : "";
    if (gap !== "") y += GAP_ROW;
    last = time;
    const lines = labelLines(view.data.packets[packet], available);
    const row = { packet, y, height: ROW + (lines.length - 1) * LINE, gap, lines };
    y += row.height;
    return row;
  });
}

export function Sequence({ view, connection, packet, step, onPacket }: SequenceProps) {
  const box = useRef<HTMLDivElement>(null);
  const scrollBar = (box.current?.offsetWidth ?? 0) - (box.current?.clientWidth ?? 0);
  const available = useSize(box).w - scrollBar;
  const { packets } = view.data;
  const shown = visiblePackets(connection, packet);
  const columns = new Columns(view, shown, available);
  const rows = rowsOf(view, shown, available);
  const width = Math.max(columns.width, available);
  const height = (rows.at(-1)?.y ?? 0) + (rows.at(-1)?.height ?? 0);
  const [left, setLeft] = useState(0);
  const visible = { left, right: left + available };
  const start = view.timeOf(packets[connection.packets[0]], 0);
  const y = rows.find((row) => row.packet === packet)?.y ?? 0;
  const at = columns.x(packets[packet]?.steps[step]?.device ?? -1);
  useEffect(() => showRow(box.current, at, y, columns.column), [packet, at, y, columns.column]);

  return (
    <>
      {shown.length < connection.packets.length && (
        <p class="hint">
          Packets {connection.packets.indexOf(shown[0]) + 1} to{" "}
          {connection.packets.indexOf(shown.at(-1)!) + 1} of {connection.packets.length}
          {connection.omittedFrames > 0 && " shown"}, around the selected packet.
        </p>
      )}
      <div
        class="scroll high"
        ref={box}
        tabIndex={0}
        role="group"
        aria-label="Packet timeline. Use the up and down arrow keys to select a packet."
        onScroll={(event) => setLeft(event.currentTarget.scrollLeft)}
        onKeyDown={(event) => onArrowKey(event, connection, packet, onPacket)}
      >
        <ColumnHeadings columns={columns} width={width} left={left} />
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
          <rect x={left} width={TIME_WIDTH} height={height} class="time-column" />
          {rows.map((row) => (
            <PacketRow
              key={row.packet}
              row={row}
              packet={packets[row.packet]}
              time={view.timeOf(packets[row.packet], 0) - start}
              columns={columns}
              step={row.packet === packet ? step : -1}
              visible={visible}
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
function showRow(box: HTMLElement | null, x: number, y: number, column: number): void {
  if (box === null) return;
  if (document.activeElement !== box && box.contains(document.activeElement))
    box.querySelector<SVGElement>("[aria-pressed=true]")?.focus({ preventScroll: true });
  const isVisible = x >= box.scrollLeft + TIME_WIDTH && x <= box.scrollLeft + box.clientWidth;
  const left = isVisible ? box.scrollLeft : x - (box.clientWidth + TIME_WIDTH) / 2;
  box.scrollLeft = Math.round(left / column) * column;
  const available = box.clientHeight - HEAD;
  if (y < box.scrollTop || y + ROW > box.scrollTop + available)
    box.scrollTop = Math.max(0, y - available / 2);
}

/** Draws the column headings, which stay visible while the packets scroll. */
function ColumnHeadings({ columns, width, left }: { columns: Columns; width: number; left: number }) {
  return (
    <svg
      class="sequence heads"
      viewBox={`0 0 ${width} ${HEAD}`}
      style={{ width: `${width}px` }}
      role="group"
      aria-label="Namespaces"
    >
      {columns.places.map((place, i) => {
        const [machine, netns = "host"] = place.split("/");
        return (
          <g key={place} class="lifeline">
            <text x={columns.middle(i)} y={14} text-anchor="middle">
              {machine}
            </text>
            <text x={columns.middle(i)} y={28} text-anchor="middle" class="netns">
              {netns}
            </text>
          </g>
        );
      })}
      <rect x={left} width={TIME_WIDTH} height={HEAD} class="time-column" />
    </svg>
  );
}

function labelOf({ label, mark }: Packet): string {
  if (mark === "gap") return `${label}, previous segment missing`;
  return mark === "" || mark === "icmp error" ? label : `${label}, ${mark}`;
}

interface RowProps {
  readonly row: Row;
  readonly packet: Packet;
  readonly time: number;
  readonly columns: Columns;
  /** The selected step; -1 if another packet is selected. */
  readonly step: number;
  readonly visible: Visible;
  readonly onPacket: (packet: number) => void;
}

function PacketRow({ row, packet, time, columns, step, visible, onPacket }: RowProps) {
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
  const y = row.y + row.height - 12;
  return (
    <>
      {row.gap !== "" && (
        <text x={(visible.left + visible.right) / 2} y={row.y - 4} text-anchor="middle" class="pause">
          {row.gap}
        </text>
      )}
      <g
        class={`packet ${classes.join(" ")}`}
        {...buttonProps(() => onPacket(row.packet))}
        aria-pressed={step >= 0}
        tabindex={step >= 0 ? 0 : -1}
        aria-label={`${text}${isReply ? ", reply" : ""}${fate}, at ${durationText(time)}`}
      >
        <rect
          x={visible.left}
          y={row.y}
          width={visible.right - visible.left}
          height={row.height}
          class="row"
        />
        <Arrow
          xs={xs}
          y={y}
          lines={row.lines}
          visible={visible}
          hasArrived={drop === null || mark === "reset"}
        />
        {step >= 0 && <circle cx={xs[Math.min(step, xs.length - 1)]} cy={y} r={6} class="now" />}
        <rect x={visible.left} y={row.y} width={TIME_WIDTH} height={row.height} class="time-column" />
      </g>
      <text x={visible.left + TIME_WIDTH - 14} y={y + 4} text-anchor="end" class="at">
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
  lines,
  visible,
  hasArrived,
}: {
  xs: readonly number[];
  y: number;
  lines: readonly string[];
  visible: Visible;
  hasArrived: boolean;
}) {
  const [from, to] = [xs[0], xs.at(-1)!];
  const direction = Math.sign(to - from) || (Math.min(...xs) < from ? -1 : 1);
  // The packet may have gone past its last column and turned back.
  const turn = direction > 0 ? Math.max(...xs) : Math.min(...xs);
  const endY = turn === to ? y : y + TURN;
  const heading = turn === to ? direction : -direction;
  const head = `M${to - heading * 9},${endY - 4.5} L${to},${endY} L${to - heading * 9},${endY + 4.5}`;
  // The label starts at the sender, and moves as far as it must to stay visible.
  const length = Math.max(...lines.map((line) => line.length)) * CHAR_WIDTH;
  const wanted = direction > 0 ? from + LABEL_MARGIN : from - LABEL_MARGIN - length;
  const labelX = Math.max(
    visible.left + TIME_WIDTH + LABEL_MARGIN,
    Math.min(wanted, visible.right - LABEL_MARGIN - length),
  );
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
      {lines.map((line, i) => (
        <text key={i} class="label" x={labelX} y={y - 7 - (lines.length - 1 - i) * LINE}>
          {line}
        </text>
      ))}
    </>
  );
}
