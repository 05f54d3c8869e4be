/** Extracts archive members with their owners, modes and times. */

import { EPOCH_SECONDS } from "../../../../engine/sim/wall-clock.ts";
import { canonicalPath } from "../../../../host/fs/paths.ts";
import { sysErrorText } from "../../../../util/errors.ts";
import { byteText } from "../../../../util/utf8.ts";
import type { Entry } from "../../../text/tar-archive.ts";
import { lastValue, type Options } from "../../../text/utility.ts";
import type { RunningShell } from "../../runtime/context.ts";
import type { Sink } from "../../runtime/streams.ts";
import type { Diagnostics } from "./diagnostics.ts";
import { memberName } from "./pack.ts";

/** Creates the parent directories of `path`. */
function makeParents({ fileView, context }: RunningShell, path: string): void {
  for (let at = path.indexOf("/", 1); at > 0; at = path.indexOf("/", at + 1)) {
    const part = path.slice(0, at);
    if (fileView.kind(part) === null) context.files.set(`${part}/`, "");
  }
}

function put(
  shell: RunningShell,
  path: string,
  { kind, mode, uid, gid, seconds, data, target }: Entry,
): void {
  const { fileView, context } = shell;
  makeParents(shell, path);
  const whole = fileView.resolve(path);
  if (kind === "link") {
    fileView.files.symlinks.set(canonicalPath(whole), target);
    return;
  }
  if (kind === "directory") {
    if (fileView.kind(path) === null) context.files.set(`${whole}/`, "");
  } else fileView.write(path, byteText(data));
  fileView.files.owners.set(whole, { uid: String(uid), gid: String(gid), mode });
  fileView.files.setMtime(kind === "directory" ? `${whole}/` : whole, (seconds - EPOCH_SECONDS) * 1e9);
}

/** Extracts into `dir`, which is "" or ends with a slash. */
export function unpack(
  shell: RunningShell,
  entries: readonly Entry[],
  options: Options,
  dir: string,
  names: Sink,
  diagnostics: Diagnostics,
): void {
  const stripped = Number(lastValue(options, "strip-components") ?? 0);
  for (const entry of entries) {
    const { name } = entry;
    if (options.flags.has("v")) names.write(`${name}\n`);
    const inner = memberName(name, options, diagnostics);
    if (inner.split("/").includes("..")) {
      diagnostics.fail(`${name}: Member name contains '..'`);
      continue;
    }
    const path = inner.replace(/\/+$/, "").split("/").slice(stripped).join("/");
    if (path === "" || path === ".") continue;
    const reason = sysErrorText(() => put(shell, path.startsWith("/") ? path : dir + path, entry));
    if (reason !== null) diagnostics.fail(`${name}: Cannot open: ${reason}`);
  }
}
