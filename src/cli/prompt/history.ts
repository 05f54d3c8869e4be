/**
 * The command history. It is stored in the platform's state directory (the XDG Base Directory Specification,
 * or its macOS or Windows equivalent) and is readable only by its owner. MESHWIRE_HISTORY selects another
 * file, or none if it is empty.
 */
import { appendFileSync, chmodSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { ignoringErrors } from "../../util/unless-thrown.ts";

const MAX_LINES = 1000;
const PRIVATE = 0o600;

export function historyFile(env: NodeJS.ProcessEnv, platform: NodeJS.Platform, home = homedir()): string {
  const { MESHWIRE_HISTORY: named, XDG_STATE_HOME: state, LOCALAPPDATA: local } = env;
  if (named !== undefined) return named;
  if (platform === "win32") return join(local ?? join(home, "AppData", "Local"), "meshwire", "history");
  if (platform === "darwin") return join(home, "Library", "Application Support", "meshwire", "history");
  return join(state || join(home, ".local", "state"), "meshwire", "history");
}

/** Ignores errors of the file, because the prompt works without it. */
export class History {
  /** The lines of this and earlier runs, oldest first. */
  readonly lines: string[];
  private readonly file: string;

  constructor(file: string) {
    this.file = file;
    const text = file === "" ? "" : ignoringErrors(() => readFileSync(file, "utf8"), "");
    const all = text.split("\n").filter((line) => line !== "");
    this.lines = all.slice(-MAX_LINES);
    if (all.length > 2 * MAX_LINES)
      ignoringErrors(() => writeFileSync(file, `${all.slice(-MAX_LINES).join("\n")}\n`, { mode: PRIVATE }));
  }

  /** Stores a line. As in many shells, a line that starts with a space is not stored. */
  add(line: string): void {
    if (line.trim() === "" || line.startsWith(" ")) return;
    this.lines.push(line);
    if (this.file === "") return;
    ignoringErrors(() => {
      mkdirSync(dirname(this.file), { recursive: true, mode: 0o700 });
      appendFileSync(this.file, `${line}\n`, { mode: PRIVATE });
      chmodSync(this.file, PRIVATE);
    });
  }
}
