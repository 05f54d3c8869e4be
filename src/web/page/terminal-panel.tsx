/** The terminals: a tab for each machine, and one or two of them on the screen. */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { LabClient } from "./lab-client.ts";

/** Shows a terminal and moves the keyboard focus to it. */
export function openTerminal(client: LabClient, name: string): void {
  client.showTerminal(name);
  requestAnimationFrame(() => client.terminals.focus(name));
}

export function TerminalPanel({ client }: { client: LabClient }) {
  const { terminals, recent } = client.state;
  const [isSplit, setSplit] = useState(false);
  const latest = [...new Set([...recent, ...terminals])].slice(0, isSplit ? 2 : 1);
  return (
    <section class="terminals" aria-label="Terminals">
      <div class="tabs">
        <div>
          {terminals.map((name) => (
            <button
              type="button"
              key={name}
              aria-pressed={latest.includes(name)}
              onClick={() => openTerminal(client, name)}
            >
              {name === "lab" ? "lab console" : name}
            </button>
          ))}
        </div>
        <label>
          <input type="checkbox" checked={isSplit} onChange={() => setSplit(!isSplit)} /> Show two
        </label>
      </div>
      {terminals
        .filter((name) => latest.includes(name))
        .map((name) => (
          <Screen key={name} client={client} name={name} />
        ))}
    </section>
  );
}

function Screen({ client, name }: { client: LabClient; name: string }) {
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => client.terminals.mount(name, box.current!), [client, name]);
  return (
    <div class="screen">
      <div ref={box} />
      <small aria-hidden="true">Shift+Tab leaves the terminal</small>
    </div>
  );
}
