/** Loads the input of `check`, `explain` and `reach`: one lab file, or the node dumps of one cluster. */

import { readdirSync, statSync } from "node:fs";
import { basename, extname, join } from "node:path";
import { loadDumps } from "../../lab/file/dumps.ts";
import type { ParameterValues } from "../../lab/file/parameters.ts";
import type { LoadedLabFile } from "../../lab/file/run.ts";
import { UsageError } from "../../util/errors.ts";
import { plainText } from "../../util/plain-text.ts";
import { readLabFile, readLabText, readStart, withFileErrors } from "./files.ts";

const isDump = (text: string) => text.startsWith("@meshwire-dump");

/** A failed `collect` leaves an empty file, or a prompt before the dump. Such a file must be an error, and not skipped. */
function isMeantAsDump(file: string): boolean {
  const isFile = withFileErrors(file, () => statSync(file, { throwIfNoEntry: false })?.isFile());
  if (/\.dump(\.(gz|xz|bz2|zst|zip))?$/i.test(file)) return true;
  return isFile === true && /@meshwire-dump \d+\s*$|^@(machine|netns|section) /m.test(readStart(file));
}

/** Returns the dumps in a directory, or any other path itself. */
function expand(path: string): string[] {
  if (!withFileErrors(path, () => statSync(path, { throwIfNoEntry: false })?.isDirectory())) return [path];
  // macOS keeps the attributes of a file in `._NAME`.
  const names = withFileErrors(path, () => readdirSync(path)).filter((name) => !name.startsWith("._"));
  const files = names.sort().map((name) => join(path, name));
  const dumps = files.filter(isMeantAsDump);
  if (dumps.length === 0)
    throw new UsageError(`${path}: the directory has no node dump; see meshwire collect --help`, 2);
  const isEmptyPeer = (file: string): boolean =>
    !basename(file).startsWith(".") &&
    dumps.some((dump) => extname(dump) === extname(file)) &&
    statSync(file, { throwIfNoEntry: false })?.isFile() === true &&
    readStart(file) === "";
  return files.filter((file) => dumps.includes(file) || isEmptyPeer(file));
}

/** `command` names the caller in the UsageError for a mix of both kinds. `withOutside` adds a client to dumps. */
export function readLabOrDumps(
  command: string,
  paths: readonly string[],
  seed: number | null,
  parameters?: ParameterValues,
  withOutside = false,
): LoadedLabFile {
  const files = paths.flatMap(expand);
  const texts = files.map((name) => ({ name, text: plainText(readLabText(name)) }));
  const dumps = texts.filter(({ text }) => isDump(text));
  if (dumps.length === 0 && files.length === 1 && files[0] === paths[0])
    return readLabFile(files[0], seed, parameters);
  const other = texts.find(({ text }) => !isDump(text));
  if (other !== undefined)
    throw new UsageError(
      `${command}: expected one lab file, or the node dumps of one cluster; ${other.name} does not start with @meshwire-dump`,
      2,
    );
  if (parameters !== undefined)
    throw new UsageError(`${command}: --set needs a lab file; dumps have no parameters`, 2);
  return loadDumps(dumps, seed, withOutside);
}
