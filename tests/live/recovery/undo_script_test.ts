/** The manual's procedure for undoing a script, on a single server without a repository. */
import assert from "node:assert/strict";
import { formatTime } from "../../../backup/restore/target.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { patienceMs } from "./repository_steps.ts";
import { timesOf } from "./undo_steps.ts";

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
  const [preview, undo, review] = manual.match(/(?<=^xenon )undo --from .*/gm)!.map((line) =>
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
    assert.deepEqual(rest, { limited: false, primarySearched: true, archivedUntil: null });
    assert.equal(await node.executed(), executed);
  });

  await t.step("backup find leads to a preview with the columns of all its updates", async () => {
    const found = await node.xenonOk("backup", "find", "--table", "orders", "--limit", "1000");
    const command = /undo --from .* --dry-run/.exec(found)![0];
    const { tables: [{ groups: [prices, states] }] } = await json(0, ...command.split(" "));
    assert.deepEqual([prices.columns, prices.count], [["price"], 500]);
    assert.deepEqual([states.columns, states.count], [["state"], 50]);
  });

  await t.step("the preview has the groups that the manual shows", async () => {
    const printed = await node.xenonOk(...preview!);
    assert.ok(printed.includes(/^shop\.orders: .*\n( {2}\w.*\n)+/m.exec(manual)![0]), printed);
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
});
