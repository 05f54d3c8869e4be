/** Per-process files under /proc/PID (fs/proc/base.c). Only /proc/PID/net is modelled. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Files } from "../../host/fs/file-system.ts";
import type { Process } from "../../host/process.ts";
import { NotModelledError } from "../../util/errors.ts";
import { namespaceOfFile } from "../net/netns-files.ts";
import { kernelFile } from "./kernel-files.ts";

const PROCESS = /^\/proc\/(\d+|self)(?:\/(.*))?$/;

/** Returns the network namespace of process `pid`, or undefined if there is no such process. */
function namespaceOf(reader: Process, files: Files, pid: string): NetNs | undefined {
  const { machine, ns } = reader;
  // All processes visible in a container share its network namespace.
  if (pid === "self" || ns !== machine.hostNs) return ns;
  return namespaceOfFile(`/proc/${pid}/ns/net`, { machine, files });
}

/** Returns the contents of a file under /proc/PID, or null if it does not exist. */
export function processFile(reader: Process, files: Files, path: string): string | null {
  const [, pid, name = ""] = PROCESS.exec(path) ?? [];
  if (pid === undefined || name === "") return null;
  const ns = namespaceOf(reader, files, pid);
  if (ns === undefined) return null;
  if (name.startsWith("net/")) return kernelFile(ns, `/proc/${name}`);
  if (/^ns\/?$/.test(name)) throw new NotModelledError(`${path}: only /proc/PID/ns/net is supported`);
  if (/^(?:ns|net|fd|task)(?:\/|$)/.test(name)) return null;
  throw new NotModelledError(`${path}: only /proc/PID/net is supported`);
}

/** Reports whether `path` is the /proc directory of a process. */
export function isProcessDirectory(reader: Process, files: Files, path: string): boolean {
  const [, pid, name] = PROCESS.exec(path) ?? [];
  return pid !== undefined && name === undefined && namespaceOf(reader, files, pid) !== undefined;
}
