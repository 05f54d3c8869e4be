/** How systemd starts a command, which only the shell can look up. */
import type { Process } from "../../host/process.ts";

/** A command of a unit. It has no input, and inherits nothing from the caller of systemctl. */
export interface ServiceCommand {
  readonly argv: readonly string[];
  readonly env: ReadonlyMap<string, string>;
  readonly cwd: string;
  /** The unit that owns the process and its descendants. */
  readonly unit: string;
  /** It outlives systemctl, so what it does is no effect of the typed line. */
  readonly isDetached: boolean;
  /** Receives its standard error. */
  onError(text: string): void;
}

export interface Launched {
  readonly process: Process;
  /** What the command has thrown, or null. */
  readonly error: unknown;
}

export type Launcher = (command: ServiceCommand) => Launched;
