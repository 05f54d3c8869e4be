/** `stitch`: follows packets through the captures of real machines. */

import { type DumpFile, loadDumps } from "../../lab/file/dumps.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import { NotModelledError, ScenarioError, UsageError } from "../../util/errors.ts";
import { aList, aSwitch, aText } from "../options.ts";
import type { Question } from "../question.ts";
import type { Source } from "./frames.ts";
import { predict } from "./predict.ts";
import { type Stitched, stitch } from "./stitch.ts";
import { stitchText } from "./text.ts";

const OPTIONS = {
  filter: aText("expression", "examine only the connections that match a tcpdump filter"),
  unfiltered: aSwitch(
    "declare that tcpdump ran without a filter, so that a missing packet counts as evidence",
  ),
  dumps: aList("path", "node dump, or directory of dumps, to predict the dropping rule"),
};

export interface Captures {
  readonly sources: readonly Source[];
  /** The lab of `--dumps`, or one for each dump if they do not fit into one network. */
  readonly dumps: readonly LoadedLabFile[] | undefined;
}

/** Returns the `dumps` of {@link Captures}. */
export function labsOfDumps(files: readonly DumpFile[]): LoadedLabFile[] {
  try {
    return [loadDumps(files, null)];
  } catch (error) {
    if (![ScenarioError, UsageError, NotModelledError].some((kind) => error instanceof kind)) throw error;
    // A replay stays in one machine. A dump that is itself invalid fails again here.
    return files.map((file) => loadDumps([file], null));
  }
}

export const STITCH: Question<typeof OPTIONS, { stitched: Stitched }, Captures> = {
  name: "stitch",
  help: {
    group: "captures",
    summary: "follow packets through the captures of several machines",
    description:
      "Follow each packet through the tcpdump files of several machines, across NAT and tunnels, and report where failed connections were last seen. Record each file with `tcpdump -i any -s 256 -w NAME.pcap`.",
    example: "client.pcap router.pcap server.pcap",
    files: "pcap or pcapng files, optionally gzipped, as FILE or NAME=FILE",
  },
  options: OPTIONS,
  claim: null,

  ask({ sources, dumps }, options, { progress }) {
    progress("joining the captures");
    const stitched = stitch(sources, options);
    if (dumps !== undefined) predict(stitched, ...dumps);
    if (dumps !== undefined && dumps.length > 1)
      stitched.notes.push(
        "The dumps do not fit into one network, as when two sites use the same subnet. Each prediction uses only the dump of its own machine.",
      );
    const { connections, doubts, notes } = stitched;
    return { result: { stitched, notes }, isRefuted: connections.some(({ stop }) => stop !== null), doubts };
  },

  print: ({ stitched }, output) => output.out(stitchText(stitched)),
};
