/** Link commands: ln, readlink and realpath (coreutils 9.1), and bind mounts of network namespaces. */

import { absolutePath, canonicalPath } from "../../../host/fs/paths.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { helpError } from "../../command/options.ts";
import { namespaceOfFile } from "../../net/netns-files.ts";
import { getopt } from "../../text/utility.ts";
import { attempt, type Builtin, eachOperand, syncBuiltin } from "../runtime/builtin.ts";
import type { RunningShell } from "../runtime/context.ts";
import { namespaceText } from "../runtime/file-types.ts";

const isOption = (word: string): boolean => /^-./.test(word);
const lettersOf = (argv: readonly string[]): string =>
  argv.filter((word) => /^-[a-zA-Z]+$/.test(word)).join("");
const baseName = (path: string): string => path.replace(/\/+$/, "").replace(/^.*\//, "");

/** Returns the path of the new link. An existing directory receives it, unless -T or -n applies. */
function linkPath(shell: RunningShell, target: string, name: string | undefined, letters: string): string {
  if (name === undefined) return baseName(target);
  const isLink = shell.context.files.symlinks.has(canonicalPath(name));
  if (letters.includes("T") || (letters.includes("n") && isLink)) return name;
  return shell.fileView.kind(name) === "directory" ? `${name.replace(/\/$/, "")}/${baseName(target)}` : name;
}

const ln = syncBuiltin((shell, argv, io) => {
  const letters = lettersOf(argv);
  const unsupported = argv.find(
    (word) => isOption(word) && !/^-[sfnTvr]+$|^--(?:symbolic|force|no-dereference)$/.test(word),
  );
  if (unsupported !== undefined) throw new NotModelledError(`ln ${unsupported}`);
  const [target, given] = argv.filter((word) => !isOption(word));
  if (target === undefined) throw helpError("ln", "missing file operand");
  const symbolic = letters.includes("s") || argv.includes("--symbolic");
  const kind = symbolic ? "symbolic link" : "hard link";
  const { files } = shell.context;
  const name = linkPath(shell, target, given, letters);
  const isTaken = files.symlinks.has(canonicalPath(name)) || shell.fileView.kind(name) !== null;
  if (isTaken && !letters.includes("f") && !argv.includes("--force")) {
    io.err.write(`ln: failed to create ${kind} '${name}': File exists\n`);
    return 1;
  }
  if (isTaken) shell.fileView.remove(name);
  if (!symbolic && shell.fileView.kind(target) === null) {
    io.err.write(`ln: failed to access '${target}': No such file or directory\n`);
    return 1;
  }
  const made = `ln: failed to create ${kind} '${name}'${symbolic ? "" : ` => '${target}'`}`;
  const isMade = attempt(io, made, () => {
    shell.fileView.checkParent(name);
    if (symbolic) files.symlinks.set(canonicalPath(name), target);
    else shell.fileView.write(name, shell.fileView.read(target));
  });
  return Number(!isMade);
});

/** Returns the absolute path with all links resolved. */
const realName = (shell: RunningShell, path: string): string =>
  absolutePath(canonicalPath(shell.fileView.resolve(path)), shell.state.cwd);

const CANONICALIZE = { "--canonicalize-existing": "e", "--canonicalize-missing": "m", "--quiet": "q" };

const readlink = syncBuiltin((shell, argv, io) => {
  const { flags, operands } = getopt("readlink", argv, "efmnqsv", "", {
    ...CANONICALIZE,
    "--canonicalize": "f",
    "--no-newline": "n",
    "--silent": "s",
    "--verbose": "v",
  });
  const canonical = [..."fem"].some((letter) => flags.has(letter));
  let status = 0;
  for (const path of operands) {
    const link = shell.context.files.symlinks.get(canonicalPath(path));
    const text = namespaceText(shell, path) ?? (canonical ? realName(shell, path) : (link ?? null));
    if (text === null) status = 1;
    else io.out.write(`${text}\n`);
  }
  return status;
});

const realpath = syncBuiltin((shell, argv, io) => {
  const { flags, operands } = getopt("realpath", argv, "eLmPqs", "", {
    ...CANONICALIZE,
    "--logical": "L",
    "--physical": "P",
    "--strip": "s",
    "--no-symlinks": "s",
  });
  const mayMiss = flags.has("m");
  return eachOperand(io, operands, (path) => {
    const name = realName(shell, path);
    const dir = name.replace(/\/[^/]*$/, "") || "/";
    if (
      !mayMiss &&
      path.includes("/") &&
      shell.fileView.kind(path) === null &&
      shell.fileView.kind(dir) === null
    )
      return `realpath: ${path}: No such file or directory`;
    io.out.write(`${name}\n`);
    return null;
  });
});

/** Only bind mounts of network namespaces are supported. No other mount affects packets. */
const mount = syncBuiltin((shell, argv) => {
  const words = argv.filter((word) => !isOption(word) && word !== "bind");
  const isBind = argv.includes("--bind") || argv.includes("-B") || argv.includes("bind");
  const [source, target] = words;
  const { machine, files } = shell.context;
  if (!isBind || target === undefined || namespaceOfFile(source, { machine, files }) === undefined)
    throw new NotModelledError("mount of anything except a network namespace");
  files.symlinks.set(canonicalPath(target), source);
  return 0;
});

const umount = syncBuiltin((shell, argv, io) => {
  const long = { "--force": "f", "--lazy": "l", "--quiet": "q", "--recursive": "R", "--verbose": "v" };
  const [name = ""] = getopt("umount", argv, "cdfilnqrRv", "", long).operands;
  if (shell.context.files.symlinks.delete(canonicalPath(name))) return 0;
  io.err.write(`umount: ${name}: not mounted.\n`);
  return 32;
});

export const LINK_BUILTINS: readonly (readonly [string, Builtin])[] = [
  ["ln", ln],
  ["readlink", readlink],
  ["realpath", realpath],
  ["mount", mount],
  ["umount", umount],
];
