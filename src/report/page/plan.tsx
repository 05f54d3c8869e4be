/** Shows the answer of `check`: the table of the nodes, the reasons and the plan. The report and the site share it. */
import type { ComponentChildren } from "preact";
import type { PageVerdict, ReportCheck } from "../model.ts";
import { paragraphs, withCode } from "./prose.tsx";
import { Verdict } from "./verdict.tsx";

function MeshTable({ labels, rows }: ReportCheck["table"]) {
  return (
    <div class="mesh" tabIndex={0}>
      <table>
        <tbody>
          <tr>
            <th scope="col">from \ to</th>
            {labels.map((label) => (
              <th key={label} scope="col">
                {label}
              </th>
            ))}
          </tr>
          {rows.map((row, i) => (
            <tr key={labels[i]}>
              <th scope="row">{labels[i]}</th>
              {row.map(({ state, text }, j) => (
                <td key={labels[j]} class={state ?? ""}>
                  {text}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

interface CheckProps {
  readonly verdict: PageVerdict;
  readonly check: ReportCheck;
  readonly children?: ComponentChildren;
}

export function CheckAnswer({ verdict, check, children }: CheckProps) {
  const { table, entrances, reasons, summary, steps, warnings } = check;
  return (
    <Verdict of={verdict}>
      {table.rows.length > 1 && <MeshTable {...table} />}
      {paragraphs(entrances)}
      {reasons.length > 0 && <h3>Why</h3>}
      {reasons.map(({ text, script }) => [
        paragraphs([text]),
        script !== undefined && (
          <div class="fix">
            <pre>{script}</pre>
          </div>
        ),
      ])}
      {summary.length > 0 && <h3>Plan</h3>}
      {paragraphs(summary)}
      <ol>
        {steps.map(({ title, script, isShort }, i) => (
          <li key={i}>
            <details class="fix" open={isShort}>
              <summary>{withCode(title)}</summary>
              <pre>{script}</pre>
            </details>
          </li>
        ))}
      </ol>
      {children}
      {paragraphs(warnings)}
    </Verdict>
  );
}
