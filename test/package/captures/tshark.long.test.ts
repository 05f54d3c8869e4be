/** Validates capture files with tshark and tcpdump. */

import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeAll, describe, expect, test } from "vitest";
import { tempDirectory } from "../../cli/program.ts";
import { pcapText } from "../../support/pcap-text.ts";
import { requires } from "../../support/requires.ts";
import { CAPTURES_DIR, LABS, REQUEST_FILE, runShipped, shippedFiles } from "./shipped.ts";

const tempDir = tempDirectory();

const CHECKS = ["ip", "tcp", "udp"].flatMap((protocol) => ["-o", `${protocol}.check_checksum:TRUE`]);
/** A merged file contains each packet once per interface, which TCP analysis would report as retransmissions. */
const MERGED = ["-o", "tcp.analyze_sequence_numbers:FALSE"];
const FIELDS = [
  "frame.interface_name",
  "frame.comment",
  "_ws.malformed",
  ...["ip", "tcp", "udp", "icmp"].map((protocol) => `${protocol}.checksum.status`),
].flatMap((field) => ["-e", field]);
const BAD_CHECKSUM = /\b(0|Bad)\b/;

function tool(name: string, args: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync(name, args, {
    encoding: "utf8",
    maxBuffer: 1 << 28,
    env: { ...process.env, TZ: "UTC" },
  });
  expect(status, stderr).toBe(0);
  return stdout;
}

/** A warning that is expected, because some labs refuse connections on purpose. */
const EXPECTED_RESET = /Connection reset \(RST\)$/;

/**
 * Returns the {@link FIELDS} of each frame, and the warnings and errors of the expert report without their counts. One
 * run yields both, because tshark starts slowly.
 */
function dissect(file: string, options: readonly string[]): { frames: string[][]; warnings: string[] } {
  const args = ["-r", file, ...CHECKS, ...options, "-T", "fields", ...FIELDS, "-z", "expert,warn"];
  const lines = tool("tshark", args).split("\n");
  return {
    frames: lines.filter((line) => line.includes("\t")).map((line) => line.split("\t")),
    warnings: lines
      .filter((line) => /^ +\d+ +\S/.test(line) && !EXPECTED_RESET.test(line))
      .map((line) => line.trim().replace(/^\d+\s+/, "")),
  };
}

describe("tshark", requires("tshark"), () => {
  describe.each(shippedFiles(/\.pcapng$/))("reading %s", (name) => {
    let report: ReturnType<typeof dissect>;
    beforeAll(() => {
      report = dissect(
        fileURLToPath(new URL(name, CAPTURES_DIR)),
        name.endsWith("-path.pcapng") || name === REQUEST_FILE ? [] : MERGED,
      );
    });

    test("reports no malformed packets, bad checksums or warnings", () => {
      const isBad = ([, , malformed, ...checksums]: string[]) =>
        malformed !== "" || BAD_CHECKSUM.test(checksums.join());
      expect(report.frames.filter(isBad)).toEqual([]);
      expect(report.warnings).toEqual([]);
    });

    test("shows interface names and trace comments", () => {
      expect(report.frames.filter(([place]) => !/^[\w-]+\/[\w.-]+\/[\w.-]+$/.test(place))).toEqual([]);
      const mark =
        name === REQUEST_FILE
          ? /request \d+: api > db:5432/
          : /(^|\]\\n)(route|conntrack|nat|bridge|fdb|forward|filter|mangle)/;
      expect(report.frames.filter(([, comment]) => mark.test(comment))).not.toEqual([]);
    });
  });
});

const CAPTURING_LABS = LABS.filter((labName) =>
  shippedFiles().some((name) => name.startsWith(`${labName}-`) && name !== REQUEST_FILE),
);

describe.each(CAPTURING_LABS)("the per-interface files of captures/%s.md", (labName) => {
  let written: { name: string; path: string }[] | undefined;
  /** Runs the lab on first use, so that it does not run if both tests are skipped. */
  const files = () =>
    (written ??= runShipped(labName).live.captures.flatMap((capture) =>
      capture.files().map(({ name }) => {
        const path = join(tempDir, `${labName}-${capture.name}-${name}`);
        writeFileSync(path, capture.pcap(name));
        return { name, path };
      }),
    ));

  test(
    "raise no tshark warnings on the client's interface, with TCP analysis enabled",
    requires("tshark"),
    () => {
      for (const { path } of files().filter(({ name }) => name.startsWith("client__")))
        expect(dissect(path, []).warnings, path).toEqual([]);
    },
  );

  test("are printed identically by tcpdump and meshwire, without errors", requires("tcpdump"), () => {
    const paths = files().map(({ path }) => path);
    // A shell starts a program much faster than this large process does.
    tool("sh", ["-ec", 'for file; do tcpdump -nn -e -r "$file" >"$file.txt"; done', "sh", ...paths]);
    for (const path of paths) {
      const text = readFileSync(`${path}.txt`, "utf8");
      expect(text, path).toBe(
        pcapText(readFileSync(path), path)
          .map((line) => `${line}\n`)
          .join(""),
      );
      expect(text, path).not.toMatch(/bad.cksum|\[\||invalid|truncated/);
    }
  });
});
