/** `--report NAME.svg` of `bench` and `load`. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { meshwire } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const HOSTILE = '</text><script>alert("&amp;")</script>\u0007';
writeFileSync(
  join(directory, "lab.md"),
  `---
parameters: { delay: 1ms, label: plain }
segments: { lan: { subnet: 10.3.0.0/24, bandwidth: 1Mbit, latency: <delay> } }
machines: { client: { lan: 10.3.0.2 }, server: { lan: 10.3.0.3 } }
---
~~~console
server$ whoami --port 80 & # <label>
~~~
`,
);

const run = (line: string, ...more: string[]) =>
  meshwire(directory, [...line.split(" "), ..."--from client --to server:80 --jobs 1".split(" "), ...more]);

/** Returns the text of an image, after checking that it has only shapes and text, and that each tag is closed. */
async function textOf(line: string, ...more: string[]): Promise<string> {
  expect(await run(line, ...more, "--report", "plot.svg")).toMatchObject({ status: 0 });
  const svg = readFileSync(join(directory, "plot.svg"), "utf8");
  expect(svg).toMatch(/^<svg xmlns="http:\/\/www.w3.org\/2000\/svg" width="\d+" height="\d+"/);
  expect(svg).not.toMatch(/var\(|currentColor|NaN|undefined|&(?!#\d+;)|[^\P{Cc}\n]/u);
  const open: string[] = [];
  for (const [, end, name, empty] of svg.matchAll(/<(\/?)(\w*)[^<>]*?(\/?)>/g)) {
    expect(name).toMatch(/^(svg|title|g|rect|path|line|circle|text|tspan)$/);
    if (end) expect(open.pop()).toBe(name);
    else if (!empty) open.push(name);
  }
  expect(open).toEqual([]);
  expect(svg).not.toMatch(/(use|add) --set/);
  const text = svg.replace(/(<[^>]*>\s*)+/g, " ");
  return text.replace(/&#(\d+);/g, (_, code) => String.fromCharCode(code));
}

test("bars have their units, their names and the conditions, and a hostile name stays text", async () => {
  const text = await textOf("bench lab.md --streams 0 --set delay=1ms,50ms", "--set", `label=a,${HOSTILE}`);
  expect(text.replaceAll(" ", "")).toContain(`label=alabel=${HOSTILE.slice(0, -1)}\ufffd`);
  expect(text).toMatch(
    /idle \(ms\) .* ms .* Conditions: Linux 6.1, no server time, seed 1\. With delay=1ms: lan/s,
  );
});

test.each([
  [
    "--set delay=10ms,20ms,30ms",
    /idle \(ms\) .* ms 10ms 20ms 30ms delay .*Conditions: Linux 6.1, label=plain,/s,
  ],
  ["--set label=a,b", /Equal in all set-ups: Goodput Mbit\/s: 0.9.* label=a label=b/s],
  ["--seed 1", /Goodput Mbit\/s: 0.9.*Distribution of idle latency .* Latency \(ms\)/s],
])("bench %s has a plot", async (options, text) => {
  expect(await textOf(`bench lab.md --streams 0 ${options}`)).toMatch(text);
});

test("a load has its timeline, its events and its parameters", async () => {
  const command = `1s server$ : '${HOSTILE}'`;
  const text = await textOf("load lab.md --duration 9s", "--at", command, "--at", "2s lab$ crash server");
  expect(text).toMatch(
    /Requests per second failed successful .* 2 s .*\(2\) 2.0 s: lab\$ crash server .*powered off/s,
  );
  expect(text).toMatch(/<script>alert\("&amp;"\).*Measured with delay=1ms \(default\), label=plain/s);
});

test("several runs have a row each, up to a limit", async () => {
  const text = await textOf("load lab.md --duration 1s --set seed=1..26");
  expect(text).toMatch(/worst first .* seed=24 and 2 more.*The worst run: seed=1 /s);
});

test.each([
  ["bench lab.md", "plot.png"],
  ["bench lab.md --packet-rate", "plot.PDF"],
  ["bench lab.md", "r.xml"],
  ["load lab.md", "plot.jpg"],
])("%s rejects %s before the run", async (line, name) => {
  const { status, stdout, stderr } = await run(line, "--report", name);
  expect([status, stdout, existsSync(join(directory, name))]).toEqual([2, "", false]);
  expect(stderr).toMatch(/cannot write [A-Z]+;.*NAME\.svg.*NAME\.html/s);
});

test("each row has its median and p99, and the slowest of equal runs is the worst", async () => {
  const text = await textOf("load lab.md --duration 1s --set delay=1ms,100ms");
  expect(text).toMatch(/none, p50: \d{3} ms, p99: \d{3} ms .* none, p50: .*The worst run: delay=100ms/s);
});

test("a rough figure is labelled as in the table", async () => {
  expect(await textOf("bench lab.md --duration 10s --rate 20 --streams 1 --set delay=1ms,20ms")).toMatch(
    / ms [\d.]+ [\d.]+ delay=1ms .* about \d/,
  );
});

test("a slow URL gets the advice of a timeout, and no empty plots", async () => {
  const { stdout } = await run("load lab.md --rate 1 --duration 20s --set delay=600ms --report slow.svg");
  expect(stdout.replace(/\s+/g, " ")).toMatch(
    /try --timeout 5s, or a lower --rate.*stopped after 10 of 20 requests/,
  );
  expect(readFileSync(join(directory, "slow.svg"), "utf8")).not.toContain("Latency of successful");
});

test.each([
  ["old.svg", []],
  ["old.md", ["--packet-rate"]],
])("a broken path says that %s is not its report", async (name, more) => {
  writeFileSync(join(directory, name), "old");
  const line = `bench lab.md --from client --to 10.3.0.9:80 --jobs 1 --report ${name}`;
  const { stdout } = await meshwire(directory, [...line.split(" "), ...more]);
  expect(stdout.replace(/\s+/g, " ")).toContain(`nothing was measured. ${name} is from an earlier run.`);
});
