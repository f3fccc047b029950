/** MediaWiki keeps its edits and its search index, a MyISAM table, without a change to its schema. */
import assert from "node:assert/strict";
import { atMost } from "../../../lib/clock.ts";
import { after } from "../../../lib/real_clock.ts";
import { formatLine, parse, subtract } from "../../../mysql/gtid.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { repositorySection, untilArchived, untilBackups } from "../recovery/repository_steps.ts";
import { gtidsOf } from "../recovery/undo_steps.ts";
import { testWithHosts, whyNoBreaking } from "../support/hosts.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { whyNoMediaWiki, Wiki, wikiSchema } from "./mediawiki.ts";

interface Scene {
  readonly cluster: NamespaceCluster;
  readonly wiki: Wiki;
}

const steps = {
  "a crash of the primary": crash,
  "a power failure of a replica, and of the primary": losePower,
  "the replacement of a host": replaceHost,
  "a backup and its restore": restore,
  "the undo of deleteBatch": undoDeletion,
};

await testWithHosts("MediaWiki is protected as it is installed", async (t) => {
  using repository = new TemporaryDirectory();
  await using cluster = await startCluster({
    ...{ hosts: "namespace", ownDisks: true, spareHosts: 1 },
    edit: (config) => config + repositorySection(unencrypted(repository.path)),
  });
  await untilBackups(await cluster.waitForPrimary(), 1);
  const wiki = await Wiki.install(cluster, cluster.vipEndpoint);
  for (const [name, step] of Object.entries(steps)) {
    const passed = await t.step(name, async () => {
      await wiki.edit(3);
      await step({ cluster, wiki });
      await wiki.assertComplete();
      await assertSameData(cluster.nodes);
    });
    if (!passed) return;
  }
  const others = await (await cluster.waitForPrimary()).sql(
    "SELECT TABLE_NAME AS name, ENGINE AS engine FROM information_schema.TABLES " +
      `WHERE TABLE_SCHEMA = '${wikiSchema}' AND ENGINE <> 'InnoDB'`,
  );
  assert.deepEqual(others, [{ name: "searchindex", engine: "MyISAM" }]);
}, whyNoMediaWiki() ?? await whyNoBreaking());

/** The wiki then reads what this member has. */
async function switchOver({ cluster, wiki }: Scene, to: NamespaceNode): Promise<void> {
  const primary = await cluster.waitHealthy();
  await primary.xenonOk("cluster", "switchover", "--to", to.id);
  assert.equal(await cluster.waitHealthy(), to);
  await wiki.waitForDatabase();
}

/** Edits on the successor of a failed primary. */
async function failOver({ cluster, wiki }: Scene, failed: NamespaceNode): Promise<void> {
  await cluster.waitForPrimary({ except: failed });
  await wiki.waitForDatabase();
  await wiki.edit(1);
}

async function crash(scene: Scene): Promise<void> {
  const { primary } = await scene.cluster.roles();
  await primary.signalServer("SIGKILL");
  await failOver(scene, primary);
  await switchOver(scene, primary);
}

/** MySQL does not sync a MyISAM table, so the last edits are not in its files on the disk. */
async function losePower(scene: Scene): Promise<void> {
  const { cluster, wiki } = scene;
  const { primary, replica } = await cluster.roles();
  await wiki.edit(2);
  assert.ok(await replica.catchUp(await primary.executed()));
  await replica.losePower();
  await replica.returnPower();
  await switchOver(scene, replica);
  await wiki.assertComplete();
  await wiki.edit(2);
  await replica.losePower();
  await failOver(scene, replica);
  await replica.returnPower();
  await switchOver(scene, replica);
}

async function replaceHost(scene: Scene): Promise<void> {
  const { cluster, wiki } = scene;
  const { replica: dead } = await cluster.roles();
  await dead.losePower();
  // The new host cannot get its data from the binary logs.
  for (const node of cluster.nodes.filter((node) => node !== dead)) {
    await node.sql("FLUSH LOCAL BINARY LOGS");
  }
  const added = await invitedHost(cluster);
  const primary = await cluster.waitForPrimary();
  await untilArchived(primary);
  await primary.sql("PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 MINUTE");
  await whileEditing(wiki, added.xenonOk("join", "--replace", dead.id, "--yes"));
  cluster.nodes = cluster.nodes.map((node) => node === dead ? added : node);
  await switchOver(scene, added);
}

/** The first `join` redeems the token. Its wrong address ends it before it would use systemd. */
async function invitedHost(cluster: NamespaceCluster): Promise<NamespaceNode> {
  const node = await cluster.addNode();
  await node.startServer();
  const config = Deno.readTextFileSync(node.configPath);
  Deno.removeSync(node.configPath);
  const stdin = await (await cluster.waitForPrimary()).xenonOk("invite", node.id);
  const { socket, mysqld, myCnfPath } = node.sandbox;
  const { stderrTail } = await node.xenon([
    ...["join", "--replace", "127.0.0.1:1", "--mysql-socket", socket, "--mysqld", mysqld],
    ...["--defaults-file", myCnfPath, "--mysql-passwd-file", `${cluster.directory}/root.password`],
  ], { stdin });
  assert.match(stderrTail, /127\.0\.0\.1:1/);
  Deno.writeTextFileSync(node.configPath, config);
  await cluster.startAgents([node]);
  return node;
}

async function restore({ cluster, wiki }: Scene): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await whileEditing(wiki, primary.xenonOk("backup", "now"));
  await wiki.edit(1);
  const mistake = await gtidsOf(primary, `DROP DATABASE ${wikiSchema}`);
  await untilArchived(primary);
  const directory = `${cluster.directory}/restore`;
  // The MyISAM table is dropped in an earlier transaction than the one that `backup find` shows.
  const last = mistake.replace(/:\d+-(\d+)$/, ":$1");
  await replica.xenonOk("restore", "--before", last, "--copy", wikiSchema, "--dir", directory);
}

async function undoDeletion({ cluster, wiki }: Scene): Promise<void> {
  const { primary, replica } = await cluster.roles();
  const [first = "", ...others] = wiki.titles;
  const before = parse(await primary.executed());
  await wiki.deleteBatch([first, ...others.slice(0, 4)]);
  const deletion = formatLine(subtract(parse(await primary.executed()), before));
  assert.equal(await wiki.read(first), undefined);
  await wiki.edit(1, { onlyCreates: true });
  // The application also inserts into objectcache, so the preview may advise the script's session.
  const preview = await replica.xenon(["undo", deletion, "--dry-run"]);
  const isRefused = preview.ended.how === "exit" && preview.ended.code === 1;
  const advice = /^xenon (undo .*)/m.exec(preview.stdoutTail + preview.stderrTail)?.[1];
  const command = isRefused && advice ? advice.split(" ") : ["undo", deletion];
  // The later edit has changed the wiki's counters again, which is the only conflict.
  const printed = await replica.xenonIncomplete(...command, "--yes");
  assert.deepEqual(printed.match(/(?<=cannot \w+ )\w+/g), ["ss_row_id"], printed);
}

/** The pauses limit the number of edits to check afterwards. */
async function whileEditing(wiki: Wiki, work: Promise<unknown>): Promise<void> {
  let hasEnded = false;
  const ended = work.catch(() => {}).then(() => hasEnded = true);
  while (!hasEnded) {
    await wiki.edit(1);
    await atMost(3_000, { after }, ended);
  }
  await work;
}
