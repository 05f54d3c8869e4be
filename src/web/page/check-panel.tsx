/** Checks the cluster in a copy of the lab, shows the answer, and applies its plan. */
import { useEffect } from "preact/hooks";
import { CheckAnswer } from "../../report/page/plan.tsx";
import { ApplyButton } from "./apply-button.tsx";
import type { LabClient } from "./lab-client.ts";

export function CheckPanel({ client }: { client: LabClient }) {
  const { check, progress, stopped } = client.state;
  const isIdle = progress === null && stopped === "";
  useEffect(() => void (isIdle && check === null && client.check()), [client, isIdle, check]);
  const again = (
    <button type="button" class="button" onClick={() => client.update({ check: null })}>
      Check again
    </button>
  );
  if (check === null || check.kind === "searching")
    return (
      <p class="ports">
        <progress aria-label="Check" /> {check?.text ?? "Waiting for the running commands"}
      </p>
    );
  if (check.kind === "failed")
    return (
      <div class="ports">
        <p>{check.text}</p>
        {again}
      </div>
    );
  const { commands } = check.answer;
  const apply = () => {
    client.post({ kind: "run", commands: [...commands, { machine: "lab", command: "wait 120s" }] });
    client.update({ check: null, progress: { done: 0, total: 1, text: "Applying the plan" } });
  };
  return (
    <div class="check-panel">
      <CheckAnswer check={check.answer}>
        <div>
          {commands.length > 0 && (
            <ApplyButton commands={commands} onClick={apply}>
              Apply the plan
            </ApplyButton>
          )}{" "}
          {again}
        </div>
      </CheckAnswer>
    </div>
  );
}
