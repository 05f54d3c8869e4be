/** Reads the directives of modprobe.d(5) that keep a module from loading. */

import type { ModuleObstacle } from "../engine/core/kernel-modules.ts";
import type { FileSystem } from "./fs/file-system.ts";

export const MODPROBE_FILE = /^\/(?:etc|run|(?:usr\/)?lib)\/modprobe\.d\/[^/]+\.conf$/;
/** Any other `install` command is assumed to load its module. */
const DIRECTIVE =
  /^[ \t]*(?:blacklist[ \t]+(\S+)|install[ \t]+(\S+)[ \t]+((?:\S*\/)?(?:false|true)))[ \t]*$/gm;

/** modprobe does not distinguish `-` from `_`. */
export const moduleName = (text: string): string => text.replaceAll("-", "_");

/** Returns the files that block a module, or null if none does. */
export function moduleBlock(
  files: FileSystem,
  module: string,
  obeysBlacklist: boolean,
): ModuleObstacle | null {
  const paths = [...files.keys()].filter((path) => MODPROBE_FILE.test(path)).sort();
  const blocks = paths.flatMap((path) =>
    [...(files.get(path) ?? "").matchAll(DIRECTIVE)]
      .filter(([, listed, replaced]) => moduleName(replaced ?? (obeysBlacklist ? listed : "")) === module)
      .map(([, , , command]) => ({ path, command })),
  );
  if (blocks.length === 0) return null;
  return { module, files: [...new Set(blocks.map(({ path }) => path))], command: blocks[0].command };
}
