/** Tests the HTML report in a locally installed browser. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { type Browser, chromium, type Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { meshwire } from "../cli/in-process.ts";
import { QUIET } from "../package/browser.ts";
import { programPath, requires } from "../support/requires.ts";
import { runsAll } from "../support/sample.ts";
import { officesLab, SWARM, THREE_SITES } from "./labs.ts";

const AXE = readFileSync(fileURLToPath(import.meta.resolve("axe-core/axe.min.js")), "utf8");
const TIMEOUT_MS = 60_000;
/** The status of a run in which an unchecked request fails. */
const UNDECIDED = 2;
const SEEN = "Seen: The firewall on n2 blocks the connection (in the lab, not confirmed)";

describe("in a browser", requires("chromium"), () => {
  let directory: string;
  const problems: string[] = [];
  let browser: Browser;
  let page: Page;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "meshwire-report-"));
    browser = await chromium.launch({ executablePath: programPath("chromium"), args: QUIET });
  });
  afterAll(async () => {
    await browser?.close();
    rmSync(directory, { recursive: true });
  });
  afterEach(async () => {
    await page.close();
    expect(problems.splice(0)).toEqual([]);
  });

  /** Runs a lab and opens its report. Console messages, errors and network requests fail the test. */
  async function open(lab: string, width = 1280, wantedStatus = 0): Promise<void> {
    writeFileSync(join(directory, "lab.md"), lab);
    const args = ["run", "lab.md", "--quiet", "--report", "out/report.html"];
    const { status, stderr } = await meshwire(directory, args);
    expect([status, stderr]).toEqual([wantedStatus, ""]);
    page = await browser.newPage({ viewport: { width, height: 800 } });
    page.setDefaultTimeout(TIMEOUT_MS);
    page.on("console", (message) => problems.push(message.text()));
    page.on("pageerror", (error) => problems.push(error.message));
    page.on("request", (request) => {
      if (!/^(file|data):/.test(request.url())) problems.push(`requests ${request.url()}`);
    });
    await page.goto(pathToFileURL(join(directory, "out/report.html")).href);
    await page.waitForSelector("main");
  }

  /** Returns the accessibility violations that axe-core finds. */
  async function accessibilityViolations(): Promise<string[]> {
    await page.evaluate(`${AXE}; undefined`);
    const { violations } = await page.evaluate<{ violations: { help: string; nodes: { html: string }[] }[] }>(
      "axe.run()",
    );
    return violations.map(({ help, nodes }) => `${help}: ${nodes[0].html}`);
  }

  /** The page renders asynchronously after input. */
  const see = (selector: string, hasText: string | RegExp) =>
    page.locator(selector, { hasText }).first().waitFor();
  const text = (selector: string) => page.locator(selector).first().textContent();

  test("the report of a trace opens on its request, and an old browser gets the names of those that work", async () => {
    writeFileSync(join(directory, "lab.md"), officesLab(["desk$ curl -s web"]));
    const args = ["trace", "lab.md", "--from", "desk", "curl -s web", "--report", "trace.html"];
    const [, client] = /^desk (\S+) -> /m.exec((await meshwire(directory, args)).stdout)!;
    page = await browser.newPage();
    await page.goto(pathToFileURL(join(directory, "trace.html")).href);
    await see(".path-panel", client);
    expect(await text("#page")).not.toContain("Safari");
    await page.addInitScript("delete Uint8Array.fromBase64");
    await page.reload();
    expect(await text("#page")).toContain("needs Chrome 145, Firefox 144 or Safari 26.2");
  });

  test("a run that fails starts with its verdict and its mismatches, and shows no green banner", async () => {
    await open(
      officesLab(["desk$ curl -so /dev/null -w '%{http_code}' web", "<b>404</b>", "desk$ true"]),
      1280,
      1,
    );
    expect(await text("h2")).toBe("The run fails: 1 of 1 checked command not as expected.");
    expect(await text(".answer summary")).toMatch(/^Line 18: desk\$ curl/);
    expect([await text(".answer .expected"), await text(".answer .actual")]).toEqual([
      "- <b>404</b>\n",
      "+ 200\n",
    ]);
    expect(await page.locator(".findings").count()).toBe(0);
    expect(await accessibilityViolations()).toEqual([]);
  });

  test("the first finding names the failure, and the arrow keys step through the packet's path", async () => {
    await open(SWARM, 1280, UNDECIDED);
    expect(await text(".findings h2")).toBe(SEEN);
    expect(await text(".rule")).toContain("-A INPUT -p udp -m udp --dport 4789 -j DROP");
    expect(await text(".device-box.lost")).toContain("eth0");
    const steps = await page.locator(".steps > li").count();
    for (let i = 1; i < steps; i++) await page.keyboard.press("ArrowLeft");
    await see("[aria-current=step]", "local output");
    await page.keyboard.press("ArrowRight");
    await see("[aria-current=step]", "out eth0");
    expect(await page.locator(".device-box.here").count()).toBe(1);
    await page.locator(".packet[aria-pressed=true]").focus();
    await page.keyboard.press("ArrowDown");
    await see(".packet:focus", "SYN, retransmission");
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      expect(await accessibilityViolations()).toEqual([]);
    }
  });

  test("the map of three sites is legible, expands a machine, shows its rules, and zooms", async () => {
    await open(THREE_SITES);
    const heights = () =>
      page.evaluate<number[]>(
        "[...document.querySelectorAll('.map text')].map((text) => parseFloat(getComputedStyle(text).fontSize) * text.getScreenCTM().d)",
      );
    expect(Math.min(...(await heights()))).toBeGreaterThanOrEqual(11);
    const title = page.locator(".map .title", { hasText: "desk" });
    await title.click();
    await see(".title[aria-expanded=true]", "desk");
    await page.locator(".device-box", { hasText: "192.168.8.10" }).click();
    await see(".inspector", "default via 192.168.8.1 dev eth0");
    await page.keyboard.press("Escape");
    await page.locator(".inspector").waitFor({ state: "detached" });
    await page.getByLabel("Zoom in").click();
    await expect.poll(async () => Math.min(...(await heights()))).toBeGreaterThan(13);
    // A drag that starts on a machine's name pans the map, and does not collapse the machine.
    const scrollLeft = () => page.evaluate<number>("document.querySelector('.viewport').scrollLeft");
    await page.getByLabel("Zoom in").click({ clickCount: 3 });
    await title.hover();
    const [start, { x, y, width }] = [await scrollLeft(), (await title.boundingBox())!];
    const distance = start > 40 ? 40 : -40;
    await page.mouse.down();
    await page.mouse.move(x + width / 2 + distance, y + 10, { steps: 4 });
    await page.mouse.up();
    expect(await scrollLeft()).toBeCloseTo(start - distance, -1);
    expect(await title.getAttribute("aria-expanded")).toBe("true");
    await title.click();
    await see(".title[aria-expanded=false]", "desk");
  });

  test("the text filter matches rules, and the frame list offers a Wireshark display filter", async () => {
    await open(SWARM, 1280, UNDECIDED);
    await page.getByRole("searchbox").fill("dport 4789");
    await see(".connections [role=status]", /^1 of \d+ connections/);
    expect(await page.locator(".connections > .scroll tbody tr").count()).toBe(1);
    await page.getByRole("searchbox").fill("no such thing");
    await see(".connections [role=status]", /^0 of \d+ connections/);
    await page.getByText("Frames of the selected connection").click();
    await see(".wireshark code", /^frame\.packet_id in \{\d[\d., ]*\}$/);
  });

  test("markup in a command is shown as text", async () => {
    const markup = "<img src=x onerror=alert(1)></script><script>alert(2)</script>";
    await open(officesLab([`desk$ curl -m 1 10.2.0.77 '${markup}'`]), 390, UNDECIDED);
    expect(await text(".command")).toContain(markup);
    expect(await page.locator("img").count()).toBe(0);
    const width = () => page.evaluate("document.documentElement.scrollWidth");
    await expect.poll(width, { timeout: TIMEOUT_MS }).toBe(390);
  });

  test("packet labels are not clipped when the packet stays in one namespace", async () => {
    await open(
      officesLab(["desk$ dig +tries=1 @127.0.0.1 a-long-name.of-a-machine.example.org"]),
      1280,
      UNDECIDED,
    );
    const starts = await page.evaluate<number[]>(
      "[...document.querySelectorAll('.sequence .label')].map((text) => text.getBBox().x)",
    );
    expect(starts.length).toBeGreaterThan(1);
    expect(Math.min(...starts)).toBeGreaterThan(0);
  });

  test("no label of the timeline is cut, at any width", async () => {
    await open(
      THREE_SITES.replace(
        "user$ curl -s",
        "w1$ iptables -I INPUT -p udp --dport 4789 -j DROP\nuser$ curl -m 2",
      ),
      1280,
      UNDECIDED,
    );
    const cutLabels = `(() => {
      const box = document.querySelector(".high").getBoundingClientRect();
      return [...document.querySelectorAll(".sequence text")].filter((text) => {
        const { left, right } = text.getBoundingClientRect();
        const isHidden = text.closest(".heads") && (right < box.left + 90 || left > box.right);
        return !isHidden && (left < box.left || right > box.right);
      }).map((text) => text.textContent);
    })()`;
    await see(".sequence .label", "retransmission");
    for (const width of [1920, 1300, 800, 360]) {
      await page.setViewportSize({ width, height: 800 });
      await page.evaluate(
        "new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))",
      );
      await expect.poll(() => page.evaluate(cutLabels), { timeout: TIMEOUT_MS }).toEqual([]);
    }
  });

  if (runsAll())
    test("the list of failures counts each request of a loop", async () => {
      await open(
        officesLab([
          "desk$ for i in $(seq 600); do curl 10.1.0.10:98; curl 10.1.0.10:99; done",
          "desk$ curl 10.1.0.10:97",
        ]),
        1280,
        UNDECIDED,
      );
      expect(await text("nav h3")).toBe("1,201 requests failed");
    });

  test("a capture of more than 10,000 frames is sampled and keeps the failed request", async () => {
    const many = "pc$ for i in $(seq 80); do curl -s 192.168.5.1 > /dev/null; done";
    await open(SWARM.replace("pc$ curl -s 192.168.5.1\n", `${many}\n`), 1280, UNDECIDED);
    expect(await text(".sampled")).toMatch(/of which [\d,]+ are shown/);
    expect(await text(".findings h2")).toBe(SEEN);
  });
});
