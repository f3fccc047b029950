/** Undoes many transactions beside correct work, other undos and a failover, and writes SQL to review. */
import assert from "node:assert/strict";
import { writeReview } from "../../../backup/undo/review.ts";
import { has } from "../../../mysql/capabilities.ts";
import { formatLine, parse, subtract } from "../../../mysql/gtid.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { catchUp } from "./recovery_lab.ts";
import { undoCases } from "./undo_cases.ts";
import {
  commit,
  contentOf,
  gtidsOf,
  optionsFor,
  pausingAt,
  type Scene,
  testUndo,
  timesOf,
  undo,
} from "./undo_steps.ts";

await testUndo("a selection is undone exactly", ["8.0"], async (scene) => {
  const steps = {
    "one column is set back in a time range that spans a failover": acrossFailover,
    "an undo that was undone can be repeated, also after that of later work": afterOtherUndos,
    "the SQL for a refusal restores the rows that have not changed since": withReview,
    "the SQL gives no child to a later row with the key of its parent": withReusedParents,
    "the SQL leaves out only the tables that cannot be decoded": withUndecodableTables,
    "the SQL does not repeat what its triggers do": withStockTriggers,
    "the SQL corrects a parent that the triggers of its children maintain": withOrderTotals,
    "a time range keeps the run of an SQL file": afterSqlFile,
    "the SQL leaves out rows that a key rejects, and does not fail": withTakenValues,
    "the SQL leaves out a table whose columns may have been replaced": withReplacedColumns,
    "a batch releases its rows before it reads a large backlog": withBacklog,
  };
  for (const [name, step] of Object.entries(steps)) {
    for (const schema of ["shop", "twin"]) {
      await scene.server.sql(
        `DROP DATABASE IF EXISTS ${schema}`,
        `CREATE DATABASE ${schema}`,
        `USE ${schema}`,
        "CREATE TABLE orders (id INT PRIMARY KEY, price INT, paid INT, version INT)",
        "CREATE TABLE notes (id INT AUTO_INCREMENT PRIMARY KEY)",
        "INSERT INTO orders VALUES (1, 10, 0, 0), (2, 20, 0, 0), (3, 30, 0, 0), (4, 40, 0, 0)",
      );
    }
    await scene.t.step(name, () => step(scene));
  }
});

async function inBoth(server: ArchivedServer, ...statements: readonly string[]): Promise<void> {
  for (const schema of ["shop", "twin"]) await server.sql(`USE ${schema}`, ...statements);
}

async function assertLikeTwin(server: ArchivedServer): Promise<void> {
  assert.deepEqual(await contentOf(server, "shop"), await contentOf(server, "twin"));
}

/** Only the archive has the start of the range, and only the new primary its end. */
async function acrossFailover({ lab, server }: Scene): Promise<void> {
  const repository = await lab.repository();
  const successor = await lab.server();
  await server.archive(repository);
  await inBoth(server, "UPDATE orders SET price = price + 1");
  const deploy = async (primary: ArchivedServer, id: number) => {
    const valid = [`INSERT INTO orders VALUES (${id}, 5, 0, 0)`, "INSERT INTO notes VALUES ()"];
    const wrong = "UPDATE orders SET price = 2 * price, paid = paid + 1";
    await commit(primary, "USE shop", ...valid, wrong);
    await primary.sql("USE twin", ...valid, "UPDATE orders SET paid = paid + 1");
    await inBoth(
      primary,
      "UPDATE orders SET version = version + 1 WHERE id = 1",
      "FLUSH BINARY LOGS",
    );
  };
  const range = await timesOf(async () => {
    await deploy(server, 5);
    await server.archive(repository);
    await catchUp(successor, server);
    const logs = await successor.sql("FLUSH BINARY LOGS", "SHOW BINARY LOGS");
    await successor.sql(`PURGE BINARY LOGS TO '${logs.at(-1)?.Log_name}'`);
    await deploy(successor, 6);
  });
  await inBoth(successor, "UPDATE orders SET price = 7 WHERE id = 4");
  const filters = { tables: [{ schema: "shop", name: "orders" }], columns: ["PRICE"] };
  await assert.rejects(undo(lab, successor, range, { filters }), { reason: "gap" });
  for (const wrong of [{ columns: ["prize"] }, { tables: [{ schema: "shop", name: "order" }] }]) {
    const steps = { repository, filters: { ...filters, ...wrong } };
    await assert.rejects(undo(lab, successor, range, steps), { reason: "name" });
  }
  const { tables: [orders], transactions, otherTables } = await undo(lab, successor, range, {
    repository,
    filters,
  });
  await assertLikeTwin(successor);
  assert.deepEqual([transactions, orders?.restored, orders?.reasons], [2, 5, { changed: 1 }]);
  assert.deepEqual(otherTables, [{ schema: "shop", name: "notes" }]);
  assert.deepEqual(orders?.groups, [
    { change: "updated", columns: ["price", "paid"], selected: true, count: 11 },
    { change: "inserted", columns: [], selected: false, count: 2 },
    { change: "updated", columns: ["version"], selected: false, count: 2 },
  ]);
}

async function afterOtherUndos({ lab, server }: Scene): Promise<void> {
  const mistake = await gtidsOf(
    server,
    "USE shop",
    "UPDATE orders SET price = 0, version = 1",
    "DELETE FROM orders WHERE id = 4",
    "INSERT INTO notes VALUES ()",
  );
  const before = parse(await server.executed());
  await undo(lab, server, mistake);
  await assertLikeTwin(server);
  await undo(lab, server, formatLine(subtract(parse(await server.executed()), before)));
  await inBoth(server, "UPDATE orders SET paid = 1, version = 2 WHERE id = 1");
  await undo(
    lab,
    server,
    await commit(server, "USE shop", "UPDATE orders SET price = 9", "DELETE FROM notes"),
  );
  const { tables } = await undo(lab, server, mistake, { filters: { ignored: ["version"] } });
  assert.deepEqual(tables.map(({ restored }) => restored), [4, 1]);
  await assertLikeTwin(server);
}

async function review({ lab, server }: Omit<Scene, "t">, gtids: string, filters = {}) {
  const path = `${lab.directory}/${crypto.randomUUID()}`;
  const files = { sql: `${path}.sql`, conflicts: `${path}.jsonl` };
  const options = await optionsFor(lab, server, gtids);
  const selection = { ...options.selection, ...filters };
  const written = await writeReview({ ...options, selection }, files);
  assert.equal((await Deno.stat(files.sql)).mode! & 0o777, 0o600);
  const statements = (await Deno.readTextFile(files.sql)).split(";\n").slice(0, -1);
  return { ...written, run: () => server.sql(...statements) };
}

async function withReview({ lab, server }: Scene): Promise<void> {
  const { setup, mistake } = undoCases.updated_types!;
  await inBoth(
    server,
    ...setup.split(";"),
    "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'",
    "CREATE TABLE deleted LIKE t",
    "INSERT INTO deleted SELECT * FROM t",
    "CREATE TABLE keyless (a INT UNSIGNED, b VARCHAR(9))",
    "INSERT INTO keyless VALUES (4e9, 'it''s é'), (4e9, 'it''s é'), (1, 'a;\\n\\\\')",
    "CREATE TABLE items (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES orders (id) ON DELETE CASCADE)",
    "CREATE TRIGGER r AFTER UPDATE ON orders FOR EACH ROW DO 0",
  );
  const gtids = await gtidsOf(
    server,
    "USE shop",
    mistake,
    "DELETE FROM deleted",
    "UPDATE keyless SET b = 'x'",
    "UPDATE keyless SET a = 0",
    "UPDATE orders SET price = 0",
    "DELETE FROM orders WHERE id = 4",
    "INSERT INTO orders (id) VALUES (8), (9)",
  );
  await inBoth(
    server,
    "UPDATE orders SET price = 1 WHERE id = 1",
    "ALTER TABLE keyless MODIFY a BIGINT UNSIGNED, MODIFY b VARCHAR(99)",
  );
  const executed = await server.executed();
  const { caveats, run } = await review({ lab, server }, gtids);
  assert.equal(await server.executed(), executed);
  const hidden = has(server.sandbox.version, "cascades in the binary log") ? [] : ["cascade"];
  assert.deepEqual(caveats.map(({ reason }) => reason).sort(), [
    ...hidden,
    "conflicts",
    "ddl",
    "key",
    "trigger",
  ]);
  await inBoth(
    server,
    "UPDATE orders SET price = 2 WHERE id = 2",
    "INSERT IGNORE INTO orders (id) VALUES (9)",
    "INSERT INTO items VALUES (9)",
  );
  const [result] = await run();
  await assertLikeTwin(server);
  assert.equal(Number(result?.skipped), 2);
}

async function withReusedParents({ lab, server }: Scene): Promise<void> {
  await inBoth(
    server,
    "CREATE TABLE items (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES orders (id))",
    "INSERT INTO items SELECT id FROM orders",
  );
  const gtid = await gtidsOf(server, "USE shop", "DELETE FROM items", "DELETE FROM orders");
  const reuse = (id: number) =>
    inBoth(server, `DELETE FROM items WHERE id = ${id}`, `REPLACE INTO orders (id) VALUES (${id})`);
  await reuse(1);
  const { tables, caveats, run } = await review({ lab, server }, gtid);
  assert.deepEqual(tables.map(({ reasons }) => reasons), [{ parent: 1 }, { duplicate: 1 }]);
  assert.deepEqual(caveats.map(({ reason }) => reason), ["conflicts"]);
  await reuse(2);
  await run();
  await assertLikeTwin(server);
}

async function withUndecodableTables({ lab, server }: Scene): Promise<void> {
  const names = ["retyped", "timed", "extended", "mixed"];
  for (const name of names) {
    await server.sql(
      `CREATE TABLE shop.${name} (id INT PRIMARY KEY, a INT, d TIME)`,
      `INSERT INTO shop.${name} VALUES (1, 1, 1), (2, 2, 2)`,
    );
  }
  const gtids = await gtidsOf(
    server,
    "USE shop",
    ...names.map((name) => `DELETE FROM ${name} WHERE id = 1`),
    "ALTER TABLE extended ADD b INT",
    "ALTER TABLE mixed MODIFY a BIGINT",
    ...[...names, "orders"].map((name) => `DELETE FROM ${name}`),
  );
  await server.sql(
    "ALTER TABLE shop.retyped MODIFY a TEXT",
    "ALTER TABLE shop.timed MODIFY d TIME(6)",
  );
  const { tables, caveats, run } = await review({ lab, server }, gtids);
  assert.deepEqual(tables.map(({ name }) => name), ["orders"]);
  for (const name of names) assert.ok(caveats.some(({ message }) => message.includes(name)), name);
  await server.sql("USE shop", `DROP TABLE ${names}`);
  await run();
  await assertLikeTwin(server);
}

async function withStockTriggers({ lab, server }: Scene): Promise<void> {
  const trigger = (event: string, table: string, body: string) =>
    `CREATE TRIGGER ${table}_${event} BEFORE ${event} ON ${table} FOR EACH ROW ${body}`;
  await inBoth(
    server,
    "CREATE TABLE totals (id INT PRIMARY KEY, count INT)",
    "CREATE TABLE stock LIKE totals",
    "INSERT INTO totals VALUES (1, 92)",
    "INSERT INTO stock VALUES (1, 92)",
    trigger("INSERT", "orders", "UPDATE stock SET count = count - 2"),
    trigger("DELETE", "orders", "UPDATE stock SET count = count + 2"),
    trigger("UPDATE", "stock", "UPDATE totals SET count = count + NEW.count - OLD.count"),
  );
  const { caveats, run } = await review(
    { lab, server },
    await commit(server, "DELETE FROM shop.orders"),
  );
  assert.deepEqual(caveats.map(({ reason }) => reason), ["trigger", "trigger"]);
  await run();
  await assertLikeTwin(server);
}

async function withOrderTotals({ lab, server }: Scene): Promise<void> {
  const trigger = (event: string, sign: string, row: string) =>
    `CREATE TRIGGER items_${event} AFTER ${event} ON items FOR EACH ROW ` +
    `UPDATE orders SET price = price ${sign} 5 WHERE id = ${row}.owner`;
  await inBoth(
    server,
    "CREATE TABLE items (id INT PRIMARY KEY, owner INT, FOREIGN KEY (owner) REFERENCES orders (id))",
    "INSERT INTO items VALUES (1, 1), (2, 1), (3, 2)",
    trigger("INSERT", "+", "NEW"),
    trigger("DELETE", "-", "OLD"),
  );
  // With only the deletes, the orders return with their reduced totals, and the triggers are right.
  for (const filters of [{}, { verbs: ["DELETE"] }]) {
    const gtids = await gtidsOf(server, "DELETE FROM shop.items", "DELETE FROM shop.orders");
    const { caveats, statements, run } = await review({ lab, server }, gtids, filters);
    assert.ok(caveats.at(-1)!.message.includes("shop.orders"));
    const [result] = await run();
    assert.deepEqual([statements, Number(result?.restored)], [7, 7]);
    await assertLikeTwin(server);
  }
}

async function afterSqlFile({ lab, server }: Scene): Promise<void> {
  const first = await commit(server, "UPDATE shop.orders SET price = 0 WHERE id < 3");
  const { run } = await review({ lab, server }, first);
  const range = await timesOf(async () => {
    await run();
    await server.sql("UPDATE shop.orders SET price = 0 WHERE id >= 3");
  });
  await undo(lab, server, range);
  await assertLikeTwin(server);
  assert.equal((await undo(lab, server, first)).tables[0]?.alreadyRestored, 2);
}

async function withTakenValues({ lab, server }: Scene): Promise<void> {
  await inBoth(
    server,
    "INSERT INTO notes VALUES (1)",
    "ALTER TABLE orders ADD UNIQUE (price), ADD note INT, ADD FOREIGN KEY (note) REFERENCES notes (id)",
    "INSERT INTO orders (id, price, note) VALUES (5, 50, 1)",
  );
  const gtids = await gtidsOf(
    server,
    "DELETE FROM shop.orders WHERE id <> 2",
    "UPDATE shop.orders SET price = 0",
  );
  await server.sql(
    "DELETE FROM twin.orders WHERE id IN (1, 3, 5)",
    "UPDATE twin.orders SET price = 0 WHERE id = 2",
  );
  await inBoth(
    server,
    "INSERT INTO orders (id, price) VALUES (6, 10), (7, 20)",
    "DELETE FROM notes",
  );
  const { tables, caveats, run } = await review({ lab, server }, gtids);
  assert.deepEqual(tables[0]?.reasons, { duplicate: 2, parent: 1 });
  assert.deepEqual(caveats.map(({ reason }) => reason), ["conflicts"]);
  await inBoth(server, "INSERT INTO orders (id, price) VALUES (8, 30)");
  const [result] = await run();
  assert.deepEqual([Number(result?.restored), Number(result?.skipped)], [1, 1]);
  await assertLikeTwin(server);
}

async function withReplacedColumns({ lab, server }: Scene): Promise<void> {
  const names = ["swapped", "moved", "named"];
  const swap = (name: string, change: string) => [
    `CREATE TABLE shadow LIKE ${name}`,
    `ALTER TABLE shadow ${change}`,
    `INSERT INTO shadow (id) SELECT id FROM ${name}`,
    `RENAME TABLE ${name} TO former, shadow TO ${name}`,
    "DROP TABLE former",
  ];
  for (const name of names) {
    await server.sql(
      `CREATE TABLE shop.${name} (id INT PRIMARY KEY, a INT, price INT DEFAULT 0)`,
      `INSERT INTO shop.${name} VALUES (1, 1, 10)`,
    );
  }
  const gtids = await gtidsOf(
    server,
    "USE shop",
    ...["swapped", "moved", "orders"].map((name) => `UPDATE ${name} SET price = 0`),
    "SET GLOBAL binlog_row_metadata = FULL",
    "UPDATE named SET price = 0",
    "SET GLOBAL binlog_row_metadata = DEFAULT",
  );
  await server.sql(
    "USE shop",
    ...swap("swapped", "DROP price, ADD stock INT DEFAULT 0"),
    ...swap("named", "ADD INDEX (a)"),
    "ALTER TABLE moved MODIFY price INT AFTER id",
  );
  await inBoth(server, "ALTER TABLE orders RENAME COLUMN price TO amount");
  const { tables, run } = await review({ lab, server }, gtids);
  assert.deepEqual(tables.map(({ name }) => name), ["orders", "named"]);
  await run();
  assert.deepEqual(await server.sql("SELECT price FROM shop.named"), [{ price: 10 }]);
  await server.sql("USE shop", `DROP TABLE ${names}`);
  await assertLikeTwin(server);
}

async function withBacklog({ lab, server }: Scene): Promise<void> {
  await server.sql("CREATE TABLE shop.large (id INT PRIMARY KEY, body LONGTEXT)");
  const gtid = await commit(server, "UPDATE shop.orders SET price = 0");
  let attempts = 0;
  const connect = pausingAt(server, "START TRANSACTION", async () => {
    if (++attempts > 1) return;
    await server.sql(
      "INSERT INTO shop.large VALUES (1, REPEAT('x', 9 << 20))",
      "FLUSH BINARY LOGS",
    );
  });
  await undo(lab, server, gtid, { connect });
  assert.equal(attempts, 2);
  await server.sql("DROP TABLE shop.large");
  await assertLikeTwin(server);
}
