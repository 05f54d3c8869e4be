/** chmod of coreutils 9.1, with octal modes and symbolic modes such as `u+x,go-w`. */

import { hasNoMode, ownerOf } from "../../../host/fs/file-owners.ts";
import { helpError } from "../../command/options.ts";
import { getopt } from "../../text/utility.ts";
import { eachOperand, syncBuiltin } from "../runtime/builtin.ts";
import type { RunningShell } from "../runtime/context.ts";

const CLASSES: Record<string, number> = { u: 0o700, g: 0o070, o: 0o007, a: 0o777 };
const PERMISSION_BITS: Record<string, number> = { r: 0o444, w: 0o222, x: 0o111, X: 0o111 };
const CLAUSE = /^([ugoa]*)((?:[-+=][rwxXst]*)+)$/;

/**
 * Applies a mode such as `755` or `u+x` to `mode`. A clause without a class leaves the bits of `umask`
 * unchanged. Returns null if `text` is invalid.
 */
export function applyMode(text: string, mode: number, isDirectory: boolean, umask: number): number | null {
  if (/^[0-7]{1,4}$/.test(text)) return Number.parseInt(text, 8) & 0o777;
  let result = mode;
  for (const clause of text.split(",")) {
    const [, classes, actions] = CLAUSE.exec(clause) ?? [];
    if (actions === undefined) return null;
    const classBits = [...(classes || "a")].reduce((sum, letter) => sum | CLASSES[letter], 0);
    const mask = classes === "" ? classBits & ~umask : classBits;
    for (const [, sign, letters] of actions.matchAll(/([-+=])([rwxXst]*)/g)) {
      const given =
        letters.includes("X") && !isDirectory && (result & 0o111) === 0 ? letters.replace("X", "") : letters;
      const bits = [...given].reduce((sum, letter) => sum | (PERMISSION_BITS[letter] ?? 0), 0) & mask;
      result = sign === "-" ? result & ~bits : sign === "+" ? result | bits : (result & ~classBits) | bits;
    }
  }
  return result;
}

function walk({ fileView }: RunningShell, path: string): string[] {
  if (fileView.kind(path) !== "directory") return [path];
  return [
    path,
    ...fileView
      .glob(`${path.replace(/\/$/, "")}/*`)
      .flatMap((one) => walk({ fileView } as RunningShell, one)),
  ];
}

/** Applies a mode such as `700` to a file or directory. `text` must be valid. */
export function changeMode(
  { fileView, state, context: { files } }: RunningShell,
  path: string,
  text: string,
): void {
  const name = fileView.resolve(path);
  const isScript = hasNoMode(files, name) && files.get(name)?.startsWith("#!") === true;
  const before = fileView.mode(path) | (isScript ? 0o100 : 0);
  const mode = applyMode(text, before, fileView.kind(path) === "directory", state.umask)!;
  files.owners.set(name, { ...ownerOf(files, name), mode });
}

const LONG = {
  "--recursive": "R",
  "--verbose": "v",
  "--changes": "c",
  "--silent": "f",
  "--quiet": "f",
  "--preserve-root": "preserve-root",
  "--no-preserve-root": "no-preserve-root",
};

export const chmod = syncBuiltin((shell, argv, io) => {
  // A mode such as `-x` looks like an option.
  const removal = argv.find((word) => /^-[rwxXstugoa0-7]/.test(word));
  const { flags, operands } = getopt(
    "chmod",
    argv.filter((word) => word !== removal),
    "Rvfc",
    "",
    LONG,
  );
  const [mode, ...paths] = removal === undefined ? operands : [removal, ...operands];
  if (mode === undefined || paths.length === 0)
    throw helpError("chmod", `missing operand${mode === undefined ? "" : ` after ‘${mode}’`}`);
  if (applyMode(mode, 0, false, 0) === null) throw helpError("chmod", `invalid mode: ‘${mode}’`);
  return eachOperand(io, flags.has("R") ? paths.flatMap((one) => walk(shell, one)) : paths, (path) => {
    if (shell.fileView.kind(path) === null)
      return `chmod: cannot access '${path}': No such file or directory`;
    changeMode(shell, path, mode);
    return null;
  });
});
