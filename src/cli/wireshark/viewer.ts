/** Runs Wireshark or tshark with meshwire's profile, in a temporary configuration directory. */

import { type ChildProcess, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { accessSync, constants, mkdirSync, writeFileSync } from "node:fs";
import { constants as osConstants, tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { UsageError } from "../../util/errors.ts";
import { withFileErrors } from "../../util/file-error.ts";
import { ignoringErrors } from "../../util/unless-thrown.ts";
import { BAD_INPUT } from "../failure.ts";
import { handleSignals } from "../signals.ts";
import { temporaryPath } from "../temporary-files.js";
import { type CaptureTraits, PROFILE_NAME, profileFiles, WINDOW_SETTINGS } from "./profile.ts";

/** The installers for macOS and Windows do not add these directories to PATH. */
const INSTALL_DIRECTORIES = ["/Applications/Wireshark.app/Contents/MacOS", "C:\\Program Files\\Wireshark"];

/** Returns the path of `wireshark` or `tshark`. Throws UsageError if it is not installed. */
export function findViewer(name: string): string {
  const file = process.platform === "win32" ? `${name}.exe` : name;
  const directories = [...(process.env["PATH"] ?? "").split(delimiter), ...INSTALL_DIRECTORIES];
  const found = directories
    .filter((one) => one !== "")
    .map((one) => join(one, file))
    .find((path) => ignoringErrors(() => accessSync(path, constants.X_OK), false) !== false);
  if (found !== undefined) return found;
  const advice = [
    `${name} is not installed, or is not in PATH. To get it:`,
    `  Debian, Ubuntu:  sudo apt install ${name}`,
    "  Other systems:   https://www.wireshark.org/download.html",
    ...(name === "wireshark" ? ["With `--tshark`, this command uses tshark instead."] : []),
    "`meshwire pcap FILE` prints a capture without it.",
  ];
  throw new UsageError(advice.join("\n"), 2);
}

export interface Viewer {
  readonly child: ChildProcess;
  /** Resolves to the exit status, after the configuration directory has been removed. */
  readonly status: Promise<number>;
}

/** Starts a viewer. With `stdin: "pipe"`, the caller writes the capture to `child.stdin`. Throws FileError. */
export function startViewer(
  program: string,
  args: readonly string[],
  traits: CaptureTraits,
  stdin: "pipe" | "inherit",
): Viewer {
  const directory = join(tmpdir(), `meshwire-wireshark-${randomUUID()}`);
  const remove = temporaryPath(directory);
  withFileErrors(tmpdir(), () => writeConfiguration(directory, traits));
  // The handlers come first, so that no signal orphans the viewer.
  const restoreSignals = handleSignals((signal) => child.kill(signal));
  const child = spawn(program, ["-C", PROFILE_NAME, ...args], {
    stdio: [stdin, "inherit", "inherit"],
    env: { ...process.env, WIRESHARK_CONFIG_DIR: directory },
  });
  const status = new Promise<number>((resolve) => {
    child.on("error", () => resolve(BAD_INPUT));
    child.on("exit", (code, signal) => resolve(code ?? 128 + osConstants.signals[signal!]));
  }).finally(() => {
    restoreSignals();
    remove();
  });
  return { child, status };
}

/** Creates a configuration directory that has only the profile. */
function writeConfiguration(directory: string, traits: CaptureTraits): void {
  mkdirSync(directory, { mode: 0o700 });
  const profile = join(directory, "profiles", PROFILE_NAME);
  mkdirSync(profile, { recursive: true });
  for (const [name, text] of Object.entries(profileFiles(traits))) writeFileSync(join(profile, name), text);
  writeFileSync(join(directory, "recent_common"), WINDOW_SETTINGS);
}
