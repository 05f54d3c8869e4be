/** A reporter that appends the seconds of each test file to the file that TEST_FILE_TIMES names. `.ci/run` prints them. */
import { appendFileSync } from "node:fs";
import type { Reporter, TestModule } from "vitest/node";

export class FileTimes implements Reporter {
  onTestModuleEnd(module: TestModule): void {
    const path = process.env["TEST_FILE_TIMES"];
    if (path === undefined) return;
    // Many files start their labs while they are imported, which vitest's own duration omits.
    const { collectDuration, duration } = module.diagnostic();
    const seconds = ((collectDuration + duration) / 1000).toFixed(1);
    appendFileSync(path, `${seconds.padStart(7)}  ${module.relativeModuleId}\n`);
  }
}
