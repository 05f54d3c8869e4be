/** The script of the page of `meshwire load`: a table of the runs, and the plots and history of one. */

import { type JSX, render } from "preact";
import { useRef, useState } from "preact/hooks";
import type { PageVerdict } from "../../../report/model.ts";
import { paragraphs, withCode } from "../../../report/page/prose.tsx";
import { useSize } from "../../../report/page/use-size.ts";
import { Verdict } from "../../../report/page/verdict.tsx";
import { Drawing } from "../../sweep/page/drawing.tsx";
import { plotted } from "../../sweep/page/plots.ts";
import { endsTooSoon } from "../chance.ts";
import {
  hasTable,
  inTableOrder,
  isCurve,
  type LoadPage,
  type LoadRun,
  longestOutageText,
  runName,
  showsP95,
  staysDown,
  worstFirst,
} from "../comparison.ts";
import type { Recovery } from "../types.ts";
import {
  callTexts,
  eventText,
  failedCallText,
  failuresText,
  historyOf,
  latencyText,
  NO_CAUSE,
  outageTitle,
  outlookTexts,
  returnText,
  secondsText,
  timeOf,
} from "../wording.ts";
import { figuresOf, markersOf, panelsOf } from "./plots.ts";
import { type RatePanel, ratePanels } from "./rate-plots.ts";

function Figures({ run }: { run: LoadRun }): JSX.Element {
  return (
    <dl>
      {figuresOf(run).map(([name, value, isBad]) => (
        <div key={name}>
          <dt class="soft">{name}</dt>
          <dd class={isBad ? "bad" : ""}>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** It draws again when `source` changes. */
function Plots({ panels, source }: { panels: readonly RatePanel[]; source: object }): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  const width = useSize(box).w;
  return (
    <div ref={box}>
      {panels.map(([title, legend, plot]) => (
        <div key={title}>
          <div class="legend">
            <h3>{title}</h3>
            {legend.map(([name, background]) => (
              <span key={name}>
                <i style={{ background }} />
                {name}
              </span>
            ))}
          </div>
          <Drawing draw={() => plotted(plot(width))} inputs={[source, width]} />
        </div>
      ))}
    </div>
  );
}

function History({ run, width }: { run: LoadRun; width: number }): JSX.Element {
  const markers = markersOf(run, width);
  const history = historyOf(run);
  if (history.length === 0)
    return <p class="soft">Nothing happened. Add a failure with --at or --each-failure.</p>;
  return (
    <ol>
      {history.map((entry, i) => {
        const marker = markers.findIndex(([first]) => first === entry);
        const isCommand = markers[marker]?.some(({ kind }) => kind === "command");
        return (
          <li key={i} class={"atMs" in entry ? "" : "outage"}>
            <span>{marker >= 0 && <b class={isCommand ? "marker command" : "marker"}>{marker + 1}</b>}</span>
            <span class="soft number">{secondsText(timeOf(entry))}</span>
            {"atMs" in entry ? (
              <div>
                {entry.kind === "command" ? <code>{eventText(entry)}</code> : withCode(eventText(entry))}
                {entry.output && <pre class="output">{entry.output}</pre>}
              </div>
            ) : (
              <div>
                <strong class="bad">{outageTitle(entry, endsTooSoon(run))}</strong>
                <p>
                  {failuresText(entry)}. {failedCallText(entry)}
                </p>
                {entry.causes.length === 0 && <p class="soft">{NO_CAUSE}.</p>}
                {entry.causes.map(({ message, evidence }) => (
                  <div key={message}>
                    <p>Seen: {withCode(message)}.</p>
                    {evidence.length > 0 && (
                      <details>
                        <summary>Packets</summary>
                        <pre>{evidence.join("\n")}</pre>
                      </details>
                    )}
                  </div>
                ))}
              </div>
            )}
          </li>
        );
      })}
    </ol>
  );
}

function Runs({
  report,
  shown,
  show,
}: {
  report: LoadPage;
  shown: LoadRun;
  show(run: LoadRun): void;
}): JSX.Element {
  const { runs, causes } = report;
  const ranks = shown.recovery ? [] : showsP95(runs) ? (["p50", "p95"] as const) : (["p50"] as const);
  return (
    <div class="runs">
      <table>
        <thead>
          <tr>
            <th>
              {shown.failure === null ? "SET-UP" : "FAILURE"}
              {isCurve(runs) ? "" : ", worst first"}
            </th>
            <th class="number">FAILED</th>
            <th class="number">OUTAGE</th>
            {ranks.map((rank) => (
              <th key={rank} class="number">
                {rank.toUpperCase()}
              </th>
            ))}
            <th class="number">{shown.recovery ? "BACK" : "P99"}</th>
            <th>CAUSE</th>
            <th>Failed requests over time</th>
          </tr>
        </thead>
        <tbody>
          {inTableOrder(runs).map((run) => (
            <tr key={runName(run)} class={run === shown ? "shown" : ""}>
              <td>
                <button type="button" aria-pressed={run === shown} onClick={() => show(run)}>
                  {runName(run)}
                </button>
              </td>
              <td class="number">{run.failed}</td>
              <td class={staysDown(run) ? "number bad" : "number"}>{longestOutageText(run)}</td>
              {ranks.map((rank) => (
                <td key={rank} class="number">
                  {latencyText(run, rank)}
                </td>
              ))}
              <td class={run.recovery?.state === "lost" ? "number bad" : "number"}>
                {run.recovery ? returnText(run.recovery) : latencyText(run, "p99")}
              </td>
              <td>{causes[runs.indexOf(run)]}</td>
              <td>
                <svg viewBox={`0 0 ${run.timeline.length} 1`} preserveAspectRatio="none" aria-hidden="true">
                  <path
                    d={run.timeline
                      .map(({ failed, sent }, i) => `M${i} 1v${failed && -Math.max(0.2, failed / sent)}h1V1z`)
                      .join("")}
                  />
                </svg>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Loss({ remains, lines }: Recovery): JSX.Element {
  return (
    <>
      {paragraphs(
        remains.map((text) => `Not back: ${text}.`),
        "bad",
      )}
      {lines.length > 0 && (
        <>
          <p>
            To examine it, add these lines to the lab file, and run <code>explain</code> or <code>check</code>
            :
          </p>
          <pre>{lines.join("\n")}</pre>
        </>
      )}
    </>
  );
}

type Data = LoadPage & { readonly verdict: PageVerdict };

function Page(report: Data): JSX.Element {
  const { file, verdict, heading, conditions, parameters, runs, conclusions, assumptions } = report;
  const [run, show] = useState(worstFirst(runs)[0]);
  const box = useRef<HTMLDivElement>(null);
  const width = useSize(box).w;
  const footnotes = [...assumptions, parameters, conditions];
  return (
    <>
      <header>
        <h1>Load on {file}</h1>
        <Verdict of={verdict} />
        <p class="soft">{heading}</p>
        {hasTable(runs) && (
          <section>
            {conclusions.map((text) => (
              <p key={text}>
                <strong>{withCode(text)}</strong>
              </p>
            ))}
            <Runs report={report} shown={run} show={show} />
            <Plots panels={ratePanels(runs)} source={runs} />
          </section>
        )}
      </header>
      <main>
        <section>
          <h2>{runName(run) || "Results"}</h2>
          <Figures run={run} />
          {run.together && <p>Tried together, and not one by one: {run.together.join(", ")}.</p>}
          {paragraphs(
            run.violations.map((text) => `Failed: ${text}.`),
            "bad",
          )}
          {run.recovery?.state === "lost" && <Loss {...run.recovery} />}
          {paragraphs([...callTexts(run), ...outlookTexts(run)])}
          <div ref={box}>
            <Plots
              panels={panelsOf(run).map(([title, legend, plot]) => [title, legend, (w) => plot(run, w)])}
              source={run}
            />
          </div>
        </section>
      </main>
      <aside>
        <h2>Events and outages</h2>
        <History run={run} width={width} />
      </aside>
      <footer class="soft">{paragraphs(footnotes.filter(Boolean))}</footer>
    </>
  );
}

const data = JSON.parse(document.getElementById("load")!.textContent!) as Data;
render(<Page {...data} />, document.getElementById("page")!);
