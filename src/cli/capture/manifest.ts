/**
 * The list of the files that meshwire wrote into a capture's directory. Each line has a fingerprint and a name, so a
 * file that the user has changed or replaced since no longer counts as meshwire's own.
 */
import { createHash } from "node:crypto";
import { closeSync, lstatSync, openSync, readdirSync, readFileSync, readSync } from "node:fs";
import { join } from "node:path";
import { CaptureError } from "../../engine/pcap/capture-error.ts";
import { PcapWriter } from "../../engine/pcap/pcap.ts";
import { CaptureStream } from "../../engine/pcap/read-capture.ts";
import { EPOCH_SECONDS } from "../../engine/sim/wall-clock.ts";

export const MANIFEST = ".meshwire-files";
/** A fingerprint covers the size of a file and this much of its start. */
const SAMPLE_BYTES = 1 << 17;
/** The length of a pcap file's header without the link type. */
const PCAP_PREFIX_BYTES = 20;
/** A lab's clock starts at EPOCH_SECONDS and runs for at most this long. */
const MAX_LAB_SECONDS = 104 * 86_400;
/** The end of the section header of meshwire's pcapng files: the application, and the end of the options. */
const OWN_SECTION = "\x04\0\x08\0meshwire\0\0\0\0";

const isRegularFile = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false })?.isFile() === true;

function sampleOf(path: string): Buffer {
  const fd = openSync(path, "r");
  try {
    const bytes = Buffer.allocUnsafe(SAMPLE_BYTES);
    return bytes.subarray(0, readSync(fd, bytes));
  } finally {
    closeSync(fd);
  }
}

export function fingerprintOf(path: string): string {
  const hash = createHash("sha256").update(sampleOf(path)).digest("hex");
  return `${hash.slice(0, 16)}-${lstatSync(path).size}`;
}

export interface Entry {
  readonly name: string;
  readonly fingerprint: string;
}

export function manifestText(entries: readonly Entry[]): string {
  return entries.map(({ name, fingerprint }) => `${fingerprint} ${name}\n`).join("");
}

/** Runs an action on a file, and returns false if it is refused. Windows refuses while another program has the file open. */
export function unlessHeld(action: () => void): boolean {
  try {
    action();
    return true;
  } catch (error) {
    if (["EBUSY", "EPERM"].includes((error as NodeJS.ErrnoException).code ?? "")) return false;
    throw error;
  }
}

/**
 * Returns meshwire's own files in a directory, and the listed ones that another program has locked against reading.
 * Earlier releases wrote no manifest; without one, those of the `wanted` names count whose contents show that a lab wrote them.
 */
export function ownFiles(directory: string, wanted: readonly string[]): { own: Entry[]; locked: Entry[] } {
  const at = (name: string) => join(directory, name);
  const own: Entry[] = [];
  const locked: Entry[] = [];
  if (!isRegularFile(at(MANIFEST))) {
    for (const name of wanted.filter((one) => isRegularFile(at(one))))
      unlessHeld(() => {
        if (isLabCapture(sampleOf(at(name)))) own.push({ name, fingerprint: fingerprintOf(at(name)) });
      });
    return { own, locked };
  }
  const present = new Set(readdirSync(directory));
  for (const line of new Set(readFileSync(at(MANIFEST), "utf8").split("\n"))) {
    const [, fingerprint, name] = /^(\S+) (.+)/s.exec(line) ?? [];
    if (!present.has(name) || !isRegularFile(at(name))) continue;
    const isRead = unlessHeld(() => {
      if (fingerprintOf(at(name)) === fingerprint) own.push({ name, fingerprint });
    });
    if (!isRead) locked.push({ name, fingerprint });
  }
  return { own, locked };
}

/** Reports whether a file starts with one of meshwire's headers and, if it is a pcap file, with a lab's time. */
function isLabCapture(start: Buffer): boolean {
  const stream = new CaptureStream();
  try {
    const [first] = stream.push(start);
    if (stream.format === "pcapng") return start.includes(OWN_SECTION, 0, "latin1");
    const prefix = new PcapWriter().finish().subarray(0, PCAP_PREFIX_BYTES);
    const seconds = first === undefined ? -1 : first.sec - EPOCH_SECONDS;
    return start.subarray(0, PCAP_PREFIX_BYTES).equals(prefix) && seconds >= 0 && seconds < MAX_LAB_SECONDS;
  } catch (error) {
    if (error instanceof CaptureError) return false;
    throw error;
  }
}
