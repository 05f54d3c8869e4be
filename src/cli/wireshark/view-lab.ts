/** `meshwire wireshark LAB.md`: streams a running lab to Wireshark or tshark. */

import { tunnelPortsInComment } from "../../engine/trace/tunnel-keys.ts";
import { LabFileRun } from "../../lab/file/run.ts";
import { runSetup } from "../../questions/start.ts";
import { whileStreaming } from "../capture/live-capture.ts";
import { PipeOutput } from "../capture/pipe-output.ts";
import type { StreamOutput } from "../capture/stream-output.ts";
import { OK } from "../failure.ts";
import type { LabChoice } from "../io/files.ts";
import { readLabFile } from "../io/files.ts";
import type { Terminal } from "../io/terminal.ts";
import { runLive } from "../live/live.ts";
import { openShell } from "../prompt/shell.ts";
import { startViewer } from "./viewer.ts";

export interface ViewLabOptions extends LabChoice {
  /** The path of the viewer, and further arguments for it. */
  readonly program: string;
  readonly args: readonly string[];
  readonly isTshark: boolean;
}

/**
 * Runs the lab and resolves to the viewer's exit status. The viewer starts after the commands of the lab file, because
 * it reads ESP keys and VXLAN ports only at its start.
 */
export async function viewLab(file: string, options: ViewLabOptions, terminal: Terminal): Promise<number> {
  const { seed, set, program, args, isTshark } = options;
  let status = Promise.resolve(OK);
  const stream = new PipeOutput((writer) => {
    const traits = {
      kind: "merged" as const,
      interfaceNames: writer.interfaceNames,
      mayHaveHttps: true,
      espKeys: writer.tunnels.espKeys(),
      tunnelPorts: tunnelPortsInComment(writer.comment),
    };
    const viewer = startViewer(program, [...(isTshark ? [] : ["-k"]), "-i", "-", ...args], traits, "pipe");
    status = viewer.status;
    return viewer.child.stdin!;
  });
  if (isTshark) await runOnce(file, options, stream, terminal);
  else if (process.stdin.isTTY === true)
    await openShell(file, { seed, set, run: true, freeze: false, captures: "out", stream }, terminal);
  else await runLive(file, { seed, set, stream, forwards: [], taps: [], command: [] }, terminal);
  return await status;
}

/** Runs the commands of the lab file, and ends. */
async function runOnce(
  file: string,
  { seed, set }: ViewLabOptions,
  stream: StreamOutput,
  terminal: Terminal,
): Promise<void> {
  const run = new LabFileRun(readLabFile(file, seed, set), { traces: false, recordRun: false });
  await whileStreaming(run.live.lab, stream, terminal, () => runSetup(run, terminal));
}
