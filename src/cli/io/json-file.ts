/** The destination of `--json`: a file, or standard output for `-`. */

import type { CommonKeys } from "../../questions/question.ts";
import { tryOutput } from "./failed-outputs.ts";
import { assertWritableFile, prepareOutputFile, writeFile } from "./files.ts";
import type { Terminal } from "./terminal.ts";

export const STDOUT = "-";

/** Returns a terminal that leaves standard output to a document. */
export const withTextOnStderr = (terminal: Terminal): Terminal => ({
  ...terminal,
  out: terminal.err,
  outAndDrain: async (text) => terminal.err(text),
});

export class JsonFile {
  /** Prints the command's text. That goes to standard error if the JSON takes standard output. */
  readonly terminal: Terminal;
  private readonly path: string | undefined;
  private readonly stdout: (text: string) => void;

  /** Throws FileError at once if the file cannot be written. Without a path, nothing is written. */
  constructor(path: string | undefined, terminal: Terminal, createsDirectory = false) {
    this.path = path;
    this.stdout = terminal.out;
    this.terminal = path === STDOUT ? withTextOnStderr(terminal) : terminal;
    if (path !== undefined && path !== STDOUT)
      (createsDirectory ? prepareOutputFile : assertWritableFile)(path);
  }

  write(document: () => CommonKeys): void {
    this.writeChunks(() => [`${JSON.stringify(document(), null, 2)}\n`]);
  }

  /** For a document that could exceed the longest string. */
  writeChunks(chunks: () => Iterable<string>): void {
    const path = this.path;
    if (path === STDOUT) for (const chunk of chunks()) this.stdout(chunk);
    else if (path !== undefined) tryOutput(() => writeFile(path, chunks));
  }
}
