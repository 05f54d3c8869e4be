/**
 * Runs programs from a shell that stays alive. If the measuring process forked, each page that it wrote afterwards would
 * cause a fault, about 4,000 in every round of meshwire.
 */
import { execFileSync, spawn } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readFileSync, readSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { unixWord } from "../../src/util/user-shell.ts";

export class Launcher {
  private readonly directory = mkdtempSync(join(tmpdir(), "meshwire-"));
  private readonly commands: number;
  private readonly statuses: number;

  constructor() {
    const [commands, statuses] = ["commands", "statuses"].map((name) => join(this.directory, name));
    execFileSync("mkfifo", [commands, statuses]);
    spawn("sh", ["-c", "exec sh <commands >statuses"], { cwd: this.directory, stdio: "ignore" }).unref();
    this.commands = openSync(commands, "w");
    this.statuses = openSync(statuses, "r");
  }

  /** Returns the output of a program. Throws it if the program fails. */
  run(words: readonly string[], input: Uint8Array | string): string {
    writeFileSync(join(this.directory, "input"), input);
    writeFileSync(this.commands, `${words.map(unixWord).join(" ")} <input >output 2>&1; echo $?\n`);
    const status = Buffer.alloc(16);
    const hasSucceeded = status.toString("utf8", 0, readSync(this.statuses, status)) === "0\n";
    const output = readFileSync(join(this.directory, "output"), "utf8");
    if (!hasSucceeded) throw new Error(`${words.slice(0, 2).join(" ")}: ${output}`);
    return output;
  }

  close(): void {
    closeSync(this.commands);
    closeSync(this.statuses);
    rmSync(this.directory, { recursive: true });
  }
}
