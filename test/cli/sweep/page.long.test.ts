/** sweep.html in Chromium. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { chromium } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { QUIET } from "../../package/browser.ts";
import { programPath, requires } from "../../support/requires.ts";
import { meshwire } from "../in-process.ts";
import { tempDirectory } from "../program.ts";
import { LAB } from "./results.ts";

const AXE = readFileSync(fileURLToPath(import.meta.resolve("axe-core/axe.min.js")), "utf8");
const cwd = tempDirectory();

test(
  "the page shows pass rates as text, and a cell leads to its replay command",
  requires("chromium"),
  async () => {
    await meshwire(cwd, ["sweep", LAB, "--out", "out", "--jobs", "1", "--set", "latency=1ms,</script><b>"]);
    const browser = await chromium.launch({ executablePath: programPath("chromium"), args: QUIET });
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    const problems: string[] = [];
    page.on("console", (message) => problems.push(message.text()));
    page.on("pageerror", (error) => problems.push(error.message));
    page.on(
      "request",
      (request) => void (/^(file|data):/.test(request.url()) || problems.push(request.url())),
    );
    await page.goto(pathToFileURL(join(cwd, "out/sweep.html")).href);

    await page.getByRole("button", { name: "mtu=1300 loss=0%: 0 of 2 passed" }).press("Enter");
    await page.getByRole("heading", { name: "mtu=1300 loss=0% latency=1ms" }).waitFor();
    expect(await page.locator(".replay").allTextContents()).toEqual([
      expect.stringContaining("--set mtu=1300 --set size=1350 --set loss=0%"),
    ]);
    expect(await page.locator("main").textContent()).toMatch(
      /✓ 2\/2.*✗ 0\/2.*latency=<\/script><b>.*Mean of ttl/s,
    );

    await page.getByLabel("Rows").selectOption("seed");
    await page.getByRole("button", { name: "mtu=1400 seed=2: 1 of 2 passed" }).waitFor();
    await page.evaluate(AXE);
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      expect(
        await page.evaluate(
          "axe.run().then(({ violations }) => violations.map(({ id, nodes }) => id + nodes[0].html))",
        ),
      ).toEqual([]);
    }
    expect(problems).toEqual([]);
  },
);
