/** The page of one lab: the guide or the editor, the live map, the terminals and the requests. */
import { useEffect, useLayoutEffect, useMemo, useReducer, useState } from "preact/hooks";
import { newWork, type Work } from "../work.ts";
import { CheckPanel } from "./check-panel.tsx";
import { Editor } from "./editor.tsx";
import { Guide } from "./guide.tsx";
import { LabClient } from "./lab-client.ts";
import { LiveMap } from "./live-map.tsx";
import { PortPanel } from "./port-panel.tsx";
import { discardWork, storeWork } from "./storage.ts";
import { TerminalPanel } from "./terminal-panel.tsx";
import { Toolbar } from "./toolbar.tsx";

const TABS = { guide: "Guide", ports: "Ports", check: "Check", edit: "Edit the lab file" };

interface LabPageProps {
  readonly id: string;
  readonly initial: Work;
  /** The lab before the user changed it. */
  readonly original: Work;
  readonly startsInEditor?: boolean;
}

/** A narrow window shows one of these above the terminals. The keys are the classes of the panels. */
const PANELS = { side: "Lab file", network: "Map", requests: "Request" };

/** Runs `start` until the component is removed or gets other work, and renders it whenever the state changes. */
function useClient(id: string, start: Work): LabClient {
  const client = useMemo(() => new LabClient(start, (work) => storeWork(id, work)), [id, start]);
  const [, rerender] = useReducer<number, void>((count) => count + 1, 0);
  useLayoutEffect(() => {
    client.onChange = rerender;
    document.title = `${client.state.work.name} - meshwire`;
    return () => {
      client.onChange = () => {};
      client.stop("closed");
      client.terminals.dispose();
    };
  }, [client]);
  return client;
}

export function LabPage({ id, initial, original, startsInEditor = false }: LabPageProps) {
  const [start, setStart] = useState({ work: initial, count: 0 });
  const [tab, setTab] = useState<keyof typeof TABS>(startsInEditor ? "edit" : "guide");
  const [panel, setPanel] = useState("side");
  const client = useClient(id, start.work);
  const { work, problem, stopped } = client.state;
  useEffect(() => void (problem !== null && setTab("edit")), [problem]);
  const restart = (next: Work) => {
    storeWork(id, next);
    setStart({ work: { ...next }, count: start.count + 1 });
  };
  const startOver = () => restart(newWork(work, work.setup));
  const apply = (text: string) => {
    if (text === original.text) discardWork(id);
    restart(newWork({ ...work, text }, work.setup));
    setTab("guide");
  };
  return (
    <div class="lab" key={start.count}>
      <Toolbar client={client} onStartOver={startOver} />
      {stopped !== "" && (
        <p class="banner" role="alert">
          {stopped}
          <button type="button" class="button primary" onClick={() => restart(work)}>
            Resume after the last finished command
          </button>
        </p>
      )}
      <main data-panel={panel}>
        <PanelTabs client={client} panel={panel} onPanel={setPanel} />
        <section class="side" aria-label="Lab file">
          <div class="tabs">
            {(["guide", "ports", "check", "edit"] as const).map((name) => (
              <button key={name} type="button" aria-pressed={tab === name} onClick={() => setTab(name)}>
                {TABS[name]}
              </button>
            ))}
          </div>
          {tab === "guide" && <Guide client={client} />}
          {tab === "ports" && <PortPanel client={client} />}
          {tab === "check" && <CheckPanel client={client} />}
          {tab === "edit" && <Editor id={id} client={client} original={original.text} onApply={apply} />}
        </section>
        <LiveMap client={client} />
        <TerminalPanel client={client} />
      </main>
      <Status client={client} />
    </div>
  );
}

interface PanelTabsProps {
  readonly client: LabClient;
  readonly panel: string;
  readonly onPanel: (panel: string) => void;
}

function PanelTabs({ client, panel, onPanel }: PanelTabsProps) {
  const hasFailed = client.state.requests.at(-1)?.state === "failed";
  return (
    <nav class="tabs panels" aria-label="Panels">
      {Object.entries(PANELS).map(([name, label]) => (
        <button type="button" key={name} aria-pressed={name === panel} onClick={() => onPanel(name)}>
          {label} {name === "requests" && hasFailed && <em>failed</em>}
        </button>
      ))}
    </nav>
  );
}

/** Shows the progress of commands that run in a batch, and the latest notice. */
function Status({ client }: { client: LabClient }) {
  const { progress, notice } = client.state;
  return (
    <aside class="status" aria-label="Status" aria-live="polite">
      {progress !== null && (
        <p>
          <progress aria-label="Progress" value={progress.done + 0.5} max={progress.total} />
          <code>{progress.text}</code>
        </p>
      )}
      {notice !== "" && (
        <p>
          <span>{notice}</span>
          <button type="button" class="button" onClick={() => client.update({ notice: "" })}>
            Dismiss
          </button>
        </p>
      )}
    </aside>
  );
}
