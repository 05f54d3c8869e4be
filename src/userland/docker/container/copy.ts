/**
 * docker cp (cli/command/container/cp.go, pkg/archive/copy.go): copies files and directories between a
 * container and its host.
 */

import { EPOCH_SECONDS } from "../../../engine/sim/wall-clock.ts";
import { ownerOf } from "../../../host/fs/file-owners.ts";
import { absolutePath, HOME } from "../../../host/fs/paths.ts";
import { WorkingFiles } from "../../../host/fs/working-files.ts";
import { DockerError, NoSuchObjectError } from "../../../swarm/errors/docker-error.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import { byteText, utf8Encode } from "../../../util/utf8.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { archiveBytes, type Entry } from "../../text/tar-archive.ts";
import { type DockerCommand, ok } from "../command.ts";
import { userlandOf } from "../userland.ts";

interface CopyPath {
  /** Container reference, or "" for the host. */
  readonly container: string;
  readonly path: string;
}

/** Parses `CONTAINER:PATH` or a host path. */
function parseCopyPath(text: string): CopyPath {
  const at = /^[/.]/.test(text) ? -1 : text.indexOf(":");
  return { container: text.slice(0, Math.max(0, at)), path: text.slice(at + 1) };
}

const baseName = (path: string): string => path.replace(/\/+$/, "").replace(/^.*\//, "");

const existsAsFile = (files: WorkingFiles, path: string): boolean =>
  files.get(path.replace(/\/+$/, "")) !== undefined && !files.hasDirectory(path);

/** Lists the entries under a directory by relative path. Directory names end in a slash. */
const entriesUnder = (files: WorkingFiles, dir: string): [name: string, text: string][] =>
  files.pathsBelow(dir).map((name) => [name, files.get(`${dir}/${name}`) ?? ""]);

/**
 * Copies a directory into `to` if that exists, or else creates it as `to`. A source that ends in `/.` copies
 * only the contents.
 */
function copyDirectory(source: WorkingFiles, from: string, target: WorkingFiles, to: string): void {
  if (existsAsFile(target, to)) throw new UsageError("cannot copy directory", 1);
  const isInto = target.hasDirectory(to) && !/(?:^|\/)\.$/.test(from);
  const dir = isInto ? `${to}/${baseName(absolutePath(from, source.cwd()))}` : to;
  if (!target.hasDirectory(dir)) {
    target.checkParent(dir);
    target.makeDirectories(dir);
  }
  for (const [name, text] of entriesUnder(source, from)) {
    target.makeDirectories(`${dir}/${name}/..`);
    if (name.endsWith("/")) target.makeDirectories(`${dir}/${name}`);
    else target.set(`${dir}/${name}`, text);
  }
}

function copyFile(text: string, from: string, target: WorkingFiles, to: string): void {
  if (to.endsWith("/") && !target.hasDirectory(to)) throw new UsageError("no such directory", 1);
  target.set(target.hasDirectory(to) ? `${to}/${baseName(from)}` : to, text);
}

/** Returns the tar stream of a file or a directory. Its names start with the last part of `path`. */
function archiveOf(files: WorkingFiles, path: string): string {
  const isDirectory = files.hasDirectory(path);
  const members = isDirectory ? [["", ""], ...entriesUnder(files, path)] : [["", files.get(path)!]];
  const entries = members.map(([rest, text]): Entry => {
    const name = isDirectory ? `${baseName(path)}/${rest}` : baseName(path);
    const source = absolutePath(`${path}/${rest}`, files.cwd());
    const { uid, gid, mode } = ownerOf(files, source);
    const kind = name.endsWith("/") ? "directory" : "file";
    return {
      name,
      kind,
      mode: kind === "directory" && !files.owners.has(source) ? 0o755 : mode,
      uid: Number(uid),
      gid: Number(gid),
      user: "",
      group: "",
      seconds: EPOCH_SECONDS + Math.floor(files.mtimeNs(source) / 1e9),
      data: utf8Encode(text),
      target: "",
    };
  });
  return byteText(archiveBytes(entries));
}

/** Converts a failed write to the error that docker reports. */
function writeError(error: unknown, to: CopyPath, target: WorkingFiles): unknown {
  if (!(error instanceof SysError)) return error;
  if (error.code === "EROFS") return new DockerError("mounted volume is marked read-only");
  const dir = absolutePath(`${to.path}/..`, target.cwd());
  if (to.container !== "") return new NoSuchObjectError("container:path", `${to.container}:${dir}`);
  return new UsageError(`invalid output path: directory "${dir}" does not exist`, 1);
}

export const cp: DockerCommand = {
  usage: "[OPTIONS] CONTAINER:SRC_PATH DEST_PATH|-\n\tdocker cp [OPTIONS] SRC_PATH|- CONTAINER:DEST_PATH",
  short: "Transfer files to or from a container",
  // These flags have no effect: lab files keep their own owners, and symlinks are always followed.
  flags: ["archive,a", "follow-link,L", "+quiet,q"],
  run(flags, { dockerd, tool }): ToolOutput {
    const [from, to] = flags.args.map(parseCopyPath);
    if (from.path === "") throw new UsageError("source can not be empty", 1);
    if (to.path === "") throw new UsageError("destination can not be empty", 1);
    if (from.path === "-") throw new NotModelledError("docker cp from an archive");
    if (from.container !== "" && to.container !== "")
      throw new UsageError("copying between containers is not supported", 1);
    if (from.container === to.container)
      throw new UsageError("must specify at least one container source", 1);
    const inside = from.container === "" ? to : from;
    const container = dockerd.findContainer(inside.container);
    const missing = new NoSuchObjectError("container:path", `${inside.container}:${inside.path}`);
    if (container === null) throw missing;
    const files = new WorkingFiles(userlandOf(container, tool.machine).files, () => "/", null);
    const hostFiles =
      tool.files instanceof WorkingFiles
        ? tool.files
        : new WorkingFiles(tool.files.fileSystem, () => HOME, HOME);
    const [source, target] = from.container === "" ? [hostFiles, files] : [files, hostFiles];
    const text = source.get(from.path);
    const isDirectory = text === undefined && source.hasDirectory(from.path);
    if (text === undefined && !isDirectory) {
      if (from.container === "")
        throw new UsageError(
          `lstat ${absolutePath(from.path, hostFiles.cwd())}: no such file or directory`,
          1,
        );
      throw missing;
    }
    if (to.container === "" && to.path === "-") {
      container.emit("archive-path");
      return ok(archiveOf(source, from.path));
    }
    try {
      if (text === undefined) copyDirectory(source, from.path, target, to.path);
      else copyFile(text, from.path, target, to.path);
    } catch (error) {
      throw writeError(error, to, target);
    }
    container.emit(from.container === "" ? "extract-to-dir" : "archive-path");
    return ok("");
  },
};
