/** The map panel: the service list, the search field, the map with its legend and zoom buttons, and the inspector. */
import { useMemo, useRef, useState } from "preact/hooks";
import type { MapService, Mark, NetworkMap } from "../../model.ts";
import type { Selection } from "../selection.ts";
import { useSize } from "../use-size.ts";
import type { CaptureView } from "../view.ts";
import { Drawing } from "./drawing.tsx";
import type { Point, Size } from "./geometry.ts";
import { type Inspected, Inspector } from "./inspector.tsx";
import { layOut, type MapLayout } from "./layout.ts";
import { stopsOf } from "./path.ts";
import { useGestures, useViewport } from "./viewport.ts";
import { tunnelName, type Visit, visitsOf } from "./visits.ts";

/** A map with more machines than this has a search field. */
const MAX_WITHOUT_SEARCH = 12;
const ZOOM_STEP = 1.25;
/** The height of the window that the panel's bars need, in CSS pixels. */
const BARS_HEIGHT = 90;

interface MapPanelProps {
  readonly view: CaptureView;
  readonly selection: Selection;
  /** The page sets the panel's height. Otherwise the panel grows with the map, up to the height of the window. */
  readonly hasFixedHeight?: boolean;
  readonly marks?: readonly Mark[] | undefined;
  readonly onStep: (step: number) => void;
}

export function MapPanel({ view, selection, hasFixedHeight = false, marks, onStep }: MapPanelProps) {
  const { map, packets } = view.data;
  const packet = packets[selection.packet];
  const [search, setSearch] = useState("");
  const [inspected, inspect] = useInspected(view);
  const box = useRef<HTMLDivElement>(null);
  const size = useSize(box);
  const room = { w: size.w, h: hasFixedHeight ? size.h : innerHeight - BARS_HEIGHT };
  const found = useMemo(() => matchingMachines(map, search), [map, search]);
  const visits = useMemo(() => visitsOf(map, packet), [map, packet]);
  const [layout, choose] = useLayout(map, visits, found, room);
  const stops = useMemo(() => stopsOf(map, layout, visits), [map, layout, visits]);
  const first = layout.cards[[...found][0]];
  const current = stops.find(({ hop }) => hop === packet.steps[selection.step]?.hop);
  const focus: Point | undefined = first === undefined ? current?.at : [first.x, first.y + first.h];
  const viewport = useViewport(box, layout, room, focus);
  return (
    <section class="map-panel" id="map" aria-label="Map">
      <div class="map-bar">
        <Services services={map.services} />
        {map.machines.length > MAX_WITHOUT_SEARCH && <Search text={search} onChange={setSearch} />}
      </div>
      <div class="viewport" ref={box} {...useGestures(viewport)}>
        <Drawing
          {...{ map, layout, stops, packet, found, marks }}
          scale={viewport.scale}
          step={selection.step}
          onToggle={({ machine, isExpanded }) => choose(machine, !isExpanded)}
          onInspect={inspect}
          onHop={(hop) =>
            onStep(
              Math.max(
                0,
                packet.steps.findLastIndex((step) => step.hop <= hop),
              ),
            )
          }
        />
      </div>
      <div class="map-bar">
        <Legend map={map} layout={layout} hasPath={stops.length > 0} />
        <div class="zoom">
          <button type="button" aria-label="Zoom out" onClick={() => viewport.zoom(1 / ZOOM_STEP)}>
            −
          </button>
          <button type="button" aria-label="Zoom in" onClick={() => viewport.zoom(ZOOM_STEP)}>
            +
          </button>
          <button type="button" onClick={viewport.fit}>
            Fit
          </button>
        </div>
      </div>
      {inspected !== null && <Inspector view={view} inspected={inspected} onClose={() => inspect(null)} />}
    </section>
  );
}

/** Returns the layout, and a function that expands or collapses a machine. */
function useLayout(
  map: NetworkMap,
  visits: readonly Visit[],
  found: ReadonlySet<number>,
  room: Size,
): [MapLayout, (machine: number, isExpanded: boolean) => void] {
  const [clicked, setClicked] = useState<ReadonlyMap<number, boolean>>(new Map());
  const layout = useMemo(() => {
    const chosen = new Map([...[...found].map((machine) => [machine, true] as const), ...clicked]);
    return layOut(map, { room, visits, chosen });
  }, [map, visits, found, clicked, room.w, room.h]);
  return [layout, (machine, isExpanded) => setClicked(new Map(clicked).set(machine, isExpanded))];
}

/** Remembers what is inspected by its name, because the indexes change with the network. */
function useInspected(view: CaptureView): [Inspected | null, (next: Inspected | null) => void] {
  const { devices, namespaces } = view.data.map;
  const [name, setName] = useState("");
  const nameOf = ({ kind, index }: Inspected) =>
    kind === "device" ? `${view.placeText(index)}/${devices[index].name}` : view.namespaceText(index);
  const candidates = (): Inspected[] => [
    ...devices.map((_, index) => ({ kind: "device", index }) as const),
    ...namespaces.map((_, index) => ({ kind: "namespace", index }) as const),
  ];
  const inspected = name === "" ? undefined : candidates().find((other) => nameOf(other) === name);
  return [inspected ?? null, (next) => setName(next === null ? "" : nameOf(next))];
}

function Search({ text, onChange }: { text: string; onChange: (text: string) => void }) {
  const label = "Find a machine, container or address";
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      value={text}
      onInput={(event) => onChange(event.currentTarget.value)}
    />
  );
}

function Legend({ map, layout, hasPath }: { map: NetworkMap; layout: MapLayout; hasPath: boolean }) {
  const types = [...new Set(map.tunnels.map(({ type }) => tunnelName(type)))];
  const [drawn, all] = [layout.tunnels.length, map.tunnels.length];
  return (
    <ul class="legend" aria-label="Legend">
      {hasPath && <li class="of-path">packet</li>}
      {hasPath && <li class="of-translation">translation</li>}
      {all > 0 && (
        <li class="of-tunnel">
          {types.join(", ")}
          {drawn < all && ` (${drawn} of ${all}; expand a machine for its own)`}
        </li>
      )}
      <li class="tip">Click an address for routes and rules</li>
    </ul>
  );
}

function matchingMachines(map: NetworkMap, search: string): ReadonlySet<number> {
  const wanted = search.trim().toLowerCase();
  if (wanted === "") return new Set();
  const matches = (text: string) => text.toLowerCase().includes(wanted);
  const found = new Set(map.machines.flatMap(({ name }, i) => (matches(name) ? [i] : [])));
  for (const { name, machine } of map.namespaces) if (matches(name)) found.add(machine);
  for (const { addresses, namespace } of map.devices)
    if (addresses.some(matches)) found.add(map.namespaces[namespace].machine);
  return found;
}

function Services({ services }: { services: readonly MapService[] }) {
  if (services.length === 0) return null;
  return (
    <ul class="services" aria-label="Services">
      {services.map(({ name, ports, hostPorts, vips, tasks, image }) => {
        const running = tasks.filter(({ state }) => state === "running").length;
        return (
          <li
            key={name}
            title={`${image === "" ? "" : `${image}; `}${tasks.map((task) => `${task.name} on ${task.node}, ${task.state}`).join("; ")}`}
          >
            <strong>{name}</strong> {ports.length > 0 && `published ${ports.join(", ")} on every node; `}
            {hostPorts.length > 0 && `published ${hostPorts.join(", ")} on nodes that run its tasks; `}
            {vips.length > 0 && `VIP ${vips.join(", ")}; `}
            {running}/{tasks.length} running
          </li>
        );
      })}
    </ul>
  );
}
