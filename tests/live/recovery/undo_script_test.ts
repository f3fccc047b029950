/** The manual's procedure for undoing a script, on a single server without a repository. */
import assert from "node:assert/strict";
import { formatTime } from "../../../backup/restore/target.ts";
import { setMarker } from "../../../backup/undo/markers.ts";
import type { ChangeGroup } from "../../../backup/undo/table_log.ts";
import { pause } from "../../../lib/real_clock.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { patienceMs } from "./repository_steps.ts";
import { commandIn, contentOf, firstCommand, gtidsOf, timesOf, undoOn } from "./undo_steps.ts";

Deno.test("an operator undoes a script", async (t) => {
  await using cluster = await startCluster({ size: 1 });
  const node = await cluster.waitForPrimary();
  await node.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.orders (id INT PRIMARY KEY, price INT, state VARCHAR(9))",
    `INSERT INTO shop.orders SELECT n + 1, n + 1, 'new' FROM ${sequence(3)} WHERE n < 500`,
    "FLUSH BINARY LOGS",
  );
  const { from, to } = await timesOf(() =>
    node.sql(
      ...Array.from({ length: 500 }, (_, at) => at + 1).flatMap((id) => [
        `UPDATE shop.orders SET price = 0 WHERE id = ${id}`,
        ...id % 10 === 0 ? [`UPDATE shop.orders SET state = 'paid' WHERE id = ${id}`] : [],
        ...id % 25 === 0 ? [`INSERT INTO shop.orders VALUES (${500 + id}, id, 'new')`] : [],
        ...id % 200 === 0 ? ["FLUSH BINARY LOGS"] : [],
      ]),
    )
  );
  const manual = await Deno.readTextFile(new URL("../../../docs/undo.md", import.meta.url));
  const sqlFile = `${cluster.directory}/undo.sql`;
  const [undo, review] = manual.match(/(?<=^xenon )undo --from .*/gm)!.map((line) =>
    line.split(" ").map((word) =>
      ({ "14:02": formatTime(from), "14:15": formatTime(to), "undo.sql": sqlFile })[word] ?? word
    )
  );
  const json = async (code: number, ...words: readonly string[]) => {
    const result = await node.xenon([...words, "-o", "json"], { deadlineMs: patienceMs });
    assert.deepEqual(result.ended, { how: "exit", code }, result.stderrTail);
    return JSON.parse(result.stdoutTail);
  };

  await t.step("backup find searches the primary, and writes nothing", async () => {
    const executed = await node.executed();
    const { transactions: [match, ...more], ...rest } = await json(
      0,
      "backup",
      "find",
      "--table",
      "shop.orders",
      "--min-rows",
      "2",
    );
    assert.deepEqual([match.rows.inserted, match.archived, more], [500, false, []]);
    const searched = { limited: false, primarySearched: true, archivedUntil: null };
    assert.deepEqual(rest, { ...searched, complete: true });
    assert.equal(await node.executed(), executed);
  });

  await t.step("the first command of backup find selects the wrong updates", async () => {
    const { tables: [{ groups }] } = await json(
      0,
      ...await firstCommand(node, "orders"),
      "--dry-run",
    );
    assert.deepEqual(groups.filter(({ selected }: ChangeGroup) => selected), [
      { change: "updated", columns: ["price"], selected: true, count: 500 },
    ]);
  });

  await t.step("the summary has the form that the manual shows", async () => {
    const printed = await node.xenonOk(
      ...manual.match(/(?<=^xenon )backup find .*orders$/m)![0].split(" "),
    );
    const withoutTimes = (text: string) => text.replace(/\d{4}-\S+Z/g, "TIME");
    const shown = /^New: .*\n( {2}.*\n)+/m.exec(manual)![0];
    assert.ok(withoutTimes(printed).includes(withoutTimes(shown)), printed);
  });

  await t.step("with a trigger, --sql writes the statements and a caveat", async () => {
    await node.sql("CREATE TRIGGER shop.r AFTER UPDATE ON shop.orders FOR EACH ROW DO 0");
    const { statements, caveats: [{ reason }], complete } = await json(3, ...review!);
    assert.deepEqual([statements, reason, complete], [500, "trigger", false]);
    assert.ok((await Deno.readTextFile(sqlFile)).includes(/```sql\n([^]*?)```/.exec(manual)![1]!));
    await node.sql("DROP TRIGGER shop.r");
  });

  await t.step("the prices return, and the correct work stays", async () => {
    const { transactions, tables: [{ restored }], complete } = await json(0, ...undo!, "--yes");
    assert.deepEqual([transactions, restored, complete], [500, 500, true]);
    const [row = {}] = await node.sql(
      "SELECT COUNT(*), SUM(price = id), SUM(state = 'paid') FROM shop.orders",
    );
    assert.deepEqual(Object.values(row).map(Number), [520, 520, 50]);
    assert.match(await node.xenonOk("audit"), /undo\.record .*--column price/);
    assert.equal((await node.status())?.readers, undefined);
  });
  await missPartsOfMistakes(t, node);
});

async function missPartsOfMistakes(t: Deno.TestContext, node: ClusterNode): Promise<void> {
  const steps = {
    "an end within a second names the rest, and the command that includes it": withTypedEnd,
    "a part of a loop warns of both sides, also by GTID": withPartOfLoop,
    "a running job is reported, and its second undo keeps the first": withRunningJob,
    "the rows of a cascade are included by find, and missed by no undo": withCascade,
    "find says that an undo has not restored the rows of a cascade": withLostChildren,
    "the command for 5,000 transactions among similar ones is short and exact": withLongLoop,
    "a loop is told from the same updates of the application by its session": withSameShape,
    "a script over three tables is found and undone among pooled sessions": withThreeTables,
    "a young wiki gets no command for its edits, and the GTID of a deleted page": withYoungWiki,
    "purged logs are reported by find and by its command": withPurgedLogs,
  };
  for (const [name, step] of Object.entries(steps)) {
    const schema = step.name.toLowerCase();
    await node.sql(
      `CREATE DATABASE ${schema}`,
      `USE ${schema}`,
      "CREATE TABLE t (id INT PRIMARY KEY, price INT, state INT)",
      `INSERT INTO t SELECT n + 1, n + 1, 0 FROM ${sequence(4)}`,
    );
    await t.step(name, () => step(node, `${schema}.t`));
  }
}

function loop(table: string, first: number, last: number): readonly string[] {
  const update = (at: number) => `UPDATE ${table} SET price = 0 WHERE id = ${first + at}`;
  return Array.from({ length: last - first + 1 }, (_, at) => update(at));
}

async function wrongRows(node: ClusterNode, table: string): Promise<number> {
  return (await node.sql(`SELECT id FROM ${table} WHERE price = 0`)).length;
}

function between(from: number, to: number, table: string): readonly string[] {
  return ["undo", "--from", formatTime(from), "--to", formatTime(to), "--table", table];
}

async function withTypedEnd(node: ClusterNode, table: string): Promise<void> {
  const { from } = await timesOf(() => node.sql(...loop(table, 1, 2)));
  const second = Math.ceil(Date.now() / 1_000) * 1_000;
  await pause(second + 5 - Date.now());
  await node.sql(`UPDATE ${table} SET price = 0 WHERE id IN (3, 4, 5)`);
  const found = await node.xenonOk(
    "backup",
    "find",
    "--table",
    table,
    "--until",
    formatTime(second),
    "-o",
    "json",
  );
  assert.ok(Date.parse(JSON.parse(found).laterMatchAt) > second);
  const { stderrTail } = await node.xenon(between(second, second, table), {
    deadlineMs: patienceMs,
  });
  assert.match(stderrTail, /xenon undo --from/);

  const { reasons, warnings, complete } = await undoOn(node, between(from, second, table));
  assert.deepEqual([reasons, complete, await wrongRows(node, table)], [["typedEnd"], false, 3]);
  assert.equal((await undoOn(node, commandIn(warnings[0]!.command!))).complete, true);
  assert.equal(await wrongRows(node, table), 0);
}

async function withPartOfLoop(node: ClusterNode, table: string): Promise<void> {
  await node.sql(...loop(table, 1, 10), "FLUSH BINARY LOGS");
  const gtids = await gtidsOf(node, ...loop(table, 11, 20));
  await node.sql(...loop(table, 21, 30));
  const printed = await node.xenonIncomplete("undo", gtids, "--yes");
  assert.doesNotMatch(printed, /is complete/);
  assert.match(printed, /^Warning: [^]*^Restored/m);
  assert.equal(await wrongRows(node, table), 20);
  assert.equal((await undoOn(node, commandIn(printed))).complete, true);
  assert.equal(await wrongRows(node, table), 0);
}

async function withRunningJob(node: ClusterNode, table: string): Promise<void> {
  const { from, to } = await timesOf(() => node.sql(...loop(table, 1, 200)));
  let isStopped = false;
  const job = (async () => {
    for (let id = 201; !isStopped; id++, await pause(20)) await node.sql(...loop(table, id, id));
  })();
  const filter = ["--column", "price"];
  const first = await undoOn(node, [...between(from, to, table), ...filter])
    .finally(() => isStopped = true);
  await job;
  assert.deepEqual(first.reasons.filter((one) => one !== "typedEnd"), ["after", "ongoing"]);
  const second = await undoOn(node, [...between(to, Date.now() + 1, table), ...filter]);
  assert.deepEqual([second.reasons, second.earlierUndos], [[], { kept: 1, selected: 0 }]);
  assert.equal(await wrongRows(node, table), 0);
  const { summary } = JSON.parse(
    await node.xenonOk("backup", "find", "--table", table, "-o", "json"),
  );
  assert.deepEqual(summary.shapes.map(({ kind }: { kind: string }) => kind), [
    "undone",
    "load",
    "undo",
  ]);
}

async function withCascade(node: ClusterNode, table: string): Promise<void> {
  const items = `${table}_items`;
  await node.sql(
    `CREATE TABLE ${items} (id INT PRIMARY KEY, owner INT, ` +
      `FOREIGN KEY (owner) REFERENCES ${table} (id) ON DELETE CASCADE)`,
    `INSERT INTO ${items} SELECT n, n DIV 2 + 1 FROM ${sequence(3)}`,
  );
  // The table has no past, so only the session shows that slower and faster deletes are one loop.
  await using job = await node.root();
  const { from, to } = await timesOf(async () => {
    for (let id = 1; id <= 50; id++) {
      await job.query(`DELETE FROM ${table} WHERE id = ${id}`, { deadlineMs: patienceMs });
      if (id % 10 === 1) await node.sql(`DELETE FROM ${items} WHERE id = ${900 + id}`);
    }
  });
  const command = await firstCommand(node, table);
  const { reasons, warnings } = await undoOn(node, [...between(from, to, table), "--dry-run"]);
  assert.deepEqual(reasons, ["dependentRows"]);
  assert.deepEqual(commandIn(warnings[0]!.command!).slice(5), command.slice(5));
  assert.equal((await undoOn(node, command)).complete, true);
  assert.equal((await node.sql(`SELECT id FROM ${items}`)).length, 995);
}

async function withLostChildren(node: ClusterNode, table: string): Promise<void> {
  await node.sql(
    `CREATE TABLE ${table}_items (id INT PRIMARY KEY, ` +
      `FOREIGN KEY (id) REFERENCES ${table} (id) ON DELETE CASCADE)`,
    `INSERT INTO ${table}_items VALUES (1)`,
  );
  const gtid = await gtidsOf(node, `DELETE FROM ${table} WHERE id = 1`);
  await node.sql("BEGIN", `INSERT INTO ${table} VALUES (1, 1, 0)`, setMarker(gtid), "COMMIT");
  const found = await node.xenonOk("backup", "find", "--table", table, "-o", "json");
  const [{ kind, unrestoredChildren }] = JSON.parse(found).summary.shapes;
  assert.deepEqual([kind, unrestoredChildren], ["undone", [`${table}_items`]]);
}

async function withLongLoop(node: ClusterNode, table: string): Promise<void> {
  const correct = (id: number) =>
    `UPDATE ${table} SET price = 7, state = 1 WHERE id = ${5_001 + id}`;
  await node.sql(
    "SET GLOBAL sync_binlog = 0, GLOBAL innodb_flush_log_at_trx_commit = 0",
    correct(4_999),
    ...loop(table, 1, 5_000).flatMap((sql, at) => at % 10 === 0 ? [sql, correct(at)] : sql),
  );
  const command = await firstCommand(node, table);
  assert.ok(command.join(" ").length < 150);
  const { transactions, complete } = await undoOn(node, command);
  assert.deepEqual([transactions, complete, await wrongRows(node, table)], [5_000, true, 0]);
  assert.equal(
    (await node.sql(`SELECT id FROM ${table} WHERE price = 7 AND state = 1`)).length,
    501,
  );
}

async function withSameShape(node: ClusterNode, table: string): Promise<void> {
  await using application = await node.root();
  await using script = await node.root();
  const limits = { deadlineMs: patienceMs };
  let correct = 0;
  const work = () =>
    application.query(`UPDATE ${table} SET price = -1 WHERE id = ${5_000 + ++correct}`, limits);
  // A script is recognized only if the application has worked for as long before it.
  for (; correct < 150; await pause(100)) await work();
  let workedAt = 0;
  for (const sql of loop(table, 1, 1_500)) {
    await script.query(sql, limits);
    if (Date.now() - workedAt < 100) continue;
    await work();
    workedAt = Date.now();
  }
  const command = await firstCommand(node, table);
  const [{ id } = {}] = await script.query("SELECT CONNECTION_ID() AS id", limits);
  assert.match(command.join(" "), new RegExp(`--session ${id}@\\w{8}$`));
  const byTime = [...command.slice(0, 5), "--table", table, "--column", "price"];
  const checksum = await node.sql(`CHECKSUM TABLE ${table}`);
  let narrower: readonly string[] = [];
  for (const more of [["--dry-run", "-o", "json"], ["--yes"]]) {
    const { ended, stderrTail } = await node.xenon([...byTime, ...more], limits);
    assert.deepEqual(ended, { how: "exit", code: 1 }, stderrTail);
    narrower = commandIn(stderrTail);
  }
  const review = await node.xenon(
    [...byTime, "--sql", `${node.configPath}.sql`, "-o", "json"],
    limits,
  );
  assert.deepEqual(review.ended, { how: "exit", code: 3 }, review.stderrTail);
  assert.equal(JSON.parse(review.stdoutTail).warnings[0].reason, "usualChanges");
  assert.deepEqual(await node.sql(`CHECKSUM TABLE ${table}`), checksum);
  assert.deepEqual(narrower, [...byTime, ...command.slice(-2)]);
  const { transactions, reasons } = await undoOn(node, narrower);
  assert.deepEqual([transactions, reasons, await wrongRows(node, table)], [1_500, [], 0]);
  assert.equal((await node.sql(`SELECT id FROM ${table} WHERE price = -1`)).length, correct);
}

async function withThreeTables(node: ClusterNode, table: string): Promise<void> {
  const items = `${table}_items`;
  const stock = `${table}_stock`;
  await node.sql(
    `CREATE TABLE ${items} (id INT PRIMARY KEY, owner INT, FOREIGN KEY (owner) REFERENCES ${table} (id))`,
    `CREATE TABLE ${stock} (id INT PRIMARY KEY, qty INT)`,
    `INSERT INTO ${items} SELECT n, n DIV 2 + 1 FROM ${sequence(4)}`,
    `INSERT INTO ${stock} SELECT n, 1000 FROM ${sequence(2)}`,
  );
  await using pool = new AsyncDisposableStack();
  const [script, ...sessions] = await Array.fromAsync(
    { length: 4 },
    async () => pool.use(await node.root()),
  );
  const limits = { deadlineMs: patienceMs };
  const sell = (id: number) => `UPDATE ${stock} SET qty = qty - 1 WHERE id = ${id}`;
  let requests = 0;
  const request = async () => {
    const id = 1_001 + requests;
    const session = sessions[requests++ % sessions.length]!;
    await session.query(`UPDATE ${table} SET state = 1 WHERE id = ${id}`, limits);
    await session.query(`INSERT INTO ${items} VALUES (${10_000 + id}, ${id})`, limits);
    if (id % 4 === 0) await session.query(`DELETE FROM ${items} WHERE id = ${2 * id}`, limits);
    await session.query(sell(90 + id % 10), limits);
  };
  for (; requests < 150; await pause(30)) await request();
  for (let id = 1; id <= 60; id++) {
    await script!.query(`UPDATE ${table} SET state = 9 WHERE id = ${id}`, limits);
    await script!.query(`DELETE FROM ${items} WHERE owner = ${id}`, limits);
    await script!.query(`UPDATE ${stock} SET qty = qty + 2 WHERE id = ${id % 50}`, limits);
    // The script changes counter 1 again afterwards, and counter 20 only before.
    if (id === 30) {
      for (const counter of [1, 20]) await sessions[0]!.query(sell(counter), limits);
    }
    // Without the pause, the application would have a burst of its own.
    if (id % 2 === 0) await request().then(() => pause(30));
  }
  for (; requests < 200; await pause(30)) await request();

  const found = await node.xenonOk("backup", "find", "--table", table);
  assert.match(found, /^Script: 60 updates of state .*\n {2}180 transactions/m);
  assert.match(found, /includes 120 deletes in \S+ and 60 updates of qty/);
  const command = commandIn(found);
  const { summary } = JSON.parse(await node.xenonOk("backup", "find", "-o", "json"));
  const scripts = summary.shapes.filter(({ kind }: { kind: string }) => kind === "script");
  assert.deepEqual(scripts.map((one: { command: string }) => commandIn(one.command)), [command]);
  const { ended, stdoutTail, stderrTail } = await node.xenon([...command, "--yes"], limits);
  const printed = stdoutTail + stderrTail;
  assert.deepEqual(ended, { how: "exit", code: 3 }, printed);
  assert.doesNotMatch(printed, /Warning/);
  assert.match(printed, /id 1: .*between/);
  assert.match(printed, /id 20: qty .*1001/);
  const file = await Deno.readTextFile(/(\S+\.jsonl)/.exec(printed)![1]!);
  const conflicts = file.trim().split("\n").map((line) => JSON.parse(line));
  assert.deepEqual(
    conflicts.map((
      { before, after, changedBetween },
    ) => [before.id, changedBetween ?? before.qty - after.qty]).sort(),
    [["1", true], ["20", -2]],
  );
  const [row = {}] = await node.sql(
    `SELECT SUM(state = 9), SUM(state = 1), (SELECT COUNT(*) FROM ${items} WHERE owner <= 60), ` +
      `(SELECT COUNT(*) FROM ${stock} WHERE id < 90 AND qty <> 1000) FROM ${table}`,
  );
  assert.deepEqual(Object.values(row).map(Number), [0, requests, 120, 2]);
  assert.match(
    await node.xenonOk("backup", "find", "--table", table),
    /^Undone: 60 updates of state/m,
  );
}

async function withYoungWiki(node: ClusterNode): Promise<void> {
  const request = (...statements: readonly string[]) =>
    gtidsOf(node, "USE wiki", "BEGIN", ...statements, "COMMIT");
  await node.sql(
    "CREATE DATABASE wiki",
    "USE wiki",
    "CREATE TABLE page (id INT PRIMARY KEY, latest INT)",
    "CREATE TABLE revision (id INT AUTO_INCREMENT PRIMARY KEY, page INT)",
    "CREATE TABLE archive LIKE revision",
    "CREATE TABLE logging LIKE revision",
  );
  for (let edit = 0; edit < 40; edit++) {
    const page = 1 + edit % 4;
    await request(
      `INSERT INTO revision (page) VALUES (${page})`,
      `INSERT INTO page VALUES (${page}, 0) ON DUPLICATE KEY UPDATE latest = LAST_INSERT_ID()`,
    );
  }
  const before = await contentOf(node, "wiki");
  const gtid = await request(
    "INSERT INTO archive SELECT * FROM revision WHERE page = 2",
    "INSERT INTO logging (page) VALUES (2)",
    "DELETE FROM revision WHERE page = 2",
    "DELETE FROM page WHERE id = 2",
  );
  const printed = await node.xenonOk("backup", "find", "--table", "wiki.page");
  assert.ok(printed.startsWith("Changes from") && printed.split("\n").length <= 25, printed);
  assert.deepEqual(printed.match(/(?<=^ +|: )xenon undo \S+/gm), ["xenon undo GTID"]);
  assert.ok(printed.includes(gtid), printed);
  assert.equal((await undoOn(node, ["undo", gtid])).complete, true);
  assert.deepEqual(await contentOf(node, "wiki"), before);
}

async function withPurgedLogs(node: ClusterNode, table: string): Promise<void> {
  const logs = await node.sql(...loop(table, 1, 300), "FLUSH BINARY LOGS", "SHOW BINARY LOGS");
  await node.sql(...loop(table, 301, 400), `PURGE BINARY LOGS TO '${logs.at(-1)?.Log_name}'`);
  for (const name of [table, "shop.orders"]) {
    const found = await node.xenonOk(
      "backup",
      "find",
      "--table",
      name,
      "--since",
      "1h",
      "-o",
      "json",
    );
    assert.ok(JSON.parse(found).logsBeginAt, name);
  }
  const text = await node.xenonOk("backup", "find", "--table", table);
  assert.doesNotMatch(text, /xenon undo GTID/);
  const { reasons, complete } = await undoOn(node, await firstCommand(node, table));
  assert.deepEqual([reasons, complete, await wrongRows(node, table)], [["logStart"], false, 300]);
}
