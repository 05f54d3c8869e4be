/** Two sites use 10.1.0.0/24, and the server's firewall drops the request. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { processTerminal } from "../../../src/cli/io/terminal.ts";
import { stitchFiles } from "../../../src/cli/stitch/stitch.ts";
import { RECORDINGS } from "./captures.ts";

test("dumps with the same addresses still predict the rule", () => {
  const directory = mkdtempSync(join(tmpdir(), "meshwire-same-subnet-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const recorded = (file: string): string => join(RECORDINGS, "same-subnet", `${file}.gz`);
  for (const file of ["r1.dump", "r2.dump", "srv.dump"])
    writeFileSync(join(directory, file), gunzipSync(readFileSync(recorded(file))));
  let text = "";
  const write = (more: string): void => void (text += more);
  const flags = { dumps: [directory], packets: false, unfiltered: true };
  const status = stitchFiles(["cli.pcap", "srv.pcap"].map(recorded), flags, {
    ...processTerminal(),
    out: write,
    err: write,
  });
  expect(text.replace(/\s+/g, " ")).toMatch(/ends at srv: .* -j DROP/);
  expect(status).toBe(1);
});
