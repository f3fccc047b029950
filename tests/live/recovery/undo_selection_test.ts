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
  const files = { sql: `${lab.directory}/undo.sql`, conflicts: `${lab.directory}/left.jsonl` };
  const executed = await server.executed();
  const { caveats } = await writeReview(await optionsFor(lab, server, gtids), files);
  assert.equal(await server.executed(), executed);
  const hidden = has(server.sandbox.version, "cascades in the binary log") ? [] : ["cascade"];
  assert.deepEqual(caveats.map(({ reason }) => reason).sort(), [
    ...hidden,
    "conflicts",
    "ddl",
    "key",
    "trigger",
  ]);
  assert.equal((await Deno.stat(files.sql)).mode! & 0o777, 0o600);
  await inBoth(
    server,
    "UPDATE orders SET price = 2 WHERE id = 2",
    "INSERT IGNORE INTO orders (id) VALUES (9)",
    "INSERT INTO items VALUES (9)",
  );
  const [result] = await server.sql(
    ...(await Deno.readTextFile(files.sql)).split(";\n").slice(0, -1),
  );
  await assertLikeTwin(server);
  assert.equal(Number(result?.skipped), 2);
}
