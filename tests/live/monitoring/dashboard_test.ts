/** The web dashboard in Chromium, and the Grafana dashboard's queries in Prometheus, on a real cluster. */
import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { succeeded } from "../../../lib/process.ts";
import grafana from "../../../packaging/grafana/xenon.json" with { type: "json" };
import { skippable, whyMissing } from "../../programs.ts";
import { assertAccessible, launchBrowser, openPage } from "../support/browser.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { Prometheus, prometheusIsThere } from "../support/prometheus.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { noSchedules } from "../recovery/repository_steps.ts";

const timeoutMs = 60_000;
const limit = { deadlineMs: timeoutMs };
const hostile = `<img src=x onerror=alert(1)>`;

interface Scene {
  readonly cluster: Cluster;
  readonly browser: Browser;
  /** Logged in as an operator, on the agent of `home`. */
  readonly page: Page;
  readonly home: ClusterNode;
  readonly errors: string[];
}

Deno.test({
  ...skippable("the dashboard shows and operates a cluster", whyMissing("chromium")),
  // Playwright keeps timers and pipes for the life of the process.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn(t) {
    using repository = new TemporaryDirectory();
    const edit = (config: string) =>
      `${config}[repository]\nurl = "${unencrypted(repository.path)}"\n${noSchedules}`;
    await using cluster = await startCluster({ edit });
    await using monitor = prometheusIsThere
      ? Prometheus.start(cluster.nodes.map(({ id }) => id))
      : null;
    await using browser = await launchBrowser();
    const { replica: home } = await rolesOf(cluster);
    const link = await xenon(home, "ui");
    const errors: string[] = [];
    const scene = { cluster, browser, page: await openPage(browser, link, errors), home, errors };
    await t.step("a login link works once", () => loginLink(scene, link));
    await t.step("a viewer has no buttons, and is refused anyway", () => viewer(scene));
    await t.step("a pause reason stays text", () => pause(scene));
    await t.step("names and a read-only cluster appear", () => states(scene));
    await t.step("a backup by button gives a recoverable range", () => backup(scene));
    await t.step("a switchover by keyboard is checked first, and audited", () => switchover(scene));
    await t.step("a MySQL error stays text, and a rebuild fixes it", () => brokenReplica(scene));
    await t.step("a failover appears while the page is open", () => failover(scene));
    await t.step({
      ...skippable("every Grafana query returns data", whyMissing("prometheus")),
      async fn() {
        for (const { expr } of grafana.panels.flatMap(({ targets }) => [...targets])) {
          await monitor?.waitFor(expr.replaceAll("$cluster", "lab"));
        }
      },
    });
    await t.step("without its agent the page is stale, and opens another", () => stale(scene));
    await t.step("in an outage, a phone shows the remedy at the top", () => outage(scene));
    assert.deepEqual(errors, []);
  },
});

async function xenon(node: ClusterNode, ...args: string[]): Promise<string> {
  const result = await node.xenon([...args, "--timeout", "30"]);
  assert.ok(succeeded(result), result.stderrTail);
  return result.stdoutTail.trim();
}

async function rolesOf(cluster: Cluster, except?: ClusterNode) {
  const primary = await cluster.waitHealthy();
  const replica = cluster.nodes.find((node) => node !== primary && node !== except);
  assert.ok(primary && replica);
  return { primary, replica };
}

const heading = (page: Page, name: string | RegExp) =>
  page.getByRole("heading", { name }).waitFor();
const tab = (page: Page, name: string) => page.getByRole("link", { name, exact: true }).click();
const showsPrimary = (page: Page, { id }: ClusterNode) =>
  page.locator(".node.primary.ok", { hasText: id }).waitFor();

async function confirm(page: Page, name: string, state = "Done"): Promise<void> {
  const dialog = page.getByRole("dialog");
  await dialog.getByText("Dry run passed").waitFor();
  await dialog.getByRole("button", { name }).click();
  await dialog.getByText(state, { exact: true }).waitFor();
  await page.keyboard.press("Escape");
}

async function loginLink({ cluster, browser, page, home, errors }: Scene, link: string) {
  await heading(page, "Healthy");
  await showsPrimary(page, (await rolesOf(cluster)).primary);
  assert.equal(page.url(), `http://${home.id}/ui/#/`);
  await using second = await openPage(browser, link, errors);
  await second.getByText("already used").waitFor();
  await assertAccessible(second, "login");
}

async function viewer({ browser, home, errors }: Scene) {
  const token = await xenon(home, "token", "create", "wallboard");
  await using page = await openPage(browser, `http://${home.id}/`, errors);
  await page.getByLabel("access token").fill(token);
  await page.keyboard.press("Enter");
  await heading(page, "Topology");
  assert.equal(await page.getByRole("main").getByRole("button", { name: "…" }).count(), 0);
  const session = await page.evaluate<string>("localStorage.getItem('xenon-session')");
  assert.ok(!session.includes(token));
  const headers = { authorization: `Bearer ${session}` };
  for (const action of ["switchover", "pause", "resume", "rebuild", "backup"]) {
    const reply = await page.request.post(`http://${home.id}/api/v1/${action}`, {
      headers,
      data: {},
    });
    assert.equal(reply.status(), 403, action);
  }
  await xenon(home, "token", "revoke", "wallboard");
  await page.getByText("its token was revoked").waitFor();
}

async function pause({ page }: Scene) {
  await page.getByRole("button", { name: "Pause failovers" }).click();
  await page.getByLabel("Reason").fill(hostile);
  await confirm(page, "Pause");
  await page.locator(".facts").getByText(hostile).waitFor();
  assert.equal(await page.locator("img").count(), 0);
  await page.getByRole("button", { name: "Resume failovers" }).click();
  await confirm(page, "Resume");
  await heading(page, "Healthy");
}

async function states({ page, home }: Scene) {
  await xenon(home, "config", "set", "server.cluster-name", "orders", "--cluster", "--yes");
  await page.getByRole("banner").getByText("orders").waitFor();
  // The members share this host, so its name identifies none of them.
  assert.equal(await page.locator(".node").getByText(Deno.hostname(), { exact: true }).count(), 0);
  await assertAccessible(page, "healthy");
  await xenon(home, "cluster", "read-only", "--reason", "cutover");
  await heading(page, /^Read-only$/);
  await assertAccessible(page, "read-only");
  await xenon(home, "cluster", "read-write");
  await heading(page, "Healthy");
}

async function backup({ page }: Scene) {
  await tab(page, "Backups");
  // The first backup starts by itself.
  await page.locator(".range .mark").waitFor();
  await page.getByRole("progressbar").waitFor({ state: "detached" });
  await page.getByRole("button", { name: "Back up now" }).click();
  await confirm(page, "Start the backup", "Running");
  await page.getByRole("progressbar").waitFor();
  await page.locator(".range .mark").nth(1).waitFor();
  await assertAccessible(page, "backups");
  await tab(page, "Overview");
  await page.locator(".facts .card", { hasText: "Last backup" }).getByText(/ ago$/).waitFor();
}

async function switchover({ cluster, page, home }: Scene) {
  const { primary, replica } = await rolesOf(cluster, home);
  await page.getByRole("button", { name: "Switch over" }).focus();
  await page.keyboard.press("Enter");
  await page.getByLabel("New primary").selectOption(replica.id);
  await page.getByText("Dry run passed").waitFor();
  assert.equal(await cluster.primary(), primary);
  await assertAccessible(page, "switchover");
  await page.getByLabel("New primary").focus();
  for (const key of ["Tab", "Tab", "Tab", "Enter"]) await page.keyboard.press(key);
  await page.getByText("Done", { exact: true }).waitFor();
  await page.keyboard.press("Escape");
  await showsPrimary(page, replica);
  assert.equal(await cluster.primary(), replica);
  assert.match(
    await xenon(home, "audit"),
    /dashboard \S+ .*POST \/api\/v1\/switchover.* ok/,
  );
}

/** A row that only the replica has makes its applier stop with the row's value in the error. */
async function brokenReplica({ cluster, page, home }: Scene) {
  const { primary, replica } = await rolesOf(cluster, home);
  await using source = await primary.root();
  await source.query("CREATE TABLE xenon_demo.names (name VARCHAR(60) PRIMARY KEY)", limit);
  await assertSameData(cluster.nodes);
  const insert = `INSERT INTO xenon_demo.names VALUES ('${hostile}')`;
  await using local = await replica.root();
  await local.query("SET sql_log_bin = 0", limit);
  // The agent would make the server read-only again between the two statements.
  replica.signalAgent("SIGSTOP");
  try {
    await local.query("SET GLOBAL super_read_only = 0", limit);
    await local.query(insert, limit);
  } finally {
    replica.signalAgent("SIGCONT");
  }
  await source.query(insert, limit);
  await page.getByText("Applier stopped", { exact: true }).waitFor();
  await heading(page, /^Needs attention/);
  assert.match((await page.locator("h2").allTextContents()).join(), /Topology.*Needs attention/);
  await page.locator(".banner p", { hasText: replica.id }).getByText("Applier stopped").waitFor();
  assert.equal(await page.getByText("applier_stopped").count(), 0);
  await assertAccessible(page, "incident");
  await page.locator(".node a", { hasText: replica.id }).click();
  await page.locator("pre", { hasText: hostile }).first().waitFor();
  await heading(page, "GTID sets");
  assert.equal(await page.locator("img").count(), 0);
  await assertAccessible(page, "node");
  await page.getByRole("button", { name: "Rebuild…" }).click();
  await confirm(page, `Rebuild ${replica.id}`, "Running");
  await page.getByRole("progressbar").waitFor();
  await tab(page, "Overview");
  await heading(page, "Healthy");
  await assertSameData(cluster.nodes);
}

async function failover({ cluster, page }: Scene) {
  const { primary } = await rolesOf(cluster);
  const notice = page.getByRole("region", { name: "Recent failover" });
  assert.equal(await notice.count(), 0, "a switchover is no failover");
  await primary.signalServer("SIGKILL");
  const next = await cluster.waitForPrimary({ except: primary });
  await showsPrimary(page, next);
  await notice.getByText(next.id).waitFor();
  await assertAccessible(page, "failover");
  await notice.getByRole("link").click();
  const change = page.locator("details[open]", {
    hasText: new RegExp(`Failover: .*${primary.id}.* → .*${next.id}`),
  });
  await change.getByText("write downtime").waitFor();
  assert.ok(await change.locator(".steps li").count() > 2);
  await page.getByRole("img", { name: "Write rate" }).waitFor();
  await assertAccessible(page, "history");
  await tab(page, "Overview");
}

/** A frozen agent keeps the connection open, so only the missing updates reveal it. */
async function stale({ cluster, page, home }: Scene) {
  const { replica: other } = await rolesOf(cluster, home);
  home.signalAgent("SIGSTOP");
  try {
    await heading(page, /^Stale data/);
    assert.equal(await page.getByText("Healthy").count(), 0);
    assert.equal(await page.getByRole("button", { name: "…" }).count(), 0);
    await assertAccessible(page, "stale");
    const [opened] = await Promise.all([
      page.waitForEvent("popup"),
      page.locator(".banner").getByRole("link", { name: other.id }).click(),
    ]);
    await opened.locator(".node", { hasText: home.id }).getByText("Agent unreachable").waitFor();
  } finally {
    home.signalAgent("SIGCONT");
  }
  await heading(page, "Healthy");
}

async function outage({ cluster, page, home }: Scene) {
  const others = cluster.nodes.filter((node) => node !== home);
  await Promise.all(others.map((node) => node.kill()));
  await heading(page, "No quorum");
  await page.getByText(`${others.map(({ id }) => id).join(", ")}: The agent is not running`)
    .waitFor();
  await page.locator(".command", { hasText: "--allow-data-loss" }).waitFor();
  await assertAccessible(page, "outage");
  const phone = { width: 375, height: 667 };
  await page.setViewportSize(phone);
  await page.evaluate("scrollTo(0, 0)");
  // These agents share a host, so each has its own command.
  const remedy = page.getByText("Start the agent on that host");
  assert.equal(await remedy.count(), others.length);
  const box = await remedy.first().boundingBox();
  assert.ok(box && box.y + box.height <= phone.height, `the remedy is at ${box?.y} pixels`);
}
