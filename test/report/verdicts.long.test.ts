/** Each command's page and image start with the verdict, the doubts and the notes of its answer. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Browser, chromium, type Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { NOISY_NOTE } from "../../src/cli/bench/comparison.ts";
import type { CommonKeys } from "../../src/questions/question.ts";
import { meshwire } from "../cli/in-process.ts";
import { QUIET } from "../package/browser.ts";
import { clusterText } from "../support/cluster.ts";
import { programPath, requires } from "../support/requires.ts";
import { labFile } from "../web/labs.ts";

const NOTE = "sysctl -qw net.ipv4.tcp_fastopen=3";
const BLOCK = "iptables -A INPUT -p tcp --dport 80 -j REJECT";
const UNDECIDED =
  "---\nundecided: [{ what: the <b>router</b> is a guess, remedy: declare it, may-cause-failures: true }]\n";

const pair = (...lines: string[]) => labFile("# T", ["b$ whoami --port 80 &", ...lines].join("\n"));
const REQUEST = ["a$ curl -s -o /dev/null -w '%{http_code}' b", "200"];
const NOTED = pair(`b$ ${NOTE}`);
const BLOCKED = pair(`b$ ${BLOCK}`);
const DOUBTED = pair(`b$ ${NOTE}`, ...REQUEST).replace("---\n", UNDECIDED);
const cluster = (command: string) => clusterText({ commands: [`n2$ ${command}`] });
const captures = (name: string, ...files: string[]) =>
  files.map((file) => join(import.meta.dirname, "../truth/stitch", name, `${file}.pcap`));

const TRACE = ["trace", "lab.md", "--from", "a", "curl -s b"];
const ENDS = ["lab.md", "--from", "a", "--to", "b:80", "--jobs", "1"];
const LOAD = ["load", ...ENDS, "--duration", "1s", "--max-failed", "0"];
const BENCH = ["bench", ...ENDS, "--min-goodput"];
const SLOW = (lab: string) => lab.replace("/24 }", "/24, bandwidth: 1Mbit, queue: 32k }");

/** A trace tests nothing, so it never fails. */
const ANSWERS: [verdict: string, words: string[], lab: string][] = [
  ["true", ["run", "lab.md"], NOTED],
  ["false", ["run", "lab.md"], pair(`b$ ${NOTE}`, `b$ ${BLOCK}`, ...REQUEST)],
  ["undecided", ["run", "lab.md"], DOUBTED],
  ["true", TRACE, NOTED],
  ["true", TRACE, BLOCKED],
  ["undecided", TRACE, DOUBTED],
  ["true", ["check", "lab.md"], cluster("true")],
  ["false", ["check", "lab.md"], cluster(`${NOTE}; iptables -I INPUT -p udp --dport 4789 -j DROP`)],
  ["undecided", ["check", "lab.md"], cluster("iptables -A MISSING -j DROP")],
  ["true", LOAD, pair()],
  ["false", LOAD, BLOCKED],
  ["undecided", LOAD, DOUBTED],
  ["true", [...BENCH, "10kbit"], SLOW(pair())],
  ["false", [...BENCH, "5Mbit"], SLOW(NOTED)],
  ["undecided", [...BENCH, "10kbit"], SLOW(DOUBTED)],
  ["true", ["sweep", "lab.md", "--jobs", "1"], pair(...REQUEST)],
  ["false", ["sweep", "lab.md", "--jobs", "1"], pair(`b$ ${NOTE}`, `b$ ${BLOCK}`, ...REQUEST)],
  ["undecided", ["sweep", "lab.md", "--jobs", "1"], DOUBTED],
  ["true", ["stitch", ...captures("node-firewall", "client", "n1", "n2"), "--filter", "tcp port 8080"], ""],
  ["false", ["stitch", ...captures("site-drop", "client", "n1", "n2")], ""],
  ["undecided", ["stitch", ...captures("site-drop", "n1"), "--filter", "tcp port 9"], ""],
];

/** Terminals wrap lines and print backticks, and an image may break a long word. */
const letters = (text: string): string => text.replace(/[\s`]/g, "");

describe("in a browser", requires("chromium"), () => {
  let directory: string;
  let browser: Browser;
  let page: Page;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "meshwire-verdicts-"));
    browser = await chromium.launch({ executablePath: programPath("chromium"), args: QUIET });
    page = await browser.newPage();
  });
  afterAll(async () => {
    await browser?.close();
    rmSync(directory, { recursive: true });
  });

  /** Runs a command, and opens its report. Returns the terminal's text, and the sentences that its JSON requires. */
  async function open(words: string[], lab: string, report: string) {
    writeFileSync(join(directory, "lab.md"), lab);
    rmSync(join(directory, "out"), { recursive: true, force: true });
    const output = words[0] === "sweep" ? ["--out", "out"] : ["--report", `out/${report}`];
    const { stdout, stderr } = await meshwire(directory, [...words, ...output, "--json", "-"]);
    const { verdict, doubts, notes }: CommonKeys = JSON.parse(stdout);
    await page.goto(pathToFileURL(join(directory, "out", report)).href);
    // Reports omit this note, which appears only on a busy computer.
    const shown = notes.filter((note) => !note.startsWith(NOISY_NOTE));
    const sentences = [...doubts.flatMap(({ what, remedy }) => [what, remedy]), ...shown].map(letters);
    return { verdict, sentences, terminal: letters(stderr) };
  }

  test.each(ANSWERS)("the page of a %s answer of %j", async (wanted, words, lab) => {
    const { verdict, sentences, terminal } = await open(words, lab, "sweep.html");
    expect(verdict).toBe(wanted);
    const first = page.locator("section").first();
    expect((await first.getAttribute("class"))!.split(" ").slice(0, 2)).toEqual(["answer", verdict]);
    const text = letters(await first.innerText());
    for (const sentence of sentences) expect(text).toContain(sentence);
    if (lab.includes(NOTE)) expect(text).toContain("tcp_fastopen");
    // The terminal's trace has no headline, and starts with the command.
    expect(terminal).toContain(
      letters(await first.locator(words[0] === "trace" ? "strong" : "h2").innerText()),
    );
  });

  test.each(ANSWERS.filter(([verdict, [name]]) => verdict === "undecided" && name !== "sweep"))(
    "the image of a %s answer of %j",
    async (_, words, lab) => {
      const { sentences } = await open(words, lab, "report.svg");
      expect(await page.locator("parsererror, script").count()).toBe(0);
      const text = letters((await page.locator("text").allTextContents()).join(""));
      for (const sentence of sentences) expect(text).toContain(sentence);
    },
  );

  test("the image of a plan outlines the node with the cause, and has the numbers of the steps", async () => {
    await open(["check", "lab.md"], cluster("iptables -I INPUT -p udp --dport 4789 -j DROP"), "plan.svg");
    const failing = page.locator(".machine-box.failing");
    expect(await failing.locator(".title").allTextContents()).toEqual([expect.stringMatching(/^n2/)]);
    expect(await failing.locator(".plan-mark text").textContent()).toMatch(/^1\b/);
    expect(readFileSync(join(directory, "out/plan.svg"), "utf8")).not.toMatch(/var\(|light-dark|undefined/);
  });

  test.each([["run", "lab.md"], TRACE, ["check", "lab.md"], ["stitch", "lab.md"]])(
    "%s refuses an image in another format",
    async (...words) => {
      writeFileSync(join(directory, "lab.md"), NOTED);
      expect(await meshwire(directory, [...words, "--report", "a.png"])).toMatchObject({
        status: 2,
        stderr: expect.stringContaining("cannot write PNG"),
      });
    },
  );
});
