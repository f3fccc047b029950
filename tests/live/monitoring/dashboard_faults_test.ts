/** The web dashboard in Chromium, when actions fail or the cluster changes under an open dialog. */
import assert from "node:assert/strict";
import type { Locator, Page } from "playwright-core";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { pauseCopy, waitForOutput } from "../rebuild/rebuild_jobs.ts";
import { noSchedules } from "../recovery/repository_steps.ts";
import { launchBrowser, openPage } from "../support/browser.ts";
import { TemporaryDirectory } from "../support/lab.ts";

const windows = { desktop: { width: 1280, height: 800 }, phone: { width: 375, height: 667 } };

interface Scene {
  readonly cluster: Cluster;
  readonly page: Page;
  /** Serves the page. */
  readonly home: ClusterNode;
}

Deno.test({
  ...skippable("the dashboard reports what has happened", whyMissing("chromium")),
  // Playwright keeps timers and pipes for the life of the process.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn(t) {
    using repository = new TemporaryDirectory();
    const edit = (config: string) =>
      `${config.replace("[raft]\n", "$&reconcile-errant = false\n")}` +
      `[repository]\nurl = "${unencrypted(repository.path)}"\n${noSchedules}`;
    await using cluster = await startCluster({ edit });
    await using browser = await launchBrowser();
    const { primary: home } = await cluster.roles();
    const errors: string[] = [];
    const page = await openPage(browser, (await home.xenonOk("ui")).trim(), errors);
    await page.getByRole("heading", { name: "Topology" }).waitFor();
    const scene = { cluster, page, home };
    await t.step("times are in the browser's zone", () => times(scene));
    await t.step("other hooks and a pending restart of the agent appear", () => settings(scene));
    await t.step("a switchover is refused after another one", () => overtaken(scene));
    await t.step("a primary that is elected again appears", () => electedAgain(scene));
    await t.step("a diverged replica can be rebuilt, and a failure appears", () => rebuild(scene));
    await t.step("without a quorum, nothing looks possible", () => outage(scene));
    assert.deepEqual(errors, []);
  },
});

/** Loads the page again, without an open dialog. */
async function open({ page, home }: Scene, path = ""): Promise<void> {
  await page.setViewportSize(windows.desktop);
  await page.goto(`http://${home.id}/ui/#/${path}`);
  await page.reload();
}

function button(within: Page | Locator, name: string): Locator {
  return within.getByRole("button", { name });
}

/** With XENON_SCREENSHOTS set to a directory, saves the visible part of the page there. */
async function screenshot(page: Page, name: string): Promise<void> {
  const directory = Deno.env.get("XENON_SCREENSHOTS");
  if (directory !== undefined) await page.screenshot({ path: `${directory}/${name}.png` });
}

/** Scrolls only to `top`, and never sideways. */
async function assertOnScreen(page: Page, name: string, part: Locator, top?: Locator) {
  for (const [device, { width, height }] of Object.entries(windows)) {
    await page.setViewportSize({ width, height });
    await top?.evaluate((element) => element.scrollIntoView());
    await screenshot(page, `${name}-${device}`);
    const box = await part.boundingBox();
    const fits = box && box.x >= 0 && box.x + box.width <= width && box.y + box.height <= height;
    assert.ok(fits, `${name} on a ${device}: ${JSON.stringify(box)}`);
  }
  await page.setViewportSize(windows.desktop);
}

async function times(scene: Scene) {
  const { page, home } = scene;
  await home.xenonOk("cluster", "pause");
  await open(scene);
  const note = await page.locator(".facts").getByText(/^Until /).innerText();
  await page.locator(".banner").getByText(note.replace("Until ", "")).waitFor();
  await home.xenonOk("cluster", "resume");

  await open(scene, "backups");
  // The first backup starts by itself.
  const job = await page.getByText(/^Job \d+, started/).first().innerText();
  const startedAt = Date.parse(job.replace(/.*started /, "").replace(/\s/g, " "));
  assert.ok(Math.abs(Date.now() - startedAt) < 600_000 && job.endsWith("GMT+9"), job);
  await page.locator(".range .mark").waitFor();
  await page.getByRole("progressbar").waitFor({ state: "detached" });
  const table = page.getByRole("region", { name: "Stored backups" });
  await assertOnScreen(page, "stored-backups", table.locator("td").last(), table);
}

async function settings(scene: Scene) {
  const { cluster, page } = scene;
  const { replica } = await cluster.roles();
  const before = Deno.readTextFileSync(replica.configPath);
  const lines = 'leader-stop-command = "true hunter2"\nzone = "east"\n';
  Deno.writeTextFileSync(replica.configPath, before.replace("[raft]\n", `$&${lines}`));
  try {
    await replica.xenon(["config", "reload"]);
    await open(scene);
    await page.getByText(`The agent needs a restart on ${replica.id} (raft.zone)`).waitFor();
    await open(scene, `node/${replica.id}`);
    const card = page.getByRole("region", { name: "Settings that differ" });
    const hook = card.locator("tr", { hasText: "raft.leader-stop-command" });
    await hook.waitFor();
    assert.equal(await card.getByText("hunter2").count(), 0);
    await assertOnScreen(page, "settings", hook.locator("td").last(), card);
  } finally {
    Deno.writeTextFileSync(replica.configPath, before);
    await replica.xenon(["config", "reload"]);
  }
}

async function rebuild(scene: Scene) {
  const { cluster, page } = scene;
  const { replica, other: donor } = await cluster.roles();
  // Under super_read_only this creates an errant transaction.
  await replica.sql("FLUSH PRIVILEGES");
  await open(scene, `node/${replica.id}`);
  const dialog = page.getByRole("dialog");
  const firstDryRun = page.waitForRequest("**/rebuild");
  await button(page, "Rebuild…").click();
  await firstDryRun;
  await dialog.getByLabel("Donor").selectOption(donor.id);
  await dialog.getByText("Dry run failed").waitFor();
  assert.match(await dialog.innerText(), /choose "Rebuild anyway"/);
  assert.doesNotMatch(await dialog.innerText(), /--force|another job/);
  await dialog.getByLabel("If it has changes").selectOption("force");
  await dialog.getByText("Dry run passed").waitFor();
  const confirm = button(dialog, `Rebuild ${replica.id}`);
  await assertOnScreen(page, "rebuild-dialog", confirm);

  const started = page.waitForResponse("**/rebuild");
  await confirm.click();
  const { job: { number } } = await (await started).json();
  const goOn = await pauseCopy(replica, number);
  await waitForOutput(replica, number, /^Copying data/);
  // Otherwise its agent would restart it.
  donor.signalAgent("SIGSTOP");
  try {
    await donor.signalServer("SIGKILL");
    goOn();
    await dialog.getByText("Failed", { exact: true }).waitFor();
  } finally {
    donor.signalAgent("SIGCONT");
  }
  await screenshot(page, "rebuild-failed-dialog");
  assert.doesNotMatch(await dialog.innerText(), /Can'…'/);
  await open(scene);
  await page.getByRole("region", { name: "Failed rebuilds" }).getByText(`Job ${number},`).waitFor();
  await screenshot(page, "rebuild-failed-overview");
  await open(scene, `node/${replica.id}`);
  const jobs = page.getByRole("region", { name: "Recent jobs" });
  await jobs.getByText("Failed", { exact: true }).waitFor();
  assert.equal(await jobs.getByText("Rebuild on").count(), 1, "dry runs are listed");
}

async function overtaken(scene: Scene) {
  const { cluster, page, home } = scene;
  await open(scene);
  const dialog = page.getByRole("dialog");
  await button(page, "Switch over").click();
  const plan = await dialog.getByText("would replace").innerText();
  const target = cluster.nodes.find(({ id }) => plan.includes(`${id} would`));
  assert.ok(target, plan);
  await home.xenonOk("switchover", "--to", target.id, "--yes");
  await button(dialog, "Switch over").click();
  await dialog.getByText("there was an election after the dry run").waitFor();
  await screenshot(page, "switchover-refused");
  assert.equal(await cluster.primary(), target);
  await button(dialog, "Repeat the dry run").click();
  await dialog.getByText(/^Dry run (passed|failed)$/).waitFor();
  await dialog.locator(`option[value="${target.id}"]`).waitFor({ state: "detached" });
  await cluster.waitHealthy();
  await home.xenonOk("switchover", "--to", home.id, "--yes");
}

async function electedAgain(scene: Scene) {
  const { cluster, page, home } = scene;
  await cluster.waitHealthy();
  await home.xenonOk("cluster", "pause");
  await open(scene);
  await home.signalServer("SIGKILL");
  await page.getByRole("region", { name: "Recent failover" })
    .getByText(`${home.id} was elected again`).waitFor();
  await cluster.waitForPrimary();
  await home.xenonOk("cluster", "resume");
}

async function outage(scene: Scene) {
  const { cluster, page, home } = scene;
  const others = cluster.nodes.filter((node) => node !== home);
  await Promise.all(others.map((node) => node.kill()));
  await open(scene);
  await page.locator(".facts .card", { hasText: "downtime" }).getByText("No quorum").waitFor();
  await page.locator(".topology").getByText("No primary").waitFor();
  const { stdoutTail: status } = await home.xenon(["status"]);
  for (const { configPath } of others) {
    await page.locator(".command", { hasText: `agent --config ${configPath}` }).waitFor();
    assert.ok(status.includes(`agent --config ${configPath}`), status);
  }
  await screenshot(page, "no-quorum");
  await open(scene, `node/${home.id}`);
  await page.getByText("Unknown, because there is no primary").waitFor();
  await open(scene, "backups");
  await button(page, "Back up now").click();
  await page.getByText("Cannot start a backup without a primary").waitFor();
  const repeated = page.waitForRequest("**/backup");
  await button(page, "Repeat the dry run").click();
  await repeated;
}
