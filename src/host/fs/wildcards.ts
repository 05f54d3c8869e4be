/** Expands a path with wildcards (glob(3)). It reads only the directories that the pattern leads to. */

import { fnmatch } from "../../util/fnmatch.ts";
import type { Files } from "./file-system.ts";
import { WorkingFiles } from "./working-files.ts";

/** Returns the directory in front of a pattern's first wildcard, with its slash, or "". */
export const fixedDirectory = (pattern: string): string => /^(?:[^*?[]*\/)?/.exec(pattern)![0];

const fitsVisibly = (part: string, name: string): boolean =>
  fnmatch(part, name) && (part.startsWith(".") || !name.startsWith("."));

const viewOf = (files: Files): WorkingFiles =>
  files instanceof WorkingFiles ? files : new WorkingFiles(files.fileSystem, () => "/", null);

/** Returns the paths of the files below a directory, those beside the lab file included. */
export const filesBelow = (files: Files, directory: string): string[] =>
  viewOf(files)
    .pathsBelow(directory)
    .filter((path) => !path.endsWith("/"))
    .map((path) => `${directory.replace(/\/$/, "")}/${path}`);

/**
 * Returns the sorted paths that match, those beside the lab file included. Directories end in a slash. `fits` compares
 * one component of the pattern with a name.
 */
export function pathsMatching(
  files: Files,
  pattern: string,
  fits: (part: string, name: string) => boolean = fitsVisibly,
): string[] {
  const view = viewOf(files);
  const start = fixedDirectory(pattern);
  let paths = [start];
  for (const part of pattern.slice(start.length).split("/"))
    paths = paths
      .filter((path) => path === "" || path.endsWith("/"))
      .flatMap((directory) =>
        view
          .entriesOf(directory || ".")
          .filter((entry) => fits(part, entry.replace(/\/$/, "")))
          .map((entry) => directory + entry),
      );
  return paths;
}
