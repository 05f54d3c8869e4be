/** `run --stream`, with real readers at the end of a pipe. */

import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readCapture } from "../../src/engine/pcap/read-capture.ts";
import { requires, SYSTEM_PATH } from "../support/requires.ts";
import { meshwire } from "./in-process.ts";
import { BIN, tempDirectory } from "./program.ts";

const root = tempDirectory();

/** The download is larger than a pipe's buffer. */
function writeLab(command = "true"): void {
  const source = `---
segments: { lan: { subnet: 10.0.0.0/24 } }
machines: { a: { lan: 10.0.0.1 }, b: { lan: 10.0.0.2 } }
---
~~~console
b$ whoami --port 80 &
a$ ${command}
a$ curl -s 'b/data?size=200000' | wc -c
200000
~~~
`;
  writeFileSync(join(root, "lab.md"), source);
}

function pipeInto(reader: string) {
  const script = `{ "$0" "$1" run lab.md --stream -; echo "status $?" >&2; } | ${reader}`;
  const env = { ...process.env, PATH: SYSTEM_PATH };
  return spawnSync("sh", ["-c", script, process.execPath, BIN], { cwd: root, encoding: "utf8", env });
}

test(
  "a late reader gets the frames of a file, and the text goes to standard error",
  requires("coreutils", "tcpdump"),
  async () => {
    writeLab();
    expect((await meshwire(root, ["run", "lab.md", "--stream", "all.pcapng"])).stdout).toContain(
      "all as expected",
    );
    const { frames } = readCapture(readFileSync(join(root, "all.pcapng")));
    const { stdout, stderr } = pipeInto("{ sleep 1; tcpdump -nr -; }");
    expect(stdout.match(/^\d\d:/gm)).toHaveLength(frames.length);
    expect(stdout).toContain("GET /data");
    expect(stderr).toMatch(/all as expected.*status 0/s);
  },
);

test("a reader that leaves early does not change the result", requires("coreutils"), () => {
  writeLab();
  expect(pipeInto("head -c 100 >/dev/null").stderr).toMatch(/The run passes.*\nstatus 0\n$/);
});

test("a VPN device gets a note that names a file for tcpdump", async () => {
  writeLab("ip link add wg0 type wireguard; ip link set wg0 up");
  const { stderr } = await meshwire(root, ["run", "lab.md", "--stream", "all.pcapng"]);
  expect(stderr).toMatch(/tcpdump cannot read this stream.*a__host__wg0\.pcap/s);
});

test.each([
  ["run lab.md --captures -", "meshwire run LAB --stream -"],
  ["shell lab.md --captures -", "meshwire shell LAB --stream -"],
  ["bench lab.md --captures -", "meshwire run LAB --stream -"],
  ["run lab.md --stream - --json /dev/stdout", "both name standard output"],
  ["run lab.md --stream lab.md", "lab.md"],
])("`%s` is rejected", async (line, text) => {
  writeLab();
  expect(await meshwire(root, line.split(" "))).toMatchObject({
    status: 2,
    stderr: expect.stringContaining(text),
  });
});
