/** `--capture-format pcap`, `--snaplen` and `--capture-filter` in every command that writes captures. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { readCapture } from "../../src/engine/pcap/read-capture.ts";
import { requires } from "../support/requires.ts";
import { meshwire } from "./in-process.ts";
import { BIN, tempDirectory } from "./program.ts";

const directory = tempDirectory();
const at = (...names: string[]) => join(directory, ...names);
const PLAIN = "--capture-format=pcap";
const FILES = ["a__host__eth0.pcap", "b__host__eth0.pcap"];
const LAB = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }
---
\`\`\`console
b$ echo "events {} http { server { listen 80; return 200 ok; } }" > n.conf; nginx -c /root/n.conf
`;
const ENDLESS = 100_000;

type Command = "run" | "load" | "shell";

/** Returns the arguments and input with which a command captures this many requests in `OUT/COMMAND`. */
function invocation(command: Command, requests: number, out: string, options: string[]) {
  const loop = `for i in $(seq ${requests}); do curl -so /dev/null 10.1.0.2; sleep 0.01; done`;
  writeFileSync(at("lab.md"), `${LAB}${command === "run" ? `a$ ${loop}\n` : ""}\`\`\`\n`);
  const load = command === "load" ? ["http://10.1.0.2/", "--from=a", `--duration=${requests / 10}s`] : [];
  return {
    args: [BIN, command, "lab.md", ...load, "--captures", out, ...options],
    input: command === "shell" ? `@lab capture start shell\n@a ${loop}\n` : "",
  };
}

async function capture(command: Command, out: string, ...options: string[]): Promise<void> {
  const { args, input } = invocation(command, 3, out, options);
  const result =
    input === ""
      ? await meshwire(directory, args.slice(1))
      : spawnSync(process.execPath, args, { cwd: directory, input, encoding: "utf8" });
  expect(result.status, result.stderr).toBe(0);
}

/** Sends SIGINT once frames have reached the disk, and resolves to the exit status. */
async function interrupt(command: Command, out: string, ...options: string[]): Promise<number> {
  const { args, input } = invocation(command, ENDLESS, out, options);
  const child = spawn(process.execPath, args, { cwd: directory, stdio: ["pipe", "ignore", "ignore"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  child.stdin.end(input);
  const hasFrames = (name: string) => name.includes(`-${child.pid}/`) && statSync(at(out, name)).size > 0;
  await expect.poll(() => treeOf(out).some(hasFrames), { timeout: 60_000 }).toBe(true);
  child.kill("SIGINT");
  return (await once(child, "exit"))[0];
}

const treeOf = (name: string) => readdirSync(at(name), { recursive: true, encoding: "utf8" });
const framesOf = (...names: string[]) => readCapture(readFileSync(at(...names))).frames;

function tcpdump(...args: string[]): Buffer {
  const { status, stdout, stderr } = spawnSync("tcpdump", ["--nano", "-n", ...args], { maxBuffer: Infinity });
  expect(status, String(stderr)).toBe(0);
  return stdout;
}

describe.each(["run", "load", "shell"] as const)("%s", (command) => {
  beforeAll(() => capture(command, "full"));

  function expectPlainFiles(out: string): void {
    expect(readdirSync(at(out, command))).toEqual([".meshwire-files", ...FILES]);
    for (const name of FILES)
      expect(readFileSync(at(out, command, name))).toEqual(readFileSync(at("full", command, name)));
  }

  test("writes the pcap files of a full capture, and keeps them if a later write fails", async () => {
    await capture(command, "plain", PLAIN);
    expectPlainFiles("plain");
    const { args, input } = invocation(command, 150, "plain", [PLAIN]);
    const limited = ["-c", 'ulimit -f 50; exec "$@" 2>&1', "sh", process.execPath, ...args];
    const { status, stdout } = spawnSync("sh", limited, { cwd: directory, input, encoding: "utf8" });
    expect([status, stdout]).toEqual([2, expect.stringContaining(`${command}: File too large`)]);
    expectPlainFiles("plain");
  });

  test.each(["pcap", "pcapng"])(
    "selects the frames that tcpdump does: %s",
    requires("tcpdump"),
    async (format) => {
      const filter = "arp or (src port 80 and greater 100)";
      await capture(
        command,
        format,
        `--capture-format=${format}`,
        "--snaplen=60",
        `--capture-filter=${filter}`,
      );
      for (const name of format === "pcap" ? FILES : [...FILES, "all.pcapng", "connections.pcapng"]) {
        const selected = readCapture(tcpdump("-r", at("full", command, name), "-w-", filter)).frames;
        const written = readCapture(tcpdump("-r", at(format, command, name), "-w-")).frames;
        expect(selected.length).toBeGreaterThanOrEqual(3);
        expect(written).toEqual(selected.map((frame) => ({ ...frame, bytes: frame.bytes.subarray(0, 60) })));
      }
    },
  );

  test("completes its plain files on Ctrl-C", requires("tcpdump"), async () => {
    expect(await interrupt(command, "stopped", PLAIN)).toBe(130);
    expect(readdirSync(at("stopped", command))).toEqual([".meshwire-files", ...FILES]);
    for (const name of FILES) expect(String(tcpdump("-r", at("stopped", command, name)))).toContain("200 OK");
  });
});

test("load completes the files of all its threads on Ctrl-C, and starts no other run", async () => {
  expect(await interrupt("load", "threads", "--set=seed=1,2,3", "--jobs=2")).toBe(130);
  expect(treeOf("threads").filter((name) => /partial|^3/.test(name))).toEqual([]);
  const frames = readdirSync(at("threads")).flatMap((name) => framesOf("threads", name, "all.pcapng"));
  expect(frames.length).toBeGreaterThan(0);
});

test.each([
  ["host b", "host 10.1.0.2 or host fd01::2"],
  ["ip6 dst host b", "dst host fd01::2"],
  ["ip host b", "ip host 10.1.0.2"],
])("the filter '%s' selects the frames of '%s'", async (named, numeric) => {
  const lab = `---
segments: { lan: { subnet: 10.1.0.0/24, subnet6: "fd01::/64" } }
machines:
  a: { lan: { address: 10.1.0.1, address6: "fd01::1" } }
  b: { lan: { address: 10.1.0.2, address6: "fd01::2" } }
---
\`\`\`console
a$ ping -c 1 10.1.0.2; ping -c 1 fd01::2
\`\`\`
`;
  writeFileSync(at("dual.md"), lab);
  const selectedBy = async (filter: string) => {
    const args = ["run", "dual.md", "--captures=dual", PLAIN, `--capture-filter=${filter}`];
    expect((await meshwire(directory, args)).status).toBe(0);
    return framesOf("dual", "run", FILES[0]);
  };
  const [actual, expected] = [await selectedBy(named), await selectedBy(numeric)];
  expect(expected.length).toBeGreaterThan(0);
  expect(actual).toEqual(expected);
});
