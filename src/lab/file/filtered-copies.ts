/** Recognises the failures that a placeholder in a generated lab's copy of a file can cause. */
import type { Doubt } from "../verdict.ts";
import type { CommandResult } from "./command-result.ts";
import type { LabFile } from "./parse.ts";

/** The start of the words that replace values in a copy. A number follows it. */
export const PLACEHOLDER = "redacted";

const HAS_PLACEHOLDER = new RegExp(String.raw`${PLACEHOLDER}\d`);
/** A status with which a server refuses credentials, as curl and wget print it. */
const REFUSAL = /(?:HTTP\/[\d.]+|returned error:|ERROR) (40[137])\b/;

/** Returns a doubt if a command failed because a server refused a request, and the lab has copies with placeholders. */
export function refusedCopyDoubts(
  { source, files }: LabFile,
  { command, result, ok }: CommandResult,
): Doubt[] {
  const status = ok === false ? REFUSAL.exec(result.stdout + result.stderr)?.[1] : undefined;
  if (status === undefined) return [];
  const copies = [...files].filter(([, text]) => HAS_PLACEHOLDER.test(text)).map(([name]) => name);
  if (copies.length === 0) return [];
  return [
    {
      kind: "guessed",
      what: `${source.file}:${command.line}: a request got status ${status}, possibly because placeholders replace credentials in the lab's copy of ${copies.join(", ")}`,
      remedy: "restore the values in the copy, or expect that status in the lab file",
    },
  ];
}
