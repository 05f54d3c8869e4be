/** What systemd needs from the daemons that start with their own code. */
import type { Coroutine } from "../../host/process.ts";
import type { ToolOutput } from "./tool.ts";

export type UnitAction = "start" | "stop" | "restart" | "reload";

/** A daemon that is no program of the shell, such as dockerd. */
export interface DaemonControl {
  readonly description: string;
  isActive(): boolean;
  /** Present if the daemon itself knows whether a boot starts it. */
  isEnabled?(): boolean;
  /** Returns the output of systemctl. Throws NotModelledError. */
  run(action: UnitAction): Coroutine<ToolOutput>;
}

export const unitOutput = (stdout: string, status = 0, stderr = ""): ToolOutput => ({
  stdout,
  stderr,
  status,
});
