/** Creates archive members from a machine's files. */

import { EPOCH_SECONDS } from "../../../../engine/sim/wall-clock.ts";
import { groupName, userName } from "../../../../host/fs/accounts.ts";
import { ownerOf } from "../../../../host/fs/file-owners.ts";
import { SysError, strerror } from "../../../../util/errors.ts";
import { utf8Encode } from "../../../../util/utf8.ts";
import type { Entry } from "../../../text/tar-archive.ts";
import { lastValue, type Options } from "../../../text/utility.ts";
import type { RunningShell } from "../../runtime/context.ts";
import type { Sink } from "../../runtime/streams.ts";
import { descendants } from "../copy.ts";
import type { Diagnostics } from "./diagnostics.ts";
import { isExcluded } from "./members.ts";

const NOTHING = new Uint8Array(0);
const LINK_MODE = 0o777;

/**
 * Returns the relative paths under a directory, including implicit directories. Directory names end with a
 * slash.
 */
function namesBelow(shell: RunningShell, dir: string): string[] {
  const start = `${shell.fileView.resolve(dir).replace(/\/$/, "")}/`;
  const links = [...shell.fileView.files.symlinks.keys()].filter((name) => name.startsWith(start));
  const names = new Set<string>();
  for (const rest of [
    ...descendants(shell, dir).map(([, one]) => one),
    ...links.map((one) => one.slice(start.length)),
  ]) {
    for (let at = rest.indexOf("/"); at >= 0; at = rest.indexOf("/", at + 1))
      names.add(rest.slice(0, at + 1));
    names.add(rest);
  }
  return [...names].sort();
}

/** Throws SysError for a file that cannot be read. */
function entryOf({ fileView, context }: RunningShell, path: string, name: string): Entry {
  const { uid, gid } = ownerOf(fileView.files, fileView.resolve(path));
  const target = fileView.linkTo(path);
  const isDirectory = target === null && fileView.kind(path) === "directory";
  return {
    name: isDirectory ? `${name.replace(/\/+$/, "")}/` : name,
    kind: target !== null ? "link" : isDirectory ? "directory" : "file",
    mode: target !== null ? LINK_MODE : fileView.mode(path),
    uid: Number(uid),
    gid: Number(gid),
    user: userName(context.files, Number(uid)) ?? "",
    group: groupName(context.files, Number(gid)) ?? "",
    seconds: EPOCH_SECONDS + Math.floor((fileView.mtimeNs(path) ?? 0) / 1e9),
    data: target !== null || isDirectory ? NOTHING : utf8Encode(fileView.read(path)),
    target: target ?? "",
  };
}

/** Strips leading slashes from a member name, unless -P is given. */
export function memberName(name: string, { flags }: Options, diagnostics: Diagnostics): string {
  const inner = flags.has("P") ? name : name.replace(/^\/+/, "");
  if (inner !== name) diagnostics.warn("Removing leading `/' from member names");
  return inner || ".";
}

/** Collects the operands, relative to `dir` ("" or ending with a slash). Writes each name to `names`. */
export function pack(
  shell: RunningShell,
  options: Options,
  dir: string,
  names: Sink,
  diagnostics: Diagnostics,
): Entry[] {
  const { fileView } = shell;
  const archive = fileView.resolve(lastValue(options, "f") ?? "-");
  const entries: Entry[] = [];
  const add = (name: string): void => {
    const path = name.startsWith("/") ? name : dir + name;
    if (isExcluded(name, options.values.get("exclude") ?? [])) return;
    if (fileView.resolve(path) === archive) {
      diagnostics.warn(`${name}: file is the archive; not dumped`);
      return;
    }
    try {
      const entry = entryOf(shell, path, memberName(name, options, diagnostics));
      names.write(`${name.replace(/\/+$/, "")}${entry.kind === "directory" ? "/" : ""}\n`);
      entries.push(entry);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      diagnostics.fail(`${name}: Cannot open: ${strerror(error.code)}`);
    }
  };
  for (const operand of options.operands) {
    const path = operand.startsWith("/") ? operand : dir + operand;
    const isLink = fileView.linkTo(path) !== null;
    const kind = fileView.kind(path);
    if (kind === null && !isLink) {
      diagnostics.fail(`${operand}: Cannot stat: ${strerror("ENOENT")}`);
      continue;
    }
    add(operand);
    if (isLink || kind !== "directory") continue;
    for (const rest of namesBelow(shell, path)) add(`${operand.replace(/\/+$/, "")}/${rest}`);
  }
  return entries;
}
