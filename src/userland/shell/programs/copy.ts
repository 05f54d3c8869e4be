/** cp and mv of coreutils 9.1. */

import { DEFAULT_OWNER, ownerOf } from "../../../host/fs/file-owners.ts";
import { canonicalPath } from "../../../host/fs/paths.ts";
import { NotModelledError, SysError, strerror, UsageError } from "../../../util/errors.ts";
import { helpError } from "../../command/options.ts";
import { getopt, lastValue, type Options } from "../../text/utility.ts";
import { type Builtin, eachOperand, errorOf, syncBuiltin } from "../runtime/builtin.ts";
import type { RunningShell } from "../runtime/context.ts";
import { isOwnInput, sinkNamed } from "../runtime/descriptor-files.ts";
import type { Io } from "../runtime/streams.ts";

/** Returns all descendants of a directory as pairs of file map key and relative path. */
export function descendants(shell: RunningShell, dir: string): [key: string, rest: string][] {
  const path = shell.fileView.resolve(dir.replace(/(?!^)\/\.?$/, ""));
  if (path === "") return [];
  return shell.fileView.files.pathsBelow(path).map((rest) => [`${path.replace(/\/$/, "")}/${rest}`, rest]);
}

/**
 * Removes a directory recursively. Deleting a file can leave an entry for its empty parent, hence the loop.
 */
export function removeDirectory(shell: RunningShell, dir: string): void {
  for (let inside = descendants(shell, dir); inside.length > 0; inside = descendants(shell, dir))
    for (const [key] of inside) shell.context.files.delete(key);
  const links = shell.context.files.symlinks;
  const start = `${canonicalPath(shell.fileView.resolve(dir))}/`;
  for (const name of [...links.keys()]) if (name.startsWith(start)) links.delete(name);
  shell.context.files.delete(`${shell.fileView.resolve(dir)}/`);
}

const LONG = {
  "--archive": "a",
  "--force": "f",
  "--interactive": "i",
  "--no-clobber": "n",
  "--no-target-directory": "T",
  "--preserve": "p::",
  "--recursive": "r",
  "--target-directory": "t",
  "--update": "u",
  "--verbose": "v",
};

interface CopyRequest {
  readonly command: "cp" | "mv";
  readonly options: Options;
  readonly from: readonly string[];
  readonly to: string;
  readonly intoDirectory: boolean;
}

function parse(command: "cp" | "mv", argv: readonly string[], shell: RunningShell): CopyRequest {
  const isMove = command === "mv";
  const options = getopt(command, argv, isMove ? "finuvT" : "afiprRnuvTdLPHx", "t", LONG);
  const from = [...options.operands];
  if (from.length === 0) throw helpError(command, "missing file operand");
  const dir = lastValue(options, "t");
  const [only] = from;
  const to = dir ?? (from.length > 1 ? from.pop()! : undefined);
  if (to === undefined) throw helpError(command, `missing destination file operand after '${only}'`);
  const isDirectory = shell.fileView.kind(to) === "directory";
  if (from.length > 1 && !isDirectory) {
    const why = shell.fileView.kind(to) === null ? ": No such file or directory" : " is not a directory";
    throw new UsageError(`${command}: target '${to}'${why}`, 1);
  }
  const intoDirectory = !options.flags.has("T") && (dir !== undefined || isDirectory);
  return { command, options, from, to, intoDirectory };
}

/** Copies or moves one file or directory. Returns an error message, or null on success. */
function copyOne(
  shell: RunningShell,
  name: string,
  target: string,
  { command, options }: CopyRequest,
  io: Io,
): string | null {
  const { files } = shell.context;
  const { fileView } = shell;
  const { flags } = options;
  const isMove = command === "mv";
  if (isOwnInput(name)) throw new NotModelledError(`${command} of ${name}; use \`cat > FILE\` instead`);
  const preserves = isMove || flags.has("a") || flags.has("p");
  const fails = isMove ? `cannot move '${name}' to` : null;
  if (fileView.kind(name.replace(/\/\.?$/, "")) === "directory") {
    if (!isMove && !["r", "R", "a"].some((letter) => flags.has(letter)))
      return `-r not specified; omitting directory '${name}'`;
    for (const [key] of descendants(shell, name)) {
      const problem = key.endsWith("/")
        ? null
        : errorOf(`cannot open '${key}' for reading`, () => fileView.read(key));
      if (problem !== null) return problem;
    }
    return errorOf(`${fails ?? "cannot create directory"} '${target}'`, () => {
      if (fileView.kind(target) === null) files.set(`${target.replace(/\/$/, "")}/`, "");
      for (const [key, rest] of descendants(shell, name)) {
        const copied = `${fileView.resolve(target)}/${rest}`;
        makeParents(shell, fileView.resolve(target), rest);
        files.set(copied, files.get(key)!);
        copyMode(shell, key, copied, preserves);
      }
      if (isMove) removeDirectory(shell, name);
    });
  }
  if (fileView.kind(name) === null) return `cannot stat '${name}': ${strerror("ENOENT")}`;
  const mtimeNs = fileView.mtimeNs(name) ?? 0;
  const before = fileView.mtimeNs(target);
  if (before !== null && (flags.has("n") || (flags.has("u") && before >= mtimeNs))) return null;
  if (fileView.resolve(name) === fileView.resolve(target))
    return `'${name}' and '${target}' are the same file`;
  return errorOf(`${fails ?? "cannot create regular file"} '${target}'`, () => {
    if (/[^/]\/$/.test(target)) throw new SysError("ENOTDIR", target);
    const stream = isMove ? undefined : sinkNamed(target, io, shell);
    if (stream !== undefined) return stream.write(fileView.read(name));
    const isNew = fileView.kind(target) === null;
    fileView.write(target, fileView.read(name));
    if (isNew || preserves) copyMode(shell, name, target, preserves);
    if (preserves) fileView.files.setMtime(fileView.resolve(target), mtimeNs);
    if (isMove) fileView.remove(name);
  });
}

/**
 * Creates the directories between `dir` and a copied file. Some have no entry of their own in the source.
 */
function makeParents({ fileView, context }: RunningShell, dir: string, rest: string): void {
  for (let i = rest.indexOf("/"); i >= 0 && i < rest.length - 1; i = rest.indexOf("/", i + 1)) {
    const between = `${dir}/${rest.slice(0, i)}`;
    if (fileView.kind(between) === null) context.files.set(`${between}/`, "");
  }
}

/** Gives the copy the source's mode, masked by the umask unless attributes are preserved. */
function copyMode({ fileView, state }: RunningShell, from: string, to: string, preserves: boolean): void {
  const mode = fileView.mode(from);
  const owner = preserves ? ownerOf(fileView.files, fileView.resolve(from)) : DEFAULT_OWNER;
  fileView.files.owners.set(fileView.resolve(to), {
    ...owner,
    mode: preserves ? mode : mode & ~state.umask,
  });
}

export const copy = (command: "cp" | "mv"): Builtin =>
  syncBuiltin((shell, argv, io: Io) => {
    const request = parse(command, argv, shell);
    const { from, to, intoDirectory, options } = request;
    return eachOperand(io, from, (name) => {
      const last = name.replace(/\/$/, "").replace(/^.*\//, "");
      const target = intoDirectory && last !== "." ? `${to}/${last}`.replace(/\/+/g, "/") : to;
      const problem = copyOne(shell, name, target, request, io);
      if (problem !== null) return `${command}: ${problem}`;
      if (options.flags.has("v"))
        io.out.write(`${command === "mv" ? "renamed " : ""}'${name}' -> '${target}'\n`);
      return null;
    });
  });
