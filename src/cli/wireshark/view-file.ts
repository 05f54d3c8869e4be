/** `meshwire wireshark CAPTURE`: opens a capture file with the keys and ports that belong to it. */
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { viewOf } from "../../engine/packet/decode.ts";
import type { CapturedFrame } from "../../engine/pcap/frame.ts";
import { MERGED_FILE, PACKETS_ONCE, vxlanPortsInComment } from "../../engine/trace/merge.ts";
import { ETH_HLEN, ETH_P_IPV6, ethType } from "../../engine/wire/ethernet.ts";
import { UsageError } from "../../util/errors.ts";
import { type CaptureStart, readCaptureStart } from "../capture/capture-input.ts";
import { ESP_KEYS_FILE, HTTPS_FILE, MANAGERS_FILE } from "../capture/pcapng-files.ts";
import { readText } from "../io/files.ts";
import type { CaptureKind } from "./profile.ts";
import { startViewer } from "./viewer.ts";

/** The name of a lab's interface: MACHINE/NETNS/INTERFACE. */
const LAB_INTERFACE = /^[^/:]+\/[^/]+\/[^/]+$/;

const isIp6Frame = ({ bytes }: CapturedFrame): boolean =>
  bytes.length >= ETH_HLEN && ethType(viewOf(bytes), 0) === ETH_P_IPV6;

function kindOf(file: string, { interfaces, comment, frames }: CaptureStart): CaptureKind {
  const hasPacketIds = frames[0]?.packetId !== undefined;
  if (comment.includes(PACKETS_ONCE)) return hasPacketIds ? "connections" : "plain";
  // Earlier releases did not mark these two files.
  if (interfaces.length < 2 || [MANAGERS_FILE, HTTPS_FILE].includes(basename(file, ".gz"))) return "plain";
  return hasPacketIds || interfaces.every(({ name }) => LAB_INTERFACE.test(name)) ? "merged" : "plain";
}

/** Resolves to the viewer's exit status. Throws FileError, CaptureError and UsageError. */
export async function viewFile(file: string, program: string, args: readonly string[]): Promise<number> {
  if (existsSync(join(file, MERGED_FILE)))
    throw new UsageError(
      `wireshark: ${file} is a directory; name one of its files, such as ${join(file, MERGED_FILE)}`,
      2,
    );
  const start = await readCaptureStart(file);
  const kind = kindOf(file, start);
  const [keys, merged] = [ESP_KEYS_FILE, MERGED_FILE].map((name) => join(dirname(file), name));
  const traits = {
    kind,
    interfaceNames: start.interfaces.map(({ name }) => name),
    hasIp6: start.frames.some(isIp6Frame),
    mayHaveHttps: basename(file, ".gz") !== MERGED_FILE || existsSync(join(dirname(file), HTTPS_FILE)),
    espKeys: existsSync(keys) ? readText(keys) : "",
    vxlanPorts: vxlanPortsInComment(
      kind !== "merged" && existsSync(merged) ? (await readCaptureStart(merged)).comment : start.comment,
    ),
  };
  return startViewer(program, ["-r", file, ...args], traits, "inherit").status;
}
