/** An echoed datagram without an IP ID is not a copy of its request. */
import { expect, test } from "vitest";
import { LINKTYPE_RAW, writePcapng } from "../../../src/pcap.ts";
import { equalFrames } from "../../../src/questions/stitch/keys.ts";
import { stitch } from "../../../src/questions/stitch/stitch.ts";
import { bytesSource } from "./captures.ts";

/** Reads `HOST:PORT>HOST:PORT`. */
function datagram(text: string, sec: number) {
  const [src, sport, dst, dport] = text.split(/[:>]/).map(Number);
  const header = [0x45, 0, 0, 29, 0, 0, 0, 0, 64, 17, 0, 0, 10, 0, 0, src, 10, 0, 0, dst];
  return { bytes: Uint8Array.of(...header, 0, sport, 0, dport, 0, 9, 0, 0, 1), sec, nsec: 0 };
}

test.each([
  ["an echo", "1:99>2:7 2:7>1:99", [[0], [1]]],
  ["an echo between equal ports", "1:7>2:7 2:7>1:7", [[0], [1]]],
  ["an echo whose reply comes first", "2:7>1:99 1:99>2:7 3:98>4:7", [[0], [1, 2]]],
  ["NAT of both ends", "1:99>2:7 3:5>4:7", [[0, 1]]],
  [
    "an echo through such NAT",
    "1:99>2:7 3:98>4:7 4:7>3:98 2:7>1:99",
    [
      [0, 1],
      [2, 3],
    ],
  ],
])("the groups of %s", (_, text, groups) => {
  const file = writePcapng({
    interfaces: [{ linkType: LINKTYPE_RAW }],
    frames: text.split(" ").map(datagram),
  });
  expect(equalFrames(stitch([bytesSource("a", file)], { unfiltered: true }).frames)).toEqual(groups);
});
