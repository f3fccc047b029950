/** The web dashboard in Chromium, on two sites with TLS, of which one has a witness. */
import assert from "node:assert/strict";
import { followArguments, standbyAccountSql, startEmptySite } from "../../lab/sites.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { requireTls } from "../../lab/tls.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { assertAccessible, launchBrowser, openPage } from "../support/browser.ts";

Deno.test({
  ...skippable("the dashboard shows a witness and a standby over TLS", whyMissing("chromium")),
  // Playwright keeps timers and pipes for the life of the process.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    const prepare = requireTls();
    await using east = await startCluster({ size: 2, prepare });
    const primary = await east.waitForPrimary();
    const witness = await east.startNode({ witness: true, prepare });
    await primary.xenonOk("cluster", "add", witness.id, "--wait");
    await primary.sql(...standbyAccountSql);
    await using west = await startEmptySite({ size: 1, prepare: requireTls() });
    const [standby] = west.nodes;
    assert.ok(standby);
    await standby.xenonOk(...await followArguments(west, east));

    await using browser = await launchBrowser();
    const errors: string[] = [];
    const remote = await openPage(browser, (await standby.xenonOk("ui")).trim(), errors);
    await remote.getByText("Async, lag 0 s").waitFor();
    await remote.close();

    const page = await openPage(browser, (await witness.xenonOk("ui")).trim(), errors);
    await page.locator(".node", { hasText: "Standby" }).getByText(/GMT\+9/).waitFor();
    await assertAccessible(page, "sites");
    await page.locator(".node", { hasText: "Witness" }).getByRole("link").click();
    await page.getByRole("heading", { name: "Settings that differ" }).waitFor();
    assert.equal(await page.getByText("Unknown, because").count(), 0);
    assert.equal(await page.getByRole("button", { name: "Rebuild" }).count(), 0);

    await page.getByRole("link", { name: "Overview" }).click();
    await page.getByRole("button", { name: "Switch over" }).click();
    await page.getByText("Dry run passed").waitFor();
    await page.getByRole("dialog").getByRole("button", { name: "Switch over" }).click();
    await page.getByText("Done", { exact: true }).waitFor();
    await east.waitForPrimary({ except: primary });
    assert.deepEqual(errors, []);
  },
});
