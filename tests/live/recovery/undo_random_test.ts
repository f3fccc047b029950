/**
 * Undoes generated mistakes while clients write, and compares the rows by bytes with a twin schema.
 * The twin gets all later work, but the mistake only in the rows that are meant to conflict, because
 * those must stay as they are. Every second mistake is a set of transactions, with correct work on the
 * same rows and a failover between them. Some transactions move amounts between tables, whose total
 * must be the same after every batch.
 *
 * The second test takes an operator's path: `backup find`, and the first command that it prints.
 *
 * XENON_MISTAKES sets the number of mistakes for each MySQL series, and XENON_SEED their content.
 */
import assert from "node:assert/strict";
import type { Repository } from "../../../backup/repository/repository.ts";
import { UndoRefusal } from "../../../backup/undo/refusal.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { SafetyError } from "../../../sandbox/safety.ts";
import { connectAsRoot } from "../../../sandbox/sandbox.ts";
import { pause } from "../../../lib/real_clock.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { Random } from "../../sim/random.ts";
import { testWithSeries } from "../support/series.ts";
import { labZone } from "./copy_steps.ts";
import {
  type Change,
  changeOf,
  clientColumns,
  ledgers,
  type Mistake,
  randomMistake,
} from "./random_mistakes.ts";
import { catchUp, RecoveryLab } from "./recovery_lab.ts";
import { contentOf, firstCommand, gtidsOf, undo, undoOn } from "./undo_steps.ts";

const seed = Number(Deno.env.get("XENON_SEED") ?? 1);
const mistakeCount = Number(Deno.env.get("XENON_MISTAKES") ?? 6);
const schemas = ["shop", "twin"] as const;
const limits = { deadlineMs: 120_000 };
const writeEveryMs = 50;
/** Fixed times give both schemas the same automatic timestamps. */
const timestamps = {
  setup: 1_700_000_000,
  mistake: 1_700_000_100,
  between: 1_700_000_150,
  later: 1_700_000_200,
};

const globalSettings = [
  "time_zone = 'Lab', GLOBAL binlog_row_metadata = MINIMAL",
  "time_zone = '+00:00', GLOBAL binlog_row_metadata = FULL",
  "time_zone = '-03:30', GLOBAL binlog_row_metadata = MINIMAL",
];
const logSettings = [
  "binlog_row_image = FULL",
  "binlog_transaction_compression = ON",
  "binlog_rows_query_log_events = ON",
];

/** Something that permits a refusal. An undo that is not refused must still be exact. */
interface Obstacle {
  readonly cascades?: true;
  readonly logSetting?: string;
  readonly ddl?: string;
}

const obstacles: readonly Obstacle[] = [
  { cascades: true },
  { logSetting: "binlog_row_image = MINIMAL" },
  { logSetting: "binlog_format = STATEMENT" },
  { ddl: "ALTER TABLE t0 MODIFY hits INT NOT NULL DEFAULT 0 FIRST" },
  { ddl: "CREATE TRIGGER counts BEFORE UPDATE ON t0 FOR EACH ROW SET NEW.hits = NEW.hits + 1" },
];

interface Site {
  readonly lab: RecoveryLab;
  server: ArchivedServer;
  replica: ArchivedServer;
  readonly repository: Repository;
}

class Interruption extends Error {}

await testWithSeries(
  `generated mistakes are undone exactly (seed ${seed})`,
  { series: ["8.0"] },
  async (t, [older]) => {
    assert.ok(
      mistakeCount >= 1 && Number.isInteger(seed),
      "XENON_MISTAKES and XENON_SEED must be numbers",
    );
    const random = new Random(seed);
    for (const mysqld of [await findMysqld(), older!]) {
      await using lab = new RecoveryLab(mysqld);
      const site = {
        lab,
        server: await lab.server(),
        replica: await lab.server(),
        repository: await lab.repository(),
      };
      const { major, minor } = site.server.sandbox.version;
      await site.server.sql(...labZone);
      await site.server.archive(site.repository);
      for (let number = 1; number <= mistakeCount; number++) {
        // At most a third may be refused.
        const obstacle = number % 3 === 0 ? random.pick(obstacles) : null;
        await t.step(
          `MySQL ${major}.${minor}, mistake ${number}`,
          () =>
            undoAndCompare(
              site,
              random.fork(),
              obstacle,
              number % 2 === 0 ? commitScript : commitTransaction,
            ),
        );
      }
    }
  },
);

/** Each makes the transactions for a list of orders. The last one has the shape of correct work. */
const scripts: Readonly<Record<string, (ids: readonly number[]) => readonly string[]>> = {
  "a loop of updates": (ids) => ids.map((id) => `UPDATE orders SET price = 0 WHERE id = ${id}`),
  "a loop of deletes that cascade": (ids) => ids.map((id) => `DELETE FROM orders WHERE id = ${id}`),
  "an update whose rows partly had its values": (ids) => [
    `UPDATE orders SET price = 0, tax = 1 WHERE id IN (${ids})`,
  ],
  "a script that deletes the items first": (ids) => [
    `DELETE FROM items WHERE owner IN (${ids})`,
    `DELETE FROM orders WHERE id IN (${ids})`,
  ],
  "a loop over two tables": (ids) =>
    ids.map((id) =>
      `UPDATE orders, items SET tax = 9, amount = 0 WHERE orders.id = ${id} AND owner = ${id}`
    ),
  "an import": (ids) => ids.map((id) => `INSERT INTO orders (id) VALUES (-1 - ${id})`),
};

Deno.test(`the first command of backup find repairs a mistake (seed ${seed})`, async (t) => {
  await using cluster = await startCluster({ size: 1 });
  const node = await cluster.waitForPrimary();
  const random = new Random(seed);
  for (let number = 0; number < mistakeCount; number++) {
    const name = Object.keys(scripts).at((seed + number) % Object.keys(scripts).length)!;
    await t.step(`${number}: ${name}`, () => findAndCompare(node, random.fork(), number, name));
  }
});

async function findAndCompare(node: ClusterNode, random: Random, number: number, name: string) {
  const [shop = "", twin = ""] = schemas.map((schema) => `${schema}${number}`);
  for (const schema of [shop, twin]) {
    await node.sql(
      `CREATE DATABASE ${schema}`,
      ...session(schema, "setup"),
      "CREATE TABLE orders (id INT PRIMARY KEY, price INT, tax INT, state INT DEFAULT 0, " +
        "changed TIMESTAMP DEFAULT NOW() ON UPDATE NOW())",
      "CREATE TABLE items (id INT PRIMARY KEY, owner INT, amount INT, " +
        "FOREIGN KEY (owner) REFERENCES orders (id) ON DELETE CASCADE)",
      `INSERT INTO orders (id, price, tax) SELECT n, n + 1, n % 2 FROM ${sequence(3)}`,
      `INSERT INTO items SELECT n, n DIV 2, 1 FROM ${sequence(4)} WHERE n < 2000`,
    );
  }
  // Clients work on the orders from 500 on, and the mistake on the others.
  const ids = Array.from({ length: 100 + random.below(400) }, (_, id) => id);
  let count = 0;
  const anyOrder = () => 500 + random.below(500);
  const correctWork = () =>
    random.pick([
      `INSERT INTO orders (id, price) VALUES (${1_000 + ++count}, 5)`,
      `UPDATE orders SET state = state + 1 WHERE id = ${anyOrder()}`,
      `UPDATE orders SET price = price + 1, state = state + 1 WHERE id = ${anyOrder()}`,
      `DELETE FROM items WHERE id = ${1_000 + random.below(1_000)}`,
    ]);
  let isOver = false;
  const traffic = (async () => {
    await using connection = await node.root();
    for (; !isOver; await pause(writeEveryMs)) {
      const sql = correctWork();
      for (const one of [shop, twin].flatMap((schema) => [...session(schema, "later"), sql])) {
        await connection.query(one, limits);
      }
    }
  })();
  const repair = async () => {
    await waitFor(() => count >= 60);
    await node.sql(...session(shop, "mistake"), ...scripts[name]!(ids));
    const command = await firstCommand(node, `${shop}.orders`);
    return { command, ...await undoOn(node, command) };
  };
  const { command, complete, warnings } = await repair().finally(() => isOver = true);
  await traffic;
  const found = await contentOf(node, shop);
  const expected = await contentOf(node, twin);
  const details = JSON.stringify({ command, warnings });
  assert.deepEqual(found, expected, details);
  assert.ok(complete, details);
}

function session(schema: string, phase: keyof typeof timestamps): readonly string[] {
  return [`USE ${schema}`, `SET timestamp = ${timestamps[phase]}`];
}

async function createSchemas(server: ArchivedServer, { setup }: Mistake): Promise<void> {
  for (const schema of schemas) {
    await server.sql(
      `DROP DATABASE IF EXISTS ${schema}`,
      `CREATE DATABASE ${schema} CHARACTER SET utf8mb4`,
      ...session(schema, "setup"),
      ...setup,
    );
  }
}

/** Returns the GTIDs of the mistake, which has one transaction for each table without children. */
async function commitTransaction({ server }: Site, { changes }: Mistake, logSetting: string) {
  const kept = changes.filter(({ conflicts }) => conflicts).flatMap(({ mistake }) => mistake);
  await server.sql(...session("twin", "mistake"), ...kept);
  const transactions = Map.groupBy(changes, (one) => one.table?.startsWith("t") ? one.table : one);
  const all = transactions.values()
    .flatMap((own) => ["BEGIN", ...own.flatMap(({ mistake }) => mistake), "COMMIT"]);
  return await gtidsOf(server, ...session("shop", "mistake"), `SET ${logSetting}`, ...all);
}

/** Each statement is a transaction. The first ones of all changes precede the failover. */
async function commitScript(site: Site, { changes }: Mistake, logSetting: string) {
  const gtids: string[] = [];
  const run = async ({ conflicts, between }: Change, statements: readonly string[]) => {
    const { server } = site;
    const transaction = ["BEGIN", ...statements, "COMMIT"];
    gtids.push(
      await gtidsOf(server, ...session("shop", "mistake"), `SET ${logSetting}`, ...transaction),
    );
    if (conflicts) await server.sql(...session("twin", "mistake"), ...transaction);
    if (between === undefined || !statements[0]!.startsWith("UPDATE")) return;
    await server.sql(...schemas.flatMap((schema) => [...session(schema, "between"), between]));
  };
  const partsOf = ({ mistake, table }: Change) =>
    table === null || mistake[0]!.startsWith("SAVEPOINT") ? [mistake] : mistake.map((sql) => [sql]);
  for (const change of changes) await run(change, partsOf(change)[0]!);
  await catchUp(site.replica, site.server);
  [site.server, site.replica] = [site.replica, site.server];
  for (const change of changes) {
    for (const part of partsOf(change).slice(1)) await run(change, part);
  }
  return gtids.join();
}

async function writeLater(server: ArchivedServer, changes: readonly Pick<Change, "later">[]) {
  const statements = changes.flatMap(({ later = [] }) => later);
  if (statements.length === 0) return;
  for (const schema of schemas) await server.sql(...session(schema, "later"), ...statements);
}

async function undoAndCompare(
  site: Site,
  random: Random,
  obstacle: Obstacle | null,
  commitMistake: typeof commitTransaction,
): Promise<void> {
  const logsCascades = site.server.sandbox.version.major >= 9;
  const mistake = randomMistake(random, obstacle?.cascades ?? (logsCascades && random.chance(0.5)));
  const { changes } = mistake;
  // The replica computes generated columns with the settings that the primary had.
  await catchUp(site.replica, site.server);
  const settings = `SET GLOBAL ${random.pick(globalSettings)}`;
  for (const server of [site.server, site.replica]) await server.sql(settings);
  await createSchemas(site.server, mistake);
  const gtid = await commitMistake(site, mistake, obstacle?.logSetting ?? random.pick(logSettings));
  const { lab, server, repository } = site;
  if (random.chance(0.5)) await server.archive(repository);
  const afterPlan = changes.filter(() => random.chance(0.4));
  await writeLater(server, changes.filter((change) => !afterPlan.includes(change)));
  if (obstacle?.ddl) await writeLater(server, [{ later: [obstacle.ddl] }]);

  const interruptedBatch = random.chance(0.3) ? 2 + random.below(4) : null;
  let batch = 0;
  const total = await totalIn(server, "twin");
  const pace = async () => {
    assert.equal(await totalIn(server, "shop"), total);
    await writeLater(server, afterPlan.splice(0));
    if (++batch === interruptedBatch) throw new Interruption();
  };
  const run = () => undo(lab, server, gtid, { repository, pace });
  const runToEnd = () =>
    run().catch((error) => error instanceof Interruption ? run() : Promise.reject(error));

  const before = await rowsOf(server, "shop", mistake, []);
  try {
    const { tables, conflicts } = await whileClientsWrite(server, changes, runToEnd);
    assert.equal(await totalIn(server, "shop"), total);
    assertSameRows(
      await rowsOf(server, "shop", mistake),
      await rowsOf(server, "twin", mistake),
      changes,
    );
    assert.equal(totalConflicts(tables), totalConflicts(changes), "reported conflicts");
    assert.equal(conflicts.length, totalConflicts(changes), "saved conflicts");
  } catch (error) {
    if (!(error instanceof UndoRefusal) || obstacle === null) throw error;
    assertSameRows(await rowsOf(server, "shop", mistake, []), before, changes);
  }
}

async function totalIn(server: ArchivedServer, schema: string) {
  const amounts = ledgers.map((name) => `SELECT amount FROM ${schema}.${name}`).join(" UNION ALL ");
  const [row] = await server.sql(`SELECT SUM(amount) AS total FROM (${amounts}) AS amounts`);
  return row!["total"];
}

function totalConflicts(list: readonly Pick<Change, "conflicts">[]): number {
  return list.reduce((sum, { conflicts = 0 }) => sum + conflicts, 0);
}

/** Fails if a client gets an error, such as a deadlock. */
async function whileClientsWrite<T>(
  server: ArchivedServer,
  changes: readonly Change[],
  work: () => Promise<T>,
): Promise<T> {
  let ended = false;
  const result = work().finally(() => ended = true);
  const clients = changes.flatMap(({ concurrent }) => concurrent ?? []).map(async (statement) => {
    await using connection = await connectAsRoot(server.sandbox);
    const round = schemas.flatMap((schema) => [...session(schema, "later"), statement]);
    while (!ended) {
      for (const sql of round) await connection.query(sql, limits);
      await pause(writeEveryMs);
    }
  });
  await Promise.allSettled([result, ...clients]);
  await Promise.all(clients);
  return await result;
}

/** One line for each row: its table, its id and its other values. */
async function rowsOf(
  server: ArchivedServer,
  schema: string,
  { tables }: Mistake,
  more = clientColumns,
) {
  const lines = new Set<string>();
  for (const { name, shown } of tables) {
    const [check] = await server.sql(`CHECK TABLE ${schema}.${name}`);
    assert.equal(check?.["Msg_text"], "OK");
    const values = [...shown, ...more].map((sql, at) => `${sql} AS v${at}`);
    for (const row of await server.sql(`SELECT ${values} FROM ${schema}.${name}`)) {
      lines.add(JSON.stringify([name, ...Object.values(row)]));
    }
  }
  return lines;
}

function assertSameRows(
  found: Set<string>,
  expected: Set<string>,
  changes: readonly Change[],
): void {
  const [first] = found.symmetricDifference(expected);
  if (first === undefined) return;
  const [, id] = JSON.parse(first);
  throw new SafetyError([
    "Unexpected rows:",
    ...found.difference(expected).values().take(3),
    "Missing rows:",
    ...expected.difference(found).values().take(3),
    JSON.stringify(changeOf(changes, Number(id))),
  ].join("\n"));
}
