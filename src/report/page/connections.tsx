/** The connection table with its filters, and the frames of the selected connection. */
import { useState } from "preact/hooks";
import { type Filter, matchingConnections } from "./filters.ts";
import type { Selection } from "./selection.ts";
import { type CaptureView, countText, durationText, netnsText, OUTCOME_LABELS } from "./view.ts";
import { WiresharkLine } from "./wireshark.tsx";

interface ConnectionsProps {
  readonly view: CaptureView;
  readonly filter: Filter;
  readonly selection: Selection;
  readonly onFilter: (filter: Filter) => void;
  readonly onConnection: (connection: number) => void;
  readonly onFrame: (packet: number, step: number) => void;
}

const PAGE_SIZE = 200;

export function Connections({ view, filter, selection, onFilter, onConnection, onFrame }: ConnectionsProps) {
  const [limit, setLimit] = useState(PAGE_SIZE);
  const found = matchingConnections(view, filter);
  const selected = view.data.connections[selection.connection];
  return (
    <section class="connections" aria-labelledby="connections-title">
      <h2 id="connections-title">Connections</h2>
      <Filters view={view} filter={filter} onFilter={onFilter} />
      <p role="status" class="count">
        {found.length} of {countText(view.data.connections.length, "connection")}
      </p>
      <div class="scroll tall">
        <table>
          <thead>
            <tr>
              <th>Outcome</th>
              <th>Source</th>
              <th>Destination</th>
              <th>Protocol</th>
              <th>Packets</th>
            </tr>
          </thead>
          <tbody>
            {found.slice(0, limit).map((number) => (
              <ConnectionRow
                key={number}
                view={view}
                number={number}
                isSelected={number === selection.connection}
                onSelect={onConnection}
              />
            ))}
          </tbody>
        </table>
        {found.length > limit && (
          <button type="button" class="more" onClick={() => setLimit(limit + PAGE_SIZE)}>
            Show {Math.min(PAGE_SIZE, found.length - limit)} more
          </button>
        )}
      </div>
      {selected !== undefined && (
        <details class="frames">
          <summary>Frames of the selected connection</summary>
          <WiresharkLine view={view} connection={selected} />
          <Frames view={view} selection={selection} onFrame={onFrame} />
        </details>
      )}
    </section>
  );
}

interface RowProps {
  readonly view: CaptureView;
  readonly number: number;
  readonly isSelected: boolean;
  readonly onSelect: (connection: number) => void;
}

function ConnectionRow({ view, number, isSelected, onSelect }: RowProps) {
  const { outcome, source, target, targetName, protocol, packets, namespace, omittedFrames } =
    view.data.connections[number];
  const { machine, name } = view.data.map.namespaces[namespace];
  const from = name === "host" ? view.data.map.machines[machine].name : netnsText(name);
  return (
    <tr class={isSelected ? "selected" : ""} onClick={() => onSelect(number)}>
      <td>
        <button type="button" aria-pressed={isSelected} class={`outcome ${outcome}`}>
          {OUTCOME_LABELS[outcome]}
        </button>
      </td>
      <td>
        {view.data.isReal ? "" : from} <span class="ends">{source}</span>
      </td>
      <td>
        {targetName} <span class="ends">{target}</span>
      </td>
      <td>{protocol}</td>
      <td>{omittedFrames > 0 ? `${packets.length} shown` : packets.length}</td>
    </tr>
  );
}

function Filters({
  view,
  filter,
  onFilter,
}: {
  view: CaptureView;
  filter: Filter;
  onFilter: (filter: Filter) => void;
}) {
  const protocols = [...new Set(view.data.connections.map(({ protocol }) => protocol))].sort();
  const set = (change: Partial<Filter>) => onFilter({ ...filter, ...change });
  return (
    <form class="filters" role="search" onSubmit={(event) => event.preventDefault()}>
      <label>
        Text
        <input
          type="search"
          value={filter.text}
          placeholder="address, rule, flag, payload"
          size={28}
          onInput={(event) => set({ text: event.currentTarget.value })}
        />
      </label>
      <label>
        Machine
        <select value={filter.machine} onChange={(event) => set({ machine: event.currentTarget.value })}>
          <option value="">all</option>
          {view.data.map.machines.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      <label>
        Protocol
        <select value={filter.protocol} onChange={(event) => set({ protocol: event.currentTarget.value })}>
          <option value="">all</option>
          {protocols.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      <label class="check">
        <input
          type="checkbox"
          checked={filter.background}
          onChange={(event) => set({ background: event.currentTarget.checked })}
        />
        Show background traffic (daemons, ARP)
      </label>
    </form>
  );
}

function Frames({ view, selection, onFrame }: Pick<ConnectionsProps, "view" | "selection" | "onFrame">) {
  const [limit, setLimit] = useState(PAGE_SIZE);
  const timeline = view
    .timelineOf(view.data.connections[selection.connection])
    .filter(({ packet, step }) => view.data.packets[packet].steps[step].frame >= 0);
  const start = timeline[0]?.timeNs ?? 0;
  return (
    <div class="scroll tall">
      <table class="frame-list">
        <tbody>
          {timeline.slice(0, limit).map(({ packet, step, timeNs }) => {
            const { frame, device } = view.data.packets[packet].steps[step];
            const isHere = packet === selection.packet && step === selection.step;
            return (
              <tr key={frame} class={isHere ? "selected" : ""} onClick={() => onFrame(packet, step)}>
                <td class="time">{durationText(timeNs - start)}</td>
                <td>
                  <button type="button" aria-pressed={isHere}>
                    {view.placeText(device)} {view.deviceName(device)}
                  </button>
                </td>
                <td class="text">{view.data.frames.text[frame]}</td>
              </tr>
            );
          })}
        </tbody>
      </table>
      {timeline.length > limit && (
        <button type="button" class="more" onClick={() => setLimit(limit + PAGE_SIZE)}>
          Show more
        </button>
      )}
    </div>
  );
}
