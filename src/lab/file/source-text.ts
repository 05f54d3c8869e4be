/**
 * The text and name of a lab file. Converts offsets to lines and columns for errors. A byte-order mark and
 * CRLF line endings are hidden from `lines` and restored when the file is rewritten.
 */

import { ScenarioError } from "../../util/errors.ts";
import { BYTE_ORDER_MARK, hasOnlyCrlf } from "../../util/plain-text.ts";

export class SourceText {
  readonly file: string;
  readonly text: string;
  readonly lines: readonly string[];
  /** The offset in `text` of each line. */
  readonly starts: number[] = [0];
  private readonly mark: string;

  constructor(file: string, text: string) {
    this.file = file;
    this.mark = text.startsWith(BYTE_ORDER_MARK) ? BYTE_ORDER_MARK : "";
    this.text = text.slice(this.mark.length);
    if (this.text.includes("\r") && !this.text.includes("\n"))
      throw this.error(
        1,
        this.text.indexOf("\r") + 1,
        "unsupported line endings (CR): save the file with LF or CRLF",
      );
    this.lines = this.text.split("\n").map((line) => line.replace(/\r$/, ""));
    for (let i = this.text.indexOf("\n"); i >= 0; i = this.text.indexOf("\n", i + 1)) this.starts.push(i + 1);
  }

  /** It has a byte order mark, or CRLF on every line. */
  get isFromWindows(): boolean {
    return this.mark !== "" || hasOnlyCrlf(this.text);
  }

  /** Returns the text with each line range [from, to) replaced. `changes` must be in descending order. */
  withLines(changes: readonly { from: number; to: number; lines: readonly string[] }[]): string {
    let all = this.text.split("\n");
    for (const { from, to, lines } of changes) {
      // A file can mix both line ends, so the neighbour decides.
      const end = all[Math.min(from, all.length - 2)]?.endsWith("\r") ? "\r" : "";
      all = all.slice(0, from).concat(
        lines.map((line) => line + end),
        all.slice(to),
      );
    }
    return this.mark + all.join("\n");
  }

  /** Returns an error located at a line and column, both from 1. */
  error(line: number, col: number, message: string): ScenarioError {
    return new ScenarioError(this.file, line, col, message);
  }

  errorAt(offset: number, message: string): ScenarioError {
    const index = this.starts.findLastIndex((start) => start <= offset);
    return this.error(index + 1, offset - this.starts[index] + 1, message);
  }
}
