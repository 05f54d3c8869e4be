/**
 * The root component: the verdict and the findings at the top, then the map and path of the selected packet, the
 * timeline, and all connections.
 */
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Report, ReportCheck, ReportCommand, ReportPage } from "../model.ts";
import { Connections } from "./connections.tsx";
import { NO_FILTER } from "./filters.ts";
import { Findings, Measurements } from "./findings.tsx";
import { MapPanel } from "./map/panel.tsx";
import { Mismatches } from "./mismatches.tsx";
import { CheckAnswer } from "./plan.tsx";
import { initialSelection, NO_SELECTION, type Selection, selectionOf, walk } from "./selection.ts";
import { Sequence } from "./sequence.tsx";
import { SpanTree } from "./spans.tsx";
import { FateLine, Steps } from "./steps.tsx";
import { Verdict } from "./verdict.tsx";
import { CaptureView, durationText } from "./view.ts";

/** Elements that handle the arrow keys themselves. */
const FORM_CONTROLS = "input, select, textarea";

export const App = ({ report }: { report: ReportPage }) =>
  report.check === undefined ? (
    <RunReport report={report} />
  ) : (
    <CheckReport report={report} check={report.check} />
  );

function CheckReport({ report, check }: { report: ReportPage; check: ReportCheck }) {
  const view = useMemo(() => new CaptureView(report.captures[0]), [report]);
  return (
    <>
      <Header report={report} views={[]} selection={NO_SELECTION} onCapture={() => {}} />
      <main class="checked">
        <CheckAnswer verdict={report.verdict} check={check} />
        <MapPanel view={view} selection={NO_SELECTION} marks={check.marks} onStep={() => {}} />
      </main>
    </>
  );
}

const Transcript = ({ machine, text, output }: ReportCommand) => (
  <pre class="tall" tabIndex={0}>
    <strong>{`${machine}$ ${text}\n`}</strong>
    {output}
  </pre>
);

function RunReport({ report }: { report: ReportPage }) {
  const views = useMemo(() => report.captures.map((capture) => new CaptureView(capture)), [report]);
  const [selection, setSelection] = useState(() => initialSelection(report, views));
  const [finding, setFinding] = useState(() =>
    report.findings.findIndex(({ connection }) => connection >= 0),
  );
  const [filter, setFilter] = useState(NO_FILTER);
  const view = views[selection.capture];
  useArrowKeys(view, setSelection);
  const selectFinding = (number: number) => {
    setFinding(number);
    const { capture, connection } = report.findings[number];
    if (connection >= 0) setSelection(selectionOf(views, capture, connection));
  };
  const goTo = (change: Partial<Selection>) => setSelection({ ...selection, ...change });
  const selectConnection = (connection: number) => {
    setSelection(selectionOf(views, selection.capture, connection));
    setFinding(
      report.findings.findIndex((one) => one.capture === selection.capture && one.connection === connection),
    );
  };
  return (
    <>
      <Header
        report={report}
        views={views}
        selection={selection}
        onCapture={(capture) => setSelection(selectionOf(views, capture, firstRequest(views[capture])))}
      />
      <main>
        <Verdict of={report.verdict}>
          {report.isTrace && <Transcript {...report.commands[0]} />}
          <SpanTree rows={report.spans ?? []} view={view} selection={selection} onSelect={setSelection} />
          <Mismatches mismatches={report.mismatches ?? []} />
        </Verdict>
        <Findings report={report} views={views} selected={finding} onSelect={selectFinding} />
        {report.stitched && <Measurements {...report.stitched} />}
        {view !== undefined && (
          <>
            <div class="workspace">
              <MapPanel view={view} selection={selection} onStep={(step) => goTo({ step })} />
              <PathPanel view={view} selection={selection} onGo={goTo} />
            </div>
            <TimePanel view={view} selection={selection} onGo={goTo} />
            <Connections
              view={view}
              filter={filter}
              selection={selection}
              onFilter={setFilter}
              onConnection={selectConnection}
              onFrame={(packet, step) => goTo({ packet, step })}
            />
          </>
        )}
      </main>
    </>
  );
}

/** Returns the first failed request of a capture, or else its first request after the joins of the nodes. */
export const firstRequest = (view: CaptureView) => {
  const { connections } = view.data;
  const failed = connections.findIndex(({ isBackground, keyPacket }) => !isBackground && keyPacket >= 0);
  const own = connections.findIndex(({ isBackground, isControl }) => !isBackground && !isControl);
  return [failed, own, connections.findIndex(({ isBackground }) => !isBackground)].find((at) => at >= 0) ?? 0;
};

export function useArrowKeys(
  view: CaptureView | undefined,
  setSelection: (next: (now: Selection) => Selection) => void,
) {
  // A plain effect would run after the first paint, and miss the keys that are pressed until then.
  useLayoutEffect(() => {
    if (view === undefined) return;
    const press = (event: KeyboardEvent) => {
      const by = event.key === "ArrowRight" ? 1 : event.key === "ArrowLeft" ? -1 : 0;
      if (by === 0 || event.altKey || event.ctrlKey || event.metaKey) return;
      if (event.target instanceof Element && event.target.closest(FORM_CONTROLS) !== null) return;
      event.preventDefault();
      setSelection((now) => walk(view, now, by));
    };
    document.addEventListener("keydown", press);
    return () => document.removeEventListener("keydown", press);
  }, [view, setSelection]);
}

interface HeaderProps {
  readonly report: Report;
  readonly views: readonly CaptureView[];
  readonly selection: Selection;
  readonly onCapture: (capture: number) => void;
}

function Header({ report, views, selection, onCapture }: HeaderProps) {
  const { data } = views[selection.capture] ?? {};
  const shown = data?.frames.number.filter((number) => number > 0).length ?? 0;
  return (
    <header>
      <div>
        <h1>{report.title}</h1>
        <p>
          {report.file}
          {report.stitched === undefined && `, seed ${report.seed}`}
          {data !== undefined && `, ${data.recorded.toLocaleString("en")} frames`}
          {data?.isPartial &&
            " of selected interfaces; the steps of other machines appear at the nearest of them"}
          {data !== undefined && shown < data.recorded && (
            <strong class="sampled">
              {" "}
              of which {shown.toLocaleString("en")} are shown (failed requests have priority)
            </strong>
          )}
        </p>
      </div>
      {views.length > 1 && (
        <label>
          Capture
          <select
            value={selection.capture}
            onChange={(event) => onCapture(Number(event.currentTarget.value))}
          >
            {views.map((view, i) => (
              <option key={i} value={i}>
                {view.data.name}
              </option>
            ))}
          </select>
        </label>
      )}
    </header>
  );
}

interface PanelProps {
  readonly view: CaptureView;
  readonly selection: Selection;
  readonly onGo: (change: Partial<Selection>) => void;
}

export function PathPanel({ view, selection, onGo }: PanelProps) {
  const packet = view.data.packets[selection.packet];
  const connection = view.data.connections[selection.connection];
  if (packet === undefined || connection === undefined)
    return (
      <section class="path-panel">
        <p>Select a connection below.</p>
      </section>
    );
  const index = connection.packets.indexOf(selection.packet);
  const go = (by: number) => onGo({ packet: connection.packets[index + by], step: 0 });
  return (
    <section class="path-panel" aria-labelledby="path-title">
      <div class="packet-bar">
        <button type="button" aria-label="Previous packet" disabled={index <= 0} onClick={() => go(-1)}>
          ‹
        </button>
        <h3 id="path-title">
          {packet.isReply ? "Reply" : "Request"}: {packet.label}
          <small>
            {`${connection.source} ${packet.isReply ? "←" : "→"} ${connection.target}, `}
            packet {index + 1} of {connection.packets.length}
            {connection.omittedFrames > 0 && " shown"}
            {packet.mark !== "" && `, ${packet.mark}`}
          </small>
        </h3>
        <button
          type="button"
          aria-label="Next packet"
          disabled={index >= connection.packets.length - 1}
          onClick={() => go(1)}
        >
          ›
        </button>
      </div>
      <FateLine packet={packet} />
      <p class="hint">
        <kbd>←</kbd> <kbd>→</kbd> previous and next step
      </p>
      <Steps view={view} packet={packet} step={selection.step} onStep={(step) => onGo({ step })} />
    </section>
  );
}

function TimePanel({ view, selection, onGo }: PanelProps) {
  const connection = view.data.connections[selection.connection];
  const timeline = useMemo(
    () => (connection === undefined ? [] : view.timelineOf(connection)),
    [view, connection],
  );
  if (connection === undefined || timeline.length === 0) return null;
  const at = timeline.findIndex(({ packet, step }) => packet === selection.packet && step === selection.step);
  const now = timeline[Math.max(0, at)];
  const device = view.data.packets[now.packet].steps[now.step].device;
  const text = `${durationText(now.timeNs - timeline[0].timeNs)}, ${view.placeText(device)}`;
  return (
    <section class="time-panel" aria-labelledby="time-title">
      <h2 id="time-title">Connection timeline</h2>
      <label class="slider">
        Time
        <input
          type="range"
          min={0}
          max={timeline.length - 1}
          value={Math.max(0, at)}
          aria-valuetext={text}
          onInput={(event) => {
            const { packet, step } = timeline[Number(event.currentTarget.value)];
            onGo({ packet, step });
          }}
        />
        <output>{text}</output>
      </label>
      <Sequence
        view={view}
        connection={connection}
        packet={selection.packet}
        step={selection.step}
        onPacket={(packet) => onGo({ packet, step: 0 })}
      />
    </section>
  );
}
