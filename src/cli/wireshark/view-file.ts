/** `meshwire wireshark CAPTURE`: opens a capture file with the keys and ports that belong to it. */

import { existsSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { viewOf } from "../../engine/packet/decode.ts";
import type { CapturedFrame } from "../../engine/pcap/frame.ts";
import { MERGED_FILE, PACKETS_ONCE } from "../../engine/trace/merge.ts";
import { PACKETS_BY_LEG } from "../../engine/trace/path-frames.ts";
import { tunnelPortsInComment } from "../../engine/trace/tunnel-keys.ts";
import { ETH_HLEN, ETH_P_IPV6, ethType } from "../../engine/wire/ethernet.ts";
import { UsageError } from "../../util/errors.ts";
import { ignoringErrors } from "../../util/unless-thrown.ts";
import { type CaptureStart, readCaptureStart } from "../capture/capture-input.ts";
import { ESP_KEYS_FILE, HTTPS_FILE, MANAGERS_FILE, PATH_FILE } from "../capture/pcapng-files.ts";
import { readText } from "../io/files.ts";
import type { CaptureKind } from "./profile.ts";
import { startViewer } from "./viewer.ts";

/** The name of a lab's interface: MACHINE/NETNS/INTERFACE. */
const LAB_INTERFACE = /^[^/:]+\/[^/]+\/[^/]+$/;

const isIp6Frame = ({ bytes }: CapturedFrame): boolean =>
  bytes.length >= ETH_HLEN && ethType(viewOf(bytes), 0) === ETH_P_IPV6;

function kindOf(file: string, { interfaces, comment, frames }: CaptureStart): CaptureKind {
  if (comment.includes(PACKETS_BY_LEG)) return "path";
  const hasPacketIds = frames[0]?.packetId !== undefined;
  if (comment.includes(PACKETS_ONCE)) return hasPacketIds ? "connections" : "plain";
  // Earlier releases did not mark these two files.
  if (interfaces.length < 2 || [MANAGERS_FILE, HTTPS_FILE].includes(basename(file, ".gz"))) return "plain";
  return hasPacketIds || interfaces.every(({ name }) => LAB_INTERFACE.test(name)) ? "merged" : "plain";
}

/** A merged file with another name may have been moved away from its {@link HTTPS_FILE}. */
function mayHaveHttps(file: string, kind: CaptureKind): boolean {
  const name = basename(file, ".gz");
  if (name === HTTPS_FILE || (kind === "merged" && name !== MERGED_FILE)) return true;
  return existsSync(join(dirname(file), HTTPS_FILE));
}

const MAX_LISTED = 10;

/** `--captures` writes a directory for each capture, inside one for each set-up. */
const MAX_DEPTH = 2;

function capturesIn(directory: string, depth: number): string[] {
  // A directory that the user cannot read has nothing to offer.
  return ignoringErrors(() => readdirSync(directory, { withFileTypes: true }), []).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) return depth < MAX_DEPTH ? capturesIn(path, depth + 1) : [];
    return /\.(pcapng|p?cap)(\.gz)?$/.test(path) ? [path] : [];
  });
}

/** Lists the paths and then the other pcapng files first, because they have dozens of plain files beside them. */
function directoryError(directory: string): UsageError {
  const rank = (path: string): number =>
    basename(path) === PATH_FILE ? -1 : Number(!basename(path).includes(".pcapng"));
  const files = capturesIn(directory, 0).sort((a, b) => rank(a) - rank(b) || a.localeCompare(b));
  const start = `wireshark: ${directory} is a directory`;
  if (files.length === 0) return new UsageError(`${start} without captures; name a capture or a lab file`, 2);
  const rest = files.length > MAX_LISTED ? [`and ${files.length - MAX_LISTED} more`] : [];
  return new UsageError(
    [`${start}; name one of its captures:`, ...files.slice(0, MAX_LISTED), ...rest].join("\n  "),
    2,
  );
}

/** Resolves to the viewer's exit status. Throws FileError, CaptureError and UsageError. */
export async function viewFile(file: string, program: string, args: readonly string[]): Promise<number> {
  if (existsSync(file) && statSync(file).isDirectory()) throw directoryError(file);
  const start = await readCaptureStart(file);
  const kind = kindOf(file, start);
  const [keys, merged] = [ESP_KEYS_FILE, MERGED_FILE].map((name) => join(dirname(file), name));
  const traits = {
    kind,
    interfaceNames: start.interfaces.map(({ name }) => name),
    hasIp6: start.frames.some(isIp6Frame),
    mayHaveHttps: mayHaveHttps(file, kind),
    espKeys: existsSync(keys) ? readText(keys) : "",
    tunnelPorts: tunnelPortsInComment(
      kind !== "merged" && existsSync(merged) ? (await readCaptureStart(merged)).comment : start.comment,
    ),
  };
  return startViewer(program, ["-r", file, ...args], traits, "inherit").status;
}
