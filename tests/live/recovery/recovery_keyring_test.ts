/** Point-in-time recovery of tables with ENCRYPTION='Y', with the keyring component and the keyring plugin. */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode, NodeOptions } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { beforeFirstStart, namesIn } from "../backup/copy_steps.ts";
import { withKeyringComponent } from "../backup/keyring_component.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { createTable, inserts } from "./recovery_lab.ts";
import {
  bootstrapAlone,
  repositorySection,
  restoreOn,
  shell,
  untilBackups,
  writeArchived,
} from "./repository_steps.ts";

type Installation = Required<Pick<NodeOptions, "mysqld" | "edit">>;

/** One node, with an encrypted table that is newer than the first backup. */
async function startNode(cluster: Cluster): Promise<ClusterNode> {
  const node = cluster.nodes[0]!;
  await shell(`cd ${cluster.directory}; mkdir encrypted plain; age-keygen -o key`, "");
  const repository = repositorySection(`${cluster.directory}/encrypted`);
  const section = `${repository}key-file = "${cluster.directory}/key"\n`;
  await Deno.writeTextFile(node.configPath, section, { append: true });
  await bootstrapAlone(cluster);
  await writeArchived(
    node,
    ...createTable,
    "CREATE TABLE shop.secret (n INT PRIMARY KEY) ENCRYPTION='Y'",
    "INSERT INTO shop.secret VALUES (1), (2)",
    ...inserts(2),
  );
  return node;
}

/** `withoutKeyring` is a mysqld of the same series that cannot load a keyring. */
async function recover(
  t: Deno.TestContext,
  installation: Installation,
  withoutKeyring?: string,
): Promise<void> {
  await using cluster = await startCluster({ ...installation, size: 1, bootstrap: false });
  const node = await startNode(cluster);
  const keys = () => Deno.readFileSync(`${node.sandbox.directory}/keyring`);
  const original = keys();

  await t.step("a table that is encrypted after the backup is replayed", async () => {
    assert.deepEqual((await restoreOn(node, "--latest")).checksums, await tableChecksums(node));
    if (withoutKeyring === undefined) return;
    await restoreOthers(
      node,
      withoutKeyring,
      /transaction \S+:\d+ .*secret.*keyring/s,
    );
  });

  await t.step("a backup includes it, and leaves the server's keyring alone", async () => {
    assert.match(await node.xenonOk("backup", "now"), /Not using CLONE LOCAL: .*keyring/);
    await untilBackups(node, 2);
    assert.deepEqual(keys(), original);
    if (withoutKeyring !== undefined) {
      await restoreOthers(
        node,
        withoutKeyring,
        /encrypted table shop\.secret: configure component_keyring_file/,
      );
    }
    await writeArchived(
      node,
      "ALTER INSTANCE ROTATE INNODB MASTER KEY",
      "INSERT INTO shop.secret VALUES (3)",
    );
    assert.match(await node.xenonOk("backup", "drill"), /equal checksums for \d+ tables\)/);
  });

  await t.step(
    "a repository without a key file refuses it, and the status names the fix",
    () => refusedWithoutKeyFile(node),
  );

  await t.step(
    "MySQL reads it after --datadir, and the former keys are kept",
    async () => {
      const { directory, dataDirectory, server } = node.sandbox;
      const expected = await tableChecksums(node);
      const former = keys();
      const restore = ["restore", "--latest", "--buffer-pool", "64", "--datadir"];
      assert.match(
        await node.xenonOk(...restore, `${directory}/other`),
        /Warning: .* need the keyring .*\/other\//,
      );
      assert.deepEqual(keys(), former);
      await node.erase();
      const printed = await node.xenonOk(...restore, dataDirectory);
      assert.deepEqual(
        Deno.readFileSync(/former keys .*?(\/\S+)/.exec(printed)?.[1] ?? printed),
        former,
      );
      assert.doesNotMatch(namesIn(dataDirectory).join(), /keyring|mysqld\.my/);
      await server.start();
      await node.waitForServer();
      assert.deepEqual(await tableChecksums(node), expected);
    },
  );
}

async function refusedWithoutKeyFile(node: ClusterNode): Promise<void> {
  const config = await Deno.readTextFile(node.configPath);
  unencrypted(`${node.setup.directory}/plain`);
  await Deno.writeTextFile(
    node.configPath,
    config.replace("/encrypted", "/plain").replace(/^key-file.*/m, ""),
  );
  await node.xenonOk("config", "reload");
  await node.waitForStatus(({ troubles }) =>
    troubles.some(({ sentence }) => /backup failed.*shop\.secret.*key-file/.test(sentence))
  );
  await Deno.writeTextFile(node.configPath, config);
}

async function restoreOthers(node: ClusterNode, mysqld: string, error: RegExp): Promise<void> {
  const options = ["--latest", "--mysqld", mysqld];
  await assert.rejects(restoreOn(node, ...options), error);
  const expected = new Map(await tableChecksums(node));
  expected.delete("`shop`.`secret`");
  assert.deepEqual(
    (await restoreOn(node, ...options, "--exclude", "shop.secret")).checksums,
    expected,
  );
}

Deno.test({
  ...skippable("encrypted tables are recovered with component_keyring_file", whyMissing("age")),
  fn: async (t) => {
    using installation = new TemporaryDirectory();
    await recover(t, await withKeyringComponent(installation.path), await findMysqld());
  },
});

await testWithSeries(
  "encrypted tables are recovered with the plugin keyring_file",
  { series: ["8.0"], later: whyMissing("age") },
  (t, [mysqld = ""]) => {
    const edit = beforeFirstStart((directory) => [
      "early_plugin_load=keyring_file.so",
      `keyring_file_data=${directory}/keyring`,
      "innodb_redo_log_encrypt=ON",
      "innodb_undo_log_encrypt=ON",
    ]);
    return recover(t, { mysqld, edit });
  },
);
