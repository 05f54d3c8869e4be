/** Checks the cluster in a copy of the lab, shows the answer, and applies its plan. Each command starts a new check. */
import { useEffect } from "preact/hooks";
import { CheckAnswer } from "../../report/page/plan.tsx";
import { paragraphs } from "../../report/page/prose.tsx";
import { ApplyButton, once } from "./apply-button.tsx";
import { Banner } from "./banner.tsx";
import { Button } from "./button.tsx";
import { RemainingCommands } from "./guide.tsx";
import type { LabClient } from "./lab-client.ts";

export function CheckPanel({ client }: { client: LabClient }) {
  const { check, progress, stopped } = client.state;
  const isIdle = progress === null && stopped === "";
  useEffect(() => void (isIdle && check === null && client.check()), [client, isIdle, check]);
  return (
    <div class="ports check-panel">
      <RemainingCommands client={client} />
      {stopped === "" ? <Result client={client} /> : <p>Resume the lab to check it.</p>}
    </div>
  );
}

function Result({ client }: { client: LabClient }) {
  const { check, checkedRevision, revision } = client.state;
  if (check === null || check.kind === "searching")
    return (
      <p>
        <progress aria-label="Check" /> {check?.text ?? "Waiting for the running commands"}
      </p>
    );
  const again = <Button onClick={once(() => client.update({ check: null }))}>Check again</Button>;
  const isOld = checkedRevision !== revision;
  const commands = check.kind === "checked" ? check.report.check!.commands : [];
  const apply = () => {
    client.post({ kind: "run", commands: [...commands, { machine: "lab", command: "wait 120s" }] });
    client.update({ check: null, progress: { done: 0, total: 1, text: "Applying the plan" } });
  };
  const buttons = (
    <div>
      {commands.length > 0 && (
        <ApplyButton commands={commands} onClick={apply}>
          Apply the plan
        </ApplyButton>
      )}{" "}
      {!isOld && again}
    </div>
  );
  return (
    <>
      {isOld && <Banner text="The network has changed, so this answer is out of date.">{again}</Banner>}
      {check.kind === "failed" ? (
        [paragraphs([check.text]), buttons]
      ) : (
        <CheckAnswer verdict={check.report.verdict} check={check.report.check!}>
          {buttons}
        </CheckAnswer>
      )}
    </>
  );
}
