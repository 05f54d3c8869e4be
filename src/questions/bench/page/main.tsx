/** The script of the benchmark's page: its plots, its tables and its conditions. */

import { Fragment, type JSX, render } from "preact";
import { useState } from "preact/hooks";
import type { PageVerdict } from "../../../report/model.ts";
import { paragraphs } from "../../../report/page/prose.tsx";
import { Verdict } from "../../../report/page/verdict.tsx";
import { Drawing } from "../../sweep/page/drawing.tsx";
import { plotted } from "../../sweep/page/plots.ts";
import { Bars } from "./bars.tsx";
import { asBars, curveChart, DISTINCT_CURVES, haveBars, LINES_WIDTH, lineChart, strokeOf } from "./charts.ts";
import type { BenchPageData, CurvePlot, Overview, PageSection } from "./data.ts";

const CURVES_WIDTH = 520;

function OverviewTable({ columns, remarks, limits }: Overview): JSX.Element {
  return (
    <section class="overview">
      <div class="figure">
        <table>
          <thead>
            <tr>
              {columns.map(({ kind, heading: [first, second] }, i) => (
                <Fragment key={i}>
                  <th scope="col" class={kind === "figure" ? "number" : undefined}>
                    {first} <br />
                    {second}
                  </th>
                  <td />
                </Fragment>
              ))}
            </tr>
          </thead>
          <tbody>
            {columns[0].cells.map((_, row) => (
              <tr key={row}>
                {columns.map(({ kind, cells }, i) => (
                  <Fragment key={i}>
                    <td class={kind === "figure" ? "number" : undefined}>{cells[row].text}</td>
                    <td class="spread soft">{cells[row].spread}</td>
                  </Fragment>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {paragraphs(remarks)}
      {limits.length > 0 && (
        <details>
          <summary>The limits in full</summary>
          {paragraphs(limits)}
        </details>
      )}
    </section>
  );
}

interface CurvesProps {
  readonly title: string;
  readonly legend: readonly string[];
  readonly plots: readonly CurvePlot[];
}

function Curves({ title, legend, plots }: CurvesProps): JSX.Element {
  const [shown, setShown] = useState([...legend.keys()].slice(0, DISTINCT_CURVES));
  const toggle = (setUp: number): void =>
    setShown([...legend.keys()].filter((i) => shown.includes(i) !== (i === setUp)));
  return (
    <section>
      <h2>{title}</h2>
      <div class="controls">
        {legend.filter(Boolean).map((name, i) => (
          <label key={name}>
            <input type="checkbox" checked={shown.includes(i)} onChange={() => toggle(i)} />
            <svg width="36" height="10" aria-hidden="true">
              <path
                d="M3 5H31"
                stroke-width="2.5"
                stroke={strokeOf(i).stroke}
                stroke-dasharray={strokeOf(i).strokeDasharray}
              />
            </svg>
            {name}
          </label>
        ))}
      </div>
      <div class="panels">
        {plots.map((plot) => (
          <div key={plot.title}>
            <h3>{plot.title}</h3>
            <Drawing
              draw={() => plotted(curveChart(plot, shown, Math.min(CURVES_WIDTH, window.innerWidth - 70)))}
              inputs={[shown]}
            />
          </div>
        ))}
      </div>
    </section>
  );
}

function Rows({
  section: { title, rows, equal },
  columns,
}: {
  section: PageSection;
  columns: number;
}): JSX.Element {
  return (
    <tbody>
      <tr>
        <th colSpan={columns} scope="rowgroup">
          {title}
        </th>
      </tr>
      {rows.map(([label, ...cells], row) => (
        <tr key={row} class={label.startsWith(" ") ? "minor soft" : undefined}>
          <th scope="row">{label}</th>
          {cells.map((cell, column) => (
            <td key={column} class="number">
              {cell}
            </td>
          ))}
        </tr>
      ))}
      {equal.map(([label, value]) => (
        <tr key={label} class={label.startsWith(" ") ? "minor soft" : undefined}>
          <th scope="row">{label}</th>
          <td class="number">{value}</td>
          <td colSpan={columns - 2} class="soft">
            (all)
          </td>
        </tr>
      ))}
    </tbody>
  );
}

function Plots({
  title,
  plots,
  isBars,
}: Pick<PageSection, "title" | "plots"> & { isBars: boolean }): JSX.Element {
  return (
    <section>
      <h2>{title}</h2>
      <div class="panels">
        {plots.map((plot) => (
          <div key={plot.title}>
            <h3>{plot.title}</h3>
            {isBars ? (
              <Bars points={asBars(plot)} />
            ) : (
              <Drawing draw={() => plotted(lineChart(plot, LINES_WIDTH))} inputs={[]} />
            )}
          </div>
        ))}
      </div>
    </section>
  );
}

function AllFigures({ columns, sections }: BenchPageData): JSX.Element {
  return (
    <details>
      <summary>All figures</summary>
      <div class="figure">
        <table>
          <thead>
            <tr>
              {columns.map((column, i) => (
                <th key={i} scope="col" class={i > 0 ? "number" : undefined}>
                  {column}
                </th>
              ))}
            </tr>
          </thead>
          {sections.map((section) => (
            <Rows key={section.title} section={section} columns={columns.length} />
          ))}
        </table>
      </div>
      {paragraphs(sections.flatMap(({ remarks }) => remarks))}
    </details>
  );
}

type Data = BenchPageData & { readonly verdict: PageVerdict };

function Benchmark(data: Data): JSX.Element {
  const { file, command, overview, mainPlots, legend, curvePlots, backends, heading, sections } = data;
  const distributions = curvePlots.filter(({ kind }) => kind === "distribution");
  const courses = curvePlots.filter(({ kind }) => kind !== "distribution");
  const withPlots = sections.filter(({ plots }) => plots.length > 0);
  const isBars = haveBars([...mainPlots, ...withPlots.flatMap(({ plots }) => plots)]);
  return (
    <>
      <header>
        <h1>Benchmark of {file}</h1>
        <Verdict of={data.verdict} />
      </header>
      <main>
        <OverviewTable {...overview} />
        {mainPlots.length > 0 && (
          <Plots title="The figures and their spread" plots={mainPlots} isBars={isBars} />
        )}
        {distributions.length > 0 && (
          <Curves title="Requests answered within each time" legend={legend} plots={distributions} />
        )}
        {backends.length > 0 && (
          <section class="backends">
            <h2>Median idle latency of each backend (ms), with its share of the requests</h2>
            <Bars points={backends} />
          </section>
        )}
        {courses.length > 0 && <Curves title="The load over time" legend={legend} plots={courses} />}
        {withPlots.map((section) => (
          <Plots key={section.title} {...section} isBars={isBars} />
        ))}
        <section>
          {sections.length > 0 && <AllFigures {...data} />}
          <details>
            <summary>Conditions</summary>
            {paragraphs(heading)}
          </details>
          <pre class="replay">{command}</pre>
        </section>
      </main>
    </>
  );
}

const data = JSON.parse(document.getElementById("bench")!.textContent!) as Data;
render(<Benchmark {...data} />, document.getElementById("page")!);
