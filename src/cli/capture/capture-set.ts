/** Streams the captures of a lab to their directories, and tells the user how to open them. */

import { join } from "node:path";
import type { NetworkCapture } from "../../engine/network-capture.ts";
import { viewOf } from "../../engine/packet/decode.ts";
import type { Recorder } from "../../engine/pcap/recorder.ts";
import { tcpFlagsAt } from "../../engine/trace/frame-fate.ts";
import { endpointsAt, innermostIp } from "../../engine/trace/inner-packet.ts";
import { TCP_ACK, TCP_SYN } from "../../engine/wire/tcp.ts";
import type { ControlPlaneCapture } from "../../lab/orchestrator.ts";
import { ORCHESTRATORS } from "../../lab/registry.ts";
import { fileNames } from "../io/file-name.ts";
import { CaptureFiles, type WrittenCapture } from "./capture-files.ts";

export class CaptureSet {
  readonly directory: string;
  private readonly managers: ControlPlaneCapture;
  private readonly files = new Map<NetworkCapture, CaptureFiles>();

  constructor(directory: string, managers: ControlPlaneCapture) {
    this.directory = directory;
    this.managers = managers;
  }

  /** Starts to write a capture that has no frames yet, in a subdirectory with its name. */
  add(capture: NetworkCapture): void {
    const names = [...this.files.keys(), capture].map(({ name }) => name);
    const files = new CaptureFiles(join(this.directory, fileNames(names, process.platform).at(-1)!), capture);
    this.files.set(capture, files);
    capture.streamAndSelect([files]);
  }

  /** Completes the files of a stopped capture. Throws FileError. */
  close(capture: NetworkCapture): WrittenCapture {
    return this.files.get(capture)!.close(this.managers.pcapng(capture));
  }

  /** Completes the files of all captures, which must have stopped. After an error, it discards the rest. */
  closeAll(): WrittenCapture[] {
    try {
      return [...this.files.keys()].map((capture) => this.close(capture));
    } finally {
      for (const files of this.files.values()) files.discard();
    }
  }
}

/**
 * Returns the lines that tell how to open a capture. With its default settings, Wireshark takes a packet that it sees
 * on several interfaces for a retransmission, so the plain command opens only the interface of the first client.
 */
export function viewingAdvice(
  { recorder }: NetworkCapture,
  { merged, interfaces, https }: WrittenCapture,
): string {
  const isNotLoopback = (id: number) => recorder.interfaces[id].name !== "lo";
  const id = firstClient(recorder) ?? [...interfaces.keys()].find(isNotLoopback);
  const single = id === undefined ? "" : `  One interface:  wireshark ${interfaces.get(id)}\n`;
  const decrypted = https === null ? "" : `  HTTPS:          wireshark ${https}\n`;
  return `${single}${decrypted}  All interfaces: npx meshwire wireshark ${merged}\n`;
}

/** Returns the interface on which the first TCP connection starts that is not control traffic. */
function firstClient(recorder: Recorder): number | undefined {
  const control = ORCHESTRATORS.flatMap(({ conventions }) =>
    conventions.controlPorts.map(({ port }) => port),
  );
  for (let i = 0; i < recorder.frameCount; i++) {
    const view = viewOf(recorder.frameBytes(i));
    const ip = innermostIp(view, recorder.frameLinkType(i));
    const isSyn = (tcpFlagsAt(view, ip) & (TCP_SYN | TCP_ACK)) === TCP_SYN;
    if (isSyn && !control.includes(endpointsAt(view, ip).dport)) return recorder.frameInterface(i);
  }
  return undefined;
}
