/** The xterm.js terminals of a lab. They collect output even while they are hidden, and all have the same width. */
import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import type { PageMessage } from "../messages.ts";

const THEME = { background: "#11151b", foreground: "#e7eaef", red: "#ff7b7b", green: "#5fd39a" };

interface Entry {
  readonly terminal: Terminal;
  readonly fit: FitAddon;
}

export class TerminalSet {
  private readonly post: (message: PageMessage) => void;
  private readonly entries = new Map<string, Entry>();
  private columns = 80;

  constructor(post: (message: PageMessage) => void) {
    this.post = post;
  }

  write(name: string, text: string): void {
    this.entry(name).terminal.write(text);
  }

  focus(name: string): void {
    this.entry(name).terminal.focus();
  }

  /** Shows a terminal in `parent` and keeps it fitted. Returns a function that removes it. */
  mount(name: string, parent: HTMLElement): () => void {
    const { terminal, fit } = this.entry(name);
    if (terminal.element === undefined) terminal.open(parent);
    else parent.append(terminal.element);
    terminal.textarea?.setAttribute("aria-label", `Terminal of ${name}. Shift+Tab leaves it.`);
    const observer = new ResizeObserver(() => {
      // A terminal that gets its size before it is drawn can no longer scroll down to its prompt.
      const drawn = terminal.onRender(() => {
        drawn.dispose();
        requestAnimationFrame(() => {
          if (!parent.isConnected) return;
          fit.fit();
          this.setColumns(terminal.cols);
        });
      });
      terminal.refresh(0, terminal.rows - 1);
    });
    observer.observe(parent);
    return () => {
      observer.disconnect();
      terminal.element?.remove();
    };
  }

  dispose(): void {
    for (const { terminal } of this.entries.values()) terminal.dispose();
  }

  private setColumns(columns: number): void {
    this.columns = columns;
    for (const { terminal } of this.entries.values()) terminal.resize(columns, terminal.rows);
    this.post({ kind: "resize", columns });
  }

  private entry(name: string): Entry {
    const known = this.entries.get(name);
    if (known !== undefined) return known;
    const terminal = new Terminal({
      cols: this.columns,
      convertEol: true,
      scrollback: 5000,
      fontSize: 12,
      fontFamily: getComputedStyle(document.documentElement).getPropertyValue("--mono"),
      theme: THEME,
      minimumContrastRatio: 4.5,
      // A shared lab can print any hyperlink sequence.
      linkHandler: { activate: () => {} },
    });
    const entry = { terminal, fit: new FitAddon() };
    terminal.loadAddon(entry.fit);
    let pressed = "";
    terminal.onKey(({ key }) => {
      pressed = key;
    });
    terminal.onData((data) => {
      // Only the Tab key completes. A pasted tab gets the Ctrl-V that makes it text in Readline.
      this.post({
        kind: "keys",
        terminal: name,
        keys: data === pressed ? data : data.replaceAll("\t", "\x16\t"),
      });
      pressed = "";
    });
    terminal.attachCustomKeyEventHandler((event) => !isForBrowser(event, terminal));
    this.entries.set(name, entry);
    return entry;
  }
}

/** Reports whether a key leaves the terminal, pastes, or copies the selection. */
function isForBrowser({ key, shiftKey, ctrlKey }: KeyboardEvent, terminal: Terminal): boolean {
  return (
    (key === "Tab" && shiftKey) || (ctrlKey && (key === "v" || (key === "c" && terminal.hasSelection())))
  );
}
