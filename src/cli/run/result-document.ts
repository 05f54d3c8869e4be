/** The output of `--json`: the commands with their output, and a summary of each capture. */

import type { LabFileRun } from "../../lab/file/run.ts";
import { connectionLine, tcpConnections } from "../../report/summary.ts";
import type { CaptureSet } from "../capture/capture-set.ts";

/** Returns the results of a run as JSON data, without the common keys. Times are in ns of virtual time since the lab started. */
export function resultDocument(
  file: string,
  run: LabFileRun,
  written: CaptureSet | null = null,
  updated: number = 0,
): object {
  const { lab, captures: windows } = run.live;
  return {
    lab: file,
    seed: lab.seed,
    virtualNs: lab.sim.now,
    ...(updated > 0 && { updated }),
    commands: run.results.map(({ command, result, ok, diff, atNs, tookNs }) => ({
      machine: command.machine,
      command: command.text,
      line: command.line,
      atNs,
      tookNs,
      stdout: result.stdout,
      stderr: result.stderr,
      status: result.status,
      ok,
      diff,
    })),
    captures: windows.map((capture) => ({
      name: capture.name,
      startedNs: capture.startedNs,
      stoppedNs: capture.stoppedNs,
      frames: capture.recorder.frameCount + capture.recorder.omittedFrames,
      files: capture
        .files()
        .filter(({ interfaceId }) => written?.hasFile(capture, interfaceId) ?? true)
        .map(({ name }) => name),
      connections: tcpConnections(lab, capture, run.results).map((one) => connectionLine(one, lab.spec)),
    })),
  };
}
