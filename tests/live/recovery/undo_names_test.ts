/** Unusual names, paths, column types and client character sets, as an operator meets them. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { dirname } from "node:path";
import fc from "fast-check";
import { touchesTable } from "../../../backup/archive/statement_text.ts";
import { statementsOf } from "../../../backup/archive/statements.ts";
import { effectOn } from "../../../backup/undo/logged_sql.ts";
import { run } from "../../../lib/process.ts";
import { quoteShell } from "../../../lib/text.ts";
import { readQuery } from "../../../mysql/binary_log/events.ts";
import { openLogFile } from "../../../mysql/binary_log/files.ts";
import { quoteTable } from "../../../mysql/facts/engines.ts";
import { quoteIdentifier } from "../../../mysql/sql/quote.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import {
  bootstrapAlone,
  patienceMs,
  repositorySection,
  untilArchived,
} from "./repository_steps.ts";
import { undoCases } from "./undo_cases.ts";
import { commandOn, contentOf, gtidsOf } from "./undo_steps.ts";

interface Scene {
  readonly node: ClusterNode;
  readonly directory: string;
}

Deno.test("any name, type and client character set is handled exactly, or refused", async (t) => {
  using repository = new TemporaryDirectory();
  using directory = new TemporaryDirectory();
  const edit = (config: string) => config + repositorySection(unencrypted(repository.path));
  await using cluster = await startCluster({ size: 1, bootstrap: false, edit });
  const scene = { node: await bootstrapAlone(cluster), directory: directory.path };
  await t.step("a schema with a dot is found", () => withDot(scene));
  await t.step("the printed commands work in a shell", () => withPrintedCommands(scene));
  await t.step("--sql restores columns of every type", () => withTypes(scene));
  await t.step("later DDL of a cp850 client prevents an undo", () => withCp850(scene));
  await t.step("no character set hides a table", () => withCharacterSets(scene));
});

/** Runs a line as it is pasted into a shell. */
async function paste({ node, directory }: Scene, line: string) {
  const { socket, rootPassword } = node.sandbox;
  const login = ["--no-defaults", "-uroot", `--socket=${socket}`];
  const mysql = [`${dirname(node.setup.mysqld)}/mysql`, ...login];
  const script = [
    `xenon() { ${commandOn(node, []).map(quoteShell).join(" ")} "$@"; }`,
    `mysql() { MYSQL_PWD=${quoteShell(rootPassword)} ${mysql.map(quoteShell).join(" ")} "$@"; }`,
    `cd ${quoteShell(directory)}`,
    line,
  ];
  const result = await run(["sh", "-c", script.join("\n")], { deadlineMs: patienceMs });
  const code = result.ended.how === "exit" ? result.ended.code : null;
  return { code, text: result.stdoutTail + result.stderrTail };
}

async function succeed(scene: Scene, line: string): Promise<string> {
  const { code, text } = await paste(scene, line);
  assert.equal(code, 0, `${line}\n${text}`);
  return text;
}

async function withDot(scene: Scene): Promise<void> {
  const { node } = scene;
  await node.sql(
    "CREATE DATABASE `example.com`",
    "CREATE TABLE `example.com`.orders (id INT PRIMARY KEY)",
    "INSERT INTO `example.com`.orders VALUES (1), (2)",
  );
  const gtid = await gtidsOf(node, "DELETE FROM `example.com`.orders");
  await untilArchived(node);
  for (const name of ["example.com.orders", "`example.com`.orders", "`example.com`.*"]) {
    const found = await node.xenonOk("backup", "find", "--table", name, "--min-rows", "1");
    assert.match(found, new RegExp(`${gtid}\\b.*DELETE`), name);
  }
  const { code, text } = await paste(scene, `xenon undo ${gtid} --table example.com.orders`);
  assert.ok(code === 2 && text.includes("'`example.com`.orders'"), text);
  const excluded = await paste(scene, `xenon restore --latest --exclude example.com --dir dot`);
  assert.ok(excluded.code === 1 && excluded.text.includes("'`example.com`'"), excluded.text);
  await succeed(scene, "xenon restore --stop --dir dot");
}

async function withPrintedCommands(scene: Scene): Promise<void> {
  const { node } = scene;
  const special = [..."`.,:*'\"\\$!%;ä表\n\t\u200c\xa0", "  "];
  const [schema = "", name = "", column = "", path = ""] = fc.sample(
    fc.shuffledSubarray(special, { minLength: special.length }),
    4,
  ).map((parts) => `-h${parts.join("")}x`);
  const table = quoteTable({ schema, name });
  const price = quoteIdentifier(column);
  const prices = (from: string) => node.sql(`SELECT SUM(${price}) + 0e0 AS sum FROM ${from}`);
  await node.sql(
    `CREATE DATABASE ${quoteIdentifier(schema)}`,
    `CREATE TABLE ${table} (id INT PRIMARY KEY, ${price} INT)`,
    `INSERT INTO ${table} SELECT n, 1 FROM ${sequence(2)}`,
  );
  const updates = [...Array(100).keys()].map((id) =>
    `UPDATE ${table} SET ${price} = 0 WHERE id = ${id}`
  );
  const gtid = (await gtidsOf(node, ...updates)).replace(/-\d+$/, "");
  await untilArchived(node);

  const found = await node.xenonOk("backup", "find", "--table", table);
  const preview = /^ *(xenon undo --from .*)$/m.exec(found)?.[1];
  assert.ok(preview, found);
  assert.match((await paste(scene, `${preview} --dir a:b --yes`)).text, /--dir without a colon/);
  const dir = quoteShell(path.replace(":", ""));
  await succeed(scene, `${preview} --ignore-column ${quoteShell(price)} --dir ${dir} --yes`);
  assert.deepEqual(await prices(table), [{ sum: 100 }]);

  await node.sql(`ALTER TABLE ${table} DROP PRIMARY KEY`);
  const { text } = await paste(scene, `xenon undo ${gtid} --yes`);
  const advice = /xenon restore .*/.exec(text)?.[0];
  assert.ok(advice, text);
  await succeed(scene, advice);
  const into = `${schema}_before_${gtid.split(":").at(-1)}`;
  assert.deepEqual(await prices(quoteTable({ schema: into, name })), [{ sum: 100 }]);
}

/** In `ignored`, the columns are set back only if they still have the values of the mistake. */
async function withTypes(scene: Scene): Promise<void> {
  const { node } = scene;
  await node.sql(
    "CREATE DATABASE types",
    "USE types",
    ...undoCases.updated_types!.setup.split(";"),
    "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES'",
    "ALTER TABLE t ADD v /*!90000 VECTOR(1), ADD other */ BLOB",
    "UPDATE t SET v = X'0000803F'",
    ...["ignored", "keyless"].map((name) => `CREATE TABLE ${name} LIKE t`),
    "ALTER TABLE keyless MODIFY id INT, DROP PRIMARY KEY",
    "ALTER TABLE ignored ADD n2 INT DEFAULT 1",
    "INSERT INTO keyless SELECT * FROM t",
    "INSERT INTO ignored SELECT *, 1 FROM t",
  );
  const columns = (await node.sql("SHOW COLUMNS FROM types.t")).slice(1).map(({ Field }) => Field);
  const nulls = columns.map((name) => `${name} = NULL`).join();
  const later = "UPDATE types.ignored SET f = 7.6543217, v = X'00000040' WHERE id = 1";
  await node.sql(later);
  const expected = await contentOf(node, "types");
  await node.sql("UPDATE types.ignored SET f = 1, v = X'0000803F' WHERE id = 1");
  const plain = await gtidsOf(
    node,
    ...["t", "keyless"].map((name) => `UPDATE types.${name} SET ${nulls}`),
  );
  const ignored = await gtidsOf(node, `UPDATE types.ignored SET n2 = 2, ${nulls}`);
  await node.sql(later);
  for (const [at, selection] of [plain, `${ignored} --ignore-column ${columns}`].entries()) {
    await paste(scene, `xenon undo ${selection} --sql ${at}.sql`);
    assert.match(await succeed(scene, `mysql < ${at}.sql`), /^[36]\t0$/m);
  }
  assert.deepEqual(await contentOf(node, "types"), expected);
}

async function withCp850(scene: Scene): Promise<void> {
  const { node, directory } = scene;
  await node.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.aufträge (id INT PRIMARY KEY, state ENUM('open', 'paid'))",
    "INSERT INTO shop.aufträge VALUES (1, 'open'), (2, 'paid')",
  );
  const gtid = await gtidsOf(node, "DELETE FROM shop.aufträge");
  const alter = "ALTER TABLE auftr\x84ge MODIFY state ENUM('new', 'open', 'paid')";
  await Deno.writeFile(`${directory}/cp850.sql`, Buffer.from(alter, "latin1"));
  await succeed(scene, "mysql --default-character-set=cp850 shop < cp850.sql");
  await untilArchived(node);
  const { code, text } = await paste(scene, `xenon undo ${gtid} --yes`);
  assert.deepEqual(await node.sql("SELECT * FROM shop.aufträge"), []);
  assert.ok(code === 1 && text.includes("later transaction"), text);
  const found = await node.xenonOk("backup", "find", "--table", "shop.aufträge", "--min-rows", "9");
  assert.match(found, /ALTER TABLE auftr/);
}

/** The body of a Query event. */
function decode(collation: number, bytes: Uint8Array) {
  const status = [4, collation % 256, collation >> 8, 0, 0, 0, 0];
  return readQuery(Uint8Array.of(...Array(11).fill(0), status.length, 0, ...status, 0, ...bytes));
}

/** The characters of one and two bytes, as the server converts them. */
async function charactersOf(node: ClusterNode, set: string, isWide: boolean) {
  const own = `CONVERT(bytes USING \`${set}\`)`;
  const rows = await node.sql(
    "SET sql_mode = ''",
    `SELECT HEX(bytes) AS bytes, HEX(CONVERT(${own} USING utf8mb4)) AS text FROM sets.codes ` +
      `WHERE n < ${isWide ? 65_536 : 256} AND CHAR_LENGTH(${own}) = 1 AND HEX(${own}) = HEX(bytes)`,
  );
  return rows.filter(({ text }) => text && text !== "3F").map((row) => ({
    bytes: Buffer.from(String(row.bytes), "hex"),
    text: Buffer.from(String(row.text), "hex").toString(),
  }));
}

async function withCharacterSets(scene: Scene): Promise<void> {
  const { node, directory } = scene;
  await node.sql(
    "CREATE DATABASE sets",
    "SET sql_log_bin = 0",
    `CREATE TABLE sets.codes SELECT n, CHAR(n) AS bytes FROM ${sequence(5)} ` +
      // A single backtick is a quote, also in swe7.
      "WHERE n BETWEEN 1 AND 255 AND n <> 0x60 OR n BETWEEN 32768 AND 65535",
  );
  const collations = await node.sql("SHOW COLLATION");
  const exact: string[] = [];
  for (const { Charset, Maxlen } of await node.sql("SHOW CHARACTER SET")) {
    const set = String(Charset);
    // No client can use these.
    if (/^(ucs2|utf16|utf32)/.test(set)) continue;
    const all = await charactersOf(node, set === "binary" ? "utf8mb4" : set, Maxlen !== 1);
    const ids = collations.filter((one) => one.Charset === set).map(({ Id }) => Number(Id));
    for (const id of ids) {
      const wrong = all.filter(({ bytes, text }) => {
        const query = decode(id, bytes);
        return !query.isUndecodable && query.text !== text;
      });
      assert.deepEqual(wrong.slice(0, 3), [], `${set}, collation ${id}`);
    }
    // The second byte of a character can look like a backslash or a backtick.
    const letters = all.filter(({ text }) => /^(?!\p{ASCII})\p{L}$/u.test(text));
    const chosen = [0x5c, 0x60].map((last) =>
      letters.find(({ bytes }) => bytes.length === 2 && bytes[1] === last) ??
        letters[0] ??
        { bytes: Buffer.from(set === "ascii" ? "a" : "ä"), text: set === "ascii" ? "a" : "ä" }
    );
    const table = { schema: "sets", name: `t${chosen.map(({ text }) => text).join("")}` };
    const own = `t${chosen.map(({ bytes }) => bytes.toString("latin1")).join("")}`;
    const prepare = (sql: string) =>
      `SET @q = _${set} X'${Buffer.from(sql, "latin1").toString("hex")}'; PREPARE q FROM @q;`;
    const statements = [`ALTER TABLE \`${own}\` DROP b`, `DROP TABLE sets.\`${own}\``];
    // Some character sets have further spaces.
    const spaces = all.filter(({ bytes }) => bytes.length === 1 && bytes[0]! >= 0x7f)
      .map(({ bytes }) =>
        `${prepare(`SELECT${bytes.toString("latin1")}0x${bytes.toString("hex")} + 0`)} EXECUTE q;`
      );
    const logs = await node.sql(
      `CREATE TABLE ${quoteTable(table)} (a INT, b INT)`,
      "FLUSH BINARY LOGS",
      "SHOW BINARY LOGS",
    );
    const script = [...statements.map((sql) => `${prepare(sql)} EXECUTE q;`), ...spaces];
    await Deno.writeTextFile(`${directory}/set.sql`, [`SET NAMES ${set};`, ...script].join("\n"));
    const printed = await succeed(scene, "mysql -N --force sets < set.sql 2>/dev/null || true");
    for (const space of printed.match(/^\d+$/gm) ?? []) {
      assert.ok(decode(ids[0]!, Uint8Array.of(Number(space))).isUndecodable, `${set} ${space}`);
    }
    using file = openLogFile(`${node.sandbox.dataDirectory}/${logs.at(-1)?.Log_name}`);
    const logged = await Array.fromAsync(file.transactions(), (one) => statementsOf(file, one));
    const seen = logged.flat().map((one) => [touchesTable(one, table.name), effectOn(one, table)]);
    assert.deepEqual(seen, [[true, "ddl"], [true, "ddl"]], `${set} ${JSON.stringify(logged)}`);
    if (!logged.flat().some((one) => touchesTable(one, "other"))) exact.push(set);
  }
  assert.equal(
    exact.sort().join(" "),
    "ascii binary cp1250 cp1251 cp1256 cp1257 cp932 euckr gbk koi8r latin1 latin2 latin7 macroman " +
      "utf8mb3 utf8mb4",
  );
}
