/** The script of sweep.html: heat maps of the pass rate, line plots, and the failures of the selected cell. */

import { type JSX, render } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { PageVerdict } from "../../../report/model.ts";
import { Verdict } from "../../../report/page/verdict.tsx";
import { groupBy } from "../../../util/group-by.ts";
import { useWindowsShells } from "../../../util/user-shell.ts";
import {
  axesOf,
  failureGroups,
  failureTitle,
  parametersText,
  replayCommand,
  type SweepResult,
} from "../result.ts";
import type { SweepPageData } from "./data.ts";
import { Drawing } from "./drawing.tsx";
import { type Axis, type Cell, heatMap, linePlot, valueOn } from "./plots.ts";

type Data = SweepPageData & { readonly verdict: PageVerdict };

const MAX_GROUPS = 20;

function Failures({ file, results }: SweepPageData): JSX.Element {
  const groups = failureGroups(results);
  if (groups.length === 0)
    return (
      <p>
        No failures. To repeat a run: <code>{replayCommand(file, results[0])}</code>
      </p>
    );
  return (
    <>
      {groups.slice(0, MAX_GROUPS).map(({ example, results: { length } }) => (
        <article key={replayCommand(file, example)}>
          <h3>
            {length} {length === 1 ? "run" : "runs"}: {failureTitle(example)}
          </h3>
          {example.cause !== undefined && <p>{example.cause.message}</p>}
          <pre>{[example.command, example.message].filter((line) => line !== undefined).join("\n")}</pre>
          <p class="soft">Replay {length === 1 ? "it" : "the first"}:</p>
          <pre class="replay">{replayCommand(file, example)}</pre>
        </article>
      ))}
      {groups.length > MAX_GROUPS && (
        <p>results.csv has {groups.length - MAX_GROUPS} more kinds of failure.</p>
      )}
    </>
  );
}

interface ChoiceProps {
  readonly label: string;
  readonly axes: readonly Axis[];
  readonly chosen: Axis | null;
  readonly isOptional: boolean;
  readonly choose: (axis: Axis | null) => void;
}

function Choice({ label, axes, chosen, isOptional, choose }: ChoiceProps): JSX.Element {
  return (
    <label>
      {label}{" "}
      <select
        value={chosen?.name ?? ""}
        onChange={({ currentTarget }) =>
          choose(axes.find(({ name }) => name === currentTarget.value) ?? null)
        }
      >
        {isOptional && <option value="">(none)</option>}
        {axes.map(({ name }) => (
          <option key={name} value={name}>
            {name}
          </option>
        ))}
      </select>
    </label>
  );
}

/** Returns the axes for columns, rows and panels, and a function that assigns one. An axis in two places swaps them. */
function useLayout(axes: readonly Axis[]): [(Axis | null)[], (place: number, axis: Axis | null) => void] {
  const parameters = axes.length > 1 ? axes.slice(0, -1) : axes;
  const [first, second = null, third = null] = parameters;
  const [layout, setLayout] = useState<(Axis | null)[]>([first, second, third]);
  const assign = (place: number, axis: Axis | null): void => {
    const next = layout.map((one, i) =>
      i === place ? axis : one === axis && axis !== null ? layout[place] : one,
    );
    setLayout([next[0] ?? axes.find((one) => !next.includes(one)) ?? layout[0], ...next.slice(1)]);
  };
  return [layout, assign];
}

interface PlotsProps {
  readonly results: readonly SweepResult[];
  readonly layout: readonly (Axis | null)[];
  readonly select: (cell: Cell, element: Element, panelTitle: string) => void;
}

const passRate = ({ verdict }: SweepResult): number | undefined =>
  verdict === "pass" ? 100 : verdict === "fail" ? 0 : undefined;

function Plots({ results, layout, select }: PlotsProps): JSX.Element {
  const [x, y, panel] = layout as [Axis, Axis | null, Axis | null];
  const measures = [...new Set(results.flatMap((result) => Object.keys(result.measures)))];
  const panels = groupBy(results, (result) => valueOn(panel, result)).map((group) => ({
    group,
    title: panel === null ? "" : parametersText({ [panel.name]: valueOn(panel, group[0]) }),
  }));
  const section = (heading: string, draw: (group: SweepResult[], title: string) => Element): JSX.Element => (
    <section key={heading}>
      <h2>{heading}</h2>
      <div class="panels">
        {panels.map(({ group, title }) => (
          <div key={title}>
            {title !== "" && <h3>{title}</h3>}
            <Drawing draw={() => draw(group, title)} inputs={layout} />
          </div>
        ))}
      </div>
    </section>
  );
  return (
    <main>
      {section("Runs that passed", (group, title) =>
        heatMap(group, x, y, (cell, element) => select(cell, element, title)),
      )}
      {measures.map((name) =>
        section(`Mean of ${name}`, (group) => linePlot(group, x, y, name, (result) => result.measures[name])),
      )}
      {measures.length === 0 &&
        section("Pass rate", (group) => linePlot(group, x, y, "passed (%)", passRate))}
    </main>
  );
}

function Sweep({ file, results, verdict }: Data): JSX.Element {
  const axes = useMemo(
    () => [
      ...axesOf(results),
      { name: "seed", values: [...new Set(results.map(({ seed }) => String(seed)))] },
    ],
    [results],
  );
  const [layout, assign] = useLayout(axes);
  const [selected, setSelected] = useState<Pick<Cell, "label" | "results"> | null>(null);
  const select = (cell: Cell | null, element?: Element, title = ""): void => {
    document.querySelector(".selected")?.classList.remove("selected");
    element?.classList.add("selected");
    setSelected(cell === null ? null : { label: `${cell.label} ${title}`, results: cell.results });
  };
  return (
    <>
      <header>
        <h1>Sweep of {file}</h1>
        <Verdict of={verdict} />
        <p class="controls">
          {["Columns", "Rows", "Panels"].map((label, place) => (
            <Choice
              key={label}
              label={label}
              axes={axes}
              chosen={layout[place]}
              isOptional={place > 0}
              choose={(axis) => {
                select(null);
                assign(place, axis);
              }}
            />
          ))}
        </p>
      </header>
      <Plots results={results} layout={layout} select={select} />
      <aside aria-live="polite">
        <h2>{selected === null ? "All failures" : selected.label}</h2>
        {selected === null ? (
          <p class="soft">Select a cell to see only its runs.</p>
        ) : (
          <button type="button" onClick={() => select(null)}>
            Show all failures
          </button>
        )}
        <Failures file={file} results={selected?.results ?? results} />
      </aside>
    </>
  );
}

useWindowsShells(navigator.userAgent.includes("Windows"));
const data = JSON.parse(document.getElementById("sweep")!.textContent!) as Data;
render(<Sweep {...data} />, document.getElementById("page")!);
