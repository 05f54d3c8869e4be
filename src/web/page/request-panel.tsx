/** The selected request: its outcome, the cause and the fix if it failed, and the steps of its packets. */
import { useLayoutEffect, useRef } from "preact/hooks";
import type { SpanRow } from "../../report/model.ts";
import { PathPanel } from "../../report/page/app.tsx";
import { PathSummary } from "../../report/page/path-summary.tsx";
import { type Selection, wholePath } from "../../report/page/selection.ts";
import { SpanTree } from "../../report/page/spans.tsx";
import { type CaptureView, OUTCOME_LABELS } from "../../report/page/view.ts";
import type { RequestSummary } from "../messages.ts";
import { commandsOf, nextGuideIndex } from "../work.ts";
import { once } from "./apply-button.tsx";
import { Button } from "./button.tsx";
import { unfolded } from "./command-text.tsx";
import { FixPanel, inPageTerms } from "./fix-panel.tsx";
import type { LabClient } from "./lab-client.ts";

const HEADINGS = {
  running: "The command is running",
  background: "The job is running",
  ok: "The request worked",
  lossy: "Not every packet got through",
  failed: "The request failed",
};
const HINTS: Partial<Record<RequestSummary["state"], string>> = {
  running: "If it hangs, press Ctrl-C in its terminal to get the cause.",
  background: "If it hangs, end it with kill to get the cause.",
};
const MARKS = { running: "…", background: "…", ok: "✓", lossy: "!", failed: "✕" };

interface RequestPanelProps {
  readonly client: LabClient;
  readonly request: number;
  readonly spans: readonly SpanRow[];
  readonly view: CaptureView;
  readonly selection: Selection;
  /** Keeps the selected step in view, instead of the outcome. */
  readonly followsStep: boolean;
  readonly onGo: (change: Partial<Selection>) => void;
  readonly onSelect: (selection: Selection) => void;
}

export function RequestPanel({
  client,
  request,
  spans,
  view,
  selection,
  followsStep,
  onGo,
  onSelect,
}: RequestPanelProps) {
  const panel = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    if (followsStep)
      panel.current?.querySelector("[aria-current=step]")?.scrollIntoView({ block: "nearest" });
    else panel.current?.scrollTo({ top: 0 });
  }, [request, followsStep, followsStep && selection]);
  const { requests } = client.state;
  const summary = requests.find(({ id }) => id === request);
  const connection = view.data.connections[selection.connection];
  if (summary === undefined)
    return (
      <section class="requests" aria-label="Requests">
        <h2>No requests yet</h2>
        <p class="hint">
          Run <code>curl</code>, <code>ping</code> or <code>nc</code> on any machine. The map shows the path
          of the request, and this panel shows each step. If it fails, you get the cause and a fix.
        </p>
      </section>
    );
  // An ARP request or a neighbour solicitation has many receivers, so it has no single path.
  const hasPath = connection?.keyPacket >= 0 && !["arp", "ndp"].includes(connection.protocol);
  return (
    <section class={`requests ${summary.state}`} aria-label="Requests" tabIndex={0} ref={panel}>
      <select
        aria-label="Request"
        value={request}
        onChange={(event) => client.post({ kind: "select", request: Number(event.currentTarget.value) })}
      >
        {requests.toReversed().map(({ id, state, machine, command }) => (
          <option key={id} value={id}>
            {MARKS[state]} {machine}$ {unfolded(command)}
          </option>
        ))}
      </select>
      <Outcome client={client} summary={summary} />
      {summary.note !== "" && <p class="hint">{summary.note}</p>}
      {summary.state === "failed" && <Failure client={client} summary={summary} />}
      <SpanTree rows={spans} view={view} selection={selection} onSelect={onSelect} />
      <ConnectionList view={view} selection={selection} onSelect={onSelect} />
      {hasPath && <PathSummary view={view} connection={connection} />}
      {connection !== undefined && <PathPanel view={view} selection={selection} onGo={onGo} />}
    </section>
  );
}

type ListProps = Pick<RequestPanelProps, "view" | "selection" | "onSelect">;

function ConnectionList({ view, selection, onSelect }: ListProps) {
  if (view.data.connections.length < 2) return null;
  return (
    <select
      aria-label="Connection"
      value={selection.connection}
      onChange={(event) => onSelect(wholePath(view, Number(event.currentTarget.value)))}
    >
      {view.data.connections.map(({ protocol, source, target, outcome }, i) => (
        <option key={i} value={i}>
          {i + 1}. {OUTCOME_LABELS[outcome]}: {protocol} {source} → {target}
        </option>
      ))}
    </select>
  );
}

interface SummaryProps {
  readonly client: LabClient;
  readonly summary: RequestSummary;
}

function Outcome({ client, summary: { id, state } }: SummaryProps) {
  const runAgain = () => client.post({ kind: "repeat", request: id, fix: [] });
  const hint = HINTS[state];
  if (hint !== undefined && client.state.stopped !== "") return <h2>The command was stopped</h2>;
  return (
    <div class="outcome">
      <h2 aria-live="polite">{HEADINGS[state]}</h2>
      {hint !== undefined ? <p class="hint">{hint}</p> : <Button onClick={once(runAgain)}>Run again</Button>}
    </div>
  );
}

/** Offers the commands that the guide runs before its first request, unless the user has run them or the like. */
function MissingSetup({ client, summary }: SummaryProps) {
  const { guide, work } = client.state;
  const first = guide.findIndex(({ isRequest }) => isRequest);
  const index = (first < 0 ? guide.length : first) - 1;
  const missing = guide.slice(nextGuideIndex(work.journal), index + 1).filter(({ isChange }) => isChange);
  const typed = commandsOf(work.journal).filter((entry) => entry.index < 0);
  const starts = missing.map(({ command }) => command.split(" ", 2).join(" "));
  if (missing.length === 0 || typed.some(({ command }) => starts.some((one) => command.includes(one))))
    return null;
  const run = () => {
    client.post({ kind: "run-guide", index });
    client.post({ kind: "repeat", request: summary.id, fix: [] });
  };
  return (
    <div class="fix">
      <p>The guide's commands that set up this lab have not run yet.</p>
      <Button isPrimary onClick={once(run)}>
        Run them and try again
      </Button>
    </div>
  );
}

function Failure({ client, summary }: SummaryProps) {
  const search = client.state.fixes[summary.id];
  // The search can probe the lab, and can find causes that the first one hides.
  const found =
    search?.kind === "done"
      ? search.explanation.causes.filter(
          ({ code, isAlternative }, i) => code !== "unknown" && (i === 0 || !isAlternative),
        )
      : [];
  return (
    <>
      {(found.length > 0 ? found : summary.causes).map(
        ({ machine, message, evidence, certainty, doubt, call }) => (
          <details class="why" key={message}>
            <summary>
              <strong>
                {found.length > 0 ? `Cause on ${machine} (${certainty}):` : `Seen on ${machine}:`}
              </strong>{" "}
              {inPageTerms(message, client)}.{call && ` Failed call: ${call.from} > ${call.to}.`}
              {certainty === "suspected" && doubt !== undefined && ` Not confirmed, because ${doubt}.`}
            </summary>
            <ul>
              {evidence.map((line) => (
                <li key={line}>{inPageTerms(line, client)}</li>
              ))}
            </ul>
          </details>
        ),
      )}
      <MissingSetup client={client} summary={summary} />
      <FixPanel client={client} summary={summary} />
    </>
  );
}
