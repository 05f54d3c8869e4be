/** Marks the processes whose connections a daemon opens by itself. Traces and captures treat those as background traffic. */
import type { Machine } from "./machine.ts";
import { Process } from "./process.ts";

const daemons = new WeakMap<Process, string>();

/** Marks a process and the children of its shell, and returns it. It must not connect on behalf of a client. */
export function asBackground(process: Process, daemon: string = process.comm): Process {
  daemons.set(process, daemon);
  return process;
}

/** Returns the `Sock.daemon` for the new sockets of a process. */
export function daemonOf(process: Process): string | null {
  return daemons.get(process) ?? (process.parent && daemonOf(process.parent));
}

/** Like {@link daemonOf}, for the calling process. A command runs its request to dockerd inline, on dockerd's sockets. */
export function callingDaemon({ cpu: { running } }: Machine): string | null {
  return running instanceof Process ? daemonOf(running) : null;
}
