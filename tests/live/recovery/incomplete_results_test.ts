/** Backups, drills and restores exit with 3 if they know of missing, different or unchecked rows. */
import assert from "node:assert/strict";
import { removeRestore } from "../../../backup/restore/restore_state.ts";
import { run } from "../../../lib/process.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { withoutSsh } from "../backup/copy_steps.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import {
  bootstrapAlone,
  patienceMs,
  repositorySection,
  untilArchived,
  untilBackups,
  writeArchived,
} from "./repository_steps.ts";
import { gtidsOf } from "./undo_steps.ts";

const limits = { deadlineMs: patienceMs };
const schema = [
  "CREATE DATABASE shop",
  "USE shop",
  "CREATE TABLE customers (id INT PRIMARY KEY, credit INT)",
  "CREATE TABLE orders (customer INT, FOREIGN KEY (customer) REFERENCES customers (id))",
  "CREATE TABLE cache (id INT) ENGINE=MEMORY",
  "INSERT INTO customers VALUES (1, 0), (2, 0)",
  "INSERT INTO orders VALUES (1), (2)",
];

Deno.test("an incomplete result is no success", async (t) => {
  using repository = new TemporaryDirectory();
  const edit = (config: string) =>
    withoutSsh(config) + repositorySection(unencrypted(repository.path));
  await using cluster = await startCluster({ edit, size: 1, bootstrap: false });
  const node = await bootstrapAlone(cluster);
  const directory = `${node.setup.directory}/restore`;
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(async () => void await removeRestore(directory));
  const codeOf = async (line: string) => {
    const words = line.replace(/^restore/, `restore --dir ${directory}`).split(" ");
    const { ended } = await node.xenon(words, limits);
    return ended.how === "exit" ? ended.code : ended.how;
  };
  const codesOf = (...lines: readonly string[]) => Array.fromAsync(lines, codeOf);
  await writeArchived(node, ...schema);

  await t.step("a partial backup, its drill and its restore", async () => {
    const codes = await codesOf("backup now", "backup drill", "restore --latest");
    const plan = "restore --latest --dry-run";
    const { jobs } = JSON.parse(await node.xenonOk("jobs", "list", "-o", "json"));
    const elsewhere = `--dir ${directory}-plan`;
    codes.push(
      ...await codesOf(`${plan} ${elsewhere}`, `${plan} ${elsewhere} --exclude shop.cache`),
    );
    assert.deepEqual(codes, [3, 3, 3, 3, 0]);
    const flags = jobs.map(({ incomplete }: { incomplete?: boolean }) => incomplete);
    assert.deepEqual(flags, [true, true, undefined]);
  });

  await t.step("a copy without its foreign key, and orphans on either side", async () => {
    const codes = await codesOf(
      "restore --copy shop.customers,shop.orders --into whole",
      "restore --copy shop.orders --into side",
    );
    await node.sql("DROP TABLE shop.orders", "DELETE FROM shop.customers WHERE id = 2");
    codes.push(await codeOf("restore --copy shop.orders"));
    const dropParent = ["SET foreign_key_checks = OFF", "DROP TABLE shop.customers"];
    await node.sql(...dropParent);
    codes.push(await codeOf("restore --copy shop.customers"));
    await node.sql(...dropParent, "INSERT INTO shop.orders VALUES (3)");
    codes.push(await codeOf("restore --copy shop.customers"));
    assert.deepEqual(codes, [0, 3, 3, 0, 3]);
    assert.equal((await node.sql("SELECT 1 FROM shop.orders")).length, 3);
  });

  await t.step("rows that a drill has found to differ reach no table unasked", async () => {
    await removeRestore(directory);
    const { name } = (await untilBackups(node, 2)).overview!.backups.at(-1)!;
    await node.sql("SET sql_log_bin = 0", "UPDATE shop.customers SET credit = 5");
    assert.equal(await codeOf("backup drill"), 1);
    await untilBackups(node, 3);
    await node.sql("SET foreign_key_checks = OFF", "DROP TABLE shop.orders");
    const restore = `restore --backup ${name} --before ${await archivedWrite(node)}`;
    await node.sql("DROP TABLE shop.customers");
    const copy = "--copy shop.customers";
    const codes = await codesOf(
      `${restore} ${copy} --dry-run`,
      `${restore} ${copy} --into checked`,
    );
    codes.push(...await codesOf(`restore ${copy}`, `restore ${copy} --allow-damaged`));
    assert.deepEqual(codes, [1, 3, 1, 3]);
    assert.equal((await node.sql("SELECT 1 FROM shop.customers")).length, 2);
  });

  await t.step("init does not replace the cluster while that is running", async () => {
    using host = new TemporaryDirectory();
    const password = `${host.path}/password`;
    await Deno.writeTextFile(password, "of-production\n", { mode: 0o600 });
    const login = { mysqlAdmin: "xenon_admin", mysqlPasswdFile: password };
    const restored = { gtids: "", login, settings: { "repository.url": repository.path } };
    await Deno.writeTextFile(`${host.path}/restored.json`, JSON.stringify(restored));
    const options = [
      `--config=${host.path}/xenon.toml`,
      `--secret-file=${host.path}/secret`,
      `--mysql-socket=${host.path}/socket`,
      `--replpwd-file=${password}`,
      "--address=127.0.0.1",
    ];
    const init = () => run([...node.setup.program, "init", ...options], limits);
    const refused = await init();
    assert.deepEqual(refused.ended, { how: "exit", code: 1 });
    assert.match(refused.stderrTail, /--staging/);
    await node.stopAgent("SIGTERM");
    const { ended, stderrTail } = await init();
    assert.deepEqual(ended, { how: "exit", code: 0 }, stderrTail);
  });
});

async function archivedWrite(node: ClusterNode): Promise<string> {
  const gtid = await gtidsOf(node, "CREATE DATABASE later");
  await untilArchived(node);
  return gtid;
}
