/** The web dashboard in Chromium, on a cluster that requires mutual TLS between its agents. */
import assert from "node:assert/strict";
import { startCluster } from "../../lab/start_cluster.ts";
import { requireTls } from "../../lab/tls.ts";
import { succeeded } from "../../../lib/process.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { launchBrowser, openPage } from "../support/browser.ts";

Deno.test({
  ...skippable("the dashboard works over TLS without a client certificate", whyMissing("chromium")),
  // Playwright keeps timers and pipes for the life of the process.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    await using cluster = await startCluster({ prepare: requireTls() });
    const primary = await cluster.waitForPrimary();
    const [home, next] = cluster.nodes.filter((node) => node !== primary);
    assert.ok(home && next);
    const link = await home.xenon(["ui"]);
    assert.ok(succeeded(link), link.stderrTail);
    await using browser = await launchBrowser();
    const errors: string[] = [];
    const page = await openPage(browser, link.stdoutTail.trim(), errors);
    await page.getByRole("heading", { name: "Healthy" }).waitFor();
    assert.equal(page.url(), `https://${home.id}/ui/#/`);

    await page.getByRole("button", { name: "Switch over" }).click();
    await page.getByLabel("New primary").selectOption(next.id);
    await page.getByText("Dry run passed").waitFor();
    await page.getByRole("dialog").getByRole("button", { name: /^Switch/ }).click();
    await page.getByText("Done", { exact: true }).waitFor();
    await page.keyboard.press("Escape");
    await page.locator(".node.primary.ok", { hasText: next.id }).waitFor();

    home.signalAgent("SIGSTOP");
    await page.getByRole("heading", { name: /^Stale data/ }).waitFor();
    const [opened] = await Promise.all([
      page.waitForEvent("popup"),
      page.locator(".banner").getByRole("link", { name: next.id }).click(),
    ]);
    await opened.locator(".node", { hasText: home.id }).getByText("Agent unreachable").waitFor();
    assert.equal(opened.url(), `https://${next.id}/ui/#/`);

    // The logout reaches an open tab of another member, and the member that is down meanwhile.
    const session = await opened.evaluate<string>('localStorage.getItem("xenon-session")');
    await page.close();
    await home.stopAgent("SIGKILL");
    const copy = await openPage(browser, `https://${primary.id}/ui/`, errors);
    await copy.evaluate(`localStorage.setItem("xenon-session", "${session}")`);
    await copy.reload();
    await copy.getByRole("heading", { name: "Topology" }).waitFor();
    await opened.getByRole("button", { name: "Log out" }).click();
    await opened.getByRole("heading", { name: "Log in to xenon" }).waitFor();
    assert.equal(await opened.getByRole("button", { name: "Log out again" }).count(), 0);
    await copy.getByText("The session has ended").waitFor();
    await home.startAgent();
    await home.waitUntilReady();
    await copy.goto(`https://${home.id}/ui/`);
    const request = JSON.stringify({ headers: { authorization: `Bearer ${session}` } });
    const status = `fetch("/api/v1/whoami", ${request}).then(({ status }) => status)`;
    assert.equal(await copy.evaluate(status), 401);
    assert.deepEqual(errors, []);
  },
});
