/** `meshwire wireshark CAPTURE`: opens a capture file with the keys and ports that belong to it. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { vxlanPortsInComment } from "../../engine/trace/merge.ts";
import { ESP_KEYS_FILE, HTTPS_FILE, MANAGERS_FILE, MERGED_FILE } from "../capture/capture-files.ts";
import { readCaptureStart } from "../capture/capture-input.ts";
import { readText } from "../io/files.ts";
import { startViewer } from "./viewer.ts";

/** Resolves to the viewer's exit status. Throws FileError and CaptureError. */
export async function viewFile(file: string, program: string, args: readonly string[]): Promise<number> {
  const { interfaces, comment } = await readCaptureStart(file);
  const [keys, merged] = [ESP_KEYS_FILE, MERGED_FILE].map((name) => join(dirname(file), name));
  const traits = {
    // These two files have several interfaces, but each connection on only one of them.
    isMerged: interfaces.length > 1 && !file.endsWith(MANAGERS_FILE) && !file.endsWith(HTTPS_FILE),
    mayHaveHttps: !file.endsWith(MERGED_FILE) || existsSync(join(dirname(file), HTTPS_FILE)),
    espKeys: existsSync(keys) ? readText(keys) : "",
    vxlanPorts: vxlanPortsInComment(
      comment === "" && existsSync(merged) ? (await readCaptureStart(merged)).comment : comment,
    ),
  };
  return startViewer(program, ["-r", file, ...args], traits, "inherit").status;
}
