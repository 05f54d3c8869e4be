/** Shows which requests failed, where, and by which rule or for which reason. */
import { userWord } from "../../util/user-shell.ts";
import { dropRule } from "../drop.ts";
import type { Connection, Finding, Report, ReportCommand, ReportPage } from "../model.ts";
import { findingText } from "./cause-text.ts";
import { PathSummary } from "./path-summary.tsx";
import { type CaptureView, countText } from "./view.ts";

/** With a doubt, the lab may differ from the real network. Real captures show what happened all the same. */
const isUnsure = ({ verdict, stitched }: ReportPage): boolean => verdict.hasDoubts && stitched === undefined;

interface FindingsProps {
  readonly report: ReportPage;
  readonly views: readonly CaptureView[];
  readonly selected: number;
  readonly onSelect: (finding: number) => void;
}

export function Findings({ report, views, selected, onSelect }: FindingsProps) {
  const { findings } = report;
  if (findings.length === 0) return null;
  const main = findings[Math.max(0, selected)];
  const lossy = requestCount(findings.filter((one) => connectionOf(views, one)?.outcome === "lossy"));
  const isUndecided = (one: Finding) =>
    connectionOf(views, one)?.outcome === "unknown" && !report.commands[one.command]?.status;
  const undecided = requestCount(findings.filter(isUndecided));
  const failed = requestCount(findings) - lossy - undecided;
  const counts = Object.entries({ failed, "lost packets": lossy, undecided })
    .filter(([, count]) => count > 0)
    .map(([label, count], i) => `${i === 0 ? countText(count, "request") : count} ${label}`);
  return (
    <section
      class={failed === 0 || isUnsure(report) ? "findings lossy" : "findings"}
      aria-labelledby="findings-title"
    >
      <FindingView report={report} views={views} finding={main} />
      {findings.length > 1 && (
        <nav aria-label="Failed requests">
          <h3>{counts.join(", ")}</h3>
          <ol>
            {findings.map((finding, i) => (
              <li key={i}>
                <button type="button" aria-pressed={finding === main} onClick={() => onSelect(i)}>
                  <code>{requestText(report, views, finding)}</code>
                  <small>
                    {findingText(finding).headline}
                    {finding.count > 1 && ` (${countText(finding.count, "time")})`}
                  </small>
                </button>
              </li>
            ))}
          </ol>
        </nav>
      )}
    </section>
  );
}

/** Shows where to capture next, and the clocks and links of real captures. */
export function Measurements({ measurements, nextSteps }: NonNullable<Report["stitched"]>) {
  if (measurements + nextSteps === "") return null;
  return (
    <section class="measurements">
      {nextSteps !== "" && <pre tabIndex={0}>{nextSteps}</pre>}
      <details>
        <summary>Clocks and links</summary>
        <pre tabIndex={0}>{measurements}</pre>
      </details>
    </section>
  );
}

const requestCount = (findings: readonly Finding[]): number =>
  findings.reduce((sum, { count }) => sum + count, 0);

const connectionOf = (views: readonly CaptureView[], { capture, connection }: Finding) =>
  views[capture]?.data.connections[connection];

/** Returns the command that sent the request, or else its source and destination. */
function requestText(report: Report, views: readonly CaptureView[], finding: Finding): string {
  const command = report.commands[finding.command];
  if (command !== undefined) return `${command.machine}$ ${command.text}`;
  const connection = connectionOf(views, finding)!;
  const view = views[finding.capture];
  // A real capture shows where a request was first seen, which need not be its sender.
  return `${view.data.isReal ? connection.source : view.namespaceText(connection.namespace)} -> ${connection.target}`;
}

interface FindingProps {
  readonly report: ReportPage;
  readonly views: readonly CaptureView[];
  readonly finding: Finding;
}

function FindingView({ report, views, finding }: FindingProps) {
  const explanation = findingText(finding);
  const connection = connectionOf(views, finding);
  const hasCause = connection !== undefined && connection.keyPacket >= 0;
  const command: ReportCommand | undefined = report.commands[finding.command];
  const { status = 0, output = "" } = command ?? {};
  return (
    <div class="cause">
      <p class="command">
        <code>{requestText(report, views, finding)}</code>
        {finding.count > 1 && <small>{finding.count} times</small>}
      </p>
      <h2 id="findings-title">
        {explanation.headline}
        {isUnsure(report) && " (in the lab, not confirmed)"}
      </h2>
      <p class="why">{explanation.why}</p>
      {finding.cause && command?.hint && <Hint {...command.hint} />}
      {hasCause && <PathSummary view={views[finding.capture]} connection={connection} />}
      {hasCause && <Rule view={views[finding.capture]} connection={connection} />}
      {!report.isTrace && status !== 0 && output.trim() !== "" && <pre class="output">{tail(output)}</pre>}
      {connection !== undefined && (
        <button type="button" class="to-map" onClick={() => document.getElementById("map")!.scrollIntoView()}>
          Show the path on the map
        </button>
      )}
    </div>
  );
}

function Hint({ text, args }: NonNullable<ReportCommand["hint"]>) {
  return (
    <div class="fix">
      <p>{text}</p>
      {args.length > 0 && <pre>{["meshwire", "explain", ...args.flat()].map(userWord).join(" ")}</pre>}
    </div>
  );
}

const tail = (text: string) => text.trim().split("\n").slice(-2).join("\n");

/** Shows the rule that dropped the request, with its counters after the connection's last match. */
function Rule({ view, connection }: { view: CaptureView; connection: Connection }) {
  const first = dropRule(view.data.packets[connection.keyPacket]);
  if (first === undefined) return null;
  const rules = view.packetsOf(connection).map(dropRule);
  const { spec, packets, bytes } = rules.findLast((one) => one?.spec === first.spec)!;
  return (
    <p class="rule">
      <code>{spec}</code>
      <span class="counters">
        matched {countText(packets, "packet")}, {countText(bytes, "byte")}
      </span>
    </p>
  );
}
