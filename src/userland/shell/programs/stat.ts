/** stat of coreutils 9.1. */

import { SEC } from "../../../engine/sim/sim.ts";
import { EPOCH_SECONDS, formatRfc3339, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { formatMode, nameOfId, ownerOf } from "../../../host/fs/file-owners.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { helpError } from "../../command/options.ts";
import { eachOperand, syncBuiltin } from "../runtime/builtin.ts";
import { inodeAt, typeAt } from "../runtime/file-types.ts";

const TYPES = { f: "regular file", d: "directory", l: "symbolic link", c: "character special file" } as const;
const MODES = {
  d: 0o755,
  l: 0o777,
  c: 0o666,
} as const;

/** `stat -c FORMAT FILE…`. All timestamps equal the modification time. */
export const stat = syncBuiltin((shell, argv, io) => {
  const words = [...argv];
  let format: string | null = null;
  let isFollowed = false;
  const paths: string[] = [];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const [, given] = /^(?:-L?c|--format=|--printf=)(.*)$/s.exec(word) ?? [];
    if (word.startsWith("-L") || word === "--dereference") isFollowed = true;
    if (given !== undefined) format = given || (words.shift() ?? "");
    else if (!word.startsWith("-")) paths.push(word);
    else if (word !== "-L" && word !== "--dereference") throw new NotModelledError(`stat ${word}`);
  }
  if (paths.length === 0) throw helpError("stat", "missing operand");
  if (format === null) throw new NotModelledError("stat without -c");
  return eachOperand(io, paths, (path) => {
    const type = typeAt(shell, path, isFollowed);
    if (type === null) return `stat: cannot statx '${path}': No such file or directory`;
    const owner = ownerOf(shell.context.files, shell.fileView.resolve(path));
    const mode = type === "f" || type === "d" ? shell.fileView.mode(path) : MODES[type];
    const mtimeNs = shell.fileView.mtimeNs(path) ?? 0;
    const fields: Readonly<Record<string, () => string>> = {
      i: () => String(inodeAt(shell, path)),
      s: () => String(type === "f" ? shell.fileView.size(path) : 4096),
      F: () => (type === "f" && shell.fileView.size(path) === 0 ? "regular empty file" : TYPES[type]),
      a: () => mode.toString(8),
      A: () => (type === "f" ? "-" : type) + formatMode(mode),
      U: () => nameOfId(owner.uid),
      G: () => nameOfId(owner.gid),
      u: () => owner.uid,
      g: () => owner.gid,
      Y: () => String(EPOCH_SECONDS + Math.floor(mtimeNs / SEC)),
      y: () => formatRfc3339(wallTimeAt(mtimeNs)).replace("T", " ").replace("Z", " +0000"),
      h: () => "1",
      n: () => path,
      N: () => `'${path}'`,
      "%": () => "%",
    };
    for (const [letter, same] of ["XY", "ZY", "xy", "zy"])
      (fields as Record<string, () => string>)[letter] = fields[same];
    const text = format.replace(/%(.)/gs, (_, letter: string) => {
      if (!Object.hasOwn(fields, letter)) throw new NotModelledError(`stat -c %${letter}`);
      return fields[letter]();
    });
    io.out.write(`${text}\n`);
    return null;
  });
});
