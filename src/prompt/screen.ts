/** What a prompt needs from its platform: a terminal with a line editor. */

/** The callbacks of a line editor. */
export interface EditorEvents {
  /** Called for Enter. */
  entered(line: string): void;
  /** Called for Ctrl-C. */
  interrupted(): void;
  /** Returns the candidates for Tab, and the end of `line` that they replace. */
  complete(line: string): [string[], string];
}

/** Edits one line at a time. */
export interface LineEditor {
  readonly line: string;
  /** Handles characters and escape sequences from the keyboard. */
  press(keys: string): void;
  /** Draws `prompt` and the line, from the start of the cursor's row. */
  show(prompt: string): void;
  /** Empties the line, and leaves the cursor after its text on the screen. */
  abandon(): void;
  /** Replaces the lines that the arrow keys recall, oldest first. */
  setHistory(lines: readonly string[]): void;
}

export interface Screen {
  readonly columns: number;
  write(text: string): void;
  createEditor(events: EditorEvents): LineEditor;
}
