/** Shows the hops of a request as a tree. A row selects its packets. */
import type { SpanRow } from "../model.ts";
import { type Selection, selectionOf } from "./selection.ts";
import { type CaptureView, lastStep } from "./view.ts";

interface SpanTreeProps {
  readonly rows: readonly SpanRow[];
  readonly view: CaptureView;
  readonly selection: Selection;
  readonly onSelect: (selection: Selection) => void;
}

/** Selects the packet that explains the failure of a hop, or else its first. Returns null if it has no packets. */
export function selectionOfSpan(view: CaptureView, span: string): Selection | null {
  const { connections, packets } = view.data;
  const isOwn = (packet: number) => packets[packet]?.span === span;
  const failed = connections.findIndex(({ keyPacket }) => isOwn(keyPacket));
  if (failed >= 0) return selectionOf([view], 0, failed);
  // The lookup of the server's name comes first, but the reader looks for the call.
  const connection = connections.findIndex((one) => one.protocol === "tcp" && one.packets.some(isOwn));
  const chosen = connection >= 0 ? connection : connections.findIndex((one) => one.packets.some(isOwn));
  if (chosen < 0) return null;
  const packet = connections[chosen].packets.find(isOwn)!;
  return { capture: 0, connection: chosen, packet, step: lastStep(packets[packet]) };
}

export function SpanTree({ rows, view, selection, onSelect }: SpanTreeProps) {
  if (rows.length === 0) return null;
  const selected = view.data.packets[selection.packet]?.span;
  return (
    <table class="spans" aria-label="Hops of the request">
      <thead>
        <tr>
          <th>Hop</th>
          <th>Server</th>
          <th>ms</th>
        </tr>
      </thead>
      <tbody>
        {rows.map(({ span, cells: [hop, server, ms, detail], hasFailed }, i) => {
          const target = selectionOfSpan(view, span);
          return (
            <tr key={i} class={hasFailed ? "failed" : ""} onClick={() => target && onSelect(target)}>
              <td style={{ paddingLeft: `${hop.search(/\S/) / 2 + 0.3}em` }}>
                <button type="button" aria-pressed={span === selected} disabled={target === null}>
                  {hop.trim()}
                </button>
                <small>{detail}</small>
              </td>
              <td>{server}</td>
              <td>{ms}</td>
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}
