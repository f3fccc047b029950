/** `backup setup`, `webhook setup` and `restore --copy`, typed on a replica's host, and the maintenance of that repository. */
import assert from "node:assert/strict";
import { removeRestore } from "../../../backup/restore/restore_state.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { s3Error, S3Mock } from "../../lab/s3_mock.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { run, succeeded } from "../../../lib/process.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { untilArchived } from "./repository_steps.ts";
import { maintainRepository } from "./repository_maintenance.ts";

const location = "s3://backups/a";
const schema = [
  "CREATE DATABASE shop",
  "SET sql_log_bin = 1 /*!80400 , restrict_fk_on_non_standard_key = OFF */",
  "CREATE TABLE shop.customers (id INT, n SERIAL, KEY (id))",
  "CREATE TABLE shop.orders (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES customers (id))",
  "INSERT INTO shop.customers (id) VALUES (1)",
  "INSERT INTO shop.orders VALUES (1)",
];

interface Scene {
  readonly cluster: Cluster;
  readonly primary: ClusterNode;
  readonly replica: ClusterNode;
  readonly s3: S3Mock;
  /** The start of the command line. */
  readonly restore: readonly string[];
}

Deno.test(
  skippable("backups are set up once, and tables are copied back", whyMissing("age")),
  async (t) => {
    await using s3 = new S3Mock();
    await using cluster = await startCluster();
    const primary = await cluster.waitForPrimary();
    const replica = cluster.nodes.find((node) => node !== primary)!;
    const directory = `${cluster.directory}/restore`;
    await using _restore = {
      [Symbol.asyncDispose]: async () => void await removeRestore(directory),
    };
    const scene = { cluster, primary, replica, s3, restore: ["restore", "--dir", directory] };
    await primary.sql(...schema);
    await t.step("webhooks are set on all members", () => setUpWebhooks(scene));
    await t.step("setup tests access first, and keeps its key", () => setUpBackups(scene));
    await t.step("a failover leaves no table, and a repetition cleans up", () => interrupt(scene));
    await t.step("only a complete copy removes the temporary server", () => copySchema(scene));
    await assertSameData(cluster.nodes);
    await t.step(
      "agents keep their repository, follow a new key and report failed retention",
      () => maintainRepository(cluster, s3, location),
    );
  },
);

async function refused(node: ClusterNode, args: readonly string[], reason: RegExp): Promise<void> {
  const result = await node.xenon(args);
  assert.ok(!succeeded(result), result.stdoutTail);
  assert.match(result.stderrTail, reason);
}

async function setUpWebhooks({ replica }: Scene): Promise<void> {
  const senders = new Set<string>();
  await using receiver = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async (request) => {
      if (request.headers.has("webhook-signature")) senders.add((await request.json()).node);
      return new Response();
    },
  );
  const result = await replica.xenon(["webhook", "setup"], {
    stdin: `http://127.0.0.1:${receiver.addr.port}/\n`,
  });
  assert.equal(senders.size, 3, result.stderrTail);
  await replica.xenonOk("webhook", "setup", "--off");
  await refused(replica, ["webhook", "test"], /No webhooks/);
}

async function setUpBackups({ cluster, primary, replica, s3 }: Scene): Promise<void> {
  assert.match(
    (await replica.xenon(["doctor", "--timeout", "60"])).stdoutTail,
    /xenon backup setup URL/,
  );
  const setup = [
    "backup",
    "setup",
    location,
    "--s3-endpoint",
    s3.endpoint,
    "--s3-credentials-file",
  ];
  await refused(replica, [...setup, cluster.writeSecret("wrong", "nothing")], /No S3 credentials/);
  await refused(replica, ["backup", "list"], /No backup repository/);
  // This leaves a key on the primary's host, and a repository that was created for it.
  s3.intercept = ({ url }, serve) => url.includes("access-test") ? s3Error(403, "Denied") : serve();
  await refused(primary, [...setup, s3.credentialsFile], /HTTP 403/);
  assert.equal(s3.objects.size, 1);
  s3.intercept = (_request, serve) => serve();
  await replica.xenonOk(...setup, s3.credentialsFile);
  await untilArchived(primary);
  const otherKey = cluster.writeSecret(
    "other",
    (await run(["age-keygen"], { deadlineMs: 60_000 })).stdoutTail,
  );
  await refused(
    primary,
    [...setup, s3.credentialsFile, "--key-file", otherKey],
    /holds another key/,
  );
  await refused(primary, ["backup", "setup", cluster.directory], /would replace repository.url/);
  await primary.xenonOk("backup", "setup", location);
}

/** An open transaction on the parent keeps the copy from finishing. */
async function interrupt({ cluster, primary, replica, restore }: Scene): Promise<void> {
  const target = [...restore, "--time", new Date().toISOString()];
  const all = [...target, "--copy", "shop"];
  await untilArchived(primary);
  await refused(replica, all, /tables exist.*--into/);
  // That refusal has restored nothing. The same target then reuses the restored data.
  await replica.xenonOk(...target);
  await refused(replica, all, /tables exist.*--into.*xenon restore --stop/s);
  await primary.sql("DROP TABLE shop.orders");
  await using client = await primary.root();
  for (const sql of ["BEGIN", "SELECT * FROM shop.customers"]) {
    await client.query(sql, { deadlineMs: 60_000 });
  }
  const copy = [...restore, "--copy", "shop.orders"];
  const tables = async (like: string) =>
    (await replica.sql(`SHOW TABLES FROM shop LIKE '${like}'`)).length;
  const failed = refused(replica, copy, /next: .*xenon restore --stop/);
  await cluster.waitFor(async () => await tables("xenon_copy%") === 1);
  await primary.signalServer("SIGKILL");
  await failed;
  await cluster.waitHealthy();
  assert.equal(await tables("orders"), 0);
  assert.match(await replica.xenonOk(...copy), /Copied shop.orders: 1 row/);
  await cluster.waitApplied();
  assert.equal(await tables("xenon_copy%"), 0);
  assert.deepEqual(
    await replica.sql("SELECT User FROM mysql.user WHERE User LIKE 'xenon_copy%'"),
    [],
  );
}

async function copySchema({ cluster, replica, restore }: Scene): Promise<void> {
  const primary = await cluster.waitForPrimary();
  await replica.xenonOk(...restore, "--stop");
  for (const node of cluster.nodes) await node.sql("SET GLOBAL time_zone = '+09:00'");
  await primary.sql(
    "CREATE DATABASE app CHARACTER SET utf8mb4",
    "USE app",
    "CREATE TABLE t (id SERIAL, stamp TIMESTAMP, mood ENUM('😀'), KEY ((DATE(stamp))))",
    "INSERT INTO t (stamp, mood) VALUES ('2020-01-02 01:00', 1), ('2020-01-02 02:00', 1)",
    "CREATE VIEW v AS SELECT mood FROM t WHERE DATE(stamp) = '2020-01-02'",
    "CREATE PROCEDURE p() DELETE FROM app.t",
    "CREATE EVENT e ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO CALL p()",
  );
  await untilArchived(primary);
  const copy = [...restore, "--time", new Date().toISOString(), "--copy", "app"];
  await primary.sql("DROP DATABASE app");
  await untilArchived(primary);
  assert.match(
    await replica.xenonIncomplete(...copy, "--into", "side"),
    /Not copied: .*app.p.*is kept until/s,
  );
  assert.doesNotMatch(await replica.xenonOk(...copy), /Not copied|is kept/);
  await refused(replica, [...restore, "--stop"], /next: .*--dir$/m);
  await cluster.waitApplied();
  // Each replica has computed the index itself.
  for (const node of cluster.nodes) {
    const rows = await node.sql("SELECT mood FROM app.v");
    assert.deepEqual(rows.flatMap(Object.values), ["😀", "😀"], node.id);
  }
}
