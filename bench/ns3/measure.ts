/** Runs one side under GNU time, and checks that it did the work. */
import { execFile } from "node:child_process";
import { createReadStream, globSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { CaptureStream } from "../../src/engine/pcap/read-capture.ts";
import { sharedCore } from "../shared-core.ts";
import { MIB, type Side, type Work } from "./sides.ts";

const INTERFACES = 8;
/** The least size of a pcap file for each MiB or connection. A connection has ten frames of about 90 bytes. */
const MIN_FILE_BYTES = { bulk: MIB, short: 900 };

export interface Figures {
  /** User and system time of all threads, from the start of the process to its end. */
  readonly cpuSeconds: number;
  /** The peak resident set size. */
  readonly memoryBytes: number;
  /** The size of all pcap files. */
  readonly writtenBytes: number;
  /** The frames in the client's pcap file, or null without captures. */
  readonly frames: number | null;
}

async function countFrames(path: string): Promise<number> {
  const stream = new CaptureStream();
  let frames = 0;
  for await (const chunk of createReadStream(path)) frames += [...stream.push(chunk)].length;
  return frames;
}

/** Runs in `directory`, which must be empty. Rejects if the program fails or leaves out any work. */
export async function measure(side: Side, work: Work, directory: string): Promise<Figures> {
  const { stdout, stderr } = await promisify(execFile)(
    "taskset",
    ["-c", sharedCore(), "time", "-f", "\n%U %S %M", ...side.command(work)],
    // meshwire's code cache must not depend on the commands that the user ran before.
    { cwd: directory, env: { ...process.env, NODE_COMPILE_CACHE: join(dirname(directory), "cache") } },
  );
  const [user, system, memoryKib] = stderr.trimEnd().split("\n").at(-1)!.split(" ").map(Number);
  const completed = side.completed(work, stdout, directory);
  if (!(completed >= work.amount))
    throw new Error(`${side.name} completed only ${completed} of ${work.amount}`);
  // On both sides, the client's file sorts first.
  const files = globSync("**/*.pcap", { cwd: directory })
    .sort()
    .map((name) => join(directory, name));
  const sizes = files.map((path) => statSync(path).size);
  const complete = sizes.filter((size) => size >= work.amount * MIN_FILE_BYTES[work.kind]).length;
  if (work.isCaptured && complete !== INTERFACES)
    throw new Error(`${side.name} wrote ${complete} complete pcap files instead of ${INTERFACES}`);
  return {
    cpuSeconds: user + system,
    memoryBytes: memoryKib * 1024,
    writtenBytes: sizes.reduce((sum, size) => sum + size, 0),
    frames: work.isCaptured ? await countFrames(files[0]) : null,
  };
}
