/**
 * Reads the section `modules`. Each line has a module and its state:
 *   loaded: it is loaded or built in.
 *   loadable: modprobe would load it.
 *   blocked: the files of modprobe.d that follow keep it from loading.
 *   missing: the kernel's module index does not have it.
 *   unloaded: it is not in the kernel, and the node cannot load it. The host of a container still might.
 *   unknown: the node does not show whether it is built in.
 */

import type { Machine } from "../../host/machine.ts";
import { MODPROBE_FILE } from "../../host/modprobe-config.ts";
import type { NodeDump } from "./dump.ts";
import { rows } from "./names.ts";

const moduleRows = ({ namespaces }: NodeDump): string[][] => rows(namespaces[0].sections.get("modules"));

export const dumpedModuleState = (dump: NodeDump, module: string): string =>
  moduleRows(dump).find(([name]) => name === module)?.[1] ?? "unknown";

/** These paths appear in commands that the user pastes. */
const isPlainFile = (path: string): boolean => MODPROBE_FILE.test(path) && /^[\w./+-]+$/.test(path);

/** Call it after the rest of the import. A module that the imported state uses is then loaded, whatever its line says. */
export function importModules({ kernel, files }: Machine, dump: NodeDump): void {
  for (const [name, state, ...paths] of moduleRows(dump)) {
    if (state === "blocked" && paths.length > 0 && paths.every(isPlainFile))
      for (const path of paths) files.set(path, `${files.get(path) ?? ""}install ${name} /bin/false\n`);
    else if (state === "blocked" || state === "missing") kernel.modules.missing.add(name);
  }
}
