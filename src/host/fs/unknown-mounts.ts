/** Finds the configuration that a program would read from a mount whose contents the lab does not have. */

import { fnmatch } from "../../util/fnmatch.ts";
import type { Process } from "../process.ts";
import type { Files, UnknownMount } from "./file-system.ts";

/** Returns the mounts that could hold a file of an absolute pattern. */
export function unknownMountsAt({ fileSystem }: Files, pattern: string): UnknownMount[] {
  const parts = pattern.split("/");
  return fileSystem.unknownMounts.filter(({ target, isEmpty }) => {
    const own = target.replace(/\/$/, "").split("/");
    return own.length <= parts.length && own.every((part, i) => fnmatch(parts[i], part)) && isEmpty();
  });
}

/** Traffic that reaches a program while `isMissing` holds decides nothing. `what` names the file that the lab lacks. */
export function doubtMissingFile({ ns }: Process, what: string, isMissing: () => boolean): void {
  const remedy = "put it beside the lab file, or create it in the lab";
  const { notes } = ns.kernel;
  notes.add(what);
  let packets = 0;
  notes.omitIfMet({ what, effect: "any", missing: { kind: "skipped", what, remedy } }).meetIn({
    receivedPackets() {
      if (isMissing()) packets = ns.receivedPackets();
      return packets;
    },
  });
}

/** Call it when a modelled program looks for its configuration. */
export function doubtUnknownMounts(program: string, process: Process, files: Files, pattern: string): void {
  for (const { source, target, isEmpty } of unknownMountsAt(files, pattern)) {
    const what = `the lab lacks ${source}, from which ${program} reads its configuration at ${target}`;
    doubtMissingFile(process, what, isEmpty);
  }
}
