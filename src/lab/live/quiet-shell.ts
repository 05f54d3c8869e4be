/** Runs a question's own command line, apart from the user's shells and their history. */

import { TOOLS } from "../../userland/registry.ts";
import { Shell } from "../../userland/shell/exec/shell.ts";
import { startChild } from "../../userland/shell/runtime/context.ts";
import { Input, TextSink } from "../../userland/shell/runtime/streams.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { Lab } from "../lab.ts";
import { newShellState } from "./autostart.ts";

/** Returns the standard output, or null if the line fails or is still running after `limitNs`. */
export function runQuietly(lab: Lab, name: string, line: string, limitNs: number): string | null {
  const machine = lab.machine(name);
  const context = { machine, ns: machine.hostNs, tools: TOOLS, files: machine.files };
  const io = { input: new Input(""), out: new TextSink(), err: new TextSink() };
  const { process } = startChild(context, "sh", context.ns, function* (own) {
    try {
      return yield* new Shell(context, own, newShellState(name, 0)).run(line, io);
    } catch (error) {
      if (!(error instanceof NotModelledError || error instanceof UsageError)) throw error;
      return 1;
    }
  });
  return lab.runProcess(process, limitNs) && process.exitStatus === 0 ? io.out.text : null;
}
