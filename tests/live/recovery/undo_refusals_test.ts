/** What cannot be undone exactly is refused before any change. */
import assert from "node:assert/strict";
import { type RefusalReason, UndoRefusal } from "../../../backup/undo/refusal.ts";
import { writeReview } from "../../../backup/undo/review.ts";
import { has } from "../../../mysql/capabilities.ts";
import { testWithSeries } from "../support/series.ts";
import { RecoveryLab } from "./recovery_lab.ts";
import { gtidsOf, optionsFor, type Scene, testUndo, undo } from "./undo_steps.ts";
import type { Filters } from "../../../backup/undo/selection.ts";

interface Refused {
  readonly reason: RefusalReason;
  readonly setup?: string;
  readonly mistake?: string;
  readonly later?: string;
  readonly filters?: Partial<Filters>;
  /** The tables to restore instead. */
  readonly tables?: readonly string[];
  /** An identifier that the message must contain. */
  readonly names?: string;
  /** Whether --sql works, and is therefore advised. */
  readonly hasSql?: boolean;
}

const update = "UPDATE t SET a = 0";
const child = (name: string, parent: string, actions: string) =>
  `CREATE TABLE ${name} (id INT PRIMARY KEY, CONSTRAINT ${name}_key ` +
  `FOREIGN KEY (id) REFERENCES ${parent} (id) ${actions})`;

const refusals: Readonly<Record<string, Refused>> = {
  "DDL": { reason: "statement", mistake: "TRUNCATE t" },
  "statement format": { reason: "statement", mistake: `SET binlog_format = STATEMENT; ${update}` },
  "minimal images": {
    reason: "partialImage",
    mistake: `SET binlog_row_image = MINIMAL; ${update}`,
  },
  "images without BLOBs": {
    reason: "partialImage",
    mistake: `SET binlog_row_image = NOBLOB; ${update}`,
  },
  "partial JSON": {
    reason: "partialImage",
    mistake: "SET binlog_row_value_options = PARTIAL_JSON; UPDATE t SET j = JSON_SET(j, '$[0]', 2)",
  },
  "XA": {
    reason: "xa",
    mistake: `XA START 'x'; ${update}; XA END 'x'; XA COMMIT 'x' ONE PHASE`,
  },
  "an empty transaction": {
    reason: "empty",
    mistake: "SET gtid_next = '00000000-0000-4000-8000-000000000009:1'; BEGIN; COMMIT",
    tables: [],
  },
  "a row of 34 MB": {
    reason: "size",
    setup: "ALTER TABLE t MODIFY note LONGTEXT",
    mistake: "INSERT INTO t (id, note) VALUES (3, REPEAT('x', 34 << 20))",
  },
  "MyISAM": { reason: "engine", setup: "ALTER TABLE t ENGINE = MyISAM" },
  "no key": { reason: "key", setup: "ALTER TABLE t DROP PRIMARY KEY" },
  "an FTS_DOC_ID column": {
    reason: "documentId",
    setup: "DROP TABLE t; CREATE TABLE t (FTS_DOC_ID BIGINT UNSIGNED PRIMARY KEY, note TEXT, " +
      "FULLTEXT (note)); INSERT INTO t VALUES (1, 'word')",
    mistake: "DELETE FROM t",
  },
  "a system table": {
    reason: "system",
    mistake: "INSERT INTO mysql.time_zone VALUES (9, 'N')",
    tables: ["time_zone"],
  },
  "reordered columns": {
    reason: "ddl",
    later: "/* tool */ ALTER TABLE t MODIFY a INT FIRST",
    hasSql: false,
  },
  "a new ENUM member behind empty comments": {
    reason: "ddl",
    setup: "ALTER TABLE t ADD state ENUM('paid', 'sent') NOT NULL",
    mistake: "DELETE FROM t",
    later: "--\n-- note\n--\nALTER TABLE t MODIFY state ENUM('new', 'paid', 'sent') NOT NULL",
  },
  "another sign": { reason: "ddl", later: "ALTER TABLE t MODIFY a INT UNSIGNED" },
  "another character set": {
    reason: "ddl",
    later: "ALTER TABLE t MODIFY note TEXT CHARSET latin1",
  },
  "a new NOT NULL": { reason: "ddl", later: "ALTER TABLE t MODIFY a INT NOT NULL", hasSql: true },
  "another precision": {
    reason: "ddl",
    setup: "ALTER TABLE t MODIFY a DECIMAL(4,1)",
    later: "ALTER TABLE t MODIFY a DECIMAL(4,3)",
  },
  "new fractional seconds": {
    reason: "ddl",
    setup: "ALTER TABLE t ADD d DATETIME DEFAULT '2020-01-01' AFTER id",
    later: "ALTER TABLE t MODIFY d DATETIME(6)",
  },
  "a CHAR(0) that has grown": {
    reason: "ddl",
    setup: "ALTER TABLE t MODIFY note CHAR(0)",
    later: "ALTER TABLE t MODIFY note CHAR(99)",
  },
  "a new column that has lost its default": {
    reason: "ddl",
    mistake: "DELETE FROM t",
    later: "ALTER TABLE t ADD b INT NOT NULL DEFAULT 7; ALTER TABLE t ALTER b DROP DEFAULT",
  },
  "a new column between two deletes": {
    reason: "ddl",
    mistake: "DELETE FROM t WHERE id = 1; ALTER TABLE t ADD b INT; DELETE FROM t",
  },
  "DDL within a set": { reason: "statement", mistake: `${update}; ALTER TABLE t DROP j` },
  "later work in statement format": {
    reason: "laterStatement",
    later: "SET binlog_format = STATEMENT; UPDATE t SET a = a + 1",
  },
  "DDL of an unknown kind": { reason: "ddl", later: "REPAIR TABLE t" },
  "a later TRUNCATE": { reason: "ddl", later: "FLUSH BINARY LOGS; TRUNCATE t" },
  "a replaced table": {
    reason: "ddl",
    later: "CREATE TABLE n LIKE t; RENAME TABLE t TO o, n TO t",
    hasSql: false,
  },
  "a dropped table": { reason: "ddl", later: "DROP TABLE t", hasSql: false },
  "an unlogged column": { reason: "ddl", later: "SET sql_log_bin = 0; ALTER TABLE t ADD b INT" },
  "an unlogged type": {
    reason: "ddl",
    later: "SET sql_log_bin = 0; ALTER TABLE t MODIFY a BIGINT",
  },
  "a trigger": { reason: "trigger", setup: "CREATE TRIGGER r AFTER UPDATE ON t FOR EACH ROW DO 0" },
  "a referenced key that another transaction reused": {
    reason: "movedKey",
    setup: child("c", "t", ""),
    mistake: "DELETE FROM t; INSERT INTO t (id) VALUES (1)",
    tables: ["t", "c"],
  },
  "a referenced key that moved": {
    reason: "movedKey",
    setup: child("c", "t", ""),
    mistake: "UPDATE t SET id = id - 1 ORDER BY id",
    tables: ["t", "c"],
  },
};

const unloggedCascades: Readonly<Record<string, Refused>> = {
  "ON DELETE CASCADE": {
    reason: "cascade",
    setup: `${child("c", "t", "ON DELETE CASCADE")}; ${child("g", "c", "ON DELETE CASCADE")}`,
    mistake: "DELETE FROM t",
    tables: ["t", "c", "g"],
  },
  "a cascade into a table with a trigger": {
    reason: "cascade",
    setup: `${child("c", "t", "ON DELETE CASCADE")};
      CREATE TRIGGER counts BEFORE INSERT ON c FOR EACH ROW DO 1`,
    mistake: "DELETE FROM t",
    tables: ["t", "c"],
    names: "counts on shop.c",
  },
  "ON UPDATE CASCADE": {
    reason: "cascade",
    setup: child("c", "t", "ON UPDATE CASCADE"),
    mistake: "UPDATE t SET id = id + 10",
    tables: ["t", "c"],
  },
  "a cascade from a table that is not selected": {
    reason: "cascade",
    setup: `${child("c", "t", "ON DELETE CASCADE")}; INSERT INTO c VALUES (1), (2)`,
    mistake: "DELETE FROM t WHERE id = 1; DELETE FROM c",
    filters: { tables: [{ schema: "shop", name: "c" }] },
    tables: ["c"],
  },
  "a dropped cascade": {
    reason: "cascade",
    setup: child("c", "t", "ON DELETE CASCADE"),
    mistake: "DELETE FROM t",
    later: "ALTER TABLE c DROP FOREIGN KEY c_key",
  },
};

async function assertRefused({ lab, server }: Scene, refused: Refused): Promise<void> {
  const { reason, setup = "DO 0", mistake = update, later = "DO 0", tables = ["t"] } = refused;
  await server.sql(
    "DROP DATABASE IF EXISTS shop",
    "CREATE DATABASE shop",
    "USE shop",
    "CREATE TABLE t (id INT PRIMARY KEY, a INT, j JSON, note TEXT)",
    "INSERT INTO t VALUES (1, 1, JSON_ARRAY(1, REPEAT('x', 99)), ''), (2, 2, NULL, '')",
    ...setup.split(";"),
  );
  const gtid = await gtidsOf(server, "USE shop", ...mistake.split(";"));
  await server.sql("USE shop", ...later.split(";"));
  const executed = await server.executed();
  await assert.rejects(undo(lab, server, gtid, { filters: refused.filters ?? {} }), (error) => {
    assert.ok(error instanceof UndoRefusal, String(error));
    assert.deepEqual([error.reason, error.tables.map(({ name }) => name)], [reason, tables]);
    assert.ok(error.message.includes(refused.names ?? ""), error.message);
    assert.equal(error.hasSql, refused.hasSql ?? error.hasSql);
    return true;
  });
  if (refused.hasSql !== undefined) {
    const path = `${lab.directory}/${crypto.randomUUID()}`;
    const files = { sql: `${path}.sql`, conflicts: `${path}.jsonl` };
    const review = writeReview(await optionsFor(lab, server, gtid), files);
    await (refused.hasSql ? review : assert.rejects(review, UndoRefusal));
  }
  assert.equal(await server.executed(), executed);
}

await testUndo("an inexact undo is refused", ["8.0"], async (scene) => {
  const { t, lab, server } = scene;
  const logsCascades = has(server.sandbox.version, "cascades in the binary log");
  for (const [name, one] of Object.entries({ ...refusals, ...!logsCascades && unloggedCascades })) {
    await t.step(name, () => assertRefused(scene, one));
  }
  await t.step("an unknown GTID", async () => {
    await assert.rejects(undo(lab, server, `${crypto.randomUUID()}:1`), { reason: "unknown" });
  });
  const later = "SET GLOBAL read_only = ON";
  await t.step("read_only", () => assertRefused(scene, { reason: "readOnly", later, tables: [] }));
});

await testWithSeries("MySQL 5.7 is refused", { series: ["5.7"] }, async (t, [mysqld]) => {
  await using lab = new RecoveryLab(mysqld!);
  await assertRefused({ t, lab, server: await lab.server() }, { reason: "version", tables: [] });
});
