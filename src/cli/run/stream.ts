/** `run --stream`. A run never yields to the event loop, and its clock can wait, so it blocks until the reader takes each frame. */

import { constants, openSync } from "node:fs";
import { isatty } from "node:tty";
import type { EmulatedNetwork } from "../../engine/network.ts";
import type { RecordedInterface } from "../../engine/pcap/recorder.ts";
import { interfaceLabel } from "../../engine/trace/packet-fate.ts";
import { printNote } from "../../questions/output.ts";
import { withFileErrors } from "../../util/file-error.ts";
import { LiveCapture } from "../capture/live-capture.ts";
import { assertReplaceable, failOnTerminal, finishFile, STDOUT } from "../capture/stream-output.ts";
import { tryOutput } from "../io/failed-outputs.ts";
import { openOutput, writeAll } from "../io/interruption.ts";
import { succeeds } from "../io/system-errors.ts";
import type { Terminal } from "../io/terminal.ts";
import { isWindowsPipe } from "../windows-pipe.js";

const STDOUT_FD = 1;
/** The errors of a write after the reader has closed its end. */
const READER_LEFT = ["EPIPE", "EOF", "ECONNRESET"];

/** For a FIFO, it waits for a reader. Throws FileError and UsageError. */
function open(path: string): number {
  if (path === STDOUT) return isatty(STDOUT_FD) ? failOnTerminal() : STDOUT_FD;
  if (isWindowsPipe(path)) return withFileErrors(path, () => openSync(path, constants.O_WRONLY));
  assertReplaceable(path);
  return withFileErrors(path, () => openOutput(path, "w"));
}

/** libpcap stops at the first interface that has another link type than the first one. */
function tcpdumpNotes(interfaces: readonly RecordedInterface[]): string[] {
  const other = interfaces.find(({ linkType }) => linkType !== interfaces[0].linkType);
  if (other === undefined) return [];
  const file = `${interfaceLabel(other).replaceAll("/", "__")}.pcap`;
  return [
    `tcpdump cannot read this stream, because ${interfaceLabel(other)} has no Ethernet header. tshark and Wireshark can. For tcpdump, --captures DIR writes a file for each interface, such as ${file}`,
  ];
}

/**
 * Streams the network's frames to `path` from now on. The returned function sends the rest, and throws FileError if a
 * write has failed. A reader that leaves early does not end the run, whose status still counts.
 */
export function startStream(network: EmulatedNetwork, path: string, terminal: Terminal): () => void {
  const fd = open(path);
  let hasReader = true;
  const capture = new LiveCapture(network, {
    isFull: false,
    write(bytes) {
      if (hasReader) hasReader = succeeds(() => writeAll(fd, bytes), READER_LEFT);
    },
    send() {},
  });
  return () => {
    capture.stop();
    if (fd !== STDOUT_FD) tryOutput(() => withFileErrors(path, () => finishFile(fd, capture.writer)));
    for (const note of tcpdumpNotes(capture.interfaces)) printNote(note, terminal);
    capture.report(0, terminal);
  };
}
