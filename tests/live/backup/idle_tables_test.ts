/** Copies the files of tables outside InnoDB while the server has buffered rows, and reads the copies. */
import assert from "node:assert/strict";
import { flushTables } from "../../../backup/physical/flush_tables.ts";
import { watchTables } from "../../../backup/local/idle_tables.ts";
import {
  DonorChecksums,
  unverifiedFiles,
} from "../../../backup/physical/xtrabackup/table_checksums.ts";
import { integer, type Query, text } from "../../../mysql/sql/rows.ts";
import { openForWrites } from "../../../sandbox/sandbox.ts";
import { connectAsXenon, LabServer } from "../support/lab.ts";

const { signal } = new AbortController();
/** When the table gets a row: before the first flush, right after it, or during the copy. */
const moments = ["early", "between", "late"];
const tables = ["ARCHIVE", "CSV", "MyISAM"].flatMap((engine) =>
  moments.map((moment) => ({ schema: "donor", name: `${moment}_${engine}`, engine }))
);

interface Scene {
  readonly query: Query;
  readonly dataDirectory: string;
  readonly target: string;
  readonly write: () => Promise<void>;
}

/** Each returns the names of the tables that count as copied. */
const methods: Readonly<Record<string, (scene: Scene) => Promise<readonly string[]>>> = {
  async clone({ query, target, write }) {
    const addTables = await watchTables(query, tables);
    await write();
    return (await addTables(target, signal)).map(({ name }) => name);
  },
  async xtrabackup({ query, dataDirectory, target, write }) {
    const flush = () => flushTables(query, tables);
    const checksums = new DonorChecksums({ dataDirectory, flush, signal });
    await checksums.beforeCopy();
    await write();
    for (const { name } of Deno.readDirSync(`${dataDirectory}/donor`)) {
      if (!name.endsWith(".sdi")) {
        Deno.copyFileSync(`${dataDirectory}/donor/${name}`, `${target}/donor/${name}`);
      }
    }
    const files = await unverifiedFiles(target, await checksums.afterCopy(), signal);
    return tables.map(({ name }) => name).filter((name) =>
      !files.some((file) => file.startsWith(`donor/${name}.`))
    );
  },
};

Deno.test("a table that counts as copied is readable and has every row", async (t) => {
  await using server = await LabServer.start(1, []);
  await openForWrites(server.sandbox);
  await using connection = await connectAsXenon(server.sandbox);
  const ask = (sql: string) => connection.query(sql, { deadlineMs: 60_000 });
  for (const [name, copy] of Object.entries(methods)) {
    await t.step(name, () => checkCopies(ask, copy));
  }
});

async function checkCopies(ask: Query, copy: typeof methods[string]): Promise<void> {
  for (const schema of ["donor", "copied"]) {
    await ask(`DROP DATABASE IF EXISTS ${schema}`);
    await ask(`CREATE DATABASE ${schema}`);
    for (const { name, engine } of tables) {
      await ask(`CREATE TABLE ${schema}.${name} (n INT NOT NULL) ENGINE=${engine}`);
    }
  }
  await ask("FLUSH LOCAL TABLES");
  const namesAt = (moment: string) =>
    tables.map(({ name }) => name).filter((name) => name.startsWith(moment));
  const insert = async (names: readonly string[]) => {
    for (const name of names) await ask(`INSERT INTO donor.${name} VALUES (1)`);
  };
  const pending = new Set(namesAt("between"));
  const query: Query = async (sql) => {
    const rows = await ask(sql);
    const flushed = /^FLUSH .*`(\w+)`$/.exec(sql)?.[1] ?? "";
    if (pending.delete(flushed)) await insert([flushed]);
    return rows;
  };
  const dataDirectory = text((await ask("SELECT @@datadir AS path"))[0]!, "path");
  const target = Deno.makeTempDirSync({ dir: `${dataDirectory}/..` });
  Deno.symlinkSync(`${dataDirectory}/copied`, `${target}/donor`);
  await insert(namesAt("early"));
  const copied = await copy({ query, dataDirectory, target, write: () => insert(namesAt("late")) });
  assert.deepEqual(copied.filter((name) => !name.startsWith("between")), namesAt("early"));
  for (const name of copied) {
    const [row = {}] = await ask(`SELECT SUM(n) AS total FROM copied.${name}`);
    assert.equal(integer(row, "total"), 1, name);
  }
}
