/** The page of one lab: the guide or the editor, the live map, the terminals and the requests. */
import { useEffect, useLayoutEffect, useMemo, useReducer, useState } from "preact/hooks";
import { Prose } from "../../report/page/prose.tsx";
import { commandsOf, newWork, type Work, withoutRunning } from "../work.ts";
import { Banner } from "./banner.tsx";
import { Button } from "./button.tsx";
import { CheckPanel } from "./check-panel.tsx";
import { Editor } from "./editor.tsx";
import { Guide } from "./guide.tsx";
import { LabClient } from "./lab-client.ts";
import { LiveMap } from "./live-map.tsx";
import { Parameters } from "./parameters.tsx";
import { PortPanel } from "./port-panel.tsx";
import type { OpenWork } from "./storage.ts";
import { TerminalPanel } from "./terminal-panel.tsx";
import { Toolbar } from "./toolbar.tsx";

const TABS = { guide: "Guide", ports: "Ports", check: "Check", edit: "Edit the lab file" };

const UNSAVED =
  "The browser's storage is full or forbidden, so your work is lost when you leave. Use Download or Share to keep it.";
const NOT_APPLIED = "Your edit of the lab file is not applied.";
const OWN_COPY =
  "Another tab has changed this lab, so this tab now has its own copy. The start page lists both.";

interface LabPageProps {
  readonly open: OpenWork;
  /** The lab before the user changed it. */
  readonly original: Work;
  readonly startsInEditor?: boolean;
}

/** A narrow window shows one of these above the terminals. The keys are the classes of the panels. */
const PANELS = { side: "Lab file", network: "Map", requests: "Request" };

/** Runs the lab until the component is removed or `starts` changes, and renders it whenever the state changes. */
function useClient(open: OpenWork, starts: number): LabClient {
  const client = useMemo(() => new LabClient(open), [open, starts]);
  const [, rerender] = useReducer<number, void>((count) => count + 1, 0);
  useLayoutEffect(() => {
    client.onChange = rerender;
    document.title = `${client.state.work.name} - meshwire`;
    const follow = (event: StorageEvent) => open.avoid(event) && client.update({ notice: OWN_COPY });
    const listeners = new AbortController();
    addEventListener("storage", follow, listeners);
    for (const type of ["visibilitychange", "pagehide"])
      addEventListener(type, () => open.saveTime(), listeners);
    return () => {
      listeners.abort();
      open.saveTime();
      client.onChange = () => {};
      client.stop("closed");
      client.terminals.dispose();
    };
  }, [client]);
  return client;
}

export function LabPage({ open, original, startsInEditor = false }: LabPageProps) {
  const [starts, setStarts] = useState(0);
  const [tab, setTab] = useState<keyof typeof TABS>(startsInEditor ? "edit" : "guide");
  const [panel, setPanel] = useState("side");
  const client = useClient(open, starts);
  const { work, guide, problem, stopped } = client.state;
  useEffect(() => void (problem !== null && setTab("edit")), [problem]);
  const restart = (next: Work) => {
    client.stop("");
    open.save({ work: next, ...(next.journal.length === 0 && { typeahead: {} }) });
    setStarts(starts + 1);
  };
  const apply = (keepsCommands: boolean) => {
    const earlierGuide = work.earlierGuide ?? (guide.length > 0 ? [...guide] : undefined);
    const edited = { ...open.work, text: open.draft, earlierGuide };
    restart(keepsCommands ? edited : newWork(edited, work.setup));
    if (tab === "edit") setTab("guide");
  };
  const choose = (draft: string) => {
    client.edit(draft);
    apply(true);
  };
  const showEditor = () => {
    setPanel("side");
    setTab("edit");
  };
  return (
    <div class="lab" key={starts}>
      <Toolbar client={client} onStartOver={() => restart(newWork(work, work.setup))} />
      <Parameters client={client} onEdit={choose} />
      {stopped !== "" && (
        <Banner text={stopped}>
          <Button isPrimary onClick={() => restart(open.work)}>
            Resume
          </Button>
          {commandsOf(work.journal).some(({ endIndex }) => endIndex === null) && (
            <Button onClick={() => restart(withoutRunning(open.work))}>Kill the running commands</Button>
          )}
        </Banner>
      )}
      {open.isUnsaved && <Banner text={UNSAVED} />}
      {open.isEdited && tab !== "edit" && (
        <Banner text={NOT_APPLIED}>
          <Button isPrimary onClick={showEditor}>
            Show the edit
          </Button>
        </Banner>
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
          {tab === "edit" && <Editor client={client} original={original.text} onApply={apply} />}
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
  const dismiss = () => client.update({ notice: "" });
  useLayoutEffect(() => {
    if (notice === "") return;
    const listeners = new AbortController();
    // A terminal would take the key for the start of a sequence.
    const options = { capture: true, signal: listeners.signal };
    const press = (event: KeyboardEvent) => {
      if (event.key !== "Escape") return;
      event.stopPropagation();
      dismiss();
    };
    addEventListener("keydown", press, options);
    return () => listeners.abort();
  }, [client, notice]);
  return (
    <aside class="status" aria-label="Status" aria-live="polite">
      {progress !== null && (
        <p class="progress">
          <progress aria-label="Progress" value={progress.done + 0.5} max={progress.total} />
          <code>{progress.text}</code>
        </p>
      )}
      {notice !== "" && (
        <p>
          <Prose text={notice} />
          <Button onClick={dismiss}>Dismiss</Button>
        </p>
      )}
    </aside>
  );
}
