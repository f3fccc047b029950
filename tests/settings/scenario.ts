/** One cluster with the given lines goes through the faults and jobs that matter, under writes. */
import assert from "node:assert/strict";
import type { Cluster } from "../../sandbox/cluster.ts";
import type { ClusterNode } from "../../sandbox/cluster_node.ts";
import { assertSameData } from "../../sandbox/safety.ts";
import { findFreePorts } from "../../sandbox/sandbox.ts";
import { startCluster } from "../lab/start_cluster.ts";
import { unencrypted } from "../lab/unencrypted.ts";
import { tableName, workloadSchema } from "../../sandbox/workload.ts";
import { messageOf } from "../../lib/text.ts";
import { has } from "../../mysql/capabilities.ts";
import { contains, parse } from "../../mysql/gtid.ts";
import { canonicalName } from "../../mysql/variables/table.ts";
import { restoredAt } from "../live/recovery/recovery_lab.ts";
import {
  clientFileIn,
  repositorySection,
  untilArchived,
  untilRepository,
} from "../live/recovery/repository_steps.ts";
import { doctor, writeOnReplica } from "../live/remedies/steps.ts";
import { TemporaryDirectory } from "../live/support/lab.ts";
import { replicationAccounts, waitingCommits } from "../live/support/waiting_commits.ts";
import { type Catalog, type Line, nameOf, pluginLines, variablesOf } from "./catalog.ts";
import { moved } from "./values.ts";

export interface Outcome {
  /** Null if everything worked. "start" means that MySQL itself rejects the lines. */
  readonly failure: { readonly step: string; readonly message: string } | null;
  /** The lines about which doctor had a finding before the bootstrap. */
  readonly named: readonly Line[];
  /** The variables that the lines gave a non-default value. */
  readonly changed: readonly string[];
}

type Step = (cluster: Cluster) => Promise<unknown>;

const steps: Readonly<Record<string, Step>> = {
  backup: async (cluster) => await untilBackedUp(await cluster.waitHealthy()),
  async crash(cluster) {
    const primary = await cluster.waitHealthy();
    const rewinds = has(primary.sandbox.version, "GTIDs in the undo log");
    if (!rewinds) await cluster.stopWorkloads();
    const unacknowledged = ["UPDATE shop.orders SET body = REPEAT('y', 9000), n = n + 1"];
    await using _sessions = rewinds ? await waitingCommits(primary, unacknowledged) : null;
    await primary.signalServer("SIGKILL");
    await cluster.waitForPrimary({ except: primary });
    if (!rewinds) return;
    await primary.waitForStatus(({ role, mysql }) => role === "FOLLOWER" && mysql.receiverRunning);
    const unlock = `ALTER USER ${await replicationAccounts(primary)} ACCOUNT UNLOCK`;
    await writeOnReplica(primary, "SET sql_log_bin = 0", unlock);
  },
  async "lost host"(cluster) {
    const primary = await cluster.waitHealthy();
    if (!has(primary.sandbox.version, "GTIDs in the undo log")) await cluster.stopWorkloads();
    await primary.kill();
    await writeRows(await cluster.waitForPrimary({ except: primary }));
    await primary.startAgent();
  },
  async switchover(cluster) {
    const { primary, replica } = await cluster.roles();
    await primary.xenonOk("cluster", "switchover", "--to", replica.id, "--yes", "--timeout", "60");
  },
  async rebuild(cluster) {
    const { replica } = await cluster.roles();
    assert.match(await replica.xenonOk("mysql", "rebuildme", "--force"), /^completed OK!$/m);
  },
  verify: async (cluster) => await (await cluster.waitHealthy()).xenonOk("cluster", "verify"),
  async restore(cluster) {
    const { primary, replica } = await cluster.roles();
    await untilBackedUp(primary);
    await cluster.stopWorkloads();
    await untilArchived(primary);
    const printed = await replica.xenonOk("restore", "--latest");
    try {
      await assertSameData([primary, restoredAt(clientFileIn(printed))], { catchUpSeconds: 0 });
    } finally {
      await replica.xenonOk("restore", "--stop");
    }
  },
};

/** A new cluster takes its first backup by itself. */
async function untilBackedUp(primary: ClusterNode): Promise<void> {
  const { lastBackupError } = await untilRepository(
    primary,
    ({ overview, running, lastBackupError }) =>
      lastBackupError || overview?.backups.length && !running,
  );
  assert.ok(!lastBackupError, String(lastBackupError));
}

/** They need the clone plugin. */
const copying = ["backup", "rebuild", "restore"];

/** With `only`, the other steps are left out, except those of the setup. */
export async function runScenario(
  catalog: Catalog,
  lines: readonly Line[],
  { only, report = () => {} }: {
    readonly only?: string;
    readonly report?: (step: string) => void;
  } = {},
): Promise<Outcome> {
  const copies = has(catalog.version, "the plugin clone");
  const chosen = Object.entries(steps).filter(([name]) =>
    (only ?? name) === name && (copies || !copying.includes(name))
  );
  const archives = chosen.some(([name]) => name === "backup" || name === "restore");
  let step = "start";
  let found: Omit<Outcome, "failure"> = { named: [], changed: [] };
  const begin = (name: string) => report(step = name);
  try {
    using repository = new TemporaryDirectory();
    await using cluster = await startCluster({
      mysqld: catalog.mysqld,
      bootstrap: false,
      plainSessions: true,
      edit: (config) => config + (archives ? repositorySection(unencrypted(repository.path)) : ""),
      editServer: (text, node) => text + optionText(lines, node),
      prepare: (node) => node.sql(...lines.filter(isStatement)),
    });
    if (only === "start") return { failure: null, ...found };
    found = await inspect(cluster.nodes[0]!, lines, catalog);
    begin("bootstrap");
    await bootstrap(cluster);
    for (const [name, run] of chosen) {
      begin(name);
      await underWrites(cluster, run);
    }
    return { failure: null, ...found };
  } catch (error) {
    return { failure: { step, message: messageOf(error) }, ...found };
  }
}

function isStatement(line: Line): boolean {
  return line.startsWith("SET ");
}

/** Also creates the directories that the lines name. */
function optionText(lines: readonly Line[], { sandbox }: ClusterNode): string {
  const { directory, dataDirectory } = sandbox;
  for (const name of ["relay", "archive"]) Deno.mkdirSync(`${directory}/${name}`, { mode: 0o700 });
  const own = lines.filter((line) => !isStatement(line)).map((line) => {
    const name = nameOf(line);
    if (line.includes("{own}")) Deno.mkdirSync(`${directory}/${name}`);
    for (const { name: file } of [...Deno.readDirSync(dataDirectory)]) {
      if (!moved[name]?.test(file)) continue;
      Deno.renameSync(`${dataDirectory}/${file}`, `${directory}/${name}/${file}`);
    }
    return line.replace("{own}", `{dir}/${name}`).replaceAll("{dir}", directory)
      .replace("{port}", () => String(findFreePorts(1)[0]));
  });
  return [...pluginLines(lines, sandbox.socketDirectory), ...own, ""].join("\n");
}

/** A SET that starts an action leaves no value to read. The semi-sync plugins are loaded later. */
const unseen = /_(now|abort)$|^innodb_monitor_|^rpl_semi_sync_/;

async function inspect(node: ClusterNode, lines: readonly Line[], { defaults }: Catalog) {
  const running = variablesOf(await node.sql("SHOW GLOBAL VARIABLES"));
  const findings = new Set((await doctor(node, "--here")).map(({ about }) => canonicalName(about)));
  return {
    named: lines.filter((line) => findings.has(canonicalName(nameOf(line)))),
    changed: lines.flatMap((line) => line.split("\n")).map(nameOf).filter((name) =>
      unseen.test(name) || !defaults.has(name) || running.get(name) !== defaults.get(name)
    ),
  };
}

async function bootstrap(cluster: Cluster): Promise<void> {
  const [first, ...others] = cluster.nodes;
  await cluster.startAgents();
  await first!.xenonOk("cluster", "add", others.map(({ id }) => id).join(), "--wait");
  await (await cluster.waitHealthy()).sql(
    ...workloadSchema(cluster.account),
    "CREATE DATABASE shop",
    "CREATE TABLE shop.stopwords (value VARCHAR(30) PRIMARY KEY) CHARACTER SET utf8mb4",
    "CREATE TABLE shop.customers (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(40) UNIQUE)",
    `CREATE TABLE shop.orders (
      id INT AUTO_INCREMENT PRIMARY KEY, customer INT, n INT, details JSON, body LONGTEXT,
      third DECIMAL(20, 8) AS (n / 3) STORED, note VARCHAR(100), FULLTEXT (note),
      changed TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6) ON UPDATE CURRENT_TIMESTAMP(6),
      FOREIGN KEY (customer) REFERENCES shop.customers (id) ON DELETE CASCADE)`,
  );
  const primary = await cluster.waitHealthy();
  await writeRows(primary);
  await writeRows(primary);
  await untilApplied(cluster, await primary.executed());
}

/** Fails at once if an applier stops, which keeps a reduction short. */
async function untilApplied(cluster: Cluster, gtids: string): Promise<void> {
  for (const node of cluster.nodes) {
    await cluster.waitFor(async () => {
      const { troubles = [], sentence = "" } = await node.status() ?? {};
      assert.ok(!troubles.some(({ name }) => name === "applier_stopped"), sentence);
      return contains(parse(await node.executed()), parse(gtids));
    });
  }
}

let written = 0;

/** Changes that are logged in many ways, under the defaults that an application's session would have. */
async function writeRows(primary: ClusterNode): Promise<void> {
  const kept = `kept ${++written}`;
  const deleted = `deleted ${written}`;
  await primary.sql(
    "SET SESSION sql_mode = DEFAULT, time_zone = DEFAULT, div_precision_increment = DEFAULT",
    `INSERT INTO shop.customers (name) VALUES ('${kept}'), ('${deleted}')`,
    `INSERT INTO shop.orders (customer, n, details, body, note)
      SELECT id, id, JSON_OBJECT('a', 1, 'b', name), REPEAT('x', 100000), 'Straße'
      FROM shop.customers WHERE name IN ('${kept}', '${deleted}') ORDER BY id`,
    "UPDATE shop.orders SET details = JSON_REPLACE(details, '$.a', id), n = n + 1",
    `DELETE FROM shop.customers WHERE name = '${deleted}'`,
    `CREATE TABLE shop.t${written} (id INT PRIMARY KEY, at TIMESTAMP NULL)`,
    `INSERT INTO shop.t${written} SELECT COUNT(*), NOW() FROM ${tableName}`,
  );
}

async function underWrites(cluster: Cluster, step: Step): Promise<void> {
  const write = () => cluster.startWorkload({ everyMs: 100, timeoutMs: 5_000 }).waitForWrites(3);
  await write();
  await writeRows(await cluster.waitHealthy());
  await step(cluster);
  await cluster.waitHealthy();
  await write();
  await cluster.assertNothingLost();
}
