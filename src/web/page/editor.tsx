/** The editor of the lab file. It marks the line of the first error while the user types. */
import { useEffect, useRef } from "preact/hooks";
import { commandsOf, type JournalCommand } from "../work.ts";
import { Button } from "./button.tsx";
import type { LabClient } from "./lab-client.ts";

const VALIDATE_AFTER_MS = 300;

interface EditorProps {
  readonly client: LabClient;
  /** The text before the user changed it. */
  readonly original: string;
  readonly onApply: (keepsCommands: boolean) => void;
}

export function Editor({ client, original, onApply }: EditorProps) {
  const { problem } = client.state;
  const text = client.open.draft;
  const area = useRef<HTMLTextAreaElement>(null);
  const lines = text.split("\n");
  useEffect(() => {
    const validate = () => client.post({ kind: "validate", lab: { ...client.state.work, text } });
    // Without a lab, the error may be one that only building it reveals.
    if (client.state.terminals.length === 0 && text === client.state.work.text) return;
    const timer = setTimeout(validate, VALIDATE_AFTER_MS);
    return () => clearTimeout(timer);
  }, [client, text]);
  const goToLine = (line: number) => {
    const start = lines.slice(0, line - 1).join("\n").length + Math.sign(line - 1);
    area.current!.focus({ preventScroll: true });
    area.current!.setSelectionRange(start, start + (lines[line - 1]?.length ?? 0));
    document.querySelector(".gutter .wrong")?.scrollIntoView({ block: "center" });
  };
  return (
    <div class="editor">
      <div class="source">
        <Gutter count={lines.length} wrong={problem?.line} />
        <textarea
          ref={area}
          aria-label="Text of the lab file"
          aria-invalid={problem !== null}
          spellcheck={false}
          wrap="off"
          rows={lines.length + 1}
          value={text}
          onInput={(event) => client.edit(event.currentTarget.value)}
        />
      </div>
      <div role="alert">
        {problem !== null && (
          <button type="button" class="problem" onClick={() => goToLine(problem.line)}>
            Line {problem.line}: {problem.message}
          </button>
        )}
      </div>
      <Actions client={client} original={original} onApply={onApply} />
    </div>
  );
}

function Actions({ client, original, onApply }: EditorProps) {
  const { work, problem, validated, stopped } = client.state;
  const { draft, isEdited } = client.open;
  const typed = commandsOf(work.journal).filter(({ index }) => index < 0);
  const apply = (lost: readonly JournalCommand[], keepsCommands: boolean) => {
    const lines = lost.map(({ machine, text }) => `${machine}$ ${text}`).join("\n");
    if (lost.length === 0 || confirm(`Discard these commands?\n\n${lines}`)) onApply(keepsCommands);
  };
  const homeless = typed.filter(({ machine, terminal }) =>
    [machine, terminal].some((name) => validated?.terminals.includes(name) === false),
  );
  const canApply = problem === null && (validated?.text === draft || !isEdited || stopped !== "");
  const revert = () => {
    const lost = isEdited ? "the edit that you have not applied" : "all your changes of the lab file";
    if (confirm(`Discard ${lost}?`)) client.edit(isEdited ? work.text : original);
  };
  return (
    <p class="actions">
      {typed.length > 0 && (
        <Button isPrimary disabled={!canApply} onClick={() => apply(homeless, true)}>
          Apply and repeat my commands
        </Button>
      )}
      <Button isPrimary={typed.length === 0} disabled={!canApply} onClick={() => apply(typed, false)}>
        Start over with this file
      </Button>
      <Button disabled={!isEdited && draft === original} onClick={revert}>
        Revert
      </Button>
      {isEdited && <em>Not applied</em>}
    </p>
  );
}

/** Shows the line numbers, and marks the line of an error. */
function Gutter({ count, wrong }: { count: number; wrong: number | undefined }) {
  return (
    <div class="gutter" aria-hidden="true">
      {Array.from({ length: count }, (_, i) => (
        <div key={i} class={wrong === i + 1 ? "wrong" : ""}>
          {i + 1}
        </div>
      ))}
    </div>
  );
}
