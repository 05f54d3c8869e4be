/** The bar above a lab: the clock, downloads, the share link and Stop. */
import { downloadsOf } from "../lab-files.ts";
import { Button } from "./button.tsx";
import { type LabClient, saveFile } from "./lab-client.ts";
import { Menu, type MenuItem } from "./menu.tsx";
import { Share } from "./share.tsx";

/** The console commands that move time forward. */
const FORWARD: Readonly<Record<string, string>> = {
  "10 seconds": "wait 10s",
  "1 minute": "wait 1m",
  "20 minutes": "skip 20m",
};

function clockText(nowNs: number): string {
  const seconds = Math.floor(nowNs / 1e9);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}

export function Toolbar({ client, onStartOver }: { client: LabClient; onStartOver: () => void }) {
  const { work, clock, captures, stopped } = client.state;
  const forward = Object.entries(FORWARD).map(
    ([label, command]): MenuItem => [
      label,
      () => client.post({ kind: "run", commands: [{ machine: "lab", command }] }),
    ],
  );
  const fromWorker: MenuItem[] = [
    ...captures.map(
      (name): MenuItem => [`Packets: ${name} (pcapng)`, () => client.post({ kind: "save-capture", name })],
    ),
    [
      `Your commands, as a lab file${client.open.isEdited ? ", without your edit" : ""}`,
      () => client.post({ kind: "save-commands" }),
    ],
  ];
  const { draft, isEdited } = client.open;
  const save = (text: string) => () => {
    for (const [name, content] of downloadsOf({ ...work, text })) saveFile(name, content);
  };
  const labFiles: MenuItem[] = isEdited
    ? [
        ["This lab file, with your edit", save(draft)],
        ["This lab file, without your edit", save(work.text)],
      ]
    : [["This lab file", save(draft)]];
  return (
    <header>
      <a class="button" href="#labs">
        ‹ All labs
      </a>
      <h1>
        meshwire <span>{work.name}</span>
      </h1>
      <span class="clock">
        Lab time <b>{clockText(clock.nowNs)}</b>
      </span>
      <Button
        isPrimary={clock.isPaused}
        onClick={() => client.post({ kind: "pause", isPaused: !clock.isPaused })}
      >
        {clock.isPaused ? "Continue" : "Pause"}
      </Button>
      <Menu items={forward}>Fast-forward</Menu>
      <Menu items={[...(stopped === "" ? fromWorker : []), ...labFiles]}>Download</Menu>
      <Share client={client} />
      <Button
        onClick={() =>
          confirm("Discard the commands that you have run, and start this lab again?") && onStartOver()
        }
      >
        Start over
      </Button>
      <button type="button" class="button danger" onClick={() => client.stop("The lab is stopped.")}>
        Stop
      </button>
    </header>
  );
}
