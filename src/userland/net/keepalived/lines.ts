/** The first pass over keepalived.conf(5): comments, `include`, `@ID` conditions, `$NAME=` parameters and `~SEQ`. */

import type { Files } from "../../../host/fs/file-system.ts";
import { pathsMatching } from "../../../host/fs/wildcards.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";

/** keepalived's exit status for a configuration with which it cannot start. */
const EXIT_CONFIG = 2;
/** These limits end files and parameters that refer to themselves. */
const MAX_DEPTH = 32;
const MAX_STEPS = 200_000;
const MAX_LENGTH = 20_000;

export interface Line {
  readonly text: string;
  /** The position as `FILE: Line N`. */
  readonly where: string;
}

/** Returns the error for a line with which keepalived does not start. */
export const configError = ({ where }: Pick<Line, "where">, text: string): UsageError =>
  new UsageError(`(${where}) ${text}`, EXIT_CONFIG);

/** A backslash at the end stays, because it continues a parameter. */
function withoutComment(text: string): string {
  const code = /^(?:"(?:[^"\\]|\\.)*"?|\\.|[^"\\#!])*/.exec(text)![0];
  const plain = code.replace(/("[^"]*")|\\([#!])/g, (_, quoted, sign) => quoted ?? sign).trim();
  return text.endsWith("\\") && code !== text ? `${plain}\\` : plain;
}

/** Expands `{a,b}` as GLOB_BRACE does. */
function alternativesOf(pattern: string): string[] {
  const [, head, list, tail] = /^(.*?)\{([^{}]*)\}(.*)$/.exec(pattern) ?? [];
  return list === undefined ? [pattern] : list.split(",").flatMap((one) => alternativesOf(head + one + tail));
}

export class LineReader {
  readonly lines: Line[] = [];
  /** The `include` lines that have found no file, each with its absolute pattern. */
  readonly unmatched: Line[] = [];
  private readonly files: Files;
  private readonly configId: string;
  private readonly parameters: Map<string, string>;
  private directory = "";
  private depth = 0;
  private steps = 0;

  constructor(files: Files, configId: string) {
    this.files = files;
    this.configId = configId;
    this.parameters = new Map([["_INSTANCE", configId]]);
  }

  /** Throws UsageError, or NotModelledError. */
  read(file: string, text: string): void {
    const outer = this.directory;
    this.directory = file.replace(/[^/]*$/, "");
    const rows = text.split(/\r*\n/).map(withoutComment);
    for (let i = 0; i < rows.length; i++) {
      const where = `${file}: Line ${i + 1}`;
      let row = rows[i];
      if (/^(?:@\S+\s+)?\$\w+=/.test(row))
        while (row.endsWith("\\")) row = `${row.slice(0, -1)}\n${rows[++i] ?? ""}`;
      this.add({ text: row, where });
    }
    this.directory = outer;
  }

  private add(line: Line): void {
    if (line.text === "") return;
    if (++this.depth > MAX_DEPTH || ++this.steps > MAX_STEPS || line.text.length > MAX_LENGTH)
      throw configError(line, "an include, a parameter or a sequence does not end");
    this.interpret(line);
    this.depth--;
  }

  private interpret(line: Line): void {
    const { text, where } = line;
    const condition = /^@(\^?)(\S*)\s*(.*)$/s.exec(text);
    const definition = /^\$([A-Za-z_]\w*)=\s*(.*)$/s.exec(text);
    const include = /^include([rmwba]?)\s+(.*)$/.exec(text);
    if (condition !== null) {
      if ((condition[2] === this.configId) !== (condition[1] === "^"))
        this.add({ text: condition[3], where });
    } else if (definition !== null) this.parameters.set(definition[1], definition[2]);
    else if (/^~(?:SEQ|LST)/.test(text)) this.repeat(line);
    else if (this.substituted(line) !== text)
      for (const part of this.substituted(line).split("\n")) this.add({ text: part.trim(), where });
    else if (include !== null) this.include(line, include[1], include[2]);
    else this.lines.push({ text: text.replace(/\$\{_HASH\}/g, "#").replace(/\$\{_BANG\}/g, "!"), where });
  }

  /** An undefined parameter stays as it is. */
  private substituted({ text, where }: Line): string {
    if (/\$\{?_RANDOM\b/.test(text)) throw new NotModelledError(`keepalived: $_RANDOM (${where})`);
    return text.replace(/\$(?:\{(\w+)\}|(\w+)(?=[\s,)]|$))/g, (whole, braced, bare) =>
      (braced ?? bare) === "_PWD"
        ? this.directory.slice(0, -1) || "."
        : (this.parameters.get(braced ?? bare) ?? whole),
    );
  }

  /** Expands `~SEQ(NAME, [FIRST, [STEP,]] LAST) LINE`. */
  private repeat({ text, where }: Line): void {
    const [, hex, name, list = "", body] = /^~SEQ(x?)\s*\(\s*(\w+)\s*,([^)]*)\)\s*(.*)$/.exec(text) ?? [];
    const numbers = this.substituted({ text: list, where }).split(",").map(Number);
    const last = numbers.at(-1)!;
    const first = numbers.length === 1 ? Math.sign(last) || 1 : numbers[0];
    const step = numbers.length === 3 ? numbers[1] : Math.sign(last - first) || 1;
    if (name === undefined || !numbers.every(Number.isInteger) || step === 0)
      throw new NotModelledError(`keepalived: this form of ${text.slice(0, 4)} (${where})`);
    for (let value = first; body !== "" && (last - value) * step >= 0; value += step) {
      this.parameters.set(name, value.toString(hex === "" ? 10 : 16));
      this.add({ text: body, where });
    }
  }

  /** `strictness` is the letter of a variant such as `includem`, which needs its file. */
  private include(line: Line, strictness: string, given: string): void {
    const pattern = given.startsWith("/") ? given : this.directory + given;
    const found = alternativesOf(pattern)
      .flatMap((one) => (/[*?[]/.test(one) ? pathsMatching(this.files, one) : one))
      .filter((name) => !name.endsWith("/") && this.files.has(name));
    for (const name of found) this.read(name, this.files.get(name)!);
    if (found.length > 0) return;
    if ((/[*?[]/.test(pattern) ? /[wa]/ : /[mwa]/).test(strictness))
      throw configError(line, `no file matches ${pattern}`);
    this.unmatched.push({ text: pattern, where: line.where });
  }
}
