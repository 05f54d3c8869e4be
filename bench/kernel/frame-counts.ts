/** Checks that a side of a captured row has written each packet once for each interface, and measures its files. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { ETH_HLEN, ETH_P_IP, ethType } from "../../src/engine/wire/ethernet.ts";
import { ipProtocol, ipTotLen } from "../../src/engine/wire/inet.ts";
import { IPPROTO_UDP } from "../../src/engine/wire/ipv4.ts";
import { readCapture } from "../../src/pcap.ts";

/** The smallest frame: 64 bytes on the wire, with its checksum. */
export const FRAME_BYTES = 60;

/** Tells the benchmark's frames, also inside VXLAN, from ARP and gossip. */
function isMeasured({ buffer, byteOffset, length }: Uint8Array): boolean {
  if (length < FRAME_BYTES) return false;
  const view = new DataView(buffer, byteOffset + length - FRAME_BYTES);
  return (
    ethType(view, 0) === ETH_P_IP &&
    ipProtocol(view, ETH_HLEN) === IPPROTO_UDP &&
    ipTotLen(view, ETH_HLEN) === FRAME_BYTES - ETH_HLEN
  );
}

function countIn(file: string): number {
  let count = 0;
  for (const { bytes } of readCapture(readFileSync(file)).frames) if (isMeasured(bytes)) count++;
  return count;
}

const namesIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: "utf8" });

/** Returns the size of all pcap and pcapng files in `directory`. */
export function capturedBytes(directory: string): number {
  return namesIn(directory)
    .filter((name) => /\.pcap(ng)?$/.test(name))
    .reduce((sum, name) => sum + statSync(join(directory, name)).size, 0);
}

/** Throws unless exactly `interfaces` of the pcap files in `directory` have any of the packets, and each has all of them. */
export function expectCaptured(side: string, directory: string, interfaces: number, packets: number): void {
  const counts = namesIn(directory)
    .filter((name) => name.endsWith(".pcap"))
    .map((name) => ({ name, count: countIn(join(directory, name)) }))
    .filter(({ count }) => count > 0);
  if (counts.length === interfaces && counts.every(({ count }) => count === packets)) return;
  const found = counts.map(({ name, count }) => `\n  ${name}: ${count}`).join("");
  throw new Error(
    `${side}: expected ${packets} frames in each of ${interfaces} files, found${found || " none"}`,
  );
}
