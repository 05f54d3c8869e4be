import { checkLinkType, Dissector, PLAIN } from "../../src/analysis/dissect/dissect.ts";
import { readCapture } from "../../src/engine/pcap/read-capture.ts";

/**
 * Returns the lines that `tcpdump -nn -e -r` prints for a capture file, with times in UTC. Throws a
 * CaptureError that cites the file as `name`.
 */
export function pcapText(bytes: Uint8Array, name: string): string[] {
  const dissector = new Dissector({ ...PLAIN, link: true });
  const { frames, interfaces } = readCapture(bytes, name);
  return frames.flatMap((frame) => {
    const { linkType } = interfaces[frame.interfaceId];
    checkLinkType(linkType, name);
    return dissector.text(frame, linkType).split("\n");
  });
}
