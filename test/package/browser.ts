/** Runs the library in a local Chromium or Chrome. */
import { chromium } from "playwright-core";

/** This list replaces that of Playwright, so it repeats the features that use the network or delay input. */
const DISABLED_FEATURES = [
  "AimEnabled",
  "DestroyProfileOnBrowserClose",
  "DialMediaRouteProvider",
  "GlobalMediaControls",
  "HttpsUpgrades",
  "LensOverlay",
  "MediaRouter",
  "NetworkTimeServiceQuerying",
  "OptimizationHints",
  "PaintHolding",
  "Translate",
  // Each window would load the pages of its address bar, which takes seconds.
  "WebUIOmniboxAimPopup",
  "WebUIOmniboxFullPopup",
  "WebUIOmniboxPopup",
];

/** Flags that keep the browser from contacting its vendor's services, and from emulating a GPU. */
export const QUIET = [
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--disable-gpu",
  "--disable-software-rasterizer",
  `--disable-features=${DISABLED_FEATURES.join()}`,
];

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
