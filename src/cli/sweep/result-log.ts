/** results.jsonl: one line per finished run, appended at once, so that an interrupted sweep can resume. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { runKey, type SweepResult, type SweepRun } from "../../questions/sweep/result.ts";
import { UsageError } from "../../util/errors.ts";
import { ignoringErrors } from "../../util/unless-thrown.ts";
import { appendFile, readOwnOutput, writeFile } from "../io/files.ts";
import { buildVersion, digest } from "./executor.ts";
import type { FinishedRun } from "./runner.ts";

const FORMAT_VERSION = 1;
export const LOG_FILE = "results.jsonl";
export const PREVIOUS_FILE = "previous.jsonl";

/** A line of the log. */
interface Entry extends SweepResult {
  readonly version: number;
  /** The hash of meshwire's build and the lab file. */
  readonly lab: string;
  readonly files?: FinishedRun["files"];
}

function parseEntry(line: string): Entry | null {
  const entry = ignoringErrors(() => JSON.parse(line));
  return typeof entry?.version === "number" &&
    typeof entry.parameters === "object" &&
    entry.parameters !== null
    ? entry
    : null;
}

export class ResultLog {
  /** The results so far, by {@link runKey}. */
  readonly results = new Map<string, SweepResult>();
  /** The number of lines that were moved to {@link PREVIOUS_FILE}. */
  readonly setAside: number;
  private readonly path: string;
  private readonly lab: string;

  /**
   * Keeps the results that belong to `grid` and whose inputs are unchanged, and moves all other lines to
   * {@link PREVIOUS_FILE}. Errors and timeouts in `shard` run again, since the limits may have changed.
   */
  constructor(
    directory: string,
    source: string,
    grid: readonly SweepRun[],
    shard: readonly SweepRun[],
    hashOf: (file: string) => string,
  ) {
    this.path = join(directory, LOG_FILE);
    this.lab = digest(`${buildVersion()}\n${source}`);
    const keys = new Set(grid.map(runKey));
    const own = new Set(shard.map(runKey));
    const isFinal = (entry: Entry): boolean =>
      entry.verdict === "pass" || entry.verdict === "fail" || !own.has(runKey(entry));
    const [kept, others]: string[][] = [[], []];
    for (const line of existsSync(this.path) ? readOwnOutput(this.path).split(/\r?\n/) : []) {
      const entry = parseEntry(line);
      if (entry !== null && entry.version > FORMAT_VERSION)
        throw new UsageError(
          `${this.path} was written by a newer meshwire (format ${entry.version}); choose another --out`,
          2,
        );
      const isCurrent =
        entry?.lab === this.lab &&
        Object.entries(entry.files ?? {}).every(([name, hash]) => hashOf(name) === hash);
      if (isCurrent && isFinal(entry) && keys.delete(runKey(entry))) {
        const { version: _version, lab: _lab, files: _files, ...result } = entry;
        this.results.set(runKey(result), result);
        kept.push(`${line}\n`);
      } else if (line.trim() !== "") others.push(`${line}\n`);
    }
    this.setAside = others.length;
    if (others.length > 0) appendFile(join(directory, PREVIOUS_FILE), others.join(""));
    writeFile(this.path, kept.join(""));
  }

  add({ result, files }: FinishedRun): void {
    const entry: Entry = {
      ...result,
      version: FORMAT_VERSION,
      lab: this.lab,
      ...(Object.keys(files).length > 0 && { files }),
    };
    appendFile(this.path, `${JSON.stringify(entry)}\n`);
    this.results.set(runKey(result), result);
  }
}
