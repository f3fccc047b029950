/** A headless Chromium for the tests of the dashboard. */
import assert from "node:assert/strict";
import axe from "axe-core";
import { type Browser, chromium, type Page } from "playwright-core";

const timeoutMs = 60_000;
const widths = { phone: 375, tablet: 800, desktop: 1280 };

export function launchBrowser(): Promise<Browser> {
  const found = new Deno.Command("sh", { args: ["-c", "command -v chromium"] }).outputSync();
  return chromium.launch({
    executablePath: new TextDecoder().decode(found.stdout).trim(),
    args: ["--disable-gpu", "--disable-quic", "--no-proxy-server"],
  });
}

/** Opens a page with its own storage. Script errors and policy violations are added to `errors`. */
export async function openPage(browser: Browser, url: string, errors: string[]): Promise<Page> {
  const context = await browser.newContext({
    viewport: { width: widths.desktop, height: 720 },
    // Not the zone of the agents.
    timezoneId: "Asia/Tokyo",
    locale: "en-US",
    // The browser does not know the CA of a test cluster.
    ignoreHTTPSErrors: true,
  });
  context.setDefaultTimeout(timeoutMs);
  context.on("weberror", (error) => errors.push(error.error().message));
  context.on("console", (message) => {
    if (/Content Security Policy|Trusted/i.test(message.text())) errors.push(message.text());
  });
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

/**
 * Checks the page against WCAG 2.1 AA in both themes, and that it never scrolls sideways. With
 * XENON_SCREENSHOTS set to a directory, it saves a picture for each width and theme there.
 */
export async function assertAccessible(page: Page, name: string): Promise<void> {
  const directory = Deno.env.get("XENON_SCREENSHOTS");
  await page.evaluate(`if (!globalThis.axe) { ${axe.source} }; null`);
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    for (const [device, width] of Object.entries(widths)) {
      await page.setViewportSize({ width, height: 720 });
      const used = await page.evaluate<number>("document.documentElement.scrollWidth");
      assert.ok(used <= width, `${name} needs ${used} pixels on a ${device}`);
      if (directory === undefined) continue;
      const path = `${directory}/${name}-${colorScheme}-${device}.png`;
      await page.screenshot({ path, fullPage: true });
    }
    const violations = await page.evaluate(`axe.run({ preload: false }).then(({ violations }) =>
      violations.map(({ id, nodes }) => id + ": " + nodes[0].html + nodes[0].failureSummary))`);
    assert.deepEqual(violations, [], `${name}, ${colorScheme} theme: ${violations}`);
  }
}
