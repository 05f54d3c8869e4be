/** The prompt's line editor on a real terminal. */
import { createInterface, type Interface } from "node:readline";
import { Readable } from "node:stream";
import type { EditorEvents, LineEditor } from "../../prompt/screen.ts";

export class ReadlineEditor implements LineEditor {
  private readonly input = new Readable({ read: () => {} });
  /** Readline's history list, newest first. */
  private readonly history: string[] = [];
  private readonly readline: Interface;

  constructor(output: NodeJS.WritableStream, events: EditorEvents) {
    this.readline = createInterface({
      input: this.input,
      output,
      terminal: true,
      completer: (line: string) => events.complete(line),
      history: this.history,
      historySize: Number.MAX_SAFE_INTEGER,
    });
    this.readline.on("line", (line) => events.entered(line));
    this.readline.on("SIGINT", () => events.interrupted());
    // Ignore Ctrl-Z, which would suspend the whole lab.
    this.readline.on("SIGTSTP", () => {});
  }

  get line(): string {
    return this.readline.line;
  }

  press(keys: string): void {
    this.input.emit("data", Buffer.from(keys));
  }

  show(prompt: string): void {
    this.readline.setPrompt(prompt);
    this.readline.prompt(this.line !== "");
  }

  abandon(): void {
    this.readline.write(null, { ctrl: true, name: "e" });
    Object.assign(this.readline, { line: "", cursor: 0, prevRows: 0 });
  }

  setHistory(lines: readonly string[]): void {
    this.history.splice(0, this.history.length, ...new Set(lines.toReversed()));
  }

  close(): void {
    this.readline.close();
  }
}
