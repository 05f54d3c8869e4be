/** The answer for dumps or a rule file, their ports, and the path of the selected row's packet. */
import { useEffect, useMemo, useState } from "preact/hooks";
import { firstRequest, PathPanel, useArrowKeys } from "../../report/page/app.tsx";
import { MapPanel } from "../../report/page/map/panel.tsx";
import { CheckAnswer } from "../../report/page/plan.tsx";
import { NO_SELECTION, wholePath } from "../../report/page/selection.ts";
import { Verdict } from "../../report/page/verdict.tsx";
import { CaptureView } from "../../report/page/view.ts";
import type { HostAnswer, HostFile, HostWalk, PageMessage, PortTable, WorkerMessage } from "../messages.ts";
import { Banner } from "./banner.tsx";
import { startWorker } from "./lab-client.ts";
import { PortGroups } from "./port-panel.tsx";

export function HostPage({ files }: { files: readonly HostFile[] }) {
  const [answer, setAnswer] = useState<HostAnswer | null>(null);
  const [ports, setPorts] = useState<PortTable | null>(null);
  const [walk, setWalk] = useState<HostWalk | null>(null);
  const [error, setError] = useState("");
  const receive = (message: WorkerMessage) => {
    if (message.kind === "failed") setError(message.text);
    else if (message.kind === "host-answer") setAnswer(message);
    else if (message.kind === "status") setPorts(message.status.ports ?? null);
    else if (message.kind === "walk") setWalk(message);
  };
  // The search for a plan takes a while, so the ports have a worker of their own.
  const [checker, walker] = useMemo(() => [startWorker(receive), startWorker(receive)], []);
  useEffect(() => {
    checker.postMessage({ kind: "host-check", files } satisfies PageMessage);
    walker.postMessage({ kind: "host-ports", files } satisfies PageMessage);
    return () => {
      checker.terminate();
      walker.terminate();
    };
  }, [checker, walker, files]);
  const waiting = (label: string) => error === "" && <progress aria-label={label} />;
  return (
    <div class="host-page">
      <header>
        <a class="button" href="#labs">
          Start page
        </a>
        <h1>{files.map(({ name }) => name).join(", ")}</h1>
        <p class="hint">Nothing leaves your browser, and only this tab keeps the files.</p>
      </header>
      {error !== "" && <Banner text={error} />}
      <main>
        {answer === null ? waiting("Checking") : <Answer {...answer} />}
        <div class="host-ports">
          {ports === null ? (
            waiting("Examining all ports")
          ) : (
            <section class="ports" aria-label="Ports">
              <h2>Select a port to follow its packet through the rules</h2>
              <PortGroups
                ports={ports}
                onOpen={(row) => walker.postMessage({ kind: "host-walk", files, row } satisfies PageMessage)}
              />
            </section>
          )}
          {walk !== null && <Walk key={walk.row.command} {...walk} />}
        </div>
      </main>
    </div>
  );
}

function Answer({ verdict, check, captures, problems }: HostAnswer) {
  const [view] = useMemo(() => captures.map((capture) => new CaptureView(capture)), [captures]);
  if (check === undefined) return <Verdict of={verdict}>{problems && <pre>{problems}</pre>}</Verdict>;
  return (
    <div class="checked">
      <CheckAnswer verdict={verdict} check={check} />
      <MapPanel view={view} selection={NO_SELECTION} marks={check.marks} onStep={() => {}} />
    </div>
  );
}

function Walk({ row, verdict, capture }: HostWalk) {
  const view = useMemo(() => new CaptureView(capture), [capture]);
  const [selection, select] = useState(() => wholePath(view, firstRequest(view)));
  useArrowKeys(view, select);
  useEffect(
    () =>
      void document
        .querySelector(innerWidth > 1000 ? ".host-ports" : ".requests")
        ?.scrollIntoView({ block: "nearest" }),
    [],
  );
  return (
    <>
      <section class="network" aria-label="Network">
        <MapPanel
          view={view}
          selection={selection}
          hasFixedHeight
          onStep={(step) => select({ ...selection, step })}
        />
      </section>
      <section class="requests" aria-label="Path of the packet" tabIndex={0}>
        <Verdict of={verdict}>
          <code>{row.command}</code>
        </Verdict>
        {view.data.connections.length > 0 && (
          <PathPanel
            view={view}
            selection={selection}
            onGo={(change) => select({ ...selection, ...change })}
          />
        )}
      </section>
    </>
  );
}
