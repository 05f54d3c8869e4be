/** `--captures` of a question writes the traffic behind its answer, and does not change that answer. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { compileFilter } from "../../src/analysis/filter/filter.ts";
import { CaptureStream } from "../../src/engine/pcap/read-capture.ts";
import { clusterText, nodeAddress, PUBLISHED_PORT } from "../support/cluster.ts";
import { runsAll, withFurther } from "../support/sample.ts";
import { meshwire } from "./in-process.ts";
import { BIN, tempDirectory } from "./program.ts";

const root = tempDirectory();
const ENDS = "--from a --to 203.0.113.2:80";

const natLab = (command = "true", gateway = "nat: aws-nat"): string => `---
parameters: { loss: 0% }
segments:
  lan: { subnet: 10.1.0.0/24 }
  wan: { subnet: 203.0.113.0/24, bandwidth: 500kbit, latency: 10ms, queue: 20000, loss: <loss> }
machines: { a: { lan: 10.1.0.2 }, r: { lan: 10.1.0.1, wan: 203.0.113.1, ${gateway} }, b: { wan: 203.0.113.2 } }
---
~~~console
b$ whoami --port 80 &
r$ ${command}
~~~
`;
const routed = (rule: string): string => natLab(`iptables ${rule}`, "forward: true");
const DROPPED = routed("-A FORWARD -j DROP");

test.each(
  withFurther(
    [
      [`trace ${ENDS}`, "request", /Delivered via b/, natLab()],
      [`explain ${ENDS}`, "request", /Dropped by/, DROPPED],
      [`check ${ENDS}`, "connection", /Dropped by/, DROPPED],
      [`check ${ENDS}`, "idle-client-speaks", /the client ends the silence/, natLab()],
      [
        `check ${ENDS}`,
        "large-response",
        /Dropped by/,
        routed("-A FORWARD -i eth1 -m length --length 1000: -j DROP"),
      ],
      [
        `check ${ENDS}`,
        "over-capacity",
        /drop/,
        routed("-t nat -A POSTROUTING -p tcp -j MASQUERADE --to-ports 2000-2019"),
      ],
      [
        "check",
        "failed-call-1",
        /Dropped by/,
        clusterText({ commands: ["n2$ iptables -I INPUT -p udp --dport 4789 -j DROP"] }),
      ],
      [`bench ${ENDS}`, "connection", /Dropped by/, DROPPED],
    ],
    [
      [
        `check --from client --to ${nodeAddress(1)}:${PUBLISHED_PORT}`,
        "idle-client-speaks",
        /ends the silence/,
        clusterText({}),
      ],
      [
        `bench ${ENDS} --set loss=2%,0% --seed 1 --jobs 1`,
        "1-loss-2/upload",
        /the measurement starts/,
        natLab(),
      ],
    ],
  ),
)("%s opens %s", async (line, name, comment, lab) => {
  const out = `out${readdirSync(root).length}`;
  writeFileSync(join(root, "lab.md"), lab);
  const plain = await meshwire(root, [...line.split(" "), "lab.md"]);
  const captured = await meshwire(root, [...line.split(" "), "lab.md", "--captures", out]);
  const [answer, list] = captured.stdout.split("\nCaptures in ");
  expect({ ...captured, stdout: answer }).toEqual(plain);
  expect(list).toMatch(new RegExp(`meshwire wireshark ${out}/${name}/all.pcapng\n$`));
  const frames = ["all", "connections"].flatMap((file) =>
    new CaptureStream().push(readFileSync(join(root, out, name, `${file}.pcapng`))),
  );
  expect(frames.some((frame) => comment.test(frame.comment))).toBe(true);
  // At the end of a part, packets go on without frames.
  expect(frames.filter((frame) => /; [ab]: (undo )?SNAT|SNAT [^\n;]* on [ab]\b/.test(frame.comment))).toEqual(
    [],
  );
  expect(frames.length).toBeLessThan(10_000);
});

test.each([
  ["--snaplen 96", "--snaplen needs --captures"],
  ["--captures lab.md/out", "lab.md"],
  ["--captures out --capture-filter prot", "--capture-filter"],
])("trace rejects %s", async (options, message) => {
  writeFileSync(join(root, "lab.md"), natLab());
  expect(await meshwire(root, `trace lab.md ${ENDS} ${options}`.split(" "))).toMatchObject({
    status: 2,
    stdout: "",
    stderr: expect.stringContaining(message),
  });
});

/** Returns the frames of a file that match a filter of tcpdump. */
function framesOf(file: string, expression: string) {
  const matches = compileFilter(expression, { hosts: () => [], netmask: 0 });
  return new CaptureStream()
    .push(readFileSync(join(root, file)))
    .filter(({ bytes }) => matches(bytes, new DataView(bytes.buffer, bytes.byteOffset), 0, bytes.length));
}

const RESETS = "tcp[tcpflags] & tcp-rst != 0";

if (runsAll())
  test("bench captures the requests of both p99 figures, and most of a transfer at the client alone", async () => {
    writeFileSync(join(root, "lab.md"), natLab());
    await meshwire(
      root,
      `bench lab.md ${ENDS} --set loss=2% --seed 1 --captures slow --json slow.json`.split(" "),
    );
    const { network, loaded } = JSON.parse(readFileSync(join(root, "slow.json"), "utf8"));
    for (const [name, { requestMs }] of Object.entries({ requests: network, load: loaded })) {
      const file = `slow/${name}/a__host__eth0.pcap`;
      const comments = framesOf(`slow/${name}/all.pcapng`, "tcp").map(({ comment }) => comment);
      const timesMs = comments
        .join()
        .match(/(?<=request from port )\d+(?= takes)/g)!
        .map((port) => {
          const [syn] = framesOf(file, `src port ${port}`);
          const [response] = framesOf(file, `dst port ${port} and greater 150`);
          return 1e3 * (response.sec - syn.sec) + (response.nsec - syn.nsec) / 1e6;
        });
      expect(timesMs).toHaveLength(11);
      expect(timesMs).toContainEqual(expect.closeTo(requestMs.p99, 1));
    }
    expect(framesOf("slow/upload/a__host__eth0.pcap", "tcp").length).toBeGreaterThan(3000);
    expect(framesOf("slow/upload/r__host__eth1.pcap", "tcp").length).toBeLessThan(200);
  });

test("check leaves out the resets with which it ends its connections", async () => {
  writeFileSync(join(root, "lab.md"), natLab());
  const { stdout } = await meshwire(root, `check lab.md ${ENDS} --captures clean`.split(" "));
  expect(stdout).toContain("wireshark clean/idle-client-speaks/connections.pcapng");
  expect(framesOf("clean/connection/all.pcapng", RESETS)).toEqual([]);
  expect(framesOf("clean/idle-client-speaks/b__host__eth0.pcap", RESETS)).toEqual([]);
  expect(framesOf("clean/idle-client-speaks/a__host__eth0.pcap", RESETS)).toHaveLength(1);
});

test("a capture that cannot be written is reported after the answer", async () => {
  writeFileSync(join(root, "lab.md"), natLab());
  mkdirSync(join(root, "blocked"));
  writeFileSync(join(root, "blocked/request"), "");
  const words = `trace lab.md ${ENDS}`.split(" ");
  expect(await meshwire(root, [...words, "--captures", "blocked"])).toMatchObject({
    status: 2,
    stdout: (await meshwire(root, words)).stdout,
    stderr: expect.stringContaining("blocked/request"),
  });
});

test("load prints its table and writes its JSON before that error", async () => {
  writeFileSync(join(root, "lab.md"), natLab());
  const words = ["load", "lab.md", ...ENDS.split(" "), "--duration", "1s", "--captures", "blocked-load"];
  const { stdout } = await meshwire(root, words);
  const [, directory] = /wireshark (\S+)[\\/]path\.pcapng/.exec(stdout)!;
  rmSync(join(root, directory), { recursive: true });
  writeFileSync(join(root, directory), "");
  expect(await meshwire(root, [...words, "--json", "load.json"])).toMatchObject({
    status: 2,
    stdout: stdout.slice(0, stdout.indexOf("\nOpen the capture")),
    stderr: expect.stringContaining("the answer is complete, but its captures are not"),
  });
  expect(JSON.parse(readFileSync(join(root, "load.json"), "utf8")).runs).toHaveLength(1);
});

test("SIGINT ends a question that is writing a capture, and removes the partial files", async ({
  onTestFinished,
}) => {
  writeFileSync(join(root, "lab.md"), natLab().replace("500kbit", "1Gbit"));
  mkdirSync(join(root, "cut"));
  const args = [BIN, "trace", "lab.md", "--from", "a", "--captures", "cut", "ping -q -i 0.001 -c 9999999 b"];
  const child = spawn(process.execPath, args, { cwd: root, stdio: "ignore" });
  onTestFinished(() => void child.kill("SIGKILL"));
  const files = (): string => readdirSync(join(root, "cut"), { recursive: true }).join();
  await expect.poll(files, { timeout: 60_000 }).toContain("partial");
  child.kill("SIGINT");
  expect(await once(child, "close")).toEqual([null, "SIGINT"]);
  expect(files()).not.toMatch(/partial|pcap/);
});
