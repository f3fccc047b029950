import assert from "node:assert/strict";
import type { Connection } from "../../mysql/client/client.ts";
import { parse } from "../../mysql/gtid.ts";
import { saveTransactions } from "./saved_transactions.ts";

const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

Deno.test("without mysqlbinlog, transactions are saved as complete binary logs", async () => {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-saved-" });
  try {
    Deno.writeTextFileSync(`${directory}/binlog.000001`, "old");
    Deno.writeTextFileSync(`${directory}/binlog.000002`, "new");
    const answers: readonly (readonly [RegExp, readonly Record<string, string>[]])[] = [
      [/gtid_executed/, [{ value: `${uuid}:1-7` }]],
      [/gtid_purged/, [{ value: "" }]],
      [/log_bin_basename/, [{ value: `${directory}/binlog` }]],
      [/SHOW BINARY LOGS/, [{ Log_name: "binlog.000001" }, { Log_name: "binlog.000002" }]],
      [/000002/, [{ Event_type: "Previous_gtids", Info: `${uuid}:1-6` }]],
      [/000001/, [{ Event_type: "Previous_gtids", Info: "" }]],
    ];
    const query = (sql: string) =>
      Promise.resolve(answers.find(([pattern]) => pattern.test(sql))?.[1] ?? []);
    const saved = await saveTransactions({
      connection: { query } as unknown as Connection,
      gtids: parse(`${uuid}:7`),
      directory: `${directory}/saved`,
      tools: [`${directory}/mysqlbinlog`],
    });
    const what = "1 of 1 transaction in binlog.000002 " +
      "(complete binary logs, because no suitable mysqlbinlog is installed)";
    assert.deepEqual(saved, { directory: `${directory}/saved`, what, complete: true });
    assert.equal(Deno.readTextFileSync(`${saved.directory}/binlog.000002`), "new");
    assert.match(
      Deno.readTextFileSync(`${saved.directory}/README`),
      /--include-gtids=\S+:7 binlog\.000002$/m,
    );
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});
