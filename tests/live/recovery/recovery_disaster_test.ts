/** Writers, two failovers, a rewind, a rebuild, an S3 outage and a DROP TABLE; then the loss of all three hosts. */
import assert from "node:assert/strict";
import * as v from "valibot";
import { rewindsSchema } from "../../../agent/schemas/node.ts";
import { program } from "../../lab/checkout.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { removeRestore } from "../../../backup/restore/restore_state.ts";
import { Ledger } from "../../../sandbox/ledger.ts";
import { findS3Server, S3Server } from "../../lab/s3_server.ts";
import { tableName, Workload } from "../../../sandbox/workload.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { pause } from "../../../lib/real_clock.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { contains, intersect, isEmpty, parse } from "../../../mysql/gtid.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { restoredAt } from "./recovery_lab.ts";
import {
  clientFileIn,
  copyBack,
  noSchedules,
  patienceMs,
  shell,
  untilArchived,
  untilRepository,
} from "./repository_steps.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { reportOf, waitForWarning } from "../support/reports.ts";

const weed = await findS3Server("seaweedfs");
const limits = { deadlineMs: patienceMs };
const fastInterval = "archive-interval = 300\n";
const rewoundNumber = -1;

interface Scene {
  readonly cluster: Cluster;
  readonly s3: S3Server;
  readonly ledger: Ledger;
  readonly keyFile: string;
  readonly section: string;
}

Deno.test({
  ...skippable("the cluster is recovered from S3", weed.missing ?? whyMissing("age")),
  fn: async (t) => {
    await using s3 = await S3Server.start(weed.program);
    const keyFile = `${s3.directory}/age.key`;
    await shell(`age-keygen -o ${keyFile}`, "");
    const section = `[repository]\nurl = "s3://backups/prod"\ns3-endpoint = "${s3.endpoint}"\n` +
      `s3-credentials-command = "cat ${s3.credentialsFile}"\nkey-file = "${keyFile}"\n` +
      noSchedules;
    await using cluster = await startCluster({
      edit: (text) => text + section + fastInterval,
    });
    const scene = { cluster, s3, keyFile, section, ledger: cluster.ledger };
    await using workload = cluster.startWorkload({ writers: 2, everyMs: 20 });
    await untilRepository(
      await cluster.waitHealthy(),
      ({ overview }) => overview?.backups.length,
    );
    const steps: readonly (readonly [string, () => Promise<void>])[] = [
      ["a commit that a failover rewinds is never archived", () => failOverWithRewind(scene)],
      [
        "an S3 outage blocks no rebuild, failover or commit, and leaves no gap",
        () => outage(scene),
      ],
      [
        "a restore to just before a DROP TABLE has exactly the right rows",
        () => dropAndRestore(scene),
      ],
      [
        "all hosts are destroyed, and three new ones start from S3",
        () => destroyAndRebuild(scene, workload),
      ],
    ];
    for (const [name, step] of steps) if (!await t.step(name, step)) return;
  },
});

async function moreWrites({ ledger }: Scene, count = 50): Promise<void> {
  const wanted = ledger.acknowledged.length + count;
  await waitFor(() => ledger.acknowledged.length >= wanted);
}

async function failOverWithRewind(scene: Scene): Promise<void> {
  const { cluster } = scene;
  const former = await cluster.waitHealthy();
  await using root = await former.root();
  await using client = await former.root();
  // The replicas lose their connections and cannot open new ones, so the next commit reaches none of them.
  await root.query("SET GLOBAL max_connections = 1", limits);
  const dumps =
    "SELECT ID AS id FROM information_schema.PROCESSLIST WHERE COMMAND = 'Binlog Dump GTID'";
  for (const { id } of await root.query(dumps, limits)) await root.query(`KILL ${id}`, limits);
  await waitFor(async () => (await root.query(dumps, limits)).length === 0);
  const waiting = client.query(`INSERT INTO ${tableName} VALUES (${rewoundNumber})`, limits).catch(
    () => {},
  );
  await waitFor(async () => {
    const [row] = await root.query("SELECT @@GLOBAL.gtid_owned AS owned", limits);
    return row?.["owned"] !== "";
  });
  // Three rounds of the archiver see that transaction in the binary log.
  await pause(900);
  await untilRepository(former, ({ error }) => error === null);
  await former.signalServer("SIGKILL");
  await waiting;
  await cluster.waitForPrimary({ except: former });
  const primary = await cluster.waitHealthy();
  // A replica may have received the first of the waiting commits, which is then not rewound.
  const [rewind] = v.parse(rewindsSchema, await former.call("node.takenBack")).taken;
  assert.ok(rewind, "nothing was rewound");
  await moreWrites(scene);
  const { overview } = await untilArchived(primary);
  assertSafe(
    isEmpty(intersect(parse(overview!.covered), parse(rewind.gtids))),
    `The rewound ${rewind.gtids} is in the archive`,
  );
  assert.equal(overview?.history.number, 1);
}

async function outage(scene: Scene): Promise<void> {
  const { cluster, s3 } = scene;
  const former = await cluster.waitHealthy();
  const rebuilt = cluster.nodes.find((node) => node !== former)!;
  s3.signal("SIGSTOP");
  await moreWrites(scene);
  await rebuilt.xenonOk("mysql", "rebuildme");
  await cluster.waitHealthy();
  await former.signalServer("SIGKILL");
  await cluster.waitForPrimary({ except: former });
  // The rebuilt server's binary log lacks the transactions from the start of the outage.
  if (await cluster.waitHealthy() !== rebuilt) {
    await rebuilt.xenonOk("cluster", "switchover", "--to", rebuilt.id, "--yes");
  }
  await moreWrites(scene);
  await waitForWarning(rebuilt, "archive_lagging");
  const { findings } = await reportOf(rebuilt, "doctor");
  assert.ok(findings.some(({ name }) => name === "archive_lagging"), JSON.stringify(findings));
  s3.signal("SIGCONT");
  const { overview } = await untilArchived(rebuilt);
  assert.deepEqual([overview?.ranges.length, overview?.backups.length, overview?.gap], [1, 1, ""]);
  assert.match(
    cluster.nodes.map(({ logPath }) => Deno.readTextFileSync(logPath)).join(),
    // deno-lint-ignore xenon/no-prose-pattern -- only the log shows that a replica filled the gap
    /which the primary's binary log lacks/,
  );
  for (const node of cluster.nodes) {
    Deno.writeTextFileSync(
      node.configPath,
      Deno.readTextFileSync(node.configPath).replace(fastInterval, ""),
    );
    node.signalAgent("SIGHUP");
  }
}

async function numbersOn(connection: Connection): Promise<readonly number[]> {
  const rows = await connection.query(`SELECT number FROM ${tableName} ORDER BY number`, limits);
  return rows.map(({ number }) => Number(number));
}

async function dropAndRestore(scene: Scene): Promise<void> {
  const { cluster, ledger } = scene;
  const primary = await cluster.waitHealthy();
  await using root = await primary.root();
  await root.query(`LOCK TABLES ${tableName} WRITE`, limits);
  const expected = await numbersOn(root);
  await root.query(`DROP TABLE ${tableName}`, limits);
  await root.query("INSERT INTO xenon_demo.probes VALUES ()", limits);
  const dropped = parse(
    String((await root.query("SELECT @@GLOBAL.gtid_executed AS value", limits))[0]?.["value"]),
  );
  await untilRepository(
    primary,
    ({ overview }) => contains(parse(overview?.covered ?? ""), dropped),
  );
  const found = JSON.parse(
    await primary.xenonOk("backup", "find", "--text", "DROP TABLE", "-o", "json"),
  );
  const directory = `${cluster.directory}/restored`;
  try {
    const printed = await primary.xenonOk(
      "restore",
      "--before",
      found.transactions.at(-1).gtid,
      "--dir",
      directory,
    );
    await using restored = await restoredAt(clientFileIn(printed)).root();
    const numbers = await numbersOn(restored);
    assertSafe(
      numbers.join() === expected.join(),
      `Restored ${numbers.length} rows of ${expected.length}`,
    );
    const present = new Set(numbers);
    assertSafe(!present.has(rewoundNumber), "The rewound row was restored");
    assertSafe(
      ledger.acknowledged.every(({ integer }) => present.has(integer)),
      "An acknowledged row is missing",
    );
    await copyBack(primary, printed);
  } finally {
    await removeRestore(directory);
  }
}

async function destroyAndRebuild(scene: Scene, workload: Workload): Promise<void> {
  const { cluster, ledger } = scene;
  const copiedBack = ledger.acknowledged.length;
  await moreWrites(scene, 700);
  await Promise.all(
    cluster.nodes.map((node) =>
      Promise.all([node.signalAgent("SIGKILL"), node.signalServer("SIGKILL")])
    ),
  );
  await workload.stop();
  for (const node of cluster.nodes) {
    await node.kill().then(() => Deno.remove(node.sandbox.dataDirectory, { recursive: true }));
  }
  await using hosts = new AsyncDisposableStack();
  const nodes: ClusterNode[] = [];
  while (nodes.length < 3) {
    nodes.push(hosts.adopt(await emptyHost(scene), (node) => node.kill()));
  }
  const [first, ...others] = nodes as [ClusterNode, ClusterNode, ClusterNode];
  await recover(scene, first, others);
  const { rootPassword } = cluster.nodes[0]!.sandbox;
  await assertSameData(nodes.map(({ sandbox }) => ({ ...sandbox, rootPassword })));
  await using writer = await Connection.connect({
    ...cluster.account,
    socketPath: first.sandbox.socket,
    connectMs: 5_000,
  });
  const present = new Set(await numbersOn(writer));
  await writer.query(`INSERT INTO ${tableName} VALUES (${ledger.draw()})`, limits);
  const lost = ledger.acknowledged.filter(({ integer }) => !present.has(integer));
  assertSafe(
    ledger.acknowledged.slice(0, copiedBack).every(({ integer }) => present.has(integer)),
    "Old rows are lost",
  );
  const seconds = ((lost.at(-1)?.at ?? 0) - (lost[0]?.at ?? 0)) / 1_000;
  Deno.stdout.writeSync(
    new TextEncoder().encode(`Lost the last ${seconds.toFixed(1)} s: ${lost.length} writes\n`),
  );
  assert.ok(seconds <= 10, `${seconds} s of writes are lost`);
  const { overview } = await untilRepository(
    first,
    (status) => status.overview?.backups.at(-1)?.history === 2,
  );
  assert.equal(overview?.history.reason, "restore");
  assert.match(await first.xenonOk("backup", "verify"), /all intact/);
}

/** A host with MySQL and xenon installed and configured, and no data. */
async function emptyHost({ cluster, section }: Scene): Promise<ClusterNode> {
  const node = await cluster.addNode({ edit: (text) => text + section });
  await Deno.remove(node.sandbox.dataDirectory, { recursive: true });
  return node;
}

/** The steps of the manual. */
async function recover(
  { s3, keyFile }: Scene,
  first: ClusterNode,
  others: readonly ClusterNode[],
): Promise<void> {
  const { dataDirectory, mysqld } = first.sandbox;
  const result = await run([
    ...[
      ...program,
      "restore",
      "--latest",
      "--datadir",
      dataDirectory,
      "--mysqld",
      mysqld,
      "--buffer-pool",
      "64",
    ],
    ...["--repository", "s3://backups/prod", "--s3-endpoint", s3.endpoint],
    ...["--s3-credentials-file", s3.credentialsFile, "--key-file", keyFile],
  ], limits);
  assert.ok(succeeded(result), describeResult(result));
  await first.sandbox.server.start();
  await Promise.all([first, ...others].map((node) => node.startAgent()));
  await waitFor(async () => (await first.status())?.mysql.state === "ALIVE");
  await first.xenonOk("cluster", "add", first.id, "--alone", "--wait");
  for (const node of others) await node.xenonOk("mysql", "rebuildme", "--from", first.id);
  await first.xenonOk("cluster", "add", others.map(({ id }) => id).join(","), "--wait");
}
