/** What the status, the metrics and the dashboard report about a real standby cluster. */
import assert from "node:assert/strict";
import { followArguments, standbyAccountSql, startEmptySite } from "../../lab/sites.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { assertAccessible, launchBrowser, openPage } from "../support/browser.ts";

Deno.test({
  ...skippable("a standby reports its upstream, its lag and a failure", whyMissing("chromium")),
  // Playwright keeps timers and pipes for the life of the process.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    await using plain = await startCluster({ size: 1, bootstrap: false });
    await using site = await startEmptySite({ size: 1 });
    const [source] = plain.nodes;
    const [leader] = site.nodes;
    assert.ok(source && leader);
    await source.sql(
      "SET GLOBAL read_only = OFF",
      "INSTALL PLUGIN clone SONAME 'mysql_clone.so'",
      ...standbyAccountSql,
    );
    await leader.xenonOk(...await followArguments(site, source.mysql));
    await source.sql("CREATE DATABASE shop");

    await using browser = await launchBrowser();
    const errors: string[] = [];
    const page = await openPage(browser, (await leader.xenonOk("ui")).trim(), errors);
    const metrics = async () =>
      await (await page.request.get(`http://${leader.id}/metrics`)).text();
    await page.locator(".node", { hasText: source.mysql }).getByText("Last applied").waitFor();
    await page.getByText("Async, lag 0 s").waitFor();
    await assertAccessible(page, "standby");
    assert.match(await leader.xenonOk("status"), /STANDBY[^]*replicating,\slag\s0/);
    assert.match(await metrics(), /^xenon_upstream_lag_seconds 0$/m);

    await source.sql(
      "SET sql_log_bin = 0",
      "CREATE TABLE shop.unlogged (id INT PRIMARY KEY)",
      "SET sql_log_bin = 1",
      "INSERT INTO shop.unlogged VALUES (1)",
    );
    await page.getByRole("heading", { name: "Standby, not replicating" }).waitFor();
    await page.getByText("shop.unlogged").waitFor();
    await assertAccessible(page, "standby-failed");
    assert.match(await leader.xenonOk("status"), /FAILED[^]*shop\.unlogged/);
    assert.match(await metrics(), /^xenon_upstream_replicating 0$/m);
    assert.deepEqual(errors, []);
  },
});
