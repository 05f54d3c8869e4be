/**
 * On generated labs, every output of a command has the verdict of its exit status: the text, the JSON, the page and the
 * image. And no pass stands beside a row that failed.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Verdict } from "../../src/lab/verdict.ts";
import type { ReportPage } from "../../src/report/model.ts";
import { Prng } from "../../src/util/prng.ts";
import { clusterText } from "../support/cluster.ts";
import { sampleSize } from "../support/sample.ts";
import { meshwire } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const VERDICTS: readonly Verdict[] = ["true", "false", "undecided"];
const VIP = "10.1.0.1:80";

/** Each seed takes the next of these, so that a few seeds meet all. */
const FAULTS: readonly (readonly string[])[] = [
  [],
  ["b$ pkill whoami"],
  ["lb$ iptables -A MISSING -j DROP"],
  ["lb$ iptables -A INPUT -p tcp --dport 80 -j REJECT"],
  ["lb$ ipvsadm --set 100 0 0"],
  ["lb$ iptables -A FORWARD -p tcp --dport 58000:65535 -j DROP"],
  ["a$ iptables -A OUTPUT -m length --length 1000: -j DROP"],
];

const pick = <T>(random: Prng, values: readonly T[]): T => values[random.below(values.length)];

function labOf(random: Prng, seed: number, last: readonly string[] = []): string {
  const lines = [
    ...["a", "b"].map((name) => `${name}$ whoami --port 80 >/dev/null 2>&1 &`),
    `lb$ ipvsadm -A -t ${VIP} -s rr; for i in 1 2; do ipvsadm -a -t ${VIP} -r 10.2.0.1$i -m; done`,
    ...FAULTS[seed % FAULTS.length],
    ...last,
  ];
  return `---
seed: ${seed + 1}
segments:
  out: { subnet: 10.1.0.0/24, bandwidth: 1Mbit, queue: 32k, latency: ${1 + random.below(20)}ms, loss: ${pick(random, [0, 0, 0.0001])} }
  in: { subnet: 10.2.0.0/24 }
machines:
  client: { out: 10.1.0.9 }
  lb: { out: 10.1.0.1, in: 10.2.0.1, forward: true }
  a: { in: 10.2.0.11 }
  b: { in: 10.2.0.12 }
---
~~~console
${lines.join("\n")}
~~~
`;
}

/** Reads the verdict of a headline as a person would. A command without expected output asserts nothing. */
function verdictIn(line: string): Verdict | string {
  if (/undecided|could not run/i.test(line)) return "undecided";
  if (/\bfails\b|not as expected|does not work/.test(line)) return "false";
  return /\b(works|passes|measured|as expected|No problems)\b/.test(line) ? "true" : line;
}

/** Runs a command, and checks its JSON against its status. `report` is the name of the file for `--report`. */
async function outputsOf(lab: string, [name, ...options]: readonly string[], report?: string) {
  const directory = tempDirectory();
  const read = (file: string): string => readFileSync(join(directory, file), "utf8");
  writeFileSync(join(directory, "lab.md"), lab);
  const files = ["--json", "out.json", ...(report === undefined ? [] : ["--report", report])];
  const { status, stdout } = await meshwire(directory, [name, "lab.md", ...options, ...files]);
  const [verdict, json] = [VERDICTS[status], JSON.parse(read("out.json"))];
  expect([json.verdict, json.ok]).toEqual([verdict, status === 0]);
  const written = report !== undefined && existsSync(join(directory, report)) ? read(report) : null;
  return { verdict, json, lines: stdout.trimEnd().split("\n"), written };
}

const dataOf = (page: string) =>
  JSON.parse(/<script type="application\/json"[^>]*>(.*)<\/script>/.exec(page)![1]);

/** Returns the line below the title of an image. */
const firstTextOf = (svg: string): string =>
  [...svg.matchAll(/<text[^>]*>(.*?)<\/text>/gs)][1][1].replace(/<[^>]*>/g, " ");

/** The commands of `bench` and `load` write a page or an image, and those start with the text's first line. */
async function measured(seed: number, random: Prng, words: readonly string[]) {
  const report = pick(random, ["out.html", "out.svg"]);
  const common = ["--from", "client", "--to", VIP, "--jobs", "1"];
  const outputs = await outputsOf(labOf(random, seed), [...words, ...common], report);
  const { verdict, lines, written } = outputs;
  expect(verdictIn(lines[0])).toBe(verdict);
  // `bench` writes no report if it has measured nothing.
  if (written === null) expect(verdict).not.toBe("true");
  else
    expect(verdictIn(report === "out.svg" ? firstTextOf(written) : dataOf(written).verdict.headline)).toBe(
      verdict,
    );
  return outputs;
}

const seeds = Array.from({ length: sampleSize(FAULTS.length, 10 * FAULTS.length) }, (_, i) => i);

describe.each(seeds)("with seed %i", (seed) => {
  test("run", async () => {
    const random = new Prng(seed, "verdicts");
    const request = [`client$ curl -s -m 2 -o /dev/null -w '%{http_code}\\n' ${VIP}`, "200"];
    const endings = [[], ["client$ echo 1", "2"], ["root@client:~# frobnicate"]];
    const lab = labOf(random, seed, [...request, ...request, ...endings[seed % endings.length]]);
    const { verdict, json, lines, written } = await outputsOf(lab, ["run"], "out.html");
    const { verdict: answer, mismatches } = dataOf(written!) as ReportPage;
    expect(lines.join(" ").slice(-answer.headline.length)).toBe(answer.headline);
    expect([answer.verdict, verdictIn(answer.headline)]).toEqual([verdict, verdict]);
    const failed = json.commands.filter(({ ok }: { ok: unknown }) => ok === false);
    expect(mismatches).toMatchObject(failed.map(({ line, diff }: never) => ({ line, diff })));
    if (verdict === "true") expect(failed).toEqual([]);
  });

  test("run --update", async () => {
    const endings = [[], ["client$ echo 1", "2"], ["client$ echo 1", "2", "root@client:~# frobnicate"]];
    const lab = labOf(new Prng(seed, "verdicts"), seed, endings[seed % endings.length]);
    const { verdict, json, lines, written } = await outputsOf(lab, ["run", "--update"], "out.html");
    const answer = (dataOf(written!) as ReportPage).verdict;
    expect([answer.verdict, verdictIn(lines.findLast((line) => line.startsWith("The run "))!)]).toEqual([
      verdict,
      verdict,
    ]);
    const failed = json.commands.filter(({ ok }: { ok: unknown }) => ok === false);
    if (verdict === "true") expect(failed).toHaveLength(json.updated ?? 0);
  });

  test("check --to", async () => {
    const random = new Prng(seed, "verdicts");
    const assertion = pick(random, [[], ["--min-idle", "5m"], ["--min-connections", "50"]]);
    const words = ["check", "--from", "client", "--to", VIP, ...assertion];
    const { verdict, json, lines } = await outputsOf(labOf(random, seed), words);
    expect(verdictIn(lines[0])).toBe(verdict);
    if (verdict !== "true") return;
    expect(json).toMatchObject({ causes: [], path: { undecided: [], largeTransfer: { response: true } } });
    expect(json.assertions.filter(({ holds }: { holds: unknown }) => holds !== true)).toEqual([]);
  });

  test("bench", async () => {
    const random = new Prng(seed, "verdicts");
    const limit = pick(random, [
      [],
      ["--min-goodput", "10kbit"],
      ["--min-goodput", "5Mbit"],
      ["--max-p99", "1ms"],
    ]);
    const { verdict, json } = await measured(seed, random, ["bench", ...limit]);
    if (verdict === "true") expect([json.causes, json.violations ?? []]).toEqual([[], []]);
  });

  test("load", async () => {
    const random = new Prng(seed, "verdicts");
    const event = pick(random, [[], ["--at", "2s a$ pkill whoami"], ["--each-failure", "--for", "5s"]]);
    const assertion = pick(random, [
      ["--max-failed", "0"],
      ["--max-outage", "5s"],
      ["--max-p99", "1s"],
    ]);
    const words = ["load", "--rate", "2", ...event, ...assertion];
    const { verdict, json } = await measured(seed, random, words);
    if (verdict !== "true") return;
    for (const run of json.runs) {
      expect([run.verdict, run.violations, run.recovery?.state ?? "back"]).toEqual(["true", [], "back"]);
      if (assertion[0] === "--max-failed") expect(run.failed).toBe(0);
      if (assertion[0] === "--max-outage")
        expect(run.outages).not.toContainEqual(expect.objectContaining({ recovered: false }));
    }
  });
});

test.each([
  ["true", "true"],
  ["false", "iptables -I INPUT -p udp --dport 4789 -j DROP"],
  ["undecided", "iptables -A MISSING -j DROP"],
])("the check of a cluster is %s after `%s`", async (wanted, command) => {
  const lab = clusterText({ commands: [`n2$ ${command}`] });
  const { verdict, lines, written } = await outputsOf(lab, ["check"], "out.html");
  const { verdict: answer, check } = dataOf(written!) as ReportPage;
  expect([verdict, answer.verdict, verdictIn(answer.headline), verdictIn(lines[0])]).toEqual(
    Array(4).fill(wanted),
  );
  if (verdict === "true") expect(check!.table.rows.flat().map(({ state }) => state)).not.toContain("fails");
});
