/** Undoes transactions that changed several tables, and have more rows than one batch. */
import assert from "node:assert/strict";
import { formatLine } from "../../../mysql/gtid.ts";
import { writeReview } from "../../../backup/undo/review.ts";
import { Undo } from "../../../backup/undo/undo.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { connectAsXenon } from "../support/lab.ts";
import {
  commit,
  contentOf,
  gtidsOf,
  optionsFor,
  pausingAt,
  type Scene,
  testUndo,
  undo,
} from "./undo_steps.ts";

const rows = 6_000;

await testUndo(
  "a transaction over several tables is undone whole or not at all",
  [],
  async (scene) => {
    const { t, server } = scene;
    await server.sql(
      "CREATE DATABASE wiki",
      "CREATE TABLE wiki.revision (id INT PRIMARY KEY, title INT UNIQUE)",
      "CREATE TABLE wiki.archive LIKE wiki.revision",
      `INSERT INTO wiki.revision SELECT n, n FROM ${sequence(5)} WHERE n < ${rows}`,
    );
    const gtid = await commit(
      server,
      "INSERT INTO wiki.archive SELECT * FROM wiki.revision",
      "DELETE FROM wiki.revision",
    );
    await t.step(
      "a conflict in the last list rolls the others back",
      () => lateConflict(scene, gtid),
    );
    await t.step("--table selects a part of it", () => withTable(scene, gtid));
    await t.step(
      "it is restored in one transaction, which can be reversed",
      () => whole(scene, gtid),
    );
    await t.step("it lets a client finish that needs one of its rows", () => besideClient(scene));
    await t.step("an SQL file restores all of it or fails", () => withSql(scene));
    await t.step("the reversal of many batches keeps other work", () => manyBatches(scene));
  },
);

async function lateConflict({ lab, server }: Scene, gtid: string): Promise<void> {
  let inserts = 0;
  const connect = pausingAt(server, "INSERT INTO `wiki`.`revision`", async () => {
    if (++inserts === 2) await server.sql(`INSERT INTO wiki.revision VALUES (-1, ${rows - 1})`);
  });
  const { tables, planned } = await undo(lab, server, gtid, { connect });
  assert.deepEqual(planned.map(({ pending }) => pending), [rows, rows]);
  assert.deepEqual(tables.map(({ restored, reasons }) => [restored, reasons]), [
    [0, { transaction: rows }],
    [0, { duplicate: 1, transaction: rows - 1 }],
  ]);
  assert.deepEqual((await contentOf(server, "wiki")).map(({ length }) => length), [rows, 1]);
}

async function withTable({ lab, server }: Scene, gtid: string): Promise<void> {
  const filters = { tables: [{ schema: "wiki", name: "revision" }] };
  const { planned: [table] } = await undo(lab, server, gtid, { filters, dryRun: true });
  assert.deepEqual([table?.pending, table?.conflicts], [rows - 1, 1]);
}

async function whole(scene: Scene, gtid: string): Promise<void> {
  const { server } = scene;
  await server.sql("DELETE FROM wiki.revision");
  const before = await contentOf(server, "wiki");
  const { range } = await applied(scene, gtid, () => Promise.resolve());
  assert.ok(!("from" in range) && !formatLine(range).split(":")[1]!.includes("-"));
  assert.deepEqual((await contentOf(server, "wiki")).map(({ length }) => length), [0, rows]);
  await applied(scene, formatLine(range), () => Promise.resolve());
  assert.deepEqual(await contentOf(server, "wiki"), before);
}

async function besideClient({ lab, server }: Scene): Promise<void> {
  const before = await contentOf(server, "wiki");
  const gtid = await commit(
    server,
    "UPDATE wiki.archive SET title = NULL WHERE id < 3000",
    "INSERT INTO wiki.revision VALUES (1, 1)",
  );
  await using client = await connectAsXenon(server.sandbox);
  const lock = (id: number) =>
    client.query(`SELECT 1 FROM wiki.archive WHERE id = ${id} FOR UPDATE`, { deadlineMs: 60_000 });
  await client.query("BEGIN", { deadlineMs: 60_000 });
  await lock(2_500);
  let work: Promise<unknown> | undefined;
  // The undo has written row 1 by then, so this would be a deadlock if it waited for the client.
  const connect = pausingAt(server, "DO SLEEP", () => {
    work ??= lock(1).then(() => client.query("COMMIT", { deadlineMs: 60_000 }));
    return Promise.resolve();
  });
  await undo(lab, server, gtid, { connect });
  assert.ok(await work);
  assert.deepEqual(await contentOf(server, "wiki"), before);
}

async function withSql({ lab, server }: Scene): Promise<void> {
  await server.sql(
    "INSERT INTO wiki.revision VALUES (7001, 7001), (7002, 7002)",
    "CREATE TABLE wiki.stats (id INT PRIMARY KEY, touched DATETIME ON UPDATE NOW())",
    "INSERT INTO wiki.stats VALUES (1, NULL)",
  );
  const before = await contentOf(server, "wiki");
  const gtid = await commit(
    server,
    "INSERT INTO wiki.archive SELECT * FROM wiki.revision",
    "DELETE FROM wiki.revision",
    "UPDATE wiki.stats SET touched = '2001-01-01'",
  );
  // Later work on an automatic timestamp is no conflict.
  await server.sql("UPDATE wiki.stats SET touched = NULL");
  const write = async (name: string) => {
    const files = {
      sql: `${lab.directory}/${name}.sql`,
      conflicts: `${lab.directory}/${name}.jsonl`,
    };
    const { statements } = await writeReview(await optionsFor(lab, server, gtid), files);
    const sql = (await Deno.readTextFile(files.sql)).split(";\n").slice(0, -1);
    return { statements, run: () => server.sql(...sql) };
  };
  const early = await write("early");
  await server.sql("INSERT INTO wiki.revision VALUES (1, 7002)");
  const conflicting = await contentOf(server, "wiki");
  assert.equal((await write("late")).statements, 0);
  await assert.rejects(early.run(), { errno: 1231 });
  assert.deepEqual(await contentOf(server, "wiki"), conflicting);
  await server.sql("DELETE FROM wiki.revision");
  for (const _ of ["first", "repeated"]) {
    await early.run();
    assert.deepEqual(await contentOf(server, "wiki"), before);
  }
}

async function manyBatches(scene: Scene): Promise<void> {
  const { lab, server } = scene;
  const gtid = await gtidsOf(server, "DELETE FROM wiki.archive WHERE id < 5000");
  let others = 0;
  const write = async () =>
    void await server.sql(`INSERT INTO wiki.archive (id) VALUES (${--others})`);
  const { range, ...filters } = await applied(scene, gtid, write);
  assert.ok(!("from" in range) && filters.sessions?.length === 1);
  const { tables: [table], warnings } = await undo(lab, server, formatLine(range), { filters });
  assert.deepEqual([table?.restored, warnings], [5000, []]);
  const [left] = await server.sql("SELECT COUNT(*) AS count FROM wiki.archive WHERE id < 5000");
  assert.equal(Number(left?.["count"]), -others);
}

/** Returns the selection that reverses the undo, with room for a single GTID. */
async function applied({ lab, server }: Scene, gtid: string, pace: () => Promise<void>) {
  await using prepared = await Undo.prepare(await optionsFor(lab, server, gtid));
  await prepared.apply(pace);
  return prepared.reversal(45)!;
}
