/** Searches for the fix of a failed request, shows it, and applies it. */

import { useEffect } from "preact/hooks";
import { formatDoubts } from "../../lab/verdict.ts";
import type { Explanation } from "../../questions/explain/types.ts";
import { Prose } from "../../report/page/prose.tsx";
import type { RequestSummary } from "../messages.ts";
import { commandsFileOf, commandsOf, hasApplied } from "../work.ts";
import { ApplyButton } from "./apply-button.tsx";
import { CommandText } from "./command-text.tsx";
import type { LabClient } from "./lab-client.ts";

const OUT_OF_DATE =
  "Other commands have run since, so this answer may be out of date. Run the request again for a new one.";

interface FixPanelProps {
  readonly client: LabClient;
  readonly summary: RequestSummary;
}

/** Names the file of a line number, and the page's own means in place of a command. */
export const inPageTerms = (text: string, { state }: LabClient): string =>
  text
    .replace(
      /(?<!runs )\b(line \d+)(?: of the lab file|\b(?! of))/g,
      (_, line) => `${line} of ${commandsFileOf(state.work)}`,
    )
    .replaceAll("`meshwire check`", "the Check tab");

export function FixPanel({ client, summary }: FixPanelProps) {
  const { fixes, progress, stopped, work } = client.state;
  const search = fixes[summary.id];
  // A batch of commands may still repair the lab, or select another request.
  const isIdle = progress === null && stopped === "";
  useEffect(() => void (isIdle && client.findFix(summary.id)), [client, summary.id, isIdle]);
  if (search === undefined) return null;
  const later = work.journal.slice(summary.entries);
  if (search.kind === "done" && hasApplied(later, search.explanation.fix?.commands ?? []))
    return <p class="fix">The fix has been applied since this request.</p>;
  if (search.kind === "done")
    return (
      <>
        {commandsOf(later).length > 0 && <p class="fix">{OUT_OF_DATE}</p>}
        {search.explanation.doubts.map((doubt) => (
          <p class="fix" key={doubt.what}>
            <Prose text={inPageTerms(formatDoubts([doubt]), client)} />
          </p>
        ))}
        <Result client={client} summary={summary} {...search.explanation} />
      </>
    );
  if (search.kind === "failed") return <p class="fix">The search for a fix failed: {search.text}</p>;
  return (
    <p class="fix">
      <progress aria-label="Search for a fix" /> Trying fixes in a copy of the lab
      {search.progress !== null && ` (try ${search.progress.tries})`}
    </p>
  );
}

function Result({ client, summary, succeeded, fix, obstacle }: FixPanelProps & Explanation) {
  if (succeeded)
    return (
      <p class="fix">
        In a copy of the lab the command succeeded, so no fix could be tested. Run it again, without a pipe if
        it has one.
      </p>
    );
  if (fix === null)
    return (
      <p class="fix">
        {obstacle !== undefined && `No fix: ${inPageTerms(obstacle, client)}. `}Follow the packet below.
      </p>
    );
  const apply = ({ currentTarget }: { currentTarget: HTMLElement }) => {
    // The button is about to be removed, and would take the keyboard focus with it.
    currentTarget.closest("section")!.focus({ preventScroll: true });
    client.post({ kind: "repeat", request: summary.id, fix: fix.commands });
  };
  return (
    <div class={fix.verified ? "fix verified" : "fix"}>
      <p>
        <strong>Fix:</strong>
      </p>
      <pre>
        {fix.commands.map((step, i) => (
          <CommandText key={i} {...step} />
        ))}
      </pre>
      {fix.warnings.map((line) => (
        <p key={line}>
          {line === fix.scope ? "Effect" : "Warning"}: {inPageTerms(line, client)}.
        </p>
      ))}
      <ApplyButton commands={fix.commands} onClick={apply}>
        Apply the fix and try again
      </ApplyButton>
      {/* The button applies commands, also for a fix whose warnings are about an edit. */}
      {(fix.edits ? fix.persistence : []).map((line) => (
        <p class="hint" key={line}>
          {line}
        </p>
      ))}
    </div>
  );
}
