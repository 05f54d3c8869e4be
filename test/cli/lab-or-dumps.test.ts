/** Tests how `check` and `explain` tell node dumps from other files. */

import { mkdtempSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readLabOrDumps } from "../../src/cli/io/lab-or-dumps.ts";
import { DUMP_VERSION } from "../../src/lab/import/dump.ts";
import { convertDumps } from "../lab/import/convert.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const START = `@meshwire-dump ${DUMP_VERSION}\r\n@machine n1\r\n`;

function write(name: string, content: string | Uint8Array): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

test("a file that PowerShell has written is read as a dump", () => {
  const file = write("utf16.dump", Buffer.from(`\ufeff${START}`, "utf16le"));
  expect(() => readLabOrDumps("check", [file], null)).toThrow("the dump is truncated");
});

test("the error for a mix of files names the one that is not a dump", () => {
  const files = [write("good.dump", START), write("bad.dump", `Permission denied\n${START}`)];
  expect(() => readLabOrDumps("check", files, null)).toThrow("bad.dump does not start with @meshwire-dump");
});

const dumpOf = (name: string) =>
  convertDumps(new URL("../lab/import/fixtures/S01", import.meta.url).pathname, name);

/** Loads a directory with one good dump and the given file. */
function machinesWith(name: string, content: string | Uint8Array, sizeBytes?: number) {
  const dumps = mkdtempSync(join(directory, "dumps"));
  writeFileSync(join(dumps, "manager.txt"), dumpOf("swarm-manager"));
  writeFileSync(join(dumps, name), content);
  if (sizeBytes !== undefined) truncateSync(join(dumps, name), sizeBytes);
  return readLabOrDumps("check", [dumps], null).spec.machines.map((machine) => machine.name);
}

test.each([
  "utf8",
  "utf16le",
] as const)("a directory includes a dump with a byte order mark in %s", (encoding) => {
  expect(machinesWith("w", Buffer.from(`\ufeff${dumpOf("swarm-worker1")}`, encoding))).toContain(
    "swarm-worker1",
  );
});

test.each([
  ["w.dump", "ssh: connection refused\n"],
  ["w.dump.gz", "\x1f"],
  ["w.txt", ""],
  ["w.log", `Password: ${START}`],
])("a directory with the damaged dump %s is an error", (name, text) => {
  expect(() => machinesWith(name, text)).toThrow(
    `${name} ${text === "" ? "is empty" : "does not start with @meshwire-dump"}`,
  );
});

test("other files of a directory are ignored, whatever their size", () => {
  expect(machinesWith("big.pcap", "x", 600e6)).toEqual(["swarm-manager"]);
  expect(machinesWith("._w.dump", "x")).toEqual(["swarm-manager"]);
  expect(machinesWith("errors.log", "")).toEqual(["swarm-manager"]);
});

test("an input above the limit is rejected, even if it reports no size", () => {
  expect(() => machinesWith("w.dump", START, 600e6)).toThrow("w.dump: the file exceeds the limit of 64 MiB");
  expect(() => readLabOrDumps("check", ["/dev/zero"], null)).toThrow("exceeds the limit of 64 MiB");
});
