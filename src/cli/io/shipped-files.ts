/** Advice for the manual's commands, which name their example files relative to the package's root. */
import { existsSync } from "node:fs";
import { join, normalize, relative, sep } from "node:path";
import { quotedWord } from "../../userland/shell/runtime/tracing.ts";
import { FileError } from "../failure.ts";
import { PACKAGE_ROOT } from "../package-root.ts";

const LABS = "captures";
const MANUAL = join("src", "docs");

function shownPath(path: string): string {
  const absolute = join(PACKAGE_ROOT, path);
  const near = relative("", absolute);
  return quotedWord(near.startsWith("..") ? absolute : near);
}

/** Throws FileError with the path to use if an input exists only in the package. */
export function rejectIfOnlyShipped(path: string): void {
  const directory = [LABS, MANUAL].find((one) => normalize(path).startsWith(one + sep));
  if (directory === undefined || existsSync(path) || !existsSync(join(PACKAGE_ROOT, path))) return;
  const lines = [
    `${path}: No such file or directory`,
    "Use the copy that ships with meshwire:",
    `  ${shownPath(path)}`,
  ];
  // A copy into an existing directory could overwrite the user's files.
  if (directory === LABS && !existsSync(LABS))
    lines.push("Or copy all example labs here:", `  cp -r ${shownPath(LABS)} .`);
  throw new FileError(lines.join("\n"));
}
