/** Writes the site to a directory. It replaces only files that an earlier export wrote and nobody has changed. */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../../util/errors.ts";
import { ignoringErrors } from "../../util/unless-thrown.ts";
import { readOwnOutput, writeFileWithParents } from "../io/files.ts";

/** `{ version, files: { PATH: SHA-256 } }` */
const MANIFEST = "web/export.json";
const MANIFEST_VERSION = 1;

const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

const refusal = (path: string): UsageError =>
  new UsageError(
    `${path} is not part of an earlier export, or was changed since; move it, or choose another directory`,
    2,
  );

function readManifest(path: string): Readonly<Record<string, unknown>> {
  const text = readOwnOutput(path);
  const { version, files } = ignoringErrors(() => JSON.parse(text)) ?? {};
  if (version === MANIFEST_VERSION && typeof files?.["index.html"] === "string") return files;
  // The file is the user's own.
  throw refusal(path);
}

/** Returns the number of files. Throws FileError, and UsageError before any write if a user's file is in the way. */
export function exportSite(directory: string, files: ReadonlyMap<string, string>): number {
  const manifest = join(directory, MANIFEST);
  const exported = existsSync(manifest) ? readManifest(manifest) : {};
  for (const [name, text] of files) {
    const path = join(directory, name);
    const old = existsSync(path) ? readOwnOutput(path) : text;
    // An interrupted export leaves new files with the old manifest.
    if (old !== text && exported[name] !== sha256(old)) throw refusal(path);
  }
  const hashes = Object.fromEntries([...files].map(([name, text]) => [name, sha256(text)]));
  const all = new Map(files).set(MANIFEST, JSON.stringify({ version: MANIFEST_VERSION, files: hashes }));
  for (const [name, text] of all) writeFileWithParents(join(directory, name), text);
  return all.size;
}
