/** A line editor for xterm.js, which has none. It has the common keys of GNU Readline. */
import type { EditorEvents, LineEditor, Screen } from "../../prompt/screen.ts";

/** An escape sequence, a quoted tab, a control character, or a run of text. */
const KEY = /\x1b(?:\[[\d;]*[A-Za-z~]|O.|.)?|\x16\t|[\x00-\x1f\x7f]|[^\x00-\x1f\x7f]+/gs;

/** The keys that do the same as a control key. */
const ALIASES: Readonly<Record<string, string>> = {
  "\n": "\r",
  "\b": "\x7f",
  "\x1b[A": "\x10",
  "\x1b[B": "\x0e",
  "\x1b[C": "\x06",
  "\x1b[D": "\x02",
  "\x1b[H": "\x01",
  "\x1b[F": "\x05",
  "\x1b[3~": "\x04",
  "\x1b[1;5C": "\x1bf",
  "\x1b[1;5D": "\x1bb",
  "\x1b\x7f": "\x17",
};

const move = (count: number, direction: string) => (count > 0 ? `\x1b[${count}${direction}` : "");

export class AnsiLineEditor implements LineEditor {
  line = "";
  private readonly screen: Pick<Screen, "columns" | "write">;
  private readonly events: EditorEvents;
  private prompt = "";
  private cursor = 0;
  /** The row of the cursor, counted from the row of the prompt. */
  private row = 0;
  /** The history, newest first, after the line that was being typed. */
  private recalled: string[] = [""];
  private recalledAt = 0;
  private readonly actions: Readonly<Record<string, () => void>> = {
    "\r": () => this.enter(),
    "\t": () => this.complete(),
    "\x01": () => this.moveTo(0),
    "\x02": () => this.moveTo(this.cursor - 1),
    "\x03": () => this.events.interrupted(),
    "\x04": () => this.replace(this.cursor, this.cursor + 1),
    "\x05": () => this.moveTo(this.line.length),
    "\x06": () => this.moveTo(this.cursor + 1),
    "\x0b": () => this.replace(this.cursor, this.line.length),
    "\x0c": () => this.showAfter("\x1b[H\x1b[2J"),
    "\x0e": () => this.recall(-1),
    "\x10": () => this.recall(1),
    "\x15": () => this.replace(0, this.cursor),
    "\x16\t": () => this.replace(this.cursor, this.cursor, "\t"),
    "\x17": () => this.replace(this.wordStart(), this.cursor),
    "\x7f": () => this.replace(Math.max(0, this.cursor - 1), this.cursor),
    "\x1bb": () => this.moveTo(this.wordStart()),
    "\x1bf": () => this.moveTo(this.cursor + /^\s*\S*/.exec(this.line.slice(this.cursor))![0].length),
  };

  constructor(screen: AnsiLineEditor["screen"], events: EditorEvents) {
    this.screen = screen;
    this.events = events;
  }

  press(keys: string): void {
    for (const [key] of keys.matchAll(KEY))
      if (/^[\x00-\x1f\x7f]/.test(key)) this.actions[ALIASES[key] ?? key]?.();
      else this.replace(this.cursor, this.cursor, key);
  }

  show(prompt: string): void {
    this.prompt = prompt;
    this.showAfter("");
  }

  abandon(): void {
    this.moveTo(this.line.length);
    this.line = "";
    this.cursor = 0;
    this.row = 0;
    this.recalledAt = 0;
  }

  setHistory(lines: readonly string[]): void {
    if (this.recalledAt === 0) this.recalled = ["", ...new Set(lines.toReversed())];
  }

  /** Writes `text`, which leaves the cursor on an unused row, and draws the line there. */
  private showAfter(text: string): void {
    this.screen.write(text);
    this.row = 0;
    this.draw();
  }

  private draw(): void {
    const { columns } = this.screen;
    const end = this.prompt.length + this.line.length;
    const at = this.prompt.length + this.cursor;
    const row = Math.floor(at / columns);
    // A terminal moves to the next row only when it gets a character for it.
    const wrap = end > 0 && end % columns === 0 ? " \b" : "";
    const back =
      at === end ? "" : `${move(Math.floor(end / columns) - row, "A")}\r${move(at % columns, "C")}`;
    // Each character takes one column.
    const line = this.line.replaceAll("\t", " ");
    this.screen.write(`${move(this.row, "A")}\r\x1b[J${this.prompt}${line}${wrap}${back}`);
    this.row = row;
  }

  private moveTo(cursor: number): void {
    this.cursor = Math.max(0, Math.min(this.line.length, cursor));
    this.draw();
  }

  private replace(from: number, to: number, text = ""): void {
    this.line = this.line.slice(0, from) + text + this.line.slice(to);
    this.moveTo(from + text.length);
  }

  private wordStart(): number {
    return this.line.slice(0, this.cursor).trimEnd().lastIndexOf(" ") + 1;
  }

  private enter(): void {
    const { line } = this;
    this.abandon();
    this.screen.write("\n");
    this.events.entered(line);
  }

  private recall(by: 1 | -1): void {
    const line = this.recalled[this.recalledAt + by];
    if (line === undefined) return;
    this.recalled[this.recalledAt] = this.line;
    this.recalledAt += by;
    this.replace(0, this.line.length, line);
  }

  /** Inserts the common start of the candidates, or lists them if there is nothing to insert. */
  private complete(): void {
    const [candidates, word] = this.events.complete(this.line.slice(0, this.cursor));
    if (candidates.length === 0) return;
    let [common] = candidates;
    while (!candidates.every((one) => one.startsWith(common))) common = common.slice(0, -1);
    if (common.length > word.length) {
      this.replace(this.cursor - word.length, this.cursor, common);
      return;
    }
    const width = Math.max(...candidates.map(({ length }) => length)) + 2;
    const perRow = Math.max(1, Math.floor((this.screen.columns - 1) / width));
    const table = candidates.map((one, i) => `${i % perRow === 0 ? "\n" : ""}${one.padEnd(width)}`);
    const { cursor } = this;
    this.moveTo(this.line.length);
    this.cursor = cursor;
    this.showAfter(`${table.join("")}\n`);
  }
}
