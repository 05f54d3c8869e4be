/** The selection: one step of one packet. The map, the step list, the timeline and the tables share it. */
import type { Report } from "../model.ts";
import { type CaptureView, lastStep } from "./view.ts";

export interface Selection {
  readonly capture: number;
  readonly connection: number;
  readonly packet: number;
  readonly step: number;
}

export const NO_SELECTION: Selection = { capture: 0, connection: -1, packet: -1, step: 0 };

/** Selects a connection at the last step of its key packet, or at its start if it did not fail. */
export function selectionOf(views: readonly CaptureView[], capture: number, connection: number): Selection {
  const selected = views[capture]?.data.connections[connection];
  if (selected === undefined) return { ...NO_SELECTION, capture: Math.max(0, capture) };
  const { packets } = views[capture].data;
  if (selected.keyPacket < 0) return { capture, connection, packet: selected.packets[0] ?? -1, step: 0 };
  return { capture, connection, packet: selected.keyPacket, step: lastStep(packets[selected.keyPacket]) };
}

/** Selects a connection at the end of the path of its first packet, or of the packet that explains its failure. */
export function wholePath(view: CaptureView, connection: number): Selection {
  const selection = selectionOf([view], 0, connection);
  const packet = view.data.packets[selection.packet];
  return packet === undefined ? selection : { ...selection, step: lastStep(packet) };
}

/** Selects the most severe finding, or else the first request through a tunnel, or else the first request. */
export function initialSelection(report: Report, views: readonly CaptureView[]): Selection {
  const worst = report.findings.find(({ connection }) => connection >= 0);
  if (worst !== undefined) return selectionOf(views, worst.capture, worst.connection);
  const requests = views.flatMap(({ data }, capture) =>
    data.connections.flatMap(({ isBackground }, connection) =>
      isBackground ? [] : [selectionOf(views, capture, connection)],
    ),
  );
  const isTunnelled = ({ capture, packet }: Selection) =>
    views[capture].data.packets[packet]?.journey.hops.some(({ tunnel }) => tunnel !== undefined);
  // The joins of the nodes come first, but the reader looks for a request.
  const own = requests.filter(
    ({ capture, connection }) => !views[capture].data.connections[connection].isControl,
  );
  return own.find(isTunnelled) ?? own[0] ?? requests[0] ?? selectionOf(views, 0, 0);
}

/** Moves one step forward or back. At either end of a packet it continues with the adjacent packet. */
export function walk(view: CaptureView, now: Selection, by: 1 | -1): Selection {
  const connection = view.data.connections[now.connection];
  const packet = view.data.packets[now.packet];
  if (connection === undefined || packet === undefined) return now;
  const step = now.step + by;
  if (step >= 0 && step < packet.steps.length) return { ...now, step };
  const next = connection.packets[connection.packets.indexOf(now.packet) + by];
  if (next === undefined) return now;
  return { ...now, packet: next, step: by > 0 ? 0 : lastStep(view.data.packets[next]) };
}
