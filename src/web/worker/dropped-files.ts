/** Opens the files that the user dropped on the start page. Their contents decide what they are, as on the command line. */

import { loadDumps } from "../../lab/file/dumps.ts";
import { inputKind } from "../../lab/file/input-kind.ts";
import { hasFrontMatter } from "../../lab/import/saved-dump.ts";
import { CHECK, isAboutCluster } from "../../questions/check.ts";
import type { Given } from "../../questions/options.ts";
import { answer } from "../../questions/question.ts";
import type { Source } from "../../questions/stitch/frames.ts";
import { unpackedChunks } from "../../questions/stitch/gunzip.ts";
import { STITCH } from "../../questions/stitch/question.ts";
import { captureName } from "../../questions/stitch/stitch.ts";
import { checkReport } from "../../report/check-report.ts";
import { joined } from "../../report/frame-table.ts";
import { stitchPage } from "../../report/stitch/report.ts";
import { decodeText } from "../../util/decode-text.ts";
import { UsageError } from "../../util/errors.ts";
import { unixText } from "../../util/plain-text.ts";
import type { HostFile, Opened } from "../messages.ts";
import { loadSource, quietSubject } from "./lab-source.ts";

const CHUNK_BYTES = 1 << 20;
const MAX_MIB = 64;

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

/** The dumps of a cluster get the answer of `check`, and others their table of ports. */
function openDumps(files: readonly HostFile[]): Opened {
  const loaded = loadDumps(files, null);
  if (files.length === 1 || !isAboutCluster(loaded.spec, {})) return { kind: "hosts", files };
  const subject = quietSubject(loaded);
  return { kind: "report", report: checkReport(loaded, subject.live.lab, answer(CHECK, subject, {})) };
}

/** Throws an Error with a message for the user. */
export function openFiles(dropped: readonly File[], stitchOptions: Given): Opened {
  const sources = dropped.map((file) => ({
    name: captureName(file.name),
    path: file.name,
    read: () => chunksOf(file),
  }));
  if (sources.some(isCapture))
    return {
      kind: "report",
      report: stitchPage(answer(STITCH, { sources, dumps: undefined }, stitchOptions)),
    };
  const files = sources.map(textOf);
  const byKind = Object.groupBy(files, ({ name, text }) => inputKind(name, text));
  if (byKind.dump?.length === files.length) return openDumps(files);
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
