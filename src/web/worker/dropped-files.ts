/** Opens the files that the user dropped on the start page. Their contents decide what they are, as on the command line. */

import { inputKind } from "../../lab/file/input-kind.ts";
import { hasFrontMatter } from "../../lab/import/saved-dump.ts";
import type { Given } from "../../questions/options.ts";
import { answer } from "../../questions/question.ts";
import type { Source } from "../../questions/stitch/frames.ts";
import { unpackedChunks } from "../../questions/stitch/gunzip.ts";
import { labsOfDumps, STITCH } from "../../questions/stitch/question.ts";
import { captureName } from "../../questions/stitch/stitch.ts";
import { joined } from "../../report/frame-table.ts";
import { stitchPage } from "../../report/stitch/report.ts";
import { decodeText } from "../../util/decode-text.ts";
import { UsageError } from "../../util/errors.ts";
import { distinct } from "../../util/group-by.ts";
import { unixText } from "../../util/plain-text.ts";
import type { HostFile, Opened } from "../messages.ts";
import { loadSource } from "./lab-source.ts";

const CHUNK_BYTES = 1 << 20;
const MAX_MIB = 64;
const OPTION_PLACES =
  "The start page has `--unfiltered` and `--filter`, and takes dumps together with captures.";

/** Only workers have it. */
declare const FileReaderSync: new () => { readAsArrayBuffer(blob: Blob): ArrayBuffer };

function* chunksOf(file: File): Generator<Uint8Array> {
  const reader = new FileReaderSync();
  for (let at = 0; at < file.size; at += CHUNK_BYTES)
    yield new Uint8Array(reader.readAsArrayBuffer(file.slice(at, at + CHUNK_BYTES)));
}

function isCapture(source: Source): boolean {
  const [start] = unpackedChunks(source);
  return start !== undefined && inputKind(source.path, start) === "capture";
}

function textOf(source: Source): HostFile {
  const chunks: Uint8Array[] = [];
  let totalBytes = 0;
  for (const chunk of unpackedChunks(source)) {
    totalBytes += chunk.length;
    if (totalBytes > MAX_MIB * 2 ** 20)
      throw new UsageError(`${source.path} exceeds the limit of ${MAX_MIB} MiB`, 2);
    chunks.push(chunk);
  }
  return { name: source.path, text: unixText(decodeText(joined(chunks))) };
}

/** Leaves out a file that was dropped twice, and numbers the others that have the same name. */
const distinctFiles = (files: readonly HostFile[]): HostFile[] =>
  distinct(files, ({ text }) => text).map((file, i, all) =>
    all.findIndex(({ name }) => name === file.name) < i ? { ...file, name: `${file.name} (${i + 1})` } : file,
  );

/** Gives captures the answer of `stitch`, with the other files as its `--dumps`. */
function openCaptures(sources: readonly Source[], others: readonly HostFile[], options: Given): Opened {
  const stray = others.find(({ name, text }) => inputKind(name, text) !== "dump");
  if (stray !== undefined) throw new UsageError(`${stray.name} is neither a capture nor a dump.`, 2);
  const dumps = others.length === 0 ? undefined : labsOfDumps(others);
  const report = stitchPage(answer(STITCH, { sources, dumps }, options));
  const file = [...sources.map(({ path }) => path), ...others.map(({ name }) => name)].join(", ");
  const advisesOption = report.verdict.remarks.some((text) => text.includes("--"));
  const remarks = [...report.verdict.remarks, ...(advisesOption ? [OPTION_PLACES] : [])];
  return { kind: "report", report: { ...report, file, verdict: { ...report.verdict, remarks } } };
}

/** Throws an Error with a message for the user. */
export function openFiles(dropped: readonly File[], stitchOptions: Given): Opened {
  const sources = dropped.map((file) => ({
    name: captureName(file.name),
    path: file.name,
    read: () => chunksOf(file),
  }));
  const captures = sources.filter(isCapture);
  const files = sources.filter((one) => !captures.includes(one)).map(textOf);
  if (captures.length > 0) return openCaptures(captures, distinctFiles(files), stitchOptions);
  const byKind = Object.groupBy(files, ({ name, text }) => inputKind(name, text));
  if (byKind.dump?.length === files.length) return { kind: "hosts", files: distinctFiles(files) };
  if (files.length === 1 && byKind.rules !== undefined) return { kind: "hosts", files };
  // A stack file can start like a lab file.
  const pages = byKind.lab?.filter(({ name }) => !/\.ya?ml$/i.test(name));
  const labs = files.length === 1 ? files : (pages ?? byKind.script ?? []);
  if (labs.length !== 1)
    throw new UsageError("Choose one lab file with its files, one rule file, dumps or captures.", 2);
  const others = files.filter((one) => one !== labs[0]);
  const lab = { ...labs[0], files: Object.fromEntries(others.map(({ name, text }) => [name, text])) };
  // The editor shows the errors of a lab file. Other text must not become stored work.
  if (!hasFrontMatter(lab.text)) loadSource(lab);
  return { kind: "lab", lab };
}
