/** Runs the library in a local Chromium or Chrome. */
import { chromium } from "playwright-core";

/** Flags that keep the browser from contacting its vendor's services at start-up. */
export const QUIET = ["--disable-background-networking", "--disable-component-update", "--disable-sync"];

/** Loads `code` into an empty web page, calls its `page.captures(source)` and returns the name and bytes of each capture. */
export async function evaluateInPage(
  browser: string,
  code: string,
  source: string,
): Promise<[string, Uint8Array][]> {
  const instance = await chromium.launch({ executablePath: browser, args: QUIET });
  try {
    const page = await instance.newPage();
    await page.addScriptTag({ content: code });
    return await page.evaluate((text) => {
      const { page } = globalThis as unknown as {
        page: { captures(source: string): [string, Uint8Array][] };
      };
      return page.captures(text);
    }, source);
  } finally {
    await instance.close();
  }
}
