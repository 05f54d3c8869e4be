/** Reads a directory of dumps and captures, which are named after their machines. */

import { readdirSync, realpathSync, statSync } from "node:fs";
import { basename, join, relative, sep } from "node:path";
import { DumpedHost } from "../../lab/file/around/dumped-host.ts";
import { machineName } from "../../lab/file/around/network.ts";
import { parseDump } from "../../lab/import/dump.ts";
import type { Source } from "../../questions/stitch/frames.ts";
import { captureName } from "../../questions/stitch/stitch.ts";
import { FileError, withFileErrors } from "../../util/file-error.ts";
import { isMeantAsDump, readChunks, readText } from "../io/files.ts";

export interface Recordings {
  /** By the names of their machines. */
  readonly hosts: ReadonlyMap<string, DumpedHost>;
  readonly sources: readonly Source[];
}

export const isCapture = (path: string): boolean => /\.p?cap(?:ng)?\d*(?:\.gz)?$/i.test(path);

/** Lists the files of a directory and of its subdirectories `dumps` and `captures`. */
function filesIn(directory: string, isNested = false): string[] {
  return withFileErrors(directory, () => readdirSync(directory))
    .filter((name) => !name.startsWith("."))
    .sort()
    .flatMap((name) => {
      const path = join(directory, name);
      const found = withFileErrors(path, () => statSync(path, { throwIfNoEntry: false }));
      if (found?.isFile()) return path;
      return found?.isDirectory() && !isNested && /^(?:dumps|captures)$/.test(name)
        ? filesIn(path, true)
        : [];
    });
}

const isDump = (path: string): boolean =>
  !isCapture(path) && !/\.(?:md|sh|ya?ml)$/i.test(path) && isMeantAsDump(path);

/** A capture beside manifests leaves the directory to their reader. */
export function hasRecordings(directory: string): boolean {
  const files = filesIn(directory);
  return files.some(isDump) || (files.some(isCapture) && !files.some((path) => /\.ya?ml$/i.test(path)));
}

/** `labDirectory` is a real path. Throws FileError, and ScenarioError for an invalid dump. */
export function readRecordings(directory: string, labDirectory: string): Recordings {
  const files = filesIn(directory);
  const hosts = new Map<string, DumpedHost>();
  for (const path of files.filter(isDump)) {
    const name = machineName(captureName(basename(path).replace(/\.txt$/i, "")));
    if (hosts.has(name))
      throw new FileError(
        `${path} and ${hosts.get(name)!.dump.file} are both dumps of ${name}; rename or remove one`,
      );
    const inLab = relative(labDirectory, realpathSync(path)).replaceAll(sep, "/");
    hosts.set(name, new DumpedHost(parseDump(path, readText(path)), inLab));
  }
  if (hosts.size === 0)
    throw new FileError(
      `${directory} has captures, but no dump; save the output of the script of \`meshwire collect\` there as NAME.dump`,
    );
  const sources = files
    .filter(isCapture)
    .map((path) => ({ name: machineName(captureName(basename(path))), path, read: () => readChunks(path) }));
  return { hosts, sources };
}
