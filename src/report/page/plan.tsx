/** Shows the answer of `check`: the table of the nodes, the reasons and the plan. The report and the site share it. */
import type { ComponentChildren } from "preact";
import { entranceLines, headlineOf, tableOf } from "../../questions/plan/table.ts";
import type { Mesh, Plan } from "../../questions/plan/types.ts";
import type { ReportCheck } from "../model.ts";
import type { Mark } from "./map/drawing.tsx";

/** A page has room for more nodes than a terminal. */
const MAX_NODES = 10;
const VERDICT_CLASSES = { true: "ok", false: "failed", undecided: "lossy" };

/** Marks each node that fails to reach another, and each machine with the numbers of the steps that change it. */
export function marksOf({ mesh: { nodes, links }, plan }: ReportCheck): Map<string, Mark> {
  const failing = nodes.filter((_, i) => links[i].includes("fails")).map(({ name }) => name);
  const names = new Set([...failing, ...plan.steps.flatMap(({ machines }) => machines)]);
  const stepsOn = (name: string) =>
    plan.steps.flatMap(({ machines }, i) => (machines.includes(name) ? i + 1 : []));
  return new Map(
    [...names].map((name) => [name, { isFailing: failing.includes(name), steps: stepsOn(name) }]),
  );
}

function MeshTable({ mesh }: { mesh: Mesh }) {
  const { labels, rows } = tableOf(mesh, MAX_NODES);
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

function Steps({ plan: { steps, disruptions } }: { plan: Plan }) {
  return (
    <>
      <h3>Plan</h3>
      <p>
        It was tried in a fresh run, and it {disruptions.join("; it ") || "restarts nothing"}. The map has the
        number of each step at the machines that it changes.
      </p>
      <ol class="plan-steps">
        {steps.map(({ title, commands }, i) => (
          <li key={i}>
            <details class="fix" open={commands.length <= 4}>
              <summary>{title}.</summary>
              <pre>{commands.map(({ machine, command }) => `${machine}$ ${command}`).join("\n")}</pre>
            </details>
          </li>
        ))}
      </ol>
    </>
  );
}

export function CheckAnswer({ check, children }: { check: ReportCheck; children?: ComponentChildren }) {
  const { mesh, plan, reasons, verdict, warnings, doubts } = check;
  return (
    <section class={`answer ${VERDICT_CLASSES[verdict]}`} aria-label="Answer">
      <h2>{headlineOf(mesh, verdict)}</h2>
      {mesh.nodes.length > 1 && <MeshTable mesh={mesh} />}
      {entranceLines(mesh).map((line) => (
        <p key={line}>{line}</p>
      ))}
      {reasons.length > 0 && <h3>Why</h3>}
      <ul>
        {reasons.map(({ message }, i) => (
          <li key={i}>{message}.</li>
        ))}
      </ul>
      {plan.status === "verified" && <Steps plan={plan} />}
      {verdict === "false" && plan.advice !== null && (
        <p>
          <strong>{plan.status === "impossible" ? "No plan can work." : "No plan was found."}</strong>{" "}
          {plan.advice}
        </p>
      )}
      {children}
      {warnings.map((warning) => (
        <p key={warning}>
          <strong>Warning:</strong> {warning}.
        </p>
      ))}
      {doubts.map(({ what, remedy }) => (
        <p key={what}>
          <strong>Undecided:</strong> {what}. To decide, {remedy}.
        </p>
      ))}
    </section>
  );
}
