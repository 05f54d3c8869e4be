/** Tests the exit status, the errors and the clean-up of `meshwire live`. */
import { readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { RealProgram } from "../../support/real-lab.ts";
import { requires } from "../../support/requires.ts";
import { sampled } from "../../support/sample.ts";
import { BIN, meshwire, tempDirectory } from "../program.ts";
import { SMALL_LAB_FILE } from "./labs.ts";

const directory = tempDirectory();
const lab = join(directory, "lab.md");
writeFileSync(lab, SMALL_LAB_FILE);
const live = (...args: string[]) => meshwire(directory, ["live", lab, ...args]);

test.each([
  [["sh", "-c", "echo out; exit 3"], 3, "out\n"],
  [["sh", "-c", "kill -9 $$"], 137, ""],
  [["./missing"], 127, ""],
])("the command %j decides the exit status and has standard output to itself", (command, status, stdout) => {
  expect(live("--", ...command)).toMatchObject({ status, stdout });
});

test("passes SIGTERM on to the command, even in the command's first instant", requires("coreutils"), () => {
  const script = "trap 'kill $!; exit 7' TERM; sleep 60 >&- 2>&- & kill -TERM $PPID; wait";
  expect(live("--", "sh", "-c", script).status).toBe(7);
});

test("each --forward starts at the --from before it", requires("coreutils"), () => {
  const { stderr } = live(..."--from a --forward 0=b:1 --from b --forward 0=a:2/udp -- true".split(" "));
  expect(stderr).toMatch(/to 10.0.0.2:1 from a.\n.* to 10.0.0.1:2\/udp from b.\n.*not repeatable/);
});

test.each(
  sampled(
    [
      ["--forward 0=b:80", "add --from MACHINE"],
      ["--from c --forward 0=b:80", "unknown machine c; available: a, b"],
      ["--from a --forward 8080", "expected [HOST:]PORT=ADDRESS:PORT[/udp]"],
      ["--from a --forward 0=b:70000", "expected ports from 1 to 65535"],
      ["--from a --forward 0=c:80", "c is not an IP address or a machine"],
      ["--tap wan=10.0.0.9", "unknown segment wan; available: lan"],
      ["--tap lan=10.0.0.255", "expected a host address in 10.0.0.0/24"],
      ["--tap lan=10.0.0.2", "b has this address"],
    ],
    2,
  ),
)("rejects %s", (args, message) => {
  const { status, stderr } = live(...args.split(" "), "--", "true");
  expect([status, stderr]).toEqual([2, expect.stringContaining(message)]);
});

describe("--tap", requires("tap", "ping", "coreutils"), () => {
  test("gives the command a namespace on the segment, and leaves no process in it", async () => {
    // The background process keeps standard output open, so the result arrives only if it is killed.
    const script = "sleep 999 & readlink /proc/self/ns/net; ip -brief address; ping -c 1 -W 100 10.0.0.2";
    const args = ["live", lab, "--tap", "lan=10.0.0.9", "--", "sh", "-c", script];
    const { status, stdout } = await new RealProgram([process.execPath, BIN, ...args]).result;
    expect(stdout).toMatch(/^net:\[\d+\]\nlo .*\neth0 .* 10.0.0.9\/24 *\nPING.*\n64 bytes from 10.0.0.2/);
    expect(status).toBe(0);
    expect(stdout.split("\n")[0]).not.toBe(readlinkSync("/proc/self/ns/net"));
  });
});
